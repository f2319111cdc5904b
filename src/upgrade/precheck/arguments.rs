//! Arguments of the module `precheck`, some of which `drain_plan` shares, and the upgrade that they describe.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;

use super::addons::Tolerance;
use super::changes::Changes;
use super::conditions::Selections;
use super::drains::settings::DrainSettings;
use super::host_work::HostsWork;
use super::{Addons, LeftOut, Plan, PoolSetting};
use crate::actions::Context;
use crate::kubernetes::conditions::Condition;
use crate::kubernetes::drain::consent::Consent;
use crate::kubernetes::drain::order::PodGroup;
use crate::upgrade::cluster::k8s::drain_arguments::DrainArguments;
use crate::upgrade::cluster::{self, ClusterContext, Roles, alerts};
use crate::upgrade::plan::Kubelets;
use kup_host::module_utils::Call;
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::programs::{SAVED_STATES, Source};
use kup_host::version::Version;
use kup_node::emulation::Step;
use kup_node::precheck_host::{Facts, PrecheckHost};
use kup_node::room::Disk;

/// Checks the cluster and the hosts of the play, and fails if an upgrade would fail.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Precheck {
    /// Kubernetes version to upgrade to, with or without a leading `v`.
    #[serde(alias = "kube_version", alias = "to")]
    #[schemars(extend("x-aliases" = ["kube_version", "to"]))]
    pub(super) version: Version,
    /// Last version of an upgrade over several minor versions. What would stop a later step is reported now. Default:
    /// `version`.
    pub(super) final_version: Option<Version>,
    /// Inventory group with the control plane nodes. Default: `kube_control_plane`.
    #[serde(default = "cluster::control_plane_group")]
    pub(super) control_planes: Text,
    /// Inventory group with the workers; control plane nodes in it are ignored. Default:
    /// `kube_node`.
    #[serde(default = "cluster::worker_group")]
    pub(super) workers: Text,
    /// Version of the packages to install, exact or with `*` as a wildcard. Default: any package of
    /// the target version.
    pub(super) package_version: Option<Text>,
    /// Package repository that `kube_repository` will configure, given as its `address`. `keep`
    /// stands for the configured repositories. Default: `keep`.
    #[serde(default = "keep")]
    pub(super) repository: Text,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    pub(super) programs: Option<Source>,
    /// Directory for backups on the hosts. Default: `/var/lib/kup-play/backup`.
    #[serde(default = "backup_folder")]
    pub(super) backup_folder: Text,
    /// Directory for backups on this machine. Default: its free space is not checked.
    pub(super) backup_dir: Option<String>,
    /// Time in seconds between two batches of workers, for the estimate. Default: 0.
    #[serde(default)]
    pub(super) soak: Number,
    #[serde(flatten)]
    pub(super) planning: PlanningArguments,
    #[serde(flatten)]
    pub(super) drain: DrainArguments,
    /// Order in which the workers are drained. Default: `inventory`.
    #[serde(default)]
    pub(super) order: Order,
    /// Pods without a controller are evicted, as with `force` of kubectl_drain. Default: false.
    #[serde(default)]
    pub(super) force: Flag,
    /// Pods with emptyDir volumes are evicted, as with `delete_emptydir_data` of kubectl_drain.
    /// Default: false.
    #[serde(default)]
    pub(super) delete_emptydir_data: Flag,
    /// The upgrade takes one minor version at a time, as playbooks/upgrade.yml does, and accepts a target
    /// several minor versions ahead. Default: false.
    #[serde(default)]
    pub(super) stepwise: Flag,
    /// Whether the nodes are drained for the version. Otherwise they are drained for a later one, to which an upgrade over
    /// several minor versions leads. Default: true.
    #[serde(default = "Flag::yes")]
    pub(super) kubelets: Flag,
    /// Minor versions for which the plan shows drains, as `kubelets` of `upgrade_path`. Default: `every`.
    #[serde(default)]
    pub(super) kubelet_steps: Kubelets,
    /// The upgrade runs the module `network_plugin`, whose stops the plan shows. Default: false.
    #[serde(default)]
    pub(super) stops: Flag,
    /// The upgrade gives etcd the patch version that 3.7 needs, as `upgrade-cp.yml` does. Default: false.
    #[serde(default)]
    pub(super) patches_etcd: Flag,
    /// The upgrade has no prompt, as in `network_plugin`. Default: false.
    #[serde(default)]
    pub(super) unattended: Flag,
    /// The run has completed an earlier minor version, so `network_plugin` judges the plugin. Default: false.
    #[serde(default)]
    pub(super) repeated: Flag,
    /// Address of Prometheus, as in `upgrade_guard`. Default: alerts are not checked.
    #[serde(default)]
    pub(super) prometheus_url: Text,
    /// Query that must have no result, as in `upgrade_guard`. Default: critical alerts that are firing.
    #[serde(default = "alerts::critical")]
    pub(super) prometheus_query: Text,
    /// Minimum remaining validity of certificates in days. Default: 30.
    #[serde(default = "default_certificate_days")]
    pub(super) certificate_days: Number,
    /// Require that the images of the target version are already on the hosts. Default: false.
    #[serde(default)]
    pub(super) require_images: Flag,
    /// Pull missing images to prove that they can be pulled; not in check mode. Default: false.
    #[serde(default)]
    pub(super) pull_images: Flag,
    /// Version of containerd that the upgrade installs, such as `2.1.4` or `2.1`. Default: the installed one.
    #[serde(default)]
    pub(super) containerd_version: Text,
    /// Versions of Kubernetes that releases of add-ons support, by the name of the add-on, in addition to those that the
    /// precheck knows. Default: none.
    #[serde(default)]
    pub(super) addons: Addons,
    /// The upgrade runs the module `kube_repository_key`. Default: false.
    #[serde(default)]
    pub(super) renew_repository_key: Flag,
    /// Names of kubeadm's checks that the upgrade ignores, as in `kubeadm`. Default: unknown, so that a check which would fail
    /// is only a warning.
    pub(super) ignore_preflight_errors: Option<TextList>,
    /// The upgrade runs the module `keep_edits`. Default: false.
    #[serde(default)]
    pub(super) keep_edits: Flag,
    /// Patterns of edits to discard, as `drop` of `keep_edits`. Default: none.
    #[serde(default)]
    pub(super) drop_edits: TextList,
    /// Directory with kubeadm's patches on the hosts, as in `keep_edits`. Default: its default with `keep_edits`,
    /// otherwise none.
    pub(super) patches: Option<Text>,
    /// Step of an upgrade in two steps. Default: `whole`.
    #[serde(default)]
    pub(super) step: Step,
}

// The arguments with which both `precheck` and `drain_plan` plan drains. A doc comment would become a part of their
// descriptions.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct PlanningArguments {
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    pub ignore: TextList,
    /// Time in seconds for nodes, pods and data to recover before they are reported. Default: 0.
    #[serde(default)]
    pub settle: Number,
    /// Number of workers that are drained at the same time, as in the play keyword `serial`. Default: 1.
    #[serde(default)]
    pub serial: TextList,
    /// Pools of workers, in their order: patterns of the inventory, or mappings with `hosts` and `serial`.
    /// Default: none.
    #[serde(default)]
    pub pools: Vec<PoolSetting>,
    /// Worker that is drained first. Default: that of the order.
    pub canary: Option<Text>,
    /// Results of the module `host_work`, by host. Default: none.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    pub host_work: HostsWork,
    /// Seconds for which drains wait for a replacement, as in kubectl_drain; with 0, they start none. Default: 180.
    replacement_timeout: Option<Number>,
    /// Pods that the drains wait for, as in kubectl_drain. Default: none.
    #[serde(default)]
    wait_for: Vec<PodGroup>,
    /// Groups of pods, as `order` of kubectl_drain. Default: none.
    #[serde(default)]
    drain_order: Vec<PodGroup>,
    /// Conditions of `upgrade_guard`, whose kinds and expressions are checked. Default: none.
    #[serde(default)]
    wait_for_objects: Vec<Condition>,
    /// Patterns of objects whose health does not matter, as in `upgrade_guard`. Default: none.
    #[serde(default)]
    health_ignore: TextList,
}

impl PlanningArguments {
    /// Returns the settings of the drains. Each module has its own defaults for the two flags.
    pub(super) fn settings(
        &self,
        drain: &DrainArguments,
        force: bool,
        delete_emptydir_data: bool,
    ) -> DrainSettings {
        let hands_over = self.replacement_timeout != Some(Number(0));
        DrainSettings {
            force,
            delete_emptydir_data,
            consent: Consent::from_ignored(&self.ignore.0),
            policies: drain.policies(Number(0)),
            operators: drain.operators.with_known(),
            replaces: drain.replace_first.0 && hands_over,
            wait_for: self.wait_for.clone(),
            hands_over,
            health_ignore: self.health_ignore.0.clone(),
        }
    }

    /// Returns the arguments that select objects of the cluster.
    pub(super) fn selections<'a>(&'a self, drain: &'a DrainArguments) -> Selections<'a> {
        Selections {
            conditions: &self.wait_for_objects,
            waited_for: &self.wait_for,
            order: &self.drain_order,
            budgets: drain.budget_policies.keys().collect(),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum Order {
    /// That of the group.
    #[default]
    Inventory,
    /// Workers with the most free room first, so that fewer pods move to a node that is drained later.
    Room,
}

fn backup_folder() -> Text {
    Text(SAVED_STATES.to_owned())
}

fn keep() -> Text {
    Text("keep".to_owned())
}

fn default_certificate_days() -> Number {
    Number(30)
}

impl Precheck {
    /// Returns the version of the packages.
    pub(super) fn package(&self, target: Version) -> String {
        self.package_version.clone().map_or_else(|| format!("{target}-*"), |version| version.0)
    }

    /// Returns the request for the facts of a host, with this version of the packages.
    pub(super) fn host_call(&self, package: String) -> Call<Facts> {
        let repository = Some(self.repository.clone()).filter(|repository| *repository != keep());
        let folder = self.backup_folder.0.clone().into();
        PrecheckHost::call(Text(package), folder, repository, self.programs.clone())
    }

    pub(super) fn plan(&self, context: &Context) -> Plan {
        // Other groups than the default ones are chosen on purpose.
        let is_default = self.control_planes == cluster::control_plane_group()
            && self.workers == cluster::worker_group();
        let hosts = &context.session.hosts;
        let Roles { control_planes, workers } =
            Roles::from_groups(context, &self.control_planes.0, &self.workers.0);
        let address =
            |host: &String| Some(hosts.variable(host, "ansible_host")?.as_str()?.to_owned());
        let names = context.known_node_names();
        let with_address = |host: &String| Some((names.node(host).to_owned(), address(host)?));
        let all = if is_default { hosts.group("all") } else { Vec::new() }.into_iter();
        let others = all.filter(|host| !control_planes.contains(host) && !workers.contains(host));
        let left_out = others.map(|host| {
            let groups =
                hosts.variable(&host, "group_names").and_then(|names| names.try_iter().ok());
            LeftOut {
                address: address(&host),
                groups: groups.into_iter().flatten().map(|name| name.to_string()).collect(),
                host,
            }
        });
        Plan {
            containerd: self.containerd_version.0.clone(),
            package_version: self.package(self.version),
            changes: Changes::from_context(context),
            steers: true,
            soak: self.soak.seconds(),
            addons: self.addons.clone(),
            addresses: control_planes.iter().chain(&workers).filter_map(with_address).collect(),
            groups: [self.control_planes.0.clone(), self.workers.0.clone()],
            left_out: left_out.collect(),
            control_planes: names.nodes(&control_planes),
            workers: names.nodes(&workers),
            batches: Vec::new(),
            pools: Vec::new(),
            keeps_order: self.order == Order::Inventory,
            canary: self.planning.canary.as_ref().map(|canary| names.node(&canary.0).to_owned()),
            unselected: BTreeSet::new(),
            joined: BTreeSet::new(),
            host_work: self.planning.host_work.clone(),
            names: names.clone(),
            stepwise: self.stepwise.0,
            kubelets: self.kubelets.0 && self.step != Step::Soak,
            step: self.step,
            last: None,
            kubelet_steps: self.kubelet_steps,
            stops: self.stops.0.then(|| Tolerance::new(self.unattended.0)),
            is_repeated: self.stops.0 && self.repeated.0,
            patches_etcd: self.patches_etcd.0,
            repository: self.repository.0.clone(),
            drain: self.planning.settings(&self.drain, self.force.0, self.delete_emptydir_data.0),
            drained: None,
            certificate_days: self.certificate_days.0,
            renews_key: self.renew_repository_key.0,
            ignored_checks: self.ignore_preflight_errors.clone().map(|names| names.0),
            require_images: self.require_images.0,
            options: context.repeated_options(),
            backup_here: self.backup_dir.as_deref().and_then(|directory| {
                Disk::read(
                    &std::path::absolute(Path::new(directory)).unwrap_or_else(|_| directory.into()),
                )
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::upgrade::MODULES;

    #[test]
    fn modules_with_shared_arguments_keep_their_names_and_aliases() {
        let modules = [
            ("precheck", json!({"to": "1.34.0", "serial": 2})),
            ("precheck", json!({"kube_version": "1.34.0", "replacement_timeout": null})),
            ("drain_plan", json!({"nodes": "w1", "settle": "5"})),
            ("kubectl_drain", json!({"state": "drain", "node": "w1", "pod_selectors": "a=b"})),
            ("kubectl_drain", json!({"state": "drain", "delete_local_data": "yes"})),
        ];
        for (name, mut arguments) in modules {
            let module = MODULES.find(name).expect("a module");
            arguments["replace_first"] = json!("no");
            arguments["budget_policies"] = json!({"batch": {"policy": "force"}});
            for argument in arguments.as_object().expect("a mapping").keys() {
                assert!((module.arguments)().contains(&argument.as_str()), "{name}: {argument}");
            }
            assert_eq!((module.validate)(arguments.clone()), Ok(()), "{name}");

            arguments["replace_frist"] = json!(true);
            let refusal = "unknown field `replace_frist`".to_owned();
            assert_eq!((module.validate)(arguments), Err(refusal), "{name}");
        }
    }
}
