//! Raises the store's revision by writing, after a restore with a tool that cannot do it.
//!
//! Clients that watched the API before the restore (kubelets, kube-proxy, operators) wait for
//! changes after a revision that the restored store has not reached, and would miss everything
//! written until then. Once the store is past that revision and all earlier ones are compacted, the
//! clients are told to list all objects again.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::thread;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value as Json, json};
use ureq::Agent;
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, parse_pem};

use super::results::Advanced;
use crate::etcd::{Credentials, LocalMember};
use kup_host::module_utils::tasks::stop_requested;
use kup_host::module_utils::{Context, Failure, Outcome, http};

/// Written outside of `/registry`, which holds the apiserver's keys.
const KEY: &str = "/kup-play/revision";
/// Number of concurrent writes, which etcd writes to disk together.
const CONCURRENCY: usize = 16;
/// Maximum number of writes. More would take too long; clients then have to be restarted.
const MAX_WRITES: i64 = 1_000_000;
const TIMEOUT: Duration = Duration::from_secs(10);

/// Writes until the store is past `revision`.
pub(super) fn advance(
    member: &LocalMember,
    revision: i64,
    context: &Context,
) -> Result<Outcome, Failure> {
    let etcd = Etcd::new(member)?;
    let before = etcd.ask("range", &json!({"key": STANDARD.encode(KEY)}))?;
    let missing = revision.saturating_add(1).saturating_sub(before);
    if missing <= 0 {
        return Ok(Outcome::from_output(&Advanced { revision: before, writes: None }));
    }
    if missing > MAX_WRITES {
        // The restore has succeeded, and the control plane stays down until it is started, so this
        // is a warning.
        let warning = format!(
            "the store is at revision {before}, but was at {revision} before the restore, which \
             is too far to catch up; once the API is available, restart everything that watches \
             it, on all nodes"
        );
        return Ok(Outcome::from_output(&Advanced { revision: before, writes: None })
            .with("warnings", vec![warning]));
    }
    if context.check {
        return Ok(Outcome::changed(true)
            .with_output(&Advanced { revision: before, writes: Some(missing) }));
    }
    etcd.write(missing)?;
    let after = etcd.ask("deleterange", &json!({"key": STANDARD.encode(KEY)}))?;
    etcd.ask("compaction", &json!({"revision": after.to_string()}))?;
    Ok(Outcome::changed(true).with_output(&Advanced { revision: after, writes: Some(missing) }))
}

/// A client for etcd's JSON gateway.
struct Etcd {
    agent: Agent,
    endpoint: String,
}

impl Etcd {
    fn new(member: &LocalMember) -> Result<Self, Failure> {
        let Credentials { ca, certificate, key } = member.credentials()?;
        let client = http::client_certificate(&certificate, &key).map_err(Failure::new)?;
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = TlsConfig::builder()
            .unversioned_rustls_crypto_provider(provider)
            .root_certs(RootCerts::new_with_certs(&certificates(&ca)?))
            .client_cert(Some(client))
            .build();
        let config = Agent::config_builder()
            .tls_config(tls)
            .proxy(None)
            .timeout_global(Some(TIMEOUT))
            .max_idle_connections(CONCURRENCY)
            .max_idle_connections_per_host(CONCURRENCY)
            .http_status_as_error(false)
            .build();
        Ok(Self { agent: config.into(), endpoint: member.endpoint.clone() })
    }

    /// Sends a request and returns the revision after it.
    fn ask(&self, what: &str, body: &Json) -> Result<i64, Failure> {
        let url = format!("{}/v3/kv/{what}", self.endpoint);
        let failed = |error: ureq::Error| Failure::new(format!("{url}: {error}"));
        let answer = self.agent.post(&url).send(body.to_string());
        let text = answer.and_then(|mut answer| answer.body_mut().read_to_string());
        parse_revision(&text.map_err(failed)?).map_err(|why| Failure::new(format!("{url}: {why}")))
    }

    fn write(&self, writes: i64) -> Result<(), Failure> {
        let left = AtomicI64::new(writes);
        let put = json!({"key": STANDARD.encode(KEY), "value": STANDARD.encode("x")});
        let work = || {
            while left.fetch_sub(1, Ordering::Relaxed) > 0 {
                if stop_requested() {
                    return Err(Failure::new("the task was stopped"));
                }
                self.ask("put", &put)?;
            }
            Ok(())
        };
        thread::scope(|scope| {
            let threads: Vec<_> = (0..CONCURRENCY).map(|_| scope.spawn(work)).collect();
            let mut ended = threads.into_iter().map(std::thread::ScopedJoinHandle::join);
            let stuck = |_| Failure::new("a writer thread panicked");
            ended.try_for_each(|end| end.map_err(stuck).and_then(|done| done))
        })
    }
}

/// Parses the revision in a response. etcd's JSON encodes 64-bit integers as strings.
fn parse_revision(answer: &str) -> Result<i64, String> {
    let json: Json = serde_json::from_str(answer).map_err(|error| error.to_string())?;
    let revision = json.pointer("/header/revision").and_then(Json::as_str);
    revision.and_then(|text| text.parse().ok()).ok_or_else(|| answer.trim().to_owned())
}

fn certificates(path: &Path) -> Result<Vec<Certificate<'static>>, Failure> {
    let pem = fs::read(path)
        .map_err(|error| kup_host::module_utils::files::cannot("read", path, &error))?;
    let items = parse_pem(&pem).filter_map(|item| match item {
        Ok(PemItem::Certificate(certificate)) => Some(certificate),
        _ => None,
    });
    Ok(items.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn revision_is_parsed_from_the_response_header() {
        let answer =
            r#"{"header":{"cluster_id":"1","member_id":"2","revision":"4711","raft_term":"3"}}"#;
        assert_eq!(parse_revision(answer), Ok(4711));
        let refused = r#"{"error":"etcdserver: permission denied","code":7}"#;
        assert!(parse_revision(refused).is_err_and(|why| why.contains("permission denied")));
    }
}
