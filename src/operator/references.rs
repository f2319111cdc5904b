//! Objects that a ClusterUpgrade names. Without them, the pod of its Job would wait without a reason in its status.

use super::clusters;
use super::job_settings::JobSettings;
use super::resource::ClusterUpgradeSpec;
use crate::kubernetes::{Api, ApiError, CollectionPath};

/// Returns a description of each object that does not exist, or cannot be used.
pub(super) async fn missing(
    api: &Api,
    namespace: &str,
    spec: &ClusterUpgradeSpec,
) -> Result<Vec<String>, ApiError> {
    let inventory = spec.inventory.as_ref();
    let named = [
        ("Secret", "secrets", Some(&spec.ssh.secret)),
        ("Secret", "secrets", inventory.and_then(|files| files.secret.as_ref())),
        ("ConfigMap", "configmaps", inventory.and_then(|files| files.config_map.as_ref())),
        ("ConfigMap", "configmaps", spec.hooks.as_ref()),
        ("PersistentVolumeClaim", "persistentvolumeclaims", Some(&spec.storage)),
    ];
    let mut problems = Vec::new();
    for (kind, plural, name) in named {
        let Some(name) = name else { continue };
        let path = CollectionPath::new("v1", Some(namespace), plural)?.object(name)?;
        if api.get_opt(&path).await?.is_none() {
            problems.push(format!("cannot find {kind} {name}"));
        }
    }
    match JobSettings::read(api, namespace).await {
        Err(ApiError::Other(reason)) => problems.push(reason),
        read => drop(read?),
    }
    if let Some(name) = &spec.kubeconfig {
        match clusters::connect(api, namespace, name).await {
            Ok(_) => {}
            Err(error) if error.is_not_found() => {
                problems.push(format!("cannot find Secret {name}"));
            }
            Err(ApiError::Other(reason)) => {
                problems.push(format!("cannot use Secret {name}: {reason}"));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(problems)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::kubernetes::testing::{api, refusal};

    #[tokio::test]
    async fn missing_and_unusable_objects_are_named() {
        let api = api(|request, _| match request.contains("/secrets/missing") {
            true => refusal(404, "not found"),
            false if request.contains("/secrets/") => Some((200, json!({"data": {"config": ""}}))),
            false => refusal(404, "not found"),
        });
        let spec = json!({"ssh": {"secret": "ssh"}, "storage": "claim", "hooks": "hooks",
            "kubeconfig": "other"});
        let mut spec = serde_json::from_value(spec).expect("a spec");
        let found = missing(&api, "kup-play", &spec).await.expect("an answer");
        assert_eq!(
            found,
            [
                "cannot find ConfigMap hooks",
                "cannot find PersistentVolumeClaim claim",
                "cannot use Secret other: it has no key kubeconfig"
            ]
        );
        spec.kubeconfig = Some("missing".to_owned());
        let found = missing(&api, "kup-play", &spec).await.expect("an answer");
        assert_eq!(found[2], "cannot find Secret missing");
    }
}
