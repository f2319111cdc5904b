//! Compatibility of stored objects with the previous API server.
//!
//! An API server publishes a hash of the version in which it stores each kind. Another API server
//! can read the objects if it stores them in the same version, or serves that version. It may store
//! a version that it does not serve: CustomResourceDefinitions are always stored as v1beta1.
//! Kubernetes guarantees this from one minor version to the next. Only built-in kinds matter: the versions of
//! custom resources come from their definitions, which a rollback keeps. A kind that exists in two groups (Events, Ingresses) may be stored in a
//! version of the other group.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};

use crate::kubernetes::discovery::Served;

/// Returns the kinds that are stored in a version which was not served before, as `PLURAL.GROUP`.
/// Kinds that did not exist before are ignored, because no client requests them.
pub(super) fn unreadable(before: &[Served], now: &[Served]) -> Vec<String> {
    let mut found = Vec::new();
    for kind in now {
        let Some(stored) = &kind.storage else { continue };
        let was_there =
            before.iter().any(|old| (&old.group, &old.kind) == (&kind.group, &kind.kind));
        let mut of_kind = before.iter().filter(|old| old.kind == kind.kind);
        if !was_there
            || of_kind.any(|old| old.storage.as_ref() == Some(stored) || hash(old) == *stored)
        {
            continue;
        }
        let group = if kind.group.is_empty() { "" } else { "." };
        let name = format!("{}{group}{}", kind.plural, kind.group);
        if !found.contains(&name) {
            found.push(name);
        }
    }
    found
}

/// Calculates the API server's hash: the first bytes of a SHA-256 over group, version and kind.
fn hash(kind: &Served) -> String {
    let sum = Sha256::digest(format!("{}/{}/{}", kind.group, kind.version, kind.kind));
    STANDARD.encode(sum.get(..8).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn served(group: &str, version: &str, kind: &str, storage: Option<&str>) -> Served {
        Served {
            group: group.to_owned(),
            version: version.to_owned(),
            kind: kind.to_owned(),
            plural: kind.to_lowercase() + "s",
            storage: storage.map(str::to_owned),
        }
    }

    #[test]
    fn hash_matches_apiserver() {
        // Values from API servers of 1.20 and 1.21.
        assert_eq!(hash(&served("", "v1", "Pod", None)), "xPOwRZ+Yhw8=");
        assert_eq!(hash(&served("apps", "v1", "Deployment", None)), "8aSe+NMegvE=");
    }

    #[test]
    fn kind_in_two_groups_is_readable_from_either() {
        let before =
            [served("", "v1", "Event", None), served("events.k8s.io", "v1", "Event", None)];
        let stored = hash(&before[0]);
        assert!(
            unreadable(&before, &[served("events.k8s.io", "v1", "Event", Some(&stored))])
                .is_empty()
        );
    }

    #[test]
    fn stored_version_is_readable_when_served_before() {
        let stored = hash(&served("batch", "v1", "CronJob", None));
        let now = [served("batch", "v1", "CronJob", Some(&stored))];
        let both =
            [served("batch", "v1beta1", "CronJob", None), served("batch", "v1", "CronJob", None)];
        assert!(unreadable(&both, &now).is_empty());
        assert_eq!(unreadable(&both[..1], &now), ["cronjobs.batch"]);
        assert!(unreadable(&[], &now).is_empty(), "a new kind is ignored");
    }

    #[test]
    fn unchanged_storage_version_is_readable_without_being_served() {
        let group = "apiextensions.k8s.io";
        let stored = hash(&served(group, "v1beta1", "CustomResourceDefinition", None));
        let definitions = [served(group, "v1", "CustomResourceDefinition", Some(&stored))];
        assert!(unreadable(&definitions, &definitions).is_empty());
    }
}
