//! `trial_host`: runs the next version of the control plane on a copy of the cluster.
//!
//! The trial is a process with its own mounts, processes and network (`isolation`). Temporary files are in its memory,
//! and nothing outside of it can reach etcd or be reached by the API server. The process ends with the agent's end of a
//! pipe, and everything disappears with it, also if the agent is killed.

mod access;
mod backup;
mod control_plane;
mod images;
mod isolation;
mod kubelet;
mod launcher;
mod manifest;
mod memory;
mod new_files;
mod preparation;
mod previous;
mod restore;
mod root;

use std::collections::BTreeMap;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::edits::Edit;
use super::edits::patches::Patches;
use super::edits::render::Configuration;
use super::new_kubeadm::NewKubeadm;
use kup_host::module_utils::args::{HostPath, Text};
use kup_host::module_utils::packages::{Names, names};
use kup_host::module_utils::programs::Source;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
pub use launcher::{COMMAND, run};
pub use memory::Usage;

/// Starts or stops a trial of the next version on a control plane.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TrialHost {
    /// Stop the trial instead.
    #[serde(default)]
    pub stop: bool,
    /// Kubernetes version to try.
    pub version: Option<Text>,
    /// Version of the packages, with `*` as a wildcard.
    pub package_version: Option<Text>,
    /// Package repository, as `address` of `kube_repository`.
    pub repository: Option<Text>,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    pub programs: Option<Source>,
    /// Directory with the host's saved states, as in `kube_packages`.
    pub folder: Option<HostPath>,
    /// The configuration with which the cluster will be upgraded.
    #[serde(default)]
    pub configuration: Configuration,
    /// The patches with which this host will be upgraded.
    #[serde(default)]
    pub patches: Patches,
    /// Start the programs and manifests that run now instead, to find what fails only because it is in a trial.
    #[serde(default)]
    pub current: bool,
    /// Start the previous version instead, with the files that `host_state` restores with these arguments.
    #[serde(default)]
    pub previous: Vec<Json>,
    /// With `current`: values that are changed in the manifests and in the kubelet's configuration.
    #[serde(default)]
    pub changes: Vec<Edit>,
    /// With `previous`: the names that the packages had.
    #[serde(default)]
    pub package_names: Option<Names>,
    /// Only download the kubeadm of the version, for later tasks of this run.
    #[serde(default)]
    pub only_kubeadm: bool,
    /// With `archive`: start etcd and the API server of a backup instead, on this snapshot.
    pub snapshot: Option<PathBuf>,
    /// The files of a control plane node in that backup.
    pub archive: Option<PathBuf>,
}

/// Settings of a trial, which its process reads from its standard input.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Setup {
    version: String,
    package_version: String,
    repository: String,
    programs: Option<Source>,
    folder: Option<PathBuf>,
    configuration: Configuration,
    patches: Patches,
    is_current: bool,
    previous: Vec<Json>,
    changes: Vec<Edit>,
    only_kubeadm: bool,
    /// The kubeadm of the packages, if the agent has it already.
    kubeadm: Option<PathBuf>,
    snapshot: Option<PathBuf>,
    archive: Option<PathBuf>,
    group: memory::Group,
    environment: BTreeMap<String, String>,
    /// Arguments of the running kubelet.
    kubelet: Vec<String>,
}

/// A component that does not start with the cluster's settings.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Refusal {
    pub component: String,
    /// The component's own message.
    pub message: String,
    /// File of the host that has the setting, if it is known.
    #[serde(default)]
    pub file: Option<String>,
}

impl Refusal {
    /// Returns whether the message is about a setting. Otherwise the trial itself can be the cause.
    pub fn is_certain(&self) -> bool {
        const SETTINGS: [&str; 7] = [
            "unknown flag",
            "flag provided but not defined",
            "invalid argument \"",
            "feature gate",
            "\" is unknown",
            "invalid configuration:",
            "refuses its input",
        ];
        SETTINGS.iter().any(|text| self.message.contains(text))
    }
}

/// Result of a trial on the host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Started {
    /// Port on the host's loopback interface that forwards to the new API server, if it runs.
    pub port: Option<u16>,
    pub refusals: Vec<Refusal>,
    /// Reason why the trial did not take place.
    pub skipped: Option<String>,
    /// Path of the downloaded kubeadm for other processes of the host, with `only_kubeadm`.
    pub kubeadm: Option<PathBuf>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Stopped {
    pub memory: Option<Usage>,
}

impl TrialHost {
    pub fn start(&self) -> Call<Started> {
        Call::new(self)
    }

    pub fn stop() -> Call<Stopped> {
        Call::new(&Self { stop: true, ..Self::default() })
    }
}

impl Module for TrialHost {
    const DECLARATION: Declaration =
        Declaration::new("trial_host", Repeat::Reads, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if self.stop {
            return Ok(Outcome::from_output(&Stopped { memory: launcher::stop() }));
        }
        let text = |text: Option<Text>| text.map_or_else(String::new, |text| text.0);
        let package_version = text(self.package_version);
        let kubeadm = NewKubeadm::known(&package_version);
        launcher::start(
            context,
            &Setup {
                version: text(self.version),
                package_version,
                repository: text(self.repository),
                programs: self.programs,
                folder: self.folder.map(|folder| folder.to_path_buf()),
                configuration: self.configuration,
                patches: self.patches,
                is_current: self.current,
                previous: self.previous,
                changes: self.changes,
                only_kubeadm: self.only_kubeadm,
                kubeadm: kubeadm.as_ref().map(NewKubeadm::path),
                snapshot: self.snapshot,
                archive: self.archive,
                group: memory::Group::new(),
                environment: names::choose(context, self.package_names.as_ref()).environment,
                kubelet: super::kubelet::arguments(),
            },
        )
    }
}
