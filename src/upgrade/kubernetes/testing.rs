//! A fake API server for unit tests.

use std::sync::Arc;

use http::{Request, Response};
use http_body_util::BodyExt;
use kube::client::Body;
use serde_json::{Value as Json, json};

use super::Api;

/// Status code and body of a response; None closes the connection.
pub type Answer = Option<(u16, Json)>;

/// Returns an API client whose requests are answered by a function of `METHOD PATH?QUERY` and the
/// body.
pub fn api(answer: impl Fn(&str, Json) -> Answer + Send + Sync + 'static) -> Api {
    Api::new(client(answer))
}

/// Returns the underlying client.
pub fn client(answer: impl Fn(&str, Json) -> Answer + Send + Sync + 'static) -> kube::Client {
    let answer = Arc::new(answer);
    let service = tower::service_fn(move |request: Request<Body>| {
        let answer = answer.clone();
        async move {
            let what = format!("{} {}", request.method(), request.uri());
            let sent = request.into_body().collect().await?.to_bytes();
            let sent = serde_json::from_slice(&sent).unwrap_or_default();
            let Some((code, object)) = answer(&what, sent) else {
                return Err(tower::BoxError::from("connection refused"));
            };
            Ok(Response::builder()
                .status(code)
                .body(Body::from(object.to_string().into_bytes()))?)
        }
    });
    kube::Client::new(service, "default")
}

/// Returns an error response in the format of the API server.
pub fn refusal(code: u16, message: &str) -> Answer {
    Some((code, json!({"kind": "Status", "code": code, "message": message})))
}

/// Returns a list response.
pub fn list(items: &[Json]) -> Answer {
    Some((200, json!({"metadata": {"resourceVersion": "1"}, "items": items})))
}
