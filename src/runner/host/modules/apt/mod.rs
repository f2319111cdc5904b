//! `apt`: packages on Debian and its derivatives.

pub(crate) mod cache;
mod deb;
mod flags;
mod manual;
mod service_policy;
mod specs;

use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Value as Json, json};

use crate::module_utils::args::{Flag, Number, Text, TextList};
use crate::module_utils::dpkg;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat,
};
use flags::Verb;
use service_policy::ServicePolicy;
use specs::Spec;

/// Option without which apt-get takes an unknown name with `.` or `+` for a regular expression, and installs all matches.
const NO_REGEX: &str = "APT::Cmd::Pattern-Only=true";

/// Installs, upgrades and removes packages with apt. Uses apt-get, never aptitude. A pattern as name keeps its
/// version (`kube*=1.31.*`), which Ansible drops. `purge` with a version removes only that version. Dependencies of a
/// `deb` count as automatically installed. `--check` does not run `clean`. `--diff` lists packages with versions. It
/// also accepts `NAME/RELEASE`, a file as `name`, and `state: fixed` without names.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Apt {
    /// Package names, optionally with a version (`kubeadm=1.31.2-1.1`), or with a pattern for the newest version that
    /// matches (`kubeadm=1.31.*`). A pattern as name (`kube*`) stands for all available packages that match it; only
    /// `*` stands for all installed ones, with the state `latest`.
    #[serde(alias = "package", alias = "pkg", deserialize_with = "names")]
    name: TextList,
    /// Desired state: `present` installs packages, `latest` also upgrades them, `absent` removes
    /// them, `build-dep` installs their build dependencies, and `fixed` repairs broken
    /// dependencies. Default: `present`.
    state: State,
    /// Path or URL of a .deb file to install; several paths are separated by commas.
    deb: Option<Text>,
    /// Update the package lists first (`apt-get update`). Default: `false`; `cache_valid_time`
    /// implies it.
    #[serde(alias = "update-cache")]
    update_cache: Option<Flag>,
    /// Age in seconds up to which the package lists are considered up to date and are not updated.
    cache_valid_time: Number,
    /// Number of retries if the package lists cannot be updated. Default: `5`.
    update_cache_retries: Option<Number>,
    /// Remove configuration files as well. Default: `false`.
    purge: Flag,
    /// Remove dependencies that are no longer needed. Default: `false`.
    autoremove: Flag,
    /// Remove cached package files that can no longer be downloaded. Default: `false`.
    autoclean: Flag,
    /// Remove all cached package files. Default: `false`.
    clean: Flag,
    /// Release to install from, as in `apt-get --target-release`.
    #[serde(alias = "default-release")]
    default_release: Option<Text>,
    /// Install recommended packages. Default: the host's apt configuration.
    #[serde(alias = "install-recommends")]
    install_recommends: Option<Flag>,
    /// Allow downgrades, changes of held packages, the removal of essential packages, and packages
    /// that cannot be authenticated. Default: `false`.
    force: Flag,
    /// Install packages that cannot be authenticated. Default: `false`.
    allow_unauthenticated: Flag,
    /// Install an older version than the installed one. Default: `false`.
    #[serde(alias = "allow-downgrade", alias = "allow_downgrades", alias = "allow-downgrades")]
    allow_downgrade: Flag,
    /// Change the version of held packages. Default: `false`.
    allow_change_held_packages: Flag,
    /// Fail if other packages would be removed. Default: `false`.
    fail_on_autoremove: Flag,
    /// Upgrade packages that are installed, and do not install new ones. Default: `false`.
    only_upgrade: Flag,
    /// Upgrade all installed packages: `safe` or `yes` never removes a package, `full` or `dist`
    /// removes packages if necessary. Default: `no`.
    upgrade: Upgrade,
    /// Exit code of `/usr/sbin/policy-rc.d` during the task: with `101`, packages do not start their services. Default:
    /// the host's own policy.
    policy_rc_d: Option<Number>,
    /// Comma-separated dpkg options, without leading dashes. Default:
    /// `force-confdef,force-confold`.
    dpkg_options: Option<TextList>,
    /// Seconds to wait for the dpkg lock. Default: `60`.
    lock_timeout: Option<Number>,
    // Accepted for compatibility: apt-get is always used and needs no Python module.
    #[serde(rename = "force_apt_get")]
    _force_apt_get: Flag,
    #[serde(rename = "update_cache_retry_max_delay")]
    _update_cache_retry_max_delay: Number,
    #[serde(rename = "auto_install_module_deps")]
    _auto_install_module_deps: Flag,
}

/// Reads the names. An empty string is a wrong name, not an empty list.
fn names<'de, D: Deserializer<'de>>(deserializer: D) -> Result<TextList, D::Error> {
    match Json::deserialize(deserializer)? {
        value if value == "" => Ok(TextList(vec![String::new()])),
        value => TextList::deserialize(value).map_err(serde::de::Error::custom),
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    #[serde(alias = "installed")]
    Present,
    #[serde(alias = "removed")]
    Absent,
    Latest,
    #[serde(rename = "build-dep")]
    BuildDep,
    Fixed,
}

/// Kind of a full upgrade.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(try_from = "serde_json::Value")]
enum Upgrade {
    #[default]
    No,
    Safe,
    Full,
}

impl TryFrom<serde_json::Value> for Upgrade {
    type Error = String;

    fn try_from(value: serde_json::Value) -> Result<Self, String> {
        let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        match text.to_lowercase().as_str() {
            "no" | "false" => Ok(Self::No),
            "yes" | "true" | "safe" => Ok(Self::Safe),
            "full" | "dist" => Ok(Self::Full),
            other => Err(format!(
                "invalid value '{other}' for upgrade: must be one of no, yes, safe, full, dist"
            )),
        }
    }
}

impl Module for Apt {
    const DECLARATION: Declaration =
        Declaration::new("apt", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Packages);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.validate()?;
        let has_packages =
            !self.name.0.is_empty() || self.deb.is_some() || self.upgrade != Upgrade::No;
        if self.clean.0 {
            let output = match context.check {
                true => Output::default(),
                false => self.must(context, &["clean".to_owned()])?,
            };
            if !has_packages {
                let outcome = Outcome::changed(true).with("msg", output.stdout.clone());
                return Ok(self.without_others("clean", with_output(outcome, output)));
            }
        }
        let updated = self.update_lists(context)?;
        let outcome = match (&self.deb, self.upgrade()) {
            _ if self.updates() && !has_packages => {
                self.without_others("update_cache", Outcome::changed(updated))
            }
            (Some(deb), _) => self.install_debs(&deb.0, context)?,
            (None, Upgrade::No) => self.packages(context)?,
            (None, upgrade) => self.upgrade_all(upgrade, context)?,
        };
        Ok(outcome
            .with("cache_updated", updated)
            .with("cache_update_time", cache::time().unwrap_or(0)))
    }
}

/// Returns the package, with its version, for which a line of apt reports that it has nothing to install.
fn without_candidate(line: &str) -> Option<String> {
    match line.split('\'').collect::<Vec<_>>()[..] {
        ["E: Version ", version, " for ", name, " was not found"] => {
            Some(format!("{name}={version}"))
        }
        ["E: Package ", name, " has no installation candidate"] => Some(name.to_owned()),
        _ => None,
    }
}

fn with_output(outcome: Outcome, output: Output) -> Outcome {
    outcome.with("stdout", output.stdout).with("stderr", output.stderr)
}

impl Apt {
    fn validate(&self) -> Result<(), Failure> {
        let given = [!self.name.0.is_empty(), self.deb.is_some(), self.upgrade != Upgrade::No];
        if given.iter().filter(|given| **given).count() > 1 {
            return Err(Failure::new("parameters are mutually exclusive: deb|package|upgrade"));
        }
        if self.upgrades_all() && self.name.0.len() > 1 {
            return Err(Failure::new(
                "unable to install additional packages when upgrading all installed packages",
            ));
        }
        if self.deb.is_some() && self.state != State::Present {
            return Err(Failure::new("deb only supports state=present"));
        }
        Ok(())
    }

    /// Warns about the operations that are left out: without packages, Ansible runs only the first of these.
    fn without_others(&self, done: &str, outcome: Outcome) -> Outcome {
        let operations = [
            ("clean", self.clean.0),
            ("update_cache", self.updates()),
            ("autoclean", self.autoclean.0),
            ("autoremove", self.autoremove.0),
        ];
        let others = operations.iter().filter(|(name, wanted)| *wanted && *name != done);
        let warning = |(name, _): &(&str, bool)| {
            format!("{name} of apt has no effect together with {done}: use a task of its own")
        };
        let warnings: Vec<_> = others.map(warning).collect();
        if warnings.is_empty() { outcome } else { outcome.with("warnings", json!(warnings)) }
    }

    /// Returns whether the names stand for all installed packages.
    fn upgrades_all(&self) -> bool {
        self.state == State::Latest && self.name.0.iter().any(|name| name == specs::ALL)
    }

    fn upgrade(&self) -> Upgrade {
        if self.upgrades_all() { Upgrade::Safe } else { self.upgrade }
    }

    fn lock_seconds(&self) -> u64 {
        self.lock_timeout.map_or(60, |seconds| u64::try_from(seconds.0).unwrap_or(0))
    }

    fn updates(&self) -> bool {
        self.update_cache.is_some_and(|flag| flag.0) || self.cache_valid_time.0 > 0
    }

    /// Updates the package lists if they are too old; returns whether they have changed.
    fn update_lists(&self, context: &Context) -> Result<bool, Failure> {
        if !self.updates() || cache::is_fresh(self.cache_valid_time.0) {
            return Ok(false);
        }
        if context.check {
            return Ok(true);
        }
        let before = cache::time();
        let retries = self.update_cache_retries.map_or(5, |retries| retries.0);
        cache::update(context, self.lock_seconds(), retries)?;
        Ok(cache::time() != before)
    }

    fn upgrade_all(&self, upgrade: Upgrade, context: &Context) -> Result<Outcome, Failure> {
        let verb = if upgrade == Upgrade::Full { Verb::FullUpgrade } else { Verb::Upgrade };
        let outcome = self.change(context, verb, Vec::new())?;
        let stdout = outcome.result.get("stdout").cloned();
        Ok(outcome.with("msg", stdout))
    }

    fn packages(&self, context: &Context) -> Result<Outcome, Failure> {
        if self.name.0.iter().all(|name| name == specs::ALL) {
            return self.without_names(context);
        }
        let is_named = |name: &&String| !name.is_empty() || self.state != State::Absent;
        let specs = specs::parse(self.name.0.iter().filter(is_named))?;
        if let [Spec { name, .. }] = specs.as_slice()
            && name.ends_with(".deb")
            && self.state != State::Absent
        {
            return self.install_debs(name, context);
        }
        let specs = specs::expanded(context, specs)?;
        let (verb, packages) = match self.state {
            State::BuildDep => (Verb::BuildDep, specs.into_iter().map(|spec| spec.name).collect()),
            State::Absent => (Verb::Remove, specs::present(context, &specs, self.purge.0)?),
            State::Present | State::Latest | State::Fixed => {
                let missing = specs::missing(context, &specs, self)?;
                if !context.check {
                    manual::mark(context, &specs)?;
                }
                (Verb::Install, missing)
            }
        };
        if verb != Verb::Remove {
            packages.iter().try_for_each(|package| specs::check_literal(package))?;
        }
        if packages.is_empty() || self.would_only_autoremove(context, verb, &packages)? {
            return Ok(Outcome::default());
        }
        self.change(context, verb, packages)
    }

    /// Returns whether packages are already the latest. `autoremove` then removes nothing, as in Ansible.
    fn would_only_autoremove(
        &self,
        context: &Context,
        verb: Verb,
        packages: &[String],
    ) -> Result<bool, Failure> {
        if self.state != State::Latest || !self.autoremove.0 {
            return Ok(false);
        }
        let mut words = [&["-s".to_owned()], &*self.command(verb), packages].concat();
        words.retain(|word| word != "--auto-remove");
        let simulation = self.must(context, &words)?.stdout;
        Ok(dpkg::planned_changes(&simulation).is_empty() && !dpkg::has_unfinished(&simulation))
    }

    /// Runs autoclean or autoremove, or repairs dependencies.
    fn without_names(&self, context: &Context) -> Result<Outcome, Failure> {
        if self.autoclean.0 {
            let simulate = context.check.then(|| "-s".to_owned());
            let words: Vec<_> = simulate.into_iter().chain(["autoclean".to_owned()]).collect();
            let output = self.must(context, &words)?;
            let removed = output.stdout.lines().any(|line| line.starts_with("Del "));
            Ok(self.without_others("autoclean", with_output(Outcome::changed(removed), output)))
        } else if self.state == State::Fixed {
            self.change(context, Verb::Install, Vec::new())
        } else if self.autoremove.0 {
            self.change(context, Verb::Autoremove, Vec::new())
        } else {
            Ok(Outcome::default())
        }
    }

    fn install_debs(&self, sources: &str, context: &Context) -> Result<Outcome, Failure> {
        let mut missing = Vec::new();
        for path in deb::paths(context, sources)? {
            if !deb::is_installed(context, &path, self.allow_downgrade.0 || self.force.0)? {
                missing.push(deb::for_apt(&path));
            }
        }
        if missing.is_empty() {
            return Ok(with_output(Outcome::default(), Output::default()));
        }
        self.change(context, Verb::InstallFiles, missing)
    }

    /// Runs apt-get, or its simulation in check mode; changes are taken from the simulation.
    fn change(
        &self,
        context: &Context,
        verb: Verb,
        packages: Vec<String>,
    ) -> Result<Outcome, Failure> {
        let words = [self.command(verb), packages].concat();
        let simulation = self.must(context, &[vec!["-s".to_owned()], words.clone()].concat())?;
        let planned_changes = dpkg::planned_changes(&simulation.stdout);
        // Packages of an interrupted installation still have to be configured.
        let unfinished = dpkg::has_unfinished(&simulation.stdout);
        let changes = !planned_changes.is_empty() || unfinished;
        let outcome =
            Outcome::changed(changes).with_shown_diff(context, || dpkg::diff(&planned_changes));
        let output =
            if context.check || !changes { simulation } else { self.must(context, &words)? };
        Ok(with_output(outcome, output))
    }

    fn must(&self, context: &Context, words: &[String]) -> Result<Output, Failure> {
        let simulated = words.first().is_some_and(|word| word == "-s");
        let code = self.policy_rc_d.filter(|_| !simulated && !context.check);
        let program = Path::new(service_policy::PROGRAM);
        let _policy = code.map(|code| ServicePolicy::new(program, code.0)).transpose()?;
        let make = || -> Process {
            let process = match &self.dpkg_options {
                Some(options) => dpkg::apt_get_with(context, self.lock_seconds(), &options.0),
                None => dpkg::apt_get_with(context, self.lock_seconds(), &dpkg::OPTIONS),
            };
            let process = process.args(["-o", NO_REGEX]).args(words);
            if simulated { process } else { process.uninterrupted() }
        };
        let output = dpkg::retry_while_locked(self.lock_seconds(), make)?;
        if output.success() {
            return Ok(output);
        }
        Err(self.explain(words, &output))
    }

    fn explain(&self, words: &[String], output: &Output) -> Failure {
        let unknown = output.stderr.lines().find_map(|line| {
            let line = line.strip_prefix("E: ")?;
            line.strip_prefix("Unable to locate package ")
                .or_else(|| line.strip_prefix("Couldn't find any package by glob '"))
        });
        if let Some(name) = unknown {
            return specs::no_match(name.trim_end_matches('\''))
                .with("rc", output.rc)
                .with("stderr", output.stderr.clone());
        }
        if let Some(spec) = output.stderr.lines().find_map(without_candidate) {
            return specs::no_candidate(&spec, &[]);
        }

        let words: Vec<_> = words.iter().filter(|word| *word != "-s").cloned().collect();
        dpkg::explain(&format!("'apt-get {}' failed", words.join(" ")), output)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    fn apt(arguments: serde_json::Value) -> Result<Apt, serde_json::Error> {
        serde_json::from_value(arguments)
    }

    #[test]
    fn arguments_accept_ansibles_aliases() {
        let apt = apt(json!({
            "pkg": "kubeadm=1.21.2-00, kubelet", "state": "latest", "update-cache": "yes",
            "allow-downgrade": true, "install_recommends": "no", "dpkg_options": "force-confnew",
        }))
        .expect("arguments");
        assert_eq!(apt.name.0, ["kubeadm=1.21.2-00", "kubelet"]);
        let command = ["--allow-downgrades", "--no-install-recommends", "install"];
        assert_eq!(apt.command(Verb::Install), command);
    }

    #[test]
    fn upgrade_accepts_words_and_booleans() {
        let upgrade = |value: serde_json::Value| apt(json!({"upgrade": value})).map(|a| a.upgrade);
        assert_eq!(upgrade(json!("dist")).expect("word"), Upgrade::Full);
        assert_eq!(upgrade(json!(true)).expect("boolean"), Upgrade::Safe);
        assert!(upgrade(json!("all")).is_err());
    }

    #[test]
    fn empty_list_does_nothing_and_empty_name_fails() {
        let host = FakeHost::new();
        for arguments in [json!({}), json!({"name": []}), json!({"name": "", "state": "absent"})] {
            assert!(!run(&host, arguments).0.expect("nothing to do").changed);
        }
        assert!(run(&host, json!({"name": ""})).0.is_err());
    }

    #[test]
    fn missing_version_is_reported_in_ansibles_words() {
        for (name, error) in [
            ("curl=99.9-1", "Version '99.9-1' for 'curl' was not found"),
            ("docker", "Package 'docker' has no installation candidate"),
        ] {
            let script = format!("echo \"E: {error}\" >&2; exit 100");
            let host = FakeHost::new()
                .program("apt-get", &script)
                .program("apt-mark", "")
                .program("dpkg-query", "");

            let failure = run(&host, json!({"name": name})).0.expect_err("no candidate");

            assert_eq!(failure.msg, format!("no available installation candidate for {name}"));
        }
    }

    #[test]
    fn syntax_of_apt_get_is_not_a_package() {
        let host = || {
            let programs = ["apt-get", "apt-mark", "dpkg-query"];
            programs.into_iter().fold(FakeHost::new(), |host, name| host.program(name, ""))
        };
        for state in ["present", "latest", "build-dep"] {
            for name in ["gcc-", "gcc:amd64-", "gcc/stable-", "^gcc", "gcc|make", "~ngcc", "dns^"] {
                let (outcome, commands) = run(&host(), json!({"name": name, "state": state}));
                let expected = format!("No package matching '{name}' is available");
                assert_eq!((outcome.expect_err(name).msg, commands.len()), (expected, 0));
            }
        }
        let (outcome, commands) = run(&host(), json!({"name": "kubelet=1.31.2-"}));
        assert!(outcome.is_err() && commands.is_empty(), "{commands:?}");
        assert!(!run(&host(), json!({"name": "gcc-", "state": "absent"})).0.expect("ok").changed);

        let (host, names) = (host(), "g++ containerd.io=1:1.7~rc-1 libc6:i386 jq/stable ~/a.deb");
        let arguments = json!({"name": names.split(' ').collect::<Vec<_>>()});
        assert_eq!(run(&host, arguments).1, [format!("install {names}")]);
        assert!(host.log().last().is_some_and(|command| command.contains(NO_REGEX)));
    }

    #[test]
    fn version_pattern_stands_for_newest_match() {
        let host = |installed: &str, is_older: bool| {
            let offered = "kubeadm | 1.32.0 | a\nkubeadm | 1.31.4 | a\nkubeadm | 1.31.3 | a";
            FakeHost::new()
                .program("apt-get", "")
                .program("apt-mark", "")
                .program("apt-cache", &format!("echo '{offered}'"))
                .program("dpkg", &is_older.to_string())
                .program("dpkg-query", &format!("echo kubeadm ii {installed}"))
        };
        let commands = |host: FakeHost| run(&host, json!({"name": "kubeadm=1.31.*"})).1;
        assert_eq!(commands(host("1.31.3", true)), ["install kubeadm=1.31.4"]);
        assert!(commands(host("1.31.4", false)).is_empty());
        assert!(commands(host("1.31.9", false)).is_empty());
    }

    #[test]
    fn autoremove_runs_only_with_a_change_or_alone() {
        let commands = |arguments| {
            let host = FakeHost::new().program("apt-get", "").program("apt-mark", "");
            run(&host.program("dpkg-query", "echo curl ii 7"), arguments).1
        };
        assert_eq!(commands(json!({"autoremove": true})), ["autoremove"]);
        assert!(commands(json!({"autoremove": true, "name": "curl"})).is_empty());
        assert_eq!(commands(json!({"autoremove": true, "update_cache": true})), ["update"]);
    }

    #[test]
    fn latest_package_does_not_start_autoremove() {
        let apt = "case \"$*\" in *--auto-remove*) echo 'Remv orphan [1]' ;; esac";
        let host = FakeHost::new().program("apt-get", apt).program("apt-mark", "");
        let arguments = json!({"autoremove": true, "name": "curl", "state": "latest"});
        let (outcome, _) = run(&host.program("dpkg-query", "echo curl ii 7"), arguments);
        assert!(!outcome.expect("apt").changed);
    }

    #[test]
    fn clean_changes_and_upgrade_has_message() {
        let host = FakeHost::new().program("apt-get", "echo 0 upgraded");
        assert!(run(&host, json!({"clean": true})).0.expect("clean").changed);
        let upgraded = run(&host, json!({"upgrade": "dist"})).0.expect("upgrade");
        assert_eq!(upgraded.result["msg"], "0 upgraded\n");
    }

    /// Returns the outcome, and the commands of apt that are run, without their options.
    fn run(
        host: &FakeHost,
        arguments: serde_json::Value,
    ) -> (Result<Outcome, Failure>, Vec<String>) {
        let outcome = apt(arguments).expect("arguments").run(&host.context);
        let is_word = |word: &&str| !word.starts_with('-') && !word.contains("::");
        let log = host.log().into_iter().filter_map(|line| {
            let words: Vec<_> = line.strip_prefix("apt-get ")?.split(' ').filter(is_word).collect();
            Some(words.join(" "))
        });
        (outcome, log.collect())
    }

    #[test]
    fn star_stands_for_installed_packages() {
        let host = || FakeHost::new().program("apt-get", "").program("dpkg-query", "");
        let (outcome, commands) = run(&host(), json!({"name": "*", "state": "latest"}));
        assert!(!outcome.expect("upgrade").changed);
        assert_eq!(commands, ["upgrade"]);
        for state in ["present", "absent"] {
            let (outcome, commands) = run(&host(), json!({"name": "*", "state": state}));
            assert!(
                !outcome.expect("nothing to do").changed && commands.is_empty(),
                "{commands:?}"
            );
        }
        let (outcome, _) = run(&host(), json!({"name": ["*", "tree"], "state": "latest"}));
        let expected =
            "unable to install additional packages when upgrading all installed packages";
        assert_eq!(outcome.expect_err("refused").msg, expected);
    }

    #[test]
    fn pattern_stands_for_all_available_packages() {
        let host = FakeHost::new()
            .program("apt-get", "")
            .program("apt-mark", "")
            .program("apt-cache", "echo 'kubelet\nkubeadm\ntree'")
            .program("dpkg-query", "echo kubelet ii 1.34.9-1.1");
        let (outcome, commands) = run(&host, json!({"name": ["kube*"]}));
        assert!(outcome.is_ok() && commands == ["install kubeadm"], "{commands:?}");
        for state in ["present", "absent"] {
            let (outcome, _) = run(&host, json!({"name": ["nosuch*"], "state": state}));
            assert_eq!(
                outcome.expect_err("no match").msg,
                "No package(s) matching 'nosuch*' available"
            );
        }
    }
}
