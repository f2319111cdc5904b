//! A backup as a recovery reads it, in the layout of any release, and the reasons why it cannot be used.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

use crate::actions::Error;
use crate::kubernetes::Node;
use crate::kubernetes::cluster::{CLUSTER, Cluster, FORMAT};
use crate::upgrade::backup::{self, HOST_DESCRIPTION, HOST_FILES, SNAPSHOT, SNAPSHOT_SUM, STATE};
use crate::upgrade::inventory::own_files::backup_roots;
use crate::upgrade::lists::counted;
use kup_host::module_utils::packages::{KUBERNETES, Names, names};
use kup_host::paths;
use kup_host::version::Version;
use kup_node::archive::Archive;
use kup_node::certificate::{self, Parsed};
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::deletion::FINAL_BACKUP;
use kup_node::etcd_snapshot;
use kup_node::etcd_status::Contents;
use kup_node::layout::KUBELET;
use kup_node::node_certificates::FIELDS;
use kup_node::profile::Profile;
use kup_node::recovery_host::{self, Description};

/// A backup that is not encrypted, or its decrypted copy.
#[derive(Debug, Default)]
pub(super) struct Backup {
    pub directory: PathBuf,
    pub cluster: Cluster,
    /// Contents of the snapshot.
    pub data: Contents,
    pub hosts: BTreeMap<String, SavedHost>,
    /// The part of kubeadm's `ClusterConfiguration` that certificates depend on.
    pub configuration: Json,
}

/// A host in a backup.
#[derive(Clone, Debug, Default)]
pub(super) struct SavedHost {
    /// Path of its files, relative to the backup.
    pub archive: PathBuf,
    pub profile: Profile,
    pub node: String,
    /// Name that the host itself has to have, if that is known.
    pub hostname: Option<String>,
    /// Versions of kubeadm, kubelet and kubectl for the package manager; patterns if the backup has only those of Kubernetes.
    pub packages: BTreeMap<String, String>,
    /// Names of their packages, if the backup has them.
    pub package_names: Option<Names>,
    pub is_held: bool,
}

impl SavedHost {
    pub(super) fn kubelet(&self) -> Option<Version> {
        Version::parse(self.packages.get(KUBELET)?)
    }
}

impl Backup {
    /// Reads and verifies the snapshot and the files of all hosts. The inner error is the reason why that is not possible.
    pub(super) async fn open(path: &str) -> Result<Result<Self, String>, Error> {
        let directory = paths::expand_home(path);
        let read = tokio::task::spawn_blocking(move || Self::read(directory)).await;
        read.map_err(|error| Error::failed(error.to_string()))
    }

    pub(super) fn read(directory: PathBuf) -> Result<Self, String> {
        let description = directory.join("resources").join(CLUSTER);
        if !description.exists() {
            return Err(backup::directory::not_a_backup(&directory));
        }
        let cluster = FORMAT.read::<Cluster>(&description).map_err(|error| error.to_string())?;
        let data = read_snapshot(&directory)?;
        let mut backup = Self { directory, cluster, data, ..Self::default() };

        let entries = fs::read_dir(&backup.directory).map_err(|error| error.to_string())?;
        for entry in entries.flatten() {
            let host = entry.file_name().to_string_lossy().into_owned();
            if let Some(saved) = backup.read_host(&host)?.filter(|saved| saved.profile.is_node) {
                backup.hosts.insert(host, saved);
            }
        }

        let stored: Json =
            backup.object("kube-system/configmaps/kubeadm-config").unwrap_or_default();
        let all = ClusterConfiguration::from_map(&stored);
        backup.configuration =
            FIELDS.into_iter().map(|field| (field, all[field].clone())).collect();
        Ok(backup)
    }

    fn read_host(&self, host: &str) -> Result<Option<SavedHost>, String> {
        let exists = |archive: &PathBuf| self.directory.join(archive).is_file();
        let Some(archive) =
            [HOST_FILES, STATE].map(|name| Path::new(host).join(name)).into_iter().find(exists)
        else {
            return Ok(None);
        };
        let profile = Archive::open(&self.directory.join(&archive))?.profile();
        if archive.ends_with(STATE) {
            return Ok(Some(self.without_description(host, archive, profile)));
        }

        let description =
            recovery_host::FORMAT.read(&self.directory.join(host).join(HOST_DESCRIPTION));
        let Description { node, hostname, versions, .. } =
            description.map_err(|error| error.to_string())?;
        Ok(Some(SavedHost {
            archive,
            profile,
            node,
            hostname: Some(hostname),
            is_held: !versions.held.is_empty(),
            package_names: Some(names::complete(&versions.package_names)),
            packages: versions.packages,
        }))
    }

    /// Describes a host of which an earlier release has stored only the saved state.
    fn without_description(&self, host: &str, archive: PathBuf, profile: Profile) -> SavedHost {
        let member = profile.member.as_ref().map(|member| member.name.as_str());
        let is_similar = |node: &&str| node.split('.').next() == host.split('.').next();
        let nodes = || self.cluster.nodes.iter().map(String::as_str);
        let named = nodes().find(|node| *node == host || Some(*node) == member);
        let node = named.or_else(|| nodes().find(is_similar));

        let exported = node.and_then(|node| self.object::<Node>(&format!("_cluster/nodes/{node}")));
        let kubelet = exported.and_then(|node| node.kubelet());
        let kubelet = kubelet.or(profile.version()).or(Version::parse(&self.cluster.version));
        let packages = KUBERNETES.into_iter().filter_map(|name| {
            let version = profile.version().filter(|_| name != KUBELET).or(kubelet)?;
            Some((name.to_owned(), format!("{version}-*")))
        });

        SavedHost {
            archive,
            hostname: node.filter(|_| !profile.overrides_name).map(str::to_owned),
            node: node.unwrap_or_default().to_owned(),
            packages: packages.collect(),
            package_names: None,
            is_held: true,
            profile,
        }
    }

    /// Reads an exported object by its path without the extension.
    fn object<T: DeserializeOwned>(&self, path: &str) -> Option<T> {
        let file = self.directory.join("resources").join(format!("{path}.yaml"));
        serde_yaml::from_str(&fs::read_to_string(file).ok()?).ok()
    }

    /// Returns the node that has had an address.
    pub(super) fn node_at(&self, address: &str) -> Option<&str> {
        let has_address = |name: &&String| {
            self.object::<Node>(&format!("_cluster/nodes/{name}"))
                .is_some_and(|node| node.has_address(address))
        };
        self.cluster.nodes.iter().find(has_address).map(String::as_str)
    }

    pub(super) fn control_planes(&self) -> impl Iterator<Item = (&str, &SavedHost)> {
        let hosts = self.hosts.iter().map(|(host, saved)| (host.as_str(), saved));
        hosts.filter(|(_, saved)| saved.profile.is_control_plane())
    }

    /// Returns the certificates of the cluster's CA.
    pub(super) fn authority(&self) -> Option<&str> {
        let of_host =
            || self.control_planes().find_map(|(_, saved)| saved.profile.authority.as_deref());
        self.data.authority.as_deref().or_else(of_host)
    }

    /// Returns the reasons why the parts of the backup do not belong together.
    pub(super) fn mismatches(&self, now: Timestamp) -> Vec<String> {
        let mut found = Vec::new();
        if self.control_planes().next().is_none() {
            found.push(format!(
                "{}\nhint: use an earlier backup, such as the one from the upgrade's first run",
                backup::NO_CONTROL_PLANE
            ));
        }
        if let Some(uid) = self.data.uid.as_ref().filter(|uid| **uid != self.cluster.uid) {
            found.push(format!("its snapshot is of another cluster, with the UID {uid}"));
        }

        let authority = self.authority().unwrap_or_default();
        let foreign =
            self.hosts.iter().filter(|(_, saved)| saved.profile.has_other_authority(authority));
        found.extend(foreign.map(|(host, _)| {
            format!("the certificates of {host} in it are of another cluster: they have another CA than the snapshot")
        }));
        let end = Parsed::from_pem(authority.as_bytes()).ok().map(|parsed| parsed.expires);
        if let Some(end) = end.filter(|end| *end <= now) {
            found.push(format!("its CA has expired at {}", certificate::minute(end)));
        }
        found
    }

    /// Returns the cluster, and the time and the age of the backup.
    pub(super) fn describe(&self, now: Timestamp) -> String {
        let description = backup::identity::describe(&self.cluster);
        match self.age(now) {
            None => description,
            Some(seconds) => {
                let (count, unit) = match seconds / 60 {
                    minutes @ ..120 => (minutes, "minute"),
                    minutes @ ..2880 => (minutes / 60, "hour"),
                    minutes => (minutes / 1440, "day"),
                };
                format!("{description}, {} ago", counted(count, unit))
            }
        }
    }

    /// Returns the seconds since the backup.
    pub(super) fn age(&self, now: Timestamp) -> Option<i64> {
        Some(now.duration_since(self.cluster.at.parse().ok()?).as_secs().max(0))
    }
}

/// Returns the later backups of a cluster in the same directory as one of them, the oldest first, each with its version.
pub(super) fn later_backups(directory: &Path, own: &Cluster) -> Vec<(PathBuf, Version)> {
    let directory = std::path::absolute(directory).unwrap_or_else(|_| directory.to_owned());
    let root = directory.ancestors().nth(if directory.ends_with(FINAL_BACKUP) { 2 } else { 1 });
    let entries =
        root.into_iter().flat_map(backup_roots).flat_map(fs::read_dir).flatten().flatten();
    let paths = entries.flat_map(|entry| [entry.path().join(FINAL_BACKUP), entry.path()]);

    let mut found = BTreeMap::new();
    for path in paths {
        if let Ok(backup::directory::Backup::Complete(other)) =
            backup::directory::Backup::read(&path)
            && other.uid == own.uid
            && other.at > own.at
            && let Some(version) = Version::parse(&other.version)
        {
            found.insert(other.at, (path, version));
        }
    }
    found.into_values().collect()
}

/// Returns the reasons why an API server with these files would not work with these data.
pub(super) fn lacks(host: &str, files: &Profile, data: &Contents) -> Vec<String> {
    let keys = data.keys.difference(&files.keys).map(|key| {
        format!("the data have objects that are encrypted with the key {key}, which the files of {host} lack")
    });
    let missing = files.missing.iter().map(|path| {
        format!("the control plane of {host} needs {}, which its files lack", path.display())
    });
    keys.chain(missing).collect()
}

fn read_snapshot(directory: &Path) -> Result<Contents, String> {
    let snapshot = directory.join(SNAPSHOT);
    if !snapshot.exists() {
        return Err(
            "it has no snapshot of etcd; an external etcd has to be restored with its own tools"
                .to_owned(),
        );
    }

    let sum = etcd_snapshot::verify(&snapshot)?;
    let noted = fs::read_to_string(directory.join(SNAPSHOT_SUM)).unwrap_or_default();
    if noted.split_whitespace().next().is_some_and(|noted| noted != sum) {
        return Err(format!("{SNAPSHOT} does not match the checksum in {SNAPSHOT_SUM}"));
    }
    Contents::read(&snapshot).map_err(String::from)
}
