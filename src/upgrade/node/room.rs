//! The space that can be written to on a host before its kubelet evicts pods.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::kubelet::eviction::{Signal, Thresholds};
use crate::{images, kubelet};
use kup_host::module_utils::Context;

/// Directory below which package managers keep their downloads.
pub const PACKAGES: &str = "/var/cache";

/// The file system of an existing or future path.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Disk {
    pub path: String,
    /// Device number, equal for paths on the same file system.
    pub device: u64,
    pub capacity: u64,
    pub free: u64,
    /// Free bytes below which the kubelet evicts pods.
    pub reserved: u64,
    /// Size of the directory's contents in bytes; only for etcd's data, otherwise 0.
    pub used: u64,
}

impl Disk {
    /// Reads the file system that contains the path, or would contain it if it existed. Nothing is reserved on it.
    pub fn read(path: &Path) -> Option<Self> {
        let existing = path.ancestors().find(|path| path.exists())?;
        let stat = rustix::fs::statvfs(existing).ok()?;
        Some(Self {
            path: path.display().to_string(),
            device: fs::metadata(existing).ok()?.dev(),
            capacity: stat.f_blocks * stat.f_frsize,
            free: stat.f_bavail * stat.f_frsize,
            ..Self::default()
        })
    }

    /// Returns the bytes that can be written without an eviction.
    pub fn room(&self) -> u64 {
        self.free.saturating_sub(self.reserved)
    }

    /// Describes the free space, for a sentence that continues with "but".
    pub fn describe(&self) -> String {
        let free = format!("{} MB are free on the file system", self.free >> 20);
        match self.reserved {
            0 => free,
            reserved => format!(
                "{free}, and the kubelet evicts pods below {} MB; that leaves {} MB",
                reserved >> 20,
                self.room() >> 20
            ),
        }
    }
}

/// The file systems that this host's kubelet watches.
pub(crate) struct Watched {
    /// Directory of the runtime's images.
    pub images: PathBuf,
    disks: Vec<Disk>,
}

impl Watched {
    pub(crate) fn read(context: &Context) -> Self {
        let (thresholds, images) = (Thresholds::read(), images::directory(context));
        let paths = [(Signal::NodeDisk, kubelet::directory()), (Signal::ImageDisk, images.clone())];
        let disks = paths.into_iter().filter_map(|(signal, path)| {
            let disk = Disk::read(&path)?;
            Some(Disk { reserved: thresholds.reserved(signal, disk.capacity), ..disk })
        });
        Self { images, disks: disks.collect() }
    }

    /// Returns the file system of a path, with what the kubelet reserves on it.
    pub(crate) fn disk(&self, path: &Path) -> Option<Disk> {
        let disk = Disk::read(path)?;
        let same = self.disks.iter().filter(|watched| watched.device == disk.device);
        Some(Disk { reserved: same.map(|watched| watched.reserved).max().unwrap_or(0), ..disk })
    }

    /// Returns a file system that is below its threshold.
    pub(crate) fn into_full(self) -> Option<Disk> {
        self.disks.into_iter().find(|disk| disk.free < disk.reserved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn future_directory_has_the_highest_threshold_of_its_file_system() {
        let directory = tempfile::tempdir().expect("a directory");
        let here = Disk::read(directory.path()).expect("a disk");
        let other = Disk { device: here.device + 1, reserved: 30, ..here.clone() };
        let disks =
            vec![Disk { reserved: 10, ..here.clone() }, Disk { reserved: 20, ..here }, other];

        let disk = Watched { images: PathBuf::new(), disks }.disk(&directory.path().join("a/b"));

        assert_eq!(disk.map(|disk| disk.reserved), Some(20));
    }
}
