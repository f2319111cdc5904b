//! The plan of a change of settings: what changes on which node.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::file::{CLUSTER, KUBELET as KUBELET_KIND};
use super::proxy;
use super::settings::{Input, Settings};
use crate::actions::call::on_hosts;
use crate::actions::{Context, Error, hinted};
use crate::upgrade::cluster;
use crate::upgrade::edits::{self, Fate, HostPlan, edit_plan, is_vital};
use crate::upgrade::precheck::few;
use crate::upgrade::repair::by_line;
use kup_node::edits::patches::would_pin;
use kup_node::edits::{ETCD, Edit, KUBELET, flags, is_file};
use kup_node::emulation;
use kup_node::settings_host::{self, Change};

/// Settings of the kubelet with which it does not start on the checkpoints of its pods' CPUs and memory.
const OF_CHECKPOINTS: [&str; 7] = [
    "cpuManagerPolicy",
    "cpuManagerPolicyOptions",
    "kubeReserved",
    "memoryManagerPolicy",
    "reservedMemory",
    "reservedSystemCPUs",
    "systemReserved",
];
/// Other settings that only new pods get, or with which the kubelet can reject the pods that run.
const OF_PODS: [&str; 15] = [
    "allowedUnsafeSysctls",
    "cgroupDriver",
    "cgroupRoot",
    "cgroupsPerQOS",
    "clusterDNS",
    "clusterDomain",
    "containerRuntimeEndpoint",
    "evictionHard",
    "memorySwap",
    "podPidsLimit",
    "podsPerCore",
    "resolvConf",
    "seccompDefault",
    "topologyManagerPolicy",
    "topologyManagerScope",
];
/// Flags of etcd that decide which cluster a member belongs to.
const OF_MEMBERSHIP: [&str; 8] = [
    "discovery",
    "discovery-srv",
    "force-new-cluster",
    "initial-advertise-peer-urls",
    "initial-cluster",
    "initial-cluster-state",
    "initial-cluster-token",
    "name",
];
const MAX_PODS: u64 = 110;

/// The plan of a change of settings.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Plan {
    #[schemars(skip)]
    pub id: String,
    #[schemars(skip)]
    pub(super) input: Input,
    #[schemars(skip)]
    pub digests: [[String; 2]; 3],
    /// The work on each node, as in `kup.node.reconfiguration`.
    pub nodes: BTreeMap<String, Node>,
    /// Set if kube-proxy restarts.
    pub proxy: bool,
    /// Set if etcd changes on a node, so that a snapshot is taken first.
    #[serde(default)]
    pub etcd: bool,
    /// Unset if hosts of the inventory are left out, so that the cluster does not store the settings.
    pub is_whole: bool,
    /// Set if any setting differs.
    pub has_changes: bool,
    /// The differences, as they are shown.
    pub lines: Vec<String>,
}

/// The work on one node.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Node {
    /// Set if any of its files changes.
    pub files: bool,
    /// Set if the kubelet restarts.
    pub kubelet: bool,
    /// Set if only new pods get the settings, so that the node is drained.
    pub drain: bool,
    /// Set if the kubelet's checkpoints have to be deleted.
    pub checkpoints: bool,
    /// Locations of pending changes, and of edits to discard.
    #[schemars(skip)]
    pub places: Vec<Edit>,
}

impl Plan {
    pub(super) fn from_result(result: &Json) -> Result<Self, Error> {
        Self::deserialize(result).map_err(|error| {
            Error::failed(format!("invalid plan: expected the result of cluster_settings: {error}"))
        })
    }

    pub(super) async fn new(
        context: &Context,
        input: Input,
        drop: Vec<String>,
    ) -> Result<Self, Error> {
        let settings = Settings::read(context, &input).await?;
        let hosts = cluster::hosts_in(context, "ansible_play_hosts");
        let edits = survey(context, &settings, &hosts, &input, drop).await?;
        let mut plan = Self {
            id: crate::journal::now(),
            input,
            digests: settings.digests(),
            ..Self::default()
        };
        for (name, host) in edits.hosts.iter().filter(|(_, host)| !host.survey.kubeadm.is_empty()) {
            plan.nodes.insert(
                name.clone(),
                Node { places: places(&edits, host, &settings.kinds), ..Node::default() },
            );
        }
        let proxy = proxy::changes(&settings);
        plan.proxy = !proxy.is_empty() || proxy::is_unfinished(&settings.proxy_map);
        let changes_mode = proxy.iter().any(|change| change.edit.keys() == ["mode"]);
        let (changes, mut lines) = (plan.changes(context, &settings).await?, Vec::new());
        for ((name, node), (_, on_host)) in plan.nodes.iter_mut().zip(&changes) {
            on_host.changes.iter().try_for_each(|change| check(name, change))?;
            node.describe(on_host);
            plan.etcd |= on_host.changes.iter().any(|change| change.edit.component == ETCD);
            node.drain |= changes_mode;
            let own = edits.hosts[name].edits.iter().filter(|edit| is_file(edit));
            let kept =
                own.filter(|edit| !on_host.changes.iter().any(|it| it.edit.is_in_place_of(edit)));
            let kept = kept
                .filter(|_| node.files)
                .map(|edit| format!("{} keeps its edit {edit}", edit.component));
            lines.extend(describe(on_host).chain(kept).map(|line| (name.as_str(), line)));
        }
        lines.extend(proxy.iter().map(|change| ("all nodes", change.to_string())));
        plan.lines = by_line(lines);
        let inventory = [
            cluster::control_plane_names(context),
            context.session.hosts.group(&cluster::worker_group().0),
        ];
        let left_out: Vec<_> =
            inventory.iter().flatten().filter(|host| !hosts.contains(host)).collect();
        plan.is_whole = left_out.is_empty();
        plan.has_changes = plan.proxy
            || plan.nodes.values().any(|node| node.files)
            || settings.new != settings.old;
        plan.lines.extend(plan.notes(&left_out));
        Ok(plan)
    }

    fn notes(&self, left_out: &[&String]) -> Vec<String> {
        if !self.has_changes {
            return vec!["The cluster has these settings.".to_owned()];
        }
        let with = |is_meant: fn(&Node) -> bool| {
            few(self.nodes.iter().filter(|(_, it)| is_meant(it)).map(|(name, _)| name))
        };
        let storing = match self.proxy {
            true => "The cluster stores the other settings only in a run that includes",
            false => "The cluster stores the settings only in a run that includes",
        };
        let notes = [
            ("These nodes are drained", with(|node| node.drain)),
            (
                "These kubelets restart, after a drain if that keeps a Service up",
                with(|node| node.kubelet && !node.drain),
            ),
            ("kube-proxy restarts on", if self.proxy { with(|_| true) } else { String::new() }),
            (
                "All nodes share the settings of kube-proxy, which applies them at its next restart, without a drain, on",
                if self.proxy { few(left_out) } else { String::new() },
            ),
            (storing, few(left_out)),
        ];
        let notes = notes.into_iter().filter(|(_, names)| !names.is_empty());
        let stored = self
            .is_whole
            .then(|| "The cluster stores the settings, so that upgrades keep them.".to_owned());
        notes.map(|(text, names)| format!("{text}: {names}")).chain(stored).collect()
    }

    /// Asks each node what it would change now.
    pub(super) async fn changes(
        &self,
        context: &Context,
        settings: &Settings,
    ) -> Result<Vec<(String, settings_host::Plan)>, Error> {
        let asked = self.nodes.iter().map(async |(name, node)| {
            let preview = settings_host::SettingsHost::preview(settings.request(&node.places));
            match context.call(name, preview).await {
                Ok(plan) => Ok((name.clone(), plan)),
                Err(error) => Err(Error::failed(format!(
                    "cannot use the settings on {name}: {}",
                    error.message()
                ))),
            }
        });
        on_hosts(asked.collect()).await.into_iter().collect()
    }
}

/// Compares the hosts with the cluster's configuration, as an upgrade does.
async fn survey(
    context: &Context,
    settings: &Settings,
    hosts: &[String],
    input: &Input,
    drop: Vec<String>,
) -> Result<edits::Plan, Error> {
    let version = settings.old.cluster.version();
    let version = version.ok_or_else(|| {
        Error::failed("cannot read kubernetesVersion in the ClusterConfiguration")
    })?;
    let patches = input.patches.clone().map(Into::into);
    let of_edits = edits::Settings { keep: false, drop, patches, ..edits::Settings::default() };
    let mut plan = edit_plan::create(context, &settings.api, hosts, version, of_edits, None)
        .await?
        .map_err(Error::failed)?;
    match plan.failures.pop_first() {
        Some((host, reason)) => {
            Err(Error::failed(format!("cannot compare the files of {host}: {reason}")))
        }
        None => Ok(plan),
    }
}

/// Returns the locations at which a host lacks a setting of these kinds, or has an edit that is given up.
fn places(edits: &edits::Plan, host: &HostPlan, kinds: &[String]) -> Vec<Edit> {
    let is_in_file = |edit: &&Edit| {
        let kind = if edit.component == KUBELET { KUBELET_KIND } else { CLUSTER };
        kinds.iter().any(|known| known == kind) && !is_vital(edit)
    };
    let pending = host.pending.iter().map(|difference| &difference.edit).filter(is_in_file);
    let dropped = edits
        .fates(host)
        .into_iter()
        .filter(|(_, fate)| *fate == Fate::Dropped)
        .map(|(edit, _)| edit);
    let places = pending.chain(dropped).filter(|edit| is_file(edit) && !would_pin(edit));
    places.map(|edit| Edit { value: None, ..edit.clone() }).collect()
}

/// Refuses a change after which the cluster would not find or read its data, or that belongs to an upgrade.
fn check(host: &str, change: &Change) -> Result<(), Error> {
    let edit = &change.edit;
    let reason = match edit.flag() {
        Some("encryption-provider-config") if edit.value.is_some() => return Ok(()),
        Some("etcd-servers") if edit.value.is_some() => return Ok(()),
        Some(flag) if emulation::FLAGS.contains(&flag) => {
            "an upgrade in two steps sets and removes this flag"
        }
        _ if changes_membership(edit) => "it decides which cluster a member belongs to",
        _ if is_vital(edit) => "the cluster's data depend on it",
        _ => return Ok(()),
    };
    Err(Error::Failed(hinted!(
        "cannot use the settings on {host}: {change}: {reason}";
        hint: "compare the file with the output of kup-play reconfigure --export"
    )))
}

/// Returns whether an edit gives etcd a flag for its membership, or the variable for such a flag. Removing one is safe.
fn changes_membership(edit: &Edit) -> bool {
    let Some(value) = edit.value.as_ref().filter(|_| edit.component == ETCD) else { return false };
    let (flag, value) = match (edit.flag(), edit.keys().as_slice()) {
        (Some(flag), _) => (flag.to_owned(), flags::values(value).last()),
        (None, [.., "env", variable]) => {
            let flag = variable.strip_prefix("ETCD_").unwrap_or_default();
            (flag.to_lowercase().replace('_', "-"), value["value"].as_str())
        }
        _ => return false,
    };
    OF_MEMBERSHIP.contains(&flag.as_str()) && value != Some("false")
}

fn describe(plan: &settings_host::Plan) -> impl Iterator<Item = String> {
    let names = [("add", &plan.names.added), ("remove", &plan.names.removed)].into_iter();
    let names = names.flat_map(|(verb, names)| {
        names.iter().map(move |it| format!("apiserver.crt: {verb} the name {it}"))
    });
    plan.changes.iter().map(ToString::to_string).chain(names)
}

impl Node {
    fn describe(&mut self, plan: &settings_host::Plan) {
        let of_kubelet = || plan.changes.iter().filter(|change| change.edit.component == KUBELET);
        let has = |names: &[&str]| {
            of_kubelet()
                .any(|it| it.edit.path.first().is_some_and(|key| names.contains(&key.as_str())))
        };
        let pods = |value: &Option<Json>| value.as_ref().and_then(Json::as_u64).unwrap_or(MAX_PODS);
        let has_less_room = of_kubelet()
            .any(|it| it.edit.keys() == ["maxPods"] && pods(&it.edit.value) < pods(&it.before));
        self.files = !plan.changes.is_empty() || !plan.names.is_empty();
        self.kubelet = of_kubelet().next().is_some();
        self.checkpoints = has(&OF_CHECKPOINTS);
        self.drain = self.checkpoints || has(&OF_PODS) || has_less_room;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn change(component: &str, path: &str, before: Option<Json>, value: Option<Json>) -> Change {
        let path = path.split('.').map(str::to_owned).collect();
        Change { edit: Edit { component: component.to_owned(), path, value }, before }
    }

    #[test]
    fn only_some_settings_of_the_kubelet_need_a_drain() {
        for (path, value, expected) in [
            ("maxPods", json!(250), [false, false]),
            ("containerLogMaxFiles", json!(7), [false, false]),
            ("maxPods", json!(50), [true, false]),
            ("systemReserved.cpu", json!("1"), [true, true]),
        ] {
            let (mut node, changes) =
                (Node::default(), vec![change(KUBELET, path, None, Some(value))]);
            node.describe(&settings_host::Plan { changes, ..Default::default() });
            assert_eq!([node.drain, node.checkpoints], expected, "{path}");
        }
    }

    #[test]
    fn plan_names_the_left_out_nodes_that_get_the_settings_of_kube_proxy() {
        let left_out = "w2".to_owned();
        for proxy in [true, false] {
            let notes = Plan { proxy, has_changes: true, ..Plan::default() }.notes(&[&left_out]);
            let is_named = notes.iter().any(|note| note.ends_with("without a drain, on: w2"));
            assert_eq!(is_named, proxy, "{notes:?}");
        }
    }

    #[test]
    fn encryption_can_be_added_but_not_removed() {
        let (path, value) = (
            "spec.containers.kube-apiserver.flags.encryption-provider-config",
            Some(json!(["/a"])),
        );
        assert!(check("cp1", &change("kube-apiserver", path, None, value.clone())).is_ok());
        assert!(check("cp1", &change("kube-apiserver", path, value, None)).is_err());
    }

    #[test]
    fn settings_for_the_membership_of_etcd_are_refused() {
        for (path, value, is_refused) in [
            ("flags.force-new-cluster", Some(json!(["true"])), true),
            ("flags.initial-cluster", Some(json!(["cp1=https://a:2380"])), true),
            ("env.ETCD_FORCE_NEW_CLUSTER", Some(json!({"value": "true"})), true),
            ("flags.force-new-cluster", Some(json!(["false"])), false),
            ("flags.force-new-cluster", None, false),
            ("flags.quota-backend-bytes", Some(json!(["1"])), false),
        ] {
            let change =
                change(ETCD, &format!("spec.containers.etcd.{path}"), Some(json!(["a"])), value);
            assert_eq!(check("cp1", &change).is_err(), is_refused, "{change:?}");
        }
    }
}
