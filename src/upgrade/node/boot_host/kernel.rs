//! A new kernel that could not be installed, or would not boot.

use std::path::Path;
use std::time::SystemTime;

use super::{Obstacle, Subject};
use kup_host::module_utils::kernels::{self, Kernel};

/// Reports a kernel that waits for the reboot without an initramfs, on a host whose other kernels have one.
pub(super) fn without_initramfs(boot: &Path, booted: SystemTime) -> Option<Obstacle> {
    let Kernel { release, .. } =
        kernels::pending(boot, booted).filter(|kernel| kernel.initramfs.is_none())?;
    let other = kernels::installed(boot).into_iter().find_map(|kernel| kernel.initramfs)?;

    let is_debian = other.to_string_lossy().contains("initrd.img-");
    let program = if is_debian { "update-initramfs -c -k" } else { "dracut --force --kver" };
    Some(Obstacle {
        subject: Subject::Kernel,
        is_certain: true,
        evidence: format!("the new kernel {release} has no initramfs"),
        command: format!("{program} {release}"),
    })
}

/// Reports a file system that has no room for another kernel.
pub(super) fn without_room(boot: &Path) -> Option<Obstacle> {
    let stat = rustix::fs::statvfs(boot).ok()?;
    lacking_room(&kernels::installed(boot), stat.f_bfree * stat.f_frsize)
}

fn lacking_room(installed: &[Kernel], free: u64) -> Option<Obstacle> {
    let last = installed.last().filter(|kernel| kernel.size > free)?;
    let is_debian =
        last.initramfs.iter().any(|path| path.to_string_lossy().contains("initrd.img-"));

    Some(Obstacle {
        subject: Subject::Kernel,
        // dnf can remove the oldest kernel in the same transaction.
        is_certain: is_debian,
        evidence: format!(
            "{} has {} MiB free, but a kernel with its initramfs takes {} MiB",
            kernels::BOOT,
            free >> 20,
            last.size >> 20
        ),
        command: if is_debian { "apt-get autoremove" } else { "dnf remove --oldinstallonly" }
            .to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn new_kernel_needs_an_initramfs_and_room() {
        let boot = tempfile::tempdir().expect("a directory");
        let write = |name: &str| fs::write(boot.path().join(name), "data").expect("written");
        let installed = |release: &str| {
            kernels::installed(boot.path())
                .into_iter()
                .find(|kernel| kernel.release == release)
                .map(|kernel| kernel.installed)
        };
        write("vmlinuz-1");
        assert_eq!(
            without_initramfs(boot.path(), SystemTime::UNIX_EPOCH),
            None,
            "the host needs none"
        );

        write("initrd.img-1");
        // The clock of files is coarse.
        while installed("2") <= installed("1") {
            write("vmlinuz-2");
        }
        let obstacle = without_initramfs(boot.path(), SystemTime::UNIX_EPOCH).expect("an obstacle");
        assert_eq!(obstacle.command, "update-initramfs -c -k 2");

        write("initrd.img-2");
        let kernels = kernels::installed(boot.path());
        assert!(lacking_room(&kernels, 7).is_some_and(|obstacle| obstacle.is_certain));
        assert_eq!(lacking_room(&kernels, 8), None);
    }
}
