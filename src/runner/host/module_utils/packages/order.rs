//! An installation as a package manager gets it, and the changes that it must not cause.

use super::{Package, PlannedChange};
use crate::module_utils::{Failure, hinted};
use crate::version::Version;

/// Packages to download or to install.
#[derive(Debug, Default)]
pub struct Order<'a> {
    pub packages: &'a [Package],
    /// Packages that are held now.
    pub held: &'a [String],
    /// Packages to hold after a success, in addition to those that are held now.
    pub hold: &'a [String],
    /// Installed packages that these replace under other names.
    pub replaced: &'a [String],
    /// The kubelet's package, if it has to stay as it is and the others may depend on its version.
    pub kubelet: Option<&'a str>,
    /// Install older versions than the installed ones. Otherwise, that is a failure.
    pub allow_downgrade: bool,
    /// Seconds to wait while another process uses the package manager.
    pub lock_timeout: u64,
}

impl Order<'_> {
    /// Fails if the kubelet's package is among these changed ones, although it has to stay.
    pub(super) fn check_kubelet<'a>(
        &self,
        mut changed: impl Iterator<Item = &'a String>,
    ) -> Result<(), Failure> {
        let Some(kubelet) = changed.find(|name| Some(name.as_str()) == self.kubelet) else {
            return Ok(());
        };
        Err(hinted!(
            "cannot install {}: that would replace the kubelet's package {kubelet} before the node is drained", self.names();
            hint: "install the packages with your own tasks: kup-play init --only kubeadm/packages.yml"
        ))
    }

    /// Fails if a replacement would remove other packages than those that it replaces. A package with the previous minor
    /// version in its name, such as `cri-tools1.33`, goes with them.
    pub(super) fn check_removals(&self, planned: &[PlannedChange]) -> Result<(), Failure> {
        let previous = self.packages.iter().filter_map(|package| package.installed.as_deref());
        let minors: Vec<_> = previous
            .filter_map(Version::parse)
            .map(|version| format!("1.{}", version.minor))
            .collect();
        let is_expected = |name: &String| {
            self.replaced.contains(name) || minors.iter().any(|minor| name.contains(minor))
        };

        let removed =
            planned.iter().filter(|change| change.to.is_none()).map(|change| &change.name);
        let others: Vec<_> = removed.filter(|name| !is_expected(name)).cloned().collect();
        if self.replaced.is_empty() || others.is_empty() {
            return Ok(());
        }
        Err(hinted!(
            "cannot install {}: that would also remove {}", self.names(), others.join(", ");
            hint: "remove or replace those packages first"
        ))
    }

    fn names(&self) -> String {
        self.packages.iter().map(|package| package.name.as_str()).collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replacement_removes_only_packages_of_the_previous_version() {
        let packages = [Package {
            name: "kubernetes1.34-kubeadm".to_owned(),
            version: "1.34.9-1".to_owned(),
            installed: Some("1.33.4-1".to_owned()),
            file: None,
        }];
        let replaced = ["kubeadm".to_owned()];
        let order = Order { packages: &packages, replaced: &replaced, ..Order::default() };
        let removal = |name: &str| PlannedChange { name: name.to_owned(), from: None, to: None };

        assert_eq!(order.check_removals(&["kubeadm", "cri-tools1.33"].map(removal)), Ok(()));
        let failure = order.check_removals(&["kubeadm", "backup-agent"].map(removal));
        assert!(failure.expect_err("a refusal").msg.contains("would also remove backup-agent"));
    }
}
