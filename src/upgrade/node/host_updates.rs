//! `host_updates`: updates of the operating system, with any package manager.

use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::room::{self, Disk, Watched};
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::module_utils::packages::{
    self, Change, Contents, KUBERNETES, LOCK_TIMEOUT, PackageManager, PlannedChange, Update,
};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part,
    Repeat, SchemaOf, glob, kernels, schema_of,
};
use kup_host::module_utils::{Milestone, Topic};

/// Packages of containerd: that of the distributions, and Docker's.
pub const CONTAINERD: [&str; 2] = ["containerd", "containerd.io"];
/// Packages that a node needs, although the one that once depended on them may be gone.
const NEEDED: [&str; 8] = [
    "containerd*",
    "cri-o*",
    "cri-tools",
    "crun",
    "runc",
    "kubernetes-cni",
    "conntrack*",
    "iptables*",
];
/// Bytes of an average package.
const PACKAGE_SIZE: u64 = 5 << 20;
/// Packages of RPM distributions whose version is that of the kernel.
const RPM_KERNELS: [&str; 4] = ["kernel", "kernel-core", "kernel-default", "kernel-uek"];

/// Updates the packages of a host, or looks for updates. Held packages and the packages of kubeadm, kubelet and kubectl are
/// left out.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostUpdates {
    /// Desired state. Default: `installed`.
    #[serde(default)]
    state: State,
    /// Further packages that are neither updated nor removed, with `*` as a wildcard. Default: none.
    #[serde(default)]
    exclude: TextList,
    /// Update the package lists first. Default: true.
    #[serde(default = "Flag::yes")]
    update_cache: Flag,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Installs the updates.
    #[default]
    Installed,
    /// Only downloads them.
    Downloaded,
    /// Only looks for them.
    Listed,
    /// Only returns whether a reboot is required.
    Ignored,
    /// Removes the packages that nothing needs any more, except a container runtime and its tools.
    Cleaned,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Updates {
    /// Whether the host had updates.
    pub available: bool,
    /// Number of the packages that they change.
    pub packages: usize,
    /// Version of the kernel among them, if any.
    pub kernel: Option<String>,
    /// Version of containerd among them, if any.
    pub containerd: Option<String>,
    /// Whether the host has to be rebooted to use what is installed.
    pub reboot_required: bool,
    /// ID of the host's present boot.
    pub boot_id: String,
    /// For `listed`: the installed packages that `exclude` matches.
    #[serde(default)]
    pub excluded: Vec<String>,
    /// For `listed`: the bytes that the updates would download. With dnf and zypper, this is an estimate.
    #[serde(default)]
    pub download_size: u64,
    /// The file system that they would be downloaded to.
    #[serde(default)]
    #[schemars(skip)]
    pub disk: Option<Disk>,
}

impl HostUpdates {
    pub fn list(exclude: Vec<String>, update_cache: bool) -> Call<Updates> {
        let (exclude, update_cache) = (TextList(exclude), Flag(update_cache));
        Call::new(&Self { state: State::Listed, exclude, update_cache })
    }

    pub fn ignore() -> Call<Updates> {
        let (exclude, update_cache) = (TextList::default(), Flag(false));
        Call::new(&Self { state: State::Ignored, exclude, update_cache })
    }

    fn excluded(&self, context: &Context) -> Result<Vec<String>, Failure> {
        let manager = packages::of_host(context)
            .filter(|_| self.state == State::Listed && !self.exclude.0.is_empty());
        let mut names =
            manager.map_or(Ok(Vec::new()), |manager| manager.installed_names(context))?;
        names.retain(|name| self.exclude.0.iter().any(|pattern| glob::matches(pattern, name)));
        Ok(names)
    }

    fn left_out(&self, context: &Context) -> Result<Vec<String>, Failure> {
        let kubernetes = packages::installed_names(context)?;
        let usual = KUBERNETES.iter().map(|program| kubernetes[*program].clone());
        Ok(usual.chain(self.exclude.0.clone()).collect())
    }

    fn download_size(&self, context: &Context, packages: usize) -> u64 {
        let manager = packages::of_host(context);
        let exact = manager
            .and_then(|manager| manager.download_size(context, &self.left_out(context).ok()?));
        exact.unwrap_or(packages as u64 * PACKAGE_SIZE)
    }

    fn change(
        &self,
        context: &Context,
        manager: &dyn PackageManager,
    ) -> Result<Option<Change>, Failure> {
        let excluded = self.left_out(context)?;
        if self.state == State::Cleaned {
            return manager
                .remove_unused(context, &[&excluded[..], &NEEDED.map(str::to_owned)].concat());
        }
        if self.update_cache.0 && !context.check {
            manager.refresh(context, &[], LOCK_TIMEOUT)?;
        }

        let check = context.check || self.state == State::Listed;
        let update =
            Update { excluded: &excluded, only_downloads: self.state == State::Downloaded };
        manager.update(&Context { check, ..context.clone() }, &update)
    }
}

impl Module for HostUpdates {
    const DECLARATION: Declaration =
        Declaration::new("host_updates", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Packages);
    const NEEDS: Needs<Self> = Some(|task, situation| match task.state {
        State::Installed => situation.drained(),
        _ => Vec::new(),
    });
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Updates>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let cache = packages::of_host(context).map(Contents::read);
        let change = match packages::of_host(context) {
            _ if self.state == State::Ignored => None,
            Some(manager) => self.change(context, manager)?,
            None => {
                return Err(Failure::new(
                    "cannot update the host: it has neither apt, dnf nor zypper",
                )
                .with_hint("set maintenance_packages: false, and update it with node_tasks"));
            }
        };

        let planned = change.as_ref().map_or(&[][..], |change| &change.planned);
        let is_planned = self.state == State::Listed && change.is_some();
        let updates = Updates {
            available: change.is_some(),
            packages: planned.len(),
            kernel: planned.iter().find_map(kernel),
            containerd: planned.iter().find_map(containerd),
            reboot_required: packages::is_reboot_required(context)?,
            boot_id: kernels::boot_id().unwrap_or_default(),
            excluded: self.excluded(context)?,
            download_size: if is_planned { self.download_size(context, planned.len()) } else { 0 },
            disk: is_planned
                .then(|| Watched::read(context).disk(Path::new(room::PACKAGES)))
                .flatten(),
        };
        let outcome = Outcome::changed(updates.available && self.state != State::Listed)
            .with_output(&updates)
            .with_proofs(cache.and_then(|cache| cache.downloads()));

        let Some(Change { planned, stdout, note }) = change else { return Ok(outcome) };
        let evidence = (self.state == State::Installed)
            .then(|| Milestone::evidence(Topic::Updates, planned.iter().map(describe)));
        let outcome = outcome
            .with("changes", json!(planned))
            .with_milestones(evidence)
            .with("stdout", stdout);
        Ok(note.into_iter().fold(outcome, |outcome, note| outcome.with("msg", note)))
    }
}

fn describe(PlannedChange { name, from, to }: &PlannedChange) -> String {
    match (from, to) {
        (Some(from), Some(to)) => format!("{name} from {from} to {to}"),
        (None, Some(to)) => format!("{name} {to}"),
        (_, None) => format!("{name} removed"),
    }
}

/// Returns the version of the kernel that a change installs. Debian has it in the name.
fn kernel(change: &PlannedChange) -> Option<String> {
    let version = change.to.as_deref()?;
    match change.name.strip_prefix("linux-image-") {
        Some(release) => {
            release.starts_with(|c: char| c.is_ascii_digit()).then(|| release.to_owned())
        }
        None => RPM_KERNELS.contains(&change.name.as_str()).then(|| without_epoch(version)),
    }
}

fn containerd(change: &PlannedChange) -> Option<String> {
    change.to.as_deref().filter(|_| CONTAINERD.contains(&change.name.as_str())).map(without_epoch)
}

fn without_epoch(version: &str) -> String {
    version.split_once(':').map_or(version, |(_, rest)| rest).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use kup_host::module_utils::testing::FakeHost;

    #[test]
    fn listing_names_kernel_and_runtime_and_excludes_kubernetes() {
        let script = "for word; do case $word in -oDir*) cat \"${word#*=}\" ;; esac; done
            echo 'Inst linux-image-amd64 [6.1.115-1] (6.1.119-1 Debian [amd64])'
            echo 'Inst linux-image-6.1.0-28-amd64 (6.1.119-1 Debian [amd64])'
            echo 'Inst containerd.io [1.7.24-1] (1:2.1.4-1 Docker [amd64])'
            case $* in *--print-uris*) echo \"'http://a/a.deb' a.deb 700 MD5Sum:0\" ;; esac";
        let host = FakeHost::new().program("apt-get", script).program("dpkg-query", "");
        let module = HostUpdates {
            state: State::Listed,
            exclude: TextList::default(),
            update_cache: Flag(false),
        };

        let outcome = module.run(&host.context).expect("a list");

        let result = &outcome.result;
        assert_eq!(
            [&result["packages"], &result["kernel"], &result["containerd"]],
            [&json!(3), &json!("6.1.0-28-amd64"), &json!("2.1.4-1")]
        );
        assert!(result["stdout"].as_str().is_some_and(|text| text.contains("Package: kubelet\n")));
        assert_eq!((outcome.changed, &result["download_size"]), (false, &json!(700)));
    }

    #[test]
    fn listing_names_the_excluded_packages() {
        let host = FakeHost::new()
            .program("apt-get", "true")
            .program("dpkg-query", "echo containerd.io ii 1; echo nvidia-smi hi 1");
        let exclude = TextList(vec!["containerd".to_owned(), "nvidia-*".to_owned()]);
        let module = HostUpdates { state: State::Listed, exclude, update_cache: Flag(false) };

        assert_eq!(
            module.run(&host.context).expect("a list").result["excluded"],
            json!(["nvidia-smi"])
        );
    }
}
