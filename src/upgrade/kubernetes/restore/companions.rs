//! Objects that the patterns do not select, but without which a selected one does not work.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::programs::list;
use super::saved_object::SavedObject;
use super::{full_name, text};

/// Returns the names of the selected objects' namespaces.
pub(super) fn namespaces(taken: &[SavedObject]) -> BTreeSet<String> {
    let own = taken.iter().map(|one| text(&one.object, "/metadata/namespace"));
    own.filter(|name| !name.is_empty()).map(|name| format!("_cluster/namespaces/{name}")).collect()
}

/// Returns the names of the bindings of the selected ServiceAccounts among other objects, and of their roles. Each cluster has its own
/// defaults.
pub(super) fn rights(taken: &[SavedObject], others: &[SavedObject]) -> BTreeSet<String> {
    let accounts = taken.iter().filter(|one| text(&one.object, "/kind") == "ServiceAccount");
    let accounts: BTreeSet<_> = accounts.map(|one| full_name(&one.object)).collect();
    let is_account = |subject: &Json| {
        let name = format!("{}/{}", text(subject, "/namespace"), text(subject, "/name"));
        text(subject, "/kind") == "ServiceAccount" && accounts.contains(&name)
    };

    let own: Vec<_> = others.iter().filter(|one| !is_default(&one.object)).collect();
    let bindings = own.iter().copied().chain(taken).filter(|one| {
        matches!(text(&one.object, "/kind"), "RoleBinding" | "ClusterRoleBinding")
            && list(&one.object, "subjects").any(is_account)
    });
    let needed: BTreeSet<_> =
        bindings.flat_map(|one| [one.name.clone(), role(&one.object)]).collect();
    own.iter().map(|one| one.name.clone()).filter(|name| needed.contains(name)).collect()
}

fn is_default(object: &Json) -> bool {
    let name = text(object, "/metadata/name");
    !text(object, "/metadata/labels/kubernetes.io~1bootstrapping").is_empty()
        || name.starts_with("system:")
        || name.starts_with("kubeadm:")
}

/// Returns the name of a binding's role in an export.
fn role(binding: &Json) -> String {
    let name = text(binding, "/roleRef/name");
    match text(binding, "/roleRef/kind") {
        "Role" => {
            format!(
                "{}/roles.rbac.authorization.k8s.io/{name}",
                text(binding, "/metadata/namespace")
            )
        }
        _ => format!("_cluster/clusterroles.rbac.authorization.k8s.io/{name}"),
    }
}
