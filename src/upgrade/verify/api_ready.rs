//! Module `api_ready`: waits for an API server that a restore has started, or asks whether one answers.

use std::sync::atomic::Ordering;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::poll::{Check, Poll};
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::run::Fact;
use kup_host::module_utils::args::{Flag, Number};

const PAUSE: Duration = Duration::from_secs(1);

/// Connects to the API anew, and waits until it is ready. A failure names the checks of `/readyz` that fail. Does nothing in
/// check mode.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ApiReady {
    /// Seconds to wait. Default: 300.
    #[serde(default = "cluster::default_timeout")]
    timeout: Number,
    /// Only ask: succeed in any case, and set `kup.has_api`. Default: false.
    #[serde(default)]
    optional: Flag,
    /// With `optional`, whether the API was ready when it was last asked. Otherwise it is not waited for. Default: true.
    #[serde(default = "Flag::yes")]
    was_ready: Flag,
}

impl Action for ApiReady {
    const DECLARATION: Declaration =
        Declaration::new("api_ready", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if self.optional.0 {
            let seconds = if self.was_ready.0 && !context.check { self.timeout } else { Number(0) };
            let is_ready = wait(context, seconds).await? == Check::Done(());
            return Ok(Outcome::default().proving(Fact::Api(is_ready)));
        }

        if !context.check {
            // The clients can have certificates that have been replaced.
            context.clusters().clients.lock().await.clear();
            context.clusters().is_outage_reported.store(true, Ordering::Relaxed);
            if let Check::Waiting(reason) = wait(context, self.timeout).await? {
                return Err(Error::Failed(hinted!(
                    "the API is not ready after {} seconds: {reason}", self.timeout.0;
                    hint: "the log of kube-apiserver is in /var/log/pods on each control plane node"
                )));
            }
        }
        Ok(Outcome::default().proving(Fact::Restored).proving(Fact::Api(true)))
    }
}

async fn wait(context: &Context, limit: Number) -> Result<Check<()>, Error> {
    let check = || async {
        let answer = cluster::is_up(context, &context.access).await;
        Ok(answer.map_or_else(|error| Check::Waiting(error.message()), Check::Done))
    };
    let progress = |reason: &String| context.progress(format!("waiting for the API: {reason}"));
    Poll::new(limit.seconds(), PAUSE).until(check, progress).await
}
