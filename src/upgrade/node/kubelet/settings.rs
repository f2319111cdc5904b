//! The settings of a kubelet with a command line: its flags, its `--config`, and the drop-ins in its `--config-dir`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{Configuration, unit};
use crate::layout::{KUBELET, KUBELET_CONFIGURATION, Root};
use crate::{flags, partial, tree};
use kup_host::module_utils::{Context, glob, processes};

/// Inaccuracy of the age of a process.
const TOLERANCE: Duration = Duration::from_secs(2);

pub(crate) struct Settings {
    pub arguments: Vec<String>,
}

/// Differences between the running kubelet and its files.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Pending {
    /// Names of the flags that its next start adds, removes or changes.
    pub flags: BTreeSet<String>,
    /// Configuration files that were written after its start.
    pub files: Vec<String>,
}

impl Settings {
    pub(crate) fn running() -> Self {
        Self { arguments: super::arguments() }
    }

    /// Returns the settings with which systemd would start the kubelet now.
    pub(crate) fn next(context: &Context) -> Self {
        Self { arguments: unit::next_arguments(context, Root::HOST) }
    }

    /// Returns the file in `--config`, unless it is the one that kubeadm writes.
    pub(crate) fn own_file(&self) -> Option<String> {
        flags::last_value(&self.arguments, "config")
            .filter(|file| *file != KUBELET_CONFIGURATION)
            .map(str::to_owned)
    }

    /// Returns its configuration file, and then the drop-ins in the order in which the kubelet merges them.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let own = flags::last_value(&self.arguments, "config").unwrap_or(KUBELET_CONFIGURATION);
        let pattern = flags::last_value(&self.arguments, "config-dir")
            .map(|directory| Path::new(directory).join("*.conf"));
        let mut drop_ins =
            pattern.map(|pattern| glob::files_matching(&pattern)).unwrap_or_default();
        drop_ins.sort();
        [own.into()].into_iter().chain(drop_ins).collect()
    }

    /// Returns the merged files, without those that cannot be read.
    pub(crate) fn configuration(&self) -> Configuration {
        let mut merged = Json::Null;
        for text in self.files().iter().filter_map(|file| fs::read_to_string(file).ok()) {
            if let Ok(document @ Json::Object(_)) = tree::read(&text) {
                merge(&mut merged, document);
            }
        }
        partial::from_json(&merged)
    }

    /// Returns the value of a flag, or else its field in the files.
    fn flag_or(
        &self,
        flag: &str,
        field: impl FnOnce(Configuration) -> Option<String>,
    ) -> Option<String> {
        let of_flag = flags::last_value(&self.arguments, flag).map(str::to_owned);
        of_flag.or_else(|| field(self.configuration()))
    }

    pub(crate) fn cgroup_driver(&self) -> Option<String> {
        self.flag_or("cgroup-driver", |files| files.cgroup_driver)
    }

    pub(crate) fn resolv_conf(&self) -> Option<String> {
        self.flag_or("resolv-conf", |files| files.resolv_conf)
    }

    pub(crate) fn static_pod_path(&self) -> Option<String> {
        self.flag_or("pod-manifest-path", |files| files.static_pod_path)
    }

    /// Returns the address of the container runtime, unless the kubelet uses its default.
    pub(crate) fn runtime_endpoint(&self) -> Option<String> {
        let endpoint = self
            .flag_or("container-runtime-endpoint", |files| Some(files.container_runtime_endpoint));
        endpoint.filter(|endpoint| !endpoint.is_empty())
    }

    /// Returns whether the kubelet refuses to start with swap.
    pub(crate) fn fail_swap_on(&self) -> bool {
        self.switch("fail-swap-on").or(self.configuration().fail_swap_on).unwrap_or(true)
    }

    /// Returns whether a kubelet from 1.35 on refuses version 1 of control groups.
    pub(crate) fn fail_cgroup_v1(&self) -> bool {
        self.switch("fail-cgroupv1").or(self.configuration().fail_cgroup_v1).unwrap_or(true)
    }

    fn switch(&self, flag: &str) -> Option<bool> {
        flags::last_value(&self.arguments, flag)
            .map(|value| !matches!(value, "false" | "False" | "FALSE" | "f" | "F" | "0"))
    }

    /// Compares the settings of the next start with the running kubelet, if there is one.
    pub(crate) fn pending(&self) -> Pending {
        let age = processes::outside_of_containers(KUBELET).find_map(processes::age);
        let age = age.and_then(|age| Duration::try_from_secs_f64(age).ok());
        age.map(|age| self.changes_since(&Self::running(), age)).unwrap_or_default()
    }

    fn changes_since(&self, running: &Self, age: Duration) -> Pending {
        let (next, now) = (self.flags(), running.flags());
        let flags = next.keys().chain(now.keys()).filter(|name| next.get(*name) != now.get(*name));

        let is_newer = |file: &&PathBuf| {
            let written = fs::metadata(file).and_then(|metadata| metadata.modified()).ok();
            written
                .and_then(|time| time.elapsed().ok())
                .is_some_and(|since| since + TOLERANCE < age)
        };
        Pending {
            flags: flags.map(|name| format!("--{name}")).collect(),
            files: self
                .files()
                .iter()
                .filter(is_newer)
                .map(|file| file.display().to_string())
                .collect(),
        }
    }

    fn flags(&self) -> BTreeMap<&str, &str> {
        flags::occurrences(&self.arguments)
            .into_iter()
            .map(|flag| (flag.name, flag.value))
            .collect()
    }
}

/// Merges mappings key by key. Any other value replaces the earlier one.
fn merge(merged: &mut Json, later: Json) {
    match (merged, later) {
        (Json::Object(merged), Json::Object(later)) => {
            for (key, value) in later {
                merge(merged.entry(key).or_insert(Json::Null), value);
            }
        }
        (merged, later) => *merged = later,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(directory: &Path, flags: &str) -> Settings {
        let line = format!("--config {0}/own.yaml --config-dir={0} {flags}", directory.display());
        Settings { arguments: line.split_whitespace().map(str::to_owned).collect() }
    }

    #[test]
    fn flag_overrides_drop_in_which_overrides_the_own_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let write =
            |name: &str, text: &str| fs::write(directory.path().join(name), text).expect("a file");
        let refuses = |flags: &str| settings(directory.path(), flags).fail_swap_on();
        assert!(refuses(""));

        write("own.yaml", "{failSwapOn: false, failCgroupV1: false}");
        assert!(!refuses("") && refuses("--fail-swap-on"));

        write("10-swap.conf", "failSwapOn: true");
        assert!(refuses("") && !refuses("--fail-swap-on=false"));
        assert!(!settings(directory.path(), "").fail_cgroup_v1());
    }

    #[test]
    fn changed_flags_and_newer_files_are_pending() {
        let directory = tempfile::tempdir().expect("a directory");
        fs::write(directory.path().join("own.yaml"), "{}").expect("a file");
        let running = settings(directory.path(), "--v=2 --max-pods 50 --node-ip=a");

        let same = settings(directory.path(), "--max-pods=50 --node-ip=a --v=2")
            .changes_since(&running, Duration::ZERO);
        let other = settings(directory.path(), "--v=4 --max-pods=50")
            .changes_since(&running, Duration::from_hours(9));

        assert_eq!(same, Pending::default());
        assert_eq!(
            (Vec::from_iter(other.flags), other.files.len()),
            (vec!["--node-ip".into(), "--v".into()], 1)
        );
    }
}
