//! The distribution's description of itself, in `/etc/os-release`.

use std::collections::BTreeMap;

/// Returns the values by their keys, such as `ID` and `VERSION_ID`. Empty if the host has no such file.
pub fn os_release() -> BTreeMap<String, String> {
    parse(&std::fs::read_to_string("/etc/os-release").unwrap_or_default())
}

/// Returns the distribution, and those that it is derived from.
pub fn distributions(release: &BTreeMap<String, String>) -> Vec<String> {
    let values = ["ID", "ID_LIKE"].into_iter().filter_map(|key| release.get(key));
    values.flat_map(|value| value.split_whitespace()).map(str::to_owned).collect()
}

fn parse(text: &str) -> BTreeMap<String, String> {
    let lines = text.lines().filter_map(|line| line.split_once('='));
    lines.map(|(key, value)| (key.to_owned(), value.trim_matches(['"', '\'']).to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distributions_include_those_derived_from() {
        let ubuntu = "NAME=\"Ubuntu\"\nVERSION_ID=\"24.04\"\nID=ubuntu\nID_LIKE=debian\n";
        assert_eq!(distributions(&parse(ubuntu)), ["ubuntu", "debian"]);
        let rocky = "ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\n";
        assert_eq!(distributions(&parse(rocky)), ["rocky", "rhel", "centos", "fedora"]);
    }
}
