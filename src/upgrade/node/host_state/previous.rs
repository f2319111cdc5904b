//! Packages and package sources of the version that an upgrade leaves.

use std::fs;
use std::path::{Path, PathBuf};

use super::record::{Now, Record, start};
use super::{Part, archive, files, saved};
use kup_host::module_utils::packages::{
    self, Address, Available, Installed, KUBERNETES, PackageManager, Source,
};
use kup_host::module_utils::{Context, Failure};
use kup_host::version::Version;

/// Packages that a rollback could not install.
#[derive(Default)]
pub(crate) struct Missing {
    /// Each as `NAME VERSION`.
    pub packages: Vec<String>,
    /// Reason why the repositories could not be read.
    pub reason: Option<String>,
}

/// Finds the packages of the current version that neither its repositories nor the cache of the package manager
/// have. During an upgrade, that is the version before it.
pub(crate) fn missing(dir: &Path, context: &Context) -> Result<Missing, Failure> {
    let now = Now::read(context)?;
    let saved = saved(dir)?;
    let left = || {
        let record = start(&saved, &now)?;
        Some((&record.host, Version::parse(&record.version)?))
    };
    let current = now.whole().map(|version| (&now, version));
    let Some((host, version)) = current.or_else(left) else {
        // The backup reports that there is no state.
        return Ok(Missing::default());
    };
    let earlier =
        saved.iter().rev().find(|record| Version::parse(&record.version) == Some(version));
    not_offered(&host.packages, version, earlier, &host.choose_names(context))
}

/// Finds the packages of a saved state that are not installed, and that neither the repositories nor the cache have.
pub(super) fn missing_of(record: &Record, context: &Context) -> Result<Missing, Failure> {
    let context = &record.host.choose_names(context);
    let (Some(manager), Some(version)) = (packages::of_kubelet(context), record.kubelet()) else {
        return Ok(Missing::default());
    };
    let mut wanted = not_on_host(context, manager, &record.host.packages);
    let missing = not_offered(&wanted, version, Some(record), context)?;
    if missing.packages.is_empty() {
        return Ok(missing);
    }

    // A mirror can have several minor versions under the address of one.
    let sources = Source::read_all(Path::new("/"), &manager.source_files(context))?;
    let names = KUBERNETES.map(str::to_owned);
    let offered = manager.available_from(context, &sources, &names).unwrap_or_default();
    wanted.retain(|name, version| !is_offered(&offered, name, version));
    Ok(if wanted.is_empty() { Missing::default() } else { missing })
}

/// Returns whether the host has the packages of a saved state, while its saved repositories have dropped them.
pub(super) fn are_only_cached(record: &Record, context: &Context) -> bool {
    let context = &record.host.choose_names(context);
    let (Some(manager), Some(version)) = (packages::of_kubelet(context), record.kubelet()) else {
        return false;
    };
    let is_dropped = |root: &Path, files: &[PathBuf]| {
        let offered = available_from(context, manager, root, files, version).unwrap_or_default();
        !record.host.packages.iter().any(|(name, version)| is_offered(&offered, name, version))
    };
    // Without any file in the cache, a repository that is down for a moment must not count as dropped.
    let mut packages = record.host.packages.iter();
    packages.any(|(name, version)| manager.cached(context, name, version).is_some())
        && are_cached(context, &record.host)
        && with_sources(record, context, is_dropped).unwrap_or(false)
}

/// Returns the directory to which people can copy packages.
pub(super) fn cache(context: &Context) -> String {
    packages::of_kubelet(context)
        .map(|manager| manager.manual().cache)
        .unwrap_or_default()
        .to_owned()
}

/// Returns those packages that are neither installed nor in the cache.
pub(crate) fn not_on_host(
    context: &Context,
    manager: &dyn PackageManager,
    packages: &Installed,
) -> Installed {
    let installed = manager.installed(context, &KUBERNETES.map(str::to_owned)).unwrap_or_default();
    let mut packages = packages.clone();
    packages.retain(|name, version| {
        installed.get(name) != Some(version) && manager.cached(context, name, version).is_none()
    });
    packages
}

fn is_offered(offered: &Available, name: &str, version: &str) -> bool {
    offered.get(name).is_some_and(|versions| versions.iter().any(|other| other == version))
}

/// `earlier` is the saved state with the package sources of the version.
fn not_offered(
    installed: &Installed,
    version: Version,
    earlier: Option<&Record>,
    context: &Context,
) -> Result<Missing, Failure> {
    // A backup keeps what comes from no repository.
    let manager = packages::of_kubelet(context).filter(|manager| manager.has_repositories());
    let Some(manager) = manager else { return Ok(Missing::default()) };
    let mut not_cached = installed.clone();
    not_cached.retain(|name, version| manager.cached(context, name, version).is_none());
    if not_cached.is_empty() {
        return Ok(Missing::default());
    }
    let offered = match earlier.filter(|_| has_minor(context, version) != Some(true)) {
        Some(earlier) => with_sources(earlier, context, |root, files| {
            available_from(context, manager, root, files, version)
        })?,
        None => {
            let files = manager.source_files(context);
            available_from(context, manager, Path::new("/"), &files, version)
        }
    };
    let (offered, reason) = match offered {
        Ok(offered) => (offered, None),
        Err(failure) => (Available::new(), Some(failure.to_string())),
    };
    let missing =
        not_cached.into_iter().filter(|(name, version)| !is_offered(&offered, name, version));
    let packages = missing.map(|(name, version)| format!("{name} {version}")).collect();
    Ok(Missing { packages, reason })
}

/// Returns the versions of the Kubernetes packages that the repositories of this minor version have now,
/// without changing the configured ones. `files` below `root` define the repositories; those of another minor
/// version are read as if they were switched.
fn available_from(
    context: &Context,
    manager: &dyn PackageManager,
    root: &Path,
    files: &[PathBuf],
    version: Version,
) -> Result<Available, Failure> {
    let sources = Source::read_all(root, files)?;
    if sources.is_empty() {
        return Ok(Available::new());
    }
    let sources = manager.switched(context, &sources, Address::Minor(version.minor));
    manager.available_from(context, &sources, &KUBERNETES.map(str::to_owned))
}

/// Returns the files that define the configured repositories, and their keys.
pub(super) fn source_files(context: &Context) -> Vec<PathBuf> {
    packages::of_kubelet(context).map_or_else(Vec::new, |manager| manager.source_files(context))
}

/// Returns whether the configured repositories have kubeadm of this minor version. An upgrade switches them to
/// the next one. `None` if the package manager does not know any version, or cannot tell.
pub(super) fn has_minor(context: &Context, version: Version) -> Option<bool> {
    let manager = packages::of_kubelet(context)?;
    if !manager.has_repositories() {
        return Some(true);
    }
    let available = manager.available(context, &["kubeadm".to_owned()]).ok()?;
    let versions = available.values().flatten().filter_map(|text| Version::parse(text));
    let minors: Vec<_> = versions.map(|version| (version.major, version.minor)).collect();
    (!minors.is_empty()).then(|| minors.contains(&(version.major, version.minor)))
}

/// Returns whether each of these versions is installed, or has its file on the host.
pub(super) fn are_cached(context: &Context, saved: &Now) -> bool {
    let context = &saved.choose_names(context);
    packages::of_kubelet(context)
        .is_some_and(|manager| not_on_host(context, manager, &saved.packages).is_empty())
}

/// Returns whether an interrupted upgrade has switched the package repositories of the host, and changed
/// nothing else.
pub(super) fn is_switched(saved: &[Record], now: &Now, context: &Context) -> Result<bool, Failure> {
    let Some(version) = now.whole() else { return Ok(false) };
    let earlier =
        saved.iter().rev().find(|record| Version::parse(&record.version) == Some(version));
    // A rollback from the cache has left them switched on purpose.
    let is_left = |earlier: &&Record| {
        has_minor(context, version) == Some(false) && !are_only_cached(earlier, context)
    };
    match earlier.filter(is_left) {
        Some(earlier) => with_sources(earlier, context, |root, files| {
            files.iter().any(|file| {
                fs::read(root.join(file)).ok() != fs::read(Path::new("/").join(file)).ok()
            })
        }),
        None => Ok(false),
    }
}

/// Unpacks the package sources of a saved state for the time of the call.
fn with_sources<T>(
    record: &Record,
    context: &Context,
    call: impl FnOnce(&Path, &[PathBuf]) -> T,
) -> Result<T, Failure> {
    let root = context.scratch.join("saved-sources");
    let _ = fs::remove_dir_all(&root);
    let unpacked = files::unpack(&archive(Path::new(&record.path)), &root);
    let result = unpacked.map(|()| {
        let mut paths = files::unpacked(&root);
        paths.retain(|path| files::classify(path) == Some(Part::Sources));
        call(&root, &paths)
    });
    // It contains private keys.
    let _ = fs::remove_dir_all(&root);
    result
}
