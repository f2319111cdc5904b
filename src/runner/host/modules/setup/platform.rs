//! Minimal facts: platform, distribution, user and time.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::{Map, Value as Json, json};

use super::distribution::Distribution;
use super::{dns, local, text, user};
use crate::module_utils::os_release::os_release;
use crate::module_utils::packages::{self, PackageManager};
use crate::module_utils::process::Process;
use crate::module_utils::{Context, commands};

pub(super) fn gather(facts: &mut Map<String, Json>, fact_path: &str, context: &Context) {
    let mut add = |name: &str, value: Json| facts.insert(name.to_owned(), value);
    let system = rustix::system::uname();
    let part = |part: &std::ffi::CStr| part.to_string_lossy().into_owned();
    let machine = part(system.machine());
    let node = part(system.nodename());
    add("system", json!(part(system.sysname())));
    add("kernel", json!(part(system.release())));
    add("kernel_version", json!(part(system.version())));
    add("machine", json!(machine));
    add("architecture", json!(machine));
    add("userspace_bits", json!(if machine.ends_with("64") { "64" } else { "32" }));
    add("nodename", json!(node));
    add("hostname", json!(node.split('.').next()));
    let machine_id = Some(text("/var/lib/dbus/machine-id")).filter(|id| !id.is_empty());
    add("machine_id", json!(machine_id.unwrap_or_else(|| text("/etc/machine-id"))));
    add("cmdline", cmdline(false));
    add("proc_cmdline", cmdline(true));
    add("dns", dns::parse(&text("/etc/resolv.conf")));
    add("userspace_architecture", json!(machine));
    let distribution = Distribution::new(&os_release(), &text("/etc/debian_version"));
    for (name, value) in distribution.facts() {
        add(name, value);
    }
    add("pkg_mgr", json!(package_manager(context)));
    add("service_mgr", json!(service_manager()));
    add("selinux", selinux());
    // The modules need no library of the host's Python for SELinux.
    add("selinux_python_present", json!(true));
    let (enforced, capabilities) = capabilities(context);
    add("system_capabilities_enforced", enforced);
    add("system_capabilities", capabilities);
    add(
        "apparmor",
        json!({"status": if Path::new("/sys/kernel/security/apparmor").exists() { "enabled" } else { "disabled" }}),
    );
    let mut env: BTreeMap<String, String> = std::env::vars().collect();
    env.extend(context.environment.clone());
    add("env", json!(env));
    add("date_time", date_time());
    add("local", local::gather(fact_path));
    add("lsb", lsb(&distribution.name));
    add("fips", json!(text("/proc/sys/crypto/fips_enabled") == "1"));
    add("loadavg", loadavg());
    user::gather(facts);
}

/// Programs of package managers that no module supports, with Ansible's names.
const OTHER_PACKAGE_MANAGERS: [(&str, &str); 4] =
    [("yum", "yum"), ("apk", "apk"), ("pacman", "pacman"), ("rpm-ostree", "atomic_container")];

fn package_manager(context: &Context) -> &'static str {
    let is_present = |(program, _): &&(&str, &str)| commands::find(context, program).is_some();
    let other = || OTHER_PACKAGE_MANAGERS.iter().find(is_present).map(|(_, name)| *name);
    let known = packages::of_host(context).map(PackageManager::name);
    known.or_else(other).unwrap_or("unknown")
}

/// Returns `systemd` if it is running, otherwise the name of the first process.
fn service_manager() -> String {
    if Path::new("/run/systemd/system").exists() {
        return "systemd".to_owned();
    }
    match text("/proc/1/comm").as_str() {
        "" | "init" => "service".to_owned(),
        other => other.to_owned(),
    }
}

/// Returns the kernel's parameters. A repeated one has its last value, or a list with `lists`.
fn cmdline(lists: bool) -> Json {
    let mut parameters = Map::new();
    for word in text("/proc/cmdline").split_whitespace() {
        let (key, value) = word.split_once('=').map_or((word, json!(true)), |(k, v)| (k, json!(v)));
        match parameters.get_mut(key).filter(|_| lists && value.is_string()) {
            Some(Json::Array(values)) => values.push(value),
            Some(first) => *first = json!([first.take(), value]),
            None => drop(parameters.insert(key.to_owned(), value)),
        }
    }
    parameters.into()
}

fn selinux() -> Json {
    let enforce = text("/sys/fs/selinux/enforce");
    if enforce.is_empty() {
        return json!({"status": "disabled"});
    }
    let config = text("/etc/selinux/config");
    let configured = |key: &str| {
        let mut lines = config.lines();
        lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('=').map(str::to_owned))
    };
    json!({
        "status": "enabled",
        "mode": if enforce == "1" { "enforcing" } else { "permissive" },
        "config_mode": configured("SELINUX").unwrap_or_else(|| "unknown".to_owned()),
        "type": configured("SELINUXTYPE").unwrap_or_else(|| "unknown".to_owned()),
        "policyvers": text("/sys/fs/selinux/policyvers").parse().unwrap_or(0),
    })
}

/// Returns the facts that `lsb_release` would report, from `os-release`.
fn lsb(name: &str) -> Json {
    let release = os_release();
    let get = |key: &str| release.get(key).cloned().unwrap_or_default();
    let version = get("VERSION_ID");
    json!({
        "id": name, "description": get("PRETTY_NAME"), "release": version,
        "major_release": version.split('.').next(), "codename": get("VERSION_CODENAME"),
    })
}

/// Returns whether this user's capabilities are restricted, and which it has, as `capsh` tells.
fn capabilities(context: &Context) -> (Json, Json) {
    let output = commands::find(context, "capsh")
        .and_then(|program| Process::new(program).arg("--print").run().ok())
        .filter(|output| output.rc == 0);
    let Some(output) = output else { return (json!("N/A"), json!("N/A")) };
    match output.stdout.lines().find_map(|line| line.strip_prefix("Current:")).map(str::trim) {
        None => (json!("NA"), json!([])),
        Some("=ep") => (json!("False"), json!([])),
        Some(sets) => {
            let names = sets.split('=').nth(1).unwrap_or_default();
            (json!("True"), names.split(',').map(str::trim).collect())
        }
    }
}

fn loadavg() -> Json {
    let text = text("/proc/loadavg");
    let mut values = text.split_whitespace().map(|value| value.parse::<f64>().unwrap_or(0.0));
    let mut next = || values.next().unwrap_or(0.0);
    json!({"1m": next(), "5m": next(), "15m": next()})
}

fn date_time() -> Json {
    let now = jiff::ZonedDateTime::now();
    let format = |text: &str| now.strftime(text).to_string();
    json!({
        "year": format("%Y"), "month": format("%m"), "day": format("%d"),
        "weekday": format("%A"), "weekday_number": format("%w"), "weeknumber": format("%W"),
        "hour": format("%H"), "minute": format("%M"), "second": format("%S"),
        "epoch": format("%s"), "epoch_int": format("%s"),
        "date": format("%Y-%m-%d"), "time": format("%H:%M:%S"),
        "iso8601": now.timestamp().strftime("%Y-%m-%dT%H:%M:%SZ").to_string(),
        "iso8601_micro": now.timestamp().strftime("%Y-%m-%dT%H:%M:%S.%6fZ").to_string(),
        "iso8601_basic": format("%Y%m%dT%H%M%S%6f"),
        "iso8601_basic_short": format("%Y%m%dT%H%M%S"),
        "tz": format("%Z"), "tz_dst": format("%Z"), "tz_offset": format("%z"),
    })
}
