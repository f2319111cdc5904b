//! Decides whether packages start, stop or restart their services while apt changes them (`policy_rc_d`).

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::module_utils::Failure;
use crate::module_utils::files::cannot;

/// Program that Debian's packages ask before they start a service. Its exit code is the answer: 101 forbids it.
pub(super) const PROGRAM: &str = "/usr/sbin/policy-rc.d";
/// Line of a program that a task has written, and that remains if the host goes down.
const MARK: &str = "# written by kup-play for the time of one task";

/// A temporary answer. Restores the host's own program when it is dropped.
pub(super) struct ServicePolicy {
    program: PathBuf,
}

impl ServicePolicy {
    /// Lets the program exit with this code.
    pub(super) fn new(program: &Path, code: i64) -> Result<Self, Failure> {
        let policy = Self { program: program.to_owned() };
        if fs::read_to_string(program).is_ok_and(|text| !text.contains(MARK)) {
            let backup = policy.backup();
            fs::rename(program, &backup).map_err(|error| cannot("rename", program, &error))?;
        }
        let text = format!("#!/bin/sh\n{MARK}\nexit {code}\n");
        let written = fs::write(program, text)
            .and_then(|()| fs::set_permissions(program, Permissions::from_mode(0o755)));
        written.map_err(|error| cannot("write", program, &error))?;
        Ok(policy)
    }

    fn backup(&self) -> PathBuf {
        self.program.with_extension("d.kup-play")
    }
}

impl Drop for ServicePolicy {
    fn drop(&mut self) {
        if fs::rename(self.backup(), &self.program).is_err() {
            let _ = fs::remove_file(&self.program);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policy_of_the_host_is_restored_also_after_an_interruption() {
        let directory = tempfile::tempdir().expect("create temporary directory");
        let program = directory.path().join("policy-rc.d");
        let text = || fs::read_to_string(&program).ok();
        drop(ServicePolicy::new(&program, 101).expect("set"));
        assert_eq!(text(), None);
        fs::write(&program, "the host's own").expect("write file");
        std::mem::forget(ServicePolicy::new(&program, 101).expect("set"));
        let again = ServicePolicy::new(&program, 0).expect("set");
        assert!(text().is_some_and(|text| text.ends_with("\nexit 0\n")));
        drop(again);
        assert_eq!(text().as_deref(), Some("the host's own"));
    }
}
