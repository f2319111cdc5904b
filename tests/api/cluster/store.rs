//! Undoes in etcd what an earlier test has done.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tokio::runtime::Handle;

use super::client::{Client, JSON};
use crate::support::busy::kubeconfig;

/// Keys of the objects that extend the API server. It would forget them only after an unknown time.
const EXTENSIONS: [&str; 4] = [
    "/registry/apiextensions.k8s.io/",
    "/registry/apiregistration.k8s.io/",
    "/registry/mutating",
    "/registry/validating",
];
/// Number of changes that the caches of the API server follow before a test's controllers have started.
const MOST_CHANGES: usize = 500;
/// Key of the API server's own Lease, which it renews.
const OWN_LEASE: &str = "/registry/leases/kube-system/apiserver-";
const NAMESPACES: &str = "/registry/namespaces/";

/// Entries by their keys.
#[derive(Deserialize, Serialize)]
pub(super) struct Contents(BTreeMap<String, Entry>);

/// An entry as etcd's gateway returns it, in Base64.
#[derive(Deserialize, Serialize)]
struct Entry {
    key: String,
    value: Option<String>,
    mod_revision: String,
}

#[derive(Deserialize)]
struct Range {
    kvs: Vec<Entry>,
}

/// A client of etcd.
pub(super) struct Store(Client);

impl Store {
    pub(super) fn new(address: SocketAddr, runtime: &Handle) -> Self {
        Self(Client::new(&kubeconfig(address.port()), runtime))
    }

    /// Returns what [`Self::reset`] restores. That leaves out the namespaces, whose UIDs identify a cluster.
    pub(super) fn contents(&self) -> Contents {
        let mut entries = self.entries(false);
        entries.retain(|key, _| !key.starts_with(NAMESPACES));
        Contents(entries)
    }

    /// Restores the contents in one step. Returns false if the API server would not be like a new one afterwards.
    pub(super) fn reset(&self, Contents(initial): &Contents) -> bool {
        let current = self.entries(true);
        let added: Vec<_> = current.iter().filter(|(key, _)| !initial.contains_key(*key)).collect();
        let is_extension = |key: &str| EXTENSIONS.iter().any(|prefix| key.starts_with(prefix));
        if added.len() > MOST_CHANGES || added.iter().any(|(key, _)| is_extension(key)) {
            return false;
        }

        let changed = initial.iter().filter(|(key, entry)| {
            current.get(*key).is_none_or(|now| now.mod_revision != entry.mod_revision)
        });
        let deletions =
            added.iter().map(|(_, entry)| json!({"request_delete_range": {"key": entry.key}}));
        let puts = changed
            .map(|(_, entry)| json!({"request_put": {"key": entry.key, "value": entry.value}}));
        self.call("txn", &json!({"success": deletions.chain(puts).collect::<Vec<_>>()}));
        true
    }

    fn entries(&self, keys_only: bool) -> BTreeMap<String, Entry> {
        let [first, end] = ["/registry/", "/registry0"].map(|key| STANDARD.encode(key));
        let range =
            self.call("range", &json!({"key": first, "range_end": end, "keys_only": keys_only}));
        let range: Range = serde_json::from_value(range).expect("invalid answer of etcd");
        let entries = range.kvs.into_iter().map(|entry| {
            let key = STANDARD.decode(&entry.key).expect("invalid key");
            (String::from_utf8_lossy(&key).into_owned(), entry)
        });
        entries.filter(|(key, _)| !key.starts_with(OWN_LEASE)).collect()
    }

    fn call(&self, method: &str, request: &Json) -> Json {
        let path = format!("/v3/kv/{method}");
        let response = self.0.runtime.block_on(self.0.send(Method::POST, &path, JSON, request));
        response.expect("etcd does not answer")
    }
}
