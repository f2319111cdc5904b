//! The volumes of a pod.

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::Pod;
use crate::volume::HostPath;
use kup_node::partial;

/// The volumes that matter to a drain.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Vec<Volume>")]
pub(super) struct Volumes {
    /// Names of the emptyDir volumes.
    empty_dirs: Box<[String]>,
    has_git_repo: bool,
    /// Names of the ephemeral volumes.
    ephemeral: Box<[String]>,
    /// The volumes whose data outlive the pod.
    lasting: Box<[Volume]>,
}

impl From<Vec<Volume>> for Volumes {
    fn from(mut volumes: Vec<Volume>) -> Self {
        let names = |is_wanted: fn(&Volume) -> bool| {
            volumes
                .iter()
                .filter(|volume| is_wanted(volume))
                .map(|volume| volume.name.clone())
                .collect()
        };
        let empty_dirs = names(|volume| volume.empty_dir.is_some());
        let ephemeral = names(|volume| volume.ephemeral.is_some());
        let has_git_repo = volumes.iter().any(|volume| volume.git_repo.is_some());
        volumes.retain(|volume| volume.host_path.is_some() || volume.store.is_some());
        Self { empty_dirs, has_git_repo, ephemeral, lasting: volumes.into() }
    }
}

partial::structs! {
    struct Volume {
        name: String,
        empty_dir: Option<IgnoredAny>,
        ephemeral: Option<IgnoredAny>,
        git_repo: Option<IgnoredAny>,
        host_path: Option<HostPath>,
        #[serde(rename = "persistentVolumeClaim", alias = "nfs", alias = "iscsi", alias = "fc")]
        #[serde(alias = "rbd", alias = "cephfs", alias = "glusterfs", alias = "csi", alias = "cinder")]
        #[serde(alias = "flexVolume", alias = "awsElasticBlockStore", alias = "gcePersistentDisk")]
        #[serde(alias = "azureDisk", alias = "azureFile", alias = "vsphereVolume")]
        #[serde(alias = "portworxVolume")]
        store: Option<Store>,
    }

    /// A claim, or a network volume.
    struct Store {
        claim_name: Option<String>,
        read_only: bool,
    }

    struct Mount {
        name: String,
        mount_path: String,
        read_only: bool,
    }
}

/// The writable mounts of a container.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Vec<Mount>")]
pub(super) struct Mounts(Box<[Mount]>);

impl From<Vec<Mount>> for Mounts {
    fn from(mounts: Vec<Mount>) -> Self {
        Self(mounts.into_iter().filter(|mount| !mount.read_only).collect())
    }
}

/// A volume to which a container can write.
#[derive(Clone, Copy, Debug)]
pub enum Writable<'a> {
    Claim(&'a str),
    HostPath(&'a HostPath),
}

impl Pod {
    pub fn has_empty_dir(&self) -> bool {
        !self.spec.volumes.empty_dirs.is_empty()
    }

    /// Returns the paths at which its main containers can write to an emptyDir, each after the container's image.
    pub fn empty_dir_mounts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.spec.containers.iter().flat_map(|container| {
            let mounts = container.volume_mounts.0.iter();
            mounts
                .filter(|mount| self.spec.volumes.empty_dirs.contains(&mount.name))
                .map(|mount| (container.image.as_str(), mount.mount_path.as_str()))
        })
    }

    pub fn has_git_repo(&self) -> bool {
        self.spec.volumes.has_git_repo
    }

    pub fn has_host_path(&self) -> bool {
        self.spec.volumes.lasting.iter().any(|volume| volume.host_path.is_some())
    }

    /// Returns whether it belongs to a DaemonSet that mounts a CNI directory of the host, as every network plugin does.
    pub fn is_of_network_plugin(&self) -> bool {
        let paths = self.spec.volumes.lasting.iter().filter_map(|volume| volume.host_path.as_ref());
        self.is_of_daemon_set()
            && paths.flat_map(|own| own.path.split('/')).any(|part| part == "cni")
    }

    /// Returns whether it can write to a claim, or to another volume that outlives it.
    pub fn has_writable_volume(&self) -> bool {
        self.stores().any(|store| !store.read_only)
    }

    /// Returns the names of the claims that the pod uses.
    pub fn claims(&self) -> impl Iterator<Item = &str> {
        self.stores().filter_map(|store| store.claim_name.as_deref())
    }

    /// Returns the names of the claims of its ephemeral volumes.
    pub(crate) fn ephemeral_claims(&self) -> impl Iterator<Item = String> {
        self.spec.volumes.ephemeral.iter().map(|volume| format!("{}-{volume}", self.metadata.name))
    }

    /// Returns its writable mounts of claims and of paths of its node, each with the path in the container.
    pub fn writable_mounts(&self) -> impl Iterator<Item = (Writable<'_>, &str)> {
        let mounts = self.containers().flat_map(|container| &container.volume_mounts.0);
        mounts.filter_map(|mount| {
            let volume =
                self.spec.volumes.lasting.iter().find(|volume| volume.name == mount.name)?;
            let source = match &volume.store {
                Some(store) => {
                    Writable::Claim(store.claim_name.as_deref().filter(|_| !store.read_only)?)
                }
                None => Writable::HostPath(volume.host_path.as_ref()?),
            };
            Some((source, mount.mount_path.as_str()))
        })
    }

    fn stores(&self) -> impl Iterator<Item = &Store> {
        self.spec.volumes.lasting.iter().filter_map(|volume| volume.store.as_ref())
    }
}
