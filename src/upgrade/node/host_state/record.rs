//! The state of a host, current or saved.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::layout::Root;
use crate::pki::Certificate;
use crate::{kubelet, static_pod};
use kup_host::format::Format;
use kup_host::module_utils::packages::{self, KUBERNETES, Names, names};
use kup_host::module_utils::{Context, Failure, commands, programs};
use kup_host::version::Version;

/// Current versions of a host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Now {
    /// Versions of the packages by their programs, as the package manager reports them.
    pub packages: BTreeMap<String, String>,
    /// Packages that have other names than their programs.
    #[serde(skip_serializing_if = "Names::is_empty")]
    pub package_names: Names,
    pub held: Vec<String>,
    /// Version without a leading `v`, such as `1.31.2`.
    pub kubeadm: Option<String>,
    pub kubelet: Option<String>,
    /// Image tags in the manifests of static pods, including stopped ones.
    pub components: BTreeMap<String, String>,
    /// Components whose manifests are where `static_pods` moves them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stopped: Vec<String>,
    /// SHA-256 of the snapshot of etcd, if its restore has stopped them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restoring: Option<String>,
}

/// The versions on a host that the plan of an upgrade depends on.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Versions {
    pub now: Now,
    /// Versions of the saved states.
    pub saved: Vec<String>,
    /// Target of a run of kubeadm whose checks were not completed.
    pub interrupted: Option<String>,
}

/// Format version of a record.
pub(super) const FORMAT: Format = Format(1);

/// Record of a saved state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Record {
    pub format: Format,
    /// Time at which it was saved, in RFC 3339 format.
    pub at: String,
    /// Version of the kubelet and all other components. The kubelet of a control plane can be older, if an upgrade over
    /// several minor versions upgrades it last, or newer, if its package was updated before the upgrade.
    pub version: String,
    /// SHA-256 over all files, their modes and owners.
    pub digest: String,
    #[serde(flatten)]
    pub host: Now,
    /// Certificates among the files; empty in states saved by older versions of kup-play.
    pub certificates: Vec<Certificate>,
    /// Directory of the saved state.
    pub path: String,
    /// Locations of its backups as `USER@MACHINE:DIRECTORY`, the latest last. They are stored in a file of their own.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub backups: Vec<String>,
}

impl Now {
    pub fn read(context: &Context) -> Result<Self, Failure> {
        let version = |version: Option<Version>| version.map(|version| version.to_string());
        Ok(Self {
            kubeadm: version(kubeadm_version(context)),
            kubelet: version(kubelet::version(context).ok().flatten()),
            components: static_pod::tags(Root::HOST),
            stopped: static_pod::stopped(Root::HOST),
            restoring: static_pod::restore_mark::snapshot(Root::HOST)?,
            ..packages(context)?
        })
    }

    /// Returns the context in which these versions have the names that their packages had.
    pub(crate) fn choose_names(&self, context: &Context) -> Context {
        names::choose(context, Some(&names::complete(&self.package_names)))
    }

    /// Returns the version that all components have in common, or `None` during an upgrade. Ignores
    /// etcd, which has its own versions.
    pub fn whole(&self) -> Option<Version> {
        let kubelet = Version::parse(self.kubelet.as_deref()?)?;
        let same = |text: &str| Version::parse(text).is_none_or(|version| version == kubelet);
        let components = self.components.iter().filter(|(name, _)| name.as_str() != "etcd");
        let whole = self.kubeadm.as_deref().is_none_or(same)
            && components.into_iter().all(|(_, tag)| same(tag));
        (whole && self.stopped.is_empty()).then_some(kubelet)
    }

    /// Returns whether the host was upgraded to the version, except for its kubelet: an upgrade over several minor versions
    /// upgrades the kubelets last.
    pub(super) fn has_older_kubelet(&self, version: Version) -> bool {
        let parse = |text: &Option<String>| text.as_deref().and_then(Version::parse);
        let mut components = self.components.iter().filter(|(name, _)| name.as_str() != "etcd");
        self.stopped.is_empty()
            && parse(&self.kubelet).is_some_and(|kubelet| kubelet < version)
            && parse(&self.kubeadm).is_none_or(|kubeadm| kubeadm <= version)
            && components.all(|(_, tag)| Version::parse(tag).is_none_or(|tag| tag == version))
    }

    /// Returns whether this is a control plane node of the version whose kubelet is newer. An upgrade never leaves that
    /// state, but an update of packages that were not held does.
    pub(super) fn has_newer_kubelet(&self, version: Version) -> bool {
        let components = self.components.iter().filter(|(name, _)| name.as_str() != "etcd");
        let tags: Vec<_> = components.map(|(_, tag)| Version::parse(tag)).collect();
        let kubelet = self.kubelet.as_deref().and_then(Version::parse);

        self.stopped.is_empty()
            && kubelet > Some(version)
            && !tags.is_empty()
            && tags.iter().all(|tag| *tag == Some(version))
    }

    /// Returns the version under which a host with mixed versions is saved if it has no earlier
    /// state: that of its newest component, or of a worker's kubelet. A rollback to an older version
    /// then finds no state, instead of restoring the mixture.
    pub(super) fn as_found(&self) -> Option<Version> {
        let components = self.components.iter().filter(|(name, _)| name.as_str() != "etcd");
        let newest = components.filter_map(|(_, tag)| Version::parse(tag)).max();
        let kubelet = self.kubelet.as_deref().and_then(Version::parse);
        newest.or(kubelet).filter(|_| self.stopped.is_empty())
    }

    /// Returns the newest version of kubeadm and the components.
    fn reached(&self) -> Option<Version> {
        let components = self.components.iter().filter(|(name, _)| name.as_str() != "etcd");
        let versions = components.map(|(_, tag)| tag).chain(&self.kubeadm).chain(&self.kubelet);
        versions.filter_map(|text| Version::parse(text)).max()
    }
}

impl Record {
    /// Returns the version of the kubelet, which is that of the package repositories.
    pub(super) fn kubelet(&self) -> Option<Version> {
        Version::parse(self.host.kubelet.as_ref().unwrap_or(&self.version))
    }

    /// Returns whether the state was saved while the host ran the kubelet that it runs now.
    fn has_kubelet_of(&self, now: &Now) -> bool {
        let kubelet = self.host.kubelet.as_ref().unwrap_or(&self.version);
        now.kubelet.as_ref() == Some(kubelet)
    }
}

/// Returns the latest state before the kubelet of the host was last upgraded: a rollback returns to it.
pub(super) fn start<'a>(saved: &'a [Record], now: &Now) -> Option<&'a Record> {
    saved.iter().rev().find(|record| now.kubelet.as_deref() == Some(record.version.as_str()))
}

/// Returns the state of the version that an interrupted upgrade of the host leaves.
pub(super) fn left<'a>(saved: &'a [Record], now: &Now) -> Option<&'a Record> {
    let version = |record: &&Record| Version::parse(&record.version);
    let reached = now.reached();
    let older =
        saved.iter().filter(|record| record.has_kubelet_of(now) && version(record) < reached);
    older.max_by_key(version).or_else(|| start(saved, now))
}

fn packages(context: &Context) -> Result<Now, Failure> {
    let Some(manager) = packages::of_kubelet(context) else { return Ok(Now::default()) };
    let names = KUBERNETES.map(str::to_owned);
    Ok(Now {
        packages: manager.installed(context, &names)?,
        package_names: manager.names(context)?,
        held: manager.held(context, &names)?,
        ..Now::default()
    })
}

/// Returns the version of kubeadm, or `None` if it is not installed or does not report it.
fn kubeadm_version(context: &Context) -> Option<Version> {
    programs::version(context, "kubeadm", &commands::find(context, "kubeadm")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn now(kubeadm: &str, kubelet: &str, apiserver: &str) -> Now {
        Now {
            kubeadm: Some(kubeadm.to_owned()),
            kubelet: Some(kubelet.to_owned()),
            components: BTreeMap::from([
                ("kube-apiserver".to_owned(), apiserver.to_owned()),
                ("etcd".to_owned(), "3.4.13-0".to_owned()),
            ]),
            ..Now::default()
        }
    }

    #[test]
    fn common_version_requires_equal_versions() {
        let whole = now("1.20.2", "1.20.2", "v1.20.2").whole();
        assert_eq!(whole.map(|version| version.to_string()).as_deref(), Some("1.20.2"));
        assert_eq!(now("1.21.2", "1.20.2", "v1.20.2").whole(), None);
        assert_eq!(now("1.21.2", "1.20.2", "v1.21.2").whole(), None);
    }

    #[test]
    fn older_kubelet_is_recognised_between_two_steps() {
        let version = |text: &str| Version::parse(text).expect("a version");
        let between = now("1.34.3", "1.33.4", "v1.34.3");
        assert!(between.has_older_kubelet(version("1.34.3")));
        assert!(!between.has_older_kubelet(version("1.35.6")));
        let worker = Now { components: BTreeMap::new(), ..between.clone() };
        assert!(worker.has_older_kubelet(version("1.34.3")));
        assert!(!now("1.35.6", "1.33.4", "v1.34.3").has_older_kubelet(version("1.34.3")), "begun");
        assert!(!now("1.34.3", "1.34.3", "v1.34.3").has_older_kubelet(version("1.34.3")));
    }

    #[test]
    fn newer_kubelet_is_recognised_before_the_upgrade() {
        let current = Version::parse("1.32.3").expect("a version");
        assert!(now("1.33.4", "1.33.4", "v1.32.3").has_newer_kubelet(current));
        assert!(now("1.32.3", "1.33.4", "v1.32.3").has_newer_kubelet(current));
        assert!(!now("1.33.4", "1.32.3", "v1.32.3").has_newer_kubelet(current));
        assert!(!now("1.33.4", "1.33.4", "v1.33.4").has_newer_kubelet(current));
    }

    #[test]
    fn interrupted_step_leaves_the_version_before_it() {
        let record = |version: &str, kubelet: &str| Record {
            version: version.to_owned(),
            host: Now { kubelet: Some(kubelet.to_owned()), ..Now::default() },
            ..Record::default()
        };
        let saved =
            [record("1.33.4", "1.33.4"), record("1.34.3", "1.33.4"), record("1.35.6", "1.33.4")];
        let left = |now: &Now| left(&saved, now).map(|record| record.version.clone());
        assert_eq!(left(&now("1.34.3", "1.33.4", "v1.33.4")).as_deref(), Some("1.33.4"));
        assert_eq!(left(&now("1.35.6", "1.33.4", "v1.35.6")).as_deref(), Some("1.34.3"));
        assert_eq!(left(&now("1.36.3", "1.33.4", "v1.35.6")).as_deref(), Some("1.35.6"));
        let start = start(&saved, &now("1.36.3", "1.33.4", "v1.35.6"));
        assert_eq!(start.map(|record| record.version.as_str()), Some("1.33.4"));
        assert_eq!(left(&now("1.33.1", "1.32.0", "v1.33.1")), None);
    }

    #[test]
    fn record_round_trips() {
        let record = Record {
            at: "2024-01-01T00:00:00Z".to_owned(),
            version: "1.20.2".to_owned(),
            host: now("1.20.2", "1.20.2", "v1.20.2"),
            ..Record::default()
        };
        let text = serde_json::to_string(&record).expect("write file");
        assert_eq!(serde_json::from_str::<Record>(&text).expect("read"), record);
    }
}
