//! Hosts whose reboot had begun when a run was killed. The resumed run waits for them.

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{sleep, timeout};

use crate::actions::Session;
use crate::actions::reboot::{DEFAULT_TIMEOUT, raw};
use crate::events::Event;

/// Module whose reboot a resumed run waits for instead of repeating it.
pub(crate) const MODULE: &str = "host_reboot";
const PAUSE: Duration = Duration::from_secs(2);

/// Waits until the hosts answer. One that does not is left to the run's tasks, which report the cause.
pub(crate) async fn wait(session: &Session, hosts: &[String]) {
    join_all(hosts.iter().map(|host| timeout(DEFAULT_TIMEOUT, wait_for(session, host)))).await;
}

async fn wait_for(session: &Session, host: &str) {
    let Ok(remote) = session.hosts.remote(host, None) else { return };
    if raw(&remote, "true").await.is_ok() {
        return;
    }

    let text = format!("Waiting for {host}, which was rebooting when the run stopped");
    session.events.emit(Event::Message { text });
    loop {
        // The pool remembers that the host was unreachable.
        remote.pool.reset(&remote.endpoint).await;
        sleep(PAUSE).await;
        if raw(&remote, "true").await.is_ok() {
            return;
        }
    }
}
