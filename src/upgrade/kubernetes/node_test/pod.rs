//! The test pod: `pause`, in a form that the Pod Security level `restricted` admits.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::admission::Verdict;
use crate::objects::FullMeta;
use crate::objects::event::Event;
use crate::objects::network_policy::NetworkPolicy;
use crate::pod::PodDetail;
use crate::poll::{Check, Poll};
use crate::{Api, ApiError, CollectionPath, Node, Query};
pub use kup_node::test_pod::LABEL;
use kup_node::test_pod::{self, pause};

const NAME: &str = "kup-play-test";
/// Time for a kubelet to pull an image.
const PULL: Duration = Duration::from_secs(300);
static PODS: CollectionPath = CollectionPath::fixed("/api/v1/namespaces/kube-system/pods");

/// A test pod that has been created.
#[derive(Clone, Debug)]
pub struct TestPod {
    name: String,
    pub uid: String,
    /// Whether admission has changed it in a way that can keep it from starting on a healthy node.
    pub is_altered: bool,
}

/// The parts of a pod that decide whether its node accepts it, and has its images.
#[derive(Deserialize, PartialEq)]
struct Demands {
    spec: DemandsSpec,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
struct DemandsSpec {
    containers: Vec<ImageUse>,
    init_containers: Option<Vec<ImageUse>>,
    node_selector: Option<Json>,
    affinity: Option<Json>,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
struct ImageUse {
    image: Option<String>,
    image_pull_policy: Option<String>,
}

fn is_altered(sent: &Json, stored: &Json) -> bool {
    matches!([sent, stored].map(Demands::deserialize), [Ok(sent), Ok(stored)] if sent != stored)
}

/// State of a test pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PodState {
    /// It runs, and has an address.
    Running,
    /// The kubelet has accepted it, and the network plugin has not given it an address.
    WithoutNetwork,
    Starting,
    /// The kubelet has not reported on it.
    Unseen,
    /// The kubelet has no room for it.
    Rejected(String),
    /// It will not run.
    Ended(String),
}

impl TestPod {
    /// Creates a pod on a node, even if that is cordoned. The inner error is the refusal of admission.
    pub async fn create(
        api: &Api,
        node: &Node,
        image: &str,
        suffix: u32,
    ) -> Result<Result<Self, String>, ApiError> {
        Self::create_with(api, node, pause(image), suffix).await
    }

    /// Creates a pod like [`Self::create`], with these containers and volumes.
    pub(crate) async fn create_with(
        api: &Api,
        node: &Node,
        spec: Json,
        suffix: u32,
    ) -> Result<Result<Self, String>, ApiError> {
        let name = format!("{NAME}-{suffix:08x}");
        let sent = manifest(&name, node, spec);
        let created = match api.create(&PODS, &sent).await {
            // The answer to the first attempt was lost.
            Err(error) if error.code() == Some(409) => api.get(&*PODS.object(&name)?).await,
            created => created,
        };

        match created {
            Ok(pod) => Ok(Ok(Self {
                uid: FullMeta::from_object(&pod).uid,
                name,
                is_altered: is_altered(&sent, &pod),
            })),
            // Without the random name, all nodes have the same reason.
            Err(error) if error.is_of_admission() => {
                Ok(Err(error.to_string().replace(&name, NAME)))
            }
            Err(error) => Err(error),
        }
    }

    /// Sends the pod of a node through admission as a dry run.
    pub async fn admission(api: &Api, node: &Node, image: &str) -> Verdict {
        Verdict::from_answer(api.post_dry(&PODS, &manifest(NAME, node, pause(image))).await)
    }

    pub(crate) async fn detail(&self, api: &Api) -> Result<Option<PodDetail>, ApiError> {
        api.fetch_at(&*PODS.object(&self.name)?).await
    }

    pub async fn state(&self, api: &Api) -> Result<PodState, ApiError> {
        let Some(pod) = self.detail(api).await? else {
            return Ok(PodState::Ended("it was deleted".to_owned()));
        };
        let status = &pod.status;
        let waiting = pod.state().and_then(|state| state.waiting.as_ref());

        Ok(match status.phase.as_str() {
            "Running" if !status.pod_ip.is_empty() => PodState::Running,
            "Failed" if status.reason.starts_with("OutOf") => PodState::Rejected(format!(
                "the node has no room for the test pod ({})",
                status.reason
            )),
            "Failed" | "Succeeded" => {
                let exit = pod.state().and_then(|state| state.terminated.as_ref());
                let exit = exit.map_or("", |exit| &exit.message);
                PodState::Ended(format!("it has terminated: {}{exit}", status.message))
            }
            _ if waiting.is_some_and(|waiting| waiting.reason.contains("Image")) => {
                PodState::Ended(pod.obstacle().unwrap_or_default())
            }
            _ if status.start_time.is_none() => PodState::Unseen,
            _ if status.pod_ip.is_empty() => PodState::WithoutNetwork,
            _ => PodState::Starting,
        })
    }

    /// Returns the reason why it is still starting, from its last warning or else from its state.
    pub async fn obstacle(&self, api: &Api, state: &PodState) -> String {
        let events = Event::about(api, "kube-system", &self.name).await.unwrap_or_default();
        let warning = events.into_iter().rfind(Event::is_warning);
        let reason = match state {
            PodState::WithoutNetwork => "it is still waiting for its network",
            _ => "the kubelet has not started it",
        };
        warning.map_or_else(|| reason.to_owned(), |warning| warning.message)
    }

    pub async fn delete(&self, api: &Api) -> Result<(), ApiError> {
        api.delete(&PODS.object(&self.name)?, &json!({"gracePeriodSeconds": 0})).await.map(drop)
    }
}

fn manifest(name: &str, node: &Node, spec: Json) -> Json {
    test_pod::manifest(name, node.name(), &node.metadata.uid, spec)
}

/// Lets the kubelet of a node pull an image, through a pod that only prints the version of a program in it.
pub async fn pull(
    api: &Api,
    node: &Node,
    image: &str,
    program: &str,
    suffix: u32,
) -> Result<(), ApiError> {
    let mut spec = pause(image);
    if let Some(Json::Object(container)) = spec.pointer_mut("/containers/0") {
        container.insert("command".to_owned(), json!([program, "--version"]));
    }
    let Ok(pod) = TestPod::create_with(api, node, spec, suffix).await? else { return Ok(()) };

    let has_ended = || async {
        Ok::<_, ApiError>(match pod.state(api).await? {
            PodState::Running | PodState::Rejected(_) | PodState::Ended(_) => Check::Done(()),
            PodState::WithoutNetwork | PodState::Starting | PodState::Unseen => Check::Waiting(()),
        })
    };
    Poll::new(PULL, Duration::from_secs(1)).until(has_ended, |()| {}).await?;
    pod.delete(api).await
}

/// Deletes the test pods of a node, or of all nodes, that interrupted tests have left.
pub async fn delete_left(api: &Api, node: Option<&str>) -> Result<(), ApiError> {
    for pod in api.list_as::<PodDetail>(&PODS, &Query::default().with_labels(LABEL)).await? {
        if node.is_none_or(|node| pod.spec.node_name == node) {
            TestPod { name: pod.metadata.name, uid: pod.metadata.uid, is_altered: false }
                .delete(api)
                .await?;
        }
    }
    Ok(())
}

/// Returns the name of a NetworkPolicy that limits the connections of test pods.
pub async fn egress_policy(api: &Api) -> Option<String> {
    let policies: Vec<NetworkPolicy> =
        api.all(Some("kube-system"), &Query::default()).await.ok()?;
    let labels = [(LABEL.to_owned(), String::new())].into();
    let limiting = policies.iter().find(|policy| {
        policy.spec.policy_types.iter().any(|kind| kind == "Egress")
            && policy.spec.pod_selector.matches(&labels)
    });
    Some(format!("kube-system/{}", limiting?.metadata.name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_is_altered_by_a_pull_policy_but_not_by_defaults() {
        let node = Node::read(&json!({"metadata": {"name": "cp1"}})).expect("a node");
        let sent = manifest(NAME, &node, pause("pause:3.10"));
        let mut stored = sent.clone();

        stored["spec"]["containers"][0]["terminationMessagePolicy"] = json!("File");
        assert!(!is_altered(&sent, &stored));
        stored["spec"]["containers"][0]["imagePullPolicy"] = json!("Always");
        assert!(is_altered(&sent, &stored));
    }
}
