//! Alerts that would keep the gate closed.

use super::finding::{Finding, Id};
use crate::actions::Context;
use crate::upgrade::cluster::{ClusterContext, alerts};

pub(super) async fn check(context: &Context, url: &str, query: &str) -> Option<Finding> {
    if url.is_empty() || context.clusters().setup.is_api_only {
        return None;
    }
    finding(&alerts::reasons(context, url, query).await)
}

fn finding(reasons: &[String]) -> Option<Finding> {
    let fix = match reasons.iter().any(|reason| reason.contains("KubeProxyDown")) {
        true => {
            "without kube-proxy, KubeProxyDown always fires: add alertname!=\"KubeProxyDown\" to prometheus_query"
        }
        false => "resolve that, or change prometheus_url or prometheus_query",
    };
    let evidence = format!("no node is taken down while this lasts: {}", reasons.join("; "));
    (!reasons.is_empty()).then(|| Finding::warning(Id::AlertFiring, "cluster", evidence).fix(fix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alert_that_never_ends_has_its_own_fix() {
        let fix = |alert: &str| {
            finding(&[format!("the alert {alert} is firing")]).expect("a finding").fix
        };

        assert!(
            fix("KubeProxyDown").contains("alertname!=")
                && !fix("KubeAPIDown").contains("alertname!=")
        );
        assert_eq!(finding(&[]), None);
    }
}
