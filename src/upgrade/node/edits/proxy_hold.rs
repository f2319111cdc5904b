//! Holds the rollout of kube-proxy after its first pod. kube-proxy has no readiness probe, so its DaemonSet would also roll out
//! a pod that does not work. The hold is the strategy `OnDelete`, and an annotation with the strategy to restore.

use serde_json::{Value as Json, json};

use super::addons::{PROXY, read};
use crate::kubectl::Kubectl;
use crate::object::Object;
use kup_host::module_utils::Failure;

const ANNOTATION: &str = "kup-play.dev/update-strategy";
const STRATEGY: &str = "/spec/updateStrategy";

/// Holds a rollout that has further pods to replace. Returns whether it is held now.
pub(crate) fn begin(kubectl: &Kubectl) -> Result<bool, Failure> {
    let Some(set) = read(kubectl, PROXY)? else { return Ok(false) };
    let Object { metadata, spec, status, .. } = Object::from(&set);
    if spec.update_strategy.r#type == "OnDelete" {
        return Ok(metadata.annotations.contains_key(ANNOTATION));
    }

    let all = status.desired_number_scheduled.unwrap_or(0);
    let is_rolled_out =
        status.observed_generation == metadata.generation && status.updated_number_scheduled == all;
    let Some(strategy) = set.pointer(STRATEGY).filter(|_| all > 1 && !is_rolled_out) else {
        return Ok(false);
    };
    let held = json!({"type": "OnDelete", "rollingUpdate": null});
    patch(kubectl, Some(strategy.to_string()), &held).map(|()| true)
}

/// Lets the rollout continue. Returns whether it was held.
pub(crate) fn end(kubectl: &Kubectl) -> Result<bool, Failure> {
    match read(kubectl, PROXY)?.as_ref().and_then(held_strategy) {
        Some(strategy) => patch(kubectl, None, &strategy).map(|()| true),
        None => Ok(false),
    }
}

/// Removes the hold from a copy of an object, so that it is not taken for an edit.
pub fn ignore(object: &mut Json) {
    let Some(strategy) = held_strategy(object) else { return };

    if let Some(own) = object.pointer_mut(STRATEGY) {
        *own = strategy;
    }
    if let Some(Json::Object(annotations)) = object.pointer_mut("/metadata/annotations") {
        annotations.shift_remove(ANNOTATION);
    }
}

fn held_strategy(object: &Json) -> Option<Json> {
    serde_json::from_str(Object::from(object).metadata.annotations.get(ANNOTATION)?).ok()
}

fn patch(kubectl: &Kubectl, annotation: Option<String>, strategy: &Json) -> Result<(), Failure> {
    let patch = json!({"metadata": {"annotations": {ANNOTATION: annotation}}, "spec": {"updateStrategy": strategy}});
    // The fields belong to kubeadm. Another manager would make the object look edited.
    let options = ["--type=merge", "--field-manager=kubeadm", "--patch", &patch.to_string()];
    kubectl.must(&[&["patch", PROXY], &options[..]].concat(), None).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edits::addons;

    #[test]
    fn hold_is_not_an_edit() {
        let strategy = json!({"type": "RollingUpdate", "rollingUpdate": {"maxUnavailable": 5}});
        let set = |annotations: Json, strategy: &Json| {
            let metadata = json!({"name": "kube-proxy", "annotations": annotations});
            addons::documents(&[
                json!({"kind": "DaemonSet", "metadata": metadata, "spec": {"updateStrategy": strategy}}),
            ])
        };
        let on_delete = json!({"type": "OnDelete"});

        assert_eq!(
            set(json!({ANNOTATION: strategy.to_string()}), &on_delete),
            set(json!({}), &strategy)
        );
        assert_ne!(set(json!({}), &on_delete), set(json!({}), &strategy));
    }
}
