//! Operations that differ between Linux and other systems. Hosts always run Linux; the controller can run macOS.

#[cfg(target_os = "linux")]
mod linux;
#[cfg(any(test, not(target_os = "linux")))]
#[cfg_attr(target_os = "linux", expect(dead_code, unreachable_pub, reason = "only compared"))]
mod portable;

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};

#[cfg(target_os = "linux")]
pub use linux::*;
#[cfg(not(target_os = "linux"))]
pub use portable::*;

/// Returns whether a process exists, also if it belongs to another user.
pub fn is_running(process: u32) -> bool {
    let process = i32::try_from(process).ok().and_then(Pid::from_raw);
    process.is_some_and(|process| test_kill_process(process) != Err(Errno::SRCH))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;

    #[test]
    fn only_existing_processes_run() {
        assert!(is_running(1) && is_running(std::process::id()));
        assert!(![0, 999_999_999, u32::MAX].into_iter().any(is_running));
    }

    #[test]
    fn portable_answers_equal_those_of_linux() {
        let own = std::process::id();
        assert_eq!(portable::umask(), linux::umask());
        assert_eq!(portable::parent(own), Some(std::os::unix::process::parent_id()));
        assert_eq!(portable::parent(own), linux::parent(own));
        assert_eq!((portable::parent(999_999_999), linux::parent(999_999_999)), (None, None));
        assert_eq!(portable::own_program(), fs::canonicalize(linux::own_program()).unwrap());
        assert_eq!(portable::ignores_hangups(), linux::ignores_hangups());
        if std::env::var_os("KUP_UNDER_NOHUP").is_some() {
            return assert_eq!((portable::ignores_hangups(), portable::umask()), (true, 0o027));
        }
        let mut again = Command::new("sh");
        again.args(["-c", "umask 027; trap '' HUP; exec \"$0\" portable_answers_equal"]);
        let again =
            again.arg(portable::own_program()).env("KUP_UNDER_NOHUP", "1").output().unwrap();
        assert!(String::from_utf8_lossy(&again.stdout).contains(" 1 passed"), "{again:?}");
    }
}
