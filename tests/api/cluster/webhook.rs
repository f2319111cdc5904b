//! An admission webhook that delays evictions, as that of KubeVirt does.

use std::io;
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::{Method, Request, Response, header};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use serde_json::{Value as Json, json};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::client::{Client, JSON};
use super::{Cluster, Kind, wait};

/// A webhook that refuses all evictions with the status 429.
#[derive(Clone)]
pub(crate) struct Webhook {
    message: &'static str,
    client: Client,
    /// For each eviction that was not a dry run, whether w1 was cordoned at that time.
    cordons: Arc<Mutex<Vec<bool>>>,
}

impl Cluster {
    /// Starts the webhook, and waits until it refuses the eviction of an app's pod.
    pub(crate) fn refuse_evictions(&self, app: &str, message: &'static str) -> Webhook {
        let read = |name| std::fs::read(self.control_plane.directory().join(name));
        let certificate = read("tls.crt").expect("cannot read the certificate");
        let tls = acceptor(&certificate, &read("tls.key").expect("cannot read the key"));
        let listener = self.runtime.block_on(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
        let listener = listener.expect("cannot bind a port");
        let address = listener.local_addr().expect("the socket is bound");

        let webhook = Webhook { message, client: self.client.clone(), cordons: Arc::default() };
        let server = webhook.clone();
        self.runtime.spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                tokio::spawn(server.clone().serve(tls.clone(), connection));
            }
        });

        self.apply(&json!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": "evictions"},
            "webhooks": [{
                "name": "evictions.example.com", "admissionReviewVersions": ["v1"],
                "sideEffects": "NoneOnDryRun", "timeoutSeconds": 30,
                "clientConfig": {"url": format!("https://{address}"), "caBundle": STANDARD.encode(certificate)},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods/eviction"]}],
            }],
        }));

        let name = self.pod(app).name;
        let path = format!("{}/eviction?dryRun=All", Kind::POD.object(&name));
        let body =
            json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}});
        wait::until("the webhook", || {
            let result = self.runtime.block_on(self.client.send(Method::POST, &path, JSON, &body));
            result.is_err_and(|error| error.message.contains(message))
        });
        webhook
    }
}

impl Webhook {
    /// Returns, for each eviction that was not a dry run, whether w1 was cordoned at that time.
    pub(crate) fn cordons(&self) -> Vec<bool> {
        self.cordons.lock().expect("not poisoned").clone()
    }

    async fn serve(self, tls: TlsAcceptor, connection: TcpStream) -> io::Result<()> {
        let connection = TokioIo::new(tls.accept(connection).await?);
        let service = service_fn(|request| self.respond(request));
        http1::Builder::new().serve_connection(connection, service).await.map_err(io::Error::other)
    }

    async fn respond(&self, request: Request<Incoming>) -> io::Result<Response<String>> {
        let body = request.into_body().collect().await.map_err(io::Error::other)?.to_bytes();
        let mut review: Json = serde_json::from_slice(&body)?;
        let request = review["request"].take();

        if request["dryRun"] != true {
            let path = Kind::NODE.object("w1");
            let node = self.client.send(Method::GET, &path, JSON, &Json::Null).await;
            let is_cordoned = node.map_err(io::Error::other)?["spec"]["unschedulable"] == true;
            self.cordons.lock().expect("not poisoned").push(is_cordoned);
        }

        let status = json!({"code": 429, "message": self.message});
        review["response"] = json!({"uid": request["uid"], "allowed": false, "status": status});
        let response = Response::builder().header(header::CONTENT_TYPE, JSON);
        response.body(review.to_string()).map_err(io::Error::other)
    }
}

fn acceptor(certificate: &[u8], key: &[u8]) -> TlsAcceptor {
    let certificate = CertificateDer::from_pem_slice(certificate).expect("invalid certificate");
    let key = PrivateKeyDer::from_pem_slice(key).expect("invalid key");
    let config =
        ServerConfig::builder().with_no_client_auth().with_single_cert(vec![certificate], key);
    TlsAcceptor::from(Arc::new(config.expect("cannot use the certificate")))
}
