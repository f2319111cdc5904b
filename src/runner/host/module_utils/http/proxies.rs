//! The proxy that the environment has for a URL.

use std::net::IpAddr;

use ipnet::IpNet;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::url;

/// Returns the proxy for a URL, unless `no_proxy` lists its host. `variable` returns values that are not empty.
pub fn from_environment(to: &str, variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let is_direct = is_excepted(to, &exceptions(&variable).unwrap_or_default());
    for_scheme(to, variable).filter(|_| !is_direct)
}

/// Returns `https_proxy` or `http_proxy`, according to the scheme of a URL.
pub fn for_scheme(to: &str, variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    let name = format!("{}_proxy", to.split(':').next().unwrap_or_default());
    variable(&name).or_else(|| variable(&name.to_uppercase()))
}

pub fn exceptions(variable: impl Fn(&str) -> Option<String>) -> Option<String> {
    variable("no_proxy").or_else(|| variable("NO_PROXY"))
}

/// Returns true if the host of a URL is among the entries of `no_proxy`: host names, domains, networks, or `*`.
pub fn is_excepted(to: &str, exceptions: &str) -> bool {
    let host = url::host(to).trim_matches(['[', ']']);
    exceptions.split(',').map(str::trim).any(|entry| {
        if let (Ok(network), Ok(address)) = (entry.parse::<IpNet>(), host.parse::<IpAddr>()) {
            return network.contains(&address);
        }
        let name = entry.split(':').next().unwrap_or_default().trim_start_matches('.');
        let is_in_domain = host.strip_suffix(name).is_some_and(|front| front.ends_with('.'));
        entry == "*" || entry == host || !name.is_empty() && (host == name || is_in_domain)
    })
}

/// Returns the complete URL of a proxy, with `USER:PASSWORD` in place of its own login.
pub fn with_login(proxy: &str, login: Option<&str>) -> String {
    let (scheme, rest) = proxy.split_once("://").unwrap_or(("http", proxy));
    let Some((user, password)) = login.and_then(|login| login.split_once(':')) else {
        return format!("{scheme}://{rest}");
    };
    let [user, password] = [user, password].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
    format!("{scheme}://{user}:{password}@{}", rest.rsplit('@').next().unwrap_or(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exceptions_are_hosts_domains_and_networks() {
        for entry in ["*", "api.example", ".example", "example", "a, api.example:6443"] {
            assert!(is_excepted("https://api.example:6443/x", entry), "{entry}");
        }
        for entry in ["", "ample", "10.0.0.0/8"] {
            assert!(!is_excepted("https://api.example", entry), "{entry}");
        }
        assert!(is_excepted("https://10.1.2.3:6443", "localhost,10.0.0.0/8"));
        assert!(is_excepted("https://[fd00::1]:6443", "fd00::/8"));
        assert!(!is_excepted("https://11.1.2.3", "10.0.0.0/8"));
    }

    #[test]
    fn login_is_encoded_and_replaces_that_of_the_url() {
        assert_eq!(with_login("proxy:3128", None), "http://proxy:3128");
        assert_eq!(with_login("http://a:b@proxy", Some("ann:p@ss")), "http://ann:p%40ss@proxy");
    }
}
