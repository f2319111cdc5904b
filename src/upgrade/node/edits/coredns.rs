//! The version of CoreDNS. kubeadm cannot convert the Corefile of a version that it does not know.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::image::Image;
use crate::kubectl::Kubectl;
use crate::releases::PHASES_SINCE;
use kup_host::module_utils::Context;
use kup_host::module_utils::process::Process;
use kup_host::version::Version;

/// Names of kubeadm's preflight checks of CoreDNS. It also runs them for one that it leaves alone.
pub(crate) const CHECKS: [&str; 2] = ["CoreDNSUnsupportedPlugins", "CoreDNSMigration"];

/// A CoreDNS that a kubeadm does not know: a later version, or another build.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Unknown {
    pub image: String,
    /// The version that this kubeadm installs.
    pub bundled: Version,
}

impl Unknown {
    pub(crate) fn new(image: &str, bundled: Version) -> Option<Self> {
        let tag = Image::new(image).tag.map(|tag| tag.trim_start_matches('v'));
        let plain =
            tag.and_then(Version::parse).filter(|version| Some(&*version.to_string()) == tag);
        plain
            .is_none_or(|version| version > bundled)
            .then(|| Self { image: image.to_owned(), bundled })
    }
}

/// Returns whether an upgrade with this kubeadm skips the cluster's CoreDNS, because it does not know it.
pub(crate) fn is_left_alone(
    context: &Context,
    kubeconfig: &str,
    kubeadm: &Path,
    target: Version,
) -> bool {
    let unknown = || {
        let image = image(&Kubectl::new(context, kubeconfig)).filter(|image| !image.is_empty())?;
        Unknown::new(&image, bundled(context, kubeadm, target)?)
    };
    target.minor >= PHASES_SINCE && unknown().is_some()
}

/// Returns the image of the cluster's CoreDNS, which is empty without one.
fn image(kubectl: &Kubectl) -> Option<String> {
    let image = "--output=jsonpath={.spec.template.spec.containers[?(@.name==\"coredns\")].image}";
    let output = kubectl.must(&["get", "deployment", "coredns", "--ignore-not-found", image], None);
    output.ok().map(|image| image.trim().to_owned())
}

/// Returns the version of CoreDNS that a kubeadm installs with a version of Kubernetes.
pub(crate) fn bundled(context: &Context, kubeadm: &Path, version: Version) -> Option<Version> {
    let version = format!("--kubernetes-version=v{version}");
    let words = ["config", "images", "list", &version];
    let output =
        Process::new(kubeadm).in_context(context).args(words).with_query_timeout().run().ok()?;
    let image = output.stdout.lines().find(|image| image.contains("/coredns"))?;
    Image::new(image.trim()).version()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_versions_and_other_builds_are_unknown() {
        let bundled = Version { major: 1, minor: 12, patch: 0 };
        let is_unknown =
            |tag: &str| Unknown::new(&format!("a:5000/coredns{tag}"), bundled).is_some();

        assert!([":v1.12.4", ":v1.11.3-eks.1", ":latest", ""].into_iter().all(is_unknown));
        assert!(![":v1.12.0", ":1.7.0", ":v1.11.3@sha256:00"].into_iter().any(is_unknown));
    }
}
