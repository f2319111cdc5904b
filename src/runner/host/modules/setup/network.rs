//! Facts about interfaces, addresses and routes, from `ip -j`.

use serde_json::{Map, Value as Json, json};

use super::{routes, text};
use crate::module_utils::process::Process;

pub(super) fn gather(facts: &mut Map<String, Json>) {
    // Run in parallel, as each takes a few milliseconds.
    let route6 = std::thread::spawn(|| ip(&["-6", "route", "get", routes::PUBLIC_IPV6]));
    let route4 = std::thread::spawn(|| ip(&["-4", "route", "get", routes::PUBLIC_IPV4]));
    let local6 = std::thread::spawn(|| ip(&["-6", "route", "show", "table", "local"]));
    let local4 = std::thread::spawn(|| ip(&["-4", "route", "show", "table", "local"]));
    let links = ip(&["addr"]);
    let mut interfaces = Map::new();
    let (mut all4, mut all6) = (Vec::new(), Vec::new());
    for link in links.as_array().into_iter().flatten() {
        let Some(name) = link.get("ifname").and_then(Json::as_str) else {
            continue;
        };
        interfaces.insert(name.to_owned(), interface(link, name));
        for address in link["addr_info"].as_array().into_iter().flatten() {
            let local = address["local"].as_str().unwrap_or_default();
            match address["family"].as_str() {
                Some("inet") if !local.starts_with("127.") => all4.push(local),
                Some("inet6") if local != "::1" => all6.push(local),
                _ => {}
            }
            add_address(&mut interfaces, name, address);
        }
    }
    let names: Vec<_> = interfaces.keys().map(|name| name.replace(':', "_")).collect();
    for (name, interface) in names.iter().zip(interfaces.values()) {
        // Ansible keeps the dot of a VLAN, which the name of a variable cannot have.
        facts.insert(name.replace('-', "_"), interface.clone());
        facts.insert(name.replace(['-', '.'], "_"), interface.clone());
    }
    facts.insert("interfaces".to_owned(), json!(names));
    facts.insert("all_ipv4_addresses".to_owned(), json!(all4));
    facts.insert("all_ipv6_addresses".to_owned(), json!(all6));
    let found = |joined: std::thread::Result<Json>| joined.unwrap_or_default();
    facts.insert("default_ipv4".to_owned(), routes::describe(&found(route4.join()), &interfaces));
    facts.insert("default_ipv6".to_owned(), routes::describe(&found(route6.join()), &interfaces));
    facts.insert(
        "locally_reachable_ips".to_owned(),
        json!({"ipv4": local(&found(local4.join())), "ipv6": local(&found(local6.join()))}),
    );
}

/// Returns the destinations of the routes that end on this host, each once.
fn local(routes: &Json) -> Vec<&str> {
    let routes = routes.as_array().into_iter().flatten();
    let local = routes.filter(|route| route.get("type").and_then(Json::as_str) == Some("local"));
    let mut found = Vec::new();
    for destination in local.filter_map(|route| route.get("dst")?.as_str()) {
        if !found.contains(&destination) {
            found.push(destination);
        }
    }
    found
}

/// Returns the JSON output of `ip`, or null if the host has no version that supports it.
fn ip(words: &[&str]) -> Json {
    let output = Process::new("ip").arg("-j").args(words).run();
    let text = output.map(|output| output.stdout).unwrap_or_default();
    serde_json::from_str(&text).unwrap_or_else(|_| json!([]))
}

fn interface(link: &Json, name: &str) -> Json {
    let mut interface = json!({
        "device": name,
        "active": link.get("operstate").and_then(Json::as_str) != Some("DOWN"),
        "mtu": link.get("mtu"),
        "macaddress": link.get("address"),
        "type": kind(name, link),
        "promisc": promiscuous(name),
    });
    let property = |file: &str| text(&format!("/sys/class/net/{name}/{file}"));
    if let Ok(speed) = property("speed").parse::<i64>() {
        interface["speed"] = json!(speed);
    }
    if interface["type"] == "bridge" {
        interface["interfaces"] = json!(members(name));
        interface["id"] = json!(property("bridge/bridge_id"));
        interface["stp"] = json!(property("bridge/stp_state") == "1");
    }
    if interface["type"] == "bonding" {
        interface["slaves"] = property("bonding/slaves").split_whitespace().collect();
        for key in ["mode", "miimon", "lacp_rate"] {
            interface[key] = json!(property(&format!("bonding/{key}")).split_whitespace().next());
        }
    }
    for (key, link) in [("pciid", "device"), ("module", "device/driver/module")] {
        let target = std::fs::read_link(format!("/sys/class/net/{name}/{link}")).ok();
        if let Some(last) = target.as_deref().and_then(std::path::Path::file_name) {
            interface[key] = json!(last.to_string_lossy());
        }
    }
    interface
}

/// Adds an address to its device, or to its alias such as `eth0:1`.
fn add_address(interfaces: &mut Map<String, Json>, device: &str, address: &Json) {
    let local = address["local"].as_str().unwrap_or_default();
    let prefix = address["prefixlen"].as_u64().unwrap_or(0);
    let label = address["label"].as_str().unwrap_or(device);
    let is_first = interfaces.get(label).is_none_or(|interface| interface.get("ipv4").is_none());
    let mut append = |name: &str, key: &str, value: Json| match &mut interfaces
        .entry(name)
        .or_insert_with(|| json!({}))[key]
    {
        Json::Array(values) => values.push(value),
        missing => *missing = json!([value]),
    };
    if address["family"] == "inet6" {
        let value =
            json!({"address": local, "prefix": prefix.to_string(), "scope": address["scope"]});
        append(device, "ipv6", value);
    } else if address["secondary"] == true {
        append(device, "ipv4_secondaries", ipv4(local, prefix, address));
        if label != device {
            append(label, "ipv4_secondaries", ipv4(local, prefix, address));
        }
    } else if is_first {
        interfaces.entry(label).or_insert_with(|| json!({}))["ipv4"] = ipv4(local, prefix, address);
    } else {
        append(label, "ipv4_secondaries", ipv4(local, prefix, address));
    }
}

fn kind(name: &str, link: &Json) -> &'static str {
    let has = |what: &str| std::path::Path::new("/sys/class/net").join(name).join(what).exists();
    if has("bridge") {
        return "bridge";
    }
    if has("bonding") {
        return "bonding";
    }
    match link.get("link_type").and_then(Json::as_str) {
        Some("loopback") => "loopback",
        Some("infiniband") => "infiniband",
        Some("ether") => "ether",
        Some("ppp") => "ppp",
        Some("none") => "tunnel",
        _ => "unknown",
    }
}

/// Returns whether the interface is in promiscuous mode (`IFF_PROMISC`).
fn promiscuous(name: &str) -> bool {
    let flags = text(&format!("/sys/class/net/{name}/flags"));
    u32::from_str_radix(flags.trim_start_matches("0x"), 16).is_ok_and(|flags| flags & 0x100 != 0)
}

/// Returns the interfaces of a bridge.
fn members(name: &str) -> Vec<String> {
    let dir = format!("/sys/class/net/{name}/brif");
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

fn ipv4(local: &str, prefix: u64, address: &Json) -> Json {
    let bits = u32::MAX.checked_shl(32 - prefix.min(32) as u32).unwrap_or(0);
    let netmask = std::net::Ipv4Addr::from(bits);
    let network = local
        .parse::<std::net::Ipv4Addr>()
        .map(|ip| std::net::Ipv4Addr::from(u32::from(ip) & bits).to_string())
        .unwrap_or_default();
    json!({
        "address": local, "broadcast": address["broadcast"].as_str().unwrap_or_default(),
        "netmask": netmask.to_string(), "network": network, "prefix": prefix.to_string(),
    })
}
