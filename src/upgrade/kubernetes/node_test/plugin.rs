//! The pods of a node's network plugin, and their own errors.

use std::sync::LazyLock;
use std::time::Duration;

use jiff::Timestamp;
use regex::Regex;

use crate::objects::Object;
use crate::objects::ObjectMeta;
use crate::pod::detail::{ContainerStatus, Period, PodDetail};
use crate::{Api, ApiError, Query, log_line, pod};

/// Time for a request. The kubelet of a broken node may not answer for the logs.
const ANSWER: Duration = Duration::from_secs(10);
const LINES: &str = "500";
/// The level of an error in the formats of logrus, slog, zap, klog and Calico, and a panic.
static ERROR: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?i:level"?[=:]"?(error|fatal))|^[EF]\d{4} |\[(ERROR|FATAL)\]|^panic: "#)
        .expect("a pattern")
});

/// Describes the pods of the network plugin on a node, each with its last error since a time of that node's clock. `is_suspect`
/// selects DaemonSets by `NAMESPACE/NAME`.
pub async fn describe(
    api: &Api,
    node: &str,
    since: Timestamp,
    is_suspect: impl Fn(String) -> bool,
) -> Result<Vec<String>, ApiError> {
    let api = api.clone().with_patience(ANSWER);
    let mut pods = pod::on_node(&api, node).await?;
    pods.retain(|pod| pod.is_of_network_plugin() && pod.workload().is_some_and(&is_suspect));

    let mut lines = Vec::new();
    for ObjectMeta { namespace, name, .. } in pods.iter().map(|pod| &pod.metadata) {
        let pod: PodDetail = api.get_as(&*PodDetail::path(namespace, name)?).await?;
        lines.push(pod.describe(&api, since).await);
    }
    Ok(lines)
}

impl PodDetail {
    async fn describe(&self, api: &Api, since: Timestamp) -> String {
        let ObjectMeta { namespace, name, .. } = &self.metadata;
        let unready = self.statuses().find(|container| !container.ready);
        let Some(container) = unready.or(self.status.container_statuses.first()) else {
            return format!("{namespace}/{name} has not started");
        };

        let crash = container.failure_since(since);
        let state = match &container.state.waiting {
            _ if container.ready => "is ready".to_owned(),
            _ if crash.is_some() => "crash-loops".to_owned(),
            Some(Period { reason, .. }) => format!("is not ready ({reason})"),
            None => "is not ready".to_owned(),
        };

        let log = self.log(api, container, since).await.unwrap_or_default();
        let last_words = crash.filter(|_| !container.ready).and_then(|crash| {
            last_error(&crash.message).or_else(|| crash.message.lines().next_back())
        });
        match last_words.or_else(|| last_error(&log)) {
            Some(error) => {
                format!("{namespace}/{name} {state}; its last error: {}", log_line::quote(error))
            }
            None => format!("{namespace}/{name} {state}"),
        }
    }

    /// Returns the log of a container. For one that waits for its restart, that is the log of its last run.
    async fn log(
        &self,
        api: &Api,
        container: &ContainerStatus,
        since: Timestamp,
    ) -> Option<String> {
        let ObjectMeta { namespace, name, .. } = &self.metadata;
        let path = Self::path(namespace, name).ok()?.subresource("log");
        let query = Query::default()
            .with("container", &container.name)
            .with("sinceTime", &format!("{since:.0}"))
            .with("tailLines", LINES);
        tokio::time::timeout(ANSWER, api.text(&path, &query)).await.ok()?.ok()
    }
}

impl ContainerStatus {
    /// Returns its last failure, unless that is older than a time.
    fn failure_since(&self, since: Timestamp) -> Option<&Period> {
        let last = self.state.terminated.as_ref().or(self.last_state.terminated.as_ref());
        last.filter(|last| last.exit_code != 0 && last.finished_at >= Some(since))
    }
}

fn last_error(log: &str) -> Option<&str> {
    log.lines().rfind(|line| ERROR.is_match(line))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_found_in_the_usual_log_formats() {
        let errors = [
            r#"time=2027-01-04T19:19:43Z level=fatal msg="unknown routing mode""#,
            r#"{"level":"error","msg":"no device"}"#,
            "E0104 19:19:43.000001 1 main.go:1] no lease",
            "2027-01-04 19:19:43.001 [ERROR][9] felix/daemon.go 1: no route",
            "panic: no module",
        ];
        let others =
            "level=info msg=\"no error\"\nI0104 19:19:44.000001 1 main.go:2] error count: 0";

        for error in errors {
            assert_eq!(last_error(&format!("{others}\n{error}\n{others}")), Some(error));
        }
        assert_eq!(last_error(others), None);
    }
}
