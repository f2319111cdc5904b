//! Hardware facts: processors, memory, mounts and uptime.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Map, Value as Json, json};

use super::text;
use crate::module_utils::mounts::{self, Usage};
use crate::module_utils::warnings;

/// `timeout` is the time for the answer of a mount.
pub(super) fn gather(facts: &mut Map<String, Json>, timeout: Duration) {
    let mut add = |name: &str, value: Json| facts.insert(name.to_owned(), value);
    let cpuinfo = text("/proc/cpuinfo");
    let values = |key: &str| -> Vec<&str> {
        let named = cpuinfo.lines().filter_map(|line| line.split_once(':'));
        named.filter(|(name, _)| name.trim() == key).map(|(_, value)| value.trim()).collect()
    };
    let processors = values("processor").len().max(1);
    let sockets = values("physical id").into_iter().collect::<BTreeSet<_>>().len().max(1);
    let cores = values("cpu cores").first().and_then(|n| n.parse().ok()).unwrap_or(1usize);
    let models: Vec<_> = values("model name");
    let mut described = Vec::new();
    for index in 0..processors {
        described.push(index.to_string());
        described.extend(values("vendor_id").get(index).map(|s| (*s).to_owned()));
        described.extend(models.get(index).map(|s| (*s).to_owned()));
    }
    add("processor", json!(described));
    add("processor_count", json!(sockets));
    add("processor_cores", json!(cores));
    add("processor_threads_per_core", json!((processors / (sockets * cores)).max(1)));
    add("processor_vcpus", json!(processors));
    add("processor_nproc", json!(processors));
    let flags = values("flags").last().map(|flags| flags.split_whitespace().collect::<Vec<_>>());
    if let Some(flags) = flags {
        add("flags", json!(flags));
    }
    let meminfo = text("/proc/meminfo");
    let mb = |key: &str| -> u64 {
        let line = meminfo.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(':'));
        let number = line.and_then(|rest| rest.split_whitespace().next()?.parse::<u64>().ok());
        number.unwrap_or(0) / 1024
    };
    let (total, free) = (mb("MemTotal"), mb("MemFree"));
    let nocache = free + mb("Cached") + mb("Buffers");
    add("memtotal_mb", json!(total));
    add("memfree_mb", json!(free));
    add("swaptotal_mb", json!(mb("SwapTotal")));
    add("swapfree_mb", json!(mb("SwapFree")));
    add(
        "memory_mb",
        json!({
            "real": {"total": total, "used": total.saturating_sub(free), "free": free},
            "nocache": {"free": nocache, "used": total.saturating_sub(nocache)},
            "swap": {
                "total": mb("SwapTotal"), "free": mb("SwapFree"), "cached": mb("SwapCached"),
                "used": mb("SwapTotal").saturating_sub(mb("SwapFree")),
            },
        }),
    );
    let uptime = text("/proc/uptime");
    let seconds = uptime.split(['.', ' ']).next().and_then(|s| s.parse::<u64>().ok());
    add("uptime_seconds", json!(seconds.unwrap_or(0)));
    add("mounts", describe_mounts(&text("/proc/self/mounts"), timeout));
}

/// Returns the mounts of block devices and of servers, with their sizes.
fn describe_mounts(table: &str, timeout: Duration) -> Json {
    let (paths, mut entries): (Vec<_>, Vec<_>) = table.lines().filter_map(entry).unzip();

    for ((path, entry), usage) in paths.iter().zip(&mut entries).zip(mounts::usage(&paths, timeout))
    {
        add_usage(entry, path, &usage);
    }
    entries.into()
}

fn entry(line: &str) -> Option<(PathBuf, Json)> {
    let fields: Vec<_> = line.split(' ').collect();
    let [device, mount, fstype, options, dump, passno, ..] = fields.as_slice() else {
        return None;
    };
    if !device.starts_with('/') && !device.contains(":/") {
        return None;
    }

    let mount = mount.replace("\\040", " ");
    let entry = json!({
        "device": device, "mount": mount, "fstype": fstype, "options": options,
        "uuid": device_uuid(device).unwrap_or_else(|| "N/A".to_owned()),
        "dump": dump.parse::<u8>().unwrap_or(0), "passno": passno.parse::<u8>().unwrap_or(0),
    });
    Some((mount.into(), entry))
}

fn add_usage(entry: &mut Json, mount: &Path, usage: &Usage) {
    if let Usage::Hanging = usage {
        warnings::add(format!("Timeout exceeded when getting mount info for {}", mount.display()));
        entry["note"] = json!("Could not get extra information due to timeout");
    } else if let Usage::Known(stat) = usage {
        entry["size_total"] = json!(stat.f_blocks * stat.f_frsize);
        entry["size_available"] = json!(stat.f_bavail * stat.f_frsize);
        entry["block_size"] = json!(stat.f_bsize);
        entry["block_total"] = json!(stat.f_blocks);
        entry["block_available"] = json!(stat.f_bavail);
        entry["block_used"] = json!(stat.f_blocks.saturating_sub(stat.f_bavail));
        entry["inode_used"] = json!(stat.f_files.saturating_sub(stat.f_favail));
        entry["inode_total"] = json!(stat.f_files);
        entry["inode_available"] = json!(stat.f_favail);
    }
}

/// Returns the UUID of a device from udev's links.
fn device_uuid(device: &str) -> Option<String> {
    let device = std::fs::canonicalize(device).ok()?;
    let links = std::fs::read_dir("/dev/disk/by-uuid").ok()?.flatten();
    links
        .filter(|link| std::fs::canonicalize(link.path()).is_ok_and(|target| target == device))
        .map(|link| link.file_name().to_string_lossy().into_owned())
        .next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mounts_of_containers_are_left_out() {
        let table = "/dev/vda / ext4 rw 0 1\noverlay /run/pod/rootfs overlay rw 0 0\n";
        let found = describe_mounts(table, mounts::TIMEOUT);
        assert_eq!(found.as_array().map(Vec::len), Some(1), "{found}");
    }
}
