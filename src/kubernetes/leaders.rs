//! Whether the controller manager and the scheduler have a leader.
//!
//! After a restart, they are ready at once, but work only when the Lease of their predecessor has expired.

use super::lease::{Heartbeat, Observer};
use super::{Api, ObjectPath};

static LEASES: [(&str, ObjectPath); 2] = [
    (
        "the controller manager",
        ObjectPath::fixed(
            "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager",
        ),
    ),
    (
        "the scheduler",
        ObjectPath::fixed(
            "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler",
        ),
    ),
];

/// Observes the Leases of both components.
#[derive(Debug, Default)]
pub struct Leaders([Observer; 2]);

impl Leaders {
    /// Returns the components that have not renewed their Lease since the first call. A component
    /// without a Lease elects no leader, and one whose Lease cannot be read is left out.
    pub async fn missing(&mut self, api: &Api) -> Vec<&'static str> {
        let mut missing = Vec::new();
        for ((name, path), observer) in LEASES.iter().zip(&mut self.0) {
            if let Ok(Some(lease)) = api.get_opt(path).await
                && observer.observe(&lease, std::time::Instant::now()) != Heartbeat::Renewed
            {
                missing.push(*name);
            }
        }
        missing
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use serde_json::json;

    use super::*;
    use crate::testing::{api, refusal};

    #[tokio::test]
    async fn component_is_missing_until_it_renews_its_lease() {
        let renewals = AtomicU32::new(0);
        let api = api(move |request, _| {
            let is_working = request.contains("kube-scheduler");
            let time = if is_working { renewals.fetch_add(1, Ordering::Relaxed) } else { 0 };
            Some((200, json!({"spec": {"renewTime": time.to_string()}})))
        });
        let mut leaders = Leaders::default();
        assert_eq!(leaders.missing(&api).await, ["the controller manager", "the scheduler"]);
        assert_eq!(leaders.missing(&api).await, ["the controller manager"]);
    }

    #[tokio::test]
    async fn component_without_readable_lease_is_not_missing() {
        for code in [403, 404] {
            let api = api(move |request, _| match request.contains("/readyz") {
                true => Some((200, json!("ok"))),
                false => refusal(code, "no"),
            });
            assert!(Leaders::default().missing(&api).await.is_empty());
        }
    }
}
