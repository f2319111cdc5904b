//! Module `node_test`: a node proves that it works before it gets pods again.

mod long_wait;
mod network;
pub(crate) mod release;
pub(crate) mod start;
mod surroundings;
mod tester;

use std::time::Duration;

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::long_wait::LongWait;
pub(crate) use self::surroundings::SurroundingsReader;
use self::tester::not_checked;
pub(crate) use self::tester::{Extent, Tester};
use super::lock;
use super::proxy_sync::ProxySync;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Milestone, Outcome,
    Repeat, hinted,
};
use crate::kubernetes::node::{self, Stage, TEST_LABEL};
use crate::kubernetes::node_test::{Check, Measurement, Verdict, Verdicts};
use crate::kubernetes::patience::Patience;
use crate::kubernetes::{Api, Node};
use crate::upgrade::cluster::{self, ClusterContext};
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::{
    Needs, Protection, Provider, SchemaOf, Unprotected, needs_nothing, schema_of,
};

/// Longest time for which a rollback waits for a node.
const ROLLBACK_TIME: Duration = Duration::from_secs(60);

/// Measures what works on the host's node before a drain, and demands it afterwards: [the test of a node](guard.md#the-node-test). In
/// check mode, does nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeTest {
    /// Step of the test.
    state: State,
    /// Without it, nothing is measured, and a test that is due is discarded. Default: true.
    #[serde(default = "Flag::yes")]
    enabled: Flag,
    /// Seconds to wait for DaemonSet pods, devices and drivers. Default: 300.
    #[serde(default = "cluster::default_timeout")]
    timeout: Number,
    /// Count `timeout` from the end of their pulls and startup probes. Default: false.
    #[serde(default)]
    extend_timeout: Flag,
    /// Patterns (`NAMESPACE/daemonsets.apps/NAME`) of DaemonSets that are not demanded. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Findings to ignore, as in `precheck`. `pod-start-fails:NODE` accepts a node that starts no pod. Default: none.
    #[serde(default)]
    ignore_findings: TextList,
    /// With `failed`, the cause. Default: none.
    #[serde(default)]
    reason: Text,
    /// The task belongs to a rollback, and only warns. Default: false.
    #[serde(default)]
    rollback: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Returns what works now, or the measurement of a test that is still due.
    Measured,
    /// Records that the steps on the drained node are done.
    Due,
    /// Runs the test that a drain has made due, and fails if the node does.
    Passed,
    /// Does the same for a test that was deferred until the node is in service.
    Serving,
    /// Keeps the node cordoned for another reason.
    Failed,
}

#[derive(Serialize, JsonSchema)]
struct Measured {
    /// The measurement, for the argument `worked` of `kubectl_drain`.
    #[schemars(with = "Option<serde_json::Map<String, serde_json::Value>>")]
    worked: Option<Measurement>,
}

/// The results of a test, as text.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub(crate) struct Checks {
    /// Checks that the node has passed.
    pub works: Vec<String>,
    /// Checks that it has failed, each with the reason.
    pub fails: Vec<String>,
    /// Checks that were not made, each with the reason.
    pub not_checked: Vec<String>,
}

impl From<&Verdicts> for Checks {
    fn from(verdicts: &Verdicts) -> Self {
        Self {
            works: verdicts.working().map(ToString::to_string).collect(),
            fails: verdicts.failures(),
            not_checked: verdicts
                .unchecked()
                .map(|(check, why)| format!("{check}: {why}"))
                .collect(),
        }
    }
}

/// The results of a test, as reports read them.
#[derive(Serialize, JsonSchema)]
struct Tested {
    /// After a drain, the result of each check: `works`, or a mapping from `fails`, `not_checked` or `absent` to the reason.
    #[schemars(with = "serde_json::Map<String, serde_json::Value>")]
    verdicts: IndexMap<String, Verdict>,
}

impl From<&Verdicts> for Tested {
    /// Lists the failures first, and the checks that were not made last.
    fn from(all: &Verdicts) -> Self {
        let failed = all.failed().map(|(check, _)| check);
        let checks = failed.chain(all.working()).chain(all.unchecked().map(|(check, _)| check));
        Self { verdicts: checks.map(|check| (check.to_string(), all.0[check].clone())).collect() }
    }
}

impl Action for NodeTest {
    const DECLARATION: Declaration =
        Declaration::new("node_test", Repeat::Converges, Locking::Guards, ClusterEffect::Changes)
            .providing(Protection::NodeTest, Provider::State(&["measured"]));
    const NEEDS: Needs<Self> = needs_nothing();
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;
    const RESULTS: &'static [SchemaOf] =
        &[schema_of::<Measured>, schema_of::<Checks>, schema_of::<Tested>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        match Box::pin(self.perform(context)).await {
            Err(error) if self.rollback.0 => {
                let warning = format!("cannot test node {}: {}", context.host, error.message());
                let proof = Protection::NodeTest.impossible(&warning);
                Ok(Outcome::default().with("warnings", [warning]).proving(proof))
            }
            // The outcome itself reports the checks that are waived or impossible.
            Ok(outcome) if self.state == State::Measured => {
                Ok(outcome.proving(Protection::NodeTest.done()))
            }
            result => result,
        }
    }
}

impl NodeTest {
    async fn perform(&self, context: &Context) -> Result<Outcome, Error> {
        let api = cluster::persistent_api(context).await?;
        lock::enter(context).await?;
        let node = node::get(&api, &context.node_name().await).await?;
        if !self.enabled.0 {
            return discard(&api, &node).await;
        }

        let tester = Tester::new(context, &api, node.name()).ignoring(&self.ignore.0);
        match (self.state, node.worked_before()?) {
            (State::Measured, None) => {
                context.progress(format!("waiting for a test pod on node {}", node.name()));
                let (verdicts, worked) = self.measure(context, &tester, &node).await?;
                let outcome = Outcome::from_output(&Measured { worked: Some(worked) });
                Ok(outcome.with_output(&Checks::from(&verdicts)).with_milestones(gaps(&verdicts)))
            }
            (State::Measured, worked) => Ok(Outcome::from_output(&Measured { worked })),
            (_, None) => Ok(Outcome::default()),
            (State::Due, _) => {
                let done =
                    node.is_held().then(|| Milestone::StepsDone { node: node.name().to_owned() });
                Ok(Outcome::default().with_milestones(done))
            }
            (State::Serving, _) if node.is_held() => Ok(Outcome::default()),
            (State::Passed | State::Serving, Some(worked)) => {
                self.test(context, &tester, &node, &worked).await
            }
            (State::Failed, Some(_)) => {
                let stage = node.test_stage().unwrap_or(Stage::Pending);
                node::record_test(&api, node.name(), stage, Some(&self.reason.0)).await?;
                Ok(Outcome::changed(true))
            }
        }
    }

    /// Measures the node. Unless the run is a repair, a node that starts no pod is refused instead of excused.
    async fn measure(
        &self,
        context: &Context,
        tester: &Tester,
        node: &Node,
    ) -> Result<(Verdicts, Measurement), Error> {
        let (verdicts, worked) = tester.measure(Extent::Whole).await?;
        let is_demanded = !self.rollback.0
            && context.run().is_some_and(|run| !run.procedure.tolerates_damage())
            && !start::is_accepted(&self.ignore_findings.0, node.name());
        if !is_demanded || !verdicts.failed().any(|(check, _)| *check == Check::Pod) {
            return Ok((verdicts, worked));
        }

        match Box::pin(start::obstacle(context, &tester.api, node, true)).await? {
            Some(reason) => Err(start::refusal(&[(node.name(), reason)])),
            None => Ok(tester.measure(Extent::Whole).await?),
        }
    }

    async fn test(
        &self,
        context: &Context,
        tester: &Tester,
        node: &Node,
        worked: &Measurement,
    ) -> Result<Outcome, Error> {
        // Only the steps on a control plane node can have interrupted the API since the gate.
        if node.is_control_plane() {
            ProxySync::new(context, &tester.api).find_outage().await;
        }

        let limit = self.timeout.seconds();
        let limit = if self.rollback.0 {
            Patience::new(limit.min(tester.time_to_reconnect() + ROLLBACK_TIME), false)
        } else {
            Patience::new(limit, self.extend_timeout.0)
        };
        let progress = |text: String| context.progress(text);
        let verdicts = release::test(tester, node, worked, limit, &progress).await?;

        let checks = Outcome::from_output(&Checks::from(&verdicts));
        let checks = checks.with_output(&Tested::from(&verdicts));
        if verdicts.failed().next().is_none() {
            return Ok(checks.with_milestones(gaps(&verdicts)));
        }
        if self.rollback.0 {
            let warning = release::after_rollback(tester, node, &verdicts).await?;
            return Ok(checks.with("warnings", [warning]));
        }

        let name = node.name();
        let state = if node.is_held() { "stays cordoned" } else { "is in service" };
        let checked = tester.explain(&verdicts, worked.at).await;
        let failure = hinted!(
            "node {name} has failed its test, and {state}. This worked before, and does not now:\n{checked}";
            hint: "repair the node, and run kup-play resume; to accept it as it is, first run {}", node.acceptance()
        );
        Err(Failure { result: checks.result, ..failure }.into())
    }
}

/// Removes the mark of a test that the user does without.
async fn discard(api: &Api, node: &Node) -> Result<Outcome, Error> {
    if node.label(TEST_LABEL).is_some() {
        node::end_test(api, node.name()).await?;
    }
    Ok(Outcome::default().with_milestones([waiver("node_test is false".to_owned())]))
}

/// Returns the line for the summary of a run about a test that the user does without.
pub(crate) fn waiver(reason: String) -> Milestone {
    Milestone::Unprotected(Unprotected {
        protection: Protection::NodeTest.name().to_owned(),
        is_waived: true,
        reason,
    })
}

/// Returns the lines for the summary of a run about the parts of the network that are not tested.
pub(crate) fn gaps(verdicts: &Verdicts) -> Vec<Milestone> {
    not_checked(verdicts)
        .into_iter()
        .map(|reason| Milestone::without(Protection::NodeTest, reason))
        .collect()
}
