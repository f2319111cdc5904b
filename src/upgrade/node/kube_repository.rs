//! `kube_repository`: the package repository of a minor version.

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::args::{self, Text};
use kup_host::module_utils::files::write;
use kup_host::module_utils::packages::{
    self, Address, Available, LOCK_TIMEOUT, Names, Package, PackageManager, Request, Source, names,
};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Milestone, Module, Outcome, Part,
    Repeat, SchemaOf, glob, schema_of,
};
use kup_host::version::Version;

/// Values of `address` for the repository that is configured, with another minor version or as it is.
const SWITCH: &str = "switch";
const KEEP: &str = "keep";

/// Points the package repository of Kubernetes to the minor version of `version`, and updates only its
/// package lists. Changes nothing if one repository has all minor versions. If the repository does not
/// have the version, the task fails, and the previous repository stays configured. Does nothing on hosts without
/// packages of Kubernetes.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubeRepository {
    /// Kubernetes version to install, such as `1.34.9`.
    version: Text,
    /// Address of the new repository, `switch` for the configured one with its `/v1.N/` replaced, or
    /// `keep` to change nothing and only check that it has the version. Default: `switch`.
    #[serde(default = "switch")]
    address: Text,
    /// The packages of that version, as in `kube_packages`.
    package_names: Option<Names>,
}

fn switch() -> Text {
    Text(SWITCH.to_owned())
}

impl KubeRepository {
    pub(super) fn new(version: &str, address: &str) -> Self {
        Self {
            version: Text(version.to_owned()),
            address: Text(address.to_owned()),
            package_names: None,
        }
    }
}

#[derive(Serialize, JsonSchema)]
struct Switched {
    /// Files that were changed.
    files: Vec<String>,
}

impl Module for KubeRepository {
    const DECLARATION: Declaration =
        Declaration::new("kube_repository", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages);
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Switched>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let version = args::version(&self.version.0)?;
        let context = &names::choose(context, self.package_names.as_ref());
        let manager =
            packages::owner_of_kubelet(context).filter(|manager| manager.has_repositories());
        let Some(manager) = manager else {
            return Ok(Outcome::from_output(&Switched { files: Vec::new() }));
        };
        let host = Host { context, manager, version };
        let mut changes = host.changes(&self.address.0)?;
        if changes.is_empty()
            && !context.check
            && let Err(failure) = host.require_version()
        {
            // apt knows the repositories only once their lists were updated.
            changes = host.changes(&self.address.0)?;
            if changes.is_empty() {
                return Err(failure);
            }
        }
        if !context.check && !changes.is_empty() {
            host.replace(&changes)?;
        }
        *pending() =
            changes.iter().filter(|_| context.check).map(|change| change.new.clone()).collect();
        let mut outcome = Outcome::changed(!changes.is_empty());
        if outcome.changed && !context.check {
            outcome = outcome.with_milestones([Milestone::Repository]);
        }
        let mut files = Vec::new();
        for Change { old, new } in changes {
            let path = format!("/{}", new.path.display());
            if context.diff {
                outcome = outcome.with_diff(Diff::of(path.clone(), old.text, new.text));
            }
            files.push(path);
        }
        Ok(outcome.with_output(&Switched { files }))
    }
}

/// Returns the repositories that the last task would have configured, if it ran in check mode.
fn pending() -> MutexGuard<'static, Vec<Source>> {
    static PENDING: Mutex<Vec<Source>> = Mutex::new(Vec::new());
    PENDING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a request. In check mode, its packages can also come from the repository that an earlier task would have configured.
pub(super) fn request(
    context: &Context,
    manager: &dyn PackageManager,
    request: &Request,
) -> Result<Outcome, Failure> {
    let sources = pending().clone();
    let failure = match request.run(context, manager) {
        Err(failure) if context.check && !sources.is_empty() => failure,
        result => return result,
    };

    let offered = manager.available_from(context, &sources, request.names)?;
    let fits = |version: &&String| glob::matches(request.version.unwrap_or("*"), version);
    let installed = manager.installed(context, request.names)?;
    let mut packages = Vec::new();
    for name in request.names {
        let present = installed.get(name);
        let mut versions = present.into_iter().chain(offered.get(name).into_iter().flatten());
        let Some(version) = versions.find(fits) else { return Err(failure) };
        let (name, version, installed) = (name.clone(), version.clone(), present.cloned());
        packages.push(Package { name, version, installed, file: None });
    }

    let outcome =
        Outcome::changed(true).with("msg", "the repository of the version is not configured yet");
    Ok(request.diff(context, manager, &packages)?.into_iter().fold(outcome, Outcome::with_diff))
}

/// A file with repositories that has to change.
struct Change {
    old: Source,
    new: Source,
}

struct Host<'a> {
    context: &'a Context,
    manager: &'a dyn PackageManager,
    /// Version that the repositories are to have.
    version: Version,
}

/// Returns the versions of the packages in the repository that the module would configure for `version`; nothing
/// if it is configured already.
pub(super) fn available_next(
    context: &Context,
    manager: &dyn PackageManager,
    address: &str,
    version: Version,
    names: &[String],
) -> Result<Available, Failure> {
    let changes = Host { context, manager, version }.changed_files(address)?;
    let sources: Vec<_> = changes.into_iter().map(|change| change.new).collect();
    match sources.is_empty() {
        true => Ok(Available::new()),
        false => manager.available_from(context, &sources, names),
    }
}

/// Returns the versions of kubeadm that the configured repositories have and, if `repository` is not
/// `keep`, the one that the module would configure for `target`.
pub(super) fn offered_versions(
    context: &Context,
    repository: &str,
    target: Version,
) -> Result<Vec<String>, Failure> {
    let manager = packages::owner_of_kubelet(context).ok_or_else(|| {
        Failure::new("cannot list the available packages: unknown package manager")
    })?;
    let kubeadm = ["kubeadm".to_owned()];
    let mut available = manager.available(context, &kubeadm)?;
    let mut versions = available.remove("kubeadm").unwrap_or_default();
    if repository != KEEP {
        let next = available_next(context, manager, repository, target, &kubeadm)?;
        versions.extend(next.into_values().flatten());
    }
    Ok(versions)
}

impl Host<'_> {
    fn changes(&self, address: &str) -> Result<Vec<Change>, Failure> {
        match address {
            KEEP => Ok(Vec::new()),
            // Another repository may have the version already.
            SWITCH if self.available().is_ok_and(|versions| self.has_version(&versions)) => {
                Ok(Vec::new())
            }
            address => self.changed_files(address),
        }
    }

    fn changed_files(&self, address: &str) -> Result<Vec<Change>, Failure> {
        let address = match address {
            SWITCH => Address::Minor(self.version.minor),
            url => Address::Url(url),
        };
        let files = self.manager.source_files(self.context);
        let old = Source::read_all(Path::new("/"), &files)?;
        let new = self.manager.switched(self.context, &old, address);
        let changes = old.into_iter().zip(new).map(|(old, new)| Change { old, new });
        Ok(changes.filter(|change| change.new != change.old).collect())
    }

    /// Writes the new files and updates their package lists. If the repositories do not have the version, restores
    /// the old files.
    fn replace(&self, changes: &[Change]) -> Result<(), Failure> {
        let put = |source: &Source| {
            write(&Path::new("/").join(&source.path), &mut source.text.as_bytes(), None, false)
        };
        let new: Vec<_> = changes.iter().map(|change| change.new.clone()).collect();
        let old: Vec<_> = changes.iter().map(|change| change.old.clone()).collect();
        let switched = new.iter().try_for_each(|source| put(source).map(drop)).and_then(|()| {
            self.manager.refresh(self.context, &new, LOCK_TIMEOUT)?;
            // dnf also succeeds if it cannot reach the repository.
            if self.available()?.is_empty() {
                Err(self.missing(&[]))
            } else {
                self.require_version()
            }
        });
        switched.or_else(|failure| {
            old.iter().try_for_each(|source| put(source).map(drop))?;
            // The lists of the old repository are still there, but may count as outdated.
            let _ = self.manager.refresh(self.context, &old, LOCK_TIMEOUT);
            Err(failure)
        })
    }

    /// Fails if kubeadm of the version is neither installed nor in the repositories, also after an update of
    /// the package lists.
    fn require_version(&self) -> Result<(), Failure> {
        let installed = self.manager.installed(self.context, &kubeadm())?;
        if self.has_version(installed.values()) || self.has_version(&self.available()?) {
            return Ok(());
        }
        // Until then, the package manager does not know which repository has the package.
        let updated = self.manager.refresh(self.context, &[], LOCK_TIMEOUT);
        let available = self.available()?;
        if self.has_version(&available) {
            return Ok(());
        }
        updated.and(Err(self.missing(&available)))
    }

    /// Returns the versions of kubeadm in the repositories.
    fn available(&self) -> Result<Vec<String>, Failure> {
        let available = self.manager.available(self.context, &kubeadm())?;
        Ok(available.into_values().flatten().collect())
    }

    fn has_version<'a>(&self, packages: impl IntoIterator<Item = &'a String>) -> bool {
        packages.into_iter().any(|package| Version::parse(package) == Some(self.version))
    }

    fn missing(&self, available: &[String]) -> Failure {
        let reason = match available {
            [] => self
                .manager
                .unusable_repository(self.context)
                .unwrap_or("available versions: none".to_owned()),
            versions => format!("available versions: {}", versions.join(", ")),
        };
        let name = self.manager.name_at(self.context, "kubeadm", &self.version.to_string());
        Failure::new(format!(
            "the package repositories do not have {} {}; {reason}",
            name.as_deref().unwrap_or("kubeadm"),
            self.version
        ))
    }
}

fn kubeadm() -> [String; 1] {
    ["kubeadm".to_owned()]
}
