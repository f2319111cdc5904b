//! dnf 4 and 5, on Fedora, RHEL and their derivatives.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::keys::Keyring;
use super::rpm::repositories::{self, Repositories};
use super::transaction::{self, Transaction};
use super::{
    Address, Available, Change, Installed, KeyQuery, Manual, Order, Package, PackageManager,
    PlannedChange, Source, Update, cache, names, rpm,
};
use crate::module_utils::process::Output;
use crate::module_utils::{Context, Failure, commands, hinted};

/// The major version of dnf.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Dnf {
    V4,
    V5,
}

const REPOSITORIES: &str = "etc/yum.repos.d";
/// Configuration of dnf 4's plugin for version locks. dnf 5 needs none.
const LOCK_PLUGIN: &str = "/etc/dnf/plugins/versionlock.conf";
/// Beginnings of lines with the reason of a failure.
const REASONS: [&str; 5] = [
    "No match for argument",
    "All matches were filtered",
    "Error",
    "Failed to resolve",
    "No such command",
];

impl Dnf {
    fn program(self) -> &'static str {
        match self {
            Self::V4 => "dnf",
            Self::V5 => "dnf5",
        }
    }

    /// Returns the options with which dnf sees all versions, also those that excludes and locks hide.
    fn unrestricted(self) -> Vec<String> {
        rpm::words(match self {
            Self::V4 if self.can_lock() => {
                &["--setopt=disable_excludes=all", "--disableplugin=versionlock"]
            }
            Self::V4 => &["--setopt=disable_excludes=all"],
            Self::V5 => &["--setopt=disable_excludes=*"],
        })
    }

    fn can_lock(self) -> bool {
        self == Self::V5 || Path::new(LOCK_PLUGIN).exists()
    }

    /// Returns the version that the command `dnf` of the host has.
    pub fn of_host(context: &Context) -> Self {
        if Self::V5.is_present(context) { Self::V5 } else { Self::V4 }
    }

    /// Runs dnf, and waits up to `lock_timeout` seconds for other processes.
    pub fn run(
        self,
        context: &Context,
        lock_timeout: u64,
        words: &[String],
    ) -> Result<Output, Failure> {
        // A table of this width is not wrapped.
        let run = || rpm::process(context, self.program(), words)?.env("COLUMNS", "400").run();
        rpm::run_when_free(lock_timeout, run)
    }

    /// Runs a command that has to succeed. `what` begins the message of its failure.
    fn must(self, context: &Context, what: &str, words: &[String]) -> Result<Output, Failure> {
        let output = self.run(context, super::LOCK_TIMEOUT, words)?;
        if output.success() { Ok(output) } else { Err(Self::explain(what, &output)) }
    }

    /// Returns whether dnf has ended with 1 only because of `--assumeno`.
    pub fn is_aborted(output: &Output) -> bool {
        [&output.stdout, &output.stderr].iter().any(|text| text.contains("Operation aborted"))
    }

    /// Builds a failure with the reason that dnf has printed.
    pub fn explain(what: &str, output: &Output) -> Failure {
        rpm::explain(&REASONS, what, output)
    }

    /// Simulates a command for all packages except these, and runs it if it has something to do.
    fn transact(
        self,
        context: &Context,
        what: &str,
        command: &[&str],
        excluded: &[String],
    ) -> Result<Option<Change>, Failure> {
        let run = |answer: &str| {
            let options = rpm::words(&[answer, &format!("--exclude={}", excluded.join(","))]);
            self.run(context, super::LOCK_TIMEOUT, &[options, rpm::words(command)].concat())
        };
        let simulated = run("--assumeno")?;
        if simulated.success() {
            return Ok(None);
        }

        let (is_planned, planned) =
            (Self::is_aborted(&simulated), planned_changes(&simulated.stdout));
        let output = if context.check || !is_planned { simulated } else { run("-y")? };
        if output.success() || context.check && is_planned {
            return Ok(Some(Change { planned, stdout: output.stdout, note: None }));
        }
        Err(Self::explain(what, &output))
    }

    fn query(
        self,
        context: &Context,
        options: Vec<String>,
        names: &[String],
    ) -> Result<Available, Failure> {
        if names.is_empty() {
            return Ok(Available::new());
        }
        // dnf 4 adds a newline to each entry, dnf 5 does not.
        let query = ["repoquery", "--available", "--qf", "%{name} %{version}-%{release}\\n"];
        let words =
            [rpm::words(&["--quiet"]), options, rpm::words(&query), names.to_vec()].concat();
        let output = self.must(context, "cannot list the available packages", &words)?;
        Ok(rpm::versions(&output.stdout))
    }

    /// Asks which repositories offer kubeadm, once for each state of their files: dnf takes a second.
    fn repositories(self, context: &Context) -> Repositories {
        static LAST: Mutex<(Vec<Source>, Vec<String>)> = Mutex::new((Vec::new(), Vec::new()));
        let root = Path::new("/");
        let files = super::sources::files_in(root, REPOSITORIES, &["repo"]);
        let sources = Source::read_all(root, &files).unwrap_or_default();

        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        if last.0 != sources {
            let query = ["--quiet", "repoquery", "--available", "--qf", "%{repoid}\\n"];
            let kubeadm = names::candidates(context, &self, &["kubeadm"]);
            let words = [self.unrestricted(), rpm::words(&query), kubeadm].concat();
            let output = self.run(context, super::LOCK_TIMEOUT, &words).unwrap_or_default();
            *last = (sources, output.stdout.split_whitespace().map(str::to_owned).collect());
        }
        Repositories { offering: last.1.clone() }
    }

    /// Returns the names of packages with a version lock.
    fn locked(self, context: &Context) -> Result<Vec<String>, Failure> {
        if !self.can_lock() {
            return Ok(Vec::new());
        }
        let words = rpm::words(&["--quiet", "versionlock", "list"]);
        let output = self.run(context, super::LOCK_TIMEOUT, &words)?;
        Ok(output.stdout.lines().filter_map(|line| self.locked_name(line)).collect())
    }

    /// Parses a line of the list of locks.
    fn locked_name(self, line: &str) -> Option<String> {
        let name = match self {
            // `kubeadm-0:1.33.13-150500.1.1.*`. `!` precedes versions that are excluded instead.
            Self::V4 if line.starts_with('!') => return None,
            Self::V4 => line.trim().rsplitn(3, '-').nth(2)?,
            Self::V5 => line.strip_prefix("Package name: ")?.trim(),
        };
        Some(name.to_owned())
    }

    /// Returns the arguments that install the packages, or download them.
    fn arguments(self, order: &Order, check: bool, download: bool) -> Vec<String> {
        let mut words = self.unrestricted();
        words.extend(rpm::words(&[if check { "--assumeno" } else { "-y" }, "install"]));
        if download {
            // Otherwise, the next transaction deletes the packages, even if it installs others.
            words.extend(rpm::words(&["--downloadonly", "--setopt=keepcache=True"]));
        }
        if !order.replaced.is_empty() {
            words.extend(rpm::words(&[
                "--allowerasing",
                "--setopt=clean_requirements_on_remove=False",
            ]));
        }
        words.extend(rpm::arguments(order.packages, "-"));
        words
    }

    /// Returns whether the packages require a kubelet of their own version, as Fedora's kubeadm does. Fails if their
    /// installation would remove unrelated packages.
    fn needs_kubelet(self, context: &Context, order: &Order) -> Result<bool, Failure> {
        if order.kubelet.is_none() && order.replaced.is_empty() {
            return Ok(false);
        }
        let output = self.run(context, order.lock_timeout, &self.arguments(order, true, false))?;
        if !output.success() && !Self::is_aborted(&output) {
            return Err(Self::explain(&rpm::what("install", order.packages), &output));
        }

        let planned = planned_changes(&output.stdout);
        if planned.iter().any(|change| Some(change.name.as_str()) == order.kubelet) {
            return Ok(true);
        }
        order.check_removals(&planned).map(|()| false)
    }

    /// Returns the file of a downloaded package. Those of a repository on this host are not copied to the cache.
    fn file(self, context: &Context, package: &Package) -> Result<PathBuf, Failure> {
        cache::file(context, &self, package).or_else(|missing| {
            let exact = format!("{}-{}", package.name, package.version);
            let query = rpm::words(&["--quiet", "repoquery", "--available", "--location", &exact]);
            let words = [self.unrestricted(), query].concat();
            let found = self.must(context, "cannot find the package", &words)?.stdout;
            let local = found.lines().find_map(|location| location.strip_prefix("file:"));
            local.map(PathBuf::from).ok_or(missing)
        })
    }
}

/// Parses the table of a transaction, whose rows are indented below a heading such as `Upgrading:`.
fn planned_changes(table: &str) -> Vec<PlannedChange> {
    let mut heading = "";
    let rows = table.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        let name = words.next().filter(|word| *word != "replacing")?;
        if !line.starts_with(' ') {
            heading = name.trim_end_matches(':');
            return None;
        }

        let version = Some(words.nth(1)?.to_owned());
        let (from, to) = match heading {
            "Installing" | "Upgrading" | "Downgrading" => (None, version),
            "Removing" => (version, None),
            _ => return None,
        };
        Some(PlannedChange { name: name.to_owned(), from, to })
    });
    rows.collect()
}

impl PackageManager for Dnf {
    fn name(&self) -> &'static str {
        self.program()
    }

    fn manual(&self) -> Manual {
        Manual {
            update: "dnf upgrade",
            hold: "add exclude=kubeadm kubelet kubectl to the repository file",
            cache: "/var/cache/dnf",
            simulation: "dnf --assumeno install",
            refresh: "dnf makecache --refresh",
            repository: "baseurl=https://pkgs.k8s.io/core:/stable:/v1.N/rpm/ in \
                         /etc/yum.repos.d/kubernetes.repo",
            ..Manual::default()
        }
    }

    fn is_present(&self, context: &Context) -> bool {
        let Some(dnf) = commands::find(context, "dnf").or_else(|| commands::find(context, "dnf5"))
        else {
            return false;
        };
        // On newer distributions, dnf is a link to dnf5.
        let program = dnf.canonicalize().unwrap_or(dnf);
        program.ends_with("dnf5") == (*self == Self::V5)
    }

    fn distributions(&self) -> &'static [&'static str] {
        &["fedora", "rhel", "centos"]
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
        self.query(context, self.unrestricted(), names)
    }

    fn cached(&self, _: &Context, name: &str, version: &str) -> Option<PathBuf> {
        cache::find(&self.caches(), &format!("{name}-{version}."), ".rpm")
    }

    fn caches(&self) -> Vec<&'static str> {
        vec!["/var/cache/dnf", "/var/cache/libdnf5"]
    }

    /// A lock or an exclude holds a package. Then no version is visible, or only the locked one.
    fn held(&self, context: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
        let locked = self.locked(context)?;
        let (mut held, others): (Vec<_>, Vec<_>) =
            names.iter().cloned().partition(|name| locked.contains(name));
        if !others.is_empty() {
            // Without access to the repositories, updates do not change a package either.
            let visible = self.query(context, Vec::new(), &others).unwrap_or_default();
            held.extend(others.into_iter().filter(|name| !visible.contains_key(name)));
        }
        Ok(held)
    }

    fn can_hold(&self) -> bool {
        self.can_lock()
    }

    fn set_held(&self, context: &Context, names: &[String], held: bool) -> Result<(), Failure> {
        if !self.can_lock() {
            return Err(hinted!(
                "cannot hold {}: dnf's plugin versionlock is not installed", names.join(", ");
                hint: "install it, or {}", self.manual().hold
            ));
        }
        let verb = if held { "add" } else { "delete" };
        let words = [rpm::words(&["--quiet", "versionlock", verb]), names.to_vec()].concat();
        self.must(context, &format!("cannot {verb} the version locks"), &words).map(drop)
    }

    fn refresh(&self, context: &Context, sources: &[Source], _: u64) -> Result<(), Failure> {
        let mut words = rpm::words(&["makecache", "--refresh"]);
        let ids =
            if sources.is_empty() { Vec::new() } else { self.repositories(context).ids(sources) };
        if !ids.is_empty() {
            words.push("--disablerepo=*".to_owned());
            words.extend(ids.iter().map(|id| format!("--enablerepo={id}")));
        }
        self.must(context, "cannot update the package lists", &words).map(drop)
    }

    fn download(&self, context: &Context, order: &Order) -> Result<Option<Change>, Failure> {
        rpm::check_downgrade(order)?;
        let is_cached = |name: &str, version: &str| self.cached(context, name, version).is_some();
        let was_cached = order.packages.iter().all(|one| is_cached(&one.name, &one.version));
        let words = self.arguments(order, context.check, true);
        let output = self.run(context, order.lock_timeout, &words)?;
        let change = change(context, "download", order, output)?;
        Ok((!was_cached).then_some(change))
    }

    fn install(&self, context: &Context, order: &Order) -> Result<Change, Failure> {
        rpm::check_downgrade(order)?;
        let needs_kubelet = self.needs_kubelet(context, order)?;
        let words = self.arguments(order, context.check, false);
        if context.check {
            return change(
                context,
                "install",
                order,
                self.run(context, order.lock_timeout, &words)?,
            );
        }
        let program = commands::program(context, self.program())?.display().to_string();
        let locked = self.locked(context)?;
        let held: Vec<_> = order.held.iter().filter(|one| locked.contains(one)).cloned().collect();
        // A lock names a version, so that it has to be made again for the new one.
        let transaction = Transaction {
            hold: &format!("{program} --quiet versionlock add"),
            release: &format!("{program} --quiet versionlock delete"),
            held: &held,
            new: order.hold,
            removed: order.replaced,
            lock_timeout: 0,
            environment: &rpm::ENGLISH,
        };
        // The kubelet follows when the node is drained, and the dependency is then met again.
        let command = if needs_kubelet {
            self.download(context, order)?;
            let files = order.packages.iter().map(|package| self.file(context, package));
            rpm::without_dependencies(&files.collect::<Result<Vec<_>, _>>()?, order.replaced)
        } else {
            [vec![program.clone()], words].concat()
        };
        let output = rpm::run_when_free(order.lock_timeout, || transaction.run(context, &command))?;
        change(context, "install", order, output)
    }

    fn update(&self, context: &Context, update: &Update) -> Result<Option<Change>, Failure> {
        let command: &[&str] =
            if update.only_downloads { &["upgrade", "--downloadonly"] } else { &["upgrade"] };
        self.transact(context, "cannot update the packages", command, update.excluded)
    }

    fn remove_unused(&self, context: &Context, kept: &[String]) -> Result<Option<Change>, Failure> {
        self.transact(context, "cannot remove the unused packages", &["autoremove"], kept)
    }

    fn recover(&self, context: &Context) -> Result<(), Failure> {
        transaction::recover(context, self)
    }

    fn is_reboot_required(&self, context: &Context) -> Result<bool, Failure> {
        // Also where there is no program of this name.
        let words = rpm::words(&["needs-restarting", "-r"]);
        let output = self.run(context, super::LOCK_TIMEOUT, &words)?;
        // It ends with 1 then, but also if the command does not exist.
        if output.success() || output.stdout.contains("Reboot is required") {
            return Ok(!output.success());
        }
        let what = "cannot find out whether the host has to be rebooted";
        Err(Self::explain(what, &output))
    }

    fn directories(&self, _: &Context) -> Vec<PathBuf> {
        let own = ["/etc/yum.repos.d", "/var/cache/dnf", "/var/cache/libdnf5", "/var/lib/dnf"];
        // The database of rpm has the keys. On newer distributions, the first is a link to the second.
        let database = ["/var/lib/rpm", "/usr/lib/sysimage/rpm"];
        own.into_iter()
            .chain(database)
            .map(PathBuf::from)
            .filter(|path| !path.is_symlink())
            .collect()
    }

    fn unpack(
        &self,
        context: &Context,
        package: &Package,
        program: &str,
        directory: &Path,
    ) -> Result<PathBuf, Failure> {
        rpm::unpack(context, &self.file(context, package)?, package, program, directory)
    }

    fn source_files(&self, context: &Context) -> Vec<PathBuf> {
        self.repositories(context).files(Path::new("/"), REPOSITORIES)
    }

    fn switched(&self, context: &Context, sources: &[Source], address: Address<'_>) -> Vec<Source> {
        self.repositories(context).switched(sources, address)
    }

    fn unusable_repository(&self, context: &Context) -> Option<String> {
        self.repositories(context).unusable(Path::new("/"), REPOSITORIES)
    }

    fn keyrings(&self, context: &Context, query: KeyQuery) -> Result<Vec<Keyring>, Failure> {
        let sections = || {
            let sources = Source::read_all(Path::new("/"), &self.source_files(context));
            self.repositories(context).sections(&sources.unwrap_or_default())
        };
        rpm::keys::keyrings(context, sections, query)
    }

    fn store_keys(&self, context: &Context, keyring: &Keyring, file: &[u8]) -> Result<(), Failure> {
        rpm::keys::store(context, &keyring.name, file)
    }

    fn available_from(
        &self,
        context: &Context,
        sources: &[Source],
        names: &[String],
    ) -> Result<Available, Failure> {
        let directory = repositories::write_all(context, sources)?;
        let mut options = self.unrestricted();
        options.push(format!("--setopt=reposdir={}", directory.display()));
        self.query(context, options, names)
    }
}

/// Returns the change, or the reason why it failed.
fn change(context: &Context, verb: &str, order: &Order, output: Output) -> Result<Change, Failure> {
    if output.success() || context.check && Dnf::is_aborted(&output) {
        return Ok(Change { stdout: output.stdout, ..Change::default() });
    }
    Err(Dnf::explain(&rpm::what(verb, order.packages), &output))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::packages::{Request, State};
    use crate::module_utils::testing::FakeHost;

    /// A host with kubeadm 1.33.13, a later version in its repository, and dnf 5 with this list of locks.
    fn host(locks: &str) -> FakeHost {
        let dnf = format!(
            "case \"$*\" in\n*repoquery*) echo kubeadm 1.34.9-1 ;;\n*' list') echo '{locks}' ;;\n\
             *--assumeno*) echo 'Operation aborted by the user.' >&2; exit 1 ;;\nesac"
        );
        let host = FakeHost::new().program("dnf5", &dnf);
        host.program("rpm", "echo kubeadm 1.33.13-1")
    }

    fn run(host: &FakeHost, state: State, check: bool) -> Vec<String> {
        let names = ["kubeadm".to_owned()];
        let request = Request {
            names: &names,
            version: Some("1.34.*"),
            state,
            hold: true,
            update_cache: false,
            allow_downgrade: false,
            lock_timeout: 0,
        };
        let context = Context { check, ..host.context.clone() };
        assert!(request.run(&context, &Dnf::V5).expect("run").changed);
        let is_change = |line: &String| {
            line.starts_with("dnf5") && !line.contains("repoquery") && !line.ends_with(" list")
        };
        host.log().into_iter().filter(is_change).collect()
    }

    #[test]
    fn locked_package_is_installed_and_locked_again() {
        let expected = [
            "dnf5 --quiet versionlock delete kubeadm",
            "dnf5 --setopt=disable_excludes=* -y install kubeadm-1.34.9-1",
            "dnf5 --quiet versionlock add kubeadm",
        ];
        let locked = host("Package name: kubeadm");
        assert_eq!(run(&locked, State::Installed, false), expected);
        assert_eq!(run(&host(""), State::Installed, false), expected[1..]);
    }

    #[test]
    fn download_keeps_the_packages_in_the_cache() {
        let expected = "dnf5 --setopt=disable_excludes=* -y install --downloadonly \
                        --setopt=keepcache=True kubeadm-1.34.9-1";
        assert_eq!(run(&host(""), State::Downloaded, false), [expected]);
        let expected = "dnf5 --setopt=disable_excludes=* --assumeno install kubeadm-1.34.9-1";
        assert_eq!(run(&host(""), State::Installed, true), [expected]);
    }

    #[test]
    fn update_is_only_simulated_in_check_mode() {
        let update = |script: &str, check| {
            let host = FakeHost::new().program("dnf5", script);
            let context = Context { check, ..host.context.clone() };
            let update = Update { excluded: &["kubelet".to_owned()], only_downloads: false };
            (Dnf::V5.update(&context, &update).expect("update").is_some(), host.log())
        };
        let simulated = "dnf5 --assumeno --exclude=kubelet upgrade".to_owned();
        let script = "[ $1 = -y ] || { echo Operation aborted.; exit 1; }";
        assert_eq!(update(script, true), (true, vec![simulated.clone()]));
        let both = vec![simulated.clone(), "dnf5 -y --exclude=kubelet upgrade".to_owned()];
        assert_eq!(update(script, false), (true, both));
        assert_eq!(update("echo Nothing to do.", false), (false, vec![simulated]));
    }

    #[test]
    fn table_of_a_transaction_is_parsed() {
        let table = "Package Arch Version Repository Size\nUpgrading:\n containerd.io x86_64 2.1.4-1.el9 docker 33 M\n   \
            replacing containerd.io x86_64 1.7.24-3.el9 docker 9 M\nRemoving unused dependencies:\n old noarch 1-1 @System 1 k\n\n\
            Transaction Summary:\n Upgrading: 1 package\n";

        let changes = planned_changes(table);

        let changes: Vec<_> =
            changes.iter().map(|change| (&*change.name, change.to.as_deref())).collect();
        assert_eq!(changes, [("containerd.io", Some("2.1.4-1.el9")), ("old", None)]);
    }

    #[test]
    fn excluded_package_is_held() {
        let names = ["kubeadm", "kubelet"].map(str::to_owned);
        let held = |host: &FakeHost| Dnf::V5.held(&host.context, &names).expect("held");
        assert_eq!(held(&host("")), ["kubelet"], "the repository only shows kubeadm");
        assert_eq!(held(&host("Package name: kubeadm")), names);
    }

    /// Recorded from dnf 4.24 and dnf 5.4.
    #[test]
    fn locked_packages_are_parsed() {
        let kubeadm = Some("kubeadm".to_owned());
        assert_eq!(Dnf::V4.locked_name("kubeadm-0:1.34.8-150500.1.1.*"), kubeadm);
        assert_eq!(Dnf::V4.locked_name("!kubeadm-0:1.34.8-150500.1.1.*"), None);
        assert_eq!(Dnf::V5.locked_name("Package name: kubeadm"), kubeadm);
        assert_eq!(Dnf::V5.locked_name("evr = 1.34.8-150500.1.1"), None);
    }

    #[test]
    fn reboot_is_required_only_if_dnf_says_so() {
        let required = |script: &str| {
            let host = FakeHost::new().program("dnf", script);
            Dnf::V4.is_reboot_required(&host.context)
        };
        assert_eq!(required("echo Reboot should not be necessary."), Ok(false));
        let script = "echo Reboot is required to fully utilize these updates.; exit 1";
        assert_eq!(required(script), Ok(true));
        let failure = required("echo 'No such command: needs-restarting.' >&2; exit 1");
        let message = failure.expect_err("unknown").msg;
        assert!(message.ends_with("rebooted: No such command: needs-restarting."), "{message}");
    }

    /// Recorded from dnf 5.4.
    #[test]
    fn reason_of_a_refusal_is_found() {
        let stderr = "Failed to resolve the transaction:\nArgument 'kubeadm-1.34.9-*' matches only \
                      packages excluded by versionlock.\n";
        let output = Output { rc: 1, stderr: stderr.to_owned(), ..Output::default() };
        let failure = rpm::explain(&REASONS, "no", &output);
        assert!(failure.msg.ends_with("excluded by versionlock."), "{}", failure.msg);
    }
}
