//! The operations of `linux` for systems without `/proc`, namespaces and pidfd.

use std::ffi::CStr;
use std::fs::File;
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::sync::LazyLock;

pub fn own_program() -> PathBuf {
    let path = std::env::current_exe().unwrap_or_default();
    path.canonicalize().unwrap_or(path)
}

pub fn own_program_for_others() -> PathBuf {
    own_program()
}

/// Returns the output of a script. The shell inherits the umask and ignored signals.
fn shell(script: &str) -> Option<String> {
    let output = Command::new("/bin/sh").args(["-c", script]).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

pub fn parent(process: u32) -> Option<u32> {
    shell(&format!("ps -o ppid= -p {process}"))?.parse().ok()
}

pub fn umask() -> u32 {
    static MASK: LazyLock<Option<u32>> =
        LazyLock::new(|| u32::from_str_radix(&shell("umask")?, 8).ok());
    MASK.unwrap_or(0o022)
}

pub fn ignores_hangups() -> bool {
    shell("kill -HUP $$; true").is_some()
}

pub fn exit_descriptor(_: &Child) -> Option<OwnedFd> {
    None
}

fn needs_linux() -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "this needs Linux"))
}

pub fn mount(_: &str, _: &Path, _: Option<&CStr>) -> io::Result<()> {
    needs_linux()
}

pub fn bind(_: &Path, _: &Path) -> io::Result<()> {
    needs_linux()
}

pub fn bind_read_only(_: &Path, _: &Path) -> io::Result<()> {
    needs_linux()
}

pub fn detach(_: &Path) -> io::Result<()> {
    needs_linux()
}

pub fn make_mounts_slaves() -> io::Result<()> {
    needs_linux()
}

pub fn enter_network(_: &File) -> io::Result<()> {
    needs_linux()
}
