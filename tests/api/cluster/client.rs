//! Requests to the API server. They do not use kup-play's client, which is under test.

use futures::StreamExt;
use futures::stream::BoxStream;
use http::{Method, Request, header};
use http_body_util::BodyExt;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use kube::client::Body;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::runtime::{WatchStreamExt, watcher};
use serde_json::Value as Json;
use tokio::runtime::Handle;

use super::Kind;

pub(super) const APPLY: &str = "application/apply-patch+yaml";
pub(super) const JSON: &str = "application/json";
pub(super) const MERGE: &str = "application/merge-patch+json";

/// A failed request.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Error {
    /// HTTP status; None without a response.
    pub(crate) code: Option<u16>,
    pub(crate) message: String,
}

/// A client with all permissions.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) kube: kube::Client,
    pub(super) runtime: Handle,
}

impl Client {
    pub(super) fn new(kubeconfig: &str, runtime: &Handle) -> Self {
        let kube = runtime.block_on(async {
            let kubeconfig = Kubeconfig::from_yaml(kubeconfig).expect("invalid kubeconfig");
            let options = KubeConfigOptions::default();
            let config = kube::Config::from_custom_kubeconfig(kubeconfig, &options).await;
            let mut config = config.expect("cannot use the kubeconfig");
            config.proxy_url = None;
            // The proxy has to pass on the 429 of a budget.
            config.default_retry = false;
            kube::Client::try_from(config).expect("cannot create a client")
        });
        Self { kube, runtime: runtime.clone() }
    }

    /// Follows the objects of a kind that match a field selector.
    pub(super) fn watch(
        &self,
        kind: Kind,
        fields: &str,
    ) -> BoxStream<'static, watcher::Result<watcher::Event<DynamicObject>>> {
        let (group, version) = kind.0.split_once('/').unwrap_or(("", kind.0));
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind.1));
        let api = Api::all_with(self.kube.clone(), &resource);
        watcher(api, watcher::Config::default().fields(fields)).default_backoff().boxed()
    }

    pub(super) fn try_get(&self, path: &str) -> Result<Json, Error> {
        self.runtime.block_on(self.send(Method::GET, path, JSON, &Json::Null))
    }

    /// Sends a request once, and returns the object in the response; null if that has none.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        content_type: &str,
        body: &Json,
    ) -> Result<Json, Error> {
        let bytes = self.bytes(method, path, content_type, body).await?;
        Ok(serde_json::from_slice(&bytes).unwrap_or_default())
    }

    /// Sends a request once, and returns the body of the response.
    pub(super) async fn bytes(
        &self,
        method: Method,
        path: &str,
        content_type: &str,
        body: &Json,
    ) -> Result<Vec<u8>, Error> {
        let failed = |code, reason: String| Error {
            code,
            message: format!("cannot {method} {path}: {reason}"),
        };
        let body = if body.is_null() { Vec::new() } else { body.to_string().into_bytes() };
        let request = Request::builder().method(&method).uri(path);
        let request = request.header(header::CONTENT_TYPE, content_type).body(Body::from(body));

        let response = self.kube.send(request.expect("invalid request")).await;
        let (head, body) = response.map_err(|error| failed(None, error.to_string()))?.into_parts();
        let bytes = body.collect().await.map_err(|error| failed(None, error.to_string()))?;
        let bytes = bytes.to_bytes().to_vec();
        match head.status.is_success() {
            true => Ok(bytes),
            false => {
                Err(failed(Some(head.status.as_u16()), String::from_utf8_lossy(&bytes).into()))
            }
        }
    }
}
