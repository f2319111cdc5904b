//! Versions that the components of the control plane emulate.

use std::collections::BTreeMap;

use serde_json::Value as Json;

use super::pod;
use super::{Api, ApiError};
use kup_host::version::Version;
use kup_node::emulation;

/// Returns the version that a static pod emulates, with the patch version 0.
pub fn of_pod(pod: &Json) -> Option<Version> {
    let container = &pod["spec"]["containers"][0];
    let words =
        ["command", "args"].into_iter().filter_map(|key| container[key].as_array()).flatten();
    emulation::of_command(&words.filter_map(Json::as_str).map(str::to_owned).collect::<Vec<_>>())
}

/// Returns the versions that API servers emulate, by node.
pub async fn of_apiservers(api: &Api) -> Result<BTreeMap<String, Version>, ApiError> {
    let emulated = |pod: &Json| Some((pod["spec"]["nodeName"].as_str()?.to_owned(), of_pod(pod)?));
    Ok(pod::apiservers(api).await?.iter().filter_map(emulated).collect())
}
