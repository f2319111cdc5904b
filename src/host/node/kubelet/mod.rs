//! The kubelet of this host: its settings, its version, and its restart.

pub(crate) mod flags_file;
pub(crate) mod options;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value as Json;

use super::certificate::Parsed;
use super::{layout, tree};
use crate::module_utils::process::Process;
use crate::module_utils::{Context, Failure, processes};
use crate::version::Version;

const CLIENT_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-client-current.pem";
/// From this minor version on, a kubelet looks only every 10 to 15 seconds whether a static pod's predecessor has ended.
const DELAYS_PODS: u32 = 22;

/// Returns the `KubeletConfiguration`, or null if it cannot be read.
pub(crate) fn configuration() -> Json {
    let text = fs::read_to_string(layout::KUBELET_CONFIGURATION).unwrap_or_default();
    tree::read(&text).unwrap_or_default()
}

/// Returns whether a kubelet from 1.35 on refuses version 1 of control groups.
pub(crate) fn fail_cgroup_v1() -> bool {
    configuration().get("failCgroupV1").and_then(Json::as_bool).unwrap_or(true)
}

/// Returns the address of the container runtime in the settings of the kubelet.
pub(crate) fn runtime_endpoint() -> Option<String> {
    let text = |path: &str| fs::read_to_string(path).unwrap_or_default();
    let flags = text(flags_file::FILE);
    let flag = flags.split("--container-runtime-endpoint=").nth(1);
    let flag = flag.and_then(|rest| rest.split(['"', ' ', '\n']).next());
    let field = |path: &str| {
        tree::read(&text(path)).ok()?["containerRuntimeEndpoint"].as_str().map(str::to_owned)
    };
    let files = ["/var/lib/kubelet/instance-config.yaml", layout::KUBELET_CONFIGURATION];
    let found = flag.map(str::to_owned).or_else(|| files.into_iter().find_map(field));
    found.filter(|address| !address.is_empty())
}

/// Returns the name of the node: that in the kubelet's certificate, from where an upgrade takes it, or else that of its
/// member of etcd, or else that of the host.
pub(crate) fn node_name(etcd_member: Option<&str>) -> String {
    let certificate = Parsed::read(Path::new(CLIENT_CERTIFICATE));
    let name =
        certificate.as_ref().and_then(|parsed| parsed.common_name.strip_prefix("system:node:"));
    match name.or(etcd_member) {
        Some(name) => name.to_owned(),
        None => rustix::system::uname().nodename().to_string_lossy().to_lowercase(),
    }
}

/// Returns the version of the installed kubelet, which need not be the one that runs.
pub(crate) fn version(context: &Context) -> Result<Option<Version>, Failure> {
    let output = Process::new("kubelet").in_context(context).arg("--version").run()?;
    Ok(output.stdout.split_whitespace().last().and_then(Version::parse))
}

/// Returns whether a restart lets the kubelet start a replaced static pod earlier.
pub(crate) fn delays_pods() -> bool {
    let version = || {
        let output = Process::new(program()?).arg("--version").run().ok()?;
        Version::parse(output.stdout.split_whitespace().last()?)
    };
    version().is_some_and(|version| version.minor >= DELAYS_PODS)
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
