//! Examples of the modules for clusters.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

static EXAMPLES: LazyLock<BTreeMap<String, Example>> =
    LazyLock::new(|| serde_yaml::from_str(include_str!("examples.yml")).expect("valid examples"));

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Example {
    #[serde(default)]
    arguments: String,
    pub neighbours: Vec<String>,
}

pub(crate) fn find(module: &str) -> Option<&'static Example> {
    EXAMPLES.get(module)
}

impl Example {
    pub(crate) fn task(&self, module: &str) -> String {
        format!("- {module}: {}", self.arguments).trim_end().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Map, Value as Json};

    use super::*;
    use crate::cli::docs::module_docs;
    use crate::upgrade::MODULES;

    #[test]
    fn examples_load_and_their_neighbours_exist() {
        for (name, example) in &*EXAMPLES {
            let [task]: [BTreeMap<String, Option<Map<String, Json>>>; 1] =
                serde_yaml::from_str(&example.task(name)).expect("a task");
            let arguments = task[name].clone().unwrap_or_default();
            let module = MODULES.find(name).expect("a module");
            assert_eq!((module.validate)(arguments.into()), Ok(()), "{name}");
            for neighbour in &example.neighbours {
                assert!(module_docs::find(&MODULES, neighbour).is_some(), "{name}: {neighbour}");
            }
        }
    }

    #[test]
    fn each_module_for_clusters_has_an_example() {
        for module in module_docs::all(&MODULES) {
            let is_step = MODULES.find(module.name).is_some_and(|spec| spec.declaration.is_step);
            let is_for_clusters = ["k8s", "kube", "etcd", "helm", "node_"]
                .iter()
                .any(|start| module.name.starts_with(start))
                || module.arguments.iter().any(|argument| argument.names[0] == "kubeconfig");
            assert!(is_step || !is_for_clusters || find(module.name).is_some(), "{}", module.name);
        }
    }
}
