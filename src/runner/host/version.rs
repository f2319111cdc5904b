//! Versions of Kubernetes.

use std::fmt;

/// Major, minor and patch version. Suffixes such as `-rc.1`, `+k3s1` and `~ds1` are ignored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version {
    pub major: u32,
    pub minor: u32,
    pub patch: u32,
}

impl Version {
    /// Parses `v1.21.2`, `1.21.2`, `1.30.2-1.1` or `1.6.20~ds1`.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim().trim_start_matches('v');
        let core = text.split(['-', '+', '~']).next()?;
        let mut numbers = core.split('.').map(str::parse);
        let version = Self {
            major: numbers.next()?.ok()?,
            minor: numbers.next()?.ok()?,
            patch: numbers.next()?.ok()?,
        };
        numbers.next().is_none().then_some(version)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_numerically() {
        let version = |text| Version::parse(text);
        assert!(version("v1.9.11") < version("1.21.2-00"));
        assert_eq!(version("1.21"), None);
        assert_eq!(version("latest"), None);
    }
}
