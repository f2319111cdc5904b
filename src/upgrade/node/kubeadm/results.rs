//! Results of the commands of `kubeadm`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;

use super::certs::Certificate;
use super::plan::Component;
use kup_host::module_utils::preflight::{self, Finding};
use kup_host::module_utils::process::Output;

#[derive(Serialize, JsonSchema)]
pub(super) struct Installed {
    /// For `version`: the version of kubeadm, without `v`.
    pub version: String,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Planned {
    /// For `plan`: each component with its `name`, and its `current` and `target` version.
    pub components: Vec<Component>,
    /// For `plan`: API groups of component configurations that must be upgraded manually.
    pub manual_upgrades: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Compared {
    /// For `diff`: the changes of the manifests, as a unified diff.
    pub diff_text: String,
    /// For `diff`: the manifests that would change.
    pub files: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Expirations {
    /// For `certs`: each certificate with its `name`, when it `expires`, the `days` until then, its `authority`, and whether it is `externally_managed`.
    pub certificates: Vec<Certificate>,
    /// For `certs`: the CAs, in the same form.
    pub authorities: Vec<Certificate>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Manifests<'a> {
    /// For `apply` and `node` on a control plane node: the image tag of each static pod.
    pub versions: &'a BTreeMap<String, String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Kubelet {
    /// For `node`: the version of the installed kubelet.
    pub kubelet: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Held {
    /// For `apply` and `node`: whether the command `coredns` has to follow.
    pub holds_coredns: bool,
    /// For `apply` and `node`: whether the command `proxy` has to come before it.
    pub holds_proxy: bool,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct DryRun<'a> {
    /// For `apply` and `node` in check mode: the files that kubeadm would write.
    pub would_write: Vec<&'a String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Printed<'a> {
    /// Standard output of kubeadm, if it has run.
    pub stdout: &'a str,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Checks<'a> {
    /// Findings of kubeadm's preflight checks, each with its `id`, `severity` and `message`.
    pub preflight: Vec<Finding>,
    /// Standard error of `plan`, `apply` and `node`.
    pub stderr: &'a str,
}

impl<'a> From<&'a Output> for Checks<'a> {
    fn from(output: &'a Output) -> Self {
        Self { preflight: preflight::findings(&output.stderr), stderr: &output.stderr }
    }
}
