//! Groups of modules in `module_defaults`, such as `group/k8s`.

use super::keywords::list_of;
use crate::source::{Error, Node};
use kup_host::module_utils::{Declaration, Group};

/// Prefix of a group's name.
const PREFIX: &str = "group/";

/// Groups without built-in modules, by collection.
const FOREIGN_GROUPS: &[(&str, &[&str])] = &[
    (
        "ansible.builtin",
        &[
            "testgroup",
            "testlegacy",
            "aws",
            "acme",
            "azure",
            "cpm",
            "docker",
            "gcp",
            "os",
            "ovirt",
            "vmware",
        ],
    ),
    ("ansible.legacy", &[]),
    ("ansible.posix", &[]),
    ("community.general", &["consul", "keycloak", "proxmox"]),
];

/// Collections that have the groups of built-in modules. `ansible.builtin` also stands for groups
/// without a collection.
const COLLECTIONS: &[&str] = &["ansible.builtin", "community.kubernetes", "kubernetes.core"];

/// Returns whether a key of `module_defaults` is a group that contains the module.
pub(super) fn contains(key: &str, module: &Declaration) -> bool {
    full_name(key).is_some_and(|name| {
        let (collection, group) = name.rsplit_once('.').unwrap_or_default();
        COLLECTIONS.contains(&collection) && module.groups.iter().any(|own| own.name() == group)
    })
}

/// Returns warnings about groups in `module_defaults` that have no effect, because their collection is not
/// built in.
pub(super) fn warnings(defaults: &Node) -> Vec<Error> {
    let keys = list_of(defaults).into_iter().flat_map(|defaults| {
        defaults.as_map().unwrap_or_default().iter().map(|(key, _)| key.clone()).collect::<Vec<_>>()
    });
    let unknown = keys.filter_map(|key| {
        let name = full_name(key.as_str()?)?;
        let (collection, _) = name.rsplit_once('.')?;
        groups(collection).is_none().then(|| {
            key.span
                .error(format!("the module_defaults group {name} is unknown, and has no effect"))
        })
    });
    unknown.collect()
}

/// Rejects a group that does not exist in its collection. Groups of unknown collections are
/// accepted and have no effect.
///
/// # Errors
/// Fails if the collection is known and has no such group.
pub(super) fn check(key: &Node) -> Result<(), Error> {
    let Some(name) = key.as_str().and_then(full_name) else { return Ok(()) };
    let Some((collection, group)) = name.rsplit_once('.') else { return Ok(()) };
    if groups(collection).is_none_or(|groups| groups.contains(&group)) {
        return Ok(());
    }
    Err(key.span.error(format!(
        "Error loading module_defaults: could not resolve the module_defaults group {name}"
    )))
}

/// Returns the names of the groups in a collection, or `None` if the collection is unknown.
fn groups(collection: &str) -> Option<Vec<&'static str>> {
    let foreign = FOREIGN_GROUPS.iter().find(|(known, _)| *known == collection);
    let foreign = foreign.map(|(_, groups)| groups.to_vec());
    let own = COLLECTIONS.contains(&collection).then(|| Group::ALL.map(Group::name).to_vec());
    match (foreign, own) {
        (None, None) => None,
        (foreign, own) => Some([foreign.unwrap_or_default(), own.unwrap_or_default()].concat()),
    }
}

/// Returns the name of a group with its collection, or `None` if the key is not a group.
fn full_name(key: &str) -> Option<String> {
    let name = key.strip_prefix(PREFIX)?;
    let has_collection = name.matches('.').count() > 1;
    Some(if has_collection { name.to_owned() } else { format!("ansible.builtin.{name}") })
}

#[cfg(test)]
mod tests {
    use super::*;
    use kup_host::module_utils::{ClusterEffect, Locking, Repeat};

    #[test]
    fn group_is_found_in_each_of_its_collections() {
        let module = Declaration::new("a", Repeat::Reads, Locking::None, ClusterEffect::None);
        let k8s = module.with_groups(&[Group::K8s]);
        let contains = |key: &str| contains(key, &k8s);
        assert!(contains("group/k8s") && contains("group/kubernetes.core.k8s"));
        assert!(!contains("group/aws") && !contains("group/kubernetes.core.helm"));
        assert!(!contains("k8s") && !contains("group/community.general.k8s"));
        assert!(!super::contains("group/k8s", &module));
    }
}
