//! The version of containerd that `containerd_version` asks for.
//!
//! Other installers have the same variable for new hosts, where it is often out of date. It therefore never leads back
//! to an older version.

use kup_host::version::Version;

/// Parses a version such as `2.1.4`, `2.1` or `1.7.27-1`; `None` for an empty text and for a pattern.
pub(crate) fn wanted(text: &str) -> Option<Version> {
    Version::parse(text).or_else(|| Version::parse(&format!("{text}.0")))
}

/// Returns the version of containerd in a runtime as a Node reports it.
pub(crate) fn installed(runtime: &str) -> Option<Version> {
    Version::parse(runtime.strip_prefix("containerd://")?)
}

/// Returns whether a runtime is an older containerd than the wanted one.
pub(super) fn is_older(runtime: &str, text: &str) -> bool {
    installed(runtime).zip(wanted(text)).is_some_and(|(installed, wanted)| installed < wanted)
}

/// Returns the old and the new version, such as `1.7.27 to 2.2.0`, if a runtime is replaced.
pub(crate) fn step(runtime: &str, text: &str) -> Option<String> {
    let old = installed(runtime).filter(|_| is_older(runtime, text))?;
    Some(format!("{old} to {text}"))
}

/// Returns whether a version is later than the wanted one. `2.1` stands for all its patch versions.
pub(crate) fn is_later(installed: Version, text: &str) -> bool {
    let patch = if Version::parse(text).is_some() { installed.patch } else { 0 };
    wanted(text).is_some_and(|wanted| Version { patch, ..installed } > wanted)
}

#[cfg(test)]
mod tests {
    use std::cmp::Ordering::{Equal, Greater, Less};

    use super::*;

    #[test]
    fn versions_are_compared_by_whole_numbers() {
        for (runtime, text, order) in [
            ("containerd://2.1.4", "2.1", Equal),
            ("containerd://v2.1.4", "2.1.4", Equal),
            ("containerd://1.6.20~ds1", "1.6.20", Equal),
            ("containerd://1.7.27", "1.7.27-1", Equal),
            ("containerd://1.7.27", "1.7.27-*", Equal),
            ("containerd://2.10.0", "2.1", Greater),
            ("containerd://1.7.27", "1.7.20", Greater),
            ("containerd://1.7.24", "2.1", Less),
            ("containerd://1.7.3", "1.7.24", Less),
            ("containerd://1.7.24", "", Equal),
            ("containerd://1.6.20", "1.7.*", Equal),
            ("containerd://1.7.24", "latest", Equal),
            ("cri-o://1.33.2", "2.1", Equal),
        ] {
            let later = installed(runtime).is_some_and(|version| is_later(version, text));
            let found = (is_older(runtime, text), later);
            assert_eq!(found, (order == Less, order == Greater), "{runtime} {text}");
        }
    }
}
