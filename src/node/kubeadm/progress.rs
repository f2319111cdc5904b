//! Reports which static pod an upgrade waits for. kubeadm replaces their manifests one at a time, and waits for each new pod.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use crate::edits::render;
use crate::layout::{Root, STATIC_PODS};
use kup_host::module_utils::Progress;

/// Interval at which the manifests are read.
const INTERVAL: Duration = Duration::from_millis(500);

/// Runs an upgrade, and reports each manifest that it replaces.
pub(super) fn follow<T>(root: Root, progress: &Progress, upgrade: impl FnOnce() -> T) -> T {
    let before = render::live(root);
    let mut pending: Vec<_> =
        STATIC_PODS.into_iter().filter(|name| before.contains_key(*name)).collect();
    if pending.is_empty() {
        return upgrade();
    }
    progress.report("waiting for kubeadm's checks");

    thread::scope(|scope| {
        let (is_running, end) = mpsc::channel::<()>();
        scope.spawn(move || {
            while end.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout) {
                let now = render::live(root);
                pending.retain(|name| {
                    let is_replaced = now.get(*name).is_some_and(|text| *text != before[*name]);
                    if is_replaced {
                        progress.report(&format!("waiting for the new {name} to be ready"));
                    }
                    !is_replaced
                });
            }
        });

        let result = upgrade();
        drop(is_running);
        result
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::layout::{self, API_SERVER, ETCD};

    #[test]
    fn each_replaced_manifest_is_reported_once() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = Root::new(directory.path());
        let write = |name: &str, text: &str| {
            let path = root.path(&layout::manifest(name));
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            fs::write(path, text).expect("a manifest");
        };
        write(ETCD, "old");
        write(API_SERVER, "old");
        let (sender, messages) = mpsc::channel();
        let progress = Progress::new(move |message| drop(sender.send(message.to_owned())));
        let next = || messages.recv_timeout(Duration::from_secs(60)).expect("a message");

        follow(root, &progress, || {
            assert_eq!(next(), "waiting for kubeadm's checks");
            for name in [ETCD, API_SERVER] {
                write(name, "new");
                assert_eq!(next(), format!("waiting for the new {name} to be ready"));
            }
        });

        assert_eq!(messages.try_iter().count(), 0);
    }
}
