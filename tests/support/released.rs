//! Copies of the playbooks of released versions.

use std::fs::File;

use flate2::read::GzDecoder;

use super::test::Test;

/// Commits of the releases whose playbooks are in `tests/data/released-playbooks`.
pub(crate) const WITH_SHARED_VARIABLES: &str = "93e528ce";
pub(crate) const WITHOUT_MARKS: &str = "991a57b5";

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
}
