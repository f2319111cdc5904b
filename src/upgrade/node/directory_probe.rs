//! `directory_probe`: tells whether other hosts can see the data in a directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::mount_table::{self, Mount};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// File systems that several hosts can mount at once.
const SHARED: &str = "9p afs beegfs ceph cifs fuse.ceph-fuse fuse.glusterfs fuse.juicefs fuse.mfs fuse.rclone fuse.s3fs fuse.seaweedfs \
    fuse.sshfs gfs2 gpfs lustre nfs nfs4 ocfs2 smb3 vboxsf virtiofs wekafs";
/// Files that exist only if the host is a container.
const OF_CONTAINERS: [&str; 2] = ["/run/systemd/container", "/.dockerenv"];

/// Finds the kind of storage behind paths of this host.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DirectoryProbe {
    /// Absolute paths, which need not exist.
    paths: BTreeSet<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Directories {
    /// By path.
    pub storage: BTreeMap<String, Storage>,
}

/// The storage behind a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Storage {
    Local,
    /// A socket, a pipe or a device.
    Special,
    /// A network file system, or a directory of the machine on which the host is a container. The string is the same on all
    /// hosts that share it.
    External(String),
    /// It cannot be told, for this reason.
    Unknown(String),
}

impl DirectoryProbe {
    pub fn call(paths: BTreeSet<String>) -> Call<Directories> {
        Call::new(&Self { paths })
    }
}

impl Module for DirectoryProbe {
    const DECLARATION: Declaration =
        Declaration::new("directory_probe", Repeat::Reads, Locking::None, ClusterEffect::None)
            .probe()
            .internal();

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        let storage = self.paths.iter().map(|path| (path.clone(), examine(Path::new(path))));
        Ok(Outcome::from_output(&Directories { storage: storage.collect() }))
    }
}

fn examine(path: &Path) -> Storage {
    if path.metadata().is_ok_and(|found| !found.is_dir() && !found.is_file()) {
        return Storage::Special;
    }
    // An automounter mounts a directory when it is opened.
    drop(fs::read_dir(path));

    let real = path.ancestors().find_map(|part| part.canonicalize().ok()).unwrap_or_default();
    let is_container = OF_CONTAINERS.iter().any(|file| Path::new(file).exists());
    storage(&fs::read_to_string(mount_table::PATH).unwrap_or_default(), &real, is_container)
}

fn storage(table: &str, path: &Path, is_container: bool) -> Storage {
    let mounts = table.lines().filter_map(Mount::parse);
    let above = mounts.filter(|mount| path.starts_with(mount.target.replace("\\040", " ")));
    let Some(Mount { root, target, kind, source, .. }) =
        above.max_by_key(|mount| mount.target.len())
    else {
        return Storage::Unknown(format!("{} does not list its file system", mount_table::PATH));
    };

    if target == "/" {
        Storage::Local
    } else if SHARED.split(' ').any(|shared| shared == kind) || is_container && root != "/" {
        // Hosts can know a server by different names.
        let export = source.rsplit(':').next().unwrap_or(source);
        Storage::External(format!("{export} {root}"))
    } else if kind == "autofs" || kind.split('.').next() == Some("fuse") {
        Storage::Unknown(format!("its file system is {kind}"))
    } else {
        Storage::Local
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    const TABLE: &str = "\
        1 0 8:1 / / rw - ext4 /dev/sda1 rw
        2 1 0:9 / /mnt/nas rw - autofs systemd-1 rw
        3 2 0:7 / /mnt/nas rw shared:1 - nfs4 nas:/export rw
        4 3 8:2 / /mnt/nas/cache rw - xfs /dev/sdb rw
        5 1 8:1 /labs/shared /srv/shared rw - ext4 /dev/sda1 rw
        6 1 0:8 / /pool rw - fuse.other pool rw";

    #[test]
    fn innermost_mount_decides_about_a_path() {
        let table = TABLE.replace("\n        ", "\n");
        let found = |path, is_container| storage(&table, Path::new(path), is_container);

        for path in ["/srv/db", "/mnt/nas2", "/mnt/nas/cache/db", "/srv/shared"] {
            assert_eq!(found(path, false), Storage::Local, "{path}");
        }
        assert_eq!(found("/mnt/nas/db", false), Storage::External("/export /".to_owned()));
        assert!(matches!(found("/srv/shared/db", true), Storage::External(_)));
        assert!(matches!(found("/pool/db", false), Storage::Unknown(_)));
    }

    #[test]
    fn socket_is_recognised_under_any_name() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("agent");
        let _socket = UnixListener::bind(&path).expect("a socket");

        assert_eq!(examine(&path), Storage::Special);
        assert_ne!(examine(directory.path()), Storage::Special);
    }
}
