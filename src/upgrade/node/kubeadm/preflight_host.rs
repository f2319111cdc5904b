//! `preflight_host`: the preflight checks of the target's kubeadm, before it is installed.

use std::fs;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::state::{self, ControlPlane};
use super::{kubeconfig, plan};
use crate::edits::{coredns, render};
use crate::kubelet;
use crate::layout;
use crate::new_kubeadm::Packages;
use crate::releases::PHASES_SINCE;
use crate::static_pod::proxy;
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::preflight;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
use kup_host::version::Version;

const TIMEOUT: Duration = Duration::from_secs(120);
/// Checks of the cluster's present health. The precheck has its own, and the upgrade waits for it.
const OF_HEALTH: [&str; 2] = ["ControlPlaneNodesReady", "CreateJob"];
/// Parts of messages that say nothing about the upgrade.
const OF_CONNECTION: [&str; 5] = [
    "connection refused",
    "deadline exceeded",
    "i/o timeout",
    "no route to host",
    "Client.Timeout",
];

/// Runs the preflight checks of the target's kubeadm as a dry run.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PreflightHost {
    /// Kubernetes version to upgrade to.
    pub version: Version,
    /// The target's packages.
    pub packages: Packages,
    /// Whether `kubeadm upgrade apply` will run on this host.
    pub is_first: bool,
    /// Whether kubeadm manages CoreDNS.
    pub manages_dns: bool,
    /// Names of the checks that the user ignores.
    pub ignored: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Checked {
    pub refusals: Vec<Refusal>,
}

/// A reason for which kubeadm would not upgrade the host.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Refusal {
    /// Name of the check, if it can be ignored.
    pub check: Option<String>,
    pub message: String,
}

impl Module for PreflightHost {
    const DECLARATION: Declaration =
        Declaration::new("preflight_host", Repeat::Reads, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let Some(mut words) = self.command(context)? else {
            return Ok(Outcome::from_output(&Checked::default()));
        };
        let kubeadm = self.packages.kubeadm(context)?;
        words.extend(plan::read_only_flag(context, layout::ADMIN_CONF, self.version)?);

        let mut ignored = self.ignored.clone();
        preflight::ignore(&mut ignored, &OF_HEALTH);
        let is_unknown =
            || coredns::is_left_alone(context, layout::ADMIN_CONF, &kubeadm.path(), self.version);
        if self.is_first && (!self.manages_dns || is_unknown()) {
            preflight::ignore(&mut ignored, &coredns::CHECKS);
        }
        words.push(format!("--ignore-preflight-errors={}", ignored.join(",")));

        let scratch = &context.scratch;
        fs::create_dir_all(scratch).map_err(|error| cannot("create", scratch, &error))?;
        let process = Process::new(kubeadm.path()).args(words).in_context(context).timeout(TIMEOUT);
        let process = process.env("KUBEADM_UPGRADE_DRYRUN_DIR", scratch.display().to_string());
        let output = proxy::for_kubeadm(context).limit(process).run()?;
        Ok(Outcome::from_output(&Checked {
            refusals: refusals(&output, kubelet::Settings::running().fail_cgroup_v1())?,
        }))
    }
}

impl PreflightHost {
    pub fn call(&self) -> Call<Checked> {
        Call::new(self)
    }

    /// Returns the arguments of kubeadm, unless it has nothing to do on this host, or no checks.
    fn command(&self, context: &Context) -> Result<Option<Vec<String>>, Failure> {
        let target = self.version;
        let is_done = match state::is_control_plane() {
            true => ControlPlane::read()?.all_run(target),
            false => kubelet::version(context)? == Some(target),
        };
        let hidden = if kubeconfig::has_phase(target) { ",kubeconfig" } else { "" };

        let command = match (self.is_first, target.minor >= PHASES_SINCE) {
            _ if is_done => return Ok(None),
            (true, true) => format!(
                "apply v{target} --yes --dry-run \
                 --skip-phases=control-plane,upload-config,kubelet-config,bootstrap-token,addon,post-upgrade{hidden}"
            ),
            (true, false) => format!("plan v{target}"),
            (false, true) => {
                format!(
                    "node --dry-run --skip-phases=control-plane,kubelet-config,addon,post-upgrade{hidden}"
                )
            }
            (false, false) => return Ok(None),
        };
        Ok(Some(std::iter::once("upgrade").chain(command.split(' ')).map(str::to_owned).collect()))
    }
}

/// Returns the refusals in kubeadm's output. Fails if it has not got as far as a verdict.
fn refusals(output: &Output, fails_on_cgroup_v1: bool) -> Result<Vec<Refusal>, Failure> {
    let findings = preflight::findings(&output.stderr);
    if output.success() || preflight::only_cgroup_v1(&findings) && !fails_on_cgroup_v1 {
        return Ok(Vec::new());
    }
    if output.timed_out {
        return Err(Failure::new(format!("no result within {} seconds", TIMEOUT.as_secs())));
    }

    let reason = render::reason(&output.stderr);
    if OF_CONNECTION.iter().any(|text| reason.contains(text)) {
        return Err(Failure::new(reason));
    }
    let errors = findings.into_iter().filter(preflight::Finding::is_error);
    let errors: Vec<_> =
        errors.map(|error| Refusal { check: Some(error.id), message: error.message }).collect();
    Ok(if errors.is_empty() { vec![Refusal { check: None, message: reason }] } else { errors })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checks(stderr: &str, fails_on_cgroup_v1: bool) -> Result<Vec<Option<String>>, Failure> {
        let output = Output { rc: 1, stderr: stderr.to_owned(), ..Output::default() };
        Ok(refusals(&output, fails_on_cgroup_v1)?
            .into_iter()
            .map(|refusal| refusal.check)
            .collect())
    }

    #[test]
    fn cgroup_v1_is_refused_only_if_the_kubelet_refuses_it() {
        let stderr =
            include_str!("../../../../tests/data/kubeadm/1.35.6-apply-cgroup-v1.stderr.txt");

        assert_eq!(checks(stderr, true), Ok(vec![Some(preflight::SYSTEM.to_owned())]));
        assert_eq!(checks(stderr, false), Ok(Vec::new()));
    }

    #[test]
    fn lost_connection_is_no_refusal() {
        let newer = include_str!("../../../../tests/data/kubeadm/1.20.2-apply-newer.stderr.txt");

        assert_eq!(checks(newer, true), Ok(vec![None]));
        assert!(checks("dial tcp 192.0.2.1:6443: connect: connection refused", true).is_err());
    }
}
