//! The address at which clients reach the API: kubeadm's `controlPlaneEndpoint`, and what serves it from this host.

use std::fs;
use std::time::{Duration, SystemTime};

use super::readiness::Probe;
use super::{Manifest, component, kube_vip};
use crate::kubeconfig::Kubeconfig;
use crate::layout::{self, API_SERVER, Root};
use crate::signal;
use crate::wait::{self, Limit};
use kup_host::module_utils::processes;

/// The kubelet can delay the restart of a container that has been restarted before.
const RETURN: Limit = Limit::new(Duration::from_secs(90), Duration::from_millis(250));

/// Returns the probe for the endpoint, unless that is just the address of this host's API server.
pub(crate) fn probe(root: Root) -> Option<Probe> {
    let text = fs::read_to_string(root.path(&layout::manifest(API_SERVER))).ok()?;
    let manifest = Manifest::parse(API_SERVER, &text);
    let own = Probe::new(|name| manifest.flag(name));
    let server = Kubeconfig::server(&root.path(layout::ADMIN_CONF))?;

    let addresses =
        ["127.0.0.1", "localhost"].into_iter().chain(manifest.flag("advertise-address"));
    let mut urls = addresses.map(|address| format!("https://{address}:{}", own.port));
    let bare = server.trim_end_matches('/').replace(['[', ']'], "");
    (!urls.any(|url| url == bare)).then(|| own.at(&server))
}

/// Returns whether an API server is ready at the address in the kubelet's kubeconfig.
pub(crate) fn serves_kubelet(root: Root) -> bool {
    let server = Kubeconfig::server(&root.path(layout::KUBELET_CONF));
    let manifest = super::manifest(root, API_SERVER).filter(Manifest::has_container);
    let own = manifest.map(|manifest| Probe::new(|name| manifest.flag(name)));
    own.zip(server).is_some_and(|(probe, server)| probe.finds_server_at(&server))
}

/// Moves the endpoint to another node, if kube-vip holds it. An endpoint that is down stays as it is.
pub(crate) fn leave() {
    if let Some(probe) = probe(Root::HOST).filter(Probe::is_ready) {
        kube_vip::step_down(&|| probe.is_ready());
    }
}

/// Restarts the containers that have read `admin.conf` before it was renewed, as kube-vip has. They would keep the old certificate
/// until it expires.
pub(crate) fn restart_readers() {
    restart_readers_before(component::modified(layout::ADMIN_CONF));
}

/// Restarts those that have started before a time.
pub(crate) fn restart_readers_before(time: SystemTime) {
    let is_old = |process: &u32| processes::started(*process).is_some_and(|at| at < time);
    let old: Vec<_> = containers_with_admin_conf().filter(is_old).collect();
    if old.is_empty() {
        return;
    }

    let working = probe(Root::HOST).filter(Probe::is_ready);
    old.into_iter().for_each(signal::terminate);
    wait::until(RETURN, || working.as_ref().is_none_or(Probe::is_ready));
}

/// Returns the first processes of the containers that mount `admin.conf` or `super-admin.conf`, as kube-vip does.
fn containers_with_admin_conf() -> impl Iterator<Item = u32> {
    let read = |process: u32, file: &str| {
        fs::read_to_string(format!("/proc/{process}/{file}")).unwrap_or_default()
    };
    processes::all().map(|(process, _)| process).filter(move |process| {
        let is_first = read(*process, "status")
            .lines()
            .any(|line| line.starts_with("NSpid:") && line.ends_with("\t1"));
        let mounts =
            if is_first && *process != 1 { read(*process, "mountinfo") } else { String::new() };
        let mut sources = mounts.lines().filter_map(|line| line.split(' ').nth(3));
        sources.any(|source| {
            ["/kubernetes/admin.conf", "/kubernetes/super-admin.conf"]
                .iter()
                .any(|end| source.contains(end))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    #[test]
    fn endpoint_is_measured_unless_it_is_the_own_server() {
        let node = FakeNode::new();
        node.write_manifest(API_SERVER, "1", &["--advertise-address=192.0.2.1"]);
        let is_measured = |server: &str| {
            node.write(
                layout::ADMIN_CONF,
                &format!("clusters: [{{cluster: {{server: 'https://{server}'}}}}]"),
            );
            probe(node.root()).is_some()
        };

        assert!(
            ["192.0.2.9:6443", "api.example:6443", "127.0.0.1:8443"].into_iter().all(is_measured)
        );
        assert!(!["192.0.2.1:6443", "127.0.0.1:6443/"].into_iter().any(is_measured));
    }
}
