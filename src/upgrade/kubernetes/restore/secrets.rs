//! The Secrets to which an object of any kind refers.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::text;

/// Fields that refer to Secrets, although their names do not say so: those of the Gateway API, and of Istio.
const OTHER_FIELDS: [&str; 2] = ["certificateRefs", "credentialName"];

/// Returns `NAMESPACE/secrets/NAME` for each value that may name a Secret. Custom kinds have no schema for that, so the
/// caller has to keep only those that exist.
pub(super) fn references(object: &Json) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    // A definition has only the schema of such fields.
    if text(object, "/kind") != "CustomResourceDefinition" {
        search(object, text(object, "/metadata/namespace"), &mut found);
    }
    found
}

fn search(value: &Json, namespace: &str, found: &mut BTreeSet<String>) {
    match value {
        Json::Array(items) => items.iter().for_each(|item| search(item, namespace, found)),
        Json::Object(fields) => {
            for (key, field) in fields.iter().filter(|(key, _)| *key != "labels") {
                if key.to_ascii_lowercase().contains("secret")
                    || OTHER_FIELDS.contains(&key.as_str())
                {
                    let items = field.as_array().map_or(std::slice::from_ref(field), Vec::as_slice);
                    found.extend(items.iter().filter_map(|item| name(item, namespace)));
                }
                search(field, namespace, found);
            }
        }
        _ => {}
    }
}

/// Reads `NAME`, `NAMESPACE/NAME`, or a mapping with these fields.
fn name(reference: &Json, namespace: &str) -> Option<String> {
    let (namespace, name) = match reference {
        Json::String(name) => name.split_once('/').unwrap_or((namespace, name)),
        fields => (fields["namespace"].as_str().unwrap_or(namespace), fields["name"].as_str()?),
    };
    Some(format!("{namespace}/secrets/{name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_are_found_in_pods_ingresses_and_custom_kinds() {
        let object = "
            metadata:
              namespace: shop
              labels: {secret: label}
              annotations: {nginx.ingress.kubernetes.io/auth-tls-secret: ingress/ca}
            spec:
              tls: [{secretName: tls}]
              imagePullSecrets: [{name: registry}]
              volumes: [{name: volume, secret: {secretName: mounted}}]
              containers: [{env: [{name: SECRET, valueFrom: {secretKeyRef: {name: login, key: password}}}]}]
              listeners: [{tls: {certificateRefs: [{name: wildcard, namespace: edge}]}}]";

        let found = references(&serde_yaml::from_str(object).expect("an object"));

        let of_shop =
            ["login", "mounted", "registry", "tls"].map(|name| format!("shop/secrets/{name}"));
        let others = ["edge/secrets/wildcard", "ingress/secrets/ca"].map(str::to_owned);
        assert_eq!(found, of_shop.into_iter().chain(others).collect());
    }
}
