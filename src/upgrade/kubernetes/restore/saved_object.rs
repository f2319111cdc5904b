//! Reads the files of an export.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;

use crate::ApiError;
use crate::cluster::{CLUSTER, Cluster, FORMAT};
use crate::export;
use kup_language::source;

/// An object of an export.
#[derive(Clone, Debug)]
pub(super) struct SavedObject {
    /// `NAMESPACE/KIND.GROUP/NAME`
    pub name: String,
    pub object: Json,
}

/// Reads all objects of an export, sorted by name.
pub(super) fn all(directory: &Path) -> Result<Vec<SavedObject>, ApiError> {
    let export = FORMAT.read_whole::<Cluster>(&directory.join(CLUSTER));
    export.map_err(|newer| ApiError::Other(newer.to_string()))?;
    let mut files = Vec::new();
    walk(directory, &mut files)
        .map_err(|error| ApiError::Other(format!("{}: {error}", directory.display())))?;
    files.sort();
    files.iter().map(|file| read(directory, file)).collect()
}

fn walk(directory: &Path, files: &mut Vec<PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            walk(&path, files)?;
        } else if path.extension().is_some_and(|end| end == "yaml") {
            files.push(path);
        }
    }
    Ok(())
}

fn read(directory: &Path, file: &Path) -> Result<SavedObject, ApiError> {
    let failed = |why: String| ApiError::Other(format!("{}: {why}", file.display()));
    let text = source::read(file).map_err(|error| failed(error.to_string()))?;
    let limits =
        source::check_values(&text, file).and_then(|()| source::check_aliases(&text, file));
    limits.map_err(|error| failed(error.message))?;
    let object: Json = serde_yaml::from_str(&text).map_err(|error| failed(error.to_string()))?;
    for pointer in ["/apiVersion", "/kind", "/metadata/name"] {
        if object.pointer(pointer).and_then(Json::as_str).is_none_or(str::is_empty) {
            let name = pointer.trim_start_matches('/').replace('/', ".");
            return Err(failed(format!("an object needs {name}")));
        }
    }
    Ok(SavedObject { name: export::name_in(directory, file, &text), object })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn export_is_rejected_when_format_is_newer() {
        let old = Path::new(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../tests/data/written-by-0.1.0/backup/resources"
        ));
        let saved = all(old).expect("an export of an earlier release");
        let names: Vec<_> = saved.iter().map(|saved| saved.name.as_str()).collect();
        assert_eq!(names, ["default/configmaps/settings"]);
        let directory = tempfile::tempdir().expect("a directory");
        fs::write(directory.path().join(CLUSTER), r#"{"format": 2}"#).expect("written");
        let error = all(directory.path()).expect_err("a later format").to_string();
        assert!(error.contains("format 2 is newer than this kup-play"), "{error}");
    }
}
