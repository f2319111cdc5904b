//! Removed API versions in Helm releases, whose manifests the next `helm upgrade` compares with.

use std::collections::BTreeSet;

use serde_json::Value as Json;

use super::manifests::documents;
use crate::kubernetes::helm;
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::text;
use crate::upgrade::precheck::releases::apis::{self, Removal};

/// Label selector for the Secrets of deployed releases.
pub(crate) const SELECTOR: &str = "owner=helm,status=deployed";

/// A release and the removed API versions in its manifest.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Release {
    /// `namespace/name`.
    pub name: String,
    pub used: Vec<&'static Removal>,
}

/// Reads a release from the Secret in which Helm stores it. Errors do not quote its contents.
pub(crate) fn release(secret: &Json) -> Result<Release, String> {
    let name = format!(
        "{}/{}",
        text(secret, "/metadata/namespace"),
        text(secret, "/metadata/labels/name")
    );
    let release = helm::decode(secret)?;
    let used = removed_in(text(&release, "/manifest"));
    Ok(Release { name, used })
}

/// Returns the removed API versions in a manifest with several documents.
fn removed_in(manifest: &str) -> Vec<&'static Removal> {
    let mut found: Vec<&'static Removal> = Vec::new();
    for document in documents(manifest) {
        if let Some(removal) = apis::find(document.api_version, document.kind)
            && !found.contains(&removal)
        {
            found.push(removal);
        }
    }
    found
}

pub(super) fn check(from: u32, to: u32, releases: &[Release]) -> Vec<Finding> {
    let findings = releases.iter().filter_map(|release| {
        let gone = release.used.iter().filter(|one| from < one.minor && one.minor <= to);
        let gone: BTreeSet<_> =
            gone.map(|removal| format!("{} in {}", removal.kind, removal.api_version)).collect();
        if gone.is_empty() {
            return None;
        }
        let evidence = format!(
            "the manifest of the release contains {}, which the target no longer serves",
            few(gone)
        );
        Some(Finding::error(Id::RemovedApiHelm, &release.name, evidence).fix(
            "upgrade the release to a chart without them now, or run helm mapkubeapis: otherwise \
             every helm upgrade and uninstall fails after the upgrade",
        ))
    });
    findings.collect()
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;
    use crate::upgrade::precheck::testing::ids;
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use serde_json::json;

    const MANIFEST: &str = "---\n# Source: shop/templates/ingress.yaml\napiVersion: networking.k8s.io/v1beta1\nkind: Ingress\nmetadata:\n  name: web\n---\napiVersion: \"policy/v1beta1\"\nkind: PodDisruptionBudget # old\n---\napiVersion: apps/v1\nkind: Deployment\n";

    /// Returns a Secret in Helm's format.
    fn secret(manifest: &str) -> Json {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let release = json!({"name": "shop", "manifest": manifest}).to_string();
        encoder.write_all(release.as_bytes()).expect("packed");
        let inner = STANDARD.encode(encoder.finish().expect("packed"));
        json!({
            "metadata": {"namespace": "shop", "labels": {"name": "shop", "owner": "helm"}},
            "type": "helm.sh/release.v1",
            "data": {"release": STANDARD.encode(inner)},
        })
    }

    #[test]
    fn removed_apis_are_found_in_release() {
        let release = release(&secret(MANIFEST)).expect("a release");
        assert_eq!(release.used.len(), 2);
        let releases = [release];
        assert_eq!(check(20, 21, &releases), []);
        let found = check(21, 22, &releases);
        assert!(ids(&found) == [Id::RemovedApiHelm] && found[0].stops());
        assert_eq!(check(22, 23, &releases), [], "the release was broken before");
        assert!(
            check(24, 25, &releases)[0].evidence.contains("PodDisruptionBudget in policy/v1beta1")
        );
    }

    #[test]
    fn invalid_release_is_reported_without_its_contents() {
        let mut broken = secret(MANIFEST);
        broken["data"]["release"] = json!(STANDARD.encode("c2VjcmV0"));
        assert_eq!(release(&broken), Err("Helm release shop/shop: invalid JSON".to_owned()));
    }
}
