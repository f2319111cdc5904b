//! Policies for budgets that block a drain.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::ApiError;

/// Action when a budget has blocked an eviction for too long.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum BudgetAction {
    /// Keep waiting until the drain's time limit expires.
    #[default]
    Wait,
    /// Restore the node's scheduling state and skip the node.
    Skip,
    /// Delete the pod, which bypasses the budget.
    Force,
}

/// Policy for blocked evictions.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Policy {
    pub then: BudgetAction,
    /// Time to wait for the budget before the action is taken.
    pub after: Duration,
}

/// Policies of a drain, with exceptions for namespaces and for single budgets (`NAMESPACE/NAME`).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Policies {
    pub default: Policy,
    pub namespaces: BTreeMap<String, Policy>,
}

impl Policies {
    pub fn for_namespace(&self, namespace: &str) -> Policy {
        self.namespaces.get(namespace).copied().unwrap_or(self.default)
    }

    /// Returns the policy for a budget (`NAMESPACE/NAME`). Pods that an operator protects are deleted only if their
    /// budget is named.
    pub fn for_budget(&self, namespace: &str, budget: &str, is_protected: bool) -> Policy {
        self.namespaces.get(budget).copied().unwrap_or_else(|| {
            match self.for_namespace(namespace) {
                Policy { then: BudgetAction::Force, .. } if is_protected => Policy::default(),
                policy => policy,
            }
        })
    }
}

/// Returns true if a budget refused the eviction. An overloaded API server also responds with 429.
pub fn is_budget_refusal(error: &ApiError) -> bool {
    match error {
        ApiError::Status { code: 429 | 500, message, .. } => {
            message.contains("disruption budget") || message.contains("PodDisruptionBudget")
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn namespace_policy_overrides_default() {
        let force = Policy { then: BudgetAction::Force, after: Duration::from_secs(60) };
        let namespaces = BTreeMap::from([("batch".to_owned(), force)]);
        let policies = Policies { default: Policy::default(), namespaces };
        assert_eq!(policies.for_namespace("batch"), force);
        assert_eq!(policies.for_namespace("shop").then, BudgetAction::Wait);
    }

    #[test]
    fn protected_pod_is_forced_only_if_its_budget_is_named() {
        let force = Policy { then: BudgetAction::Force, after: Duration::ZERO };
        let policies = Policies { default: force, namespaces: [("db/a".to_owned(), force)].into() };
        let action = |budget, is_protected| policies.for_budget("db", budget, is_protected).then;
        assert_eq!(action("db/b", true), BudgetAction::Wait);
        assert_eq!([action("db/a", true), action("db/b", false)], [BudgetAction::Force; 2]);
    }

    #[test]
    fn budget_refusal_differs_from_overloaded_server() {
        let status = |code: u16, message: &str| ApiError::Status {
            code,
            reason: "TooManyRequests".to_owned(),
            message: message.to_owned(),
            retry_after: None,
        };
        let budget = "Cannot evict pod as it would violate the pod's disruption budget.";
        assert!(is_budget_refusal(&status(429, budget)));
        let two = "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.";
        assert!(is_budget_refusal(&status(500, two)));
        assert!(!is_budget_refusal(&status(429, "too many requests, please try again later")));
    }
}
