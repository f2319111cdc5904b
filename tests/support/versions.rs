//! Versions of Kubernetes in the lab. `tests/run` selects them with KUP_LAB_KUBERNETES:
//! tests/lab/README.md.

use std::process::Command;
use std::sync::LazyLock;

static VERSIONS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let output =
        Command::new("tests/lab/lab").arg("versions").output().expect("cannot run the lab");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).lines().map(|line| format!("v{line}")).collect()
});

/// The name of a lab. Clusters of other versions have names of their own.
pub(crate) fn lab(name: &str) -> String {
    match is_debian() && std::env::var_os("KUP_LAB_TO").is_none() {
        true => name.to_owned(),
        false => format!("{name}-{}", minor(old()).trim_start_matches("v1.")),
    }
}

/// Whether the lab has Debian's versions, which still serve old APIs.
pub(crate) fn is_debian() -> bool {
    std::env::var_os("KUP_LAB_KUBERNETES").is_none_or(|directory| directory.is_empty())
}

/// All versions of the lab, the oldest first.
pub(crate) fn all() -> &'static [String] {
    &VERSIONS
}

/// The version of new clusters, such as `v1.20.2`.
pub(crate) fn old() -> &'static str {
    VERSIONS.first().expect("the lab has no version")
}

/// The version that tests upgrade to, such as `v1.21.2`.
pub(crate) fn new() -> &'static str {
    VERSIONS.last().expect("the lab has no version")
}

/// Number of minor versions between new clusters and the version that tests upgrade to.
pub(crate) fn steps() -> u32 {
    (minor_number(new()) - minor_number(old())).max(1)
}

/// The number of the minor version, such as 20.
pub(crate) fn minor_number(version: &str) -> u32 {
    version.split('.').nth(1).and_then(|minor| minor.parse().ok()).expect("a number")
}

/// A version two minor versions ahead of new clusters, such as `v1.22.1`.
pub(crate) fn after_next() -> String {
    let (major, minor) = minor(old()).split_once('.').expect("a minor version");
    format!("{major}.{}.1", minor.parse::<u32>().expect("a number") + 2)
}

/// The version without its `v`.
pub(crate) fn number(version: &str) -> &str {
    version.trim_start_matches('v')
}

/// The minor version, such as `v1.20`.
pub(crate) fn minor(version: &str) -> &str {
    version.rsplit_once('.').expect("a patch version").0
}

/// The version of the packages, such as `1.20.2-00`.
pub(crate) fn package(version: &str) -> String {
    format!("{}-{}", number(version), if is_debian() { "00" } else { "1.1" })
}
