//! Alerts of Prometheus, which delay an upgrade.

use serde_json::{Map, Value as Json, json};

use crate::actions::{Context, Error};
use crate::upgrade::cluster::control_planes;
use kup_host::agent::protocol::Request;
use kup_host::module_utils::args::Text;

/// Number of alerts that are named.
const NAMED: usize = 5;

/// Returns the default query.
pub(crate) fn critical() -> Text {
    Text("ALERTS{alertstate=\"firing\", severity=\"critical\"}".to_owned())
}

/// Returns the reasons why nothing may be taken down: the results of a query, or the error if Prometheus does
/// not answer. The first control plane asks, because Prometheus often runs in the cluster.
pub(crate) async fn reasons(context: &Context, url: &str, query: &str) -> Vec<String> {
    match firing(context, url, query).await {
        Ok(answer) => named(&answer),
        // Without the address, which may contain a password.
        Err(error) => vec![format!("cannot query Prometheus: {}", error.message())],
    }
}

async fn firing(context: &Context, url: &str, query: &str) -> Result<Json, Error> {
    let arguments = Map::from_iter([
        ("url".to_owned(), json!(format!("{}/api/v1/query", url.trim_end_matches('/')))),
        ("method".to_owned(), json!("POST")),
        ("body_format".to_owned(), json!("form-urlencoded")),
        ("body".to_owned(), json!({"query": query})),
    ]);
    // The query changes nothing, and is necessary in check mode too.
    let request = Request { check: false, ..context.request("uri", arguments) };
    let remote = control_planes::choose(context).await?;
    let mut result = remote.call(request, Vec::new()).await??.result;
    result.shift_remove("json").ok_or_else(|| Error::failed("the response is not JSON"))
}

/// Names the series in the response by their alert, or by all labels.
fn named(answer: &Json) -> Vec<String> {
    let Some(series) = answer.pointer("/data/result").and_then(Json::as_array) else {
        return vec![format!("Prometheus did not return a result: {answer}")];
    };
    let name = |series: &Json| {
        let labels = series.get("metric").cloned().unwrap_or_default();
        match labels.get("alertname").and_then(Json::as_str) {
            Some(alert) => format!("the alert {alert} is firing"),
            None => format!("the query of Prometheus returns {labels}"),
        }
    };
    let mut names: Vec<_> = series.iter().map(name).collect();
    names.sort();
    names.dedup();
    names.truncate(NAMED);
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn firing_alerts_are_named_once() {
        let series = |labels: Json| json!({"metric": labels, "value": [1, "1"]});
        let result = [
            series(json!({"alertname": "KubeAPIDown", "pod": "a"})),
            series(json!({"alertname": "KubeAPIDown", "pod": "b"})),
            series(json!({"job": "shop"})),
        ];
        let answer = json!({"status": "success", "data": {"result": result}});
        let names = named(&answer);
        let expected = [
            "the alert KubeAPIDown is firing",
            "the query of Prometheus returns {\"job\":\"shop\"}",
        ];
        assert_eq!(names, expected);
        assert!(named(&json!({"data": {"result": []}})).is_empty());
        assert_eq!(named(&json!({"status": "error"})).len(), 1);
    }
}
