//! Binaries of Kubernetes, and their processes.

use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::support::versions::old;

/// Lines of a log that a failed test prints.
const LOG_LINES: usize = 10;

/// Runs a server until its directory is removed, or its owner exits. Then it removes the directory of all the owner's servers.
const KEEPER: &str = r#"
    owner=$1 pool=$2 log=$3
    shift 3
    "$@" &
    while kill -0 "$owner" $! && [ -e "$log" ]; do sleep 1; done
    kill -KILL $!
    wait
    kill -0 "$owner" || rm -rf "$pool""#;

/// A server that is killed when this value is dropped, or when the thread that has started it exits.
pub(super) struct Process {
    child: Child,
    name: &'static str,
    directory: PathBuf,
}

impl Process {
    /// Starts a component of Kubernetes in a directory, which also gets its log.
    pub(super) fn start(name: &'static str, directory: &Path, options: &str) -> Self {
        let child = spawn(Command::new("setpriv"), name, directory, options);
        Self { child, name, directory: directory.to_owned() }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if std::thread::panicking() {
            print_log(self.name, &self.directory);
        }

        // It may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts a server that outlives the test, under a [keeper](KEEPER).
pub(super) fn start_detached(
    name: &str,
    directory: &Path,
    options: &str,
    owner: u32,
    pool: &Path,
) -> Child {
    let mut keeper = Command::new("sh");
    keeper.args(["-c", KEEPER, "sh", &owner.to_string()]).arg(pool).arg(log(name, directory));
    keeper.arg("setpriv").process_group(0);
    spawn(keeper, name, directory, options)
}

/// Completes a command that ends with `setpriv`, and starts it.
fn spawn(mut command: Command, name: &str, directory: &Path, options: &str) -> Child {
    command
        .args(["--pdeathsig", "KILL"])
        .arg(binary(name))
        .args(options.split_whitespace())
        .current_dir(directory)
        .env_clear()
        .env("PATH", std::env::var_os("PATH").expect("PATH is not set"))
        // Less garbage collection saves half of the time for the start.
        .env("GOGC", "1200")
        .env("GOMEMLIMIT", "1GiB")
        // One thread is enough for a small cluster, and makes races within the API server unlikely.
        .env("GOMAXPROCS", std::env::var_os("GOMAXPROCS").unwrap_or_else(|| "1".into()))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(File::create(log(name, directory)).expect("cannot create a log"))
        .spawn()
        .expect("cannot start a server\nhint: install util-linux for setpriv")
}

fn log(name: &str, directory: &Path) -> PathBuf {
    directory.join(format!("{name}.log"))
}

/// Prints the end of a server's log.
pub(super) fn print_log(name: &str, directory: &Path) {
    let path = log(name, directory);
    let log = fs::read_to_string(&path).unwrap_or_default();
    let lines: Vec<_> = log.lines().collect();
    // Thousands of lines follow the cause of a crash.
    let crash = lines
        .iter()
        .position(|line| line.starts_with("fatal error:") || line.starts_with("panic:"));
    let first = crash.unwrap_or(lines.len().saturating_sub(LOG_LINES));
    let end = lines[first..lines.len().min(first + LOG_LINES)].join("\n");
    eprintln!("--- end of {}\n{end}", path.display());
}

/// Returns the directory with the binaries of all versions.
fn binaries() -> PathBuf {
    let directory = std::env::var_os("KUP_LAB_KUBERNETES").filter(|path| !path.is_empty());
    let directory = directory.expect(
        "cannot find the binaries of Kubernetes: KUP_LAB_KUBERNETES is not set\nhint: use `make test-api`",
    );
    std::path::absolute(directory).expect("cannot read the current directory")
}

/// Returns the path of etcd, or of a component of the old version.
pub(crate) fn binary(name: &str) -> PathBuf {
    let root = binaries();
    let is_wanted = |directory: &&PathBuf| {
        let version = directory.file_name().unwrap_or_default().to_string_lossy();
        if name == "etcd" { version.starts_with("etcd-v") } else { version == old() }
    };
    let found = entries(&root).iter().filter(is_wanted).find_map(|directory| find(directory, name));
    found.unwrap_or_else(|| panic!("cannot find {name} in {}", root.display()))
}

fn find(directory: &Path, name: &str) -> Option<PathBuf> {
    entries(directory).into_iter().find_map(|path| match path.is_dir() {
        true => find(&path, name),
        false => path.ends_with(name).then_some(path),
    })
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let mut paths: Vec<_> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}
