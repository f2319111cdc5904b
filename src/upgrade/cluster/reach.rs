//! Exercises nodes: their hosts resolve a name and connect to Services several times in a row, and the API server reaches their
//! kubelets. This needs no pod, so all nodes take a moment together.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Clusters, hosts};
use crate::actions::call::on_hosts;
use crate::actions::{Context, Error, Milestone, Session};
use crate::kubernetes::health::{Addresses, Reach};
use crate::kubernetes::node_test::{Check, Verdict, Verdicts, kubelet, sample};
use crate::kubernetes::{Api, ApiError, Node, node};
use kup_host::module_utils::Unprotected;
use kup_node::node_probe::{NodeProbe, Streak};

/// Number of nodes that stand for a large cluster.
pub(crate) const SAMPLE: usize = 20;
/// Time for a measurement, which must not hold up a repair.
const MEASUREMENT: Duration = Duration::from_secs(20);

/// Returns the Ready nodes that the run has hosts for, and that `--limit` selects.
pub(crate) fn candidates<'a>(session: &Session, nodes: &'a [Node]) -> Vec<&'a str> {
    let selected = hosts::selected_nodes(session);
    let in_service = nodes.iter().filter(|node| {
        node.is_ready()
            && node.test_failure().is_none()
            && !node.is_left_out()
            && selected.contains(node.name())
    });
    in_service.map(Node::name).collect()
}

/// Returns what works now. A node that has not answered in time has no entry. If nothing can be measured, the summary says so.
pub(crate) async fn measure(context: &Context, api: &Api) -> Reach {
    let session = &*context.session;
    let measure = async {
        let (nodes, addresses) = tokio::try_join!(node::all(api), Addresses::read(api, None))?;
        let nodes = sample(&candidates(session, &nodes), SAMPLE);
        let all = nodes.iter().map(|node| {
            tokio::time::timeout(MEASUREMENT / 2, working(session, api, node, &addresses))
        });
        let found = nodes.iter().zip(on_hosts(all.collect()).await);
        Ok::<Reach, ApiError>(
            found
                .filter_map(|(node, targets)| Some(((*node).to_owned(), targets.ok()??)))
                .collect(),
        )
    };
    let measured = tokio::time::timeout(MEASUREMENT, measure).await;
    let measured =
        measured.unwrap_or_else(|_| Err(ApiError::Other("it has taken too long".to_owned())));
    let mut reach = measured.unwrap_or_else(|error| {
        context.reach(Milestone::Unprotected(Unprotected {
            protection: "measurement of the network before the changes".to_owned(),
            is_waived: false,
            reason: error.to_string(),
        }));
        Reach::new()
    });

    // A policy can admit only the node of the pod, and the pod is about to move.
    let all = reach.clone();
    let is_open = |target: &Check| all.len() > 1 && all.values().all(|own| own.contains(target));
    for targets in reach.values_mut() {
        targets.retain(|target| !target.is_of_application() || is_open(target));
    }
    reach
}

/// Returns the checks that work for a node. One lost packet does not count.
async fn working(
    session: &Session,
    api: &Api,
    node: &str,
    addresses: &Addresses,
) -> Option<BTreeSet<Check>> {
    let mut results = vec![exercise(session, api, node, addresses).await.ok()?];
    if results[0].0.values().any(|verdict| matches!(verdict, Verdict::Unsteady(_))) {
        results.extend(exercise(session, api, node, addresses).await);
    }
    Some(results.iter().flat_map(Verdicts::working).cloned().collect())
}

/// Tries all checks for a node. An error is the reason why its host does not answer.
pub(crate) async fn exercise(
    session: &Session,
    api: &Api,
    node: &str,
    addresses: &Addresses,
) -> Result<Verdicts, Error> {
    let remote = Clusters::from_session(session).host_of(session, node)?;
    let call = NodeProbe::reach(addresses.services.values().copied().collect(), addresses.has_dns);
    let (streaks, kubelet) = tokio::join!(hosts::ask(&remote, call), kubelet::check(api, node));
    let streaks = streaks?;

    let services = addresses.services.keys().cloned().map(Check::Service);
    let lookup = streaks.lookup.map(|streak| (Check::Lookup, streak));
    let of_host = services.zip(streaks.connections).chain(lookup);
    let of_host = of_host.map(|(check, streak)| (check, verdict(streak)));
    Ok(Verdicts(of_host.chain([(Check::Kubelet, kubelet)]).collect()))
}

fn verdict(Streak { successes, error }: Streak) -> Verdict {
    match error {
        None => Verdict::Works,
        Some(reason) if successes == 0 => Verdict::Fails(reason),
        Some(reason) => Verdict::Unsteady(reason),
    }
}
