//! Retries of requests while the API server or a webhook restarts.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use http::Method;
use serde_json::Value as Json;
use tokio::sync::watch;
use tokio::time::{timeout, timeout_at};

use super::error::silent;
use super::{Api, ApiError, Connection};

/// Time during which a request is awaited and retried while the API server is unreachable or
/// unavailable: it restarts when the only control plane node is upgraded.
pub(super) const PATIENCE: Duration = Duration::from_secs(180);
/// The same for a server in a kubeconfig that has never responded: it probably does not exist.
const FIRST_PATIENCE: Duration = Duration::from_secs(15);
/// Time without a result after which the observer learns about a request.
const NOTICE: Duration = Duration::from_secs(6);
/// Minimum time for a response if the deadline has passed before the request is sent.
const LATE: Duration = Duration::from_secs(1);
/// Delay between retries, unless the server specifies one.
const PAUSE: Duration = Duration::from_secs(2);
/// Maximum number of attempts while a webhook fails, with increasing delays: about twenty seconds,
/// enough for a webhook that restarts. One that has been removed does not recover by waiting.
const TRIES_OF_WEBHOOK: u32 = 5;
/// Number of retries after 403 Forbidden from an API server that also refuses to say whether it is ready.
const TRIES_OF_REFUSED: u32 = 10;

impl Api {
    /// Sends a request until it has a lasting result, and tells the observer about delays and failures.
    pub(super) async fn patient_bytes(
        &self,
        method: Method,
        path: &str,
        body: Option<(&str, &Json)>,
    ) -> Result<Vec<u8>, ApiError> {
        let is_read = method == Method::GET;
        let last_error = watch::Sender::new(silent(NOTICE));
        let mut request = Box::pin(self.with_retries(method, path, body, &last_error));
        let Some(observer) = &self.observer else { return request.await };

        let result = if let Ok(result) = timeout(NOTICE, &mut request).await {
            result
        } else {
            observer.waiting(
                &last_error.borrow(),
                self.connection.has_responded.load(Ordering::Relaxed),
            );
            request.await
        };
        if let Err(error) = &result
            && is_read
        {
            self.note_unread(path, error);
        }
        result
    }

    pub(crate) fn note_unread(&self, path: &str, error: &ApiError) {
        // A list whose pages have expired is read again.
        if let Some(observer) = &self.observer
            && !matches!(error.code(), Some(404 | 405 | 410))
        {
            observer.unread(path.split('?').next().unwrap_or(path), error);
        }
    }

    async fn with_retries(
        &self,
        method: Method,
        path: &str,
        body: Option<(&str, &Json)>,
        last_error: &watch::Sender<ApiError>,
    ) -> Result<Vec<u8>, ApiError> {
        let began = Instant::now();
        let deadline = began + self.patience.min(self.connection.patience());
        let deadline = self.end.map_or(deadline, |end| deadline.min(end.max(began + LATE)));
        let (mut kept_by_webhook, mut was_expired) = (0, false);
        let (mut refusals, mut was_ready) = (0, false);
        loop {
            let (way, _) = self.connection.client();
            let error = match timeout_at(deadline.into(), self.bytes(&method, path, body)).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error)) => error,
                Err(_) => {
                    // Reconnect for the next request.
                    drop(self.reconnect(way));
                    return Err(silent(deadline - began));
                }
            };
            kept_by_webhook += u32::from(error.is_of_webhook());
            refusals += u32::from(error.code() == Some(403));
            let is_starting = error.code() == Some(403) && self.is_starting(refusals).await;
            let pause = match &error {
                _ if error.is_of_expiry() || error.code() == Some(403) && !is_starting => {
                    Duration::ZERO
                }
                ApiError::Status { retry_after: Some(pause), .. } => *pause,
                _ => PAUSE * kept_by_webhook.max(1),
            };
            let is_passing = match error.code() {
                // Once more when the server is ready.
                Some(403) => is_starting || !std::mem::replace(&mut was_ready, true),
                _ if error.is_of_expiry() => !std::mem::replace(&mut was_expired, true),
                _ if error.is_of_other_ca()
                    && self.connection.reconnect.is_none()
                    && self.connection.patience() == FIRST_PATIENCE =>
                {
                    false
                }
                _ if self.is_unrepeatable && error.is_uncertain() => false,
                _ => error.is_passing() && kept_by_webhook < TRIES_OF_WEBHOOK,
            };
            if !is_passing || Instant::now() + pause > deadline {
                return Err(error);
            }
            last_error.send_replace(error);
            tokio::time::sleep(pause).await;
        }
    }

    /// Returns whether the server refuses requests because it has just started: it has to load its roles
    /// first, and is not ready until then.
    async fn is_starting(&self, refusals: u32) -> bool {
        match self.ready().await {
            Ok(()) => false,
            Err(error) if error.code() == Some(403) => refusals <= TRIES_OF_REFUSED,
            Err(_) => true,
        }
    }
}

impl Connection {
    /// Returns the time during which a request may be retried.
    fn patience(&self) -> Duration {
        match self.address.is_some() && !self.has_responded.load(Ordering::Relaxed) {
            true => FIRST_PATIENCE,
            false => Duration::MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering};

    use http::{Request, Response};
    use kube::client::Body;
    use serde_json::json;

    use super::*;
    use crate::path::{ApiPath, CollectionPath, Query};
    use crate::testing::{api, refusal};

    static PODS: CollectionPath = CollectionPath::fixed("/api/v1/pods");

    #[tokio::test]
    async fn request_fails_early_when_webhook_does_not_respond() {
        let tries = Arc::new(AtomicU32::new(0));
        let counted = tries.clone();
        let api = api(move |_, _| {
            counted.fetch_add(1, Ordering::Relaxed);
            let message = "Internal error occurred: failed calling webhook \"a.b\": no endpoints";
            Some((500, json!({"message": message, "details": {"retryAfterSeconds": 1}})))
        });
        let error = api.create(&PODS, &json!({})).await.expect_err("refused");
        assert!(error.to_string().contains("failed calling webhook"), "{error}");
        assert_eq!(tries.load(Ordering::Relaxed), TRIES_OF_WEBHOOK);
    }

    #[tokio::test]
    async fn refused_request_is_repeated_while_the_server_starts() {
        let answers = |readiness: &'static [u16], granted: bool| {
            let asked = AtomicU32::new(0);
            api(move |what, _| {
                let checks = asked.load(Ordering::Relaxed) as usize;
                if what.contains("/readyz") {
                    asked.fetch_add(1, Ordering::Relaxed);
                    return Some((readiness[checks.min(readiness.len() - 1)], json!("ok")));
                }
                match granted && checks >= readiness.len() {
                    true => Some((200, json!({}))),
                    false => refusal(403, "no roles yet"),
                }
            })
        };
        let path = ApiPath::fixed("/api/v1/nodes");
        answers(&[500, 200], true).get(&path).await.expect("the server becomes ready");
        let error = answers(&[200], false).get(&path).await.expect_err("really forbidden");
        assert_eq!(error.code(), Some(403));
    }

    #[tokio::test]
    async fn request_times_out_when_server_does_not_respond() {
        let silent = || {
            let service = tower::service_fn(|_: Request<Body>| {
                std::future::pending::<Result<Response<Body>, tower::BoxError>>()
            });
            Api::new(kube::Client::new(service, "default"))
        };
        let limit = Duration::from_millis(100);
        let patient = silent().with_patience(limit);
        let bounded = silent().with_end(Instant::now() + limit);
        let late = silent().with_end(Instant::now());
        for (api, limit) in [(patient, limit), (bounded, limit.max(LATE)), (late, LATE)] {
            let began = Instant::now();
            let error = api.list(&PODS, &Query::default()).await.expect_err("no answer");
            assert!(matches!(error, ApiError::Unreachable(_)), "{error}");
            // Without its limit, the request would take `FIRST_PATIENCE`.
            assert!(began.elapsed() < limit + FIRST_PATIENCE / 2, "{:?}", began.elapsed());
        }
    }
}
