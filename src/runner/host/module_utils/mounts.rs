//! Mounts that may never answer, for example when their NFS server is gone.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use rustix::fs::StatVfs;

use super::{Failure, hinted};

/// Time for the answer of a mount, which is Ansible's default for `gather_timeout`.
pub const TIMEOUT: Duration = Duration::from_secs(10);
/// Beginnings of the types of file systems that depend on a server or on another process.
const REMOTE: [&str; 9] = ["9p", "afs", "beegfs", "ceph", "cifs", "fuse", "lustre", "nfs", "smb"];

/// The start of each question that has no answer yet. Its thread cannot be stopped, so such a mount is not asked again.
static OPEN: Mutex<BTreeMap<PathBuf, Instant>> = Mutex::new(BTreeMap::new());

fn open() -> MutexGuard<'static, BTreeMap<PathBuf, Instant>> {
    OPEN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The answer of a mount.
pub enum Usage {
    Known(StatVfs),
    Refused,
    Hanging,
}

/// Asks mounts for their sizes, all at once, and returns the answers in their order.
pub fn usage(mounts: &[PathBuf], timeout: Duration) -> Vec<Usage> {
    ask(mounts, timeout, |mount| rustix::fs::statvfs(mount).ok())
}

fn ask(mounts: &[PathBuf], timeout: Duration, read: fn(&Path) -> Option<StatVfs>) -> Vec<Usage> {
    let began = Instant::now();
    let start = |mount: &PathBuf| {
        let (sender, answer) = mpsc::channel();
        if open().entry(mount.clone()).or_insert(began).elapsed() <= timeout {
            let mount = mount.clone();
            thread::spawn(move || {
                let usage = read(&mount);
                open().remove(&mount);
                sender.send(usage).is_ok()
            });
        }
        answer
    };
    let answers: Vec<_> = mounts.iter().map(start).collect();

    let usages = answers.iter().map(|answer| {
        match answer.recv_timeout(timeout.saturating_sub(began.elapsed())) {
            Ok(usage) => usage.map_or(Usage::Refused, Usage::Known),
            Err(_) => Usage::Hanging,
        }
    });
    usages.collect()
}

/// Returns a clause that names the network mounts which do not answer, if there are any.
pub fn describe_hanging() -> Option<String> {
    describe(&remote())
}

/// Fails if a path is on a network mount that does not answer.
pub fn check(path: &Path) -> Result<(), Failure> {
    let mut mounts = remote();
    mounts.retain(|mount| path.starts_with(mount));

    describe(&mounts).map_or(Ok(()), |reason| {
        Err(hinted!(
            "cannot read {}: {reason}", path.display();
            hint: "bring its server back, or detach it with umount -l"
        ))
    })
}

fn describe(mounts: &[PathBuf]) -> Option<String> {
    let answers = mounts.iter().zip(usage(mounts, TIMEOUT));
    let hanging = answers.filter(|(_, usage)| matches!(usage, Usage::Hanging));
    let names: Vec<_> = hanging.map(|(mount, _)| mount.display().to_string()).collect();

    match names.as_slice() {
        [] => None,
        [name] => Some(format!("the mount {name} does not answer")),
        names => Some(format!("the mounts {} do not answer", crate::lists::first_names(names, 3))),
    }
}

fn remote() -> Vec<PathBuf> {
    // macOS has no such table.
    remote_in(&fs::read_to_string("/proc/self/mounts").unwrap_or_default())
}

fn remote_in(table: &str) -> Vec<PathBuf> {
    let mounts = table.lines().filter_map(|line| {
        let mut fields = line.split(' ').skip(1);
        let (mount, kind) = fields.next().zip(fields.next())?;
        REMOTE.iter().any(|start| kind.starts_with(start)).then(|| mount.replace("\\040", " "))
    });
    mounts.map(PathBuf::from).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    #[test]
    fn mount_that_never_answers_is_asked_only_once() {
        static QUESTIONS: AtomicUsize = AtomicUsize::new(0);
        let hang = |_: &Path| {
            QUESTIONS.fetch_add(1, Ordering::SeqCst);
            loop {
                thread::park();
            }
        };
        let mounts = [PathBuf::from("/hanging")];

        let first = ask(&mounts, Duration::from_millis(200), hang);
        let second = ask(&mounts, Duration::from_millis(100), hang);

        assert!(matches!((&first[..], &second[..]), ([Usage::Hanging], [Usage::Hanging])));
        assert!(QUESTIONS.load(Ordering::SeqCst) <= 1);
    }

    #[test]
    fn answers_have_the_order_of_the_mounts() {
        let answers = usage(&["/missing/mount".into(), "/".into()], Duration::from_mins(5));

        assert!(matches!(answers[..], [Usage::Refused, Usage::Known(_)]));
    }

    #[test]
    fn only_mounts_with_a_server_are_remote() {
        let table = "/dev/vda / ext4 rw 0 1\nnas:/a /mnt/my\\040backup nfs4 rw 0 0\ns3 /s3 fuse.s3fs rw 0 0\n";

        assert_eq!(remote_in(table), ["/mnt/my backup", "/s3"].map(PathBuf::from));
    }
}
