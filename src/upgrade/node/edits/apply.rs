//! Applies edits to the manifests and to the kubelet's configuration.

use serde_json::{Value as Json, json};

use super::render::Texts;
use super::{Edit, document, file};
use crate::flags::{self, COMMAND_LISTS};
use crate::tree;
use kup_host::module_utils::Failure;
use kup_host::yaml;

/// Returns the files that these edits change, by component.
pub(crate) fn apply(files: &Texts, edits: &[Edit]) -> Result<Texts, Failure> {
    let mut changed = Texts::new();
    for (component, text) in
        files.iter().filter(|(name, _)| edits.iter().any(|edit| edit.component == **name))
    {
        let failed = |error: serde_yaml::Error| {
            Failure::new(format!("cannot change {}: {error}", file(component)))
        };
        let mut whole = tree::read(text).map_err(failed)?;
        for edit in edits.iter().filter(|edit| edit.component == *component) {
            match edit.flag() {
                Some(name) => set_flag(&mut whole, component, name, edit.value.as_ref()),
                None => document::set(&mut whole, &edit.path, edit.value.as_ref()),
            }
        }
        changed.insert(component.clone(), yaml::to_string(&whole).map_err(failed)?);
    }
    Ok(changed)
}

/// Replaces all occurrences of a flag in the command line of a pod.
fn set_flag(pod: &mut Json, component: &str, name: &str, value: Option<&Json>) {
    let containers = pod.pointer_mut("/spec/containers").and_then(Json::as_array_mut);
    let mut containers = containers.into_iter().flatten();
    let Some(container) = containers.find(|container| container["name"] == component) else {
        return;
    };

    for list in COMMAND_LISTS {
        if let Some(words) = container.get_mut(list) {
            flags::take(words, |flag| flag == name);
        }
    }

    let last = if container["args"].is_array() { "args" } else { "command" };
    if let Some(Json::Array(words)) = container.get_mut(last) {
        let values = value.into_iter().flat_map(flags::values);
        words.extend(values.map(|value| json!(format!("--{name}={value}"))));
    }
}
