//! Facts about block devices.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json, json};

use super::text;
use crate::module_utils::{Context, commands};

const BLOCK: &str = "/sys/block";

/// Names for each device.
type Names = BTreeMap<String, BTreeSet<String>>;

pub(super) fn gather(facts: &mut Map<String, Json>) {
    let links = BTreeMap::from([
        ("ids", links("/dev/disk/by-id")),
        ("uuids", links("/dev/disk/by-uuid")),
        ("labels", links("/dev/disk/by-label")),
        ("masters", masters()),
    ]);
    let controllers =
        commands::run(&Context::default(), "lspci", ["-D"]).unwrap_or_default().stdout;

    let device = |name: String| {
        let device = Device { path: Path::new(BLOCK).join(&name), name: &name, links: &links };
        (name.clone(), device.disk(&controllers))
    };
    facts.insert("devices".to_owned(), entries(Path::new(BLOCK)).map(device).collect());
    facts.insert("device_links".to_owned(), json!(links));
}

fn entries(directory: &Path) -> impl Iterator<Item = String> + use<> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.file_name().to_string_lossy().into_owned())
}

/// Returns the links in a directory by the device that they point to.
fn links(directory: &str) -> Names {
    let mut links = Names::new();
    for name in entries(Path::new(directory)) {
        let target = fs::read_link(Path::new(directory).join(&name)).ok();
        if let Some(device) = target.as_deref().and_then(Path::file_name) {
            links.entry(device.to_string_lossy().into_owned()).or_default().insert(name);
        }
    }
    links
}

/// Returns the devices that are built on others, such as logical volumes, by the device below.
fn masters() -> Names {
    let mut masters = Names::new();
    for master in entries(Path::new(BLOCK)) {
        for below in entries(&Path::new(BLOCK).join(&master).join("slaves")) {
            masters.entry(below).or_default().insert(master.clone());
        }
    }
    masters
}

/// A disk or a partition.
struct Device<'a> {
    path: PathBuf,
    name: &'a str,
    /// The names of all devices, by their kind.
    links: &'a BTreeMap<&'static str, Names>,
}

impl Device<'_> {
    fn read(&self, file: &str) -> Option<String> {
        Some(text(&self.path.join(file).to_string_lossy())).filter(|text| !text.is_empty())
    }

    fn names(&self, kind: &str) -> BTreeSet<String> {
        self.links.get(kind).and_then(|all| all.get(self.name)).cloned().unwrap_or_default()
    }

    /// Returns the facts that disks and partitions have in common.
    fn common(&self) -> Json {
        let sector =
            self.read("queue/logical_block_size").or_else(|| self.read("queue/hw_sector_size"));
        let sector_bytes = sector.as_ref().and_then(|size| size.parse().ok()).unwrap_or(512_u64);
        // The kernel counts in units of 512 bytes.
        let bytes = self.read("size").and_then(|size| size.parse::<u64>().ok()).unwrap_or(0) * 512;

        let mapped = entries(&self.path.join("holders")).filter(|name| name.starts_with("dm-"));
        let holders: Vec<_> = mapped
            .map(|name| self.read(&format!("holders/{name}/dm/name")).unwrap_or(name))
            .collect();
        let links: BTreeMap<_, _> =
            self.links.keys().map(|kind| (kind, self.names(kind))).collect();
        json!({
            "holders": holders,
            "links": links,
            "sectors": bytes.checked_div(sector_bytes),
            "sectorsize": sector.map_or(json!(512), Json::from),
            "size": human(bytes),
        })
    }

    fn partition(&self) -> Json {
        let mut facts = self.common();
        facts["start"] = json!(self.read("start"));
        facts["uuid"] = json!(self.names("uuids").first());
        facts
    }

    /// `controllers` is the output of lspci.
    fn disk(&self, controllers: &str) -> Json {
        let mut facts = self.common();
        for key in ["model", "vendor", "sas_address", "sas_device_handle"] {
            facts[key] = json!(self.read(&format!("device/{key}")));
        }
        facts["removable"] = json!(self.read("removable"));
        facts["rotational"] = json!(self.read("queue/rotational"));
        // Ansible reports it for every device.
        facts["virtual"] = json!(1);

        let cannot_discard = self.read("queue/discard_max_hw_bytes").filter(|bytes| bytes == "0");
        facts["support_discard"] =
            json!(cannot_discard.or_else(|| self.read("queue/discard_granularity")));
        let schedulers = self.read("queue/scheduler").unwrap_or_default();
        facts["scheduler_mode"] = json!(schedulers.split(['[', ']']).nth(1).unwrap_or_default());
        facts["host"] = json!(self.controller(controllers).unwrap_or_default());
        if let Some(serial) = self.read("device/serial") {
            facts["serial"] = json!(serial);
        }
        if let Some(wwn) = self.names("ids").iter().find_map(|id| id.strip_prefix("wwn-")) {
            facts["wwn"] = json!(wwn);
        }

        let partitions =
            entries(&self.path).filter(|name| name.starts_with(self.name)).map(|name| {
                let facts = Device { path: self.path.join(&name), name: &name, links: self.links }
                    .partition();
                (name, facts)
            });
        facts["partitions"] = partitions.collect();
        facts
    }

    /// Returns the description of the nearest PCI device on the disk's path.
    fn controller<'a>(&self, controllers: &'a str) -> Option<&'a str> {
        let path = fs::read_link(&self.path).ok()?;
        path.iter().rev().find_map(|part| {
            let lines = controllers.lines().filter_map(|line| line.split_once(' '));
            lines
                .into_iter()
                .find(|(address, _)| part == *address)
                .map(|(_, description)| description)
        })
    }
}

/// Formats a size as Ansible does, such as `252.00 GB`.
fn human(bytes: u64) -> String {
    let units = [("TB", 1u64 << 40), ("GB", 1 << 30), ("MB", 1 << 20), ("KB", 1 << 10)];
    match units.iter().find(|(_, size)| bytes >= *size) {
        Some((unit, size)) => format!("{:.2} {unit}", bytes as f64 / *size as f64),
        None => format!("{bytes}.00 Bytes"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_is_formatted_like_ansible() {
        assert_eq!(human(270_582_939_648), "252.00 GB");
        assert_eq!(human(0), "0.00 Bytes");
    }

    #[test]
    fn disk_has_its_partitions_holders_and_names() {
        let directory = tempfile::tempdir().expect("a directory");
        for (file, content) in [
            ("size", "16"),
            ("queue/logical_block_size", "4096"),
            ("queue/scheduler", "none [mq-deadline]"),
            ("sda1/size", "8"),
            ("sda1/holders/dm-0/dm/name", "data"),
        ] {
            let path = directory.path().join(file);
            fs::create_dir_all(path.parent().expect("a parent")).expect("a directory");
            fs::write(path, content).expect("a file");
        }
        let names =
            |device: &str, name: &str| Names::from([(device.to_owned(), [name.to_owned()].into())]);
        let links = [("ids", names("sda", "wwn-0x5")), ("uuids", names("sda1", "f00"))].into();

        let disk =
            Device { path: directory.path().to_owned(), name: "sda", links: &links }.disk("");

        assert_eq!(
            json!([disk["sectors"], disk["scheduler_mode"], disk["wwn"]]),
            json!([2, "mq-deadline", "0x5"])
        );
        let partition = &disk["partitions"]["sda1"];
        assert_eq!(
            json!([partition["holders"], partition["uuid"], partition["size"]]),
            json!([["data"], "f00", "4.00 KB"])
        );
    }
}
