//! Conversion of objects to the API version that replaces theirs.

use std::sync::LazyLock;

use regex::Regex;
use serde_yaml::{Mapping, Value as Yaml};

use super::scalars;
use kup_host::yaml;

/// Obstacle of a document that cannot be parsed.
pub(super) const NOT_YAML: &str = "it is a template, or not valid YAML";

/// A whole value that envsubst or a shell replaces.
static QUOTED_PLACEHOLDER: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r#"["'](\$\{[^}]*\}|\$[A-Z_]\w*)["']"#).expect("a valid pattern"));

/// Converts one document. Returns `None` if only its API version has to change, so that its comments can remain.
pub(super) fn convert(text: &str, from: &str, to: &str) -> Result<Option<String>, &'static str> {
    let mut object: Yaml =
        serde_yaml::from_str(&scalars::for_yaml_1_2(text)).map_err(|_| NOT_YAML)?;
    object.apply_merge().map_err(|_| NOT_YAML)?;
    let mut converted = object.clone();
    adapt(&mut converted, from)?;
    if converted == object {
        return Ok(None);
    }
    // Expressions such as {{ .Values.name }} can be read as YAML, but would not be written again.
    if text.contains("{{") {
        return Err("it is a template");
    }
    // Without its quotes, the value that replaces it could become a number.
    if QUOTED_PLACEHOLDER.is_match(text) {
        return Err("it has a placeholder in quotes");
    }
    if let Some(version) = converted.get_mut("apiVersion") {
        *version = to.into();
    }
    yaml::to_string(&converted).map(Some).map_err(|_| "it cannot be written as YAML")
}

/// Changes the fields that differ between the versions.
fn adapt(object: &mut Yaml, from: &str) -> Result<(), &'static str> {
    let kind = object.get("kind").and_then(Yaml::as_str).unwrap_or_default().to_owned();
    let spec = object.get_mut("spec");
    match kind.as_str() {
        "Ingress" => spec.map_or(Ok(()), ingress),
        "Deployment" | "DaemonSet" | "ReplicaSet" | "StatefulSet" => spec.map_or(Ok(()), workload),
        "PodDisruptionBudget" => match spec.and_then(|spec| spec.get("selector")) {
            Some(Yaml::Mapping(selector)) if !selector.is_empty() => Ok(()),
            _ => Err(
                "an empty selector selects no pod in the old version, and all pods in the new one",
            ),
        },
        "HorizontalPodAutoscaler" if from.ends_with("v2beta1") => {
            Err("its metrics have other fields in the new version")
        }
        "PriorityLevelConfiguration" => {
            if let Some(Yaml::Mapping(limited)) = spec.and_then(|spec| spec.get_mut("limited")) {
                rename(limited, "assuredConcurrencyShares", "nominalConcurrencyShares");
            }
            Ok(())
        }
        "CustomResourceDefinition" => Err("each of its versions needs a structural schema"),
        "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            let hooks = object.get("webhooks").and_then(Yaml::as_sequence).into_iter().flatten();
            let is_complete = |hook: &Yaml| {
                ["sideEffects", "admissionReviewVersions"].iter().all(|key| hook.get(key).is_some())
            };
            match hooks.into_iter().all(is_complete) {
                true => Ok(()),
                false => Err("each webhook needs sideEffects and admissionReviewVersions"),
            }
        }
        "CertificateSigningRequest" if spec.is_none_or(|spec| spec.get("signerName").is_none()) => {
            Err("it needs spec.signerName")
        }
        "EndpointSlice" => Err("its topology is in other fields in the new version"),
        _ => Ok(()),
    }
}

/// The selector was optional: by default, it selected the labels of the template.
fn workload(spec: &mut Yaml) -> Result<(), &'static str> {
    let labels = ["template", "metadata", "labels"]
        .iter()
        .try_fold(&*spec, |value, key| value.get(key))
        .cloned();
    let Yaml::Mapping(spec) = spec else { return Err("its spec is not a mapping") };
    spec.shift_remove("rollbackTo");
    if !spec.contains_key("selector") {
        let labels = labels.ok_or("it needs spec.selector")?;
        spec.insert("selector".into(), mapping([("matchLabels", labels)]));
    }
    Ok(())
}

fn ingress(spec: &mut Yaml) -> Result<(), &'static str> {
    let Yaml::Mapping(spec) = spec else { return Err("its spec is not a mapping") };
    rename(spec, "backend", "defaultBackend");
    if let Some(backend) = spec.get_mut("defaultBackend") {
        self::backend(backend)?;
    }
    let rules = spec.get_mut("rules").and_then(Yaml::as_sequence_mut).into_iter().flatten();
    for rule in rules {
        let paths = rule.get_mut("http").and_then(|http| http.get_mut("paths"));
        for path in paths.and_then(Yaml::as_sequence_mut).into_iter().flatten() {
            if let Some(backend) = path.get_mut("backend") {
                self::backend(backend)?;
            }
            if let Yaml::Mapping(path) = path
                && !path.contains_key("pathType")
            {
                path.insert("pathType".into(), "ImplementationSpecific".into());
            }
        }
    }
    Ok(())
}

fn backend(backend: &mut Yaml) -> Result<(), &'static str> {
    let Yaml::Mapping(backend) = backend else { return Ok(()) };
    let Some(name) = backend.shift_remove("serviceName") else { return Ok(()) };
    let mut service = vec![("name", name)];
    if let Some(port) = backend.shift_remove("servicePort") {
        let is_name = |text: &str| {
            text.contains(|c: char| c.is_ascii_lowercase())
                && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        };
        let key = match port.as_str() {
            Some(text) if is_name(text) => "name",
            None if port.is_number() => "number",
            _ => {
                return Err(
                    "only you know whether its servicePort becomes port.number or port.name",
                );
            }
        };
        service.push(("port", mapping([(key, port)])));
    }
    backend.insert("service".into(), mapping(service));
    Ok(())
}

fn rename(map: &mut Mapping, from: &str, to: &str) {
    if let Some(value) = map.shift_remove(from) {
        map.insert(to.into(), value);
    }
}

fn mapping(entries: impl IntoIterator<Item = (&'static str, Yaml)>) -> Yaml {
    Yaml::Mapping(entries.into_iter().map(|(key, value)| (key.into(), value)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ingress_gets_the_fields_of_the_new_version() {
        let old = "apiVersion: networking.k8s.io/v1beta1\nkind: Ingress\nspec:\n  backend: {serviceName: web, servicePort: http}\n  rules:\n  - http:\n      paths:\n      - backend: {serviceName: api, servicePort: 80}\n";
        let new = convert(old, "networking.k8s.io/v1beta1", "networking.k8s.io/v1")
            .ok()
            .flatten()
            .expect("converted");
        let new: serde_json::Value = serde_yaml::from_str(&new).expect("YAML");
        let api = serde_json::json!({"service": {"name": "api", "port": {"number": 80}}});
        assert_eq!(
            new["spec"],
            serde_json::json!({
                "defaultBackend": {"service": {"name": "web", "port": {"name": "http"}}},
                "rules": [{"http": {"paths": [{"backend": api, "pathType": "ImplementationSpecific"}]}}],
            })
        );
    }

    #[test]
    fn strings_and_booleans_keep_their_types() {
        let old = "apiVersion: extensions/v1beta1\nkind: Ingress\nmetadata:\n  annotations: {buffering: \"off\", size: \"1_000\"}\nspec:\n  backend: {serviceName: web, servicePort: 8_0}\n  other: yes\n";
        let new = convert(old, "extensions/v1beta1", "networking.k8s.io/v1")
            .ok()
            .flatten()
            .expect("converted");
        for line in [
            "    buffering: \"off\"\n",
            "    size: \"1_000\"\n",
            "        number: 80\n",
            "  other: true\n",
        ] {
            assert!(new.contains(line), "{new}");
        }
    }

    #[test]
    fn workload_gets_the_selector_that_was_the_default() {
        let old = "apiVersion: extensions/v1beta1\nkind: Deployment\nspec: {template: {metadata: {labels: {app: web}}}}\n";
        let new = convert(old, "extensions/v1beta1", "apps/v1").ok().flatten().expect("converted");
        let new: serde_json::Value = serde_yaml::from_str(&new).expect("YAML");
        assert_eq!(new["spec"]["selector"], serde_json::json!({"matchLabels": {"app": "web"}}));
    }

    #[test]
    fn objects_with_another_meaning_are_not_converted() {
        let budget =
            "apiVersion: policy/v1beta1\nkind: PodDisruptionBudget\nspec: {selector: {}}\n";
        assert!(convert(budget, "policy/v1beta1", "policy/v1").is_err());
        let scaler = "apiVersion: autoscaling/v2beta1\nkind: HorizontalPodAutoscaler\n";
        assert!(convert(scaler, "autoscaling/v2beta1", "autoscaling/v2").is_err());
    }
}
