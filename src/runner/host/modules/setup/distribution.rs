//! The distribution's name, family and versions, as Ansible reports them.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};

/// `ID` of `os-release`, with the name and the family. Other distributions have their own `NAME` as both.
const KNOWN: [(&str, &str, &str); 26] = [
    ("almalinux", "AlmaLinux", "RedHat"),
    ("alinux", "Alibaba", "RedHat"),
    ("alpine", "Alpine", "Alpine"),
    ("amzn", "Amazon", "RedHat"),
    ("arch", "Archlinux", "Archlinux"),
    ("centos", "CentOS", "RedHat"),
    ("debian", "Debian", "Debian"),
    ("devuan", "Devuan", "Debian"),
    ("fedora", "Fedora", "RedHat"),
    ("flatcar", "Flatcar", "Flatcar"),
    ("kali", "Kali", "Debian"),
    ("kylin", "Kylin Linux Advanced Server", "RedHat"),
    ("linuxmint", "Linux Mint", "Debian"),
    ("manjaro", "Archlinux", "Archlinux"),
    ("ol", "OracleLinux", "RedHat"),
    ("openEuler", "openEuler", "RedHat"),
    ("opensuse-leap", "openSUSE Leap", "Suse"),
    ("opensuse-tumbleweed", "openSUSE Tumbleweed", "Suse"),
    ("pop", "Pop!_OS", "Debian"),
    ("raspbian", "Debian", "Debian"),
    ("rhel", "RedHat", "RedHat"),
    ("rocky", "Rocky", "RedHat"),
    ("sl-micro", "SL-Micro", "Suse"),
    ("sles", "SLES", "Suse"),
    ("tencentos", "TencentOS", "RedHat"),
    ("ubuntu", "Ubuntu", "Debian"),
];
/// Ansible's word for a value that the host does not tell.
const UNKNOWN: &str = "NA";

pub(super) struct Distribution {
    pub name: String,
    family: String,
    version: String,
    release: String,
}

impl Distribution {
    pub(super) fn new(os_release: &BTreeMap<String, String>, debian_version: &str) -> Self {
        let get = |key: &str| os_release.get(key).map(String::as_str).filter(|it| !it.is_empty());
        let own = get("NAME").unwrap_or(UNKNOWN);
        let known = KNOWN.iter().find(|(id, ..)| Some(*id) == get("ID"));
        let (name, family) = known.map_or((own, own), |(_, name, family)| (*name, *family));
        let is_precise = debian_version.starts_with(|c: char| c.is_ascii_digit());
        let precise = (get("ID") == Some("debian") && is_precise).then_some(debian_version);
        let version = precise.or(get("VERSION_ID")).unwrap_or(UNKNOWN);
        let in_parentheses = || Some(get("VERSION")?.split_once('(')?.1.split_once(')')?.0);
        let release = match (own, family) {
            ("CentOS Stream", _) => "Stream",
            (_, "Suse") => version.split_once('.').map_or("0", |(_, minor)| minor),
            _ => (os_release.get("VERSION_CODENAME").map(String::as_str))
                .or_else(in_parentheses)
                .unwrap_or(UNKNOWN),
        };
        let [name, family, version, release] = [name, family, version, release].map(str::to_owned);
        Self { name, family, version, release }
    }

    pub(super) fn facts(&self) -> [(&'static str, Json); 9] {
        let mut parts = self.version.split('.');
        let major = parts.next();
        let minor = parts.next().or((self.name == "Amazon").then_some(UNKNOWN));
        [
            ("distribution", json!(self.name)),
            ("distribution_version", json!(self.version)),
            ("distribution_major_version", json!(major)),
            ("distribution_minor_version", json!(minor)),
            ("distribution_file_parsed", json!(true)),
            ("distribution_file_path", json!("/etc/os-release")),
            ("distribution_file_variety", json!(self.family)),
            ("distribution_release", json!(self.release)),
            ("os_family", json!(self.family)),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn release_is_found_without_a_codename() {
        let release = |id: &str, version: &str| {
            let values = [("ID", id), ("VERSION_ID", "15.6"), ("VERSION", version)];
            let values = values.map(|(key, value)| (key.to_owned(), value.to_owned()));
            Distribution::new(&values.into(), "").release
        };
        assert_eq!(release("rocky", "9.4 (Blue Onyx)"), "Blue Onyx");
        assert_eq!(release("sles", "15-SP6"), "6");
        assert_eq!(release("amzn", "2023"), "NA");
    }
}
