//! The settings of `etcd.service`, as a new version of etcd would take them.
//!
//! etcd refuses an unknown flag, but only logs an unknown variable. A variable with a former name would lose its effect.

use std::path::PathBuf;

use crate::binaries::{self, Release, Service};
use crate::etcd_flags::Successor;
use crate::flags;
use crate::releases::etcd::{self, RELEASES};
use kup_host::module_utils::{Failure, hinted};
use kup_host::version::Version;

const PREFIX: &str = "ETCD_";
const GATES: &str = "feature-gates";
/// Values with which a removed feature is not in use. Kubespray writes `ETCD_PROXY=off`.
const UNUSED: [&str; 4] = ["", "0", "false", "off"];

#[derive(Debug, Default, PartialEq)]
pub(super) struct Settings {
    /// The files of variables that have to change, with their new text.
    pub renamed: Vec<(PathBuf, String)>,
    /// Variables that lose their effect.
    pub warnings: Vec<String>,
}

impl Settings {
    /// Fails if a variable needs another name, but is not in a file of variables.
    pub(super) fn read(service: Service, old: Version, new: Version) -> Result<Self, Failure> {
        let release =
            RELEASES.into_iter().find(|own| old.minor < own.minor && own.minor == new.minor);
        let Some(release) = release else { return Ok(Self::default()) };

        let has_gates_flag =
            flags::occurrences(&service.arguments()).iter().any(|flag| flag.name == GATES);
        Self::new(release, &service.environment(), service.environment_files(), has_gates_flag)
    }

    fn new(
        release: &etcd::Release,
        environment: &[String],
        files: Vec<(PathBuf, String)>,
        has_gates_flag: bool,
    ) -> Result<Self, Failure> {
        let variables: Vec<_> = environment.iter().filter_map(|line| setting(line)).collect();
        let warnings = variables.iter().filter(|(flag, value)| {
            let is_removed = release.removed_flags.iter().any(|(name, _)| name == flag)
                || release.needs_new_names
                    && flag.starts_with("experimental-")
                    && Successor::find(flag).is_none();
            is_removed && !UNUSED.contains(&value.to_lowercase().as_str())
        });
        let warnings = warnings
            .map(|(flag, _)| format!("etcd 3.{} ignores {}", release.minor, variable(flag)))
            .collect();
        if !release.needs_new_names {
            return Ok(Self { warnings, ..Self::default() });
        }

        // Gates share one variable, so all of them have to be in one file. etcd refuses that variable next to its flag.
        let is_gate =
            |flag: &str| flag == GATES || matches!(Successor::find(flag), Some(Successor::Gate(_)));
        let has =
            |text: &str, flag: &str| text.lines().filter_map(setting).any(|(own, _)| own == flag);
        let gates_are_together = files.iter().any(|(_, text)| {
            variables.iter().filter(|(flag, _)| is_gate(flag)).all(|(flag, _)| has(text, flag))
        });
        for (flag, value) in &variables {
            let Some(successor) = Successor::find(flag) else { continue };
            let is_in_file = files.iter().any(|(_, text)| has(text, flag));
            if !is_in_file || is_gate(flag) && (has_gates_flag || !gates_are_together) {
                let (name, value) = successor.with_value(value);
                return Err(hinted!(
                    "cannot install etcd 3.{}: it would ignore {} of etcd.service", release.minor, variable(flag);
                    hint: "replace that with --{name}={value}, which the installed etcd accepts too, and restart it"
                ));
            }
        }

        let renamed = files.into_iter().filter_map(|(path, text)| {
            Some((path, with_new_names(&text))).filter(|(_, new)| *new != text)
        });
        Ok(Self { renamed: renamed.collect(), warnings })
    }
}

/// Lets the new binary parse the flags of the running one. With `--version`, it exits afterwards.
pub(super) fn check_flags(service: Service, release: &Release) -> Result<(), Failure> {
    let arguments = service.arguments();
    let words = [vec!["--version".to_owned()], arguments.clone()].concat();
    let output = binaries::run(service.context, &release.program(), &words)?;
    if output.success() {
        return Ok(());
    }

    let reason = output.stderr.lines().next().unwrap_or("no reason given");
    let flags = flags::occurrences(&arguments);
    let refused = flags.iter().find(|flag| reason.ends_with(flag.name));
    let successor =
        refused.and_then(|flag| Some(Successor::find(flag.name)?.with_value(flag.value)));
    let change = successor.map_or("remove that flag".to_owned(), |(name, value)| {
        format!("replace that flag with --{name}={value}")
    });
    Err(hinted!(
        "cannot install etcd {}: it rejects the command line of etcd.service: {reason}", release.version;
        hint: "{change}, and restart the members one at a time"
    ))
}

/// Returns the flag and the value that a line such as `ETCD_DATA_DIR=/data` sets.
fn setting(line: &str) -> Option<(String, &str)> {
    let (name, value) = line.trim().strip_prefix(PREFIX)?.split_once('=')?;
    let flag = name.trim().to_ascii_lowercase().replace('_', "-");
    Some((flag, value.trim().trim_matches(['"', '\''])))
}

fn variable(flag: &str) -> String {
    format!("{PREFIX}{}", flag.to_ascii_uppercase().replace('-', "_"))
}

/// Renames the variables of a file. Those that have become feature gates join the list of gates, at the end.
fn with_new_names(text: &str) -> String {
    let successor =
        |line| setting(line).and_then(|(flag, value)| Some((Successor::find(&flag)?, value)));
    let has_old_gates =
        text.lines().any(|line| matches!(successor(line), Some((Successor::Gate(_), _))));

    let mut new = String::new();
    let mut gates = Vec::new();
    for line in text.split_inclusive('\n') {
        match (successor(line), setting(line)) {
            (Some((Successor::Flag(name), _)), _) => {
                new +=
                    &format!("{}={}", variable(name), line.split_once('=').unwrap_or_default().1);
            }
            (Some((gate, value)), _) => gates.push(gate.with_value(value).1),
            (None, Some((flag, value))) if flag == GATES && has_old_gates => {
                gates.extend((!value.is_empty()).then(|| value.to_owned()));
            }
            _ => new += line,
        }
    }

    if has_old_gates {
        let newline = if new.is_empty() || new.ends_with('\n') { "" } else { "\n" };
        new += &format!("{newline}{}={}\n", variable(GATES), gates.join(","));
    }
    new
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::binaries::Checksums;
    use crate::releases::etcd::{V3_6, V3_7};
    use crate::testing::FakeNode;

    const FILE: &str = "# ETCD_EXPERIMENTAL_MEMORY_MLOCK=true\nETCD_PROXY=off\nETCD_PROXY_DIAL_TIMEOUT=9\n\
                        ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK=True\nETCD_FEATURE_GATES=\"LeaseCheckpoint=true\"\n\
                        ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL=\"5s\"\nETCD_NAME=etcd1";

    fn read(release: &etcd::Release, of_unit: &str, has_flag: bool) -> Result<Settings, Failure> {
        let environment: Vec<_> = FILE.lines().chain([of_unit]).map(str::to_owned).collect();
        Settings::new(release, &environment, vec![("etcd.env".into(), FILE.to_owned())], has_flag)
    }

    #[test]
    fn variables_keep_their_names_while_etcd_accepts_them() {
        let warnings = vec!["etcd 3.6 ignores ETCD_PROXY_DIAL_TIMEOUT".to_owned()];
        assert_eq!(read(&V3_6, "", false), Ok(Settings { warnings, renamed: Vec::new() }));
    }

    #[test]
    fn variables_get_their_new_names_for_3_7() {
        let renamed = read(&V3_7, "ETCD_LOG_LEVEL=info", false).expect("settings").renamed;

        let expected = "# ETCD_EXPERIMENTAL_MEMORY_MLOCK=true\nETCD_PROXY=off\nETCD_PROXY_DIAL_TIMEOUT=9\n\
                        ETCD_WATCH_PROGRESS_NOTIFY_INTERVAL=\"5s\"\nETCD_NAME=etcd1\n\
                        ETCD_FEATURE_GATES=InitialCorruptCheck=True,LeaseCheckpoint=true\n";
        assert_eq!(renamed, [("etcd.env".into(), expected.to_owned())]);
        assert_eq!(with_new_names(expected), expected);
    }

    #[test]
    fn rejected_flag_is_reported_with_its_successor() {
        for (flag, hint) in [
            ("-experimental-memory-mlock", "replace that flag with --memory-mlock=true"),
            ("-enable-v2", "remove that flag"),
        ] {
            let node = FakeNode::new().with_program("systemctl", "echo MainPID=$(cat pid)");
            node.write_manifest("etcd", "3.6.5", &[&format!("-{flag}=true")]);
            let mut running = node.start("etcd");
            node.write("/pid", &running.id().to_string());
            let node = node.with_program(
                "new",
                &format!("echo flag provided but not defined: {flag} >&2; exit 2"),
            );
            let release = Release {
                name: "etcd",
                others: &[],
                version: Version { major: 3, minor: 7, patch: 0 },
                url: "",
                checksums: &std::collections::BTreeMap::new(),
                published: Checksums::File(""),
                root: node.root(),
            };
            let program = release.program();
            std::fs::create_dir_all(program.parent().expect("a parent")).expect("a directory");
            std::os::unix::fs::symlink(node.path("/").with_file_name("new"), program)
                .expect("a link");

            let checked = check_flags(Service { name: "etcd", context: node.context() }, &release);
            running.wait().expect("it exits with its input");

            let failure = checked.expect_err("a refusal").to_string();
            assert!(failure.contains(&format!("not defined: {flag}\nhint: {hint}")), "{failure}");
        }
    }

    #[test]
    fn variable_that_cannot_be_renamed_is_refused() {
        for (of_unit, has_flag, replacement) in [
            ("ETCD_EXPERIMENTAL_MEMORY_MLOCK=true", false, "--memory-mlock=true"),
            ("", true, "--feature-gates=InitialCorruptCheck=True"),
        ] {
            let failure = read(&V3_7, of_unit, has_flag).expect_err("a refusal");
            assert!(failure.to_string().contains(replacement), "{failure}");
        }
    }
}
