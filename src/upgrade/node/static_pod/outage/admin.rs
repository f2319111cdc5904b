//! Requests to the API server of this host with the certificate in `admin.conf`. kubectl would take longer to start than they take.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::PathBuf;

use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::kubeconfig::Kubeconfig;
use crate::layout::{ADMIN_CONF, Root};
use crate::static_pod::Probe;
use kup_host::module_utils::Context;
use kup_host::module_utils::http::{self, Payload, Request};

pub(super) const PODS: &str = "/api/v1/namespaces/kube-system/pods";

/// The API, as the shortcuts use it. A request that fails only makes one of them impossible.
pub(super) trait Api {
    /// Returns the answer to a request that has succeeded.
    fn send(&self, method: &str, path: &str, body: Option<&Json>) -> Option<String>;

    fn get<T: DeserializeOwned>(&self, path: &str) -> Option<T> {
        serde_json::from_str(&self.send("GET", path, None)?).ok()
    }
}

pub(super) struct Admin {
    server: Probe,
    /// The certificate and its key, in a file without a name.
    credentials: File,
}

impl Admin {
    pub(super) fn new(root: Root) -> Option<Self> {
        let pem = Kubeconfig::read(&root.path(ADMIN_CONF))?.users().next()?.pem()?;
        let mut credentials = tempfile::tempfile().ok()?;
        credentials.write_all(pem.as_bytes()).ok()?;
        Some(Self { server: Probe::read(root)?, credentials })
    }

    /// Sends a request with further headers, and returns the answer if it is a success.
    pub(super) fn fetch(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: Option<Payload>,
    ) -> Option<String> {
        let request = Request {
            method: method.to_owned(),
            headers: headers.iter().map(|&(name, value)| (name.into(), value.into())).collect(),
            body,
            client_cert: Some(path_of(&self.credentials)),
            client_key: None,
            ..self.server.request(path)
        };

        let answer = http::fetch(&request, &Context::default());
        answer.is_good().then(|| io::read_to_string(answer.body?).ok())?
    }
}

impl Api for Admin {
    fn send(&self, method: &str, path: &str, body: Option<&Json>) -> Option<String> {
        let format =
            if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let body = body.map(|body| Payload::Bytes(body.to_string().into()));
        self.fetch(method, path, &[("Content-Type", format)], body)
    }
}

/// Returns a path at which this process can open a file again, also one without a name.
pub(super) fn path_of(file: &impl AsRawFd) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// An API for tests: it answers with a function of the method and the path, and records the other requests than GET.
#[cfg(test)]
pub(super) struct Scripted<F>(pub F, pub std::cell::RefCell<Vec<(String, Json)>>);

#[cfg(test)]
impl<F: Fn(&str, &str) -> Option<Json>> Api for Scripted<F> {
    fn send(&self, method: &str, path: &str, body: Option<&Json>) -> Option<String> {
        if method != "GET" {
            self.1.borrow_mut().push((method.to_owned(), body.cloned().unwrap_or_default()));
        }
        self.0(method, path).map(|answer| answer.to_string())
    }
}
