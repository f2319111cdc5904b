//! Python's classes of strings in ansible-core 2.18, which tell where a string comes from.

use std::path::Path;

use super::origins::{Origins, has_string};
use crate::source::Yaml;
use crate::template::context::Context;

const OF_YAML: &str = "AnsibleUnicode";
const UNSAFE: &str = "AnsibleUnsafeText";

/// Returns the class of a string in the template that is being rendered. Values do not know their origin, so it is searched in
/// the variables that the template uses.
pub(in crate::template) fn of_string(text: &str, context: &Context) -> Option<&'static str> {
    let written = context.written().into_iter().rfind(|it| it.text.contains("type_debug"))?;
    let origins = Origins::new(&written.text, written.mode, &context.scope);
    let is_it = |other: &str| other == text;
    if let Some(node) = origins.strings.iter().find(|node| node.as_str() == Some(text)) {
        return match node.value {
            Yaml::Unsafe(_) => Some(UNSAFE),
            _ => is_yaml(node.span.path()).then_some(OF_YAML),
        };
    }
    let of_hosts = origins.of_hosts(&context.scope);
    if origins.has_lookup || of_hosts.into_iter().any(|value| has_string(value, &is_it)) {
        return Some(UNSAFE);
    }
    let mut items = origins.data.iter().filter(|(name, _)| name == "item");
    items.any(|(_, item)| has_string(item, &is_it)).then_some(OF_YAML)
}

fn is_yaml(path: &Path) -> bool {
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("yml" | "yaml") => true,
        Some("json") => false,
        _ => path.iter().any(|part| part == "group_vars" || part == "host_vars"),
    }
}
