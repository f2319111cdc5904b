//! The facts `default_ipv4` and `default_ipv6`: the way that packets to the internet would take.

use serde_json::{Map, Value as Json, json};

/// The addresses whose routes Ansible looks up in the kernel's tables. Nothing is sent to them.
pub(super) const PUBLIC_IPV4: &str = "8.8.8.8";
pub(super) const PUBLIC_IPV6: &str = "2404:6800:400a:800::1012";

/// Describes a result of `ip -j route get` with the interface that has its source address.
pub(super) fn describe(routes: &Json, interfaces: &Map<String, Json>) -> Json {
    let mut fact = Map::new();
    for (name, key) in [("gateway", "gateway"), ("interface", "dev"), ("address", "prefsrc")] {
        if let Some(value) = routes[0].get(key) {
            fact.insert(name.to_owned(), value.clone());
        }
    }
    let source = &routes[0]["prefsrc"];
    // An alias comes after its device, which also lists a secondary address.
    let found = interfaces.iter().rev().find_map(|(name, interface)| {
        let lists = ["ipv4_secondaries", "ipv6"].map(|key| interface[key].as_array());
        let mut addresses = lists.into_iter().flatten().flatten().chain(interface.get("ipv4"));
        Some((name, addresses.find(|address| address["address"] == *source)?.as_object()?))
    });
    if let Some((name, address)) = found {
        fact.extend(address.clone());
        let device = interfaces.get(name.split(':').next().unwrap_or(name));
        for key in ["macaddress", "mtu", "type"] {
            fact.insert(key.to_owned(), json!(device.map(|device| &device[key])));
        }
        if address.contains_key("netmask") {
            fact.insert("alias".to_owned(), json!(name));
        }
    }
    Json::Object(fact)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_is_the_source_of_the_route() {
        let address =
            |text: &str, prefix: &str| json!({"address": text, "netmask": "", "prefix": prefix});
        let interface = json!({
            "mtu": 1500, "ipv4": address("198.51.100.1", "24"), "ipv4_secondaries": [address("192.0.2.10", "25")],
        });
        let interfaces = Map::from_iter([("eth0".to_owned(), interface)]);
        let fact = describe(&json!([{"dev": "eth0", "prefsrc": "192.0.2.10"}]), &interfaces);
        assert_eq!(
            [&fact["address"], &fact["prefix"], &fact["alias"]],
            ["192.0.2.10", "25", "eth0"]
        );
        assert_eq!(describe(&json!([]), &interfaces), json!({}));
    }
}
