//! Resolves host names.

use std::net::IpAddr;

use super::Context;
use super::process::Process;

/// Returns the addresses of a host. Uses `getent`, because a static program cannot use the host's
/// resolver.
pub fn addresses(host: &str, context: &Context) -> Vec<IpAddr> {
    if let Ok(ip) = host.trim_matches(['[', ']']).parse() {
        return vec![ip];
    }
    let Ok(output) = Process::new("getent").args(["ahosts", host]).in_context(context).run() else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for ip in output.stdout.lines().filter_map(|line| line.split_whitespace().next()?.parse().ok())
    {
        if !found.contains(&ip) {
            found.push(ip);
        }
    }
    found
}

/// Returns the names of an address, the canonical one first.
pub fn names(address: IpAddr, context: &Context) -> Vec<String> {
    let lookup = Process::new("getent").arg("hosts").arg(address.to_string());
    let output = lookup.in_context(context).run().unwrap_or_default();
    let line = output.stdout.lines().next().unwrap_or_default();
    line.split_whitespace().skip(1).map(str::to_owned).collect()
}
