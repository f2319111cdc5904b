//! The part of the state for one host, and the parameters of `tasks/node.yml`.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Serialize;

use super::RunState;
use crate::template::{Scope, TemplateError, Value, python_text};
use crate::upgrade::inventory::CONTROL_PLANES;
use crate::upgrade::precheck::host_work::HostWork;
use crate::upgrade::repair::reconfigure::plan::Node as NodeSettings;
use crate::upgrade::rollback::HostPlan;
use crate::upgrade::run::Run;
use crate::upgrade::run::node_step::{NodeStep, parameter};
use crate::vars::TaskScope;
use kup_host::module_utils::Situation;

const UPGRADE: &str = "upgrade";
const ROLLBACK: &str = "rollback";
/// Procedures that have to work on a broken cluster, at any hour.
const REPAIRS: [&str; 4] =
    [ROLLBACK, "renew-certificates", "etcd-defragment", "etcd-replace-member"];

/// The state as far as it concerns the task's host.
#[derive(Debug, Serialize, JsonSchema)]
pub(super) struct NodeState {
    /// Name of its node after `tasks/node-name.yml`; before, that of the host.
    name: String,
    /// Whether it is the first control plane node of the inventory.
    is_first_control_plane: bool,
    /// Whether it is in the last batch of the play.
    is_in_last_batch: bool,
    /// Whether the upgrade installs and runs kubeadm on it.
    needs_kubeadm: bool,
    /// Whether the upgrade, the rollback or the maintenance drains it.
    pub needs_drain: bool,
    /// Like `needs_kubeadm`, but false once `rollback_automatically` has decided to roll back.
    runs_kubeadm: bool,
    /// Whether the upgrade drains it for its kubelet; false once `rollback_automatically` has decided to roll back.
    gets_kubelet: bool,
    /// Whether the upgrade installs `containerd_version` on it.
    needs_containerd: bool,
    /// The work on its operating system; empty in a rollback.
    work: HostWork,
    /// Whether it gets that work, `containerd_version` or `node_tasks`.
    has_host_steps: bool,
    /// Whether it was rebooted while it was drained.
    has_rebooted: bool,
    /// Images of the next version that it does not have.
    missing_images: Vec<String>,
    /// Images that the next version of kubeadm uses on it, once `download.yml` has listed them.
    images: Vec<String>,
    /// The image of `pause` among them.
    pause_image: Option<String>,
    /// Packages that the run has downloaded to it, without those that a rollback would install.
    downloads: Vec<String>,
    /// Whether it has failed in an upgrade with `rollback_automatically`.
    has_failed: bool,
    /// The file of the setting `node_tasks`; none if that is empty.
    tasks_file: Option<String>,
    /// Name of the procedure that has imported `tasks/node.yml`: its parameter `node_procedure`.
    pub procedure: Option<String>,
    /// Whether that is a rollback, or a repair of certificates or etcd. They wait for no maintenance
    /// window, and a hook cannot stop them.
    is_repair: bool,
    /// Whether the steps that need the API run: the parameter `node_has_api`.
    pub has_api: bool,
    /// Whether `tasks/node.yml` drains the node: the parameter `node_drain`, if there is an API.
    pub has_drain: bool,
    /// The `conditions` of the gate: the parameter `node_gate`.
    gate: String,
    /// Version of the kubelet after the steps, or empty for any: the parameter `node_version`.
    kubelet_version: String,
    /// Its part of the rollback; empty outside of one.
    rollback: HostPlan,
    /// Its part of a change of settings.
    reconfiguration: Option<NodeSettings>,
}

/// Returns the parameters of `tasks/node.yml`, and the file of the setting `node_tasks`.
pub(super) fn parameters(scope: &TaskScope, run: &Run) -> Result<Parameters, TemplateError> {
    let _level = Level::enter()?;
    let tasks_file =
        "[inventory_dir | default(kup_play_dir), node_tasks] | path_join if node_tasks else none";
    Ok((NodeStep::read(scope, run)?, evaluate(scope, tasks_file)?.as_str().map(str::to_owned)))
}

type Parameters = (NodeStep, Option<String>);

/// A rollback passes through each minor version before the last, and installs its packages of Kubernetes.
fn downloads(state: &RunState, host: &str) -> Vec<String> {
    let is_kubernetes =
        |file: &&PathBuf| file.file_name().unwrap_or_default().to_string_lossy().contains("kube");
    let files = state.downloads.get(host).into_iter().flatten();
    files
        .filter(|file| state.is_last_round() || !is_kubernetes(file))
        .map(|file| file.display().to_string())
        .collect()
}

impl NodeState {
    pub(super) fn new(state: &RunState, scope: &TaskScope, parameters: Parameters) -> Self {
        let (step, tasks_file) = parameters;
        let host = scope.host();
        let plan = state.plan.as_ref();
        let rollback = state.rollback.as_ref().map(|rollback| &rollback.plan);
        let back = rollback.and_then(|plan| plan.hosts.get(host)).cloned().unwrap_or_default();

        let needs_drain = match (rollback, plan) {
            (Some(_), _) => back.kubelet,
            (None, Some(plan)) => plan.drained.contains(host),
            (None, None) => state.drains.nodes.iter().any(|node| node == host),
        };
        let procedure = step.procedure.as_deref();
        let kubelet_version = match procedure {
            Some(UPGRADE) => plan.map(|plan| plan.version.clone()),
            Some(ROLLBACK) => {
                back.own_kubelet.clone().or(rollback.map(|plan| plan.kubelet_version.clone()))
            }
            _ => None,
        };
        let is_repair = procedure.is_some_and(|name| REPAIRS.contains(&name));
        let gate = if is_repair { "data" } else { "drain" };

        let images = state.images.get(host).cloned().unwrap_or_default();
        let needs_containerd = plan.is_some_and(|plan| plan.containerd.contains(host));
        let needs_kubeadm = plan.is_some_and(|plan| plan.hosts.contains(host));
        let batch = scope.batch();
        let settings = state.reconfiguration.as_ref();
        Self {
            name: state.node_names.get(host).map_or(host, String::as_str).to_owned(),
            has_rebooted: state.rebooted.get(host) == Some(&true),
            is_first_control_plane: control_planes(scope)
                .first()
                .is_some_and(|first| first == host),
            is_in_last_batch: batch.run_order.last().is_some_and(|last| batch.batch.contains(last)),
            needs_kubeadm,
            needs_drain,
            runs_kubeadm: needs_kubeadm && !state.is_rolling_back(),
            gets_kubelet: needs_drain && plan.is_some() && !state.is_rolling_back(),
            needs_containerd,
            has_host_steps: needs_containerd
                || tasks_file.is_some()
                || state.host_work.get(host).is_some_and(|work| work.is_enabled),
            work: state
                .host_work
                .get(host)
                .filter(|_| rollback.is_none())
                .cloned()
                .unwrap_or_default(),
            missing_images: state.missing_images.get(host).cloned().unwrap_or_default(),
            pause_image: images.iter().find(|image| image.contains("/pause:")).cloned(),
            images,
            downloads: downloads(state, host),
            has_failed: state.decision.failures.iter().any(|failure| failure.host == host),
            tasks_file,
            is_repair,
            has_api: step.has_api,
            has_drain: step.has_drain,
            gate: step.gate.unwrap_or_else(|| gate.to_owned()),
            kubelet_version: step.version.or(kubelet_version).unwrap_or_default(),
            procedure: step.procedure,
            rollback: back,
            reconfiguration: settings.and_then(|plan| plan.nodes.get(host)).cloned(),
        }
    }

    pub(super) fn situation(&self, state: &RunState, scope: &TaskScope) -> Situation {
        Situation {
            is_control_plane: is_control_plane(scope),
            is_upgrade: state.plan.is_some() && state.rollback.is_none(),
            needs_drain: self.needs_drain,
            is_node_step: self.procedure.is_some(),
            has_gate: self.has_api,
            has_drain: self.has_drain,
        }
    }
}

pub(super) fn control_planes(scope: &TaskScope) -> Vec<String> {
    scope.manager().inventory().group_hosts(CONTROL_PLANES)
}

pub(super) fn is_control_plane(scope: &TaskScope) -> bool {
    control_planes(scope).iter().any(|host| host == scope.host())
}

/// Returns the file of the hook for the parameter `moment`, if there is one.
pub(super) fn hook(scope: &TaskScope) -> Result<Option<String>, TemplateError> {
    let _level = Level::enter()?;
    let Some(moment) = parameter(scope, "moment")? else { return Ok(None) };
    let directory = python_text(&evaluate(scope, "hooks_dir")?);

    let files =
        ["yaml", "yml"].map(|ending| Path::new(&directory).join(format!("{moment}.{ending}")));
    let file = files.into_iter().find(|file| file.is_file());
    Ok(file.map(|file| std::path::absolute(&file).unwrap_or(file).display().to_string()))
}

/// Returns the value of `gather_subset`. The facts about hardware can wait for mounts and disks, and only the user's own tasks
/// may need them.
pub(super) fn gather_subset(scope: &TaskScope) -> &'static [&'static str] {
    let has_own_tasks =
        "hooks_dir is directory or node_tasks or app_checks or kup.has_own_packages";

    // These settings can depend on facts themselves.
    match evaluate(scope, has_own_tasks).is_ok_and(|value| !value.is_true()) {
        true => &["all", "!hardware"],
        false => &["all"],
    }
}

/// Evaluates an expression with the variables of a task.
fn evaluate(scope: &TaskScope, expression: &str) -> Result<Value, TemplateError> {
    let dynamic: Arc<dyn Scope> = Arc::new(scope.clone());
    scope.manager().templar().evaluate(expression, None, &dynamic)
}

thread_local! {
    static DEPTH: Cell<u8> = const { Cell::new(0) };
}

/// Guard against a parameter or a setting whose template reads the part of `kup` that depends on it.
struct Level;

impl Level {
    fn enter() -> Result<Self, TemplateError> {
        if DEPTH.get() > 2 {
            return Err(TemplateError::new(
                "recursive loop detected: node_tasks, hooks_dir and the parameters of \
                 tasks/node.yml cannot use kup.node or kup.hook",
            ));
        }
        DEPTH.set(DEPTH.get() + 1);
        Ok(Self)
    }
}

impl Drop for Level {
    fn drop(&mut self) {
        DEPTH.set(DEPTH.get() - 1);
    }
}
