//! `kubeadm`: runs kubeadm and parses its results.

mod addons;
mod apply;
mod certs;
mod components;
mod diff;
mod dry_run;
mod etcd_step;
mod failure;
mod flags;
#[cfg(test)]
mod fuzz;
mod health_checks;
mod kubeconfig;
mod mark;
mod node;
pub mod phases;
mod plan;
mod preflight_host;
mod previous;
mod progress;
mod repetition;
mod results;
mod safeguard;
mod state;
mod upgrade;

use std::path::Path;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::changes;
use super::edits::record::Record;
use super::edits::{self, coredns};
use super::emulation::Step;
use super::kubectl::Kubectl;
use crate::layout::{self, Root};
use crate::static_pod::proxy;
use addons::Finished;
use kup_host::module_utils::args::{self, Flag, Number, Text, TextList};
pub(super) use kup_host::module_utils::preflight;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part,
    Protection, Repeat, SchemaOf, Situation, schema_of,
};
use kup_host::version::Version;
pub use preflight_host::{Checked, PreflightHost, Refusal};
use safeguard::Safeguard;
use state::ControlPlane;

/// Upgrades and inspects clusters that were created with kubeadm.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Kubeadm {
    /// Command to run: `version`, `plan`, `diff`, `apply`, `node`, `proxy`, `coredns`, `kubeconfig` or `certs`.
    command: Command,
    /// Kubernetes version to upgrade to, with or without a leading `v`. Required for `apply`, `node`, `coredns` and
    /// `kubeconfig`.
    version: Option<Text>,
    /// Path of a kubeadm configuration file: a ClusterConfiguration up to 1.29, an
    /// UpgradeConfiguration from 1.31 on.
    config: Option<String>,
    /// Directory with patches for the manifests of static pods. Default: the one that `keep_edits` has
    /// prepared for this version, if any.
    patches: Option<String>,
    /// Names of preflight checks whose errors are treated as warnings.
    #[serde(default)]
    ignore_preflight_errors: TextList,
    /// Renew certificates during the upgrade. Default: `true`, as in kubeadm.
    certificate_renewal: Option<Flag>,
    /// Upgrade etcd as well. Default: `true`, as in kubeadm.
    etcd_upgrade: Option<Flag>,
    /// Let `apply` and `node` restart the kubelet, which kubeadm 1.33 to 1.38 do once to point it at the API server of its own
    /// host. If not, the command `kubeconfig` does that later. Default: `true`, as in kubeadm.
    restart_kubelet: Option<Flag>,
    /// Upgrade CoreDNS and kube-proxy, once all control plane nodes have the version. Default: `true`, as in kubeadm.
    addons: Option<Flag>,
    /// Let `apply` and `node` leave CoreDNS to the command `coredns`, where kubeadm allows that: for a target of 1.32 or later,
    /// without `config`. Default: `false`.
    #[serde(default)]
    hold_coredns: Flag,
    /// With `hold_coredns`, replace only one pod of kube-proxy, and leave the others to the command `proxy`. Default: `false`.
    #[serde(default)]
    hold_proxy: Flag,
    /// Step of an upgrade in two steps, for which `keep_edits` has prepared the cluster's configuration. `soak` leaves etcd
    /// and the add-ons alone; `finish` runs kubeadm again while a component emulates a version. Default: `whole`.
    #[serde(default)]
    step: Step,
    /// Upgrade even if some requirements are not met, or to an older patch version of the same
    /// minor version. Default: `false`.
    #[serde(default)]
    force: Flag,
    /// Path of the kubeconfig with which kubeadm accesses the cluster. Default:
    /// `/etc/kubernetes/admin.conf`.
    #[serde(default = "admin_conf")]
    kubeconfig: String,
    /// Time limit of kubeadm in seconds. Default: `1800`.
    #[serde(default = "half_an_hour")]
    timeout: Number,
    /// Seconds for which kubeadm is repeated while its only error is a control plane node that is not Ready, as after an
    /// interrupted upgrade. Default: `0`.
    #[serde(default)]
    ready_timeout: Number,
    /// Take [the shortcuts](guard.md#shorter-outages-of-the-api) that shorten an outage of the API server. Default: `true`.
    #[serde(default = "Flag::yes")]
    shorten_outages: Flag,
    /// Whether the cluster's CoreDNS is unknown to kubeadm, and is left alone.
    #[serde(skip)]
    leaves_coredns: bool,
    /// The checks in `ignore_preflight_errors` before the module has added its own.
    #[serde(skip)]
    ignored_by_user: Vec<String>,
}

fn admin_conf() -> String {
    layout::ADMIN_CONF.to_owned()
}

/// Returns the default timeout. kubeadm itself waits up to five minutes for each static pod.
fn half_an_hour() -> Number {
    Number(1800)
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Command {
    /// Returns the version of kubeadm.
    #[default]
    Version,
    /// Lists the versions to which the cluster can be upgraded.
    Plan,
    /// Shows how the manifests of static pods would change.
    Diff,
    /// Upgrades the cluster. Run it on the first control plane.
    Apply,
    /// Upgrades another control plane, or the kubelet configuration of a worker.
    Node,
    /// Continues a rollout of kube-proxy that was held after its first pod, and waits for it.
    Proxy,
    /// Completes an upgrade that has held CoreDNS back.
    Coredns,
    /// Completes an upgrade that had `restart_kubelet: false`. Run it on a drained control plane node.
    Kubeconfig,
    /// Lists when certificates expire.
    Certs,
}

impl Module for Kubeadm {
    const DECLARATION: Declaration =
        Declaration::new("kubeadm", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .with_part(Part::Kubernetes);
    const NEEDS: Needs<Self> = Some(Self::needs);
    const RESULTS: &'static [SchemaOf] = &[
        schema_of::<results::Installed>,
        schema_of::<results::Planned>,
        schema_of::<results::Compared>,
        schema_of::<phases::Timed>,
        schema_of::<results::Expirations>,
        schema_of::<results::Manifests>,
        schema_of::<results::Kubelet>,
        schema_of::<results::Held>,
        schema_of::<results::DryRun>,
        schema_of::<results::Checks>,
        schema_of::<results::Printed>,
    ];

    fn run(mut self, context: &Context) -> Result<Outcome, Failure> {
        self.ignored_by_user = self.ignore_preflight_errors.0.clone();
        if matches!(self.command, Command::Plan | Command::Apply | Command::Node | Command::Coredns)
        {
            self.follow_record()?;
            self.spare_unknown_coredns(context);
        }
        match self.command {
            Command::Version => {
                let version = self.program_version(context)?;
                Ok(Outcome::from_output(&results::Installed { version: version.to_string() }))
            }
            Command::Plan => self.plan(context),
            Command::Diff => self.diff(context),
            Command::Certs => self.certs(context),
            Command::Apply => phases::record(context, |context| self.apply(context)),
            Command::Node => phases::record(context, |context| self.node(context)),
            Command::Proxy | Command::Coredns if context.check => Ok(Outcome::default()),
            Command::Proxy => {
                let kubectl = Kubectl::new(context, &self.kubeconfig);
                let changed = edits::proxy_hold::end(&kubectl)?;
                edits::addons::await_proxy(&kubectl, &context.progress);
                Ok(Outcome::changed(changed))
            }
            Command::Coredns => Safeguard::new(context, &self, self.target()?)?
                .release_coredns()
                .map(Outcome::changed),
            Command::Kubeconfig => self.upgrade_kubeconfig(context),
        }
    }
}

impl Kubeadm {
    fn needs(&self, situation: Situation) -> Vec<Protection> {
        use Protection::{Baseline, Edits, Gate, Record, Trial};

        let others: &[Protection] = match self.command {
            Command::Apply | Command::Node if situation.is_control_plane => {
                &[Baseline, Trial, Edits, Record, Gate]
            }
            Command::Apply | Command::Node | Command::Proxy | Command::Coredns => {
                &[Baseline, Edits]
            }
            Command::Kubeconfig => return Protection::DRAINED.to_vec(),
            Command::Version | Command::Plan | Command::Diff | Command::Certs => return Vec::new(),
        };
        [&Protection::BACKUP, others].concat()
    }

    /// Adds the arguments that keep the edits of this host.
    fn follow_record(&mut self) -> Result<(), Failure> {
        let Ok(target) = self.target() else { return Ok(()) };
        let Some(record) = Record::latest(Root::HOST, target)? else { return Ok(()) };

        if self.config.is_none() && self.patches.is_none() {
            self.patches = record.patches.map(|path| path.display().to_string());
        }
        if !record.configuration.cluster.has_dns() {
            preflight::ignore(&mut self.ignore_preflight_errors.0, &coredns::CHECKS);
        }
        Ok(())
    }

    fn spare_unknown_coredns(&mut self, context: &Context) {
        let Ok(target) = self.target() else { return };
        self.leaves_coredns = self.config.is_none()
            && state::is_control_plane()
            && coredns::is_left_alone(context, &self.kubeconfig, Path::new("kubeadm"), target);

        if self.leaves_coredns {
            preflight::ignore(&mut self.ignore_preflight_errors.0, &coredns::CHECKS);
        }
    }

    /// Completes the checks of an upgrade whose kubeadm has nothing left to do.
    fn complete(&self, context: &Context, target: Version) -> Result<Outcome, Failure> {
        if context.check {
            return Ok(Outcome::default());
        }
        let Finished { changed, holds_coredns, holds_proxy } =
            Safeguard::new(context, self, target)?.finish()?;
        changes::files::complete(target)?;
        Ok(Outcome::changed(changed).with_output(&results::Held { holds_coredns, holds_proxy }))
    }

    fn upgrades_addons(&self) -> bool {
        self.step != Step::Soak && self.addons.is_none_or(|upgrades| upgrades.0)
    }

    /// Returns whether the static pods are those that this step writes.
    fn has_pods(&self, pods: &ControlPlane, target: Version) -> bool {
        pods.all_run(target) && !(self.step == Step::Finish && pods.emulates)
    }

    /// Creates a kubeadm process. It is terminated when its task is stopped; upgrades opt out of
    /// that.
    fn process(&self, context: &Context, words: &[String]) -> Process {
        let seconds = u64::try_from(self.timeout.0).unwrap_or(u64::MAX);
        let process = Process::new("kubeadm").in_context(context).args(words);
        proxy::for_kubeadm(context).limit(process).timeout(Duration::from_secs(seconds))
    }

    /// Runs kubeadm until its preflight checks have a lasting result.
    fn run_checked(&self, context: &Context, process: &Process) -> Result<Output, Failure> {
        let seconds = u64::try_from(self.ready_timeout.0).unwrap_or(0);
        let mut output = health_checks::run_when_ready(process, Duration::from_secs(seconds))?;
        health_checks::clear_failed_jobs(&Kubectl::new(context, &self.kubeconfig), &mut output);
        Ok(output)
    }

    /// Returns whether the help of a command lists a flag.
    fn has_flag(&self, context: &Context, command: &[String], flag: &str) -> Result<bool, Failure> {
        let help =
            self.must(self.process(context, command).args(["--help"]).uninterrupted(), "help")?;
        Ok(help.stdout.lines().any(|line| line.split_whitespace().next() == Some(flag)))
    }

    fn must(&self, process: Process, what: &str) -> Result<Output, Failure> {
        self.judge(process.run()?, what)
    }

    fn judge(&self, output: Output, what: &str) -> Result<Output, Failure> {
        if output.success() {
            return Ok(output);
        }
        Err(failure::explain(what, &output, self.timeout.0)
            .with_milestones(preflight::remedy(&output, &self.ignored_by_user)))
    }

    fn program_version(&self, context: &Context) -> Result<Version, Failure> {
        let words = ["version", "-o", "short"].map(str::to_owned);
        let output = self.must(self.process(context, &words), "version")?;
        Version::parse(output.stdout.trim()).ok_or_else(|| {
            Failure::new(format!("cannot parse the version of kubeadm: '{}'", output.stdout))
        })
    }

    fn target(&self) -> Result<Version, Failure> {
        let Some(text) = &self.version else {
            return Err(Failure::new(
                format!("{:?} requires version, the version to upgrade to", self.command)
                    .to_lowercase(),
            ));
        };
        args::version(&text.0)
    }
}
