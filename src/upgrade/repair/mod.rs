//! The actions of the repairs: certificates, settings, and etcd members.

pub(super) mod certificate_plan;
pub(super) mod control_plane_ready;
pub(crate) mod etcd_cluster;
pub(super) mod join;
pub(super) mod kubelet_certificates;
pub(super) mod kubelet_restart;
pub(super) mod reconfigure;

use std::collections::BTreeMap;

use super::precheck::few;
use crate::actions::output::proving;

/// Returns each distinct line once, below the hosts that have it.
fn by_line<'a>(lines: impl IntoIterator<Item = (&'a str, String)>) -> Vec<String> {
    let mut hosts: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for (host, line) in lines {
        hosts.entry(line).or_default().push(host);
    }
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (line, hosts) in hosts {
        groups
            .entry((std::cmp::Reverse(hosts.len()), hosts))
            .or_default()
            .push(format!("  {line}"));
    }
    groups
        .into_iter()
        .flat_map(|((_, hosts), lines)| [vec![format!("{}:", few(hosts))], lines].concat())
        .collect()
}
