//! Packages: whether the target version can be installed, and whether the installed packages are
//! held.

use jiff::Timestamp;

use super::finding::{Finding, Id, few};
use super::input::{Plan, World};
use kup_host::module_utils::dpkg::{LOCK_TIMEOUT, is_about_key};
use kup_host::module_utils::packages::{
    self, Expiry, Former, KUBERNETES as NAMES, Manual, Names, PackageManager,
};
use kup_host::version::Version;
use kup_node::precheck_host::Packages;

/// Option that gives `kube_package_version` its default.
pub(crate) const ANY_PACKAGE: &str = "-e 'kube_package_version={{kube_version}}-*'";

/// Returns whether the numbers at the beginning of a package's version or pattern are those of another version than the
/// target, which can be a minor version.
pub(crate) fn contradicts(package: &str, target: &str) -> bool {
    fn numbers(text: &str) -> impl Iterator<Item = u32> {
        let without_epoch = text.rsplit(':').next().unwrap_or(text);
        let version = without_epoch.trim().trim_start_matches('v').split(['-', '+', '~']).next();
        version.unwrap_or_default().split('.').map_while(|number| number.parse().ok())
    }
    numbers(package).zip(numbers(target)).any(|(own, wanted)| own != wanted)
}

pub(super) fn check(world: &World) -> Vec<Finding> {
    let (package, target) = (&world.plan.package_version, world.target);
    if contradicts(package, &target.to_string()) {
        let evidence = format!("it is {package}, which is not a package of {target}");
        let finding = Finding::error(Id::PackageVersionMissing, "kube_package_version", evidence);
        return vec![finding.fix(format!("remove the setting, or override it:\n{ANY_PACKAGE}"))];
    }

    let mut packages = world.facts().filter_map(|(_, facts)| facts.packages.as_ref()).peekable();
    if packages.peek().is_some_and(|first| first.manager == packages::fetched::NAME) {
        return vec![unchecked(world.target, packages.all(|own| own.unfitting.is_empty()))];
    }

    let mut found = Vec::new();
    for (host, facts) in world.facts() {
        if let Some(packages) = &facts.packages {
            found.extend(host_findings(host, packages, world.target, &world.plan));
            found.extend(
                packages.keys.iter().filter_map(|key| expiring_key(host, key, packages, world)),
            );
        }
    }
    found
}

fn unchecked(target: Version, is_fetched: bool) -> Finding {
    let work = if is_fetched { "install" } else { "fetch and install" };
    let evidence =
        format!("cannot check that your tasks can {work} {target}, or restore the present version");
    Finding::warning(Id::PackagesNotChecked, "kubeadm/packages.yml", evidence).fix("keep the present packages for a rollback; the upgrade fetches the new ones before its first change")
}

/// Returns the hosts on which the upgrade renews the key of the repository.
pub(super) fn renewing_hosts(world: &World) -> Vec<String> {
    let keys =
        world.facts().filter_map(|(host, facts)| Some((host, &facts.packages.as_ref()?.keys)));
    let renewing = keys
        .filter(|(_, keys)| world.plan.renews_key && keys.iter().any(|key| key.renewed.is_some()));
    renewing.map(|(host, _)| host.to_owned()).collect()
}

fn expiring_key(host: &str, key: &Expiry, packages: &Packages, world: &World) -> Option<Finding> {
    if packages.refused.as_deref().is_some_and(is_about_key) {
        // With apt's own words.
        return None;
    }
    let expires = Timestamp::from_second(key.expires).ok()?;
    let has_expired = expires <= world.now;
    let evidence = format!(
        "the key {} in {} {} on {}",
        key.fingerprint,
        key.keyring,
        if has_expired { "has expired (EXPKEYSIG)" } else { "expires" },
        expires.strftime("%F")
    );
    let finding = Finding::warning(Id::RepositoryKey, host, evidence);
    let command = key_command(host, &world.plan);
    Some(match (key.renewed.is_some(), world.plan.renews_key) {
        (true, true) => finding.fix("nothing to do: the upgrade renews it from the repository"),
        (true, false) => finding
            .error_if(has_expired && key.is_enforced)
            .fix(format!("download the key again:\n{command}")),
        (false, _) => finding.fix(format!(
            "the repository offers no renewed key. Once it publishes a new key, run:\n{command}"
        )),
    })
}

/// Returns the command that gives a host the keys of its repositories.
fn key_command(host: &str, plan: &Plan) -> String {
    plan.command(&format!("run {host} --become -m kube_repository_key -a add_new=true"))
}

/// Returns the commands of the host's package manager.
fn manual(packages: &Packages) -> Manual {
    packages::named(&packages.manager).map(PackageManager::manual).unwrap_or_default()
}

fn package_of<'a>(other: &'a Names, program: &'a str) -> &'a str {
    other.get(program).map_or(program, String::as_str)
}

fn host_findings(host: &str, packages: &Packages, target: Version, plan: &Plan) -> Vec<Finding> {
    let mut found = Vec::new();
    let manual = manual(packages);
    let is_installed = |name: &&str| packages.installed.contains_key(*name);
    // kubectl is optional; the upgrade installs it if it is missing.
    let needed = ["kubeadm", "kubelet"];
    let missing: Vec<_> = needed.iter().filter(|name| !is_installed(name)).collect();
    if !missing.is_empty() {
        let evidence = format!("not installed as packages: {}", few(&missing));
        found.push(
            Finding::error(Id::PackageMissing, host, evidence)
                .fix("install them as packages at their current version, because the upgrade replaces packages"),
        );
    }
    let held = |name: &str| packages.held.iter().any(|held| held == name);
    let loose: Vec<_> = NAMES.iter().filter(|name| is_installed(name) && !held(name)).collect();
    if !loose.is_empty() {
        let loose = loose.iter().map(|name| package_of(&packages.names, name));
        let evidence =
            format!("{} are not held: any {} would upgrade them", few(loose), manual.update);
        found.push(
            Finding::warning(Id::PackageNotHeld, host, evidence)
                .fix(manual.hold_with(&packages.names)),
        );
    }
    if let Some(broken) = &packages.broken {
        found.push(
            Finding::error(Id::PackageManagerBroken, host, format!("{}: {broken}", manual.problem))
                .fix(manual.repair),
        );
    }
    found.extend(packages.lock_holder.iter().map(|process| {
        Finding::warning(
            Id::PackageManagerBusy,
            host,
            format!("{process} uses the package manager"),
        )
        .fix(format!("let it end: the upgrade waits {LOCK_TIMEOUT} seconds for it"))
    }));
    found.extend(old_tools(host, packages, target));
    found.extend(target_of(host, packages, target, plan));
    found.extend(not_restorable(host, packages));
    found
}

/// Reports a crictl that neither the upgrade nor an update of the host would replace.
fn old_tools(host: &str, packages: &Packages, target: Version) -> Option<Finding> {
    let version = Version::parse(packages.held_tools.as_ref()?)
        .filter(|version| version.minor < target.minor)?;
    let evidence = format!("cri-tools {version} is held, and stays at that version");
    Some(
        Finding::info(Id::ToolsHeld, host, evidence)
            .fix("update it after the upgrade, or stop holding it"),
    )
}

/// Checks that a rollback could install the packages that the upgrade replaces.
fn not_restorable(host: &str, packages: &Packages) -> Option<Finding> {
    if packages.not_restorable.is_empty() {
        return None;
    }
    let why = packages.previous_unread.iter().map(|why| format!("; {why}")).collect::<String>();
    let evidence = format!(
        "a rollback could not install {}: neither a package repository nor the cache on the host has them{why}",
        few(&packages.not_restorable)
    );
    Some(Finding::warning(Id::RollbackPackageMissing, host, evidence).fix(format!(
        "add them to the repository of their minor version, or copy the packages to {}",
        manual(packages).cache
    )))
}

/// Returns whether a package manager says that a server has not answered.
fn is_about_network(message: &str) -> bool {
    let signs = ["not connect", "Unable to connect", "resolv", "timed out", "Curl error"];
    signs.iter().any(|sign| message.contains(sign))
}

/// Returns whether a former repository has the target's minor version. A host can have kept the lists of a closed one.
fn has_minor(packages: &Packages, former: &Former, target: Version) -> bool {
    let offered = packages.offered.get("kubeadm").into_iter().flatten();
    !former.is_closed
        && offered
            .filter_map(|version| Version::parse(version))
            .any(|version| version.minor == target.minor)
}

/// Checks that the target version can be installed; returns the most general problem only.
fn target_of(host: &str, packages: &Packages, target: Version, plan: &Plan) -> Option<Finding> {
    let manual = manual(packages);
    let offered = |name: &str| {
        let versions = packages.offered.get(name).into_iter().flatten();
        versions.filter_map(|version| Version::parse(version)).collect::<Vec<_>>()
    };
    let has = |name: &str| {
        let installed = packages.installed.get(name).and_then(|version| Version::parse(version));
        installed == Some(target) || offered(name).contains(&target)
    };
    if let Some(former) =
        packages.former.as_ref().filter(|former| !has_minor(packages, former, target))
    {
        return Some(super::former_repository(
            host,
            former,
            target.minor,
            &plan.repository,
            &plan.options,
        ));
    }
    if let Some(why) = packages.refused.as_deref().filter(|why| is_about_key(why)) {
        let fix = format!("download the key again:\n{}", key_command(host, plan));
        return Some(Finding::error(Id::RepositoryKey, host, why).fix(fix));
    }
    let without: Vec<_> = NAMES.into_iter().filter(|name| !has(name)).collect();
    if without.is_empty() && !packages.unfitting.is_empty() {
        let evidence = format!(
            "{target} is available, but not {} in the package version that the upgrade requires",
            few(&packages.unfitting)
        );
        let fix = "set kube_package_version to a version in the repository, or to a pattern";
        return Some(Finding::error(Id::PackageVersionMissing, host, evidence).fix(fix));
    }
    if without.is_empty() {
        let why = packages.refused.as_ref()?;
        let (simulation, name) = (manual.simulation, &packages.manager);
        return Some(
            Finding::error(Id::PackageNotInstallable, host, format!("{simulation}: {why}"))
                .fix(format!("fix the problem that {name} reports first")),
        );
    }
    let minor = format!("{}.{}", target.major, target.minor);
    let all: Vec<_> = without.iter().flat_map(|name| offered(name)).collect();
    let without: Vec<_> =
        without.iter().map(|name| package_of(&packages.new_names, name)).collect();
    if !all.iter().any(|version| version.minor == target.minor) {
        let newest = all.iter().max().map_or("none".to_owned(), |newest| format!("{newest}"));
        // The reason why the repository of this minor version could not be read.
        let why = packages.refused.iter().map(|why| format!("; {why}")).collect::<String>();
        let evidence = format!(
            "no repository offers {} {minor}; the newest available version is {newest}{why}",
            few(&without)
        );
        let repository = manual.repository.replace("1.N", &minor);
        let fix = match manual.refresh {
            _ if is_about_network(&why) => {
                "check that the host can reach the repository: its proxy, DNS and firewall"
                    .to_owned()
            }
            "" => repository,
            refresh if !packages.new_names.is_empty() => format!(
                "add a repository that has them, then {refresh}; if they have other names in {minor}, set kube_package_names"
            ),
            refresh => {
                format!("add the repository of this minor version ({repository}), then {refresh}")
            }
        };
        return Some(Finding::error(Id::TargetRepositoryMissing, host, evidence).fix(fix));
    }
    let evidence = format!(
        "no repository offers {} {target}; available versions of {minor}: {}",
        few(&without),
        few(all.iter().filter(|v| v.minor == target.minor).map(Version::to_string))
    );
    let fix = match manual.refresh {
        "" => "choose an available version".to_owned(),
        refresh => format!("run {refresh}, or choose an available version"),
    };
    Some(Finding::error(Id::PackageVersionMissing, host, evidence).fix(fix))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::upgrade::precheck::testing::ids;

    fn packages(offered: &[&str]) -> Packages {
        let offered: Vec<_> = offered.iter().map(|version| (*version).to_owned()).collect();
        let each = |value: &str| NAMES.map(|name| (name.to_owned(), value.to_owned()));
        Packages {
            manager: "apt".to_owned(),
            installed: BTreeMap::from(each("1.20.2-00")),
            held: NAMES.map(str::to_owned).to_vec(),
            offered: BTreeMap::from(NAMES.map(|name| (name.to_owned(), offered.clone()))),
            ..Packages::default()
        }
    }

    fn found(packages: &Packages) -> Vec<Id> {
        ids(&host_findings(
            "w1",
            packages,
            Version::parse("1.21.2").expect("a version"),
            &Plan::default(),
        ))
    }

    #[test]
    fn no_finding_when_target_is_installable() {
        assert_eq!(found(&packages(&["1.21.2-00", "1.20.2-00"])), []);
    }

    #[test]
    fn missing_repository_differs_from_missing_patch_version() {
        assert_eq!(found(&packages(&["1.20.2-00"])), [Id::TargetRepositoryMissing]);
        assert_eq!(found(&packages(&["1.21.1-00"])), [Id::PackageVersionMissing]);
    }

    #[test]
    fn former_repository_is_reported_unless_the_version_can_be_downloaded() {
        let found = |offered: &str, is_closed| {
            found(&Packages {
                former: Some(Former { is_closed, ..Former::default() }),
                ..packages(&[offered])
            })
        };

        assert_eq!(
            [found("1.21.2-00", true), found("1.20.2-00", false)],
            [[Id::TargetRepositoryMissing]; 2]
        );
        assert_eq!(found("1.21.2-00", false), []);
    }

    #[test]
    fn repository_that_does_not_answer_need_not_be_added() {
        let mut packages = packages(&["1.20.2-00"]);
        packages.refused = Some("Failed to fetch: Could not connect to 127.0.0.1:3128".to_owned());
        let target = Version::parse("1.21.2").expect("a version");

        let found = host_findings("w1", &packages, target, &Plan::default());

        assert!(found[0].evidence.contains("127.0.0.1:3128"), "{found:?}");
        assert!(found[0].fix.contains("its proxy"), "{found:?}");
    }

    #[test]
    fn missing_package_version_is_reported() {
        let mut packages = packages(&["1.21.2-00"]);
        packages.unfitting = vec!["kubelet".to_owned()];
        assert_eq!(found(&packages), [Id::PackageVersionMissing]);
    }

    #[test]
    fn failed_apt_simulation_is_reported() {
        let mut packages = packages(&["1.21.2-00"]);
        packages.refused = Some("unmet dependencies".to_owned());
        packages.broken = Some("x is half configured".to_owned());
        assert_eq!(found(&packages), [Id::PackageManagerBroken, Id::PackageNotInstallable]);
    }

    #[test]
    fn fixes_use_dnf_when_host_has_dnf() {
        let fixes = |packages: &Packages| {
            let found = host_findings(
                "w1",
                packages,
                Version::parse("1.21.2").expect("a version"),
                &Plan::default(),
            );
            found.into_iter().map(|finding| finding.fix).collect::<Vec<_>>().join("\n")
        };
        let mut packages = packages(&["1.20.2-0"]);
        packages.manager = "dnf".to_owned();
        packages.held.clear();
        let advice = fixes(&packages);
        assert!(advice.contains("exclude=kubeadm kubelet kubectl"), "{advice}");
        assert!(advice.contains("/v1.21/rpm/"), "{advice}");
        assert!(!advice.contains("apt"), "{advice}");
    }

    #[test]
    fn packages_that_a_rollback_needs_are_reported() {
        let mut packages = packages(&["1.21.2-00"]);
        packages.not_restorable = vec!["kubeadm 1.20.2-00".to_owned()];
        assert_eq!(found(&packages), [Id::RollbackPackageMissing]);
    }

    #[test]
    fn missing_and_unheld_packages_are_reported() {
        let mut packages = packages(&["1.21.2-00"]);
        packages.installed.remove("kubeadm");
        packages.held.clear();
        assert_eq!(found(&packages), [Id::PackageMissing, Id::PackageNotHeld]);
    }
}
