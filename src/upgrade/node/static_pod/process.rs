//! The process of a static pod, together with the manifest that has started it.

use std::fs;
use std::path::PathBuf;

use super::Manifest;
use crate::layout::{self, Root};
use crate::signal;
use kup_host::module_utils::{connections, processes};

/// A static pod that ran when its manifest was read.
pub(super) struct Pod {
    pub path: PathBuf,
    text: String,
    manifest: Manifest,
    command: Vec<String>,
    process: u32,
}

impl Pod {
    pub(super) fn read(root: Root, name: &str) -> Option<Self> {
        let path = root.path(&layout::manifest(name));
        let text = fs::read_to_string(&path).ok()?;
        let manifest = Manifest::parse(name, &text);
        let command = manifest.command();
        Some(Self { process: processes::by_command(&command)?, path, text, manifest, command })
    }

    /// Returns whether the process from that time still exists.
    pub(super) fn is_running(&self) -> bool {
        signal::exists(self.process)
    }

    /// Returns the process with the pod's command line, which the kubelet may have started again.
    pub(super) fn current_process(&self) -> Option<u32> {
        processes::by_command(&self.command)
    }

    pub(super) fn is_replaced(&self) -> bool {
        fs::read_to_string(&self.path).is_ok_and(|new| new != self.text)
    }

    /// Returns whether this is an etcd that was replaced, and accepts no more clients.
    pub(super) fn is_stopping_etcd(&self) -> bool {
        let urls = self.manifest.flag("listen-client-urls");
        let port = urls.and_then(|urls| urls.rsplit(':').next()?.parse().ok());
        self.is_replaced() && port.is_some_and(|port| !connections::is_listening(port))
    }

    /// Returns whether this is an API server with several etcd members.
    pub(super) fn has_other_etcd(&self) -> bool {
        self.manifest.flag("etcd-servers").is_some_and(|servers| servers.contains(','))
    }

    /// Kills the pod's current process, and returns it.
    pub(super) fn kill(&self) -> Option<u32> {
        self.current_process().inspect(|process| signal::kill(*process))
    }

    pub(super) fn port(&self) -> u16 {
        let port = self.manifest.flag("secure-port");
        port.and_then(|port| port.parse().ok()).unwrap_or(6443)
    }
}
