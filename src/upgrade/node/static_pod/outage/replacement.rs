//! The order of the shortcuts for each static pod.

use super::admin::Admin;
use super::mirror::Mirror;
use super::requests::Look;
use super::wake::{self, Cgroups};
use super::watch::{Host, Watch};
use super::{api_server, etcd};
use crate::layout::{API_SERVER, ETCD};
use crate::static_pod::process::Pod;

/// A pod that may be replaced, with all that can be read only while it runs.
pub(super) struct Replacement {
    pod: Pod,
    cgroups: Option<Cgroups>,
    mirror: Option<Mirror>,
    looks: Vec<Look>,
}

impl Replacement {
    pub(super) fn new(host: &Host, pod: Pod) -> Self {
        let cgroups = Cgroups::read(host.root, pod.process).filter(|_| host.delays_pods);
        let admin = Admin::new(host.root).filter(|_| [ETCD, API_SERVER].contains(&pod.name));
        let mirror = admin.and_then(|admin| Mirror::find(&admin, pod.name));
        let looks =
            if pod.name == API_SERVER { api_server::prepare(host.root) } else { Vec::new() };
        Self { pod, cgroups, mirror, looks }
    }

    /// Follows the pod and its successors: an undo replaces it a second time.
    pub(super) fn follow_all(mut self, watch: &Watch) {
        let name = self.pod.name;
        while watch.until(|| self.pod.is_replaced() || !self.pod.is_running()) {
            // kubeadm moves the old manifest away first, so its process can end before the new one is there.
            let mut next = None;
            watch.until(|| self.pod.is_replaced() || watch.find(name, &mut next));
            if next.is_none() && self.pod.is_replaced() {
                self.follow(watch);
                watch.until(|| !self.pod.is_running() && watch.find(name, &mut next));
            }

            let Some(next) = next else { return };
            self = Self::new(watch.host, next);
        }
    }

    fn follow(&mut self, watch: &Watch) {
        let Self { pod, cgroups, mirror, looks } = self;
        let flush = || {
            if let Some((mirror, admin)) = mirror.as_ref().zip(Admin::new(watch.host.root)) {
                mirror.flush_successor(watch, &admin);
            }
        };

        match pod.name {
            ETCD => {
                etcd::follow(watch, pod, cgroups.as_mut());
                flush();
            }
            API_SERVER => {
                api_server::end(watch, pod, std::mem::take(looks));
                wake::when_finished(watch, pod, cgroups.as_mut());
                api_server::reconnect_kubelet(watch);
                flush();
            }
            _ => {
                wake::when_finished(watch, pod, cgroups.as_mut());
                (watch.host.release_leases)();
            }
        }
    }
}
