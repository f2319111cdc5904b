//! The target's kubeadm, before it is installed.

use std::fs::{self, File};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::args::HostPath;
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::packages::Program;
use kup_host::module_utils::programs::{Settings, Source};
use kup_host::module_utils::{Context, Failure, packages};

/// The last program, with the version of its package. An upgrade needs it in several tasks, and the package manager takes
/// a second each time. The open file outlives the task's directory, and ends with the agent.
static LAST: Mutex<Option<(String, Arc<File>)>> = Mutex::new(None);

/// The arguments with which a host finds the target's kubeadm.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Packages {
    /// Version of the packages, with `*` as a wildcard.
    pub version: String,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    pub programs: Option<Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    pub folder: Option<HostPath>,
}

impl Packages {
    pub(super) fn kubeadm(&self, context: &Context) -> Result<NewKubeadm, Failure> {
        let Self { version, programs, folder } = self;
        NewKubeadm::get(
            &Settings::in_context(context, programs.clone(), folder.as_deref(), version),
            version,
        )
    }
}

pub(super) struct NewKubeadm(Arc<File>);

impl NewKubeadm {
    /// Downloads and unpacks the package with this version, which can be a pattern.
    fn get(context: &Context, version: &str) -> Result<Self, Failure> {
        if let Some(known) = Self::known(version) {
            return Ok(known);
        }
        let manager = packages::of_kubelet(context)
            .ok_or_else(|| Failure::new("the host has no known package manager"))?;
        let program = Program { manager, name: "kubeadm", version, directory: &context.scratch };
        let path = program.get(context)?;
        let file = File::open(&path).map_err(|error| cannot("read", &path, &error))?;
        Ok(Self::remember(version, file))
    }

    fn remember(version: &str, file: File) -> Self {
        let file = Arc::new(file);
        *LAST.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((version.to_owned(), Arc::clone(&file)));
        Self(file)
    }

    /// Returns the program if an earlier task has needed it.
    pub(super) fn known(version: &str) -> Option<Self> {
        let last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        last.as_ref().filter(|(known, _)| known == version).map(|(_, file)| Self(Arc::clone(file)))
    }

    /// Lets later tasks use the program that a trial has downloaded, without a change of the host's repositories.
    pub(super) fn adopt(context: &Context, version: &str, program: &Path) -> Result<(), Failure> {
        let path = context.scratch.join("kubeadm");
        let copy = || {
            fs::create_dir_all(&context.scratch)?;
            fs::copy(program, &path)?;
            File::open(&path)
        };
        let file = copy().map_err(|error| cannot("write", &path, &error))?;
        Self::remember(version, file);
        Ok(())
    }

    pub(super) fn path(&self) -> PathBuf {
        format!("/proc/{}/fd/{}", std::process::id(), self.0.as_raw_fd()).into()
    }
}
