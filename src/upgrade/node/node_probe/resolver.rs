//! The name servers that CoreDNS forwards to. A pod keeps the resolv.conf of its start.

use std::fs;
use std::net::IpAddr;

use resolv_conf::Config;
use serde::{Deserialize, Serialize};

use super::network;
use crate::kubelet::Settings;
use kup_host::module_utils::Context;

/// Number of name servers that the kubelet passes on.
const PASSED: usize = 3;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Resolver {
    /// The kubelet's `resolvConf`.
    pub file: String,
    /// The name servers that a new pod gets from it; None if it cannot be read.
    pub servers: Option<Vec<IpAddr>>,
    /// The name servers of the pods that were asked for.
    pub in_use: Vec<IpAddr>,
}

pub(super) fn read(context: &Context, pod_uids: &[String]) -> Resolver {
    let file = Settings::next(context).resolv_conf();
    let file = file.unwrap_or_else(|| "/etc/resolv.conf".to_owned());

    let pods = pod_uids.iter().filter_map(|uid| network::find_pod(uid));
    Resolver {
        servers: fs::read(&file).ok().map(|text| servers(&text)),
        in_use: pods.flat_map(|(_, text)| servers(&text)).collect(),
        file,
    }
}

fn servers(resolv_conf: &[u8]) -> Vec<IpAddr> {
    let (config, _) = Config::parse_with_errors(resolv_conf);
    config.nameservers.iter().take(PASSED).map(IpAddr::from).collect()
}
