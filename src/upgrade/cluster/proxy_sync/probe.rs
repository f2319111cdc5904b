//! Shows whether nodes follow a new endpoint: their hosts connect to a Service that was just created.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::join_all;

use crate::actions::Context;
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Api, ApiError, probe_service};
use crate::upgrade::lists::few;
use kup_node::node_probe::NodeProbe;

/// Time for an answer of the API, and of a host.
const ANSWER: Duration = Duration::from_secs(20);
const PAUSE: Duration = Duration::from_millis(500);
/// Time after which a node that does not follow counts as late, and is printed without `-v`.
const USUAL: Duration = Duration::from_secs(5);
const CLEANUP: &str = "the Service that probes the nodes";

/// The result for one node.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Seen {
    Following,
    /// It follows, but did not at first.
    Late,
    /// It has not followed within its time.
    Stale,
    /// Its host does not answer.
    Unknown,
}

/// Probes all nodes together, each until it follows or its deadline has passed. Fails if the probe cannot be created.
pub(super) async fn run(
    context: &Context,
    api: &Api,
    deadlines: BTreeMap<String, Instant>,
) -> Result<BTreeMap<String, Seen>, ApiError> {
    let (api, undo) = (api.clone().with_patience(ANSWER), &context.session.undo);
    let for_cleanup = api.clone();
    undo.register_temporary(CLEANUP, move || {
        async move { probe_service::delete_all(&for_cleanup).await.map_err(|error| error.to_string()) }
            .boxed()
    });

    let seen = match probe_service::create(&api, rand::random()).await {
        Ok(address) => Ok(follow(context, address, deadlines).await),
        Err(error) => Err(error),
    };
    // An account that cannot list probes has not created one.
    if probe_service::delete_all(&api).await.err().is_none_or(|error| error.is_hidden()) {
        undo.done(CLEANUP);
    }
    seen
}

async fn follow(
    context: &Context,
    address: SocketAddr,
    mut deadlines: BTreeMap<String, Instant>,
) -> BTreeMap<String, Seen> {
    let poll = Poll::unlimited(PAUSE);
    let (mut seen, mut printed) = (BTreeMap::new(), 0);
    loop {
        let is_late = poll.elapsed() >= USUAL;
        let asked = Instant::now();
        let answers = join_all(deadlines.keys().map(|node| connects(context, node, address))).await;

        for ((node, deadline), answer) in deadlines.iter().zip(answers) {
            let result = match answer {
                Some(true) if is_late => Seen::Late,
                Some(true) => Seen::Following,
                Some(false) if asked < *deadline => continue,
                Some(false) => Seen::Stale,
                None => Seen::Unknown,
            };
            seen.insert(node.clone(), result);
        }
        deadlines.retain(|node, _| !seen.contains_key(node));
        if deadlines.is_empty() {
            return seen;
        }

        if is_late && std::mem::replace(&mut printed, deadlines.len()) != deadlines.len() {
            context.urgent(format!(
                "waiting for the Service proxy on {} to follow a new endpoint",
                few(deadlines.keys())
            ));
        }
        poll.pause().await;
    }
}

/// Returns whether the host of a node can connect to an address; None if it does not answer.
async fn connects(context: &Context, node: &str, address: SocketAddr) -> Option<bool> {
    let call = context.call(node, NodeProbe::connection(address));
    Some(tokio::time::timeout(ANSWER, call).await.ok()?.ok()?.is_connected)
}
