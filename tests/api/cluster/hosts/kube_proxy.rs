//! The rollout of kube-proxy, which the module `kubeadm` begins, holds and continues.

use http::Method;
use kup_host::agent::protocol::Request;
use serde_json::{Value as Json, json};

use super::super::client::MERGE;
use super::super::{Kind, wait};
use super::objects::Objects;
use super::{Hosts, lock};

const NAME: &str = "kube-system/kube-proxy";
const HOLD: &str = "kup-play.dev/update-strategy";

impl Hosts {
    /// Lets the scripted kubeadm upgrade the DaemonSet of `Cluster::deploy_kube_proxy`.
    pub(crate) fn manage_kube_proxy(&self) {
        lock(&self.script).manages_proxy = true;
    }

    /// Gives kube-proxy a version and holds its rollout, as kubeadm's module does.
    pub(crate) fn hold_kube_proxy(&self, version: &str) {
        lock(&self.script).objects.hold_proxy(super::number(version));
    }
}

/// Returns whether a request ends only when kube-proxy is rolled out.
pub(super) fn awaits_rollout(request: &Request) -> bool {
    request.module == "kubeadm" && request.arguments["command"] == "proxy"
}

impl Objects {
    fn proxy(&self) -> Json {
        self.send(Method::GET, &Kind::DAEMON_SET.object(NAME), MERGE, &Json::Null)
    }

    /// Gives kube-proxy a version, and holds its rollout.
    pub(super) fn hold_proxy(&self, version: &str) {
        let set = self.proxy();
        let held = set["metadata"]["annotations"][HOLD].as_str().map(str::to_owned);
        let strategy = held.unwrap_or_else(|| set["spec"]["updateStrategy"].to_string());
        let containers = json!([{"name": "kube-proxy", "image": format!("kube-proxy:v{version}")}]);

        let spec = json!({"updateStrategy": {"type": "OnDelete", "rollingUpdate": null}, "template": {"spec": {"containers": containers}}});
        let patch = json!({"metadata": {"annotations": {HOLD: strategy}}, "spec": spec});
        self.patch(&Kind::DAEMON_SET.object(NAME), &patch);
    }

    /// Ends the hold, and waits for the rollout.
    pub(super) fn release_proxy(&self) {
        let set = self.proxy();
        let strategy = set["metadata"]["annotations"][HOLD].as_str().expect("a hold");
        let strategy: Json = serde_json::from_str(strategy).expect("a strategy");
        let patch = json!({"metadata": {"annotations": {HOLD: null}}, "spec": {"updateStrategy": strategy}});
        self.patch(&Kind::DAEMON_SET.object(NAME), &patch);

        wait::until("kube-proxy is rolled out", || {
            let set = self.proxy();
            let (status, all) = (&set["status"], &set["status"]["desiredNumberScheduled"]);
            status["observedGeneration"] == set["metadata"]["generation"]
                && status["updatedNumberScheduled"] == *all
                && status["numberReady"] == *all
        });
    }
}
