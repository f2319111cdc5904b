//! The name server that the kubelet gives to pods. The host knows it also while the API is down.

use std::net::IpAddr;

use crate::flags;

#[derive(Debug)]
pub(crate) struct ClusterDns {
    pub server: IpAddr,
    /// Such as `cluster.local`.
    pub domain: String,
}

impl ClusterDns {
    pub(crate) fn read() -> Option<Self> {
        let arguments = super::arguments();
        let documents = super::documents(&arguments);
        let setting = |flag, pointer| {
            let configured =
                || documents.iter().rev().find_map(|document| document.pointer(pointer)?.as_str());
            flags::last_value(&arguments, flag).or_else(configured)
        };

        let server = setting("cluster-dns", "/clusterDNS/0")?.split(',').next()?.parse().ok()?;
        Some(Self { server, domain: setting("cluster-domain", "/clusterDomain")?.to_owned() })
    }
}
