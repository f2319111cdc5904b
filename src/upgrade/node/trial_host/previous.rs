//! The previous version of a host, with the files that a rollback would give to it.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;

use super::{Setup, new_files};
use crate::edits::render::{self, Texts};
use crate::edits::{STATIC_PODS, file};
use crate::host_state::HostState;
use crate::layout::{ETCD, KUBELET, Root};
use kup_host::module_utils::{Context, Failure, commands};

/// Restored files by path.
pub(super) struct Previous(BTreeMap<String, String>);

impl Previous {
    pub(super) fn new(context: &Context, setup: &Setup) -> Result<Self, Failure> {
        let mut texts = BTreeMap::new();
        for arguments in &setup.previous {
            let restore = HostState::deserialize(arguments)
                .map_err(|error| Failure::new(error.to_string()))?;
            texts.extend(restore.restored_texts(context)?);
        }
        Ok(Self(texts))
    }

    /// Returns the manifests, if they are restored. etcd stays: today's data are in its format.
    pub(super) fn manifests(&self) -> Texts {
        let read =
            |(name, _): &(&str, &str)| Some(((*name).to_owned(), self.0.get(&file(name))?.clone()));
        let mut manifests: Texts = STATIC_PODS.iter().filter_map(read).collect();
        if let Some((etcd, live)) =
            manifests.get_mut(ETCD).zip(render::live(Root::HOST).remove(ETCD))
        {
            *etcd = live;
        }
        manifests
    }

    /// Returns the manifest of etcd, if it is restored.
    pub(super) fn etcd(&self) -> Option<&str> {
        self.0.get(&file(ETCD)).map(String::as_str)
    }

    /// Returns the previous kubelet if its configuration is restored, which then hides the host's own in the trial.
    pub(super) fn kubelet(&self, context: &Context, setup: &Setup) -> Result<PathBuf, Failure> {
        let Some(text) = self.0.get(&file(KUBELET)) else {
            return commands::program(context, "kubelet");
        };
        let [kubelet] = new_files::programs(context, setup, ["kubelet"])?;
        super::kubelet::replace_configuration(text)?;
        Ok(kubelet)
    }
}
