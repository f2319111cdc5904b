//! Hosts whose kubeadm, kubelet and kubectl are programs that no package owns.

use std::path::{Path, PathBuf};

use super::{Available, Change, Installed, Manual, Order, Package, PackageManager, Source};
use crate::module_utils::programs::{self, Programs, architecture};
use crate::module_utils::{Context, Failure, hinted};
use crate::version::Version;

/// Versions have the architecture as their suffix, like those of packages: `1.34.9-amd64`.
pub(super) struct PlainPrograms;

impl PlainPrograms {
    fn find(context: &Context) -> Result<Programs, Failure> {
        Programs::find(context).ok_or_else(|| {
            Failure::new(
                "cannot find the kubelet: this host has no unit kubelet.service that starts it",
            )
        })
    }
}

impl PackageManager for PlainPrograms {
    fn name(&self) -> &'static str {
        programs::NAME
    }

    fn manual(&self) -> Manual {
        Manual {
            simulation: "download",
            repository: "check the URL in kube_programs, and the proxy in /etc/environment",
            ..Manual::default()
        }
    }

    fn is_present(&self, _: &Context) -> bool {
        false
    }

    /// The package managers are asked before.
    fn owner(&self, context: &Context, _: &Path) -> Option<String> {
        Programs::find(context).map(|_| programs::NAME.to_owned())
    }

    fn installed(&self, context: &Context, names: &[String]) -> Result<Installed, Failure> {
        let mut installed = Self::find(context)?.versions(context);
        installed.retain(|name, _| names.contains(name));
        Ok(installed.into_iter().map(|(name, version)| (name, text(version))).collect())
    }

    /// Returns the versions that are stored. The server is asked for the wanted version if one of the programs is not.
    fn available(&self, context: &Context, names: &[String]) -> Result<Available, Failure> {
        let settings = &context.programs;
        let mut available: Available = names
            .iter()
            .map(|name| (name.clone(), settings.stored(name)))
            .map(|(name, versions)| (name, versions.into_iter().map(text).collect()))
            .collect();
        let Some(wanted) = settings.wanted else { return Ok(available) };
        if available.values().all(|versions| versions.contains(&text(wanted))) {
            return Ok(available);
        }
        let offered = programs::offered(context, &settings.source, wanted)?;
        for versions in available.values_mut() {
            let mut all: Vec<_> =
                offered.iter().copied().map(text).chain(std::mem::take(versions)).collect();
            all.sort_by_key(|version| std::cmp::Reverse(Version::parse(version)));
            all.dedup();
            *versions = all;
        }
        Ok(available)
    }

    /// `available` also has the stored versions.
    fn cached(&self, _: &Context, _: &str, _: &str) -> Option<PathBuf> {
        None
    }

    fn directories(&self, context: &Context) -> Vec<PathBuf> {
        vec![context.programs.directory.clone()]
    }

    fn unpack(
        &self,
        context: &Context,
        package: &Package,
        program: &str,
        _: &Path,
    ) -> Result<PathBuf, Failure> {
        Ok(context.programs.path(program, version(package)?))
    }

    fn has_repositories(&self) -> bool {
        false
    }

    fn keep(&self, context: &Context, directory: &Path) -> Result<bool, Failure> {
        Self::find(context)?.keep(context, directory)
    }

    /// Updates of the host do not change them.
    fn held(&self, _: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
        Ok(names.to_vec())
    }

    fn set_held(&self, _: &Context, _: &[String], _: bool) -> Result<(), Failure> {
        Ok(())
    }

    fn refresh(&self, _: &Context, _: &[Source], _: u64) -> Result<(), Failure> {
        Ok(())
    }

    fn download(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        let mut changed = false;
        for package in order.packages {
            changed |= context.programs.download(context, &package.name, version(package)?)?;
        }
        Ok(changed.then(Change::default))
    }

    fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure> {
        let programs = Self::find(context)?;
        // Everything is there before the first program is replaced.
        self.download(context, order)?;
        for package in order.packages {
            let wanted = version(package)?;
            let installed = package.installed.as_deref().and_then(Version::parse);
            if installed > Some(wanted) && !order.allow_downgrade {
                return Err(hinted!(
                    "cannot install {} {wanted}: it is older than the installed version", package.name;
                    hint: "set the argument allow_downgrade to install it"
                ));
            }
            if !context.check {
                programs.install(&context.programs.directory, &package.name, wanted)?;
            }
        }
        Ok(Change::default())
    }
}

pub(super) fn text(version: Version) -> String {
    format!("{version}-{}", architecture())
}

fn version(package: &Package) -> Result<Version, Failure> {
    Version::parse(&package.version).ok_or_else(|| {
        Failure::new(format!("invalid version '{}' of {}", package.version, package.name))
    })
}

#[cfg(test)]
mod tests {
    use super::super::{KUBERNETES, Request, State, of_kubelet};
    use super::*;
    use crate::module_utils::Outcome;
    use crate::module_utils::programs::testing::Host;
    use crate::module_utils::programs::{Settings, Source};

    /// A host with 1.20.2 in `opt/bin`.
    fn host() -> Host {
        let host = Host::new();
        host.programs("opt/bin", "1.20.2", "old");
        let unit = format!(
            "echo 'ExecStart={{ path={0} ; argv[]={0} }}'",
            host.path("opt/bin/kubelet").display()
        );
        host.program("bin/systemctl", &unit);
        host
    }

    fn run(host: &Host, source: &Source, version: &str, state: State) -> Result<Outcome, Failure> {
        let states = host.path("states");
        let context =
            Settings::in_context(&host.context(), Some(source.clone()), Some(&states), version);
        let manager = of_kubelet(&context).expect("a manager");
        assert_eq!(manager.name(), programs::NAME);
        let names = KUBERNETES.map(str::to_owned);
        let request = Request {
            names: &names,
            version: Some(version),
            state,
            hold: true,
            update_cache: false,
            allow_downgrade: true,
            lock_timeout: 0,
        };
        request.run(&context, manager)
    }

    #[test]
    fn second_run_changes_nothing_and_rollback_needs_no_server() {
        let host = host();
        assert_eq!(PlainPrograms.keep(&host.context(), &host.path("states")), Ok(true));
        let source = host.mirror("1.21.2", "new");
        for state in [State::Downloaded, State::Installed] {
            assert!(run(&host, &source, "1.21.2-*", state).expect("a change").changed);
            assert!(!run(&host, &source, "1.21.2-*", state).expect("no change").changed);
        }
        let missing = Source { url: Some("file:///none/{version}/{program}".to_owned()), ..source };
        let old = format!("1.20.2-{}", architecture());
        let outcome = run(&host, &missing, &old, State::Installed).expect("rollback");
        assert_eq!(outcome.result["after"]["kubelet"], old.as_str());
        let failure = run(&host, &missing, "1.22.0-*", State::Installed).expect_err("no server");
        assert!(
            failure.msg.contains("cannot download file:///none/1.22.0/kubeadm"),
            "{}",
            failure.msg
        );
    }
}
