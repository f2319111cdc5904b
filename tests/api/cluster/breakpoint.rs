//! Holds a run at a task.

use std::path::PathBuf;

use crate::support::run::Run;
use crate::support::test::Test;

/// A task that creates a file, and waits until the test deletes it.
pub(crate) struct Breakpoint(PathBuf);

impl Breakpoint {
    pub(crate) fn new(user: &Test) -> Self {
        Self(user.path("breakpoint"))
    }

    /// Returns the task as YAML. It also ends if kup-play is killed.
    pub(crate) fn task(&self) -> String {
        let path = self.0.display();
        format!(
            "- shell: touch '{path}'; while [ -e '{path}' ] && kill -0 $PPID; do sleep 0.1; done\n"
        )
    }

    pub(crate) fn is_reached(&self) -> bool {
        self.0.exists()
    }

    pub(crate) fn wait(&self, run: &mut Run) {
        run.wait_until("the breakpoint", || self.is_reached());
    }

    pub(crate) fn release(&self) {
        std::fs::remove_file(&self.0).expect("the breakpoint was not reached");
    }
}
