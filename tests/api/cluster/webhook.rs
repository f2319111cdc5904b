//! Admission webhooks for evictions and for new pods.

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
use super::{Cluster, Kind, Pod, wait};

/// A webhook that refuses all evictions with the status 429.
#[derive(Clone, Default)]
pub(crate) struct Webhook {
    /// For each eviction that was not a dry run, whether w1 was cordoned at that time.
    cordons: Arc<Mutex<Vec<bool>>>,
}

#[derive(Clone)]
enum Behaviour {
    /// It refuses with this message.
    Refuses(&'static str, Webhook),
    /// It admits everything while this app has a ready pod, and does not answer otherwise.
    ServedBy(&'static str),
}

#[derive(Clone)]
struct Server {
    client: Client,
    behaviour: Behaviour,
}

impl Cluster {
    /// Lets an app with a Service be a webhook for new pods, except those of some apps.
    pub(crate) fn admit_pods_through(&self, app: &'static str, exempt: &[&str]) {
        let service = self.get(Kind("v1", "Service"), app);
        let address = service["spec"]["clusterIP"].as_str().and_then(|text| text.parse().ok());
        let (port, authority) =
            self.start_webhook(address.expect("an address"), Behaviour::ServedBy(app));
        let ports = json!({"spec": {"ports": [{"port": port, "targetPort": 80}]}});
        self.patch(Kind("v1", "Service"), app, ports);

        // The list must not be empty.
        let exempt = [exempt, &["nothing"]].concat();
        self.apply(&json!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": app},
            "webhooks": [{
                "name": "pods.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
                "clientConfig": {"service": {"namespace": "default", "name": app, "port": port}, "caBundle": authority},
                "objectSelector": {"matchExpressions": [{"key": "app", "operator": "NotIn", "values": exempt}]},
                "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
            }],
        }));
    }

    /// Starts a server, and returns its port and its `caBundle`.
    fn start_webhook(&self, address: Ipv4Addr, behaviour: Behaviour) -> (u16, String) {
        let read = |name| std::fs::read(self.control_plane.directory().join(name));
        let certificate = read("tls.crt").expect("cannot read the certificate");
        let tls = acceptor(&certificate, &read("tls.key").expect("cannot read the key"));
        let listener = self.runtime.block_on(TcpListener::bind((address, 0)));
        let listener = listener.expect("cannot bind a port");
        let port = listener.local_addr().expect("the socket is bound").port();

        let server = Server { client: self.client.clone(), behaviour };
        self.runtime.spawn(async move {
            while let Ok((connection, _)) = listener.accept().await {
                tokio::spawn(server.clone().serve(tls.clone(), connection));
            }
        });
        (port, STANDARD.encode(certificate))
    }

    /// Starts a webhook like that of KubeVirt, and waits until it refuses the eviction of an app's pod.
    pub(crate) fn refuse_evictions(&self, app: &str, message: &'static str) -> Webhook {
        let webhook = Webhook::default();
        let (port, authority) =
            self.start_webhook(Ipv4Addr::LOCALHOST, Behaviour::Refuses(message, webhook.clone()));
        self.apply(&json!({
            "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
            "metadata": {"name": "evictions"},
            "webhooks": [{
                "name": "evictions.example.com", "admissionReviewVersions": ["v1"],
                "sideEffects": "NoneOnDryRun", "timeoutSeconds": 30,
                "clientConfig": {"url": format!("https://127.0.0.1:{port}"), "caBundle": authority},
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
}

impl Server {
    async fn get(&self, path: &str) -> io::Result<Json> {
        self.client.send(Method::GET, path, JSON, &Json::Null).await.map_err(io::Error::other)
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

        review["response"] = match &self.behaviour {
            Behaviour::Refuses(message, webhook) => {
                if request["dryRun"] != true {
                    let is_cordoned =
                        self.get(&Kind::NODE.object("w1")).await?["spec"]["unschedulable"] == true;
                    webhook.cordons.lock().expect("not poisoned").push(is_cordoned);
                }
                json!({"uid": request["uid"], "allowed": false, "status": {"code": 429, "message": message}})
            }
            Behaviour::ServedBy(app) => {
                let pods = self.get(&format!("/api/v1/pods?labelSelector=app%3D{app}")).await?;
                let mut pods = pods["items"].as_array().into_iter().flatten();
                if !pods.any(|pod| Pod::new(pod.clone()).is_available()) {
                    return Err(io::ErrorKind::ConnectionRefused.into());
                }
                json!({"uid": request["uid"], "allowed": true})
            }
        };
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
