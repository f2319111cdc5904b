//! Module `rollback_decision`: the policy of automatic rollbacks.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, output,
};
use kup_host::module_utils::args::{Flag, Number};
use kup_host::module_utils::{SchemaOf, schema_of};

/// Decides whether an upgrade is rolled back.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RollbackDecision {
    /// Whether the upgrade rolls back by itself. Otherwise the task is skipped. Default: true.
    #[serde(default = "Flag::yes")]
    enabled: Flag,
    /// Conditions, as in the setting `rollback_on`.
    #[serde(default)]
    conditions: Conditions,
    /// Start of the time limit, in seconds since 1970. Default: there is no limit.
    began: Option<Number>,
    /// The failures so far and an earlier decision, as `kup.decision` has them. Default: none.
    #[serde(default)]
    earlier: Decision,
}

/// Conditions of a rollback. A failed control plane node always suffices.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Conditions {
    /// The verification has failed. Default: true.
    verify_failed: Option<Flag>,
    /// This many workers have failed. Default: 1.
    nodes_failed: Option<Number>,
    /// This many minutes have passed; 0: no limit. Default: 0.
    minutes: Option<Number>,
}

/// The failures of an upgrade, and their consequence.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Decision {
    /// All failures, each with its `host` and `message`.
    pub failures: Vec<Failure>,
    /// Reasons for the rollback; empty if there is none.
    pub reasons: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Failure {
    pub host: String,
    pub part: FailedPart,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FailedPart {
    ControlPlane,
    Worker,
    Verification,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Decided {
    /// Reasons to roll back; empty if the upgrade continues.
    pub reasons: Vec<String>,
}

impl Action for RollbackDecision {
    const DECLARATION: Declaration =
        Declaration::new("rollback_decision", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Decided>];

    async fn run(self, _: &Context) -> Result<Outcome, Error> {
        if !self.enabled.0 {
            return Ok(Outcome::default().with("skipped", true));
        }
        let Decision { failures, mut reasons } = self.earlier;
        let seconds = self.began.map(|began| Timestamp::now().as_second() - began.0);

        // A decision stands.
        if reasons.is_empty() {
            reasons = self.conditions.reasons(&failures, seconds);
        }
        output::proving(Decided { reasons })
    }
}

impl Conditions {
    /// Returns the reasons for a rollback, after these failures and seconds.
    fn reasons(&self, failures: &[Failure], seconds: Option<i64>) -> Vec<String> {
        let messages = |part: FailedPart| {
            let own = failures.iter().filter(move |failure| failure.part == part);
            own.map(|failure| failure.message.clone())
        };

        let mut reasons: Vec<_> = messages(FailedPart::ControlPlane).collect();
        let tolerated = self.nodes_failed.map_or(1, |count| count.0.try_into().unwrap_or(0));
        if messages(FailedPart::Worker).count() >= tolerated {
            reasons.extend(messages(FailedPart::Worker));
        }
        if self.verify_failed.is_none_or(|flag| flag.0) {
            reasons.extend(messages(FailedPart::Verification));
        }
        let minutes = self.minutes.map_or(0, |minutes| minutes.0);
        if minutes > 0 && seconds.is_some_and(|seconds| seconds > minutes.saturating_mul(60)) {
            reasons.push(format!("{minutes} minutes have passed"));
        }
        reasons
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    fn failed(part: FailedPart, messages: &[&str]) -> Vec<Failure> {
        let failure =
            |message: &&str| Failure { host: String::new(), part, message: (*message).to_owned() };
        messages.iter().map(failure).collect()
    }

    fn reasons(conditions: Json, failures: &[Failure], seconds: Option<i64>) -> Vec<String> {
        serde_json::from_value::<Conditions>(conditions)
            .expect("conditions")
            .reasons(failures, seconds)
    }

    #[test]
    fn failed_control_plane_node_always_suffices() {
        let failures = failed(FailedPart::ControlPlane, &["a"]);
        assert_eq!(
            reasons(json!({"nodes_failed": 5, "verify_failed": false}), &failures, None),
            ["a"]
        );
    }

    #[test]
    fn workers_count_from_the_limit_on() {
        let failures = failed(FailedPart::Worker, &["a", "b"]);
        assert_eq!(reasons(json!({}), &failures, None), ["a", "b"]);
        assert_eq!(reasons(json!({"nodes_failed": 2}), &failures, None), ["a", "b"]);
        assert!(reasons(json!({"nodes_failed": 3}), &failures, None).is_empty());
    }

    #[test]
    fn verification_counts_unless_switched_off() {
        let failures = failed(FailedPart::Verification, &["v"]);
        assert_eq!(reasons(json!({}), &failures, None), ["v"]);
        assert!(reasons(json!({"verify_failed": false}), &failures, None).is_empty());
    }

    #[test]
    fn time_counts_only_with_a_limit_and_a_start() {
        let none = [];
        assert_eq!(reasons(json!({"minutes": 2}), &none, Some(121)), ["2 minutes have passed"]);
        for (minutes, seconds) in [(2, Some(120)), (2, None), (0, Some(9999))] {
            assert!(reasons(json!({"minutes": minutes}), &none, seconds).is_empty());
        }
    }
}
