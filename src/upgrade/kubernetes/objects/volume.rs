//! PersistentVolumes, with the fields that tell where their data are.

use std::collections::BTreeMap;
use std::path::Path;

use serde::de::IgnoredAny;

use super::selector::NodeSelector;
use super::{Conditioned, Object, ObjectMeta, Partial, Reference};
use crate::api::unless_hidden;
use crate::{Api, ApiError, CollectionPath, Pod, Query};
use kup_node::partial;

/// Directories that belong to the system or to Kubernetes, with everything in them.
const SYSTEM: &str = "/bin /boot /dev /etc /lib /lib64 /opt/cni /proc /run /sbin /sys /tmp/.X11-unix /usr/bin /usr/lib /usr/lib64 \
    /usr/libexec /usr/local/bin /usr/local/share/ca-certificates /usr/sbin /usr/share /usr/src /var/cache /var/lib/calico /var/lib/cni \
    /var/lib/containerd /var/lib/containers /var/lib/docker/containers /var/lib/kubelet /var/lock /var/log /var/run";
/// Directories of the system in which people also create their own.
const PARENTS: &str = "/ /tmp /usr /var /var/lib /var/lib/docker /var/tmp";
/// Directories in a container for sockets, logs and crash dumps. Rook mounts the last one in each daemon of Ceph.
const DISPOSABLE: &str = "/run /var/run /var/log /var/crash /var/lib/ceph/crash";
/// Directories in which even a claim has no data.
const VOLATILE: &str = "/dev /proc /sys /var/log";

pub(crate) static ALL: CollectionPath = CollectionPath::fixed("/api/v1/persistentvolumes");

partial::structs! {
    pub struct Volume {
        pub metadata: ObjectMeta,
        spec: Spec,
    }

    struct Spec {
        access_modes: Vec<String>,
        claim_ref: Reference,
        #[serde(alias = "local")]
        host_path: Option<HostPath>,
        node_affinity: NodeAffinity,
        /// Among them is the plugin, such as `csi`.
        #[serde(flatten)]
        #[expect(clippy::zero_sized_map_values, reason = "only a map can be flattened")]
        others: BTreeMap<String, IgnoredAny>,
    }

    pub(crate) struct ClaimSpec {
        /// Empty until the claim is bound.
        pub volume_name: String,
    }

    pub(crate) struct AttachmentSpec {
        node_name: String,
        source: AttachmentSource,
    }

    struct AttachmentSource {
        persistent_volume_name: String,
    }

    struct NodeAffinity {
        required: Option<NodeSelector>,
    }

    /// A path of the node on which a pod runs.
    pub struct HostPath {
        pub path: String,
        /// Kind of file, such as `Socket`; empty for any.
        #[serde(rename = "type")]
        pub kind: String,
    }
}

/// A PersistentVolumeClaim.
pub(crate) type Claim = Conditioned<ClaimSpec>;

/// A VolumeAttachment.
pub(crate) type Attachment = Partial<AttachmentSpec>;

impl Object for Claim {
    const RESOURCE: (&str, &str) = ("v1", "persistentvolumeclaims");
}

impl Attachment {
    pub(crate) fn attaches(&self, volume: &str, node: &str) -> bool {
        self.spec.node_name == node && self.spec.source.persistent_volume_name == volume
    }
}

impl HostPath {
    pub fn can_have_data(&self) -> bool {
        let is_special = matches!(self.kind.as_str(), "Socket" | "CharDevice" | "BlockDevice")
            || self.path.ends_with(".sock");
        !is_special && !is_within(&self.path, VOLATILE)
    }

    /// Returns whether a path that a pod mounts at `target` is neither one of the system nor one for sockets, logs or crash dumps.
    pub fn is_of_application(&self, target: &str) -> bool {
        let path = Path::new(&self.path);
        let is_of_system = is_within(&self.path, SYSTEM)
            || PARENTS.split(' ').any(|parent| path == Path::new(parent));
        let is_disposable = is_within(target, DISPOSABLE)
            || self.path.ends_with(".log")
            || path.iter().any(|name| name == "log" || name == "logs");
        self.can_have_data() && !is_of_system && !is_disposable
    }
}

fn is_within(path: &str, directories: &str) -> bool {
    directories.split(' ').any(|directory| Path::new(path).starts_with(directory))
}

impl Volume {
    /// Returns whether it uses a plugin, such as `glusterfs`.
    pub fn has_plugin(&self, name: &str) -> bool {
        self.spec.others.contains_key(name)
    }

    pub fn name(&self) -> &str {
        &self.metadata.name
    }

    pub(crate) fn claim_reference(&self) -> &Reference {
        &self.spec.claim_ref
    }

    /// Returns the namespace and the name of its claim.
    pub fn claim(&self) -> (String, String) {
        (self.spec.claim_ref.namespace.clone(), self.spec.claim_ref.name.clone())
    }

    /// Returns the path of a `hostPath` or `local` volume.
    pub fn host_path(&self) -> Option<&HostPath> {
        self.spec.host_path.as_ref()
    }

    /// Returns the node selector of its affinity. Nothing else keeps its pods on a node.
    pub fn required_nodes(&self) -> Option<&NodeSelector> {
        self.spec.node_affinity.required.as_ref()
    }

    pub fn has_many_writers(&self) -> bool {
        self.spec.access_modes.iter().any(|mode| mode == "ReadWriteMany")
    }
}

pub async fn all(api: &Api) -> Result<Vec<Volume>, ApiError> {
    api.list_as(&ALL, &Query::default()).await
}

/// Returns the name of the volume to which a claim is bound.
pub(crate) async fn name_for_claim(
    api: &Api,
    namespace: &str,
    claim: &str,
) -> Result<Option<String>, ApiError> {
    let claim = api.fetch::<Claim>(namespace, claim).await?;
    Ok(claim.map(|claim| claim.spec.volume_name).filter(|name| !name.is_empty()))
}

/// Reads the volumes of a pod's claims, as far as the account may see them.
pub async fn for_pod(api: &Api, pod: &Pod) -> Result<Vec<Volume>, ApiError> {
    let mut volumes = Vec::new();
    let read = async {
        for claim in pod.claims().collect::<Vec<_>>() {
            if let Some(name) = name_for_claim(api, &pod.metadata.namespace, claim).await? {
                volumes.push(api.get_as(&*ALL.object(&name)?).await?);
            }
        }
        Ok(())
    };
    unless_hidden(read.await).map(|()| volumes)
}
