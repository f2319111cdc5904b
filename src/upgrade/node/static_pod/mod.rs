//! The static pods of the control plane on this host.
//!
//! | To | use |
//! |---|---|
//! | read a manifest | [`Manifest`] |
//! | stop a pod until it is started | [`stop`] and [`start`], which move the manifest; then wait with [`is_running`] |
//! | restart a pod with the same manifest | [`terminate`](super::signal::terminate) with [`Component::process`]; the kubelet starts it again |
//! | run another image | [`set_image`] |
//! | replace a manifest, or let kubeadm do that | [`outage`] |
//! | measure how long the API is away | [`downtime`] |
//! | tell the user that it is away for too long | [`overdue`] |
//! | wait until a new process is healthy | [`Component::wait`] |
//! | find out why a new pod does not come up | [`chain`] |

pub(crate) mod chain;
pub(crate) mod component;
pub(crate) mod downgrade;
pub(crate) mod downtime;
pub(crate) mod endpoint;
mod kube_vip;
pub(crate) mod logs;
mod manifest;
pub(crate) mod outage;
pub(crate) mod overdue;
mod process;
pub(crate) mod proxy;
mod readiness;
pub(crate) mod restore_mark;
pub(crate) mod revival;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use super::layout::{self, Root};
use crate::image::Image;
use crate::node_files::create_private_directory;
pub(crate) use component::Component;
use kup_host::module_utils::files::{self, cannot};
use kup_host::module_utils::{Failure, processes};
pub use manifest::Manifest;
pub(crate) use manifest::Mount;
pub(crate) use readiness::Probe;

fn running_path(root: Root, name: &str) -> PathBuf {
    root.path(&layout::manifest(name))
}

fn stopped_path(root: Root, name: &str) -> PathBuf {
    root.path(&layout::stopped_manifest(name))
}

/// Returns the path of a component's manifest, even if its pod is stopped.
pub(crate) fn path(root: Root, name: &str) -> Option<PathBuf> {
    [running_path(root, name), stopped_path(root, name)].into_iter().find(|path| path.exists())
}

/// Reads a component's manifest, even if its pod is stopped.
pub(crate) fn manifest(root: Root, name: &str) -> Option<Manifest> {
    let text = fs::read_to_string(path(root, name)?).ok()?;
    Some(Manifest::parse(name, &text))
}

/// Returns the images of the components by name, including stopped ones.
pub(crate) fn images(root: Root) -> BTreeMap<String, String> {
    let images = layout::STATIC_PODS
        .into_iter()
        .filter_map(|name| Some((name.to_owned(), manifest(root, name)?.image()?.to_owned())));
    images.collect()
}

/// Returns the tags of the components' images by name.
pub(crate) fn tags(root: Root) -> BTreeMap<String, String> {
    let images = images(root).into_iter();
    images.filter_map(|(name, image)| Some((name, Image::new(&image).tag?.to_owned()))).collect()
}

/// Returns the names of kubeadm's components that are stopped. People keep other manifests in the same directory.
pub(crate) fn stopped(root: Root) -> Vec<String> {
    let is_stopped =
        |name: &&str| stopped_path(root, name).exists() && !running_path(root, name).exists();
    layout::STATIC_PODS.into_iter().filter(is_stopped).map(str::to_owned).collect()
}

/// Moves a manifest out of the kubelet's directory, except in check mode. Returns whether it was there.
pub(crate) fn stop(root: Root, name: &str, check: bool) -> Result<bool, Failure> {
    let running = running_path(root, name);
    if !running.exists() {
        return Ok(false);
    }

    if !check {
        // The manifest in the kubelet's directory is newer, and overwrites an earlier copy.
        move_synced(&running, &stopped_path(root, name))?;
    }
    Ok(true)
}

/// Moves a manifest back into the kubelet's directory, except in check mode. Returns whether it was stopped.
pub(crate) fn start(root: Root, name: &str, check: bool) -> Result<bool, Failure> {
    let running = running_path(root, name);
    let stopped = stopped_path(root, name);
    if running.exists() {
        return Ok(false);
    }
    if !stopped.exists() {
        return Err(Failure::new(format!(
            "cannot start {name}: neither {} nor {} exists",
            running.display(),
            stopped.display()
        )));
    }

    if !check {
        move_synced(&stopped, &running)?;
    }
    Ok(true)
}

/// Changes the image of a component in its manifest, and nothing else in the file. Returns whether it was another one.
pub(crate) fn set_image(root: Root, name: &str, image: &str, check: bool) -> Result<bool, Failure> {
    let path = running_path(root, name);
    let text = fs::read_to_string(&path).map_err(|error| cannot("read", &path, &error))?;
    let manifest = Manifest::parse(name, &text);
    if manifest.image() == Some(image) {
        return Ok(false);
    }

    // Other containers can have the same image, so each occurrence is tried.
    let old = manifest.image().unwrap_or(image);
    let mut candidates = text.match_indices(old).map(|(start, _)| {
        let mut candidate = text.clone();
        candidate.replace_range(start..start + old.len(), image);
        candidate
    });
    let changed =
        candidates.find(|candidate| Manifest::parse(name, candidate).image() == Some(image));
    let changed = changed.ok_or_else(|| {
        Failure::new(format!("cannot change the image of {name}: {} has none", path.display()))
    })?;

    if !check {
        files::write(&path, &mut changed.as_bytes(), None, false)?;
    }
    Ok(true)
}

/// Returns whether the component is running. Static pods of the control plane use the host's
/// network; a process of that name in another network namespace is unrelated (a virtual cluster, an
/// application's etcd).
pub(crate) fn is_running(name: &str) -> bool {
    !running(name).is_empty()
}

/// Returns the processes of a component, as [`is_running`] finds them.
pub(crate) fn running(name: &str) -> Vec<u32> {
    let network = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).ok();
    let own = network("self");
    let found = processes::by_program(name).into_iter();
    found.filter(|process| network(&process.to_string()) == own).collect()
}

/// Returns the processes of a static pod. A service of the host, or a pod of the API in the host's network, can run the same program.
pub(crate) fn processes_of_pod(name: &str) -> Vec<u32> {
    let of_host: Vec<_> = processes::outside_of_containers(name).collect();
    let other_pods = crate::kubelet::pods();
    let is_of_other_pod = |process: &u32| {
        let mounts = fs::read_to_string(format!("/proc/{process}/mountinfo")).unwrap_or_default();
        other_pods.iter().any(|uid| mounts.contains(&format!("/{uid}/etc-hosts ")))
    };

    let mut found = running(name);
    found.retain(|process| !of_host.contains(process) && !is_of_other_pod(process));
    found
}

/// Moves a file, and syncs the directories so that later steps can rely on it.
fn move_synced(from: &Path, to: &Path) -> Result<(), Failure> {
    let dir = to.parent().unwrap_or(Path::new("/"));
    create_private_directory(dir)?;
    fs::rename(from, to).map_err(|error| cannot("move", from, &error))?;
    for dir in [from.parent(), to.parent()].into_iter().flatten() {
        fs::File::open(dir)
            .and_then(|dir| dir.sync_all())
            .map_err(|error| cannot("sync", dir, &error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    #[test]
    fn manifest_is_moved_only_once() {
        let node = FakeNode::new();
        let root = node.root();
        node.write(layout::ETCD_MANIFEST, "the pod");

        assert_eq!((stop(root, "etcd", true), stopped(root)), (Ok(true), Vec::new()));
        assert_eq!((stop(root, "etcd", false), stop(root, "etcd", false)), (Ok(true), Ok(false)));
        assert_eq!(stopped(root), ["etcd"]);

        assert_eq!((start(root, "etcd", false), start(root, "etcd", false)), (Ok(true), Ok(false)));
        assert_eq!(node.read(layout::ETCD_MANIFEST), "the pod");
    }

    #[test]
    fn other_manifests_and_copies_are_not_stopped_components() {
        let node = FakeNode::new();
        node.write(layout::ETCD_MANIFEST, "the pod");
        for name in ["haproxy", "etcd", "kube-apiserver.old"] {
            node.write(&format!("{}/{name}.yaml", layout::STOPPED_MANIFESTS), "a pod");
        }

        assert_eq!(stopped(node.root()), [""; 0]);
    }

    #[test]
    fn only_the_image_of_the_component_is_changed() {
        let node = FakeNode::new();
        let manifest = |image: &str| {
            format!(
                "# was etcd:1\r\nspec:\r\n  containers:\r\n  - {{name: backup, image: 'etcd:1'}}\r\n  \
                 - {{name: etcd, image: '{image}'}}\r\n"
            )
        };
        node.write(layout::ETCD_MANIFEST, &manifest("etcd:1"));
        let set = |check| set_image(node.root(), "etcd", "etcd:2", check);

        assert_eq!((set(true), set(false), set(false)), (Ok(true), Ok(true), Ok(false)));
        assert_eq!(node.read(layout::ETCD_MANIFEST), manifest("etcd:2"));
    }

    #[test]
    fn missing_component_is_stopped_and_cannot_start() {
        let node = FakeNode::new();

        assert_eq!(stop(node.root(), "kube-apiserver", false), Ok(false));
        let failure = start(node.root(), "kube-apiserver", false).expect_err("must fail");
        assert!(failure.msg.contains("cannot start kube-apiserver"), "{}", failure.msg);
    }
}
