//! Warnings of the container runtime.

use std::time::Duration;

use serde_json::Value as Json;

use crate::module_utils::Context;
use crate::module_utils::process::{Output, Process};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns what containerd says about the host's use of features that later versions lack, such as settings in its
/// configuration. Versions before 1.6.27 and 1.7.12 do not tell.
pub(super) fn deprecations(context: &Context) -> Vec<String> {
    let words = ["deprecations", "list", "--format", "json"];
    let asked = Process::new("ctr").in_context(context).args(words).timeout(TIMEOUT).run().ok();
    asked.filter(Output::success).map(|output| messages(&output.stdout)).unwrap_or_default()
}

fn messages(text: &str) -> Vec<String> {
    let warnings: Vec<Json> = serde_json::from_str(text).unwrap_or_default();
    let messages = warnings.iter().filter_map(|warning| warning.get("message")?.as_str());
    messages.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_read_from_the_answer_of_containerd() {
        let text = r#"[{"id": "io.containerd.deprecation/cri-runtime-root", "message": "The `runtime_root` property",
            "lastOccurrence": "2026-01-01T00:00:00Z"}]"#;
        assert_eq!(messages(text), ["The `runtime_root` property"]);
        assert!(messages("").is_empty());
    }
}
