//! The certificates of a node: finds their files, and lets kubeadm sign new ones.

mod files;
mod signer;

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use super::layout::{self, API_SERVER, Root};
use super::static_pod;
pub use files::Certificate;
pub(crate) use files::certificates;
pub use signer::FIELDS;
pub(crate) use signer::Signer;

/// Returns kubeadm's directory of certificates.
pub(crate) fn directory(root: Root) -> PathBuf {
    let manifest = static_pod::manifest(root, API_SERVER);
    let key = manifest.and_then(|manifest| manifest.host_path("kubelet-client-key"));
    key.and_then(|key| Some(key.parent()?.to_owned())).unwrap_or_else(|| root.path(layout::PKI))
}

/// Returns the time at which the host has got the certificate of the cluster's CA, which is when it has joined.
pub(crate) fn joined(root: Root) -> Option<jiff::Timestamp> {
    // A copy can keep the time of the last modification.
    let metadata = std::fs::metadata(directory(root).join("ca.crt")).ok()?;
    jiff::Timestamp::from_second(metadata.ctime()).ok()
}
