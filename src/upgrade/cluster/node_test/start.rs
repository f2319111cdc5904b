//! Finds out whether a node can start a pod at all, which every restart of its static pods and DaemonSets needs.

use std::time::Duration;

use super::Tester;
use crate::actions::{Context, Error, hinted};
use crate::kubernetes::node_test::Verdict;
use crate::kubernetes::{Api, Node};
use kup_host::module_utils::glob;
use kup_node::image_pull::{FIX, ImagePull};
use kup_node::node_probe::{NodeProbe, PauseImage};

/// Id of the finding.
pub(crate) const FINDING: &str = "pod-start-fails";
/// Time for the first test pod, after which the progress shows its obstacle.
const USUAL: Duration = Duration::from_secs(20);
/// Time for the second one. It is long, so that a busy node is not refused.
const START: Duration = Duration::from_secs(100);
/// Time in which a runtime may pull its sandbox image for the test pod, before the task pulls it.
const OWN_PULL: Duration = Duration::from_secs(30);

/// Returns whether the user's findings to ignore accept a node that starts no pod.
pub(crate) fn is_accepted(ignore: &[String], node: &str) -> bool {
    ignore.iter().any(|entry| {
        let (id, pattern) = entry.split_once(':').unwrap_or((entry, "*"));
        id.trim() == FINDING && glob::matches(pattern.trim(), node)
    })
}

/// Returns the error for these nodes, each with the reason why it starts no pod.
pub(crate) fn refusal(obstacles: &[(&str, String)]) -> Error {
    let lines: Vec<_> =
        obstacles.iter().map(|(node, reason)| format!("{node}: {reason}")).collect();
    let findings: Vec<_> = obstacles.iter().map(|(node, _)| format!("{FINDING}:{node}")).collect();

    Error::Failed(hinted!(
        "cannot stop pods where no new one starts\n{}", lines.join("\n");
        hint: "repair the node; to continue anyway, add --ignore {}", findings.join(",")
    ))
}

/// Returns the reason why a node starts no pod. Without `has_test_pod`, only the sandbox image is checked.
pub(crate) async fn obstacle(
    context: &Context,
    api: &Api,
    node: &Node,
    has_test_pod: bool,
) -> Result<Option<String>, Error> {
    let name = node.name();
    let PauseImage { image, missing_sandbox } =
        context.call(name, NodeProbe::pause_image()).await?;
    let image = image.as_ref().or(missing_sandbox.as_ref()).filter(|_| has_test_pod);
    let start = |time| async move {
        let Some(image) = image else { return Ok(None) };
        context.progress(format!("waiting for a test pod on node {name}"));
        Tester::new(context, api, name).try_runtime(node, image, time).await
    };

    // A pod that starts is the better evidence: the runtime can run with other settings than those in its files.
    if let Some(sandbox) = &missing_sandbox {
        if start(OWN_PULL).await? == Some(Verdict::Works) {
            return Ok(None);
        }
        let pulled = context.call(name, ImagePull::call(vec![sandbox.clone()])).await?;
        if let Some(reason) = pulled.refused.get(sandbox) {
            return Ok(Some(format!(
                "its container runtime lacks the sandbox image {sandbox}, and cannot pull it: {reason}"
            )));
        }
    }

    let mut verdict = start(USUAL).await?;
    if let Some(Verdict::Fails(reason)) = &verdict {
        context.urgent(format!(
            "trying another test pod on node {name}: {}",
            kup_node::brief_error(reason)
        ));
        verdict = start(START).await?;
    }
    Ok(match verdict {
        Some(Verdict::Fails(reason) | Verdict::Unsteady(reason)) => {
            Some(format!("a test pod does not start: {}", kup_node::brief_error(&reason)))
        }
        Some(Verdict::Works | Verdict::NotChecked(_) | Verdict::Absent(_)) | None => None,
    })
}

/// Gives a node an image of etcd, so that its member is not down during the download. The kubelet can have credentials that the
/// host's programs lack.
pub(crate) async fn pull_etcd(
    context: &Context,
    api: &Api,
    node: &Node,
    image: &str,
) -> Result<(), Error> {
    let name = node.name();
    let pull = || context.call(name, ImagePull::call(vec![image.to_owned()]));

    let mut pulled = pull().await?;
    if pulled.kubelet_may_pull && !pulled.refused.is_empty() {
        context.progress(format!("waiting for the kubelet of node {name} to pull {image}"));
        Tester::new(context, api, name).pull_etcd(node, image).await?;
        pulled = pull().await?;
    }

    match pulled.refused.get(image) {
        None => Ok(()),
        Some(reason) => Err(Error::Failed(
            hinted!("cannot pull {image} on node {name}: {reason}"; hint: "{FIX}"),
        )),
    }
}
