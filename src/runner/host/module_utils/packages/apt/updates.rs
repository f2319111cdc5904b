//! Updates of the whole host with apt, and the removal of unused packages.

use std::fs;
use std::io::Write;

use tempfile::NamedTempFile;

use crate::module_utils::packages::{Change, Update};
use crate::module_utils::{Context, Failure, dpkg};

const PREFERENCES: &str = "/etc/apt/preferences";

pub(super) fn update(context: &Context, update: &Update) -> Result<Option<Change>, Failure> {
    let (_file, mut words) = upgrade(update.excluded)?;
    words.extend(update.only_downloads.then(|| "--download-only".to_owned()));
    run(context, "cannot update the packages", &words)
}

pub(super) fn download_size(context: &Context, excluded: &[String]) -> Option<u64> {
    let (_file, words) = upgrade(excluded).ok()?;
    let output = dpkg::apt_get(context).arg("--print-uris").args(words).run().ok()?;

    // Each line has the address in quotation marks, the file, its size and a checksum.
    let files = output.stdout.lines().filter(|line| line.starts_with('\''));
    let sizes = files.filter_map(|line| line.split(' ').nth(2)?.parse::<u64>().ok());
    output.success().then(|| sizes.sum())
}

/// Returns the arguments of an upgrade without these packages, and the file that they refer to.
fn upgrade(excluded: &[String]) -> Result<(NamedTempFile, Vec<String>), Failure> {
    let cannot_write = |error| Failure::new(format!("cannot write apt's preferences: {error}"));
    let own = fs::read_to_string(PREFERENCES).unwrap_or_default();
    let mut file = NamedTempFile::new().map_err(cannot_write)?;
    file.write_all(preferences(excluded, &own).as_bytes()).map_err(cannot_write)?;

    let option = format!("-oDir::Etc::Preferences={}", file.path().display());
    Ok((file, vec![option, "upgrade".to_owned(), "--with-new-pkgs".to_owned()]))
}

pub(super) fn remove_unused(context: &Context, kept: &[String]) -> Result<Option<Change>, Failure> {
    let never = kept.iter().map(|pattern| format!("-oAPT::NeverAutoRemove::={}", regex(pattern)));
    let words: Vec<_> = never.chain(["autoremove".to_owned()]).collect();
    run(context, "cannot remove the unused packages", &words)
}

/// Simulates a command, and runs it if it has something to do.
fn run(context: &Context, what: &str, words: &[String]) -> Result<Option<Change>, Failure> {
    let apt_get = |option: Option<&str>| {
        let command = || {
            let process = dpkg::apt_get(context).args(option).args(words);
            if option.is_some() { process } else { process.uninterrupted() }
        };
        let output = dpkg::retry_while_locked(dpkg::LOCK_TIMEOUT, command)?;
        if output.success() { Ok(output.stdout) } else { Err(dpkg::explain(what, &output)) }
    };

    let simulated = apt_get(Some("-s"))?;
    let planned = dpkg::planned_changes(&simulated);
    // Packages of an interrupted installation still have to be configured.
    if planned.is_empty() && !dpkg::has_unfinished(&simulated) {
        return Ok(None);
    }
    let stdout = if context.check { simulated } else { apt_get(None)? };
    Ok(Some(Change { planned, stdout, ..Change::default() }))
}

/// Returns preferences that leave packages without a candidate. Unlike holds, they need no cleanup after a crash. The first
/// record for a package counts.
fn preferences(excluded: &[String], own: &str) -> String {
    let pin = |pattern| format!("Package: {pattern}\nPin: version *\nPin-Priority: -1\n\n");
    excluded.iter().map(pin).collect::<String>() + own
}

fn regex(pattern: &str) -> String {
    let escaped = pattern.replace('.', "\\.").replace('+', "\\+");
    format!("^{}$", escaped.replace('*', ".*").replace('?', "."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    #[test]
    fn excluded_packages_are_pinned_for_one_command() {
        let script = "for word; do case $word in -oDir*) cat \"${word#*=}\" ;; esac; done; echo 'Inst a [1] (2 x)'";
        let host = FakeHost::new().program("apt-get", script);
        let excluded = ["kubelet", "nvidia-*"].map(str::to_owned);

        let change = update(&host.context, &Update { excluded: &excluded, only_downloads: true });

        let stdout = change.expect("an update").expect("a change").stdout;
        assert!(stdout.starts_with(
            "Package: kubelet\nPin: version *\nPin-Priority: -1\n\nPackage: nvidia-*\n"
        ));
        assert!(host.log()[1].ends_with("upgrade --with-new-pkgs --download-only"));
    }

    #[test]
    fn kept_packages_are_never_removed() {
        let host = FakeHost::new().program("apt-get", "");

        let change = remove_unused(&host.context, &["containerd.io*".to_owned()]);

        assert!(change.expect("a simulation").is_none());
        assert!(
            host.log()[0].ends_with("-s -oAPT::NeverAutoRemove::=^containerd\\.io.*$ autoremove")
        );
    }
}
