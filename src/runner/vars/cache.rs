//! The fact cache: one JSON file per host, in the format of Ansible's jsonfile cache.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::Layer;
use crate::template::{self, Variable};
use kup_host::format::{Format, Newer};
use kup_host::limits;

/// Format version of the cache directory. It is stored in a separate file because the files of
/// hosts have Ansible's format.
const FORMAT: Format = Format(1);
/// Starts with a dot, so Ansible does not read it as the file of a host.
const FORMAT_FILE: &str = ".kup-play.json";

/// Content of the file with the format version.
#[derive(Serialize, Deserialize)]
struct Record {
    format: Format,
}

/// Options of the fact cache.
#[derive(Clone, Debug)]
pub struct FactCache {
    pub directory: PathBuf,
    /// Prefix of the files' names, before the name of the host.
    pub prefix: String,
    /// Seconds after which facts expire. `None` keeps them forever.
    pub timeout: Option<u64>,
}

impl FactCache {
    /// Rejects a directory that a newer version of kup-play has written to.
    pub fn check(&self) -> Result<(), Newer> {
        FORMAT.read_whole::<Record>(&self.directory.join(FORMAT_FILE)).map(drop)
    }

    fn path(&self, host: &str) -> Option<PathBuf> {
        // A host name must not lead out of the directory.
        let plain = !host.contains('/') && !host.starts_with('.');
        plain.then(|| self.directory.join(format!("{}{host}", self.prefix)))
    }

    /// Returns the cached facts of a host, or `None` if they have expired or cannot be read.
    pub fn load(&self, host: &str) -> Option<Layer> {
        let path = self.path(host)?;
        if self.has_expired(&path) {
            return None;
        }
        let facts: BTreeMap<String, Json> =
            serde_json::from_slice(&limits::read_file(&path).ok()?).ok()?;
        let facts = facts.into_iter();
        Some(facts.map(|(name, fact)| (name, Variable::Data(template::from_json(&fact)))).collect())
    }

    fn has_expired(&self, path: &Path) -> bool {
        let Some(timeout) = self.timeout else {
            return false;
        };
        let changed = path.metadata().and_then(|metadata| metadata.modified());
        let age = changed.ok().and_then(|at| SystemTime::now().duration_since(at).ok());
        age.is_some_and(|age| age > Duration::from_secs(timeout))
    }

    /// Stores the facts of a host. The file is replaced atomically.
    pub fn store(&self, host: &str, facts: &Layer) -> io::Result<()> {
        let Some(path) = self.path(host) else {
            return Ok(());
        };
        let facts: BTreeMap<&String, Json> = facts
            .iter()
            .filter_map(|(name, fact)| match fact {
                Variable::Data(value) => Some((name, template::to_json(value).ok()?)),
                Variable::Source(_) => None,
            })
            .collect();
        fs::create_dir_all(&self.directory)?;
        let record = self.directory.join(FORMAT_FILE);
        if !record.exists() {
            fs::write(record, serde_json::to_vec(&Record { format: FORMAT })?)?;
        }
        let mut text = Vec::new();
        let mut writer = serde_json::Serializer::with_formatter(
            &mut text,
            serde_json::ser::PrettyFormatter::with_indent(b"    "),
        );
        serde::Serialize::serialize(&facts, &mut writer).map_err(io::Error::from)?;
        let mut file = tempfile::NamedTempFile::new_in(&self.directory)?;
        io::Write::write_all(&mut file, &text)?;
        file.persist(path).map_err(|error| error.error)?;
        Ok(())
    }

    pub fn forget(&self, host: &str) {
        if let Some(path) = self.path(host) {
            // Usually the file does not exist.
            let _ = fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_is_rejected_when_a_newer_version_wrote_to_it() {
        let directory = tempfile::tempdir().unwrap();
        let directory = directory.path().to_owned();
        let cache =
            FactCache { directory: directory.clone(), prefix: String::new(), timeout: None };
        assert_eq!(cache.check(), Ok(()));
        cache.store("w1", &Layer::default()).unwrap();
        assert_eq!(cache.check(), Ok(()));
        fs::write(directory.join(FORMAT_FILE), r#"{"format": 2}"#).unwrap();
        assert!(cache.check().unwrap_err().to_string().contains("format 2 is newer"));
    }

    #[test]
    fn facts_are_loaded_until_they_expire() {
        let directory = tempfile::tempdir().unwrap();
        let mut cache = FactCache {
            directory: directory.path().join("c"),
            prefix: "p_".to_owned(),
            timeout: None,
        };
        let facts = Layer::from_iter([("ansible_x".to_owned(), Variable::Data(5.into()))]);
        cache.store("w1", &facts).unwrap();
        assert!(directory.path().join("c/p_w1").exists());
        assert_eq!(cache.load("w1").unwrap().len(), 1);
        cache.timeout = Some(0);
        std::thread::sleep(Duration::from_millis(5));
        assert!(cache.load("w1").is_none());
        cache.forget("w1");
        assert!(!directory.path().join("c/p_w1").exists());
        cache.store("../w1", &facts).unwrap();
        assert!(!directory.path().join("w1").exists());
    }
}
