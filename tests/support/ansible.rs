//! The ansible-core 2.18 that `tests/install` provides.

use std::path::PathBuf;

use super::test::{Test, binary};

fn programs() -> PathBuf {
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or("/root".into()));
    let cache =
        std::env::var_os("KUP_CACHE").map_or_else(|| home().join(".cache/kup-play"), PathBuf::from);
    let programs = cache.join("test-ansible/bin");
    assert!(programs.is_dir(), "cannot find {}: run tests/install", programs.display());
    programs
}

impl Test {
    /// Makes Ansible's library available.
    pub(crate) fn with_ansible(&self) -> Self {
        self.env("PATH", format!("{}:/usr/bin:/bin", programs().display())).env("LC_ALL", "C.UTF-8")
    }

    /// Calls kup-play by the name of one of Ansible's programs.
    pub(crate) fn named(&self, name: &str) -> Self {
        let link = self.home().join(name);
        if !link.exists() {
            std::os::unix::fs::symlink(binary(), &link).expect("cannot link the program");
        }
        self.program(link)
    }

    /// Runs kup-play and ansible-playbook with these arguments, and compares what they print. Returns that.
    pub(crate) fn compare_with_ansible(&self, arguments: &str) -> String {
        let test = self.with_ansible();
        let own = test.args(arguments).run().stdout;
        let ansible = test.program("ansible-playbook").args(arguments).run().stdout;
        assert!(own == ansible, "kup-play:\n{own}\nansible-playbook:\n{ansible}");
        own
    }
}
