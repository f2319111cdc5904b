//! Pods, as tests and kubelets see them.

use serde_json::Value as Json;

use super::{Cluster, Kind};

/// The state of a pod.
#[derive(Clone, Debug)]
pub(crate) struct Pod {
    pub(crate) name: String,
    pub(crate) uid: String,
    /// Value of the label `app`.
    pub(crate) app: String,
    /// Empty until the pod is scheduled.
    pub(crate) node: String,
    pub(crate) is_ready: bool,
    pub(crate) is_terminating: bool,
    pub(crate) object: Json,
}

impl Pod {
    pub(super) fn new(object: Json) -> Self {
        let text =
            |pointer| object.pointer(pointer).and_then(Json::as_str).unwrap_or_default().to_owned();
        let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
        Self {
            name: text("/metadata/name"),
            uid: text("/metadata/uid"),
            app: text("/metadata/labels/app"),
            node: text("/spec/nodeName"),
            is_ready: conditions
                .any(|condition| condition["type"] == "Ready" && condition["status"] == "True"),
            is_terminating: object["metadata"]["deletionTimestamp"].is_string(),
            object,
        }
    }

    pub(crate) fn is_available(&self) -> bool {
        self.is_ready && !self.is_terminating
    }
}

impl Cluster {
    /// Returns the pods of an app.
    pub(crate) fn pods(&self, app: &str) -> Vec<Pod> {
        self.list(Kind::POD).into_iter().map(Pod::new).filter(|pod| pod.app == app).collect()
    }

    /// Returns the only pod of an app.
    #[track_caller]
    pub(crate) fn pod(&self, app: &str) -> Pod {
        let mut pods = self.pods(app);
        assert_eq!(pods.len(), 1, "pods of {app}: {pods:#?}");
        pods.remove(0)
    }

    /// Returns the number of an app's pods that are terminating.
    pub(crate) fn terminating(&self, app: &str) -> usize {
        self.pods(app).iter().filter(|pod| pod.is_terminating).count()
    }
}
