//! The copy of a snapshot of etcd on this machine, with its checksum.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use tempfile::{NamedTempFile, TempPath};

use super::{SNAPSHOT, git};
use crate::upgrade::inventory::own_files::BACKUP_NAME;
use kup_host::module_utils::files::digest_of;
use kup_host::private_directory::{self, Own, pattern_for};
use kup_node::etcd_status::Contents;

/// Pattern for the names of `NamedTempFile`.
const TEMPORARY: &str = "/.tmp??????";

pub(super) struct SnapshotFile<'a>(pub &'a Path);

impl SnapshotFile<'_> {
    /// Creates the directory, and in it a temporary file for the download.
    pub(super) fn prepare(&self) -> io::Result<TempPath> {
        let own = pattern_for(&self.name());
        let earlier = own.replacen('/', &format!("{}-", git::TIME), 1);
        let patterns =
            [&*own, &*format!("{own}.sha256"), &*earlier, &*format!("{earlier}.sha256"), TEMPORARY];

        let own = if self.is_in_backup() { Own::Part } else { Own::Files(&patterns) };
        private_directory::create(self.directory(), own)?;
        Ok(NamedTempFile::new_in(self.directory())?.into_temp_path())
    }

    /// Gives a verified download its name. Returns the new name of the earlier file, if that is kept.
    pub(super) fn store(&self, download: TempPath, sha256: &str) -> io::Result<Option<PathBuf>> {
        let keeps = self.0.is_file() && !self.is_in_backup() && !self.is_replaced_by(&download);
        let kept = keeps.then(|| self.set_aside()).transpose()?;

        download.persist(self.0)?;
        self.write_checksum(sha256)?;
        Ok(kept)
    }

    /// Returns whether both are known to be of the same cluster and version. A rollback needs the snapshot from before an upgrade.
    fn is_replaced_by(&self, new: &Path) -> bool {
        matches!((Contents::read(self.0), Contents::read(new)), (Ok(old), Ok(new)) if is_same_origin(&old, &new))
    }

    /// Puts the time of the file in front of its name.
    fn set_aside(&self) -> io::Result<PathBuf> {
        let mut time =
            Timestamp::try_from(self.0.metadata()?.modified()?).map_err(io::Error::other)?;
        loop {
            let path =
                self.0.with_file_name(format!("{}-{}", time.strftime(BACKUP_NAME), self.name()));
            if !path.exists() {
                fs::rename(self.0, &path)?;
                SnapshotFile(&path).write_checksum(&digest_of::<sha2::Sha256>(&path)?)?;
                return Ok(path);
            }
            time += jiff::SignedDuration::from_secs(1);
        }
    }

    fn write_checksum(&self, sha256: &str) -> io::Result<()> {
        let name = self.name();
        fs::write(self.0.with_file_name(format!("{name}.sha256")), format!("{sha256}  {name}\n"))
    }

    fn is_in_backup(&self) -> bool {
        self.0.ends_with(SNAPSHOT) && git::is_open_backup(self.directory())
    }

    fn directory(&self) -> &Path {
        self.0.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
    }

    fn name(&self) -> String {
        self.0.file_name().unwrap_or_default().to_string_lossy().into_owned()
    }
}

fn is_same_origin(old: &Contents, new: &Contents) -> bool {
    old.uid.is_some() && old.version.is_some() && (&old.uid, old.version) == (&new.uid, new.version)
}

#[cfg(test)]
mod tests {
    use kup_host::version::Version;

    use super::*;

    #[test]
    fn snapshot_is_replaced_only_by_the_same_cluster_and_version() {
        let contents = |uid: &str, version: &str| Contents {
            uid: Some(uid.to_owned()),
            version: Version::parse(version),
            ..Contents::default()
        };
        let old = contents("a", "1.35.6");

        assert!(is_same_origin(&old, &contents("a", "1.35.6")));
        assert!(!is_same_origin(&old, &contents("a", "1.36.3")));
        assert!(!is_same_origin(&old, &contents("b", "1.35.6")));
        assert!(!is_same_origin(&contents("a", ""), &contents("a", "")));
    }

    #[test]
    fn each_earlier_file_of_unknown_origin_is_kept_with_its_checksum() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("backups/etcd.db");
        let store = |text: &str| {
            let download = SnapshotFile(&path).prepare().expect("a file");
            fs::write(&download, text).expect("written");
            SnapshotFile(&path).store(download, "sum").expect("stored")
        };
        let read = |path: &Path| fs::read_to_string(path).expect("a file");

        assert_eq!(store("first"), None);
        let [first, second] = ["second", "third"].map(|text| store(text).expect("kept"));

        assert_eq!([read(&first), read(&second), read(&path)], ["first", "second", "third"]);
        assert!(read(&first.with_extension("db.sha256")).starts_with("a7937b64"));
    }
}
