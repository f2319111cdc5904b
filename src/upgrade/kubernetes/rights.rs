//! The rights of the client's own account.

use serde_json::json;

use super::{Api, ApiPath};

static REVIEWS: ApiPath = ApiPath::fixed("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews");

/// Returns true if the API server says that the account must not create a Lease in kube-system, as the cluster lock is.
pub async fn is_lock_forbidden(api: &Api) -> bool {
    let attributes = json!({
        "verb": "create", "group": "coordination.k8s.io", "resource": "leases", "namespace": "kube-system",
    });
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1",
        "kind": "SelfSubjectAccessReview",
        "spec": {"resourceAttributes": attributes},
    });
    api.post(&REVIEWS, &review).await.is_ok_and(|answer| answer["status"]["allowed"] == false)
}
