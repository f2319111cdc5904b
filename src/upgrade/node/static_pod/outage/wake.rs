//! Lets the kubelet start a replaced static pod as soon as its predecessor has finished.
//!
//! The kubelet looks only every 10 to 15 seconds whether it has. But it starts a pod whose manifest has left and returned within two
//! seconds. The pods' cgroups show how far it is: it removes a pod's cgroup last, and creates the next one's first.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::watch::{PAUSE, Watch};
use crate::layout::Root;
use crate::static_pod::process::Pod;
use kup_host::module_utils::files::TEMPORARY;

/// Time after the end of a pod's process in which the kubelet removes its cgroup.
const TIME_TO_FINISH: Duration = Duration::from_secs(10);

/// The cgroups of the host's static pods, which are named after their UIDs.
pub(super) struct Cgroups {
    /// The cgroup of all pods.
    top: PathBuf,
    /// UID of the pod that is replaced.
    own: String,
    /// The pods at the last look at which that one was among them.
    known: BTreeSet<String>,
}

impl Cgroups {
    /// Returns None unless the process is in the cgroup of a static pod.
    pub(super) fn read(root: Root, process: u32) -> Option<Self> {
        let text = fs::read_to_string(root.path(&format!("/proc/{process}/cgroup"))).ok()?;
        text.lines().find_map(|line| {
            // cgroup v2 has one hierarchy, without a name.
            let (controller, path) = line.split_once(':')?.1.split_once(':')?;
            let path = ["memory", ""]
                .contains(&controller)
                .then(|| root.path(&format!("/sys/fs/cgroup/{controller}{path}")))?;

            let own = path.ancestors().find_map(uid)?;
            let top = path.ancestors().find(|group| stem(group).ends_with("kubepods"))?.to_owned();
            let known = static_pods(&top);
            known.contains(&own).then_some(Self { top, own, known })
        })
    }

    fn has_finished(&mut self) -> bool {
        let pods = static_pods(&self.top);
        let is_there = pods.contains(&self.own);
        if is_there {
            self.known = pods;
        }
        !is_there
    }

    /// Returns the UIDs of the static pods that the kubelet has begun since the pod has finished. Its successor cannot be earlier.
    pub(super) fn begun(&self) -> BTreeSet<String> {
        &static_pods(&self.top) - &self.known
    }
}

/// Returns the UIDs below the cgroup of all pods. The classes Burstable and BestEffort have a level of their own.
fn static_pods(top: &Path) -> BTreeSet<String> {
    let children = |group: &Path| {
        let entries = fs::read_dir(group).into_iter().flatten().flatten();
        entries.map(|entry| entry.path())
    };
    let classes = children(top).filter(|group| {
        ["burstable", "besteffort"].iter().any(|class| stem(group).ends_with(class))
    });
    let groups = children(top).chain(classes.flat_map(|class| children(&class)));
    groups.filter_map(|group| uid(&group)).collect()
}

/// Returns the UID in `podUID` or `kubepods-burstable-podUID.slice`. Only a static pod's UID has no separators.
fn uid(group: &Path) -> Option<String> {
    let (_, uid) = stem(group).rsplit_once("pod")?;
    (uid.len() == 32 && uid.bytes().all(|byte| byte.is_ascii_hexdigit())).then(|| uid.to_owned())
}

fn stem(group: &Path) -> &str {
    group.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default()
}

/// Waits for the end of a replaced pod, and wakes the kubelet, unless that may have begun the successor: it would restart it.
pub(super) fn when_finished(watch: &Watch, pod: &Pod, cgroups: Option<&mut Cgroups>) {
    watch.until(|| !pod.is_running());
    let Some(cgroups) = cgroups else { return };

    if watch.within(TIME_TO_FINISH, || cgroups.has_finished())
        && watch.expires(PAUSE, || !cgroups.begun().is_empty())
    {
        let result = exchange(&pod.path);
        tracing::debug!(pod = pod.name, ?result, "kubelet woken");
    }
}

/// Exchanges a manifest with a copy, and moves it back. To the kubelet, it leaves and returns. After each step, also the last one
/// before a power cut, its name has the whole text, and the other file is hidden, so that the kubelet ignores it.
fn exchange(manifest: &Path) -> io::Result<()> {
    if !fs::symlink_metadata(manifest)?.is_file() {
        return Err(io::ErrorKind::Unsupported.into());
    }
    let hidden = manifest.with_file_name(format!("{TEMPORARY}{}", stem(manifest)));

    let result = fs::copy(manifest, &hidden)
        .and_then(|_| File::open(&hidden)?.sync_all())
        .and_then(|()| Ok(renameat_with(CWD, manifest, CWD, &hidden, RenameFlags::EXCHANGE)?))
        // The manifest keeps its inode, and so its label and its time of modification.
        .and_then(|()| fs::rename(&hidden, manifest));
    if result.is_err() {
        let _ = fs::remove_file(&hidden);
    }
    result
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;
    use crate::layout;
    use crate::testing::FakeNode;

    #[test]
    fn successor_is_found_with_each_driver_and_version_of_cgroups() {
        let (old, new) = ("a".repeat(32), "b".repeat(32));
        let systemd = "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-podUID.slice";
        let nested = "/own.slice/own-kubepods.slice/own-kubepods-podUID.slice";
        let groups = [systemd, nested, "/kubepods/burstable/podUID", "/kubepods/podUID"];

        for (group, controller) in groups.into_iter().flat_map(|one| [(one, ""), (one, "memory")]) {
            let node = FakeNode::new();
            let path = |uid: &str| group.replace("UID", uid);
            let directory =
                |uid: &str| node.path(&format!("/sys/fs/cgroup/{controller}{}", path(uid)));
            node.write(
                "/proc/7/cgroup",
                &format!("3:cpu:/\n2:{controller}:{}/container", path(&old)),
            );
            assert!(Cgroups::read(node.root(), 7).is_none(), "{group} is not mounted");
            fs::create_dir_all(directory(&old)).expect("a cgroup");

            let mut cgroups = Cgroups::read(node.root(), 7).expect(group);
            assert!(!cgroups.has_finished());
            fs::remove_dir(directory(&old)).expect("its end");
            fs::create_dir(directory("0f8e2c1a_7b3d_4e5f_9a6b_1c2d3e4f5a6b"))
                .expect("a pod of the API");
            assert!(cgroups.has_finished() && cgroups.begun().is_empty());

            fs::create_dir(directory(&new)).expect("its successor");
            assert!(cgroups.has_finished());
            assert_eq!(cgroups.begun(), [new.clone()].into());
        }
    }

    #[test]
    fn exchange_keeps_the_file_and_removes_an_earlier_copy() {
        let node = FakeNode::new();
        node.write(layout::ETCD_MANIFEST, "the pod");
        let manifest = node.path(layout::ETCD_MANIFEST);
        fs::write(manifest.with_file_name(".kup-play.etcd"), "half").expect("a copy");
        let inode = || fs::metadata(&manifest).expect("a manifest").ino();
        let before = inode();

        // Not every file system can exchange files, and the result is the same.
        let _ = exchange(&manifest);

        assert_eq!((inode(), &*node.read(layout::ETCD_MANIFEST)), (before, "the pod"));
        assert_eq!(fs::read_dir(node.path(layout::MANIFESTS)).expect("a directory").count(), 1);
    }

    #[test]
    fn link_is_not_exchanged() {
        let node = FakeNode::new();
        node.write("/etcd.yaml", "the pod");
        symlink(node.path("/etcd.yaml"), node.path("/link.yaml")).expect("a link");

        assert!(exchange(&node.path("/link.yaml")).is_err());
    }
}
