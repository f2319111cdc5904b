//! Released versions, and copies of their playbooks.

use std::fs::File;
use std::process::Command;

use flate2::read::GzDecoder;

use super::test::Test;

/// Commits of releases. The playbooks of the last four are in `tests/data/released-playbooks`.
pub(crate) const WITHOUT_BASELINE: &str = "68b7f110";
pub(crate) const WITH_RUN_STATE: &str = "8c372a10";
pub(crate) const LAST_RELEASE: &str = "fd425268";
pub(crate) const WITH_INLINE_ROLLBACK: &str = "46266cf2";
/// Its playbooks are from before format 2, like those of the next.
pub(crate) const WITH_SHARED_VARIABLES: &str = "93e528ce";
pub(crate) const WITHOUT_MARKS: &str = "991a57b5";

/// Returns the path of a released program, which `tests/released` builds.
pub(crate) fn program(commit: &str) -> String {
    let output = Command::new("tests/released").arg(commit).output();
    let output = output.expect("cannot run tests/released");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

impl Test {
    /// Writes the playbooks of a release to the test's directory.
    pub(crate) fn with_released_playbooks(&self, commit: &str) -> Self {
        let path =
            format!("{}/tests/data/released-playbooks/{commit}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let archive = File::open(path).expect("cannot open the playbooks");
        let mut archive = tar::Archive::new(GzDecoder::new(archive));
        archive.unpack(self.directory()).expect("cannot unpack the playbooks");
        self.clone()
    }

    /// Writes single files of a release, as its `init --only` did.
    pub(crate) fn with_released_files(&self, commit: &str, names: &[impl AsRef<str>]) -> Self {
        let all = Self::new().with_released_playbooks(commit);
        for name in names.iter().map(AsRef::as_ref) {
            self.file(name, all.read(name).replacen('\n', "\n# original: 0123456789ab\n", 1));
        }
        self.clone()
    }
}
