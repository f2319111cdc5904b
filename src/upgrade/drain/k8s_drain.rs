//! Module `k8s_drain`: drains a node, with the name and arguments of kubernetes.core.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use super::kubectl_drain::{KubectlDrain, State};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Group, Library, Locking, Outcome, Part,
    Repeat,
};
use crate::events::Event;
use crate::kubernetes::{node, rights};
use crate::upgrade::cluster;
use crate::upgrade::cluster::selectors::Selectors;
use kup_host::module_utils::args::{Flag, Number};
use kup_host::module_utils::{Needs, needs_nothing};

/// Cordons, drains or uncordons a node. It waits for budgets and for the end of the pods like `kubectl_drain`, also
/// without `wait_timeout`, and fails if it exceeds its time. If the run is interrupted, the node's scheduling state
/// is restored. Under Ansible's names, `--check` skips it.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sDrain {
    /// Name of the node.
    name: String,
    /// Operation to perform. Default: `drain`.
    #[serde(default)]
    state: TargetState,
    /// Label selectors of the pods to evict; a pod must match all of them. Default: all pods.
    #[serde(default, alias = "label_selectors")]
    pod_selectors: Selectors,
    #[serde(default)]
    /// Options for the eviction of pods.
    delete_options: DeleteOptions,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum TargetState {
    Cordon,
    #[default]
    Drain,
    Uncordon,
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct DeleteOptions {
    /// Grace period for each pod in seconds. Default: that of the pod.
    terminate_grace_period: Option<Number>,
    /// Evict pods without a controller, which would not be recreated. Default: false.
    #[serde(default)]
    force: Flag,
    /// Ignore pods managed by a DaemonSet. If false, such pods make the drain fail. Default: false.
    #[serde(default)]
    ignore_daemonsets: Flag,
    /// Evict pods with emptyDir volumes, whose data is lost. If false, such pods make the drain
    /// fail. Default: false.
    #[serde(default)]
    delete_emptydir_data: Flag,
    /// Delete pods instead of evicting them, which bypasses PodDisruptionBudgets. Default: false.
    #[serde(default)]
    disable_eviction: Flag,
    /// Time limit of the drain in seconds; 0 waits without a limit. Default: 0.
    wait_timeout: Option<Number>,
    /// Accepted for compatibility; the API server reports terminated pods without polling.
    #[serde(rename = "wait_sleep")]
    _wait_sleep: Option<Number>,
}

impl Action for K8sDrain {
    const DECLARATION: Declaration = Declaration::new(
        "k8s_drain",
        Repeat::Converges,
        Locking::TakesItself,
        ClusterEffect::Cordons,
    )
    .with_groups(&[Group::K8s])
    .with_part(Part::Drain)
    .connecting_with(Library::Python);
    const NEEDS: Needs<Self> = needs_nothing();
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check && context.session.is_ansible {
            let msg = "remote module (kubernetes.core.k8s_drain) does not support check mode";
            return Ok(Outcome::default().with("skipped", true).with("msg", msg));
        }

        let api = cluster::persistent_api(context).await?;
        let is_unlocked = !context.check && rights::is_lock_forbidden(&api).await;
        if is_unlocked {
            let text = "k8s_drain works without the cluster lock: its account cannot create a Lease in kube-system";
            context.session.events.emit(Event::Warning { text: text.to_owned() });
        }

        let was_cordoned = node::get(&api, &self.name).await?.is_cordoned();
        let (name, state) = (self.name.clone(), self.state);
        let outcome = KubectlDrain { is_unlocked, ..self.translated() }.run(context).await?;
        let marked = |word: &str, already: bool| {
            format!("node {name}{} marked {word}.", if already { " already" } else { "" })
        };
        let mut message = match state {
            TargetState::Uncordon => marked("schedulable", !was_cordoned),
            TargetState::Cordon | TargetState::Drain => marked("unschedulable", was_cordoned),
        };
        let evicted = ["evicted", "would_evict"].iter().find_map(|key| outcome.result.get(*key));
        match evicted.and_then(Json::as_array).map_or(0, Vec::len) {
            0 => {}
            pods => message += &format!(" {pods} Pod(s) deleted from node."),
        }
        Ok(outcome.with("result", message))
    }
}

impl K8sDrain {
    fn translated(self) -> KubectlDrain {
        let options = self.delete_options;
        KubectlDrain {
            name: Some(self.name),
            state: match self.state {
                TargetState::Cordon => State::Cordoned,
                TargetState::Drain => State::Drained,
                TargetState::Uncordon => State::Schedulable,
            },
            ignore_daemonsets: options.ignore_daemonsets,
            delete_emptydir_data: options.delete_emptydir_data,
            force: options.force,
            grace_period: options
                .terminate_grace_period
                .unwrap_or_else(super::kubectl_drain::default_grace_period),
            timeout: options.wait_timeout.unwrap_or_default(),
            pod_selector: self.pod_selectors,
            disable_eviction: options.disable_eviction,
            is_like_ansible: true,
            ..KubectlDrain::default()
        }
    }
}
