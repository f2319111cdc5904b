//! Package specifications of a task, and their state on the host.

use super::{Apt, State};
use crate::module_utils::process::Process;
use crate::module_utils::{Context, Failure, dpkg, glob};

/// Name that stands for all installed packages, if they are to be upgraded. Otherwise, Ansible ignores it.
pub(super) const ALL: &str = "*";

/// A package specification: `name`, `name=version` or `name>=version`; name and version may be
/// patterns.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Spec {
    pub name: String,
    pub version: Option<String>,
    pub at_least: bool,
}

pub(super) fn parse<'a>(names: impl Iterator<Item = &'a String>) -> Result<Vec<Spec>, Failure> {
    names.filter(|name| *name != ALL).map(|name| parse_one(name)).collect()
}

fn parse_one(text: &str) -> Result<Spec, Failure> {
    let (name, version, at_least) = match (text.split_once(">="), text.split_once('=')) {
        (Some((name, version)), _) => (name, Some(version), true),
        (None, Some((name, version))) => (name, Some(version), false),
        (None, None) => (text, None, false),
    };
    let (name, version) = (name.trim(), version.map(|version| version.trim().to_owned()));
    // apt would parse it as an option.
    if name.starts_with('-') {
        return Err(Failure::new(format!("invalid package name '{text}'")));
    }
    if name.is_empty() {
        return Err(no_match(name));
    }
    Ok(Spec { name: name.to_owned(), version, at_least })
}

/// Fails unless apt-get takes an argument for one package to install. A final `-` would remove the package, also after
/// a version, an architecture or a release. Other punctuation selects packages by a task or a search.
pub(super) fn check_literal(argument: &str) -> Result<(), Failure> {
    let name = argument.split(['=', '/']).next().unwrap_or(argument);
    let is_name = name.chars().all(|sign| sign.is_ascii_alphanumeric() || "+-.:_".contains(sign));
    if argument.ends_with(".deb") || is_name && !argument.ends_with('-') {
        Ok(())
    } else if is_name && argument.contains('=') {
        Err(no_candidate(argument, &[]))
    } else {
        Err(no_match(argument))
    }
}

pub(super) fn no_match(name: &str) -> Failure {
    Failure::new(format!("No package matching '{name}' is available"))
}

/// Replaces patterns by the names of all available packages that match them.
pub(super) fn expanded(context: &Context, specs: Vec<Spec>) -> Result<Vec<Spec>, Failure> {
    let is_pattern = |spec: &Spec| spec.name.contains(['*', '?', '[', ']', '!']);
    if !specs.iter().any(is_pattern) {
        return Ok(specs);
    }
    let names = Process::new("apt-cache").in_context(context).arg("pkgnames");
    let names = dpkg::must(names, "cannot list the available packages")?.stdout;
    let mut expanded = Vec::new();
    for spec in specs {
        if !is_pattern(&spec) {
            expanded.push(spec);
            continue;
        }
        // `kube*:arm64` names the architecture of all matches.
        let (pattern, architecture) =
            spec.name.split_at(spec.name.find(':').unwrap_or(spec.name.len()));
        let mut matches: Vec<_> =
            names.lines().filter(|name| glob::matches(pattern, name)).collect();
        if matches.is_empty() {
            return Err(Failure::new(format!("No package(s) matching '{}' available", spec.name)));
        }
        matches.sort_unstable();
        let named = |name: &str| Spec { name: format!("{name}{architecture}"), ..spec.clone() };
        expanded.extend(matches.into_iter().map(named));
    }
    Ok(expanded)
}

/// Returns the installed packages among the specifications, for `apt-get remove`; with `purge`,
/// includes those of which only configuration files are left.
pub(super) fn present(
    context: &Context,
    specs: &[Spec],
    purge: bool,
) -> Result<Vec<String>, Failure> {
    let mut found = Vec::new();
    for spec in specs {
        let list = Process::new("dpkg-query")
            .in_context(context)
            .args(["-W", "-f", "${binary:Package} ${db:Status-Abbrev} ${Version}\n", &spec.name])
            .run()?;
        found.extend(parse_installed(&list.stdout, spec, purge));
    }
    found.dedup();
    Ok(found)
}

fn parse_installed(list: &str, spec: &Spec, purge: bool) -> Vec<String> {
    let here = |line: &str| {
        let mut words = line.split_whitespace();
        let (name, status, version) = (words.next()?, words.next()?, words.next());
        let present = match status.chars().nth(1)? {
            'n' => false,
            'c' => purge,
            _ => true,
        };
        let wanted = spec
            .version
            .as_deref()
            .is_none_or(|wanted| version.is_some_and(|version| glob::matches(wanted, version)));
        (present && wanted).then(|| name.to_owned())
    };
    list.lines().filter_map(here).collect()
}

/// Returns the packages to install (or to upgrade, for `latest`), in apt-get's notation.
pub(super) fn missing(
    context: &Context,
    specs: &[Spec],
    task: &Apt,
) -> Result<Vec<String>, Failure> {
    let names: Vec<_> = specs.iter().map(|spec| spec.name.clone()).collect();
    let installed = dpkg::installed(context, &names)?;
    let mut missing = Vec::new();
    for spec in specs {
        let current = installed.get(spec.name.split(':').next().unwrap_or_default());
        if current.is_none() && task.only_upgrade.0 {
            continue;
        }
        let is_enough = match (&spec.version, current) {
            (Some(wanted), _) if !spec.at_least => {
                missing.extend(matching(context, &spec.name, wanted, current)?);
                continue;
            }
            (Some(least), Some(current)) if is_older(context, current, least)? => {
                let candidate = candidate(context, &spec.name, task.release())?;
                if is_older(context, candidate.as_ref().unwrap_or(current), least)? {
                    return Err(no_candidate(&format!("{}>={least}", spec.name), &[]));
                }
                false
            }
            (_, current) => current.is_some(),
        };
        // apt determines the latest version.
        if !is_enough || task.state == State::Latest {
            missing.push(spec.name.clone());
        }
    }
    Ok(missing)
}

/// Returns the package with the newest version that matches, unless that is installed.
fn matching(
    context: &Context,
    name: &str,
    wanted: &str,
    current: Option<&String>,
) -> Result<Option<String>, Failure> {
    let current = current.filter(|current| glob::matches(wanted, current));
    if !wanted.contains(['*', '?', '[']) {
        return Ok(current.is_none().then(|| format!("{name}={wanted}")));
    }
    let available = dpkg::available(context, name)?;
    match (available.iter().find(|version| glob::matches(wanted, version)), current) {
        (Some(newest), Some(current)) if !is_older(context, current, newest)? => Ok(None),
        (Some(newest), _) => Ok(Some(format!("{name}={newest}"))),
        (None, Some(_)) => Ok(None),
        (None, None) => Err(no_candidate(&format!("{name}={wanted}"), &available)),
    }
}

pub(super) fn no_candidate(spec: &str, available: &[String]) -> Failure {
    let others = match available {
        [] => String::new(),
        _ => format!("; available versions: {}", available.join(", ")),
    };
    Failure::new(format!("no available installation candidate for {spec}{others}"))
}

/// Returns the version that apt would install.
fn candidate(
    context: &Context,
    name: &str,
    release: Option<&str>,
) -> Result<Option<String>, Failure> {
    let policy = dpkg::program(context, "apt-cache");
    let policy = policy.args(release.into_iter().flat_map(|release| ["-t", release]));
    let output = dpkg::must(policy.args(["policy", name]), "apt-cache policy failed")?;
    let version = output.stdout.lines().find_map(|line| line.trim().strip_prefix("Candidate: "));
    Ok(version.filter(|version| *version != "(none)").map(str::to_owned))
}

pub(super) fn is_older(context: &Context, version: &str, other: &str) -> Result<bool, Failure> {
    let compare = Process::new("dpkg").in_context(context);
    Ok(compare.args(["--compare-versions", version, "lt", other]).run()?.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_accepts_versions() {
        let spec = |text: &str| parse_one(text).expect(text);
        assert_eq!(spec("kubeadm").version, None);
        assert_eq!(spec("kubeadm=1.21.*").version.as_deref(), Some("1.21.*"));
        let least = spec("containerd >= 1.6");
        assert_eq!((least.name.as_str(), least.at_least), ("containerd", true));
        assert!(parse_one("--allow-unauthenticated").is_err());
    }

    #[test]
    fn removed_package_is_present_for_purge_only() {
        let list = "a ii  1\nb rc  2\nc un \nd hi  3\n";
        let spec = parse_one("*").expect("pattern");
        assert_eq!(parse_installed(list, &spec, false), ["a", "d"]);
        assert_eq!(parse_installed(list, &spec, true), ["a", "b", "d"]);
    }
}
