//! Restarts everything on a control plane node that has started before its certificates were written.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::list;
use crate::layout::{API_SERVER, ETCD, Root};
use crate::static_pod::{Component, component, downtime, endpoint};
use crate::{served, signal};
use kup_host::module_utils::{Failure, Outcome};

pub(super) fn run(limit: Duration) -> Result<Outcome, Failure> {
    let times = list::of_kubeadm().into_iter().map(|entry| component::modified(entry.path));
    let Some(since) = times.max() else { return Ok(Outcome::default()) };
    let components = Component::all(Root::HOST);
    if components.iter().any(|component| component.process_before(since).is_some()) {
        endpoint::leave();
    }
    let (restarted, outage) = downtime::measure(|| {
        // etcd is the last, so that the API server fails no request.
        let old = components.iter().rev().filter_map(|it| it.process_before(since));
        let changed = old.map(signal::terminate).count() > 0;
        components.iter().try_for_each(|component| component.wait(since, limit))?;
        Ok::<_, Failure>(changed)
    });
    let changed = restarted?;
    endpoint::restart_readers_before(since);
    let mut proven = Vec::new();
    for (address, file) in components.iter().flat_map(ports) {
        served::wait(address, &file)?;
        proven.push(format!("{address} serves {}", file.display()));
    }
    Ok(Outcome::changed(changed).with("ports", proven).with_milestones(outage))
}

/// Returns the addresses at which a component serves a certificate from a file.
fn ports(Component { name, manifest }: &Component) -> Vec<(SocketAddr, PathBuf)> {
    let of_urls = |flag: &str| manifest.flag(flag).and_then(served::of_urls);
    let all = match *name {
        API_SERVER => vec![(Some(served::of_api_server(manifest)), "tls-cert-file")],
        ETCD => vec![
            (of_urls("listen-client-urls"), "cert-file"),
            (of_urls("listen-peer-urls"), "peer-cert-file"),
        ],
        _ => Vec::new(),
    };
    all.into_iter().filter_map(|(address, flag)| address.zip(manifest.host_path(flag))).collect()
}
