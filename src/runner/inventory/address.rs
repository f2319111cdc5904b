//! Host names with ranges and ports, such as `w[1:3].example.com:2222`.

use super::range::{self, RangeError};

/// Expands a host pattern of an inventory into host names, and returns them with their port.
pub(super) fn expand(pattern: &str) -> Result<(Vec<String>, Option<u16>), RangeError> {
    let pattern = pattern.trim();
    if pattern.is_empty() {
        return Err(RangeError::Value("the host name is empty".to_owned()));
    }
    if pattern.ends_with(':') {
        return Err(RangeError::Value(format!(
            "Invalid host pattern '{pattern}' supplied, ending in ':' is not allowed, this \
             character is reserved to provide a port."
        )));
    }
    let (name, port) = split_port(pattern);
    Ok((range::expand(name)?, port))
}

/// Splits a host name and its port. Returns `None` if there is no port.
pub fn host_and_port(text: &str) -> Option<(String, u16)> {
    let (name, port) = split_port(text.trim());
    Some((name.to_owned(), port?))
}

/// Returns `inventory_hostname_short`: the name up to its first dot. An IP address is not
/// shortened.
pub fn short_name(host: &str) -> &str {
    match host.parse::<std::net::IpAddr>() {
        Ok(_) => host,
        Err(_) => host.split('.').next().unwrap_or(host),
    }
}

/// Splits off the port of `host:22` or `[2001:db8::1]:22`. `2001:db8::1` and `w[1:3]` have none.
fn split_port(text: &str) -> (&str, Option<u16>) {
    let Some((name, digits)) = text.rsplit_once(':') else {
        return (text, None);
    };
    let port = if digits.bytes().all(|b| b.is_ascii_digit()) { digits.parse().ok() } else { None };
    let Some(port) = port else {
        return (unbracketed(text), None);
    };
    match ipv6_in_brackets(name) {
        Some(address) => (address, Some(port)),
        None if outside_brackets(name).contains(':') => (text, None),
        None => (name, Some(port)),
    }
}

fn unbracketed(text: &str) -> &str {
    ipv6_in_brackets(text).unwrap_or(text)
}

fn ipv6_in_brackets(text: &str) -> Option<&str> {
    let inner = text.strip_prefix('[')?.strip_suffix(']')?;
    inner.parse::<std::net::Ipv6Addr>().ok().map(|_| inner)
}

/// Removes the `[…]` parts of the text.
fn outside_brackets(text: &str) -> String {
    let mut depth = 0usize;
    text.chars()
        .filter(|c| match c {
            '[' => {
                depth += 1;
                false
            }
            ']' => {
                depth = depth.saturating_sub(1);
                false
            }
            _ => depth == 0,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(pattern: &str) -> (Vec<String>, Option<u16>) {
        expand(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"))
    }

    #[test]
    fn port_is_split_from_host_name() {
        assert_eq!(names("cp1:2222"), (vec!["cp1".to_owned()], Some(2222)));
        assert_eq!(names("[2001:db8::1]:22"), (vec!["2001:db8::1".to_owned()], Some(22)));
        assert_eq!(names("2001:db8::1"), (vec!["2001:db8::1".to_owned()], None));
        assert_eq!(names("w[1:2]:22"), (vec!["w1".to_owned(), "w2".to_owned()], Some(22)));
        assert_eq!(names("w[1:2]").1, None);
    }

    #[test]
    fn host_name_is_rejected_when_it_ends_in_a_colon() {
        assert!(
            expand("cp1:")
                .is_err_and(|error| error.to_string().contains("reserved to provide a port"))
        );
    }
}
