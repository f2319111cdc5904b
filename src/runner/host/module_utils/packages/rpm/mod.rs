//! Functions that dnf and zypper share: the database of rpm, versions, and packages.

pub(super) mod keys;
pub(super) mod repositories;

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io::{self, BufReader};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use super::{Available, Installed, Order, Package, cache, program_paths};
use crate::deadline;
use crate::module_utils::files::cannot;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::tasks::stop_requested;
use crate::module_utils::{Context, Failure, commands, hinted};
use crate::version::Version;

/// Environment for messages in English.
pub(super) const ENGLISH: [(&str, &str); 2] = [("LC_ALL", "C.UTF-8"), ("LANGUAGE", "C")];

/// Returns the versions of those packages that are installed.
pub(super) fn installed(context: &Context, names: &[String]) -> Result<Installed, Failure> {
    if names.is_empty() {
        return Ok(Installed::new());
    }
    let format = "%{NAME} %{VERSION}-%{RELEASE}\n";
    // It exits with 1 if a package is not installed, but still reports the others.
    let listing =
        commands::command(context, "rpm")?.args(["-q", "--qf", format]).args(names).run()?;
    let versions = versions(&listing.stdout);
    Ok(versions.into_iter().filter_map(|(name, all)| Some((name, all.first()?.clone()))).collect())
}

pub(super) fn installed_names(context: &Context) -> Result<Vec<String>, Failure> {
    let listing = commands::command(context, "rpm")?.args(["-qa", "--qf", "%{NAME}\n"]).run()?;
    Ok(listing.stdout.lines().map(str::to_owned).collect())
}

/// Returns the package that has installed the program.
pub(super) fn owner(context: &Context, program: &Path) -> Option<String> {
    program_paths(program).iter().find_map(|path| {
        let query = commands::command(context, "rpm").ok()?.args(["-qf", "--qf", "%{NAME}\n"]);
        let output = query.arg(path).run().ok().filter(Output::success)?;
        Some(output.stdout.lines().next().unwrap_or_default().to_owned())
    })
}

/// Returns the command that installs these files in place of other packages, whatever they depend on.
pub(super) fn without_dependencies(files: &[PathBuf], replaced: &[String]) -> Vec<String> {
    let script = "old=$1; shift; rpm -U --nodeps --replacefiles --oldpackage \"$@\" && \
                  { [ -z \"$old\" ] || rpm -e --nodeps $old; }";
    let files = files.iter().map(|file| file.display().to_string());
    words(&["sh", "-c", script, "rpm", &replaced.join(" ")]).into_iter().chain(files).collect()
}

/// Runs a process again until no other one uses the package manager, or the time is up.
pub(super) fn run_when_free(
    lock_timeout: u64,
    run: impl Fn() -> Result<Output, Failure>,
) -> Result<Output, Failure> {
    let deadline = deadline::after(Duration::from_secs(lock_timeout));
    loop {
        let output = run()?;
        let contains = |text: &str| output.stderr.contains(text) || output.stdout.contains(text);
        let is_busy =
            contains("System management is locked") || contains("lock") && contains("held by");
        if output.success() || !is_busy || Instant::now() >= deadline || stop_requested() {
            return Ok(output);
        }
        thread::sleep(Duration::from_secs(1));
    }
}

/// Returns a process for a command of the package manager. One that is stopped leaves the host in an undefined state.
pub(super) fn process(
    context: &Context,
    program: &str,
    words: &[String],
) -> Result<Process, Failure> {
    Ok(commands::command(context, program)?.args(words).uninterrupted())
}

pub(super) fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Returns the packages as arguments: files, or names with their versions.
pub(super) fn arguments<'a>(
    packages: &'a [Package],
    separator: &'a str,
) -> impl Iterator<Item = String> + 'a {
    packages.iter().map(move |Package { name, version, file, .. }| match file {
        Some(file) => file.display().to_string(),
        None => format!("{name}{separator}{version}"),
    })
}

/// Fails if a package would be replaced by an older version against the order.
pub(super) fn check_downgrade(order: &Order) -> Result<(), Failure> {
    let older = order.packages.iter().find_map(|package| {
        let installed = package.installed.as_deref()?;
        let is_older = Version::parse(installed) > Version::parse(&package.version);
        (is_older && !order.allow_downgrade).then_some((package, installed))
    });
    match older {
        Some((Package { name, version, .. }, installed)) => Err(hinted!(
            "cannot install {name} {version}: it is older than the installed version {installed}";
            hint: "set the argument allow_downgrade to install it"
        )),
        None => Ok(()),
    }
}

/// Unpacks a package and returns its program.
pub(super) fn unpack(
    context: &Context,
    file: &Path,
    package: &Package,
    program: &str,
    directory: &Path,
) -> Result<PathBuf, Failure> {
    let archive = directory.join("package.cpio");
    let convert = commands::command(context, "sh")?.args(["-c", "rpm2cpio \"$0\" >\"$1\""]);
    let output = convert.arg(file).arg(&archive).run()?;

    if output.success() {
        let extracted =
            File::open(&archive).and_then(|file| extract(BufReader::new(file), program, directory));
        extracted.map_err(|error| cannot("unpack", file, &error))?;
    }
    let _ = fs::remove_file(archive);
    cache::unpacked(&output, package, program, directory)
}

/// Writes a program in a cpio archive to `usr/bin` below a directory, if the archive has it.
fn extract(mut archive: impl io::Read, name: &str, directory: &Path) -> io::Result<()> {
    loop {
        let mut entry = cpio::NewcReader::new(archive)?;
        if entry.entry().is_trailer() {
            return Ok(());
        }
        if cache::is_program(Path::new(entry.entry().name()), name) {
            let path = directory.join("usr/bin").join(name);
            fs::create_dir_all(path.parent().unwrap_or(directory))?;
            let mut file =
                File::options().write(true).create(true).truncate(true).mode(0o755).open(path)?;
            return io::copy(&mut entry, &mut file).map(drop);
        }
        archive = entry.finish()?;
    }
}

/// Describes a failed download or installation.
pub(super) fn what(verb: &str, packages: &[Package]) -> String {
    let packages = packages.iter().map(|package| format!("{} {}", package.name, package.version));
    format!("cannot {verb} {}", packages.collect::<Vec<_>>().join(", "))
}

/// Builds a failure with the reason, which begins with one of these texts.
pub(super) fn explain(starts: &[&str], what: &str, output: &Output) -> Failure {
    let begins = |line: &&str| starts.iter().any(|start| line.starts_with(start));
    let texts = [&output.stdout, &output.stderr].into_iter();
    let reason = texts.flat_map(|text| text.lines().skip_while(|line| !begins(line)));
    let reason = reason.take_while(|line| !line.trim_start().starts_with("Solution 1"));
    let reason: Vec<_> = reason.flat_map(str::split_whitespace).collect();
    let reason = match reason.is_empty() {
        true => format!("{}\n{}", output.stdout, output.stderr).trim().to_owned(),
        false => reason.join(" "),
    };
    Failure::new(format!("{what}: {reason}"))
        .with("rc", output.rc)
        .with("stdout", output.stdout.clone())
        .with("stderr", output.stderr.clone())
}

/// Returns the versions of each package, newest first. Each line has a name and a version.
pub(super) fn versions(listing: &str) -> Available {
    let mut versions = Available::new();
    for line in listing.lines() {
        let mut words = line.split_whitespace();
        // Lines about packages that are not installed have more words.
        if let (Some(name), Some(version), None) = (words.next(), words.next(), words.next()) {
            versions.entry(name.to_owned()).or_default().push(version.to_owned());
        }
    }
    for all in versions.values_mut() {
        all.sort_by_key(|version| Reverse((Version::parse(version), version.clone())));
        all.dedup();
    }
    versions
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_sorted() {
        // Recorded from rpm 4.18, with kubectl not installed.
        let installed = "kubeadm 1.29.6-150500.1.1\nkubelet 1.29.6-150500.1.1\n\
                         package kubectl is not installed\n";
        assert_eq!(versions(installed).keys().collect::<Vec<_>>(), ["kubeadm", "kubelet"]);
        let available = "kubeadm 1.34.8-1\nkubeadm 1.34.10-1\nkubeadm 1.34.8-1\n";
        assert_eq!(versions(available)["kubeadm"], ["1.34.10-1", "1.34.8-1"]);
    }

    #[test]
    fn older_version_is_refused_unless_allowed() {
        let package = Package {
            name: "kubeadm".to_owned(),
            version: "1.33.13-1".to_owned(),
            installed: Some("1.34.9-1".to_owned()),
            file: None,
        };
        let order = |allow_downgrade| Order {
            packages: std::slice::from_ref(&package),
            allow_downgrade,
            ..Order::default()
        };
        assert_eq!(check_downgrade(&order(true)), Ok(()));
        let message = check_downgrade(&order(false)).expect_err("older").msg;
        assert!(message.contains("older than the installed version 1.34.9-1"), "{message}");
    }

    #[test]
    fn program_is_extracted_from_an_archive() {
        let entry =
            |name, text: &str| (cpio::NewcBuilder::new(name), io::Cursor::new(text.to_owned()));
        let entries =
            [entry("./usr/share/doc/kubeadm", "text"), entry("./usr/bin/kubeadm", "program")];
        let archive = cpio::write_cpio(entries.into_iter(), Vec::new()).expect("an archive");
        let directory = tempfile::tempdir().expect("create temporary directory");

        extract(archive.as_slice(), "kubeadm", directory.path()).expect("extract");

        let program = fs::read_to_string(directory.path().join("usr/bin/kubeadm"));
        assert_eq!(program.expect("a file"), "program");
    }
}
