//! The host's fully qualified name, as Python's `getfqdn` finds it.

use std::net::IpAddr;

use serde_json::{Map, Value as Json, json};

use super::text;
use crate::module_utils::{Context, resolve};

pub(super) fn gather(facts: &mut Map<String, Json>, context: &Context) {
    let (fqdn, domain) = with_domain(context);
    facts.extend([("domain".to_owned(), json!(domain)), ("fqdn".to_owned(), json!(fqdn))]);
}

/// Returns the name, and its part after the first dot.
pub(crate) fn with_domain(context: &Context) -> (String, String) {
    let node = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let fqdn = fqdn(&node, &text("/etc/hosts"), context);
    let domain = fqdn.split_once('.').map_or("", |(_, domain)| domain).to_owned();
    (fqdn, domain)
}

/// Returns the first name with a dot among those of the host's address, or else the first one.
/// `hosts` answers where the resolver cannot be asked.
fn fqdn(node: &str, hosts: &str, context: &Context) -> String {
    let entries: Vec<_> = hosts.lines().filter_map(entry).collect();
    let is_node = |name: &&str| name.eq_ignore_ascii_case(node);
    let listed = || entries.iter().find(|(_, names)| names.iter().any(is_node)).map(|(ip, _)| *ip);
    let Some(address) = resolve::addresses(node, context).first().copied().or_else(listed) else {
        return node.to_owned();
    };
    let resolved = resolve::names(address, context);
    let mut names: Vec<&str> = resolved.iter().map(String::as_str).collect();
    if names.is_empty() {
        names.extend(entries.iter().filter(|(ip, _)| *ip == address).take(1).flat_map(|it| &it.1));
    }
    let name = names.iter().find(|name| name.contains('.')).or(names.first());
    name.copied().unwrap_or(node).to_owned()
}

/// Parses a line of `/etc/hosts`.
fn entry(line: &str) -> Option<(IpAddr, Vec<&str>)> {
    let mut words = line.split('#').next()?.split_whitespace();
    Some((words.next()?.parse().ok()?, words.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    #[test]
    fn resolver_names_the_address_of_the_host() {
        let script = "case $* in 'ahosts n1') echo 192.0.2.1 STREAM n1;; \
                      'hosts 192.0.2.1') echo 192.0.2.1 short cp1.example.com;; esac";
        let host = FakeHost::new().program("getent", script);
        assert_eq!(fqdn("n1", "", &host.context), "cp1.example.com");
        assert_eq!(fqdn("unknown", "", &host.context), "unknown");
    }

    #[test]
    fn hosts_file_answers_when_resolver_does_not() {
        let host = FakeHost::new().program("getent", "exit 2");
        let name = |hosts| fqdn("n1", hosts, &host.context);
        assert_eq!(name("127.0.1.1 cp1.example.com n1 # a.b"), "cp1.example.com");
        assert_eq!(name("127.0.1.1 other\n127.0.1.1 n1.example.com n1"), "other");
    }
}
