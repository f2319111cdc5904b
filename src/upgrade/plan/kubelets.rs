//! The versions that kubelets get in an upgrade over several minor versions.

use schemars::JsonSchema;
use serde::Deserialize;

use super::kubeadm_skew;
use kup_host::version::Version;

/// Steps of an upgrade over several minor versions that upgrade the kubelets, for which nodes are drained.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kubelets {
    /// Every step.
    #[default]
    Every,
    /// The last one, and those before it without which the kubelets would be too old for kubeadm.
    Last,
}

impl Kubelets {
    /// Returns the versions of the path to which the kubelets are upgraded. `kubelet` is the oldest one.
    pub(crate) fn versions(self, path: &[Version], kubelet: Option<Version>) -> Vec<Version> {
        let mut oldest = kubelet.map(|kubelet| kubelet.minor);
        let mut chosen = Vec::new();
        for (index, version) in path.iter().enumerate() {
            let is_needed = match path.get(index + 1) {
                Some(next) => is_too_old(oldest, *next),
                None => true,
            };
            if self == Self::Every || is_needed {
                chosen.push(*version);
                oldest = Some(version.minor);
            }
        }
        chosen
    }
}

/// Returns whether kubeadm refuses to upgrade a cluster with kubelets of this minor version to the target.
pub(crate) fn is_too_old(kubelet: Option<u32>, target: Version) -> bool {
    kubelet.is_some_and(|minor| minor + kubeadm_skew(target.minor) < target.minor)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        Version::parse(text).expect("a version")
    }

    #[test]
    fn kubelets_are_upgraded_once_as_far_as_kubeadm_accepts_them() {
        let versions = |kubelets: Kubelets, from: u32, to: u32| {
            let path: Vec<_> =
                (from + 1..=to).map(|minor| version(&format!("1.{minor}.1"))).collect();
            let chosen = kubelets.versions(&path, Some(version(&format!("1.{from}.1"))));
            chosen.iter().map(|version| version.minor).collect::<Vec<_>>()
        };
        assert_eq!(versions(Kubelets::Every, 33, 36), [34, 35, 36]);
        assert_eq!(versions(Kubelets::Last, 33, 36), [36]);
        assert_eq!(versions(Kubelets::Last, 33, 37), [36, 37]);
        assert_eq!(versions(Kubelets::Last, 30, 37), [33, 36, 37]);
        // kubeadm accepts only kubelets of the previous minor version before 1.29.
        assert_eq!(versions(Kubelets::Last, 26, 31), [27, 30, 31]);
    }
}
