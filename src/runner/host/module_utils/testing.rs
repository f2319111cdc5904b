//! Test support for modules that edit a file, and for those that run programs of the host.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

use serde_json::{Value as Json, json};

use super::{Context, Module, Outcome};

/// Runs a module on a file with the given text; returns the new text and the outcome.
pub fn edited<M: Module>(before: &str, mut arguments: Json) -> (String, Outcome) {
    let dir = tempfile::tempdir().expect("create temporary directory");
    let path = dir.path().join("f");
    std::fs::write(&path, before).expect("write file");
    arguments["path"] = json!(path);
    let module: M = serde_json::from_value(arguments).expect("arguments");
    let outcome = module.run(&Context::default()).expect("edit");
    (std::fs::read_to_string(&path).expect("read"), outcome)
}

/// A host with programs that log their arguments, and no others except `cat`, `rm` and `sleep`.
pub struct FakeHost {
    directory: tempfile::TempDir,
    pub context: Context,
}

impl FakeHost {
    #[expect(clippy::new_without_default, reason = "it creates files")]
    pub fn new() -> Self {
        let directory = tempfile::tempdir().expect("create temporary directory");
        for program in ["cat", "rm", "sleep"] {
            symlink(Path::new("/bin").join(program), directory.path().join(program)).expect("link");
        }
        let path = directory.path().display().to_string();
        let environment = [("PATH".to_owned(), path)].into();
        let scratch = directory.path().join("scratch");
        Self { directory, context: Context { environment, scratch, ..Context::default() } }
    }

    /// Adds a program with this shell script.
    pub fn program(self, name: &str, script: &str) -> Self {
        let path = self.path(name);
        let log = self.path("log");
        let text = format!("#!/bin/sh\necho {name} \"$@\" >> {}\n{script}\n", log.display());
        fs::write(&path, text).expect("write file");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("set the mode");
        self
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the commands that were run, each with its arguments.
    pub fn log(&self) -> Vec<String> {
        let text = fs::read_to_string(self.path("log")).unwrap_or_default();
        // An argument may end with a newline.
        text.replace("\n ", " ").lines().map(str::to_owned).collect()
    }
}
