//! Owners of pods.

use std::collections::HashMap;

use serde::Deserialize;

use super::input::Cluster;
use crate::kubernetes::Pod;
use crate::kubernetes::drain::replacement::Deployment;
use crate::kubernetes::pod::{Metadata, Owner};

/// Deployments, ReplicaSets and StatefulSets, by kind, namespace and name.
#[derive(Debug, Default)]
pub(crate) struct Controllers(HashMap<(String, String, String), Controller>);

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Controller {
    metadata: Metadata,
    spec: Spec,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Spec {
    replicas: Option<i64>,
}

impl Controllers {
    /// Adds the objects of a kind. Objects in a list do not have it themselves.
    pub(super) fn add(&mut self, kind: &str, objects: Vec<Controller>) {
        self.0.extend(objects.into_iter().map(|object| {
            let Metadata { namespace, name, .. } = &object.metadata;
            ((kind.to_owned(), namespace.clone(), name.clone()), object)
        }));
    }

    fn find(&self, namespace: &str, owner: &Owner) -> Option<&Controller> {
        self.0.get(&(owner.kind.clone(), namespace.to_owned(), owner.name.clone()))
    }
}

/// Describes the topmost known controller of a pod, such as `Deployment default/app (3 replicas)`.
pub(super) fn describe(cluster: &Cluster, pod: &Pod) -> String {
    let namespace = &pod.metadata.namespace;
    let Some(mut owner) = pod.metadata.controller() else {
        return format!("bare pod {}", pod.name());
    };
    let mut replicas = None;
    // A ReplicaSet can belong to a Deployment; deeper levels do not exist.
    for _ in 0..4 {
        let Some(object) = cluster.controllers.find(namespace, owner) else { break };
        replicas = object.spec.replicas;
        let Some(above) = object.metadata.controller() else { break };
        owner = above;
    }
    let Owner { kind, name, .. } = owner;
    match replicas {
        Some(1) => format!("{kind} {namespace}/{name} (1 replica)"),
        Some(count) => format!("{kind} {namespace}/{name} ({count} replicas)"),
        None => format!("{kind} {namespace}/{name}"),
    }
}

/// Returns the Deployment of a pod.
pub(super) fn deployment<'a>(cluster: &'a Cluster, pod: &Pod) -> Option<&'a Deployment> {
    let namespace = &pod.metadata.namespace;
    let set = cluster.controllers.find(namespace, pod.metadata.controller()?)?;
    let owner = set.metadata.controller().filter(|owner| owner.kind == "Deployment")?;
    cluster.deployments.get(&(namespace.clone(), owner.name.clone()))
}
