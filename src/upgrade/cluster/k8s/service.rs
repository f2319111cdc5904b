//! Module `k8s_service`: creates, changes and deletes a Service.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};

use super::{K8s, State, definitions};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Group, Library, Locking, Outcome, Repeat,
};
use kup_host::module_utils::args::{Flag, TextList};

/// Creates, changes or deletes a Service.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sService {
    /// Desired state of the Service. Default: `present`.
    #[serde(default)]
    state: State,
    /// Name of the Service.
    name: String,
    /// Namespace of the Service.
    namespace: String,
    /// Type of the Service. Default: that of the definition, or the existing one.
    #[serde(rename = "type")]
    service_type: Option<ServiceType>,
    /// Ports, as in the field `spec.ports`.
    ports: Option<Vec<Map<String, Json>>>,
    /// Labels of the pods that the Service sends requests to.
    selector: Option<Map<String, Json>>,
    /// Definition of the Service: a mapping or a YAML string. The other arguments replace its fields.
    #[serde(alias = "definition", alias = "inline")]
    resource_definition: Option<Json>,
    /// YAML file with the definition, on the task's host or else on this machine.
    src: Option<String>,
    /// Remove fields that were applied before, as in the module `k8s`. Default: false.
    #[serde(default)]
    apply: Flag,
    /// Replace an existing Service instead of merging the fields into it. Default: false.
    #[serde(default)]
    force: Flag,
    /// Patch types for an existing Service, as in the module `k8s`.
    merge_type: Option<TextList>,
}

#[derive(Clone, Copy, Debug, Deserialize, Serialize, JsonSchema)]
enum ServiceType {
    NodePort,
    #[serde(rename = "ClusterIP")]
    ClusterIp,
    LoadBalancer,
    ExternalName,
}

impl Action for K8sService {
    const DECLARATION: Declaration =
        Declaration::new("k8s_service", Repeat::Converges, Locking::None, ClusterEffect::Changes)
            .with_groups(&[Group::K8s])
            .connecting_with(Library::Python);
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let module = json!({"kind": "Service", "name": self.name, "namespace": self.namespace});
        let module = serde_json::from_value::<K8s>(module);
        let mut module = module.map_err(|error| Error::failed(error.to_string()))?;
        module.definition.clone_from(&self.resource_definition);
        module.src.clone_from(&self.src);
        let service = definitions::from_arguments(&module, context).await?.into_iter().next();
        module.definition = Some(self.defined(service.unwrap_or_default()));
        module.src = None;
        K8s {
            state: self.state,
            apply: self.apply,
            force: self.force,
            merge_type: self.merge_type,
            ..module
        }
        .run(context)
        .await
    }
}

impl K8sService {
    /// Returns the definition with the arguments in it.
    fn defined(&self, mut service: Json) -> Json {
        service["metadata"]["name"] = json!(self.name);
        service["metadata"]["namespace"] = json!(self.namespace);
        if let Some(service_type) = self.service_type {
            service["spec"]["type"] = json!(service_type);
        }
        if let Some(ports) = &self.ports {
            service["spec"]["ports"] = json!(ports);
        }
        for (label, value) in self.selector.iter().flatten() {
            service["spec"]["selector"][label] = value.clone();
        }
        service
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arguments_replace_fields_of_the_definition() {
        let arguments = json!({"name": "web", "namespace": "shop", "type": "NodePort",
            "ports": [{"port": 80}], "selector": {"app": "web"}});
        let module: K8sService = serde_json::from_value(arguments).expect("arguments");
        let given = json!({"kind": "Service", "metadata": {"name": "a", "labels": {"b": "c"}},
            "spec": {"type": "ClusterIP", "selector": {"tier": "1"}, "sessionAffinity": "None"}});
        let expected = json!({"kind": "Service",
            "metadata": {"name": "web", "labels": {"b": "c"}, "namespace": "shop"},
            "spec": {"type": "NodePort", "selector": {"tier": "1", "app": "web"},
                "sessionAffinity": "None", "ports": [{"port": 80}]}});
        assert_eq!(module.defined(given), expected);
        let only = module.defined(json!({"kind": "Service"}));
        assert_eq!(only["spec"]["selector"], json!({"app": "web"}));
    }
}
