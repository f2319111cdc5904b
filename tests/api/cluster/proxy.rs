//! A proxy in front of the API server, which fails as a test tells it to.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use http::{Method, Request, Response, header};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use kube::client::Body;
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

use super::Cluster;
use crate::support::busy::kubeconfig;
use crate::support::test::Test;

/// Behaviour of the proxy. Rejections have the status 429 and 500 in turn.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Mode {
    Forward,
    /// Rejects the first two requests with each method and path.
    RejectTwice,
    RejectAll,
    /// Rejects the reads of one path, with a status that is not retried.
    RejectRead(&'static str),
    /// Closes open connections, and new ones without a response.
    Disconnect,
}

/// A proxy that stops with its cluster.
#[derive(Clone)]
pub(crate) struct Proxy {
    address: SocketAddr,
    upstream: kube::Client,
    mode: watch::Sender<Mode>,
    /// Number of failed requests, by `METHOD PATH`.
    failures: Arc<Mutex<HashMap<String, usize>>>,
}

impl Cluster {
    pub(crate) fn proxy(&self, mode: Mode) -> Proxy {
        let listener = self.runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let listener = listener.expect("cannot bind a port");
        let proxy = Proxy {
            address: listener.local_addr().expect("the socket is bound"),
            upstream: self.client.kube.clone(),
            mode: watch::Sender::new(mode),
            failures: Arc::default(),
        };

        let server = proxy.clone();
        self.runtime.spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                tokio::spawn(server.clone().serve(connection));
            }
        });
        proxy
    }
}

impl Test {
    /// Sends the user's requests through a proxy.
    pub(crate) fn through(&self, proxy: &Proxy) -> Self {
        self.file("kubeconfig", kubeconfig(proxy.address.port()))
    }
}

impl Proxy {
    pub(crate) fn set(&self, mode: Mode) {
        self.mode.send_replace(mode);
    }

    /// Returns the number of failed requests with a prefix such as `POST /apis/`.
    pub(crate) fn failures(&self, prefix: &str) -> usize {
        let failures = self.failures.lock().expect("not poisoned");
        failures.iter().filter(|(key, _)| key.starts_with(prefix)).map(|(_, count)| count).sum()
    }

    /// Returns the paths that have been read.
    pub(crate) fn reads(&self) -> Vec<String> {
        let failures = self.failures.lock().expect("not poisoned");
        failures.keys().filter_map(|key| key.strip_prefix("GET ").map(str::to_owned)).collect()
    }

    async fn serve(self, connection: TcpStream) {
        let mut mode = self.mode.subscribe();
        let lost =
            async { while mode.changed().await.is_ok() && *mode.borrow() != Mode::Disconnect {} };
        let service = service_fn(|request| self.respond(request));
        tokio::select! {
            // Clients can disconnect at any time.
            _ = http1::Builder::new().serve_connection(TokioIo::new(connection), service) => {}
            () = lost => {}
        }
    }

    /// Returns the response to a request. An error closes the connection.
    async fn respond(&self, request: Request<Incoming>) -> io::Result<Response<Body>> {
        let (mut head, body) = request.into_parts();
        let body = body.collect().await.map_err(io::Error::other)?.to_bytes();

        let mode = *self.mode.borrow();
        match self.count_failure(mode, format!("{} {}", head.method, head.uri.path())) {
            Some(_) if mode == Mode::Disconnect => Err(io::ErrorKind::ConnectionReset.into()),
            Some(_) if matches!(mode, Mode::RejectRead(_)) => Response::builder()
                .status(400)
                .body(Body::from(b"the scripted refusal".to_vec()))
                .map_err(io::Error::other),
            Some(earlier) => Ok(rejection(&head.method, earlier)),
            None => {
                head.headers.remove(header::HOST);
                let request = Request::from_parts(head, Body::from(body));
                self.upstream.send(request).await.map_err(io::Error::other)
            }
        }
    }

    /// Decides whether a request fails. If so, returns how often it has failed before.
    fn count_failure(&self, mode: Mode, request: String) -> Option<usize> {
        let mut failures = self.failures.lock().expect("not poisoned");
        let count = failures.entry(request.clone()).or_default();
        let earlier = *count;
        let fails = match mode {
            Mode::Forward => false,
            Mode::RejectTwice => earlier < 2,
            Mode::RejectRead(path) => request.strip_prefix("GET ") == Some(path),
            Mode::RejectAll | Mode::Disconnect => true,
        };
        *count += usize::from(fails);
        fails.then_some(earlier)
    }
}

fn rejection(method: &Method, earlier: usize) -> Response<Body> {
    let code = if earlier.is_multiple_of(2) { 429 } else { 500 };
    let response = Response::builder().status(code);
    let response = match (method, code) {
        // There are too many different reads to wait for each.
        (&Method::GET, _) => response.header(header::RETRY_AFTER, 0),
        (_, 429) => response.header(header::RETRY_AFTER, 1),
        _ => response,
    };
    let status = json!({"kind": "Status", "code": code, "message": "busy"});
    response.body(Body::from(status.to_string().into_bytes())).expect("invalid response")
}
