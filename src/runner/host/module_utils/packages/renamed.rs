//! A package manager on a host whose packages of Kubernetes have other names than their programs.
//!
//! Callers keep asking for `kubeadm`, `kubelet` and `kubectl`, and the manager below gets the names of the packages.

use std::path::{Path, PathBuf};

use super::names::{Names, Naming};
use super::{
    Address, Apt, Available, Change, Dnf, Installed, KUBERNETES, KeyQuery, Keyring, Manual, Order,
    Package, PackageManager, Source, Zypper,
};
use crate::module_utils::{Context, Failure};

const KUBELET: &str = "kubelet";

struct Renamed(&'static dyn PackageManager);

static ALL: [Renamed; 4] = [Renamed(&Dnf::V5), Renamed(&Dnf::V4), Renamed(&Zypper), Renamed(&Apt)];

/// Returns the manager that takes the names of the programs.
pub(super) fn by_program(
    context: &Context,
    manager: &'static dyn PackageManager,
) -> &'static dyn PackageManager {
    let is_usual = || Naming::read(context, manager).is_ok_and(|naming| naming.is_usual());
    match ALL.iter().find(|renamed| renamed.name() == manager.name()) {
        Some(renamed) if !is_usual() => renamed,
        _ => manager,
    }
}

impl Renamed {
    fn naming(&self, context: &Context) -> Result<Naming, Failure> {
        Naming::read(context, self.0)
    }

    /// Asks for all packages that can have the programs, and returns the versions that match their names.
    fn offered(
        &self,
        context: &Context,
        programs: &[String],
        ask: impl FnOnce(&[String]) -> Result<Available, Failure>,
    ) -> Result<Available, Failure> {
        let naming = self.naming(context)?;
        let candidates = |program: &String| naming.candidates(context, program);
        let found = ask(&programs.iter().flat_map(candidates).collect::<Vec<_>>())?;

        let versions = |program: &String| {
            let all = found.iter().rev().flat_map(|(name, versions)| {
                versions.iter().filter(|version| naming.at(program, version) == *name)
            });
            (program.clone(), all.cloned().collect())
        };
        Ok(programs.iter().map(versions).collect())
    }

    /// Passes an order on with the names of the packages.
    fn order<T>(
        &self,
        context: &Context,
        order: &Order,
        call: impl FnOnce(&Order) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let naming = self.naming(context)?;
        let ordered = |program: &str| order.packages.iter().find(|package| package.name == program);
        let after = |program: &String| match ordered(program) {
            Some(package) => naming.at(program, &package.version),
            None => present(&naming, program),
        };

        let mut packages: Vec<_> = order
            .packages
            .iter()
            .map(|package| Package { name: after(&package.name), ..package.clone() })
            .collect();
        packages.sort_by(|one, other| one.name.cmp(&other.name));
        packages.dedup_by(|one, other| one.name == other.name);

        let renamed =
            order.packages.iter().map(|package| &package.name).filter(|program| {
                naming.installed(program).is_some_and(|name| name != after(program))
            });
        let replaced: Vec<_> = renamed.clone().map(|program| present(&naming, program)).collect();
        let held_again = renamed.filter(|program| order.held.contains(program) && self.can_hold());
        let hold: Vec<_> = order.hold.iter().chain(held_again).map(after).collect();
        let held: Vec<_> = order.held.iter().map(|program| present(&naming, program)).collect();

        call(&Order {
            packages: &packages,
            held: &held,
            hold: &hold,
            replaced: &replaced,
            kubelet: naming.installed(KUBELET).filter(|_| ordered(KUBELET).is_none()),
            ..*order
        })
    }
}

/// Returns the installed package of a program. Other names, such as `cri-tools`, are package names already.
fn present(naming: &Naming, name: &str) -> String {
    naming.installed(name).unwrap_or(name).to_owned()
}

impl PackageManager for Renamed {
    fn names(&self, context: &Context) -> Result<Names, Failure> {
        let naming = self.naming(context)?;
        let names = KUBERNETES.map(|program| (program.to_owned(), present(&naming, program)));
        Ok(names.into_iter().filter(|(program, name)| program != name).collect())
    }

    fn name_at(&self, context: &Context, program: &str, version: &str) -> Result<String, Failure> {
        Ok(self.naming(context)?.at(program, version))
    }

    fn installed(&self, context: &Context, names: &[String]) -> Result<Installed, Failure> {
        let naming = self.naming(context)?;
        let (programs, others): (Vec<_>, Vec<_>) =
            names.iter().cloned().partition(|name| KUBERNETES.contains(&name.as_str()));

        let mut installed = if others.is_empty() {
            Installed::new()
        } else {
            self.0.installed(context, &others)?
        };
        installed.extend(programs.into_iter().filter_map(|program| {
            let version = naming.version(&program)?.to_owned();
            Some((program, version))
        }));
        Ok(installed)
    }

    fn available(&self, context: &Context, names: &[String]) -> Result<Available, Failure> {
        self.offered(context, names, |packages| self.0.available(context, packages))
    }

    fn available_from(
        &self,
        context: &Context,
        sources: &[Source],
        names: &[String],
    ) -> Result<Available, Failure> {
        self.offered(context, names, |packages| self.0.available_from(context, sources, packages))
    }

    fn cached(&self, context: &Context, name: &str, version: &str) -> Option<PathBuf> {
        self.0.cached(context, &self.name_at(context, name, version).ok()?, version)
    }

    fn held(&self, context: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
        let naming = self.naming(context)?;
        let packages: Vec<_> = names.iter().map(|name| present(&naming, name)).collect();
        let held = self.0.held(context, &packages)?;
        Ok(names.iter().filter(|name| held.contains(&present(&naming, name))).cloned().collect())
    }

    fn set_held(&self, context: &Context, names: &[String], held: bool) -> Result<(), Failure> {
        let naming = self.naming(context)?;
        let packages: Vec<_> = names.iter().map(|name| present(&naming, name)).collect();
        self.0.set_held(context, &packages, held)
    }

    fn download(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        self.order(context, order, |order| self.0.download(context, order))
    }

    fn prepare(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        self.order(context, order, |order| self.0.prepare(context, order))
    }

    fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure> {
        self.order(context, order, |order| {
            let names = order.packages.iter().map(|package| &package.name);
            order.check_kubelet(names.chain(order.replaced))?;
            self.0.install(context, order)
        })
    }

    fn unpack(
        &self,
        context: &Context,
        package: &Package,
        program: &str,
        directory: &Path,
    ) -> Result<PathBuf, Failure> {
        let name = self.name_at(context, program, &package.version)?;
        self.0.unpack(context, &Package { name, ..package.clone() }, program, directory)
    }

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn manual(&self) -> Manual {
        self.0.manual()
    }

    fn is_present(&self, context: &Context) -> bool {
        self.0.is_present(context)
    }

    fn owner(&self, context: &Context, program: &Path) -> Option<String> {
        self.0.owner(context, program)
    }

    fn caches(&self) -> Vec<&'static str> {
        self.0.caches()
    }

    fn can_hold(&self) -> bool {
        self.0.can_hold()
    }

    fn refresh(&self, context: &Context, sources: &[Source], seconds: u64) -> Result<(), Failure> {
        self.0.refresh(context, sources, seconds)
    }

    fn recover(&self, context: &Context) -> Result<(), Failure> {
        self.0.recover(context)
    }

    fn problem(&self, context: &Context) -> Result<Option<String>, Failure> {
        self.0.problem(context)
    }

    fn lock_holder(&self) -> Option<String> {
        self.0.lock_holder()
    }

    fn directories(&self, context: &Context) -> Vec<PathBuf> {
        self.0.directories(context)
    }

    fn source_files(&self, context: &Context) -> Vec<PathBuf> {
        self.0.source_files(context)
    }

    fn switched(&self, context: &Context, sources: &[Source], address: Address<'_>) -> Vec<Source> {
        self.0.switched(context, sources, address)
    }

    fn unusable_repository(&self, context: &Context) -> Option<String> {
        self.0.unusable_repository(context)
    }

    fn keyrings(&self, context: &Context, query: KeyQuery) -> Result<Vec<Keyring>, Failure> {
        self.0.keyrings(context, query)
    }

    fn repository_key(&self, context: &Context, address: &str) -> Result<Option<Vec<u8>>, Failure> {
        self.0.repository_key(context, address)
    }

    fn store_keys(&self, context: &Context, keyring: &Keyring, file: &[u8]) -> Result<(), Failure> {
        self.0.store_keys(context, keyring, file)
    }
}
