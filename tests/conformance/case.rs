//! One case: copies its files, runs kup-play on them and compares the output.

use std::fs;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use similar::TextDiff;

use crate::compare::{self, Mode};
use crate::events;
use crate::support::run::Output;
use crate::support::test::Test;

pub(crate) fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/conformance")
}

pub(crate) fn names() -> Vec<String> {
    let mut names: Vec<_> = fs::read_dir(directory().join("cases"))
        .expect("cannot list the cases")
        .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
        .collect();
    names.sort();
    names
}

/// Runs the case and returns the differences from Ansible as an error.
pub(crate) fn run(name: &str) -> Result<(), String> {
    let old = recording("2.18", name)
        .ok_or_else(|| format!("nothing is recorded: tests/conformance/record {name}"))?;
    let new = recording("current", name);
    let source = directory().join("cases").join(name);
    let ours = play(&source, &[]).map_err(|error| format!("kup-play cannot be run: {error}"))?;
    let mode = Mode::read(text(&source.join("compare")).trim());
    compare::outputs(mode, &ours, &old, new.as_ref())
}

/// Returns whether a case has this file.
pub(crate) fn has(name: &str, file: &str) -> bool {
    directory().join("cases").join(name).join(file).exists()
}

/// Compares the diffs of modules that have none in Ansible with the case's file `diff`, or writes
/// that file if `KUP_UPDATE_DOCS` is set.
pub(crate) fn show_diffs(name: &str) -> Result<(), String> {
    let source = directory().join("cases").join(name);
    let output = play(&source, &["--diff"]).map_err(|error| error.to_string())?;
    let lines = output.stdout.split_inclusive('\n').filter(|line| line.starts_with(['-', '+']));
    let shown = events::without_times(&lines.collect::<String>());
    if std::env::var_os("KUP_UPDATE_DOCS").is_some() {
        return fs::write(source.join("diff"), shown).map_err(|error| error.to_string());
    }
    let difference =
        TextDiff::from_lines(text(&source.join("diff")), shown).unified_diff().to_string();
    if difference.is_empty() { Ok(()) } else { Err(difference) }
}

fn text(file: &Path) -> String {
    fs::read_to_string(file).unwrap_or_default()
}

fn recording(reference: &str, name: &str) -> Option<Output> {
    let file = directory().join("expected").join(reference).join(name);
    let text = fs::read_to_string(file).ok()?;
    let (exit, rest) = text.strip_prefix("exit: ")?.split_once("\n--- stdout\n")?;
    let (stdout, stderr) = rest.split_once("--- stderr\n")?;
    let code = Some(exit.parse().ok()?);
    Some(Output { code, stdout: stdout.to_owned(), stderr: stderr.to_owned() })
}

fn play(source: &Path, options: &[&str]) -> std::io::Result<Output> {
    let mut test = Test::new();
    copy(source, &test.directory())?;
    // The environment that `record` gives to Ansible.
    let variables = text(&directory().join("environment")) + &test.read("env");
    test = test.env("ANSIBLE_ASYNC_DIR", test.home().join("async"));
    for line in variables.lines().filter(|line| !line.starts_with('#')) {
        if let Some((name, value)) = line.split_once('=') {
            test = test.env(name, value);
        }
    }
    if test.path("prepare").exists() {
        test.program("sh").arg("./prepare").start().end();
    }
    let stdin = match fs::File::open(test.path("stdin")) {
        Ok(file) => Stdio::from(file),
        Err(_) => Stdio::null(),
    };
    let mut command = test.command();
    command.arg0(program(&test).unwrap_or_else(|| "kup-play".to_owned()));
    if test.path("packages").exists() {
        command = on_own_host(&command, &test.directory());
    }
    let output = command.args(options).args(arguments(&test)).stdin(stdin).output()?;
    let masked = |bytes: &[u8]| {
        String::from_utf8_lossy(bytes)
            .replace(&*test.directory().to_string_lossy(), "$DIR")
            .replace(&*test.home().to_string_lossy(), "$HOME")
            .replace(&*directory().to_string_lossy(), "$CASES")
    };
    Ok(Output {
        code: output.status.code(),
        stdout: masked(&output.stdout),
        stderr: masked(&output.stderr),
    })
}

/// Returns the command in a root of its own, with the packages of the case.
fn on_own_host(command: &Command, work: &Path) -> Command {
    let mut host = Command::new(directory().join("host"));
    host.arg(command.get_program()).args(command.get_args()).current_dir(work).env_clear();
    host.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    host
}

/// The program of Ansible that the case runs; none for ansible-playbook.
fn program(test: &Test) -> Option<String> {
    Some(test.read("program").trim().to_owned()).filter(|name| !name.is_empty())
}

/// The arguments that `record` gives to the program.
fn arguments(test: &Test) -> Vec<String> {
    let own = shlex::split(&test.read("args")).unwrap_or_default();
    let mut all = Vec::new();
    if !own.iter().any(|word| word.starts_with("-i")) {
        let found = ["inventory", "inventory.yml", "inventory.ini"]
            .map(|name| test.path(name))
            .into_iter()
            .find(|file| file.exists())
            .unwrap_or_else(|| directory().join("inventory.ini"));
        all.extend(["-i".to_owned(), found.to_string_lossy().into_owned()]);
    }
    if test.read("compare").trim() != "text" {
        all.push("-v".to_owned());
    }
    all.extend(own);
    if program(test).is_none() {
        all.push("site.yml".to_owned());
    }
    all
}

fn copy(from: &Path, to: &Path) -> std::io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, target) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            copy(&entry.path(), &target)?;
        } else if kind.is_symlink() {
            std::os::unix::fs::symlink(fs::read_link(entry.path())?, target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
