//! The operations on Linux.

use std::ffi::CStr;
use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::process::Child;

use rustix::mount::{MountFlags, MountPropagationFlags, UnmountFlags};
use rustix::process::{Pid, PidfdFlags, pidfd_open};
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

/// Returns a path of this program that stays valid if its file is replaced.
pub fn own_program() -> PathBuf {
    PathBuf::from("/proc/self/exe")
}

/// Returns a path of this program that other programs can execute while it runs.
pub fn own_program_for_others() -> PathBuf {
    PathBuf::from(format!("/proc/{}/exe", std::process::id()))
}

fn status(process: &str, key: &str) -> Option<String> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    status.lines().find_map(|line| Some(line.strip_prefix(key)?.trim().to_owned()))
}

pub fn parent(process: u32) -> Option<u32> {
    status(&process.to_string(), "PPid:")?.parse().ok()
}

/// Returns the umask, without the system call, which can only set it, and does so for all threads.
pub fn umask() -> u32 {
    status("self", "Umask:").and_then(|mask| u32::from_str_radix(&mask, 8).ok()).unwrap_or(0o022)
}

/// Returns whether this process ignores SIGHUP, as under `nohup`.
pub fn ignores_hangups() -> bool {
    let mask = status("self", "SigIgn:").and_then(|mask| u64::from_str_radix(&mask, 16).ok());
    mask.is_some_and(|mask| mask & 1 != 0)
}

/// Returns a descriptor that becomes readable when the child exits. Kernels before 5.3 have none.
pub fn exit_descriptor(child: &Child) -> Option<OwnedFd> {
    pidfd_open(Pid::from_child(child), PidfdFlags::empty()).ok()
}

/// Mounts a file system that has no device, such as `tmpfs`.
pub fn mount(kind: &str, at: &Path, options: Option<&CStr>) -> io::Result<()> {
    let flags = if kind == "tmpfs" { MountFlags::NOSUID } else { MountFlags::empty() };
    Ok(rustix::mount::mount("trial", at, kind, flags, options)?)
}

pub fn bind(from: &Path, to: &Path) -> io::Result<()> {
    Ok(rustix::mount::mount_bind(from, to)?)
}

pub fn bind_read_only(from: &Path, to: &Path) -> io::Result<()> {
    bind(from, to)?;
    Ok(rustix::mount::mount_remount(to, MountFlags::BIND | MountFlags::RDONLY, c"")?)
}

/// Unmounts a file system, whose open and bound files stay readable.
pub fn detach(at: &Path) -> io::Result<()> {
    Ok(rustix::mount::unmount(at, UnmountFlags::DETACH)?)
}

/// Stops the mounts of this namespace from propagating to others. It still receives those of the namespace that it was copied from.
pub fn make_mounts_slaves() -> io::Result<()> {
    let slave = MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC;
    Ok(rustix::mount::mount_change("/", slave)?)
}

/// Moves the current thread into a network namespace.
pub fn enter_network(namespace: &File) -> io::Result<()> {
    Ok(move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?)
}
