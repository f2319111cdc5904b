//! Chooses the versions on the way to the one that the user wants: one minor version at a time.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use crate::kubernetes::health::Upgrade;
use crate::upgrade::plan::is_too_old;
use kup_host::version::Version;

/// Known versions of each minor version, in any order.
pub(super) type Offered = BTreeMap<u32, Vec<Version>>;

/// Versions in the cluster.
#[derive(Clone, Copy, Debug)]
pub(super) struct Installed {
    /// The lowest version of a component of the control plane.
    pub version: Version,
    /// The lowest version of a kubelet in the inventory.
    pub kubelet: Option<Version>,
}

impl Installed {
    /// Returns whether a node in the inventory still runs an older minor version.
    pub(super) fn is_interrupted(self) -> bool {
        self.kubelet.is_some_and(|kubelet| kubelet.minor < self.version.minor)
    }
}

/// The version that the user wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TargetVersion {
    Exact(Version),
    /// The newest patch version of this minor version.
    Minor(u32),
    /// The newest patch version of the minor version that the cluster runs.
    Patch,
    /// The newest patch version of the next minor version; the current version if the upgrade to it
    /// is not complete.
    NextMinor,
}

impl TargetVersion {
    /// Parses `1.34.9`, `1.34`, `patch` or `minor`; versions may begin with `v`.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        match text.to_ascii_lowercase().as_str() {
            "patch" => return Some(Self::Patch),
            "minor" => return Some(Self::NextMinor),
            _ => {}
        }
        let of_minor = || {
            let minor = text.trim_start_matches(['v', 'V']).strip_prefix("1.")?;
            minor.parse().ok().map(Self::Minor)
        };
        Version::parse(text).map(Self::Exact).or_else(of_minor)
    }

    /// Returns the version of an upgrade that an earlier part has begun, if this one means the same.
    pub(super) fn within(self, begun: Version, current: Version) -> Self {
        let minor = match self {
            Self::Exact(_) => return self,
            Self::Minor(minor) => minor,
            Self::Patch => current.minor,
            Self::NextMinor => current.minor + 1,
        };
        if minor == begun.minor { Self::Exact(begun) } else { self }
    }

    /// Returns the version of a minor upgrade whose baseline is open, if this is `minor` and the cluster has not moved on.
    pub(super) fn unfinished(self, open: &Upgrade, current: Version) -> Option<Version> {
        // After a rollback, both are the restored version.
        let is_minor = open.from.minor < open.to.minor;
        let is_next = current <= open.to && open.to.minor <= current.minor + 1;
        (self == Self::NextMinor && is_minor && is_next).then_some(open.to)
    }

    /// Returns the minor versions whose available versions decide the path.
    pub(super) fn undecided(self, installed: Installed) -> RangeInclusive<u32> {
        let current = installed.version;
        let next = current.minor + 1;
        match self {
            // Empty if the target is at most one minor version ahead.
            Self::Exact(version) => next..=version.minor.saturating_sub(1),
            Self::Minor(minor) if minor == current.minor => minor..=minor,
            Self::Minor(minor) => next..=minor,
            Self::Patch => current.minor..=current.minor,
            // Empty.
            Self::NextMinor if installed.is_interrupted() => next..=current.minor,
            Self::NextMinor => next..=next,
        }
    }

    /// Returns the versions to upgrade to, one after another.
    ///
    /// # Errors
    /// The reason why there is no such path.
    pub(super) fn path(
        self,
        installed: Installed,
        offered: &Offered,
    ) -> Result<Vec<Version>, String> {
        let current = installed.version;
        if let Self::Minor(minor) = self
            && minor < current.minor
        {
            // A number in YAML loses its last zero.
            let quotes = if minor < 10 { "; write versions in quotes" } else { "" };
            return Err(format!(
                "kube_version is 1.{minor}, but the cluster runs {current}{quotes}"
            ));
        }
        let newest = |minor: u32| {
            let found = offered.get(&minor).into_iter().flatten().max().copied();
            let installed = (minor == current.minor).then_some(current);
            found.max(installed).ok_or_else(|| {
                format!("the package repositories of the control plane have no version 1.{minor}")
            })
        };
        let mut path = self.undecided(installed).map(newest).collect::<Result<Vec<_>, _>>()?;
        match self {
            Self::Exact(version) => path.push(version),
            Self::NextMinor if installed.is_interrupted() => path.push(current),
            _ => {}
        }
        // An interrupted upgrade has left kubelets that are too old for the first step.
        let kubelet = installed.kubelet.map(|kubelet| kubelet.minor);
        if path
            .first()
            .is_some_and(|first| first.minor > current.minor && is_too_old(kubelet, *first))
        {
            path.insert(0, current);
        }
        Ok(path)
    }
}

/// Lists the versions that a user can choose.
pub(super) fn choices(current: Version, offered: &Offered) -> String {
    let newest = |minor: u32| offered.get(&minor).into_iter().flatten().max();
    let patch = newest(current.minor).filter(|version| **version > current);
    let next = newest(current.minor + 1);
    let line = |(name, version): (&str, Option<&Version>)| {
        version.map(|version| format!("\n  -e kube_version={name}   upgrades to {version}"))
    };
    let lines: String = [("patch", patch), ("minor", next)].into_iter().filter_map(line).collect();
    let other =
        "\n  -e kube_version=1.N.N   upgrades to this version, also over several minor versions";
    let none = match lines.is_empty() {
        true => "; the package repositories have no newer version",
        false => "",
    };
    format!("the cluster runs {current}{none}; choose a version:{lines}{other}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        Version::parse(text).expect("a version")
    }

    fn installed(text: &str) -> Installed {
        Installed { version: version(text), kubelet: Some(version(text)) }
    }

    fn offered() -> Offered {
        let all = ["1.33.13", "1.33.9", "1.34.10", "1.34.9", "1.35.6"].map(version);
        let mut offered = Offered::new();
        for version in all {
            offered.entry(version.minor).or_default().push(version);
        }
        offered
    }

    fn path(target: &str) -> Result<Vec<String>, String> {
        let target = TargetVersion::parse(target).expect("a version");
        let path = target.path(installed("1.33.9"), &offered())?;
        Ok(path.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn every_form_of_a_version_has_its_path() {
        assert_eq!(path("v1.34.9").expect("a path"), ["1.34.9"]);
        assert_eq!(path(" 1.34 ").expect("a path"), ["1.34.10"]);
        assert_eq!(path("V1.34").expect("a path"), ["1.34.10"]);
        assert_eq!(path("patch").expect("a path"), ["1.33.13"]);
        assert_eq!(path("1.33").expect("a path"), ["1.33.13"]);
        assert_eq!(path("Minor").expect("a path"), ["1.34.10"]);
        assert_eq!(path("1.35.2").expect("a path"), ["1.34.10", "1.35.2"]);
        assert_eq!(path("1.35").expect("a path"), ["1.34.10", "1.35.6"]);
        assert_eq!(TargetVersion::parse("latest"), None);
        assert_eq!(TargetVersion::parse(""), None);
    }

    #[test]
    fn missing_versions_are_reported() {
        assert!(path("1.37.1").expect_err("1.36 is missing").contains("no version 1.36"));
        let older = path("1.3").expect_err("1.3 is older");
        assert!(older.contains("runs 1.33.9; write versions in quotes"), "{older}");
    }

    #[test]
    fn exact_next_version_needs_no_repository() {
        let needs = |text: &str| {
            let target = TargetVersion::parse(text).expect("a version");
            target.undecided(installed("1.33.9")).collect::<Vec<_>>()
        };
        assert_eq!(needs("1.34.9"), [0; 0]);
        assert_eq!(needs("1.33.13"), [0; 0]);
        assert_eq!(needs("1.30.1"), [0; 0]);
        assert_eq!(needs("1.36.1"), [34, 35]);
    }

    #[test]
    fn interrupted_upgrade_is_completed_before_the_next_minor_version() {
        let interrupted = Installed { kubelet: Some(version("1.33.9")), ..installed("1.34.9") };
        assert!(TargetVersion::NextMinor.undecided(interrupted).is_empty());
        let path = TargetVersion::NextMinor.path(interrupted, &Offered::new()).expect("a path");
        assert_eq!(path, [version("1.34.9")]);
    }

    #[test]
    fn minor_means_the_version_of_an_open_minor_upgrade() {
        let unfinished = |target: TargetVersion, [from, to, current]: [&str; 3]| {
            let opened = jiff::Timestamp::UNIX_EPOCH;
            let open = Upgrade {
                from: version(from),
                to: version(to),
                opened,
                closed: None,
                fleet: None,
                followed: BTreeMap::new(),
            };
            target.unfinished(&open, version(current))
        };
        let minor = |versions| unfinished(TargetVersion::NextMinor, versions);

        for current in ["1.32.3", "1.33.4"] {
            assert_eq!(minor(["1.32.3", "1.33.4", current]), Some(version("1.33.4")));
        }
        assert_eq!(minor(["1.32.3", "1.32.3", "1.32.3"]), None, "rolled back");
        assert_eq!(minor(["1.33.2", "1.33.4", "1.33.4"]), None, "a patch");
        assert_eq!(minor(["1.32.3", "1.33.4", "1.33.9"]), None, "upgraded by hand since");
        assert_eq!(unfinished(TargetVersion::Minor(34), ["1.32.3", "1.33.4", "1.33.4"]), None);
    }

    #[test]
    fn too_old_kubelets_are_upgraded_before_the_control_plane() {
        let interrupted = Installed { kubelet: Some(version("1.31.2")), ..installed("1.34.9") };
        let target = TargetVersion::Exact(version("1.35.6"));
        let path = target.path(interrupted, &Offered::new()).expect("a path");
        assert_eq!(path, [version("1.34.9"), version("1.35.6")]);
        let accepted = Installed { kubelet: Some(version("1.32.0")), ..interrupted };
        let path = target.path(accepted, &Offered::new()).expect("a path");
        assert_eq!(path, [version("1.35.6")]);
    }

    #[test]
    fn choices_name_the_newest_versions() {
        let text = choices(version("1.33.9"), &offered());
        assert!(text.contains("kube_version=patch   upgrades to 1.33.13\n"), "{text}");
        assert!(text.contains("kube_version=minor   upgrades to 1.34.10\n"), "{text}");
        let text = choices(version("1.35.6"), &offered());
        assert!(text.contains("no newer version"), "{text}");
    }
}
