//! Control plane nodes whose members belong to different clusters of etcd.

use std::fmt::{self, Display};

use indexmap::IndexMap;

use kup_node::etcd_status::Etcd;

/// Several clusters of etcd behind one endpoint. A request then reaches one of them by chance.
#[derive(Debug)]
pub(crate) struct Split(IndexMap<String, Part>);

/// One of the clusters.
#[derive(Debug, Default)]
struct Part {
    hosts: Vec<String>,
    revision: i64,
}

impl Split {
    /// Compares the views of hosts whose members answer.
    pub(crate) fn find<'a>(views: impl IntoIterator<Item = (&'a str, &'a Etcd)>) -> Option<Self> {
        let mut parts: IndexMap<String, Part> = IndexMap::new();
        for (host, etcd) in views.into_iter().filter(|(_, etcd)| !etcd.id.is_empty()) {
            let part = parts.entry(etcd.id.clone()).or_default();
            part.hosts.push(host.to_owned());
            let own = etcd.members.iter().filter(|member| member.responds);
            part.revision = own.map(|member| member.revision).fold(part.revision, i64::max);
        }
        (parts.len() > 1).then_some(Self(parts))
    }

    /// Returns whether a host is the only one of its cluster, and all others have the same.
    pub(crate) fn is_only(&self, host: &str) -> bool {
        self.0.len() == 2 && self.0.values().any(|part| part.hosts == [host])
    }

    /// Returns the commands among which the user has to choose.
    pub(crate) fn fix(&self, options: &str) -> String {
        let mut hosts = self.0.values().flat_map(|part| &part.hosts);
        let keep =
            format!("keep the data of one host for all: kup-play recover DIR --from HOST{options}");
        match hosts.find(|host| self.is_only(host)) {
            Some(host) => format!(
                "discard the data of {host}: kup-play etcd replace-member {host}{options}\nor {keep}"
            ),
            None => keep,
        }
    }
}

impl Display for Split {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.0.iter().map(|(id, Part { hosts, revision })| {
            format!("cluster {id} on {} at revision {revision}", hosts.join(", "))
        });
        let parts: Vec<_> = parts.collect();
        write!(
            formatter,
            "the API servers use {} different clusters of etcd: {}",
            parts.len(),
            parts.join("; ")
        )
    }
}
