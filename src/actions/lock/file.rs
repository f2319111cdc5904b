//! Lock file on the first control plane node, which protects the cluster while its API is
//! unavailable.

use serde_json::{Map, Value as Json, json};

use crate::actions::{Error, Outcome, Remote};
use crate::kubernetes::lease::{Acquisition, Heartbeat, Holder};
use kup_host::agent::protocol::Request;

/// Location of the lock file.
#[derive(Clone)]
pub(super) struct LockFile {
    remote: Remote,
}

impl LockFile {
    /// Returns the lock file on this host.
    pub(super) fn new(remote: Remote) -> Self {
        Self { remote }
    }

    /// Acquires the lock like [`crate::kubernetes::lease::acquire`].
    pub(super) async fn acquire(
        &self,
        identity: &str,
        can_take_over: impl Fn(&Holder) -> bool,
    ) -> Result<Acquisition, Error> {
        let mut from: Option<Holder> = None;
        loop {
            let name = from.as_ref().map(|holder| holder.identity.as_str());
            let answer = self.ask("taken", identity, name).await?;
            let Some(holder) = answer.result.get("holder").and_then(holder) else {
                return Ok(from.map_or(Acquisition::Yes, Acquisition::From));
            };
            if !can_take_over(&holder) {
                return Ok(Acquisition::No(holder));
            }
            // After a conflict with another run, check the holder again.
            from = Some(holder);
        }
    }

    /// Renews the lock; returns false if another run holds it.
    pub(super) async fn renew(&self, identity: &str) -> Result<bool, Error> {
        let answer = self.ask("renewed", identity, None).await?;
        Ok(answer.result.get("held") == Some(&Json::Bool(true)))
    }

    /// Returns the holder without acquiring the lock.
    pub(super) async fn holder(&self, identity: &str) -> Result<Option<Holder>, Error> {
        let answer = self.ask("renewed", identity, None).await?;
        Ok(answer.result.get("holder").and_then(holder))
    }

    /// Releases the lock; returns false if `identity` did not hold it.
    pub(super) async fn release(&self, identity: &str) -> Result<bool, Error> {
        Ok(self.ask("released", identity, None).await?.changed)
    }

    async fn ask(&self, state: &str, identity: &str, from: Option<&str>) -> Result<Outcome, Error> {
        let arguments =
            [("state", json!(state)), ("identity", json!(identity)), ("from", json!(from))];
        let arguments = arguments.map(|(name, value)| (name.to_owned(), value));
        let request = Request {
            module: "cluster_lock".to_owned(),
            arguments: Map::from_iter(arguments),
            ..Request::default()
        };
        Ok(self.remote.call(request, Vec::new()).await??)
    }
}

fn holder(value: &Json) -> Option<Holder> {
    let text = |key: &str| value.get(key).and_then(Json::as_str).map(str::to_owned);
    Some(Holder {
        identity: text("identity")?,
        since: text("since")?,
        // By the clock of the host, which writes all times in the file.
        heartbeat: match value.get("alive") {
            Some(Json::Bool(true)) => Heartbeat::Renewed,
            _ => Heartbeat::Expired,
        },
    })
}
