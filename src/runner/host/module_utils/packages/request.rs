//! The desired state of packages, and the steps towards it that all package managers share.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::{Change, Contents, Installed, Order, Package, PackageManager, PlannedChange};
use crate::module_utils::{Context, Diff, Failure, Milestone, Outcome, glob, hinted};

/// Packages, and the state that they are to have.
pub struct Request<'a> {
    pub names: &'a [String],
    /// An exact version, or a pattern, which selects the newest match. By default, any version.
    pub version: Option<&'a str>,
    pub state: State,
    /// Hold the packages after their installation. Otherwise, only those that were held are still held.
    pub hold: bool,
    pub update_cache: bool,
    pub allow_downgrade: bool,
    /// Seconds to wait while another process uses the package manager.
    pub lock_timeout: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// Installed at the version, and held.
    #[default]
    Installed,
    /// In the package manager's cache, unless the version is installed.
    Downloaded,
    /// Downloaded, and unpacked as far as possible without a change of the installed version.
    Prepared,
    Held,
    Unheld,
}

impl Request<'_> {
    /// Brings the packages into their state. In check mode, finds out whether that is possible.
    pub fn run(&self, context: &Context, manager: &dyn PackageManager) -> Result<Outcome, Failure> {
        if self.names.is_empty() {
            return Err(Failure::new("missing required arguments: packages"));
        }
        if !context.check {
            manager.recover(context)?;
            if self.update_cache {
                manager.refresh(context, &[], self.lock_timeout)?;
            }
        }
        let before = manager.installed(context, self.names)?;
        let held = manager.held(context, self.names)?;
        let packages = match self.state {
            State::Installed | State::Downloaded | State::Prepared => {
                self.new_packages(context, manager, &before)?
            }
            State::Held | State::Unheld => Vec::new(),
        };
        let diff = self.diff(context, manager, &packages)?;
        let cache = Contents::read(manager);
        let change = self.change(context, manager, &packages, &held)?;
        let versions: Installed =
            packages.into_iter().map(|package| (package.name, package.version)).collect();
        let (after, held) = match &change {
            Some(_) if !context.check => {
                (manager.installed(context, self.names)?, manager.held(context, self.names)?)
            }
            Some(_) if self.state == State::Installed => {
                (before.clone().into_iter().chain(versions.clone()).collect(), held)
            }
            _ => (before.clone(), held),
        };
        let mut outcome = Outcome::changed(change.is_some()).with_proofs(cache.downloads());
        outcome.diff.extend(diff);
        if !context.check {
            outcome = outcome.with_milestones(Milestone::packages(&before, &after));
        }
        if let Some(Change { planned, stdout, note }) = change {
            outcome = outcome
                .with("to_install", json!(versions))
                .with("changes", json!(planned))
                .with("stdout", stdout);
            outcome = note.into_iter().fold(outcome, |outcome, note| outcome.with("msg", note));
        }
        Ok(outcome.with("before", json!(before)).with("after", json!(after)).with("held", held))
    }

    /// Returns the names and versions before and after the installation of these packages, if the task shows differences.
    pub fn diff(
        &self,
        context: &Context,
        manager: &dyn PackageManager,
        packages: &[Package],
    ) -> Result<Option<Diff>, Failure> {
        if !context.diff || self.state != State::Installed || packages.is_empty() {
            return Ok(None);
        }
        let line = |name: &str, version: &str| {
            manager.name_at(context, name, version).map(|package| format!("{package} {version}\n"))
        };

        let (mut before, mut after) = (String::new(), String::new());
        for Package { name, version, installed, .. } in packages {
            before.extend(installed.as_deref().map(|version| line(name, version)).transpose()?);
            after += &line(name, version)?;
        }
        Ok(Some(Diff::of("packages".to_owned(), before, after)))
    }

    /// Returns `None` if nothing has to change.
    fn change(
        &self,
        context: &Context,
        manager: &dyn PackageManager,
        packages: &[Package],
        held: &[String],
    ) -> Result<Option<Change>, Failure> {
        let select = |is_held: bool| {
            let names = self.names.iter().filter(|name| held.contains(name) == is_held);
            names.cloned().collect::<Vec<_>>()
        };
        let order = Order {
            packages,
            held,
            hold: &if self.hold && manager.can_hold() { select(false) } else { Vec::new() },
            allow_downgrade: self.allow_downgrade,
            lock_timeout: self.lock_timeout,
            ..Order::default()
        };
        let (names, hold) = match self.state {
            State::Downloaded | State::Prepared if packages.is_empty() => return Ok(None),
            State::Prepared => return manager.prepare(context, &order),
            State::Downloaded => return manager.download(context, &order),
            State::Installed if !packages.is_empty() => {
                let installed =
                    manager.install(context, &order).map(|change| match change.planned {
                        planned if planned.is_empty() => Change {
                            planned: packages.iter().map(planned_change).collect(),
                            ..change
                        },
                        planned => Change { planned, ..change },
                    });
                return installed.map(Some).map_err(|failure| {
                    let changed = !context.check && has_changed(context, manager, packages);
                    Failure { changed, ..failure }
                });
            }
            State::Installed => (order.hold.to_vec(), true),
            State::Held => (select(false), true),
            State::Unheld => (select(true), false),
        };
        if names.is_empty() {
            return Ok(None);
        }
        if !context.check {
            manager.set_held(context, &names, hold)?;
        }
        Ok(Some(Change::default()))
    }

    /// Returns the packages that are not installed at a version that matches.
    pub(super) fn new_packages(
        &self,
        context: &Context,
        manager: &dyn PackageManager,
        before: &Installed,
    ) -> Result<Vec<Package>, Failure> {
        let pattern = self.version.unwrap_or("*");
        let fits = |version: &String| glob::matches(pattern, version);
        // An installed version that matches is kept, even if newer ones match too.
        let mut names = self.names.to_vec();
        names.retain(|name| !before.get(name).is_some_and(fits));
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let available = manager.available(context, &names)?;
        let package = |name: String| {
            let version = available.get(&name).and_then(|all| all.iter().find(|one| fits(one)));
            let file =
                if version.is_none() { manager.cached(context, &name, pattern) } else { None };
            let version = match (version, &file) {
                (Some(version), _) => version.clone(),
                (None, Some(_)) => pattern.to_owned(),
                (None, None) => {
                    let package = manager.name_at(context, &name, pattern)?;
                    return Err(no_match(&package, pattern, available.get(&name)));
                }
            };
            Ok(Package { installed: before.get(&name).cloned(), name, version, file })
        };
        names.into_iter().map(package).collect()
    }
}

fn planned_change(package: &Package) -> PlannedChange {
    let Package { name, version, installed, .. } = package.clone();
    PlannedChange { name, from: installed, to: Some(version) }
}

/// Returns whether a failed installation has changed any of the packages.
fn has_changed(context: &Context, manager: &dyn PackageManager, packages: &[Package]) -> bool {
    let names: Vec<_> = packages.iter().map(|package| package.name.clone()).collect();
    manager.installed(context, &names).is_ok_and(|installed| {
        packages.iter().any(|package| installed.get(&package.name) != package.installed.as_ref())
    })
}

fn no_match(name: &str, pattern: &str, available: Option<&Vec<String>>) -> Failure {
    let versions = match available.map(Vec::as_slice) {
        None | Some([]) => "the repositories do not have the package".to_owned(),
        Some(versions) => format!("available versions: {}", versions.join(", ")),
    };
    let hint = match name.starts_with("containerd") {
        true => "add a repository that has it, or leave containerd alone: -e containerd_version=",
        false => {
            "check that the repository of this minor version is configured, and update the package lists (update_cache)"
        }
    };
    hinted!(
        "no version of {name} matches {pattern}: {versions}";
        hint: "{hint}"
    )
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};
    use std::sync::Mutex;

    use super::*;
    use crate::module_utils::packages::{Available, Manual, Source};

    /// A package manager with kubeadm 1.20.2 installed, and two later versions available.
    #[derive(Default)]
    struct Host {
        installed: Mutex<Option<String>>,
        held: Mutex<Vec<String>>,
    }

    impl PackageManager for Host {
        fn name(&self) -> &'static str {
            "fake"
        }

        fn manual(&self) -> Manual {
            Manual::default()
        }

        fn is_present(&self, _: &Context) -> bool {
            true
        }

        fn owner(&self, _: &Context, _: &Path) -> Option<String> {
            None
        }

        fn installed(&self, _: &Context, names: &[String]) -> Result<Installed, Failure> {
            let version = self.installed.lock().expect("lock").clone();
            let version = version.unwrap_or_else(|| "1.20.2-00".to_owned());
            Ok(names.iter().map(|name| (name.clone(), version.clone())).collect())
        }

        fn available(&self, _: &Context, names: &[String]) -> Result<Available, Failure> {
            let versions = ["1.21.2-00", "1.21.1-00"].map(str::to_owned).to_vec();
            Ok(names.iter().map(|name| (name.clone(), versions.clone())).collect())
        }

        fn cached(&self, _: &Context, _: &str, version: &str) -> Option<PathBuf> {
            (version == "1.19.0-00").then(|| PathBuf::from("/cache/kubeadm.deb"))
        }

        fn held(&self, _: &Context, _: &[String]) -> Result<Vec<String>, Failure> {
            Ok(self.held.lock().expect("lock").clone())
        }

        fn set_held(&self, _: &Context, names: &[String], held: bool) -> Result<(), Failure> {
            *self.held.lock().expect("lock") = if held { names.to_vec() } else { Vec::new() };
            Ok(())
        }

        fn refresh(&self, _: &Context, _: &[Source], _: u64) -> Result<(), Failure> {
            Ok(())
        }

        fn download(&self, _: &Context, order: &Order) -> Result<Option<Change>, Failure> {
            let is_new = order.packages.iter().any(|package| package.file.is_none());
            Ok(is_new.then(Change::default))
        }

        fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure> {
            if !context.check {
                let version = order.packages.first().map(|package| package.version.clone());
                *self.installed.lock().expect("lock") = version;
                self.held.lock().expect("lock").extend(order.hold.to_vec());
            }
            Ok(Change::default())
        }
    }

    fn run(host: &Host, version: &str, state: State, check: bool) -> Result<Outcome, Failure> {
        let names = ["kubeadm".to_owned()];
        let request = Request {
            names: &names,
            version: Some(version),
            state,
            hold: true,
            update_cache: false,
            allow_downgrade: true,
            lock_timeout: 0,
        };
        request.run(&Context { check, ..Context::default() }, host)
    }

    #[test]
    fn newest_match_is_installed_and_held_once() {
        let host = Host::default();
        let outcome = run(&host, "1.21.*", State::Installed, false).expect("install");
        assert!(outcome.changed);
        assert_eq!(outcome.result["before"], json!({"kubeadm": "1.20.2-00"}));
        assert_eq!(outcome.result["after"], json!({"kubeadm": "1.21.2-00"}));
        assert_eq!(outcome.result["held"], json!(["kubeadm"]));
        assert!(!run(&host, "1.21.*", State::Installed, false).expect("install").changed);
        assert!(run(&host, "", State::Unheld, false).expect("unhold").changed);
        assert!(run(&host, "1.21.*", State::Installed, false).expect("hold").changed);
        assert!(!run(&host, "", State::Held, false).expect("hold").changed);
    }

    #[test]
    fn check_mode_predicts_versions_without_a_change() {
        let host = Host::default();
        for _ in 0..2 {
            let outcome = run(&host, "1.21.1-*", State::Installed, true).expect("check");
            assert!(outcome.changed);
            assert_eq!(outcome.result["after"], json!({"kubeadm": "1.21.1-00"}));
            assert_eq!(outcome.result["held"], json!([]));
        }
    }

    #[test]
    fn downloaded_version_is_installed_when_no_repository_has_it() {
        let host = Host::default();
        assert!(run(&host, "1.21.*", State::Downloaded, false).expect("download").changed);
        assert!(!run(&host, "1.19.0-00", State::Downloaded, false).expect("download").changed);
        let outcome = run(&host, "1.19.0-00", State::Installed, false).expect("install");
        assert_eq!(outcome.result["after"], json!({"kubeadm": "1.19.0-00"}));
    }

    #[test]
    fn failure_lists_available_versions_when_none_matches() {
        let failure = run(&Host::default(), "1.22.*", State::Installed, false);
        let message = failure.expect_err("no such version").msg;
        let expected =
            "no version of kubeadm matches 1.22.*: available versions: 1.21.2-00, 1.21.1-00";
        assert_eq!(message.lines().next(), Some(expected));
    }
}
