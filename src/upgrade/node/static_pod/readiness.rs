//! Readiness of an API server on this host.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::Manifest;
use crate::layout::API_SERVER;
use kup_host::module_utils::Context;
use kup_host::module_utils::http::{self, Request};

const PORT: u16 = 6443;
/// Time for an answer. Without etcd, an API server does not answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Time for a new API server to be ready.
pub(super) const TIME_TO_START: Duration = Duration::from_secs(120);

/// Asks an API server whether it is ready, with the certificate that it uses for kubelets.
pub(crate) struct Probe {
    pub port: u16,
    request: Request,
}

impl Probe {
    /// `flag` returns the value of a flag of the API server.
    pub(crate) fn new<'a>(flag: impl Fn(&str) -> Option<&'a str>) -> Self {
        let port = flag("secure-port").and_then(|port| port.parse().ok()).unwrap_or(PORT);
        let file = |name: &str| flag(name).map(PathBuf::from);
        let request = Request {
            client_cert: file("kubelet-client-certificate"),
            client_key: file("kubelet-client-key"),
            // The certificate of the server has no name for this address.
            validate_certs: false,
            use_proxy: false,
            use_netrc: false,
            timeout: TIMEOUT,
            ..Request::get(&format!("https://{}:{port}/readyz", Ipv4Addr::LOCALHOST))
        };
        Self { port, request }
    }

    /// Returns the probe for the API server of a manifest.
    pub(super) fn from_manifest(text: &str) -> Option<Self> {
        let manifest = Manifest::parse(API_SERVER, text);
        manifest.has_container().then(|| Self::new(|name| manifest.flag(name)))
    }

    pub(crate) fn is_ready(&self) -> bool {
        http::fetch(&self.request, &Context::default()).status == Some(200)
    }

    /// Returns the probe for the API at another URL.
    pub(super) fn at(self, server: &str) -> Self {
        let url = format!("{}/readyz", server.trim_end_matches('/'));
        Self { request: Request { url, ..self.request }, ..self }
    }

    /// Returns whether any API server is ready at a URL. A load balancer may first try one that has just ended.
    pub(super) fn finds_server_at(self, server: &str) -> bool {
        let other = self.at(server);
        let began = Instant::now();
        (0..3).take_while(|_| began.elapsed() < 2 * TIMEOUT).any(|_| other.is_ready())
    }
}
