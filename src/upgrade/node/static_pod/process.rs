//! The process of a static pod, together with the manifest that has started it.

use std::fs;
use std::path::PathBuf;

use super::Manifest;
use crate::layout::{self, Root};
use crate::signal;
use kup_host::module_utils::processes;

/// A static pod that ran when its manifest was read.
pub(super) struct Pod {
    pub name: &'static str,
    pub path: PathBuf,
    pub manifest: Manifest,
    pub process: u32,
    text: String,
}

impl Pod {
    pub(super) fn read(root: Root, name: &'static str) -> Option<Self> {
        let path = root.path(&layout::manifest(name));
        let text = fs::read_to_string(&path).ok()?;
        let manifest = Manifest::parse(name, &text);
        let process = processes::by_command(&manifest.command())?;
        Some(Self { name, path, manifest, process, text })
    }

    /// Returns whether the process from that time still exists.
    pub(super) fn is_running(&self) -> bool {
        signal::exists(self.process)
    }

    pub(super) fn is_replaced(&self) -> bool {
        fs::read_to_string(&self.path).is_ok_and(|new| new != self.text)
    }

    /// Kills the process with the pod's command line, which the kubelet may have started again.
    pub(super) fn kill(&self) {
        processes::by_command(&self.manifest.command()).into_iter().for_each(signal::kill);
    }
}
