//! zypper, on openSUSE and SUSE Linux Enterprise.

use std::path::{Path, PathBuf};

use super::rpm::repositories::{self, Repositories};
use super::transaction::{self, Transaction};
use super::{
    Address, Available, Change, Installed, Manual, Order, Package, PackageManager, PlannedChange,
    Source, Update, cache, rpm,
};
use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, commands, glob, hinted};

const REPOSITORIES: &str = "etc/zypp/repos.d";

pub struct Zypper;

/// Exit codes with which zypper informs about a command that has succeeded.
const NOTES: [(i32, &str); 4] = [
    (Zypper::REBOOT_REQUIRED, "the host has to be restarted"),
    (Zypper::UPDATED_ITSELF, "zypper itself was updated"),
    (106, "a repository was skipped, because it could not be refreshed"),
    (107, "a script of a package has failed"),
];
/// Beginnings of lines with the reason of a failure.
const REASONS: [&str; 4] = ["Problem: ", "No provider of", "nothing provides", "System management"];

/// Returns the remark about a command that has succeeded.
fn note(output: &Output) -> Option<String> {
    let note = NOTES.iter().find(|(code, _)| *code == output.rc && !output.timed_out);
    note.map(|(code, text)| format!("zypper ended with {code}: {text}"))
}

impl Zypper {
    /// Exit code of a command that has succeeded if the host has to be restarted.
    pub const REBOOT_REQUIRED: i32 = 102;
    /// Exit code of a command that has only updated zypper itself and has to run again.
    pub const UPDATED_ITSELF: i32 = 103;
    /// Exit code of a search without a result, and of a command for a package that does not exist.
    pub const NOTHING_FOUND: i32 = 104;

    /// Runs zypper, and waits up to `lock_timeout` seconds for other processes.
    pub fn run(context: &Context, lock_timeout: u64, words: &[String]) -> Result<Output, Failure> {
        rpm::run_when_free(lock_timeout, || rpm::process(context, "zypper", words)?.run())
    }

    /// Returns the changes in the output of a command with `--xmlout`.
    pub fn changes(xml: &str) -> Vec<PlannedChange> {
        let mut group = "";
        let mut changes = Vec::new();
        for line in xml.lines().map(str::trim_start) {
            if let Some(name) = line.strip_prefix("<to-") {
                group = name.split('>').next().unwrap_or_default();
            }
            let Some(name) = attribute(line, "name").filter(|_| line.starts_with("<solvable "))
            else {
                continue;
            };
            let version = attribute(line, "edition").map(str::to_owned);
            let old = attribute(line, "edition-old").map(str::to_owned);
            let (from, to) = if group == "remove" { (version, None) } else { (old, version) };
            changes.push(PlannedChange { name: name.to_owned(), from, to });
        }
        changes
    }

    /// Returns the names of the packages that a search with `--xmlout` has found.
    pub fn names(xml: &str) -> Vec<String> {
        let packages = xml.lines().filter(|line| line.trim_start().starts_with("<solvable "));
        packages.filter_map(|line| attribute(line, "name")).map(str::to_owned).collect()
    }

    /// Returns the messages of a command with `--xmlout`.
    pub fn messages(xml: &str) -> Vec<String> {
        let messages = xml.split("<message ").skip(1);
        let texts =
            messages.filter_map(|message| message.split_once('>')?.1.split("</message>").next());
        texts.map(unescaped).collect()
    }
}

/// Returns an attribute of the XML element on a line.
fn attribute<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.split_once(&format!(" {key}=\""))?.1.split('"').next()
}

fn unescaped(text: &str) -> String {
    let entities =
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&amp;", "&")];
    entities
        .iter()
        .fold(text.to_owned(), |text, (entity, character)| text.replace(entity, character))
}

fn search(context: &Context, options: Vec<String>, names: &[String]) -> Result<Available, Failure> {
    if names.is_empty() {
        return Ok(Available::new());
    }
    let search = rpm::words(&["search", "--details", "--match-exact"]);
    let words =
        [rpm::words(&["--non-interactive", "--xmlout"]), options, search, names.to_vec()].concat();
    let output = Zypper::run(context, super::LOCK_TIMEOUT, &words)?;
    if output.success() || note(&output).is_some() || output.rc == Zypper::NOTHING_FOUND {
        return Ok(rpm::versions(&solvables(&output.stdout)));
    }
    Err(rpm::explain(&REASONS, "cannot list the available packages", &output))
}

/// Returns the names and versions in a search result, one package per line.
fn solvables(xml: &str) -> String {
    let package = |line: &str| {
        let value = |key: &str| attribute(line, key);
        // Installed packages that no repository has.
        let available = value("repository")? != "(System Packages)";
        available.then_some(format!("{} {}\n", value("name")?, value("edition")?))
    };
    xml.lines().filter(|line| line.starts_with("<solvable ")).filter_map(package).collect()
}

/// Parses a line of the list of locks.
fn locked_name(line: &str) -> Option<String> {
    Some(line.split_once("<name>")?.1.split_once("</name>")?.0.to_owned())
}

/// Returns the arguments that install the packages, or download them.
fn arguments(order: &Order, check: bool, download: bool) -> Vec<String> {
    let options = [
        ("--non-interactive", true),
        ("install", true),
        ("--dry-run", check),
        ("--download-only", download),
        ("--oldpackage", order.allow_downgrade),
    ];
    let options = options.into_iter().filter(|(_, wanted)| *wanted);
    let options = options.map(|(option, _)| option.to_owned());
    let removals = order.replaced.iter().map(|name| format!("!{name}"));
    options.chain(rpm::arguments(order.packages, "=")).chain(removals).collect()
}

impl PackageManager for Zypper {
    fn name(&self) -> &'static str {
        "zypper"
    }

    fn manual(&self) -> Manual {
        Manual {
            update: "zypper update",
            hold: "run zypper addlock kubeadm kubelet kubectl",
            cache: "/var/cache/zypp/packages",
            simulation: "zypper install --dry-run",
            refresh: "zypper refresh",
            repository: "baseurl=https://pkgs.k8s.io/core:/stable:/v1.N/rpm/ in \
                         /etc/zypp/repos.d/kubernetes.repo",
            ..Manual::default()
        }
    }

    fn is_present(&self, context: &Context) -> bool {
        commands::find(context, "zypper").is_some()
    }

    fn distributions(&self) -> &'static [&'static str] {
        &["suse", "opensuse", "sles"]
    }

    fn owner(&self, context: &Context, program: &Path) -> Option<String> {
        rpm::owner(context, program)
    }

    fn installed_names(&self, context: &Context) -> Result<Vec<String>, Failure> {
        rpm::installed_names(context)
    }

    fn installed(&self, context: &Context, names: &[String]) -> Result<Installed, Failure> {
        rpm::installed(context, names)
    }

    fn available(&self, context: &Context, names: &[String]) -> Result<Available, Failure> {
        search(context, Vec::new(), names)
    }

    fn cached(&self, _: &Context, name: &str, version: &str) -> Option<PathBuf> {
        cache::find(&[self.manual().cache], &format!("{name}-{version}."), ".rpm")
    }

    fn held(&self, context: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
        let words = rpm::words(&["--non-interactive", "--xmlout", "locks"]);
        let output = Zypper::run(context, super::LOCK_TIMEOUT, &words)?;
        let locked: Vec<_> = output.stdout.lines().filter_map(locked_name).collect();
        Ok(names.iter().filter(|name| locked.contains(name)).cloned().collect())
    }

    fn set_held(&self, context: &Context, names: &[String], held: bool) -> Result<(), Failure> {
        let verb = if held { "addlock" } else { "removelock" };
        let words = [rpm::words(&["--non-interactive", verb]), names.to_vec()].concat();
        let output = Zypper::run(context, super::LOCK_TIMEOUT, &words)?;
        if output.success() || note(&output).is_some() {
            return Ok(());
        }
        let verb = if held { "lock" } else { "unlock" };
        Err(rpm::explain(&REASONS, &format!("cannot {verb} {}", names.join(", ")), &output))
    }

    fn refresh(
        &self,
        context: &Context,
        sources: &[Source],
        lock_timeout: u64,
    ) -> Result<(), Failure> {
        let words =
            [rpm::words(&["--non-interactive", "refresh"]), Repositories::default().ids(sources)]
                .concat();
        let output = Zypper::run(context, lock_timeout, &words)?;
        // A skipped repository is the one that was to be refreshed.
        if output.success() {
            return Ok(());
        }
        Err(rpm::explain(&REASONS, "cannot update the package lists", &output))
    }

    fn download(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        let is_cached = |name: &str, version: &str| self.cached(context, name, version).is_some();
        let was_cached = order.packages.iter().all(|one| is_cached(&one.name, &one.version));
        let change = change(context, &Order { hold: &[], ..*order }, true)?;
        Ok((!was_cached).then_some(change))
    }

    fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure> {
        change(context, order, false)
    }

    /// zypper has no option to leave packages out, so it gets the names of the others.
    fn update(&self, context: &Context, update: &Update) -> Result<Option<Change>, Failure> {
        let run = |options: &[&str], names: &[String]| {
            let words = rpm::words(&[&["--non-interactive"], options].concat());
            let output = Zypper::run(context, super::LOCK_TIMEOUT, &[&words, names].concat())?;
            let note = note(&output);
            if output.success() || note.is_some() {
                return Ok(Change {
                    planned: Zypper::changes(&output.stdout),
                    stdout: output.stdout,
                    note,
                });
            }
            Err(rpm::explain(&REASONS, "cannot update the packages", &output))
        };
        let simulate = |names: &[String]| run(&["--xmlout", "update", "--dry-run"], names);
        let is_excluded = |change: &&PlannedChange| {
            update.excluded.iter().any(|pattern| glob::matches(pattern, &change.name))
        };

        let mut simulated = simulate(&[])?;
        let others = simulated.planned.iter().filter(|change| !is_excluded(change));
        let updated = others.filter(|change| change.from.is_some() && change.to.is_some());
        let mut names: Vec<_> = updated.map(|change| change.name.clone()).collect();
        match simulated.planned.iter().find(is_excluded) {
            None if simulated.planned.is_empty() => return Ok(None),
            None => names.clear(),
            Some(_) if names.is_empty() => return Ok(None),
            Some(_) => simulated = simulate(&names)?,
        }
        if let Some(PlannedChange { name, .. }) = simulated.planned.iter().find(is_excluded) {
            return Err(hinted!(
                "cannot update the packages: another one needs a change of {name}, which is left out";
                hint: "run zypper addlock {name}"
            ));
        }

        if context.check {
            return Ok(Some(simulated));
        }
        let options: &[&str] =
            if update.only_downloads { &["update", "--download-only"] } else { &["update"] };
        Ok(Some(Change { planned: simulated.planned, ..run(options, &names)? }))
    }

    fn recover(&self, context: &Context) -> Result<(), Failure> {
        transaction::recover(context, self)
    }

    fn is_reboot_required(&self, context: &Context) -> Result<bool, Failure> {
        let output = Zypper::run(context, super::LOCK_TIMEOUT, &rpm::words(&["needs-rebooting"]))?;
        if output.success() || output.rc == Self::REBOOT_REQUIRED {
            return Ok(!output.success());
        }
        let what = "cannot find out whether the host has to be rebooted";
        Err(rpm::explain(&REASONS, what, &output))
    }

    fn directories(&self, _: &Context) -> Vec<PathBuf> {
        ["/etc/zypp", "/var/cache/zypp", "/var/lib/zypp"].map(PathBuf::from).into()
    }

    fn unpack(
        &self,
        context: &Context,
        package: &Package,
        program: &str,
        directory: &Path,
    ) -> Result<PathBuf, Failure> {
        rpm::unpack(context, &cache::file(context, self, package)?, package, program, directory)
    }

    fn source_files(&self, _: &Context) -> Vec<PathBuf> {
        Repositories::default().files(Path::new("/"), REPOSITORIES)
    }

    fn switched(&self, _: &Context, sources: &[Source], address: Address<'_>) -> Vec<Source> {
        Repositories::default().switched(sources, address)
    }

    fn unusable_repository(&self, _: &Context) -> Option<String> {
        Repositories::default().unusable(Path::new("/"), REPOSITORIES)
    }

    fn available_from(
        &self,
        context: &Context,
        sources: &[Source],
        names: &[String],
    ) -> Result<Available, Failure> {
        let directory = repositories::write_all(context, sources)?;
        let directory = directory.display();
        let options =
            ["--reposd-dir", &directory.to_string(), "--cache-dir", &format!("{directory}/cache")];
        search(context, rpm::words(&options), names)
    }
}

/// Installs or downloads the packages, which locks would prevent.
fn change(context: &Context, order: &Order, download: bool) -> Result<Change, Failure> {
    rpm::check_downgrade(order)?;
    let words = arguments(order, context.check, download);
    let program = commands::program(context, "zypper")?.display().to_string();
    let transaction = Transaction {
        hold: &format!("{program} --non-interactive addlock"),
        release: &format!("{program} --non-interactive removelock"),
        held: order.held,
        new: order.hold,
        removed: order.replaced,
        lock_timeout: order.lock_timeout,
        environment: &rpm::ENGLISH,
    };
    let command = [vec![program], words.clone()].concat();
    let output = rpm::run_when_free(order.lock_timeout, || match context.check {
        true => rpm::process(context, "zypper", &words)?.run(),
        false => transaction.run(context, &command),
    })?;
    let note = note(&output);
    // A simulation refuses to change locked packages.
    if output.success() || note.is_some() || context.check && !order.held.is_empty() {
        return Ok(Change { stdout: output.stdout, note, ..Change::default() });
    }
    let verb = if download { "download" } else { "install" };
    Err(rpm::explain(&REASONS, &rpm::what(verb, order.packages), &output))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::packages::{Request, State};
    use crate::module_utils::testing::FakeHost;

    /// Recorded from zypper 1.14.101.
    const FOUND: &str = "\
<search-result version=\"0.0\">
<solvable-list>
<solvable status=\"other-version\" name=\"kubeadm\" kind=\"package\" edition=\"1.34.8-150500.1.1\" arch=\"x86_64\" repository=\"Kubernetes\"/>
<solvable status=\"other-version\" name=\"kubeadm\" kind=\"package\" edition=\"1.34.10-150500.1.1\" arch=\"x86_64\" repository=\"Kubernetes\"/>
<solvable status=\"installed\" name=\"kubelet\" kind=\"package\" edition=\"1.33.13-150500.1.1\" arch=\"x86_64\" repository=\"(System Packages)\"/>
</solvable-list>
";
    const LOCKS: &str =
        "<locks size=\"1\"><lock number=\"1\"><name>kubeadm</name><type>package</type></lock>";

    /// A host with a locked kubeadm 1.33.13, whose zypper ends an installation with a code.
    fn host(code: i32) -> FakeHost {
        let zypper = format!(
            "case \"$*\" in\n*search*) cat <<'END'\n{FOUND}\nEND\n;;\n*' locks') echo '{LOCKS}' ;;\n\
             *' install '*) exit {code} ;;\nneeds-rebooting) exit {code} ;;\nesac"
        );
        let host = FakeHost::new().program("zypper", &zypper);
        host.program("rpm", "echo kubeadm 1.33.13-150500.1.1")
    }

    fn install(host: &FakeHost, check: bool) -> Result<crate::module_utils::Outcome, Failure> {
        let names = ["kubeadm".to_owned()];
        let request = Request {
            names: &names,
            version: Some("1.34.*"),
            state: State::Installed,
            hold: true,
            update_cache: false,
            allow_downgrade: false,
            lock_timeout: 0,
        };
        request.run(&Context { check, ..host.context.clone() }, &Zypper)
    }

    #[test]
    fn available_versions_are_parsed() {
        let found = rpm::versions(&solvables(FOUND));
        assert_eq!(found.keys().collect::<Vec<_>>(), ["kubeadm"]);
        assert_eq!(found["kubeadm"], ["1.34.10-150500.1.1", "1.34.8-150500.1.1"]);
    }

    #[test]
    fn locked_package_is_installed_and_locked_again() {
        let host = host(0);
        assert!(install(&host, false).expect("install").changed);
        let changes: Vec<_> = host
            .log()
            .into_iter()
            .filter(|line| line.contains("lock ") || line.contains(" install "))
            .collect();
        let expected = [
            "zypper --non-interactive removelock kubeadm",
            "zypper --non-interactive install kubeadm=1.34.10-150500.1.1",
            "zypper --non-interactive addlock kubeadm",
        ];
        assert_eq!(changes, expected);
    }

    #[test]
    fn informational_exit_codes_are_a_success_with_a_note() {
        for (code, note) in NOTES {
            let outcome = install(&host(code), false).expect("install");
            assert_eq!(outcome.result["msg"], format!("zypper ended with {code}: {note}"));
        }
        for code in [1, 4, 8, 104, 105] {
            assert!(install(&host(code), false).is_err(), "{code}");
        }
    }

    #[test]
    fn reboot_is_required_by_an_exit_code() {
        let required = |code| Zypper.is_reboot_required(&host(code).context).ok();
        assert_eq!([0, 102, 1].map(required), [Some(false), Some(true), None]);
    }

    /// Recorded from zypper 1.14.101.
    #[test]
    fn reason_of_a_refusal_is_found() {
        let stdout = "Loading repository data...\nResolving package dependencies...\n\nProblem: 1: Detailed \
             information: \n- conflicting requests\n Solution 1: Following actions will be done:\n";
        let output = Output { rc: 4, stdout: stdout.to_owned(), ..Output::default() };
        let failure = rpm::explain(&REASONS, "no", &output);
        assert_eq!(failure.msg, "no: Problem: 1: Detailed information: - conflicting requests");
    }
}
