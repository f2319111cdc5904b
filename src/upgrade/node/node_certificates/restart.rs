//! Restarts everything on a control plane node that has started before its certificates were written.

use std::fs;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::list;
use crate::layout::{API_SERVER, ETCD, Root};
use crate::static_pod::{Component, component, outage};
use crate::{served, signal};
use kup_host::module_utils::{Failure, Outcome, processes};

pub(super) fn run(limit: Duration) -> Result<Outcome, Failure> {
    let times = list::of_kubeadm().into_iter().map(|entry| component::modified(entry.path));
    let Some(since) = times.max() else { return Ok(Outcome::default()) };
    let components = Component::all(Root::HOST);
    let (restarted, outage) = outage::measure_outage(|| {
        // etcd is the last, so that the API server fails no request.
        let old = components.iter().rev().filter_map(|it| it.process_before(since));
        let changed = old.map(signal::terminate).count() > 0;
        components.iter().try_for_each(|component| component.wait(since, limit))?;
        Ok::<_, Failure>(changed)
    });
    let changed = restarted?;
    let is_old = |process: &u32| processes::started(*process).is_some_and(|at| at < since);
    containers_with_admin_conf().filter(is_old).for_each(signal::terminate);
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

/// Returns the first processes of the containers that mount `admin.conf` or `super-admin.conf`, as kube-vip does.
fn containers_with_admin_conf() -> impl Iterator<Item = u32> {
    let read = |process: u32, file: &str| {
        fs::read_to_string(format!("/proc/{process}/{file}")).unwrap_or_default()
    };
    processes::all().map(|(process, _)| process).filter(move |process| {
        let is_first = read(*process, "status")
            .lines()
            .any(|it| it.starts_with("NSpid:") && it.ends_with("\t1"));
        let mounts =
            if is_first && *process != 1 { read(*process, "mountinfo") } else { String::new() };
        let mut sources = mounts.lines().filter_map(|line| line.split(' ').nth(3));
        sources.any(|it| {
            ["/kubernetes/admin.conf", "/kubernetes/super-admin.conf"]
                .iter()
                .any(|end| it.contains(end))
        })
    })
}
