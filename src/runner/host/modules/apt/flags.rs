//! The options of apt-get that the arguments of a task stand for.

use super::{Apt, State};

/// An operation of apt-get.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Verb {
    Install,
    InstallFiles,
    BuildDep,
    Remove,
    Autoremove,
    Upgrade,
    FullUpgrade,
}

impl Apt {
    /// Returns the options that apply to an operation, followed by its name.
    pub(super) fn command(&self, verb: Verb) -> Vec<String> {
        let removes = matches!(verb, Verb::Remove | Verb::Autoremove);
        let upgrades = matches!(verb, Verb::Upgrade | Verb::FullUpgrade);
        let files = verb == Verb::InstallFiles;
        let force = self.force.0;
        // Ansible installs files with dpkg, which knows neither holds nor recommendations.
        let recommends = self.install_recommends.map(|flag| flag.0).or(files.then_some(false));
        let changes_held = self.allow_change_held_packages.0 || force || files;
        let flags = [
            (self.purge.0 && removes, "--purge"),
            (self.autoremove.0 && !files, "--auto-remove"),
            (self.only_upgrade.0 && verb == Verb::Install, "--only-upgrade"),
            (self.state == State::Fixed && !upgrades, "--fix-broken"),
            (self.fail_on_autoremove.0 && !removes, "--no-remove"),
            (self.allow_downgrade.0 || force, "--allow-downgrades"),
            (changes_held, "--allow-change-held-packages"),
            (self.allow_unauthenticated.0 || force, "--allow-unauthenticated"),
            (force, "--allow-remove-essential"),
            (recommends == Some(true) && !upgrades, "--install-recommends"),
            (recommends == Some(false) && !upgrades, "--no-install-recommends"),
            (verb == Verb::Upgrade, "--with-new-pkgs"),
        ];
        let mut words: Vec<&str> =
            flags.iter().filter(|(wanted, _)| *wanted).map(|(_, flag)| *flag).collect();
        if let Some(release) = self.release() {
            words.extend(["-t", release]);
        }
        words.push(match verb {
            Verb::Install | Verb::InstallFiles => "install",
            Verb::BuildDep => "build-dep",
            Verb::Remove => "remove",
            Verb::Autoremove => "autoremove",
            Verb::Upgrade => "upgrade",
            Verb::FullUpgrade => "dist-upgrade",
        });
        words.into_iter().map(str::to_owned).collect()
    }

    pub(super) fn release(&self) -> Option<&str> {
        self.default_release.as_ref().map(|text| text.0.as_str()).filter(|text| !text.is_empty())
    }
}
