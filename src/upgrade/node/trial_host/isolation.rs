//! Isolation of a trial from its host.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

use kup_host::module_utils::Failure;
use kup_host::module_utils::process::Process;
use kup_host::system::{enter_network, make_mounts_slaves, mount};

/// The trial's own temporary directory, in memory. It is open to all users, because apt checks signatures there as `_apt`.
const TEMPORARY: &str = "/tmp";
/// Directory of the trial's files, which only root can read: they include the cluster's keys and data.
pub(super) const FILES: &str = "/tmp/trial";
/// The trial's network, which has only a loopback interface.
const NETWORK: &str = "/tmp/trial/network";

fn failed(what: &str) -> impl Fn(io::Error) -> Failure + use<> {
    let what = what.to_owned();
    move |error| Failure::new(format!("cannot isolate the trial: {what}: {error}"))
}

/// Prepares the trial's own mounts. Fails in the namespace of the host, so that nothing there can change.
pub(super) fn enter() -> Result<(), Failure> {
    let namespace = |process: &str| fs::read_link(format!("/proc/{process}/ns/mnt"));
    let own = namespace("self").map_err(failed("mounts"))?;
    if namespace("1").is_ok_and(|host| host == own) {
        return Err(Failure::new("cannot isolate the trial: it has the mounts of the host"));
    }
    // From 2.2 on, containerd's daemon mounts an image on the host, and ctr only binds that directory.
    make_mounts_slaves().map_err(failed("mounts"))?;

    mount("tmpfs", Path::new(TEMPORARY), Some(c"mode=1777,size=80%")).map_err(failed(TEMPORARY))?;
    DirBuilder::new().mode(0o700).create(FILES).map_err(failed(FILES))
}

/// Creates the trial's network, in its own namespace of processes.
pub(super) fn create_network() -> Result<(), Failure> {
    mount("proc", Path::new("/proc"), None).map_err(failed("processes"))?;
    File::create(NETWORK).map_err(failed("network"))?;
    let network = format!("--net={NETWORK}");
    let made = Command::new("unshare").args([&network, "ip", "link", "set", "lo", "up"]).output();
    let made = made.map_err(failed("network"))?;
    match made.status.success() {
        true => Ok(()),
        false => {
            let reason = String::from_utf8_lossy(&made.stderr).trim().to_owned();
            Err(failed("network")(io::Error::other(reason)))
        }
    }
}

/// Lets changes to a directory only happen in memory.
pub(super) fn copy_on_write(directory: &Path) -> Result<(), Failure> {
    if !directory.is_dir() {
        return Ok(());
    }
    let failed = failed(&directory.display().to_string());
    let name: PathBuf = directory.components().skip(1).collect();
    let own = Path::new(FILES).join("changes").join(name.display().to_string().replace('/', "-"));
    let (upper, work) = (own.join("upper"), own.join("work"));
    for directory in [&upper, &work] {
        fs::create_dir_all(directory).map_err(&failed)?;
    }
    // The overlay has the mode of `upper`, which the umask could close to `_apt`.
    let mode = directory.metadata().map_err(&failed)?.permissions();
    fs::set_permissions(&upper, mode).map_err(&failed)?;

    let options = format!(
        "lowerdir={},upperdir={},workdir={}",
        directory.display(),
        upper.display(),
        work.display()
    );
    let options = std::ffi::CString::new(options).map_err(|error| failed(error.into()))?;
    mount("overlay", directory, Some(&options)).map_err(failed)
}

/// Returns a command that runs a program in the trial's network.
pub(super) fn command(program: &str) -> Command {
    let mut command = Command::new("nsenter");
    command.arg(format!("--net={NETWORK}")).arg("--").arg(program);
    command
}

/// Returns the same for a program that ends by itself.
pub(super) fn process(program: &Path) -> Process {
    Process::new("nsenter").args([&format!("--net={NETWORK}"), "--"]).arg(program)
}

/// Runs a function whose connections are made in the trial's network.
pub(super) fn in_network<T: Send>(run: impl FnOnce() -> T + Send) -> io::Result<T> {
    let enter = || {
        enter_network(&File::open(NETWORK)?)?;
        Ok(run())
    };
    thread::scope(|scope| {
        let ended = scope.spawn(enter).join();
        ended.unwrap_or_else(|_| Err(io::Error::other("a thread has panicked")))
    })
}
