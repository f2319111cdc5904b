//! Module `api_ready`: waits for an API server that a restore has started.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::kubernetes::poll::Poll;
use kup_host::module_utils::args::Number;

const PAUSE: Duration = Duration::from_secs(1);

/// Connects to the API anew, and waits until it is ready. A failure names the checks of `/readyz` that fail. Does nothing in
/// check mode.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ApiReady {
    /// Seconds to wait. Default: 300.
    #[serde(default = "super::default_timeout")]
    timeout: Number,
}

impl Action for ApiReady {
    const DECLARATION: Declaration =
        Declaration::new("api_ready", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default());
        }
        // The clients can have certificates that have been replaced.
        context.session.clusters.lock().await.clear();

        let poll = Poll::from_seconds(self.timeout.0, PAUSE);
        while let Err(error) = cluster::is_up(context, &context.access).await {
            let reason = error.message();
            if poll.has_expired() {
                return Err(Error::failed(format!(
                    "the API is not ready after {} seconds: {reason}\n\
                     hint: read the log of kube-apiserver in /var/log/pods, and check the load balancer",
                    self.timeout.0
                )));
            }
            context.progress(format!("waiting for the API: {reason}"));
            poll.pause().await;
        }
        Ok(Outcome::default())
    }
}
