//! Module `wait_for_connection`: waits until a host is available.

use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::{sleep, timeout};

use super::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Quirks, Remote,
    Repeat,
};
use kup_host::agent::protocol::Request;
use kup_host::deadline;
use kup_host::module_utils::args::Number;

/// Time limit of an attempt in addition to the connection timeout; it includes the transfer of the
/// agent.
const PATIENCE: Duration = Duration::from_secs(60);

/// Waits until the host is reachable and can run modules.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WaitForConnection {
    /// Timeout of a single connection attempt in seconds. Default: 5.
    #[serde(default = "connect_timeout")]
    connect_timeout: Number,
    /// Delay before the first attempt in seconds. Default: 0.
    #[serde(default)]
    delay: Number,
    /// Delay between attempts in seconds. Default: 1.
    #[serde(default = "default_sleep")]
    sleep: Number,
    /// Maximum time to wait in seconds. Default: 600.
    #[serde(default = "default_timeout")]
    timeout: Number,
}

fn connect_timeout() -> Number {
    Number(5)
}

fn default_sleep() -> Number {
    Number(1)
}

fn default_timeout() -> Number {
    Number(600)
}

impl Action for WaitForConnection {
    const DECLARATION: Declaration =
        Declaration::new("wait_for_connection", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { calls_arguments_options: true, ..Quirks::NONE });
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default().with("skipped", true));
        }
        let started = Instant::now();
        sleep(self.delay.seconds()).await;
        let deadline = deadline::after(self.timeout.seconds());
        let mut remote = context.remote.clone();
        remote.endpoint.timeout = self.connect_timeout.seconds().max(Duration::from_secs(1));
        let mut last = String::new();
        while Instant::now() < deadline {
            // An open connection may belong to a host that has gone down since.
            remote.pool.reset(&context.remote.endpoint).await;
            match timeout(remote.endpoint.timeout.saturating_add(PATIENCE), ping(&remote)).await {
                Ok(Ok(())) => {
                    remote.pool.reset(&remote.endpoint).await;
                    let elapsed = started.elapsed().as_secs();
                    return Ok(Outcome::default().with("elapsed", elapsed));
                }
                Ok(Err(error)) => last = error,
                Err(_) => last = "timed out".to_owned(),
            }
            context.detail(format!("waiting for the connection: {last}"));
            sleep(self.sleep.seconds()).await;
        }
        let msg = format!("timed out waiting for ping module test: {last}");
        Err(Failure::new(msg).with("elapsed", started.elapsed().as_secs()).into())
    }
}

/// Runs the module `ping` on the host.
async fn ping(remote: &Remote) -> Result<(), String> {
    let request = Request { module: "ping".to_owned(), ..Request::default() };
    let reply = remote.call(request, Vec::new()).await.map_err(|error| error.to_string())?;
    match reply.is_ok_and(|outcome| outcome.result.get("ping").is_some_and(|ping| ping == "pong")) {
        true => Ok(()),
        false => Err("ping test failed".to_owned()),
    }
}
