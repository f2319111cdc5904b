//! Queries the host's package manager about the Kubernetes packages.

use std::path::Path;

use super::facts::Packages;
use crate::layout::KUBELET;
use crate::{host_state, kube_repository};
use kup_host::module_utils::glob::matches;
use kup_host::module_utils::packages::{
    self, Available, Former, KUBERNETES, KeyQuery, Keyring, LOCK_TIMEOUT, Names, PackageManager,
    Request, State,
};
use kup_host::module_utils::{Context, Failure};
use kup_host::version::Version;

/// The package of crictl.
const TOOLS: &str = "cri-tools";

/// Returns `None` on hosts without a known package manager. `repository` is the address that `kube_repository` will
/// configure before the upgrade, and `states` the directory of the host's saved states.
pub(super) fn collect(
    context: &Context,
    version: &str,
    repository: Option<&str>,
    states: &Path,
) -> Option<Result<Packages, Failure>> {
    let manager = packages::of_kubelet(context)?;
    if packages::fetched::is_used(context) {
        let installed = manager.installed(context, &KUBERNETES.map(str::to_owned));
        let unfitting = KUBERNETES
            .into_iter()
            .filter(|name| manager.cached(context, name, version).is_none())
            .map(str::to_owned)
            .collect();
        return Some(installed.map(|installed| Packages {
            manager: manager.name().to_owned(),
            installed,
            unfitting,
            ..Packages::default()
        }));
    }

    let packages = query(context, manager, version, repository);
    Some(packages.and_then(|packages| with_previous(context, packages, version, states)))
}

fn query(
    context: &Context,
    manager: &dyn PackageManager,
    version: &str,
    repository: Option<&str>,
) -> Result<Packages, Failure> {
    let names = KUBERNETES.map(str::to_owned);
    let installed = manager.installed(context, &names)?;
    let tools = manager.installed(context, &[TOOLS.to_owned()])?.remove(TOOLS);
    let asked: Vec<_> =
        names.iter().cloned().chain(tools.as_ref().map(|_| TOOLS.to_owned())).collect();
    let mut held = manager.held(context, &asked)?;
    let held_tools = tools.filter(|_| held.iter().any(|name| name == TOOLS));
    held.retain(|name| installed.contains_key(name));
    let (offered, refused) = match manager.available(context, &names) {
        Ok(offered) => (offered, None),
        // The server did not answer, or has no such version.
        Err(failure) if !manager.has_repositories() => {
            (Available::new(), Some(failure.to_string()))
        }
        Err(failure) => return Err(failure),
    };
    let keyrings = manager.keyrings(context, KeyQuery::new(repository, false))?;
    let mut packages = Packages {
        manager: manager.name().to_owned(),
        names: manager.names(context)?,
        new_names: new_names(context, manager, version)?,
        held,
        installed,
        offered,
        refused,
        broken: manager.problem(context)?,
        lock_holder: manager.lock_holder(),
        held_tools,
        keys: keyrings.iter().filter_map(Keyring::expiry).collect(),
        ..Packages::default()
    };
    packages.unfitting = unfitting(&packages, version);
    packages.former = Former::in_use(context, manager).filter(|_| {
        manager.has_repositories() && !is_on_host(context, manager, &packages, version)
    });
    if packages.offered.values().all(Vec::is_empty)
        && let Some(reason) = manager.unusable_repository(context)
    {
        return Ok(Packages {
            refused: Some(reason).filter(|_| !packages.unfitting.is_empty()),
            ..packages
        });
    }
    if let (false, Some(address), Some(target)) =
        (packages.unfitting.is_empty(), repository, Version::parse(version))
    {
        // Whether these can be installed is unknown until the repository is configured.
        match kube_repository::available_next(context, manager, address, target, &names) {
            Ok(available) => packages.offered.extend(available),
            Err(failure) => packages.refused = Some(failure.to_string()),
        }
        packages.unfitting = unfitting(&packages, version);
        return Ok(packages);
    }
    packages.refused = refusal_reason(context, manager, &packages, version);
    Ok(packages)
}

/// Returns those packages of the target that have other names than their programs.
fn new_names(
    context: &Context,
    manager: &dyn PackageManager,
    version: &str,
) -> Result<Names, Failure> {
    let mut names = Names::new();
    for program in KUBERNETES {
        names.insert(program.to_owned(), manager.name_at(context, program, version)?);
    }
    names.retain(|program, name| program != name);
    Ok(names)
}

/// Returns whether the target's packages are installed or downloaded.
fn is_on_host(
    context: &Context,
    manager: &dyn PackageManager,
    packages: &Packages,
    version: &str,
) -> bool {
    let fits = |found: &&String| matches(version, found);
    KUBERNETES.into_iter().all(|name| {
        let mut offered = packages.offered.get(name).into_iter().flatten().filter(fits);
        packages.installed.get(name).as_ref().is_some_and(fits)
            || offered.any(|found| manager.cached(context, name, found).is_some())
    })
}

/// Returns the packages without a version that matches the target.
fn unfitting(packages: &Packages, version: &str) -> Vec<String> {
    let fits = |found: &String| matches(version, found);
    let has = |name: &&str| {
        packages.installed.get(*name).is_some_and(fits)
            || packages.offered.get(*name).is_some_and(|all| all.iter().any(fits))
    };
    KUBERNETES.into_iter().filter(|name| !has(name)).map(str::to_owned).collect()
}

/// Simulates the installation of the available packages; returns the reason if it would fail.
fn refusal_reason(
    context: &Context,
    manager: &dyn PackageManager,
    packages: &Packages,
    version: &str,
) -> Option<String> {
    let mut names = KUBERNETES.map(str::to_owned).to_vec();
    names.retain(|name| !packages.unfitting.contains(name));
    if names.is_empty() {
        return None;
    }
    let request = |names| Request {
        names,
        version: Some(version),
        state: State::Installed,
        hold: true,
        update_cache: false,
        allow_downgrade: false,
        lock_timeout: LOCK_TIMEOUT,
    };
    let context = Context { check: true, ..context.clone() };
    let refusal = |names| request(names).run(&context, manager).err().map(String::from);

    // kubeadm is installed before the kubelet, which the packages of a distribution may not allow.
    let first: Vec<_> = names.iter().filter(|name| *name != KUBELET).cloned().collect();
    let has_other_names = !packages.names.is_empty() || !packages.new_names.is_empty();
    refusal(&names).or_else(|| (has_other_names && !first.is_empty()).then(|| refusal(&first))?)
}

/// Finds out whether a rollback could install the packages that the upgrade replaces.
fn with_previous(
    context: &Context,
    packages: Packages,
    version: &str,
    states: &Path,
) -> Result<Packages, Failure> {
    if packages.installed.values().all(|installed| matches(version, installed)) {
        return Ok(packages);
    }
    let missing = host_state::missing_packages(states, context)?;
    Ok(Packages { not_restorable: missing.packages, previous_unread: missing.reason, ..packages })
}
