//! The kubelet of this host: its settings, its version, and its restart.

pub(crate) mod checkpoint;
mod configuration;
pub(crate) mod dns;
pub(crate) mod dry_start;
pub(crate) mod eviction;
pub(crate) mod flags_file;
pub(crate) mod options;
pub(crate) mod runtime;
pub(crate) mod settings;
pub(crate) mod unit;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

pub(crate) use self::configuration::Configuration;
pub(crate) use self::settings::Settings;
use super::certificate::Parsed;
use super::{flags, layout, partial};
use crate::releases::DELAYS_PODS;

use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, Failure, commands, processes, programs};
use kup_host::version::Version;

/// Default directory of the kubelet's data.
const DIRECTORY: &str = "/var/lib/kubelet";

/// Returns the `KubeletConfiguration` of the running kubelet, or else kubeadm's. It is empty if it cannot be read.
pub(crate) fn configuration() -> Configuration {
    Settings::running().configuration()
}

/// Returns the files of a kubelet with these arguments one by one, without those that cannot be read.
fn documents(arguments: &[String]) -> Vec<Configuration> {
    Settings { arguments: arguments.to_vec() }
        .files()
        .into_iter()
        .filter_map(partial::read)
        .collect()
}

/// Files in which packages and kubeadm set the kubelet's flags.
const KUBELET_FLAGS: [&str; 3] =
    ["/etc/default/kubelet", "/etc/sysconfig/kubelet", "/var/lib/kubelet/kubeadm-flags.env"];

/// Returns whether the kubelet has its driver of control groups only by default.
pub(crate) fn lacks_cgroup_driver() -> bool {
    let arguments = arguments();
    let documents = documents(&arguments);
    !documents.is_empty()
        && documents.iter().all(|document| document.cgroup_driver.is_none())
        && flags::last_value(&arguments, "cgroup-driver").is_none()
}

/// Returns the arguments of the running kubelet.
pub(crate) fn arguments() -> Vec<String> {
    let mut found = processes::all().filter(|(_, words)| processes::is_program(words, "kubelet"));
    let words = found.next().map(|(_, words)| words).unwrap_or_default();
    let words = words.split(|byte| *byte == 0).skip(1);
    words
        .map(|word| String::from_utf8_lossy(word).into_owned())
        .filter(|word| !word.is_empty())
        .collect()
}

/// Returns the name of the node: that in the kubelet's certificate, from where an upgrade takes it, or else that of its
/// etcd member, or else that of the host.
pub(crate) fn node_name(etcd_member: Option<&str>) -> String {
    certified_name().or_else(|| etcd_member.map(str::to_owned)).unwrap_or_else(host_name)
}

/// Returns the name under which the kubelet has registered; None on a host that has not joined a cluster.
pub(crate) fn registered_name() -> Option<String> {
    let overridden = || flags::last_value(&arguments(), "hostname-override").map(str::to_lowercase);
    let has_joined = Path::new(layout::KUBELET_CONF).exists();
    has_joined.then(|| certified_name().or_else(overridden).unwrap_or_else(host_name))
}

fn certified_name() -> Option<String> {
    let certificate = Parsed::read(Path::new(layout::KUBELET_CERTIFICATE))?;
    certificate.common_name.strip_prefix("system:node:").map(str::to_owned)
}

/// Returns the directory of the kubelet's data.
pub(crate) fn directory() -> PathBuf {
    flags::last_value(&arguments(), "root-dir").unwrap_or(DIRECTORY).into()
}

/// Returns the UIDs of the kubelet's pods. Static pods have a hash instead.
pub(crate) fn pods() -> BTreeSet<String> {
    let entries = fs::read_dir(directory().join("pods")).into_iter().flatten().flatten();
    entries
        .filter_map(|entry| entry.file_name().into_string().ok())
        .filter(|name| name.contains('-'))
        .collect()
}

pub(crate) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().to_lowercase()
}

/// Returns the version of the installed kubelet, which need not be the one that runs.
pub(crate) fn version(context: &Context) -> Result<Option<Version>, Failure> {
    // Another one can come first in the path.
    let program = programs::kubelet_of_unit(context);
    let program = program.map_or_else(|| commands::program(context, "kubelet"), Ok)?;
    Ok(programs::version(context, "kubelet", &program))
}

/// Returns whether a restart lets the kubelet start a replaced static pod earlier.
pub(crate) fn delays_pods() -> bool {
    let version = || {
        let output = Process::new(program()?).arg("--version").with_query_timeout().run().ok()?;
        Version::parse(output.stdout.split_whitespace().last()?)
    };
    version().is_some_and(|version| version.minor >= DELAYS_PODS)
}

pub(crate) fn is_running() -> bool {
    processes::outside_of_containers(layout::KUBELET).next().is_some()
}

/// Starts the kubelet, unless it is running.
pub(crate) fn start() {
    if !is_running() {
        let _ = Process::new("systemctl").args(["start", "kubelet"]).run();
    }
}

/// Returns whether a file with the kubelet's flags mentions this one. That is known also while the kubelet is stopped.
pub(crate) fn is_configured_with(flag: &str) -> bool {
    let mut texts = KUBELET_FLAGS.iter().filter_map(|path| fs::read_to_string(path).ok());
    texts.any(|text| text.contains(flag))
}

/// Restarts the kubelet, unless it was stopped, or that would start another version on a node that is not drained.
pub(crate) fn restart() {
    if program().is_some() {
        let _ = Process::new("systemctl").args(["restart", "kubelet"]).run();
    }
}

/// Returns the program of the running kubelet, unless it has been replaced.
fn program() -> Option<PathBuf> {
    let process = processes::outside_of_containers("kubelet").next()?;
    // The name of a replaced file ends with " (deleted)".
    fs::read_link(format!("/proc/{process}/exe")).ok().filter(|program| program.exists())
}
