//! `kube_packages`: Kubernetes' packages installed at a version and held there, with any package manager.

use schemars::JsonSchema;
use serde::Deserialize;

use super::kube_repository::KubeRepository;
use super::kubelet::unit;
use super::layout::KUBELET;
use kup_host::module_utils::args::{Flag, HostPath, Number, Text, TextList};
use kup_host::module_utils::packages::{self, KUBERNETES, Names, Request, State, names};
use kup_host::module_utils::programs::{Settings, Source};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part, Repeat,
};

/// Installs packages at a version and holds them, downloads them, or holds and unholds installed packages. For
/// kubeadm, kubelet and kubectl, it uses the package manager that has installed the kubelet; for others, that of the
/// distribution.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubePackages {
    /// Names of the packages. `kubeadm`, `kubelet` and `kubectl` stand for the packages that have these programs on the
    /// host, whatever they are called.
    packages: TextList,
    /// The package of each of these programs at this version, as in the setting `kube_package_names`. Default: that
    /// setting in the built-in playbooks, or else the installed name with the new minor version.
    package_names: Option<Names>,
    /// Version to install: exact (`1.34.9-1.1`) or with a wildcard (`1.34.*`, which selects the newest match). An
    /// exact version that no repository has is installed from the package manager's cache.
    version: Option<Text>,
    /// Desired state: `installed` installs `version` and holds the packages, `downloaded` only makes it available for
    /// a later installation, `prepared` also decompresses a single package of apt, so that its installation is as short
    /// as possible, `held` and `unheld` only set or remove the hold. Default: `installed`.
    #[serde(default)]
    state: State,
    /// Hold the packages after their installation, so that updates of the whole host skip them: with `apt-mark`, or
    /// with a version lock of dnf or zypper unless the repository excludes them. With `false`, only those that were
    /// held are held again. Default: `true`.
    #[serde(default = "Flag::yes")]
    hold: Flag,
    /// Update the package lists first. Default: `false`.
    #[serde(default)]
    update_cache: Flag,
    /// Install an older version than the installed one. Default: `false`.
    #[serde(default)]
    allow_downgrade: Flag,
    /// Seconds to wait while another process uses the package manager. Default: `120`.
    #[serde(default = "packages::lock_timeout")]
    lock_timeout: Number,
    /// Source of kubeadm, kubelet and kubectl on hosts that have them as plain programs, without packages: a mapping
    /// with `url` and `checksums`, as the setting `kube_programs`. Default: dl.k8s.io.
    programs: Option<Source>,
    /// Directory with the host's saved states, which contains downloaded and previous programs. Default:
    /// `/var/lib/kup-play/backup`.
    folder: Option<HostPath>,
    /// Arguments of an earlier task with `kube_repository`. In check mode, that task has not switched the repository, so
    /// the version is also looked for in the one that it would configure. Default: none.
    repository: Option<KubeRepository>,
}

impl Module for KubePackages {
    const DECLARATION: Declaration =
        Declaration::new("kube_packages", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages);
    const NEEDS: Needs<Self> = Some(|task, situation| {
        if task.state != State::Installed {
            return Vec::new();
        }

        situation.installation(&task.packages.0)
    });

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if let Some(repository) = self.repository.filter(|_| context.check) {
            repository.run(context)?;
        }
        let context = &names::choose(context, self.package_names.as_ref());

        // Kubernetes can be on a host without packages, but not containerd for example.
        let is_kubernetes = |name: &String| KUBERNETES.contains(&name.as_str());
        let manager = match self.packages.0.iter().all(is_kubernetes) {
            true => packages::owner_of_kubelet(context),
            false => packages::of_host(context),
        };
        let manager = manager.ok_or_else(|| {
            Failure::new("cannot install packages: the host has no known package manager")
        })?;
        let version = self.version.as_ref().map(|version| version.0.as_str());
        let folder = self.folder.as_deref();
        let context =
            Settings::in_context(context, self.programs, folder, version.unwrap_or_default());
        let request = Request {
            names: &self.packages.0,
            version,
            state: self.state,
            hold: self.hold.0,
            update_cache: self.update_cache.0,
            allow_downgrade: self.allow_downgrade.0,
            lock_timeout: u64::try_from(self.lock_timeout.0).unwrap_or(0),
        };
        let install = || super::kube_repository::request(&context, manager, &request);
        let replaces_kubelet =
            self.state == State::Installed && request.names.iter().any(|name| name == KUBELET);
        if replaces_kubelet && !context.check {
            unit::keeping_enabled(&context, install)
        } else {
            install()
        }
    }
}
