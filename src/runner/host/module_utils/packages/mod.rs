//! Package managers of a host, behind one trait.
//!
//! Two questions have different answers: [`of_host`] returns the manager that the distribution consists of, for
//! updates and any package; [`of_kubelet`] returns the one that has installed the kubelet, for everything about
//! kubeadm, kubelet and kubectl. Both return a [`PackageManager`], and nothing else in the program looks for programs
//! such as `apt-get`, or compares names of package managers.
//!
//! A [`Request`] has the steps that all managers share: it chooses versions, skips what is installed, and then calls
//! `download` or `install`. To add a manager, implement the trait in a file here, and add it to `MANAGERS`.

mod apt;
mod cache;
mod dnf;
pub mod fetched;
mod former;
mod keys;
pub mod names;
mod order;
mod programs;
mod reboot;
mod renamed;
mod request;
mod rpm;
mod sources;
mod transaction;
mod uninstalled;
mod zypper;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::args::Number;
pub use super::dpkg::{LOCK_TIMEOUT, PlannedChange, diff};
use super::os_release::{distributions, os_release};
use super::programs::kubelet_of_unit;
use super::{Context, Failure, commands};
pub use apt::Apt;
pub use cache::{Contents, is_package};
pub use dnf::Dnf;
pub use former::Former;
pub use keys::{Expiry, Keyring};
pub use names::Names;
pub use order::Order;
pub use reboot::is_reboot_required;
pub use request::{Request, State};
pub use sources::{Address, Source};
pub use uninstalled::Program;
pub use zypper::Zypper;

/// All package managers. On a distribution that none of them names, the first one that the host has is used: apt is
/// last, because it is also installed next to others.
static MANAGERS: &[&dyn PackageManager] =
    &[&Dnf::V5, &Dnf::V4, &Zypper, &Apt, &programs::PlainPrograms];

/// Packages of Kubernetes.
pub const KUBERNETES: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];

/// Version of each installed package.
pub type Installed = BTreeMap<String, String>;
/// Versions of each package, newest first.
pub type Available = BTreeMap<String, Vec<String>>;

/// A way to install programs on a host.
///
/// It takes package names. The manager that [`of_kubelet`] returns takes program names instead: `kubeadm`,
/// `kubelet` and `kubectl`, whatever their packages are called.
/// Versions are strings of the manager (`1.34.2-1.1`); callers compare them with patterns, or with `Version::parse`.
/// Methods without a default have to be implemented by every manager. Only `set_held`, `refresh`, `download`, `prepare`,
/// `install`, `recover` and `store_keys` change the host; in check mode, `download`, `prepare` and `install` only find out whether they
/// would succeed, and the others are not called.
pub trait PackageManager: Sync {
    /// Returns Ansible's name, the value of the fact `pkg_mgr`.
    fn name(&self) -> &'static str;

    /// Returns the commands that people run, for the advice of the precheck.
    fn manual(&self) -> Manual;

    /// Returns whether the host has the package manager. Always `false` for managers that [`of_host`] must not
    /// return.
    fn is_present(&self, context: &Context) -> bool;

    /// IDs of the distributions that consist of its packages, as in `ID` and `ID_LIKE` of `/etc/os-release`.
    fn distributions(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the package with which it has installed this program.
    fn owner(&self, context: &Context, program: &Path) -> Option<String>;

    /// Returns whether it has installed this program.
    fn owns(&self, context: &Context, program: &Path) -> bool {
        self.owner(context, program).is_some()
    }

    /// Returns those installed packages of Kubernetes that have other names than their programs.
    fn names(&self, _: &Context) -> Result<Names, Failure> {
        Ok(Names::new())
    }

    /// Returns the package with a version of a program of Kubernetes.
    fn name_at(&self, _: &Context, program: &str, _version: &str) -> Result<String, Failure> {
        Ok(program.to_owned())
    }

    /// Returns the versions of those packages that are installed.
    fn installed(&self, context: &Context, names: &[String]) -> Result<Installed, Failure>;

    /// Returns the names of all installed packages, if it can update them.
    fn installed_names(&self, _: &Context) -> Result<Vec<String>, Failure> {
        Ok(Vec::new())
    }

    /// Returns the versions in the configured repositories, also those that holds hide. Packages without any
    /// may be missing.
    fn available(&self, context: &Context, names: &[String]) -> Result<Available, Failure>;

    /// Returns the file of a version that was downloaded or kept, which can be installed without a repository.
    fn cached(&self, context: &Context, name: &str, version: &str) -> Option<PathBuf>;

    /// Returns the directories below which it stores downloaded packages.
    fn caches(&self) -> Vec<&'static str> {
        Some(self.manual().cache).into_iter().filter(|path| path.starts_with('/')).collect()
    }

    /// Returns those packages that an update of the whole host skips. Everything, if there is no such update.
    fn held(&self, context: &Context, names: &[String]) -> Result<Vec<String>, Failure>;

    /// Returns whether `set_held` can hold packages. Otherwise, installed packages are not held.
    fn can_hold(&self) -> bool {
        true
    }

    /// Lets updates of the whole host skip these installed packages, or no longer.
    fn set_held(&self, context: &Context, names: &[String], held: bool) -> Result<(), Failure>;

    /// Updates the lists of available versions, of all repositories or only of those in `sources`. Waits up to
    /// `lock_timeout` seconds for other processes.
    fn refresh(
        &self,
        context: &Context,
        sources: &[Source],
        lock_timeout: u64,
    ) -> Result<(), Failure>;

    /// Downloads the packages, so that `install` needs no network. Returns `None` if they were downloaded before.
    fn download(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure>;

    /// Does everything ahead of `install` that leaves the installed packages unchanged. Returns `None` if that was done
    /// before.
    fn prepare(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        self.download(context, order)
    }

    /// Installs the packages in one step, in spite of holds. Has to continue if the task is stopped
    /// (`Process::uninterrupted`). Afterwards, or after a failure, the packages in `order.held` are still held.
    fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure>;

    /// Updates all packages that are not held; in check mode, only looks for updates. Returns `None` if there are none,
    /// or if this manager has no such update.
    fn update(&self, _: &Context, _: &Update) -> Result<Option<Change>, Failure> {
        Ok(None)
    }

    /// Returns the bytes that these updates would still download, if it can tell.
    fn download_size(&self, _: &Context, _excluded: &[String]) -> Option<u64> {
        None
    }

    /// Removes the packages that were installed for others and that nothing needs any more, except those that match a pattern.
    /// Returns `None` if there are none.
    fn remove_unused(&self, _: &Context, _kept: &[String]) -> Result<Option<Change>, Failure> {
        Err(Failure::new(format!(
            "cannot remove the unused packages: {} cannot do that",
            self.name()
        )))
    }

    /// Completes an installation that was interrupted with the whole host. Called before each change.
    fn recover(&self, _: &Context) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns whether the host has to be rebooted to use all installed packages, such as a new kernel. Debian's
    /// packages create a file for that, which [`is_reboot_required`] finds.
    fn is_reboot_required(&self, _: &Context) -> Result<bool, Failure> {
        Ok(false)
    }

    /// Returns a problem that prevents any installation.
    fn problem(&self, _: &Context) -> Result<Option<String>, Failure> {
        Ok(None)
    }

    /// Returns the name and the ID of another process that uses the package manager now.
    fn lock_holder(&self) -> Option<String> {
        None
    }

    /// Returns whether versions come from repositories that are configured on the host, which an upgrade has to switch.
    fn has_repositories(&self) -> bool {
        true
    }

    /// Keeps the installed Kubernetes for a rollback, next to the saved states of the host, if no repository has it.
    /// Returns whether something was missing there.
    fn keep(&self, _: &Context, _: &Path) -> Result<bool, Failure> {
        Ok(false)
    }

    /// Returns the directories with its settings, package lists and downloads.
    fn directories(&self, _: &Context) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Returns a program of a downloaded package of Kubernetes, without installing it. It is unpacked to the directory.
    fn unpack(
        &self,
        _: &Context,
        package: &Package,
        _program: &str,
        _: &Path,
    ) -> Result<PathBuf, Failure> {
        Err(Failure::new(format!("cannot unpack {}: {} cannot do that", package.name, self.name())))
    }

    /// Returns the files that define the repositories of Kubernetes' packages, and their keys, without a leading
    /// slash. A backup saves them. Managers without such files keep this and the next two defaults.
    fn source_files(&self, _: &Context) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Returns the same files with another address of Kubernetes' repositories. Does not write them.
    fn switched(&self, _: &Context, sources: &[Source], _: Address<'_>) -> Vec<Source> {
        sources.to_vec()
    }

    /// Returns the reason why the host has no repository of Kubernetes that can be used, if its files tell.
    fn unusable_repository(&self, _: &Context) -> Option<String> {
        None
    }

    /// Returns the host's keys for the repositories of Kubernetes, with those that the repositories offer.
    fn keyrings(&self, _: &Context, _: KeyQuery) -> Result<Vec<Keyring>, Failure> {
        Ok(Vec::new())
    }

    /// Returns the key of the repository at an address, if the package manager does not download it by itself.
    fn repository_key(&self, _: &Context, _address: &str) -> Result<Option<Vec<u8>>, Failure> {
        Ok(None)
    }

    /// Replaces the content of one of these keyrings.
    fn store_keys(&self, _: &Context, _: &Keyring, _: &[u8]) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns the versions in the repositories that these files define, which need not be configured.
    fn available_from(
        &self,
        _: &Context,
        _: &[Source],
        _: &[String],
    ) -> Result<Available, Failure> {
        Ok(Available::new())
    }
}

/// The keyrings to look for.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyQuery<'a> {
    /// Address of another repository to ask for keys.
    repository: Option<&'a str>,
    /// Also those without a key that has expired, or does so soon.
    is_all: bool,
}

impl<'a> KeyQuery<'a> {
    /// `repository` can also be a word such as `switch`, which is not an address.
    pub fn new(repository: Option<&'a str>, is_all: bool) -> Self {
        Self { repository: repository.filter(|address| address.contains(":/")), is_all }
    }
}

/// Commands of a package manager, and places, as people use them.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Manual {
    /// Updates all packages that are not held.
    pub update: &'static str,
    /// Instruction that holds Kubernetes' packages, with their usual names.
    pub hold: &'static str,
    /// Reports what [`PackageManager::problem`] returns, and the instruction that fixes it.
    pub problem: &'static str,
    pub repair: &'static str,
    /// Directory with downloaded packages.
    pub cache: &'static str,
    /// Finds out whether packages can be installed.
    pub simulation: &'static str,
    /// Updates the package lists.
    pub refresh: &'static str,
    /// The repository of a minor version, with `1.N` in its place.
    pub repository: &'static str,
}

impl Manual {
    /// Returns the instruction that holds Kubernetes' packages, if some of them have these other names.
    pub fn hold_with(&self, other: &Names) -> String {
        let all = names::complete(other);
        self.hold.replace(
            &KUBERNETES.join(" "),
            &KUBERNETES.map(|program| all[program].as_str()).join(" "),
        )
    }
}

/// An update of the whole host.
#[derive(Debug)]
pub struct Update<'a> {
    /// Patterns of the packages that stay as they are, even if they are not held.
    pub excluded: &'a [String],
    pub only_downloads: bool,
}

/// A package at an exact version.
#[derive(Clone, Debug, PartialEq)]
pub struct Package {
    pub name: String,
    pub version: String,
    /// The installed version, which is another one.
    pub installed: Option<String>,
    /// The file to install, if no repository has the version.
    pub file: Option<PathBuf>,
}

/// Result of a download or an installation; in check mode, of its simulation.
#[derive(Debug, Default)]
pub struct Change {
    /// All changes, including dependencies, if the package manager lists them.
    pub planned: Vec<PlannedChange>,
    pub stdout: String,
    /// A remark of the package manager about a success, such as that the host has to be restarted.
    pub note: Option<String>,
}

/// Default of the argument `lock_timeout`.
pub fn lock_timeout() -> Number {
    Number(LOCK_TIMEOUT as i64)
}

/// Returns the package manager of the distribution.
pub fn of_host(context: &Context) -> Option<&'static dyn PackageManager> {
    of_distribution(context, &distributions(&os_release()))
}

/// Returns the source of Kubernetes' packages: the files that the user's own tasks fetch, or else [`owner_of_kubelet`].
pub fn of_kubelet(context: &Context) -> Option<&'static dyn PackageManager> {
    if fetched::is_used(context) { Some(&fetched::Fetched) } else { owner_of_kubelet(context) }
}

/// Returns the package manager that has installed the kubelet. On a host without a kubelet, that of the distribution.
pub fn owner_of_kubelet(context: &Context) -> Option<&'static dyn PackageManager> {
    let own = of_host(context);
    let mut managers = own.into_iter().chain(MANAGERS.iter().copied());
    let owner = path_of(context, "kubelet")
        .and_then(|kubelet| managers.find(|manager| manager.owns(context, &kubelet)));
    owner.or(own).map(|manager| renamed::by_program(context, manager))
}

/// Returns the installed package of each program of Kubernetes; for one without a package, its own name.
pub fn installed_names(context: &Context) -> Result<Names, Failure> {
    let other = owner_of_kubelet(context).map(|manager| manager.names(context)).transpose()?;
    Ok(names::complete(&other.unwrap_or_default()))
}

/// Returns the file of a program of Kubernetes. The kubelet is the one that its unit starts.
fn path_of(context: &Context, program: &str) -> Option<PathBuf> {
    let of_unit = (program == "kubelet").then(|| kubelet_of_unit(context)).flatten();
    of_unit.or_else(|| commands::find(context, program))
}

/// Returns the package manager with this name.
pub fn named(name: &str) -> Option<&'static dyn PackageManager> {
    MANAGERS.iter().copied().find(|manager| manager.name() == name)
}

/// Returns the paths with which a package may have installed this program: `/bin` can be a link to `/usr/bin`, and the
/// program itself a link.
fn program_paths(program: &Path) -> Vec<PathBuf> {
    let mut paths = vec![program.to_owned()];
    if let Ok(target) = program.canonicalize() {
        let without_usr = target.strip_prefix("/usr").map(|rest| Path::new("/").join(rest));
        paths.push(target);
        paths.extend(without_usr);
    }
    paths.dedup();
    paths
}

fn of_distribution(context: &Context, ids: &[String]) -> Option<&'static dyn PackageManager> {
    let present = || MANAGERS.iter().copied().filter(|manager| manager.is_present(context));
    let is_own = |manager: &&dyn PackageManager| {
        ids.iter().any(|id| manager.distributions().contains(&id.as_str()))
    };
    present().find(is_own).or_else(|| present().next())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    fn name(host: &FakeHost, distribution: &str) -> Option<&'static str> {
        let ids: Vec<_> = distribution.split(' ').map(str::to_owned).collect();
        of_distribution(&host.context, &ids).map(PackageManager::name)
    }

    #[test]
    fn distribution_decides_between_installed_package_managers() {
        let host = FakeHost::new().program("apt-get", "").program("dnf", "").program("zypper", "");
        assert_eq!(name(&host, "debian"), Some("apt"));
        assert_eq!(name(&host, "rhel fedora"), Some("dnf"));
        assert_eq!(name(&host, "suse opensuse"), Some("zypper"));
        assert_eq!(name(&host, ""), Some("dnf"));
        let host = FakeHost::new().program("apt-get", "").program("dnf5", "");
        std::os::unix::fs::symlink("dnf5", host.path("dnf")).expect("link");
        assert_eq!(name(&host, "fedora"), Some("dnf5"));
        assert_eq!(name(&FakeHost::new(), "debian"), None);
    }

    #[test]
    fn kubelet_belongs_to_the_package_manager_that_installed_it() {
        let host =
            || FakeHost::new().program("kubelet", "").program("apt-get", "").program("zypper", "");
        let name = |host: FakeHost| of_kubelet(&host.context).map(PackageManager::name);

        assert_eq!(name(host().program("rpm", "exit 1").program("dpkg-query", "")), Some("apt"));
        assert_ne!(name(host().program("rpm", "").program("dpkg-query", "exit 1")), Some("apt"));
    }
}
