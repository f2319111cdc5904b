//! Versions of Kubernetes in the lab. KUP_LAB_KUBERNETES selects them: tests/lab/README.md.

use std::process::Command;
use std::sync::LazyLock;

static VERSIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let output =
        Command::new("tests/lab/lab").arg("versions").output().expect("cannot run the lab");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).lines().map(|line| format!("v{line}")).collect()
});

/// All versions of the lab, the oldest first.
pub(crate) fn all() -> &'static [String] {
    &VERSIONS
}

/// The version of new clusters, such as `v1.32.3`.
pub(crate) fn old() -> &'static str {
    VERSIONS.first().expect("the lab has no version")
}

/// The version that tests upgrade to, such as `v1.33.4`.
pub(crate) fn new() -> &'static str {
    VERSIONS.last().expect("the lab has no version")
}

/// Number of minor versions between new clusters and the version that tests upgrade to.
pub(crate) fn steps() -> u32 {
    (minor_number(new()) - minor_number(old())).max(1)
}

/// The number of the minor version, such as 32.
pub(crate) fn minor_number(version: &str) -> u32 {
    version.split('.').nth(1).and_then(|minor| minor.parse().ok()).expect("a number")
}

/// A version two minor versions ahead of new clusters, such as `v1.34.1`.
pub(crate) fn after_next() -> String {
    let (major, minor) = minor(old()).split_once('.').expect("a minor version");
    format!("{major}.{}.1", minor.parse::<u32>().expect("a number") + 2)
}

/// The version without its `v`.
pub(crate) fn number(version: &str) -> &str {
    version.trim_start_matches('v')
}

/// The minor version, such as `v1.32`.
pub(crate) fn minor(version: &str) -> &str {
    version.rsplit_once('.').expect("a patch version").0
}

/// The version of the packages, such as `1.32.3-1.1`.
pub(crate) fn package(version: &str) -> String {
    format!("{}-{}", number(version), if minor_number(version) < 24 { "00" } else { "1.1" })
}
