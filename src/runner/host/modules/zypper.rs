//! `zypper`: packages on openSUSE and SUSE Linux Enterprise.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::module_utils::args::{Flag, Text, TextList};
use crate::module_utils::packages::{LOCK_TIMEOUT, PlannedChange, Zypper as Program, diff};
use crate::module_utils::process::Output;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat, commands,
};

/// Installs, upgrades and removes packages with zypper. Transactional updates (MicroOS) are not supported.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Zypper {
    /// Package names, optionally with a version (`kubeadm=1.34.2`, `containerd>=1.7`), and URLs or paths of .rpm files.
    /// A package with `+` or `-` in front of its name is installed or removed, regardless of `state`. `*` stands for all
    /// installed packages, with the states `latest` and `dist-upgrade`.
    #[serde(alias = "pkg")]
    name: TextList,
    /// Desired state: `present` (or `installed`) installs packages, `latest` also upgrades them, `absent` (or `removed`)
    /// removes them, and `dist-upgrade` upgrades the whole distribution. Default: `present`.
    #[serde(default)]
    state: State,
    /// Kind of the packages: `package`, `patch`, `pattern`, `product`, `srcpackage` or `application`. Default:
    /// `package`.
    #[serde(default, rename = "type")]
    kind: Kind,
    /// Refresh the repositories first. Default: `false`.
    #[serde(default, alias = "refresh")]
    update_cache: Flag,
    /// Do not install recommended packages. Default: `true`.
    #[serde(default = "Flag::yes")]
    disable_recommends: Flag,
    /// Do not verify the signatures of packages and repositories. Default: `false`.
    #[serde(default)]
    disable_gpg_check: Flag,
    /// Install an older version than the installed one. Default: `true` if a name has a version.
    #[serde(default)]
    oldpackage: Flag,
    /// Reinstall packages, and allow downgrades and changes of the vendor or architecture. Default: `false`.
    #[serde(default)]
    force: Flag,
    /// Let zypper solve conflicts, which may remove packages. Default: `false`.
    #[serde(default)]
    force_resolution: Flag,
    /// Replace files of other packages. Default: `false`.
    #[serde(default)]
    replacefiles: Flag,
    /// Allow other vendors with `dist-upgrade`. Default: `false`.
    #[serde(default)]
    allow_vendor_change: Flag,
    /// Also remove dependencies that are no longer needed. Default: `false`.
    #[serde(default)]
    clean_deps: Flag,
    /// Options in front of zypper's command, separated by spaces.
    extra_args_precommand: Option<Text>,
    /// Options of zypper's command, separated by spaces.
    extra_args: Option<Text>,
    /// Return only zypper's messages in `stdout`. Default: `false`.
    #[serde(default)]
    simple_errors: Flag,
    /// Leave out progress messages. Default: `true`.
    #[serde(default = "Flag::yes")]
    quiet: Flag,
}

/// `installed` and `removed` are other names, which the result repeats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum State {
    #[default]
    Present,
    Installed,
    Latest,
    Absent,
    Removed,
    DistUpgrade,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Kind {
    #[default]
    Package,
    Patch,
    Pattern,
    Product,
    SrcPackage,
    Application,
}

/// A command of zypper.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Command {
    Refresh,
    Search,
    Install,
    Update,
    Patch,
    DistUpgrade,
    Remove,
}

impl Command {
    fn name(self) -> &'static str {
        match self {
            Self::Refresh => "refresh",
            Self::Search => "search",
            Self::Install => "install",
            Self::Update => "update",
            Self::Patch => "patch",
            Self::DistUpgrade => "dist-upgrade",
            Self::Remove => "remove",
        }
    }

    fn installs(self) -> bool {
        matches!(self, Self::Install | Self::Update | Self::Patch | Self::DistUpgrade)
    }

    fn has_kind(self) -> bool {
        !matches!(self, Self::Refresh | Self::Patch | Self::DistUpgrade)
    }
}

/// Result of a command that has succeeded.
struct Done {
    words: Vec<String>,
    output: Output,
    changes: Vec<PlannedChange>,
}

impl Module for Zypper {
    const DECLARATION: Declaration =
        Declaration::new("zypper", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Packages);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let names: Vec<_> = self.name.0.iter().filter(|name| !name.is_empty()).cloned().collect();
        if self.update_cache.0 && !context.check {
            self.must(context, Command::Refresh, &[], &[])?;
        }
        let is_all = names == ["*"];
        let done = match self.state {
            State::Latest | State::DistUpgrade if is_all => Some(self.update(context)?),
            State::DistUpgrade => {
                return Err(Failure::new("Can not dist-upgrade specific packages."));
            }
            State::Absent | State::Removed => self.remove(context, &names)?,
            State::Present | State::Installed | State::Latest => self.install(context, &names)?,
        };
        let mut outcome = Outcome::default()
            .with("name", names)
            .with("state", json!(self.state))
            .with("update_cache", self.update_cache.0)
            .with("rc", done.as_ref().map_or(0, |done| done.output.rc));
        let Some(Done { words, output, changes }) = done else { return Ok(outcome) };
        outcome = outcome.with("cmd", command_line(context, words));
        outcome.changed = !changes.is_empty();
        if context.diff {
            outcome = outcome.with_diff(diff(&changes));
        }
        Ok(match outcome.changed {
            true => outcome.with("stdout", output.stdout).with("stderr", output.stderr),
            false => outcome,
        })
    }
}

impl Zypper {
    fn update(&self, context: &Context) -> Result<Done, Failure> {
        let command = match (self.kind, self.state) {
            (Kind::Patch, _) => Command::Patch,
            (_, State::DistUpgrade) => Command::DistUpgrade,
            _ => Command::Update,
        };
        self.must(context, command, &[], &[])
    }

    fn install(&self, context: &Context, names: &[String]) -> Result<Option<Done>, Failure> {
        let mut packages = packages(names, true);
        if self.state != State::Latest {
            // zypper compares the installed version itself.
            let unversioned = packages.iter().filter(|package| package.can_be_looked_up());
            let installed = self.installed(context, unversioned)?;
            packages.retain(|package| {
                !package.can_be_looked_up()
                    || package.is_wanted != installed.contains(&package.name)
            });
        }
        if packages.is_empty() {
            return Ok(None);
        }
        let is_versioned = packages.iter().any(|package| !package.version.is_empty());
        let options: &[&str] =
            if is_versioned && !self.oldpackage.0 { &["--oldpackage", "--"] } else { &["--"] };
        let arguments: Vec<_> = packages.iter().map(Package::argument).collect();
        self.must(context, Command::Install, options, &arguments).map(Some)
    }

    fn remove(&self, context: &Context, names: &[String]) -> Result<Option<Done>, Failure> {
        let mut packages = packages(names, false);
        let refusal = if packages.iter().any(|package| package.is_wanted) {
            Some("Can not combine '+' prefix with state=remove/absent.")
        } else if packages.iter().any(|package| package.is_file) {
            Some("Can not remove via URL.")
        } else if self.kind == Kind::Patch {
            Some("Can not remove patches.")
        } else {
            None
        };
        if let Some(reason) = refusal {
            return Err(Failure::new(reason));
        }
        let installed = self.installed(context, packages.iter())?;
        packages.retain(|package| installed.contains(&package.name));
        if packages.is_empty() {
            return Ok(None);
        }
        let arguments: Vec<_> =
            packages.iter().map(|package| package.name.clone() + &package.version).collect();
        self.must(context, Command::Remove, &["--"], &arguments).map(Some)
    }

    /// Returns the names of those packages that are installed.
    fn installed<'a>(
        &self,
        context: &Context,
        packages: impl Iterator<Item = &'a Package>,
    ) -> Result<Vec<String>, Failure> {
        let names: Vec<_> = packages.map(|package| package.name.clone()).collect();
        if names.is_empty() {
            return Ok(names);
        }
        let options = ["--match-exact", "--details", "--installed-only", "--"];
        let (_, output) = self.run_command(context, Command::Search, &options, &names)?;
        match output.rc {
            Program::NOTHING_FOUND => Ok(Vec::new()),
            _ if is_success(&output) => Ok(Program::names(&output.stdout)),
            _ => Err(self.explain(&output)),
        }
    }

    fn must(
        &self,
        context: &Context,
        command: Command,
        options: &[&str],
        names: &[String],
    ) -> Result<Done, Failure> {
        let (words, mut output) = self.run_command(context, command, options, names)?;
        let mut changes = Program::changes(&output.stdout);
        if output.rc == Program::UPDATED_ITSELF {
            output = self.run_command(context, command, options, names)?.1;
            changes.extend(Program::changes(&output.stdout));
        }
        if !is_success(&output) {
            return Err(self.explain(&output).with("cmd", command_line(context, words)));
        }
        if self.simple_errors.0 {
            output.stdout = Program::messages(&output.stdout).join(" \n");
        }
        Ok(Done { words, output, changes })
    }

    fn run_command(
        &self,
        context: &Context,
        command: Command,
        options: &[&str],
        names: &[String],
    ) -> Result<(Vec<String>, Output), Failure> {
        let mut words = self.words(context.check, command);
        words.extend(options.iter().map(|option| (*option).to_owned()));
        words.extend_from_slice(names);
        let output = Program::run(context, LOCK_TIMEOUT, &words)?;
        Ok((words, output))
    }

    /// Returns zypper's arguments without the names of packages.
    fn words(&self, check: bool, command: Command) -> Vec<String> {
        let own = |text: &Option<Text>| -> Vec<String> {
            let text = text.as_ref().map_or("", |text| &text.0);
            text.split_whitespace().map(str::to_owned).collect()
        };
        let chosen = |options: &[(bool, &str)]| -> Vec<String> {
            let chosen = options.iter().filter(|(is_chosen, _)| *is_chosen);
            chosen.map(|(_, option)| (*option).to_owned()).collect()
        };
        let installs = command.installs();
        let kind = json!(self.kind).as_str().unwrap_or_default().to_owned();
        let kind = if command.has_kind() { vec!["--type".to_owned(), kind] } else { Vec::new() };
        [
            chosen(&[(true, "--non-interactive"), (true, "--xmlout"), (self.quiet.0, "--quiet")]),
            own(&self.extra_args_precommand),
            chosen(&[
                (
                    self.disable_gpg_check.0 && (installs || command == Command::Refresh),
                    "--no-gpg-checks",
                ),
                (command == Command::Search, "--disable-repositories"),
                (true, command.name()),
            ]),
            kind,
            chosen(&[
                (check && command != Command::Search, "--dry-run"),
                (installs, "--auto-agree-with-licenses"),
                (installs && self.disable_recommends.0, "--no-recommends"),
                (installs && self.force.0, "--force"),
                (installs && self.force_resolution.0, "--force-resolution"),
                (installs && self.oldpackage.0, "--oldpackage"),
                (installs && self.replacefiles.0, "--replacefiles"),
                (command == Command::Remove && self.clean_deps.0, "--clean-deps"),
                (
                    command == Command::DistUpgrade && self.allow_vendor_change.0,
                    "--allow-vendor-change",
                ),
            ]),
            own(&self.extra_args),
        ]
        .concat()
    }

    fn explain(&self, output: &Output) -> Failure {
        let messages = Program::messages(&output.stdout);
        let msg = match (output.rc, messages.last()) {
            (Program::NOTHING_FOUND, Some(message)) => message.clone(),
            (rc, _) => format!("Zypper run command failed with return code {rc}."),
        };
        let stdout =
            if self.simple_errors.0 { messages.join(" \n") } else { output.stdout.clone() };
        Failure::new(msg)
            .with("rc", output.rc)
            .with("stdout", stdout)
            .with("stderr", output.stderr.clone())
    }
}

/// Returns the command for the result.
fn command_line(context: &Context, words: Vec<String>) -> Vec<String> {
    let program = commands::find(context, "zypper").map(|program| program.display().to_string());
    program.into_iter().chain(words).collect()
}

/// Returns whether Ansible takes the exit code for a success.
fn is_success(output: &Output) -> bool {
    output.success() || output.rc == Program::REBOOT_REQUIRED
}

/// A package as a task names it.
#[derive(Debug, PartialEq)]
struct Package {
    name: String,
    /// Empty, or a comparison such as `>=1.7`.
    version: String,
    /// False if the package is to be removed.
    is_wanted: bool,
    /// The name is a URL or the path of an .rpm file.
    is_file: bool,
}

impl Package {
    fn can_be_looked_up(&self) -> bool {
        !self.is_file && self.version.is_empty()
    }

    fn argument(&self) -> String {
        match (self.is_file, self.is_wanted) {
            (true, _) => self.name.clone(),
            (false, true) => format!("+{}{}", self.name, self.version),
            (false, false) => format!("-{}{}", self.name, self.version),
        }
    }
}

/// Parses the names of a task. `is_wanted` applies to those without `+` or `-`.
fn packages(names: &[String], is_wanted: bool) -> Vec<Package> {
    let package = |name: &String| {
        if name.contains("://") || name.ends_with(".rpm") {
            let name = name.clone();
            return Package { name, version: String::new(), is_wanted: false, is_file: true };
        }
        let (is_wanted, text) = match name.strip_prefix(['-', '~']) {
            Some(rest) => (false, rest),
            None => name.strip_prefix('+').map_or((is_wanted, name.as_str()), |rest| (true, rest)),
        };
        let (name, version) = text.split_at(text.find(['<', '>', '=']).unwrap_or(text.len()));
        let (name, version) = (name.to_owned(), version.to_owned());
        Package { name, version, is_wanted, is_file: false }
    };
    names.iter().map(package).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::Value as Json;

    use super::*;
    use crate::module_utils::testing::FakeHost;

    /// Recorded from zypper 1.14.101.
    const UPGRADE: &str = r#"<to-upgrade>
<solvable type="package" name="kubeadm" edition="1.34.8-150500.1.1" arch="x86_64" repository="kubernetes" edition-old="1.33.13-150500.1.1" arch-old="x86_64" summary="kubeadm">
</to-upgrade>"#;
    const INSTALLED: &str = r#"<solvable status="installed" name="kubeadm" kind="package" edition="1.33.13-150500.1.1" arch="x86_64" repository="(System Packages)"/>"#;
    const UNKNOWN: &str =
        r#"<message type="error">No provider of &apos;+nosuch&apos; found.</message>"#;

    /// A host with kubeadm 1.33.13.
    fn host() -> FakeHost {
        let script = format!(
            "case \"$*\" in\n*search*kubeadm*) echo '{INSTALLED}' ;;\n*search*|*+nosuch*) echo \"{}\"; exit 104 ;;\n\
             *) echo '{UPGRADE}' ;;\nesac",
            UNKNOWN.replace('"', "\\\"")
        );
        FakeHost::new().program("zypper", &script)
    }

    /// Returns the outcome, and the commands that change something.
    fn run(arguments: Json) -> (Result<Outcome, Failure>, Vec<String>) {
        let host = host();
        let module: Zypper = serde_json::from_value(arguments).expect("arguments");
        let outcome = module.run(&Context { diff: true, ..host.context.clone() });
        let changes = host.log().into_iter().filter(|line| !line.contains(" search "));
        let options = "zypper --non-interactive --xmlout --quiet ";
        (outcome, changes.map(|line| line.replace(options, "")).collect())
    }

    #[test]
    fn only_missing_packages_are_installed() {
        let (outcome, changes) = run(json!({"name": "kubeadm"}));
        let outcome = outcome.expect("run");
        assert!(!outcome.changed && changes.is_empty(), "{changes:?}");
        let expected =
            json!({"name": ["kubeadm"], "state": "present", "update_cache": false, "rc": 0});
        assert_eq!(Json::Object(outcome.result), expected);
        let (_, changes) = run(json!({"name": ["kubeadm", "tree", "-vim"], "state": "installed"}));
        let install = "install --type package --auto-agree-with-licenses --no-recommends --";
        assert_eq!(changes, [format!("{install} +tree")]);
    }

    #[test]
    fn version_is_installed_and_reported() {
        let (outcome, changes) =
            run(json!({"name": "kubeadm=1.34.8", "disable_recommends": false}));
        let outcome = outcome.expect("run");
        let install = "install --type package --auto-agree-with-licenses --oldpackage --";
        assert_eq!(changes, [format!("{install} +kubeadm=1.34.8")]);
        assert!(
            outcome.changed
                && outcome.result["stdout"].as_str().expect("text").contains("to-upgrade")
        );
        let [diff] = outcome.diff.as_slice() else { panic!("{:?}", outcome.diff) };
        assert_eq!(diff.before, "kubeadm 1.33.13-150500.1.1\n");
        assert_eq!(diff.after, "kubeadm 1.34.8-150500.1.1\n");
    }

    #[test]
    fn only_installed_packages_are_removed() {
        let (_, changes) = run(json!({"name": ["kubeadm"], "state": "absent", "clean_deps": true}));
        assert_eq!(changes, ["remove --type package --clean-deps -- kubeadm"]);
        let (outcome, changes) = run(json!({"name": "tree", "state": "removed"}));
        assert!(!outcome.expect("run").changed && changes.is_empty(), "{changes:?}");
    }

    #[test]
    fn all_installed_packages_are_updated() {
        let options = "--auto-agree-with-licenses --no-recommends";
        let (_, changes) = run(json!({"name": "*", "state": "latest", "update_cache": true}));
        assert_eq!(changes, ["refresh".to_owned(), format!("update --type package {options}")]);
        let (_, changes) = run(json!({"name": "*", "state": "latest", "type": "patch"}));
        assert_eq!(changes, [format!("patch {options}")]);
        let (_, changes) = run(json!({"name": "*", "state": "dist-upgrade"}));
        assert_eq!(changes, [format!("dist-upgrade {options}")]);
        let (outcome, _) = run(json!({"name": "vim", "state": "dist-upgrade"}));
        assert_eq!(outcome.expect_err("refused").msg, "Can not dist-upgrade specific packages.");
    }

    #[test]
    fn unknown_package_is_named() {
        let failure = run(json!({"name": "nosuch"})).0.expect_err("must fail");
        assert_eq!(failure.msg, "No provider of '+nosuch' found.");
        assert_eq!(failure.result["rc"], 104);
    }
}
