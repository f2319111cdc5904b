//! The mark of a restore of etcd that has stopped the control plane of this host.
//!
//! Stopped manifests prove nothing, because people move theirs to the same directory.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};

use crate::layout::{self, Root};
use kup_host::format::Format;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::{cannot, write_private};

const FORMAT: Format = Format(1);
/// With the dot, neither `mv *` nor the kubelet takes it for a manifest.
const FILE: &str = ".kup-play-restore.json";

#[derive(Debug, Serialize, Deserialize)]
struct Mark {
    format: Format,
    /// SHA-256 of the snapshot.
    snapshot: String,
    /// Time of the last change in the kubelet's directory. After a later one, the control plane may have run and taken writes.
    manifests_changed: Option<SystemTime>,
}

fn path(root: Root) -> PathBuf {
    root.path(layout::STOPPED_MANIFESTS).join(FILE)
}

fn manifests_changed(root: Root) -> Option<SystemTime> {
    fs::metadata(root.path(layout::MANIFESTS)).and_then(|directory| directory.modified()).ok()
}

/// Writes the mark after manifests were moved for the restore of a snapshot. Removes it if they were moved for another reason, or
/// if no component is stopped any more.
pub(crate) fn update(root: Root, snapshot: Option<&str>) -> Result<(), Failure> {
    let path = path(root);
    let Some(snapshot) = snapshot.filter(|_| !super::stopped(root).is_empty()) else {
        return match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(cannot("remove", &path, &error))
            }
            _ => Ok(()),
        };
    };

    let mark = Mark {
        format: FORMAT,
        snapshot: snapshot.to_owned(),
        manifests_changed: manifests_changed(root),
    };
    let text = serde_json::to_vec(&mark).map_err(|error| Failure::new(error.to_string()))?;
    write_private(&path, &mut text.as_slice())
}

/// Returns the SHA-256 of the snapshot whose restore has stopped the control plane, unless somebody has moved a manifest since.
pub(crate) fn snapshot(root: Root) -> Result<Option<String>, Failure> {
    if super::stopped(root).is_empty() {
        return Ok(None);
    }

    let mark =
        FORMAT.read_whole::<Mark>(&path(root)).map_err(|newer| Failure::new(newer.to_string()))?;
    let current = mark.filter(|mark| mark.manifests_changed == manifests_changed(root));
    Ok(current.map(|mark| mark.snapshot))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::ETCD;
    use crate::static_pod::{start, stop};
    use crate::testing::FakeNode;

    /// Returns a node whose etcd was stopped for the restore of a snapshot.
    fn stopped_node(snapshot: Option<&str>) -> FakeNode {
        let node = FakeNode::new();
        node.write(layout::ETCD_MANIFEST, "the pod");
        stop(node.root(), ETCD, false).expect("stop etcd");
        update(node.root(), snapshot).expect("update the mark");
        node
    }

    #[test]
    fn mark_exists_only_while_a_restore_has_stopped_a_component() {
        assert_eq!(snapshot(stopped_node(None).root()), Ok(None));
        let node = stopped_node(Some("abc"));
        assert_eq!(snapshot(node.root()), Ok(Some("abc".to_owned())));

        start(node.root(), ETCD, false).expect("start etcd");
        update(node.root(), Some("abc")).expect("update the mark");

        assert!(!path(node.root()).exists());
    }

    #[test]
    fn mark_is_void_when_somebody_has_moved_manifests_since() {
        let node = stopped_node(Some("abc"));

        let directory = fs::File::open(node.path(layout::MANIFESTS)).expect("open the directory");
        directory.set_modified(SystemTime::UNIX_EPOCH).expect("set its time");

        assert_eq!(snapshot(node.root()), Ok(None));
    }
}
