//! `boot_host`: compares the running host with what a boot would give.

mod fstab;
mod gpt;
mod kernel;
mod kernel_settings;
mod mounts;
mod selinux;
mod swap;
mod swap_services;
mod units;

use std::fs;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::etcd::LocalMember;
use super::layout::{self, Root};
use super::{images, kubelet};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, glob,
    kernels,
};

const UNITS: &str = "/etc/systemd/system";
/// Directories of a node that are often on a disk of their own.
const DATA: [&str; 6] = [
    "/var/lib/kubelet",
    layout::CONFIGURATION,
    "/var/lib/longhorn",
    "/var/lib/rook",
    "/var/openebs",
    "/opt/local-path-provisioner",
];
/// Files with commands that can run at boot.
const SCRIPTS: [&str; 10] = [
    "/etc/rc.local",
    "/etc/rc.d/rc.local",
    "/etc/crontab",
    "/etc/cron.d/*",
    "/var/spool/cron/root",
    "/var/spool/cron/crontabs/root",
    "/etc/systemd/system/*.service",
    "/etc/systemd/system/*.service.d/*.conf",
    "/usr/lib/systemd/system/kubelet.service.d/*.conf",
    "/var/lib/cloud/scripts/per-boot/*",
];

/// Finds the reasons why the node may not work after a reboot. Changes nothing.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BootHost {
    /// Whether a kernel will be installed before the reboot.
    gets_kernel: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Obstacles {
    pub obstacles: Vec<Obstacle>,
}

/// A difference between the running host and the next boot.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Obstacle {
    pub subject: Subject,
    /// Whether the node would certainly not work.
    pub is_certain: bool,
    pub evidence: String,
    /// A command for the host.
    pub command: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Subject {
    Swap,
    Unit,
    KernelSetting,
    Mount,
    Kernel,
}

impl BootHost {
    pub fn call(gets_kernel: bool) -> Call<Obstacles> {
        Call::new(&Self { gets_kernel })
    }
}

impl Module for BootHost {
    const DECLARATION: Declaration =
        Declaration::new("boot_host", Repeat::Reads, Locking::None, ClusterEffect::None)
            .probe()
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let host = Host::new(Root::HOST);
        let etcd = LocalMember::from_manifest(Root::HOST).map(|member| member.data_dir);
        let data = DATA.iter().map(PathBuf::from).chain([images::directory(context)]).chain(etcd);
        let data: Vec<_> = data.filter(|directory| directory.exists()).collect();
        let settings = kubelet::Settings::next(context);
        let protects_defaults = settings.configuration().protect_kernel_defaults;
        let boot = Path::new(kernels::BOOT);

        let obstacles = [
            if settings.fail_swap_on() { swap::check(&host) } else { Vec::new() },
            units::check(context, &host, &kubelet::runtime::endpoint_or_default()),
            kernel_settings::check(&host, protects_defaults),
            Vec::from_iter(units::stopped_firewall(context)),
            Vec::from_iter(selinux::check(&host)),
            mounts::check(&host, &data),
            Vec::from_iter(kernel::without_initramfs(boot, kernels::boot_time())),
            Vec::from_iter(self.gets_kernel.then(|| kernel::without_room(boot)).flatten()),
        ];
        Ok(Outcome::from_output(&Obstacles { obstacles: obstacles.concat() }))
    }
}

/// The files of a host.
#[derive(Clone, Copy)]
struct Host<'a> {
    root: Root<'a>,
}

impl<'a> Host<'a> {
    fn new(root: Root<'a>) -> Self {
        Self { root }
    }

    /// Returns the text of a file; empty if it cannot be read.
    fn read(&self, path: &str) -> String {
        read(&self.root.path(path))
    }

    fn has(&self, path: &str) -> bool {
        self.root.path(path).exists()
    }

    fn files(&self, pattern: &str) -> Vec<PathBuf> {
        glob::files_matching(&self.root.path(pattern))
    }

    /// Returns whether a command that can run at boot has this text. Its effect is then not known.
    fn has_script_with(&self, text: &str) -> bool {
        let mut scripts = SCRIPTS.iter().flat_map(|pattern| self.files(pattern));
        let has_text = |line: &str| line.contains(text) && !line.starts_with("ExecStop");
        scripts.any(|script| code(&read(&script)).any(has_text))
    }

    fn is_masked(&self, unit: &str) -> bool {
        let target = fs::read_link(self.root.path(UNITS).join(unit));
        target.is_ok_and(|target| target == Path::new("/dev/null"))
    }

    /// Returns whether the kernel has one of these arguments.
    fn has_argument(&self, arguments: &[&str]) -> bool {
        self.read("/proc/cmdline").split_whitespace().any(|word| arguments.contains(&word))
    }

    /// Returns whether the host is a container, whose manager mounts its file systems.
    fn is_container(&self) -> bool {
        self.has("/run/systemd/container")
    }
}

fn read(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// Returns the lines that are neither empty nor comments.
fn code(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
}

/// Runs a check on a host with these files, and returns whether each obstacle is certain, with its evidence.
#[cfg(test)]
fn found(files: &[(&str, &str)], check: impl Fn(&Host) -> Vec<Obstacle>) -> Vec<(bool, String)> {
    let directory = tempfile::tempdir().expect("a directory");
    let root = Root::new(directory.path());
    for (path, text) in files {
        fs::create_dir_all(root.path(path).parent().expect("a parent")).expect("created");
        fs::write(root.path(path), text).expect("written");
    }
    let obstacles = check(&Host::new(root)).into_iter();
    obstacles.map(|obstacle| (obstacle.is_certain, obstacle.evidence)).collect()
}
