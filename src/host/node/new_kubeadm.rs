//! The target's kubeadm, before it is installed.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use crate::module_utils::files::cannot;
use crate::module_utils::{Context, Failure, packages};

/// The last program, with the version of its package. An upgrade needs it in several tasks, and the package manager takes
/// a second each time. The open file outlives the task's directory, and ends with the agent.
static LAST: Mutex<Option<(String, Arc<File>)>> = Mutex::new(None);

pub(super) struct NewKubeadm(Arc<File>);

impl NewKubeadm {
    /// Downloads and unpacks the package with this version, which can be a pattern.
    pub(super) fn get(context: &Context, version: &str) -> Result<Self, Failure> {
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, file)) = last.as_ref().filter(|(known, _)| known == version) {
            return Ok(Self(Arc::clone(file)));
        }
        let manager = packages::of_kubelet(context)
            .ok_or_else(|| Failure::new("the host has no known package manager"))?;
        let path = packages::program(context, manager, "kubeadm", version, &context.scratch)?;
        let file = Arc::new(File::open(&path).map_err(|error| cannot("read", &path, &error))?);
        *last = Some((version.to_owned(), Arc::clone(&file)));
        Ok(Self(file))
    }

    pub(super) fn path(&self) -> PathBuf {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd()).into()
    }
}
