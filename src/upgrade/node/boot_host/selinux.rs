//! SELinux that is permissive only until the next boot.

use super::{Host, Obstacle, Subject, code};

const SETTINGS: &str = "/etc/selinux/config";

pub(super) fn check(host: &Host) -> Option<Obstacle> {
    let is_permissive = host.read("/sys/fs/selinux/enforce").trim() == "0";
    let will_enforce = code(&host.read(SETTINGS)).any(|line| line == "SELINUX=enforcing")
        && !host.has_argument(&["enforcing=0"])
        && !host.has_script_with("setenforce");

    (is_permissive && will_enforce).then(|| Obstacle {
        subject: Subject::KernelSetting,
        is_certain: false,
        evidence: format!("SELinux is permissive, but {SETTINGS} makes it enforcing at boot"),
        command: format!("sed -i.bak 's/^SELINUX=enforcing/SELINUX=permissive/' {SETTINGS}"),
    })
}

#[cfg(test)]
mod tests {
    use super::super::found;
    use super::*;

    #[test]
    fn only_a_mode_that_the_boot_changes_is_reported() {
        let is_reported = |now: &str, setting: &str| {
            let files = [("/sys/fs/selinux/enforce", now), (SETTINGS, setting)];
            !found(&files, |host| Vec::from_iter(check(host))).is_empty()
        };

        assert!(is_reported("0", "SELINUX=enforcing"));
        assert!(!is_reported("1", "SELINUX=enforcing") && !is_reported("0", "SELINUX=permissive"));
    }
}
