//! A directory that stands for a host, and for the server that it downloads programs from.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use sha2::Sha256;

use super::{NAMES, Source};
use crate::module_utils::Context;
use crate::module_utils::files::digest_of;

pub(crate) struct Host(tempfile::TempDir);

impl Host {
    /// Creates a host whose PATH has only `bin`, and system programs.
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().expect("create temporary directory"))
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn root(&self) -> String {
        self.0.path().display().to_string()
    }

    pub(crate) fn context(&self) -> Context {
        let path = format!("{}:/bin", self.path("bin").display());
        Context { environment: [("PATH".to_owned(), path)].into(), ..Context::default() }
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("parent")).expect("create");
        fs::write(&path, text).expect("write file");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("mode");
    }

    /// Writes a script.
    pub(crate) fn program(&self, name: &str, script: &str) {
        self.write(name, &format!("#!/bin/sh\n{script}\n"));
    }

    /// Writes an executable file that is not a script.
    pub(crate) fn binary(&self, name: &str) {
        self.write(name, "\u{7f}ELF");
    }

    /// Writes kubeadm, kubelet and kubectl that report a version; `note` is part of their text.
    pub(crate) fn programs(&self, directory: &str, version: &str, note: &str) {
        for name in NAMES {
            let text = match name {
                "kubeadm" => format!("v{version}"),
                "kubelet" => format!("Kubernetes v{version}"),
                _ => format!("{{\"clientVersion\": {{\"gitVersion\": \"v{version}\"}}}}"),
            };
            self.program(&format!("{directory}/{name}"), &format!("echo '{text}' # {note}"));
        }
    }

    /// Creates a server with the programs of a version.
    pub(crate) fn mirror(&self, version: &str, note: &str) -> Source {
        let directory = format!("mirror/{version}");
        self.programs(&directory, version, note);
        for name in NAMES {
            let path = self.path(&directory).join(name);
            let sum = digest_of::<Sha256>(&path).expect("a checksum");
            fs::write(path.with_extension("sha256"), sum).expect("write file");
        }
        let url = format!("file://{}/mirror/{{version}}/{{program}}", self.root());
        Source { url: Some(url), ..Source::default() }
    }
}
