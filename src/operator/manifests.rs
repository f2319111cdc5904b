//! Manifests that install the operator: those of the Helm chart.

use std::path::Path;

use anyhow::Context;
use kube::CustomResourceExt;
use regex::{Captures, Regex};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::job_settings::JobSettings;
use super::resource::ClusterUpgrade;

const CHART: &str = include_str!("../../packaging/chart/templates/operator.yaml");
const VALUES: &str = include_str!("../../packaging/chart/values.yaml");

/// Returns the custom resource definition.
pub(crate) fn definition() -> anyhow::Result<String> {
    // From JSON, which has no empty fields.
    let mut definition = serde_json::to_value(ClusterUpgrade::crd())?;
    limit_numbers(&mut definition);
    Ok(kup_host::yaml::to_string(&definition)?)
}

/// Adds the limits of numbers that the operator can read: the API server does not know their formats.
fn limit_numbers(schema: &mut Json) {
    match schema {
        Json::Object(fields) => {
            if fields.get("format").is_some_and(|format| format == "uint32") {
                fields.insert("maximum".to_owned(), f64::from(u32::MAX).into());
            }
            fields.values_mut().for_each(limit_numbers);
        }
        Json::Array(items) => items.iter_mut().for_each(limit_numbers),
        _ => {}
    }
}

/// The values of the chart, with the meaning in its `values.yaml`.
#[derive(Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Values {
    image: Option<String>,
    replicas: Option<u32>,
    image_pull_secrets: Option<Vec<Map<String, Json>>>,
    resources: Option<Map<String, Json>>,
    node_selector: Option<Map<String, Json>>,
    tolerations: Option<Vec<Map<String, Json>>>,
    env: Option<Vec<Map<String, Json>>>,
    jobs: Option<JobSettings>,
}

/// Returns everything that `kubectl apply` needs.
pub(crate) fn all(
    namespace: &str,
    image: Option<String>,
    file: Option<&Path>,
) -> anyhow::Result<String> {
    let read = |path: &Path| -> anyhow::Result<Option<Values>> {
        Ok(serde_yaml::from_str(std::fs::read_to_string(path)?.trim_start_matches('\u{feff}'))?)
    };
    let own =
        file.map(|path| read(path).with_context(|| format!("cannot read {}", path.display())));
    let own = own.transpose()?.flatten().unwrap_or_default();
    let own = Values { image: image.or(own.image), ..own };

    let mut values = serde_yaml::from_str(VALUES)?;
    merge(&mut values, serde_json::to_value(own)?);
    let operator = render(&CHART.replace("{{ .Release.Namespace }}", namespace), &values)?;

    let definition = definition()?;
    Ok(format!(
        "apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {namespace}\n---\n{definition}---\n{operator}"
    ))
}

/// Merges mappings key by key, as Helm does.
fn merge(values: &mut Json, own: Json) {
    match own {
        Json::Null => {}
        Json::Object(own) if values.is_object() => {
            for (key, value) in own {
                merge(&mut values[key], value);
            }
        }
        own => *values = own,
    }
}

/// Fills in the few forms of Helm's templates that the chart has.
fn render(template: &str, values: &Json) -> anyhow::Result<String> {
    let forms = Regex::new(
        r"\n *\{\{- range \.Values\.(?<list>\w+) \}\}(?<item>\n *- )\{\{ toJson \. \}\}\n *\{\{- end \}\}|\{\{ \.Values\.(?<name>\w+)(?<pipe>[^}]*)\}\}",
    )?;
    let filled = forms.replace_all(template, |found: &Captures| {
        if let Some(list) = found.name("list") {
            let items = values[list.as_str()].as_array().into_iter().flatten();
            return items.flat_map(|item| [found["item"].to_owned(), item.to_string()]).collect();
        }
        let value = &values[&found["name"]];
        match (found["pipe"].trim(), value.as_str()) {
            ("| toJson | quote", _) => Json::from(value.to_string()).to_string(),
            ("", Some(text)) => text.to_owned(),
            _ => value.to_string(),
        }
    });
    Ok(filled.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The chart contains the generated definition. With KUP_UPDATE_DOCS=1, the file is written.
    #[test]
    fn chart_has_definition_of_docs() {
        let path =
            concat!(env!("CARGO_MANIFEST_DIR"), "/packaging/chart/crds/clusterupgrades.yaml");
        let definition = definition().expect("a definition");
        if std::env::var_os("KUP_UPDATE_DOCS").is_some() {
            std::fs::write(path, &definition).expect("the file to be writable");
        }
        assert!(
            std::fs::read_to_string(path).ok().as_deref() == Some(&definition),
            "{path} is outdated: run this test with KUP_UPDATE_DOCS=1"
        );
    }

    #[test]
    fn manifests_are_complete_without_helm() {
        let text =
            all("tools", Some("registry.example/kup-play:1".to_owned()), None).expect("manifests");
        assert!(!text.contains("{{"), "{text}");
        let objects: Vec<Json> = serde_yaml::Deserializer::from_str(&text)
            .map(|document| Json::deserialize(document).expect("an object"))
            .collect();
        let kinds: Vec<_> = objects.iter().filter_map(|object| object["kind"].as_str()).collect();
        for kind in ["Namespace", "CustomResourceDefinition", "Deployment", "Role", "ClusterRole"] {
            assert!(kinds.contains(&kind), "no {kind} in {kinds:?}");
        }
        let deployment = objects.iter().find(|object| object["kind"] == "Deployment");
        let deployment = deployment.expect("a Deployment").to_string();
        assert!(deployment.contains("registry.example/kup-play:1"), "{deployment}");
    }
}
