//! Images in the container runtime.

use std::time::Duration;

use serde_json::Value as Json;

use crate::module_utils::Context;
use crate::module_utils::process::{Output, Process};

/// Time limit of a request to the runtime.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the names of all images, or `None` if no runtime responds.
pub fn all(context: &Context) -> Option<Vec<String>> {
    let ask = |program: &str, words: &[&str]| {
        let asked = Process::new(program).in_context(context).args(words).timeout(TIMEOUT);
        let output = asked.run().ok();
        output.filter(Output::success).map(|output| output.stdout)
    };
    if let Some(names) = ask("ctr", &["-n", "k8s.io", "images", "list", "-q"])
        && !names.trim().is_empty()
    {
        return Some(names.lines().map(|name| name.trim().to_owned()).collect());
    }
    parse_crictl(&ask("crictl", &["images", "-o", "json"])?)
}

fn parse_crictl(text: &str) -> Option<Vec<String>> {
    let answer: Json = serde_json::from_str(text).ok()?;
    let images = answer.get("images")?.as_array()?;
    let tags = images.iter().filter_map(|image| image.get("repoTags")?.as_array()).flatten();
    Some(tags.filter_map(Json::as_str).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tags_are_parsed_from_crictl() {
        let text = r#"{"images":[{"id":"sha256:1","repoTags":["k8s.gcr.io/pause:3.2"]},{"id":"x","repoTags":[]}]}"#;
        assert_eq!(parse_crictl(text), Some(vec!["k8s.gcr.io/pause:3.2".to_owned()]));
        assert_eq!(parse_crictl("no"), None);
    }
}
