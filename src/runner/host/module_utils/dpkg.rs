//! Runs dpkg and apt for the package modules: non-interactively, waiting for the lock.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use md5::Md5;
use rustix::process::{Flock, FlockType, fcntl_getlk};

use super::memo::{FileIdentity, Memo};
use super::process::{Output, Process};
use super::tasks::stop_requested;
use super::{Context, Diff, Failure, files};
use crate::deadline;

/// Default time to wait for the dpkg lock, in seconds.
pub const LOCK_TIMEOUT: u64 = 120;

/// The state of all packages, which dpkg replaces at each change.
pub(crate) const DATABASE: &str = "/var/lib/dpkg/status";

/// Message of a full disk.
const FULL: &str = "No space left on device";

/// dpkg options that keep modified configuration files and replace unmodified ones.
pub const OPTIONS: [&str; 2] = ["force-confdef", "force-confold"];

/// Returns an `apt-get` that is non-interactive, keeps modified configuration files and waits for
/// the lock.
pub fn apt_get(context: &Context) -> Process {
    apt_get_with(context, LOCK_TIMEOUT, &OPTIONS)
}

/// Returns an `apt-get` with the given lock timeout and dpkg options.
pub fn apt_get_with<S: AsRef<str>>(context: &Context, lock_timeout: u64, options: &[S]) -> Process {
    program(context, "apt-get").args(arguments(lock_timeout, options))
}

/// Returns the first arguments of `apt-get`, with these options of dpkg.
pub fn arguments<S: AsRef<str>>(lock_timeout: u64, options: &[S]) -> Vec<String> {
    let mut arguments =
        vec!["-y".to_owned(), "-o".to_owned(), format!("DPkg::Lock::Timeout={lock_timeout}")];
    arguments.extend(options.iter().flat_map(|option| {
        let option = option.as_ref().trim_start_matches("--");
        ["-o".to_owned(), format!("Dpkg::Options::=--{option}")]
    }));
    arguments
}

/// Environment that prevents questions and yields messages in English.
pub const ENVIRONMENT: [(&str, &str); 5] = [
    ("DEBIAN_FRONTEND", "noninteractive"),
    ("DEBIAN_PRIORITY", "critical"),
    ("NEEDRESTART_SUSPEND", "1"),
    ("LC_ALL", "C.UTF-8"),
    // It overrides the other one.
    ("LANGUAGE", "C"),
];

/// Returns a program of apt or dpkg with that environment.
pub fn program(context: &Context, name: &str) -> Process {
    let process = Process::new(name).in_context(context);
    ENVIRONMENT.into_iter().fold(process, |process, (name, value)| process.env(name, value))
}

/// Runs a command that needs the dpkg lock, and retries it for `seconds` while another process
/// holds the lock. (apt waits by itself since 2.0, but not for the package lists.)
pub fn retry_while_locked(seconds: u64, make: impl Fn() -> Process) -> Result<Output, Failure> {
    let deadline = deadline::after(Duration::from_secs(seconds));
    loop {
        let output = make().run()?;
        if output.success()
            || !is_locked(&output.stderr)
            || Instant::now() >= deadline
            || stop_requested()
        {
            return Ok(output);
        }
        thread::sleep(Duration::from_secs(1));
    }
}

/// Returns whether another process holds a lock. On a full disk, apt cannot create its lock files either.
fn is_locked(stderr: &str) -> bool {
    let messages = [
        "Could not get lock",
        "is another process using it",
        "frontend lock was locked by another process",
        "dpkg status database is locked",
        "Unable to lock",
        "Unable to acquire the dpkg",
    ];
    !stderr.contains(FULL) && messages.iter().any(|text| stderr.contains(text))
}

/// Returns the name and the ID of the process that holds the lock of dpkg.
pub fn lock_holder() -> Option<String> {
    let file = std::fs::File::open("/var/lib/dpkg/lock-frontend").ok()?;
    let process = fcntl_getlk(&file, &Flock::from(FlockType::WriteLock)).ok()??.pid?;
    let process = process.as_raw_nonzero();

    let name = std::fs::read_to_string(format!("/proc/{process}/comm")).unwrap_or_default();
    Some(format!("{} (process {process})", name.trim()))
}

/// Returns the versions of those packages that are installed.
pub fn installed(context: &Context, names: &[String]) -> Result<BTreeMap<String, String>, Failure> {
    query(context, names, |status| status.ends_with('i'))
}

/// Returns the package that has installed this file. dpkg reads the lists of all packages for that, so the answer counts
/// until one of them changes.
pub(crate) fn owner(context: &Context, path: &Path) -> Option<String> {
    static OWNED: Memo<(FileIdentity, PathBuf), Output> = Memo::empty();
    let key = std::fs::metadata(DATABASE).ok().map(|database| (database.into(), path.to_owned()));

    let search = Process::new("dpkg-query").in_context(context).arg("-S").arg(path);
    let found = OWNED.get_or_ask(key, || search.run().ok().filter(Output::success))?;
    // Lines about diversions precede the one with `NAME: PATH` or `NAME:ARCHITECTURE: PATH`.
    let line = found.stdout.lines().last().unwrap_or_default();
    line.split([':', ',']).next().map(str::to_owned)
}

/// Returns those packages that are held. apt-mark would first rebuild its cache after each change.
pub fn held(context: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
    Ok(query(context, names, |status| status.starts_with('h'))?.into_keys().collect())
}

/// Returns the versions of packages by their status, which has letters for the desired and the current state.
fn query(
    context: &Context,
    names: &[String],
    is_wanted: fn(&str) -> bool,
) -> Result<BTreeMap<String, String>, Failure> {
    let output = Process::new("dpkg-query")
        .in_context(context)
        .args(["-W", "-f", "${Package} ${db:Status-Abbrev} ${Version}\n"])
        .args(names)
        .run()?;
    // It exits with 1 if a package is unknown, but still reports the others.
    Ok(output
        .stdout
        .lines()
        .filter_map(|line| {
            let mut words = line.split_whitespace();
            let (name, status) = (words.next()?, words.next()?);
            // A package that is held, but not installed, has no version.
            is_wanted(status)
                .then(|| (name.to_owned(), words.next().unwrap_or_default().to_owned()))
        })
        .collect())
}

/// Returns those wanted files of a package that differ from their installed state. `dpkg --verify` would read all of them.
pub fn modified(context: &Context, name: &str, is_wanted: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let query = Process::new("dpkg-query").args(["--control-show", name, "md5sums"]);
    let sums = query.in_context(context).run().unwrap_or_default().stdout;

    let differs = |line: &str| {
        let (sum, file) = line.split_once("  ")?;
        let file = Some(Path::new("/").join(file)).filter(|file| is_wanted(file))?;
        (files::digest_of::<Md5>(&file).ok()? != sum).then_some(file)
    };
    sums.lines().filter_map(differs).collect()
}

/// Holds or unholds packages.
pub fn mark(context: &Context, hold: bool, names: &[String]) -> Result<(), Failure> {
    if names.is_empty() {
        return Ok(());
    }
    let verb = if hold { "hold" } else { "unhold" };
    let output =
        retry_while_locked(LOCK_TIMEOUT, || program(context, "apt-mark").arg(verb).args(names))?;
    if output.success() {
        return Ok(());
    }
    Err(explain(&format!("apt-mark {verb} failed"), &output))
}

/// Runs the process, and fails with its error output unless it succeeds.
pub fn must(process: Process, what: &str) -> Result<Output, Failure> {
    let output = process.run()?;
    if output.success() {
        return Ok(output);
    }
    Err(explain(what, &output))
}

/// Returns whether a message of apt says that a repository's key has expired or is missing, with gpgv or with Sequoia.
pub fn is_about_key(message: &str) -> bool {
    ["EXPKEYSIG", "NO_PUBKEY", "Missing key ", "key is not live"]
        .iter()
        .any(|it| message.contains(it))
}

/// Builds a failure from the lines in which apt reports errors, without duplicates.
pub fn explain(what: &str, output: &Output) -> Failure {
    let lines = || output.stderr.lines().chain(output.stdout.lines());
    let matching_lines = |wanted: &dyn Fn(&str) -> bool| {
        let mut matching: Vec<&str> = Vec::new();
        for line in lines().filter(|line| wanted(line)) {
            let line = line
                .trim_start_matches("W:")
                .trim_start_matches("E:")
                .trim_start_matches("dpkg: error:")
                .trim();
            if !matching.contains(&line) {
                matching.push(line);
            }
        }
        matching.join("; ")
    };
    // Other messages are misleading if the disk is full or a lock is held ("Are you root?").
    let full = matching_lines(&|line| line.contains(FULL));
    let locked = matching_lines(&is_locked);
    // The error only says that the repository is not signed.
    let is_of_signature =
        |line: &str| is_about_key(line) || line.contains("GPG error") || line.contains("OpenPGP");
    let key = matching_lines(&|line| line.starts_with("W:") && is_of_signature(line));
    let is_unsigned = !key.is_empty() && lines().any(|line| line.contains("is not signed"));
    let is_held = full.is_empty() && !locked.is_empty();
    let why = if !full.is_empty() {
        full
    } else if is_held {
        locked
    } else if let Some(reason) = key.split("; ").next().filter(|_| is_unsigned) {
        reason.to_owned()
    } else {
        matching_lines(&|line| line.starts_with("E:") || line.contains("Unable to locate"))
    };
    let why = if why.is_empty() { output.stderr.trim().to_owned() } else { why };

    // Playbooks look for this error, which apt only prints as its progress if it waits for the lock.
    let waited = output
        .stdout
        .rsplit(['\n', '\r'])
        .find_map(|line| line.strip_prefix("Waiting for cache lock: "));
    let error = waited.filter(|_| is_locked(&output.stderr)).map(|line| format!("E: {line}\n"));
    let hints = Vec::from_iter(is_held.then(|| "wait until that process has ended".to_owned()));
    Failure { hints, ..Failure::new(format!("{what}: {why}")) }
        .with("rc", output.rc)
        .with("stdout", output.stdout.clone())
        .with("stderr", error.unwrap_or_default() + &output.stderr)
}

/// Returns the versions that the repositories offer, newest first.
pub fn available(context: &Context, name: &str) -> Result<Vec<String>, Failure> {
    Ok(versions(madison(context, &[], &[name.to_owned()])?.lines()))
}

/// Returns the versions of several packages that the repositories offer with these options of apt, newest first.
pub fn available_with(
    context: &Context,
    options: &[String],
    names: &[String],
) -> Result<BTreeMap<String, Vec<String>>, Failure> {
    let table = if names.is_empty() { String::new() } else { madison(context, options, names)? };
    Ok(names.iter().map(|name| (name.clone(), versions(rows(&table, name)))).collect())
}

fn madison(context: &Context, options: &[String], names: &[String]) -> Result<String, Failure> {
    let madison = program(context, "apt-cache").args(options).arg("madison").args(names);
    Ok(must(madison, "apt-cache madison failed")?.stdout)
}

/// Returns the lines about one package. They do not name the host's own architecture.
fn rows<'a>(table: &'a str, name: &'a str) -> impl Iterator<Item = &'a str> {
    table.lines().filter(move |line| {
        let listed = line.split('|').next().map(str::trim);
        listed == Some(name) || listed == name.split(':').next()
    })
}

/// Extracts the second column of `apt-cache madison`.
fn versions<'a>(rows: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut versions: Vec<String> = Vec::new();
    for version in rows.filter_map(|line| line.split('|').nth(1)) {
        let version = version.trim().to_owned();
        if !versions.contains(&version) {
            versions.push(version);
        }
    }
    versions
}

/// A change that a package manager plans.
#[derive(Debug, PartialEq, serde::Serialize)]
pub struct PlannedChange {
    pub name: String,
    /// The installed version; `None` if the package is not installed.
    pub from: Option<String>,
    /// The new version; `None` if the package is to be removed.
    pub to: Option<String>,
}

/// Parses the `Inst` and `Remv` lines of a simulation.
pub fn planned_changes(simulation: &str) -> Vec<PlannedChange> {
    simulation.lines().filter_map(planned_change).collect()
}

/// Returns whether a simulation reports packages that are not fully configured.
pub fn has_unfinished(simulation: &str) -> bool {
    simulation.lines().any(|line| line.ends_with("not fully installed or removed."))
}

/// Parses a line such as `Inst kubeadm [1.20.2-00] (1.21.2-00 lab:stable [amd64])` or `Remv x [1]`.
fn planned_change(line: &str) -> Option<PlannedChange> {
    let mut words = line.split_whitespace();
    let verb = words.next().filter(|verb| matches!(*verb, "Inst" | "Remv" | "Purg"))?;
    let name = words.next()?.to_owned();
    let inside = |open: char, close: char| {
        let rest = line.split_once(open)?.1;
        rest.split([close, ' ']).next().map(str::to_owned)
    };
    let before_new = line.split('(').next().unwrap_or_default();
    let from = before_new.contains('[').then(|| inside('[', ']')).flatten();
    let to = if verb == "Inst" { inside('(', ')') } else { None };
    Some(PlannedChange { name, from, to })
}

/// Returns the packages with their versions before and after the changes.
pub fn diff(changes: &[PlannedChange]) -> Diff {
    let side = |version: fn(&PlannedChange) -> &Option<String>| -> String {
        changes
            .iter()
            .filter_map(|change| Some(format!("{} {}\n", change.name, version(change).as_ref()?)))
            .collect()
    };
    Diff {
        before: side(|change| &change.from).into(),
        after: side(|change| &change.to).into(),
        ..Diff::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    #[test]
    fn failure_names_the_lock_holder_only() {
        let stderr = "dpkg: error: dpkg frontend lock was locked by another process with pid 7\n\
            E: Sub-process dpkg --set-selections returned an error code (2)\n\
            E: Executing dpkg failed. Are you root?\n\
            dpkg: error: dpkg frontend lock was locked by another process with pid 7\n";
        let output = Output { rc: 1, stderr: stderr.to_owned(), ..Output::default() };
        assert_eq!(
            explain("no hold", &output).to_string(),
            "no hold: dpkg frontend lock was locked by another process with pid 7\n\
             hint: wait until that process has ended"
        );
    }

    #[test]
    fn reason_for_a_refused_signature_is_shown() {
        let stderr = "W: OpenPGP signature verification failed: http://a InRelease: Policy rejected packet type\n\
            E: The repository 'http://a InRelease' is not signed.\n";
        let output = Output { rc: 100, stderr: stderr.to_owned(), ..Output::default() };

        assert!(explain("no update", &output).msg.ends_with("Policy rejected packet type"));
    }

    #[test]
    fn full_disk_is_the_reason_and_not_a_lock() {
        let stderr = "dpkg: unrecoverable fatal error, aborting:\n \
            unable to fill /var/lib/dpkg/updates/tmp.i with padding: No space left on device\n\
            E: Sub-process dpkg --set-selections returned an error code (2)\n\
            E: Executing dpkg failed. Are you root?\n";
        let output = Output { rc: 1, stderr: stderr.to_owned(), ..Output::default() };
        assert_eq!(
            explain("no hold", &output).msg,
            "no hold: unable to fill /var/lib/dpkg/updates/tmp.i with padding: No space left on device"
        );
        assert!(!is_locked(
            "E: Could not open lock file /var/cache/apt/archives/lock - open (28: No space left on device)\n\
             E: Unable to lock the download directory"
        ));
    }

    #[test]
    fn simulation_lists_the_changes() {
        let text = "Reading package lists...\nInst kubeadm [1.20.2-00] (1.21.2-00 lab:stable [amd64])\nInst new (2 x [all])\nRemv old [1]\nConf kubeadm (1.21.2-00 lab:stable [amd64])\n";
        let some = |text: &str| Some(text.to_owned());
        assert_eq!(
            planned_changes(text),
            [
                PlannedChange {
                    name: "kubeadm".to_owned(),
                    from: some("1.20.2-00"),
                    to: some("1.21.2-00")
                },
                PlannedChange { name: "new".to_owned(), from: None, to: some("2") },
                PlannedChange { name: "old".to_owned(), from: some("1"), to: None },
            ]
        );
    }

    #[test]
    fn run_is_retried_for_locks_only() {
        assert!(is_locked(
            "E: Could not get lock /var/lib/dpkg/lock-frontend. It is held by process 7 (apt-get)"
        ));
        assert!(!is_locked("E: Unable to locate package nosuch"));
    }

    #[test]
    fn versions_have_no_duplicates() {
        let text = " kubeadm | 1.21.2-00 | http://a ./ Packages\n kubeadm | 1.20.2-00 | http://a\n kubeadm | 1.21.2-00 | http://b\n";
        assert_eq!(versions(text.lines()), ["1.21.2-00", "1.20.2-00"]);

        let table = "   kubeadm | 1.2 | a\n   kubelet | 1.3 | a\nlibc6:i386 | 2.3 | b\n";
        let found = ["kubeadm", "kubelet:amd64", "libc6:i386", "kube"]
            .map(|name| versions(rows(table, name)).concat());
        assert_eq!(found, ["1.2", "1.3", "2.3", ""]);
    }

    #[test]
    fn only_wanted_files_with_another_sum_are_modified() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        for (name, text) in [("same", ""), ("edited", "a"), ("binary", "a")] {
            std::fs::write(path(name), text).expect("a file");
        }
        let sums = ["same", "edited", "binary", "missing"].map(|name| {
            format!("echo 'd41d8cd98f00b204e9800998ecf8427e  .{}'", path(name).display())
        });
        let host = FakeHost::new().program("dpkg-query", &sums.join("\n"));

        let found = modified(&host.context, "kubelet", |file| !file.ends_with("binary"));

        assert_eq!(found, [path("edited")]);
    }

    #[test]
    fn diff_shows_versions() {
        let changes = planned_changes("Inst a [1] (2 x [all])\nInst b (3 x [all])\nRemv c [4]\n");
        let diff = diff(&changes);
        assert_eq!((diff.before, diff.after), ("a 1\nc 4\n".into(), "a 2\nb 3\n".into()));
    }

    #[test]
    fn lock_that_was_waited_for_is_an_error_only_if_it_stayed() {
        let stdout = "Waiting for cache lock: Could not get lock /var/lib/dpkg/lock-frontend...\n";
        for (stderr, is_held) in [
            ("E: Unable to acquire the dpkg frontend lock, is another process using it?\n", true),
            ("E: Unable to locate package htop\n", false),
        ] {
            let output = Output {
                rc: 100,
                stdout: stdout.to_owned(),
                stderr: stderr.to_owned(),
                ..Output::default()
            };
            let shown = explain("no htop", &output).result["stderr"].to_string();
            assert_eq!(shown.contains("E: Could not get lock"), is_held, "{shown}");
        }
    }
}
