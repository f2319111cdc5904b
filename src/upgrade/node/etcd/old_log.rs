//! Keeps etcd 3.7.0 to 3.7.3 from replaying the log of 3.5, on which they crash.
//!
//! etcd replays its log from its last snapshot on, and takes one only after `--snapshot-count` entries. A small cluster that is
//! upgraded by several versions in a row does not write that many. Listing the alarms adds an entry, and changes nothing.

use std::time::Duration;

use super::{Credentials, LocalMember, v2};
use crate::wait::{self, Attempt, Limit};
use kup_host::module_utils::http::{self, Payload, Request};
use kup_host::module_utils::{Context, Failure, hinted, tasks};

const WRITERS: usize = 4;
const ENTRIES_PER_WRITER: usize = 125;
/// Enough for the highest default of `--snapshot-count`, which is 100,000.
const ROUNDS: Limit = Limit::from_attempts(210, Duration::ZERO);

/// Makes a running member take a snapshot, if its next start would replay an entry of etcd 3.5.
pub(crate) fn supersede(context: &Context, member: &LocalMember) -> Result<(), Failure> {
    let superseded = wait::poll(ROUNDS, || match v2::has_entries(member) {
        Ok(true) => match add_entries(context, member) {
            Ok(()) => Attempt::Pending(Err(Failure::new("it has not taken a snapshot"))),
            failed => Attempt::Final(failed),
        },
        other => Attempt::Final(other.map(drop)),
    });

    superseded.map_err(|failure| {
        hinted!(
            "cannot make sure that etcd 3.7 does not replay the log of etcd 3.5, on which it crashes: {}", failure.msg;
            hint: "restart each member once with --snapshot-count=1, and then without it; or wait until it has taken a snapshot"
        )
    })
}

fn add_entries(context: &Context, member: &LocalMember) -> Result<(), Failure> {
    context.progress.report("waiting for etcd to take a snapshot");
    let Credentials { certificate, key, .. } = member.credentials()?;
    let request = Request {
        method: "POST".to_owned(),
        body: Some(Payload::Bytes(br#"{"action": "GET"}"#.to_vec())),
        // rustls refuses certificates that etcd's clients accept. The request has no secret, and only the log on the disk counts.
        validate_certs: false,
        client_cert: Some(certificate),
        client_key: Some(key),
        use_proxy: false,
        use_netrc: false,
        ..Request::get(&format!("{}/v3/maintenance/alarm", member.endpoint))
    };

    let add_entry = |_| match http::fetch(&request, context) {
        answer if answer.is_good() => Ok(()),
        answer => Err(Failure::new(format!("{}: {}", request.url, answer.msg))),
    };
    tasks::in_parallel(&[(); WRITERS], |()| (0..ENTRIES_PER_WRITER).try_for_each(add_entry))
        .into_iter()
        .collect()
}
