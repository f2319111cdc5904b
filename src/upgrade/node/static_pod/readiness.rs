//! Readiness of an API server on this host.

use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::Manifest;
use crate::layout::{self, API_SERVER, Root};
use kup_host::module_utils::Context;
use kup_host::module_utils::http::{self, Request};

const PORT: u16 = 6443;
/// Time for an answer. Without etcd, an API server does not answer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Number of requests that have to fail before a server counts as down.
const ATTEMPTS: usize = 3;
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
        let address = flag("bind-address").and_then(|address| address.parse::<IpAddr>().ok());
        let address = address.filter(|address| !address.is_unspecified());
        let address = SocketAddr::new(address.unwrap_or(Ipv4Addr::LOCALHOST.into()), port);
        // The server can run with files that were damaged since. By default, it also answers without a certificate.
        let pair = file("kubelet-client-certificate").zip(file("kubelet-client-key"));
        let (client_cert, client_key) = pair
            .filter(|(certificate, key)| http::client_certificate(certificate, key).is_ok())
            .unzip();
        let request = Request {
            client_cert,
            client_key,
            // The certificate of the server need not have this address.
            validate_certs: false,
            use_proxy: false,
            use_netrc: false,
            timeout: TIMEOUT,
            ..Request::get(&format!("https://{address}/readyz"))
        };
        Self { port, request }
    }

    /// Returns the probe for the API server in the host's manifest.
    pub(super) fn read(root: Root) -> Option<Self> {
        let text = fs::read_to_string(root.path(&layout::manifest(API_SERVER))).ok()?;
        let manifest = Manifest::parse(API_SERVER, &text);
        manifest.has_container().then(|| Self::new(|name| manifest.flag(name)))
    }

    /// Returns a request for another path of the server.
    pub(super) fn request(&self, path: &str) -> Request {
        let url = format!("{}{path}", self.request.url.trim_end_matches("/readyz"));
        Request { url, ..self.request.clone() }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.unreadiness().is_none()
    }

    /// Returns whether the API server gives no answer or reports a failure, several times in a row. One that works can be slow
    /// once, or refuse the probe's certificate.
    pub(super) fn is_failing(&self) -> bool {
        let status = || http::fetch(&self.request, &Context::default()).status;
        (0..ATTEMPTS).all(|_| !matches!(status(), Some(200..500)))
    }

    pub(super) fn unreadiness(&self) -> Option<String> {
        refusal(&self.request)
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
        (0..ATTEMPTS).take_while(|_| began.elapsed() < 2 * TIMEOUT).any(|_| other.is_ready())
    }
}

/// Returns the answer to a probe, unless it is a success.
pub(super) fn refusal(request: &Request) -> Option<String> {
    let answer = http::fetch(request, &Context::default());
    if answer.status == Some(200) {
        return None;
    }

    // Kubernetes' components list their checks.
    let body = answer.body.and_then(|body| io::read_to_string(body).ok()).unwrap_or_default();
    let failed = body.lines().filter_map(|line| line.strip_prefix("[-]"));
    let failed: Vec<_> = failed.map(|line| line.trim_end_matches(": reason withheld")).collect();
    let reason = if failed.is_empty() { answer.msg } else { failed.join(", ") };
    Some(format!("{}: {reason}", request.url))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::net::TcpListener;
    use std::thread;

    use super::*;
    use crate::testing::ClosedPort;

    fn probe(port: u16) -> Probe {
        Probe::new(|_| None).at(&format!("http://127.0.0.1:{port}"))
    }

    /// Returns the probe for a server that answers with these statuses in turn.
    fn probe_of_server(statuses: &'static [u16]) -> Probe {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a port");
        let port = listener.local_addr().expect("an address").port();
        thread::spawn(move || {
            for (status, client) in statuses.iter().zip(listener.incoming().flatten()) {
                let mut request = BufReader::new(&client).lines().map_while(Result::ok);
                request.find(String::is_empty);
                let _ = write!(&client, "HTTP/1.1 {status} Any\r\nConnection: close\r\n\r\n");
            }
        });
        probe(port)
    }

    #[test]
    fn server_fails_when_it_is_gone_or_keeps_reporting_errors() {
        let port = ClosedPort::new();
        assert!(probe(port.number()).is_failing());
        assert!(probe_of_server(&[500, 503, 500]).is_failing());
    }

    #[test]
    fn server_works_after_one_error_or_when_it_refuses_the_probe() {
        assert!(!probe_of_server(&[500, 200]).is_failing());
        assert!(!probe_of_server(&[401]).is_failing());
    }

    #[test]
    fn probe_asks_the_address_on_which_the_server_listens() {
        let url =
            |address| Probe::new(|name| (name == "bind-address").then_some(address)).request.url;

        assert_eq!(url("10.0.0.1"), "https://10.0.0.1:6443/readyz");
        assert_eq!(url("fd00::1"), "https://[fd00::1]:6443/readyz");
        assert_eq!([url("0.0.0.0"), url("::")], ["https://127.0.0.1:6443/readyz"; 2]);
    }
}
