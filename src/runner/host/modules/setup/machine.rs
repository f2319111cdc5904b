//! Facts about the machine: firmware and disks.

use serde_json::{Map, Value as Json, json};

use super::{devices, text};

/// Facts and their files in `/sys/class/dmi/id`.
const FIRMWARE: [(&str, &str); 18] = [
    ("bios_date", "bios_date"),
    ("bios_vendor", "bios_vendor"),
    ("bios_version", "bios_version"),
    ("board_asset_tag", "board_asset_tag"),
    ("board_name", "board_name"),
    ("board_serial", "board_serial"),
    ("board_vendor", "board_vendor"),
    ("board_version", "board_version"),
    ("chassis_asset_tag", "chassis_asset_tag"),
    ("chassis_serial", "chassis_serial"),
    ("chassis_vendor", "chassis_vendor"),
    ("chassis_version", "chassis_version"),
    ("form_factor", "chassis_type"),
    ("product_name", "product_name"),
    ("product_serial", "product_serial"),
    ("product_uuid", "product_uuid"),
    ("product_version", "product_version"),
    ("system_vendor", "sys_vendor"),
];

pub(super) fn gather(facts: &mut Map<String, Json>) {
    for (fact, file) in FIRMWARE {
        let value = text(&format!("/sys/class/dmi/id/{file}"));
        let value = if value.trim().is_empty() { "NA".to_owned() } else { value };
        facts.insert(fact.to_owned(), json!(value));
    }
    devices::gather(facts);
}
