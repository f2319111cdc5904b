//! Replaces containers by placeholders, for clusters in which applications only take their place.

use serde_json::{Value as Json, json};

use super::programs::{PODS, list};
use crate::last_applied;

/// Fields of a container that a placeholder keeps.
const CONTAINER: [&str; 4] = ["name", "ports", "resources", "securityContext"];
/// Fields of a pod that only make sense with its own images, or with programs that are placeholders too.
const POD: [&str; 8] = [
    // They would never end.
    "initContainers",
    "imagePullSecrets",
    "overhead",
    "readinessGates",
    "resourceClaims",
    "runtimeClassName",
    "schedulerName",
    "volumes",
];

/// Gives all containers of an object this image. They need no data: only volumes that make a difference to a
/// drain remain.
pub(super) fn replace_images(object: &mut Json, image: &str) {
    if super::programs::pod(object).is_some() {
        forget_definition(object);
    }
    for pointer in PODS {
        let Some(pod) = object.pointer_mut(pointer) else { continue };
        let volumes = list(pod, "volumes").filter(|volume| volume.get("emptyDir").is_some());
        let volumes: Vec<_> = volumes.cloned().collect();
        let Some(pod) = pod.as_object_mut() else { continue };
        let Some(containers) = pod.get_mut("containers").and_then(Json::as_array_mut) else {
            continue;
        };
        for container in containers.iter_mut().filter_map(Json::as_object_mut) {
            container.retain(|key, _| CONTAINER.contains(&key.as_str()));
            if let Some(resources) = container.get_mut("resources").and_then(Json::as_object_mut) {
                resources.shift_remove("claims");
            }
            container.insert("image".to_owned(), json!(image));
            container.insert("imagePullPolicy".to_owned(), json!("IfNotPresent"));
        }
        pod.retain(|key, _| !POD.contains(&key.as_str()));
        if !volumes.is_empty() {
            pod.insert("volumes".to_owned(), volumes.into());
        }
    }
    let kind = object.get("kind").and_then(Json::as_str).unwrap_or_default().to_owned();
    let Some(spec) = object.get_mut("spec").and_then(Json::as_object_mut) else { return };
    match kind.as_str() {
        "StatefulSet" => drop(spec.shift_remove("volumeClaimTemplates")),
        // A Job would never end, so a drain could wait for it in vain, and a CronJob would create more and more.
        "CronJob" | "Job" => drop(spec.insert("suspend".to_owned(), json!(true))),
        _ => {}
    }
}

/// Reduces the definition that kubectl has stored, which has the variables of the containers, to its API version.
fn forget_definition(object: &mut Json) {
    let Some(last) = last_applied::previous(object) else { return };
    let metadata =
        json!({"name": last["metadata"]["name"], "namespace": last["metadata"]["namespace"]});
    let rest =
        json!({"apiVersion": last["apiVersion"], "kind": last["kind"], "metadata": metadata});
    object["metadata"]["annotations"][last_applied::ANNOTATION] = rest.to_string().into();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn containers_keep_only_what_fits_any_image() {
        let container = json!({
            "name": "web", "image": "web:1", "command": ["serve"], "ports": [{"containerPort": 80}],
            "env": [{"name": "TOKEN", "valueFrom": {"secretKeyRef": {"name": "token", "key": "t"}}}],
            "volumeMounts": [{"name": "tls", "mountPath": "/tls"}],
        });
        let volumes = json!([{"name": "tls", "secret": {"secretName": "tls"}},
            {"name": "share", "nfs": {"server": "192.0.2.9", "path": "/"}}, {"name": "cache", "emptyDir": {}}]);
        let pod = json!({"containers": [container], "initContainers": [{"name": "init"}], "volumes": volumes});
        let mut deployment = json!({"spec": {"template": {"spec": pod}}});
        replace_images(&mut deployment, "pause:3");
        let expected = json!({"name": "web", "image": "pause:3", "ports": [{"containerPort": 80}], "imagePullPolicy": "IfNotPresent"});
        let volumes = json!([{"name": "cache", "emptyDir": {}}]);
        let expected = json!({"containers": [expected], "volumes": volumes});
        assert_eq!(deployment["spec"]["template"]["spec"], expected);
        let mut map = json!({"kind": "ConfigMap", "data": {"containers": "x"}});
        replace_images(&mut map, "pause:3");
        assert_eq!(map, json!({"kind": "ConfigMap", "data": {"containers": "x"}}));
    }

    #[test]
    fn variables_are_removed_from_the_last_applied_definition() {
        let container = json!({"name": "web", "env": [{"name": "PASSWORD", "value": "hunter2"}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "spec": {"containers": [container]}});
        let mut pod = last_applied::annotated(&pod);

        replace_images(&mut pod, "pause:3");

        assert!(!pod.to_string().contains("hunter2"), "{pod}");
        assert_eq!(last_applied::previous(&pod).expect("a definition")["apiVersion"], "v1");
    }

    #[test]
    fn job_is_suspended() {
        let spec =
            json!({"backoffLimit": 0, "template": {"spec": {"containers": [{"name": "a"}]}}});
        let mut job = json!({"kind": "Job", "spec": spec});

        replace_images(&mut job, "pause:3");

        assert_eq!(job["spec"]["suspend"], json!(true));
    }

    #[test]
    fn cron_job_is_suspended() {
        let pod = json!({"template": {"spec": {"containers": [{"name": "a", "image": "b"}]}}});
        let mut job = json!({"kind": "CronJob", "spec": {"jobTemplate": {"spec": pod}}});
        replace_images(&mut job, "pause:3");
        assert_eq!(job["spec"]["suspend"], json!(true));
        let image = "/spec/jobTemplate/spec/template/spec/containers/0/image";
        assert_eq!(job.pointer(image), Some(&json!("pause:3")));
    }
}
