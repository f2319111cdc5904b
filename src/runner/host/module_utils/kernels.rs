//! The kernels that are installed in `/boot`, and the host's present boot.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use super::Failure;
use super::files::cannot;

pub const BOOT: &str = "/boot";
/// Names of an initramfs on Debian, RHEL and SUSE, before and after the release.
const INITRAMFS: [(&str, &str); 3] = [("initrd.img-", ""), ("initramfs-", ".img"), ("initrd-", "")];

#[derive(Clone, Debug)]
pub struct Kernel {
    /// Release, as `uname -r` prints it.
    pub release: String,
    /// Time at which the file was installed. Its time of modification is that of the package's build.
    pub installed: SystemTime,
    pub initramfs: Option<PathBuf>,
    /// Bytes of the kernel and its initramfs.
    pub size: u64,
}

/// Returns the kernels in a directory, in the order of their installation.
pub fn installed(boot: &Path) -> Vec<Kernel> {
    let entries = fs::read_dir(boot).into_iter().flatten().flatten();
    let kernels = entries.filter_map(|entry| {
        let name = entry.file_name().into_string().ok()?;
        let release = name.strip_prefix("vmlinuz-").filter(|rest| !rest.contains("rescue"))?;
        let metadata = fs::metadata(entry.path()).ok()?;

        let mut images =
            INITRAMFS.iter().map(|(start, end)| boot.join([start, release, end].concat()));
        let initramfs = images.find(|path| size(path) > 0);
        let since_1970 = Duration::new(
            metadata.ctime().try_into().ok()?,
            metadata.ctime_nsec().try_into().ok()?,
        );
        Some(Kernel {
            release: release.to_owned(),
            installed: SystemTime::UNIX_EPOCH + since_1970,
            size: metadata.len() + initramfs.as_deref().map_or(0, size),
            initramfs,
        })
    });

    let mut kernels: Vec<_> = kernels.collect();
    kernels.sort_by_key(|kernel| kernel.installed);
    kernels
}

/// Returns the kernel that waits for a reboot. One that was there at the last boot is not the boot loader's choice, so another
/// reboot would not start it either.
pub fn pending(boot: &Path, booted: SystemTime) -> Option<Kernel> {
    installed(boot).pop().filter(|kernel| kernel.installed > booted)
}

/// Returns the time of the host's boot.
pub fn boot_time() -> SystemTime {
    super::processes::started(1).unwrap_or_else(SystemTime::now)
}

/// Returns the ID that changes with each boot.
pub fn boot_id() -> Result<String, Failure> {
    let path = Path::new("/proc/sys/kernel/random/boot_id");
    let id = fs::read_to_string(path).map_err(|error| cannot("read", path, &error))?;
    Ok(id.trim().to_owned())
}

fn size(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |metadata| metadata.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kernel_is_pending_when_installed_after_the_boot() {
        let boot = tempfile::tempdir().expect("a directory");
        for name in ["vmlinuz-6.1.0-28", "initrd.img-6.1.0-28", "vmlinuz-0-rescue-1f", "config-6"] {
            fs::write(boot.path().join(name), "data").expect("written");
        }
        let hour = Duration::from_secs(3600);

        let kernel = pending(boot.path(), SystemTime::now() - hour).expect("a kernel");

        assert_eq!((kernel.release.as_str(), kernel.size), ("6.1.0-28", 8));
        assert!(pending(boot.path(), SystemTime::now() + hour).is_none());
    }
}
