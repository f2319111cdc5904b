//! The mark of a node that a run has changed, and that has not passed its test since. It is stored on the node, so that it
//! holds for every later run.

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::{NODES, Node, get};
use crate::node_test::Measurement;
use crate::{Api, ApiError, Query, data_format};

/// Label with the [`Stage`].
pub const TEST_LABEL: &str = "kup-play.dev/test";
/// Annotation with the [`Measurement`] from before the drain, as JSON.
const WORKED_BEFORE: &str = "kup-play.dev/worked-before";
/// Annotation with the reason why the node has failed.
const TEST_FAILURE: &str = "kup-play.dev/test-failure";

/// Time at which a node has to pass its test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// Before it is uncordoned.
    Pending,
    /// While it is in service.
    Deferred,
}

impl Stage {
    fn label(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Deferred => "deferred",
        }
    }
}

impl Node {
    /// Returns whether it stays cordoned until it has passed its test.
    pub fn is_held(&self) -> bool {
        self.test_stage() == Some(Stage::Pending)
    }

    /// Returns None if no test is due, as after a person has uncordoned a node that was held.
    pub fn test_stage(&self) -> Option<Stage> {
        match self.label(TEST_LABEL)? == Stage::Deferred.label() {
            true => Some(Stage::Deferred),
            false => self.is_cordoned().then_some(Stage::Pending),
        }
    }

    /// Returns the reason why it has failed a test that is still due.
    pub fn test_failure(&self) -> Option<&str> {
        self.test_stage().and(self.annotation(TEST_FAILURE))
    }

    /// Returns the command with which a person does without its test.
    pub fn acceptance(&self) -> String {
        let name = self.name();
        match self.is_held() {
            true => format!("kubectl uncordon {name}"),
            false => format!("kubectl label node {name} {TEST_LABEL}-"),
        }
    }

    /// Returns the measurement for a test that is due.
    pub fn worked_before(&self) -> Result<Option<Measurement>, ApiError> {
        if self.test_stage().is_none() {
            return Ok(None);
        }
        let name = self.name();
        let damaged = |error: serde_json::Error| {
            ApiError::Other(format!(
                "cannot read the annotation {WORKED_BEFORE} of node {name}: {error}\n\
                 hint: to do without the node's test, run {}",
                self.acceptance()
            ))
        };

        let text = self.annotation(WORKED_BEFORE).unwrap_or_default();
        let stored: Json = serde_json::from_str(text).map_err(damaged)?;
        data_format::check_version(&format!("Node {name}"), stored.get("format"))?;
        Measurement::deserialize(stored).map(Some).map_err(damaged)
    }
}

/// Lists the nodes that have the mark, including those that a person has uncordoned.
pub async fn marked_for_test(api: &Api) -> Result<Vec<Node>, ApiError> {
    api.list_as(&NODES, &Query::default().with_labels(TEST_LABEL)).await
}

/// Keeps a cordoned node so until it has passed its test. A test that is due already keeps its measurement.
pub async fn require_test(api: &Api, name: &str, worked: &Measurement) -> Result<(), ApiError> {
    let annotations = match get(api, name).await?.test_stage() {
        Some(_) => json!({}),
        None => json!({WORKED_BEFORE: json!(worked).to_string(), TEST_FAILURE: null}),
    };
    mark(api, name, Some(Stage::Pending), annotations).await
}

/// Records the state of a test that remains due.
pub async fn record_test(
    api: &Api,
    name: &str,
    stage: Stage,
    failure: Option<&str>,
) -> Result<(), ApiError> {
    mark(api, name, Some(stage), json!({TEST_FAILURE: failure})).await
}

/// Removes the mark.
pub async fn end_test(api: &Api, name: &str) -> Result<(), ApiError> {
    mark(api, name, None, json!({WORKED_BEFORE: null, TEST_FAILURE: null})).await
}

async fn mark(
    api: &Api,
    name: &str,
    stage: Option<Stage>,
    annotations: Json,
) -> Result<(), ApiError> {
    let labels = json!({TEST_LABEL: stage.map(Stage::label)});
    let patch = json!({"metadata": {"labels": labels, "annotations": annotations}});
    api.merge(&NODES.object(name)?, &patch).await.map(drop)
}
