//! Runs kup-play in a temporary directory and checks the result:
//!
//! ```
//! Test::new()
//!     .file("site.yml", "- hosts: all\n  tasks:\n    - ping:\n")
//!     .args("site.yml -i web1, -c local")
//!     .stdout_contains("ok: [web1]")
//!     .run();
//! ```

use std::ffi::OsString;
use std::fs;
use std::io::{Seek, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, OnceLock};

use tempfile::TempDir;

use super::run::{Output, Run};

/// The variable, for a line of an inventory, with which ssh fails without a network.
///
/// The proxy reads ssh's greeting before it exits. If it exited at once, ssh would report one of two errors by chance.
pub(crate) const UNREACHABLE: &str = r#"ansible_ssh_common_args='-o ProxyCommand="sed -n q"'"#;

/// A function that is called before each command starts. The lab's witness sets it.
pub(crate) static OBSERVER: OnceLock<fn(&Test) -> OnExit> = OnceLock::new();

/// A function that gets the result of a command.
pub(crate) type OnExit = Box<dyn FnOnce(&Output) + Send + Sync>;

/// Returns the kup-play that is tested. KUP_TEST_BINARY has the one of `tests/build`; cargo's own is slower, because it is
/// also the agent.
pub(crate) fn binary() -> PathBuf {
    std::env::var_os("KUP_TEST_BINARY")
        .map_or_else(|| env!("CARGO_BIN_EXE_kup-play").into(), PathBuf::from)
}

/// A command line, the directory that it runs in, and its expected result.
///
/// Each method returns a changed copy. Copies share their directory, so that a test can run
/// several commands in it.
#[derive(Clone, Debug)]
pub(crate) struct Test {
    temporary: Arc<TempDir>,
    current_dir: PathBuf,
    pub(super) program: PathBuf,
    pub(super) arguments: Vec<OsString>,
    environment: Vec<(String, OsString)>,
    stdin: Vec<u8>,
    code: i32,
    expected: Vec<Expected>,
}

#[derive(Clone, Debug)]
enum Expected {
    Stdout(String),
    Stderr(String),
    StdoutContains(String),
    StderrContains(String),
}

impl Test {
    /// Creates an empty directory. Commands see no other variables than HOME and PATH.
    pub(crate) fn new() -> Self {
        let temporary = tempfile::tempdir().expect("cannot create a temporary directory");
        let program = binary();
        let [project, home] = ["case", "home"].map(|name| temporary.path().join(name));
        for path in [&project, &home] {
            fs::create_dir(path).expect("cannot create a directory");
        }
        let programs = program.parent().expect("a directory").display();
        let path = std::env::var("PATH").expect("PATH is not set");
        Self {
            temporary: Arc::new(temporary),
            current_dir: project,
            program: program.clone(),
            arguments: Vec::new(),
            environment: Vec::new(),
            stdin: Vec::new(),
            code: 0,
            expected: Vec::new(),
        }
        .env("HOME", home)
        .env("PATH", format!("{programs}:{path}"))
    }

    /// Runs kup-play as a user without root, who owns the test's files.
    pub(crate) fn unprivileged(&self) -> Self {
        self.program(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/unprivileged"))
            .env("TEST_BINARY", &self.program)
            .env("TEST_DIRECTORY", self.temporary.path())
    }

    pub(super) fn with(&self, change: impl FnOnce(&mut Self)) -> Self {
        let mut test = self.clone();
        change(&mut test);
        test
    }

    /// Writes a file, at once, and creates its directory.
    pub(crate) fn file(&self, name: &str, content: impl AsRef<[u8]>) -> Self {
        let path = self.path(name);
        fs::create_dir_all(path.parent().expect("a directory")).expect("cannot create a directory");
        fs::write(path, content).expect("cannot write a file");
        self.clone()
    }

    /// Writes a playbook and adds its path to the arguments.
    pub(crate) fn playbook(&self, content: &str) -> Self {
        self.file("site.yml", content).arg(self.path("site.yml"))
    }

    /// Writes an executable file.
    pub(crate) fn executable(&self, name: &str, content: &str) -> Self {
        let test = self.file(name, content);
        let mode = fs::Permissions::from_mode(0o755);
        fs::set_permissions(self.path(name), mode).expect("cannot make a file executable");
        test
    }

    /// The path of a file in the directory.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory().join(name)
    }

    /// The content of a file; empty if there is none.
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap_or_default()
    }

    /// The home directory of the command.
    pub(crate) fn home(&self) -> PathBuf {
        self.temporary.path().join("home")
    }

    /// The directory of the files.
    pub(crate) fn directory(&self) -> PathBuf {
        self.temporary.path().join("case")
    }

    /// Runs the command in another directory.
    pub(crate) fn current_dir(&self, path: impl Into<PathBuf>) -> Self {
        self.with(|test| test.current_dir = path.into())
    }

    /// Runs another program than kup-play, which it finds as `kup-play`.
    pub(crate) fn program(&self, program: impl Into<PathBuf>) -> Self {
        self.with(|test| test.program = program.into())
    }

    /// Lets a program such as `nohup` start the command.
    pub(crate) fn under(&self, program: &str) -> Self {
        self.with(|test| {
            let inner = std::mem::replace(&mut test.program, program.into());
            test.arguments.insert(0, inner.into());
        })
    }

    /// Adds arguments, which are split and unquoted as in a shell.
    pub(crate) fn args(&self, line: &str) -> Self {
        let words = shlex::split(line).unwrap_or_else(|| panic!("a quote is not closed: {line}"));
        self.with(|test| test.arguments.extend(words.into_iter().map(OsString::from)))
    }

    /// Adds one argument as it is.
    pub(crate) fn arg(&self, argument: impl Into<OsString>) -> Self {
        self.with(|test| test.arguments.push(argument.into()))
    }

    pub(crate) fn env(&self, name: &str, value: impl Into<OsString>) -> Self {
        self.with(|test| test.environment.push((name.to_owned(), value.into())))
    }

    pub(crate) fn without_env(&self, name: &str) -> Self {
        self.with(|test| test.environment.retain(|(own, _)| own != name))
    }

    pub(crate) fn stdin(&self, text: impl Into<Vec<u8>>) -> Self {
        self.with(|test| test.stdin = text.into())
    }

    /// Expects an exit code other than 0.
    pub(crate) fn code(&self, code: i32) -> Self {
        self.with(|test| test.code = code)
    }

    pub(crate) fn stdout(&self, text: &str) -> Self {
        self.expect(Expected::Stdout(text.to_owned()))
    }

    pub(crate) fn stderr(&self, text: &str) -> Self {
        self.expect(Expected::Stderr(text.to_owned()))
    }

    pub(crate) fn stdout_contains(&self, text: &str) -> Self {
        self.expect(Expected::StdoutContains(text.to_owned()))
    }

    pub(crate) fn stderr_contains(&self, text: &str) -> Self {
        self.expect(Expected::StderrContains(text.to_owned()))
    }

    fn expect(&self, expected: Expected) -> Self {
        self.with(|test| test.expected.push(expected))
    }

    /// Runs the command, checks its result and returns it.
    #[track_caller]
    pub(crate) fn run(&self) -> Output {
        let output = self.start().end();
        let arguments = &self.arguments;
        assert_eq!(output.code, Some(self.code), "exit code of {arguments:?}:\n{output}");
        for expected in &self.expected {
            let is_met = match expected {
                Expected::Stdout(text) => output.stdout == *text,
                Expected::Stderr(text) => output.stderr == *text,
                Expected::StdoutContains(text) => output.stdout.contains(text),
                Expected::StderrContains(text) => output.stderr.contains(text),
            };
            assert!(is_met, "{arguments:?} does not print {expected:?}:\n{output}");
        }
        output
    }

    /// Starts the command. [`Run::end`] returns its result unchecked.
    pub(crate) fn start(&self) -> Run {
        let mut stdin = tempfile::tempfile().expect("cannot create a temporary file");
        stdin.write_all(&self.stdin).expect("cannot write standard input");
        stdin.rewind().expect("cannot rewind standard input");
        let mut command = self.command();
        command.stdin(stdin);
        Run::start(command, self.temporary.clone(), self.notify_observer())
    }

    /// Tells the [`OBSERVER`] that the command is about to start.
    pub(super) fn notify_observer(&self) -> OnExit {
        match OBSERVER.get() {
            Some(observer) => observer(self),
            None => Box::new(|_| {}),
        }
    }

    /// Returns the arguments, separated by spaces and without quotes.
    pub(crate) fn line(&self) -> String {
        let words: Vec<_> = self.arguments.iter().map(|word| word.to_string_lossy()).collect();
        words.join(" ")
    }

    /// The command, for tests that connect its standard streams themselves.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).current_dir(&self.current_dir);
        command.env_clear().envs(self.environment.iter().cloned());
        command
    }
}
