//! Names under which the host uses storage in the network: for Fibre Channel, iSCSI and NVMe.

use serde_json::{Map, Value as Json, json};

use super::text;
use crate::module_utils::glob;

pub(super) fn fibre_channel(facts: &mut Map<String, Json>) {
    let files = glob::files_matching("/sys/class/fc_host/*/port_name".as_ref());
    let names =
        files.iter().map(|file| text(&file.to_string_lossy()).trim_start_matches("0x").to_owned());
    facts.insert("fibre_channel_wwn".to_owned(), names.collect());
}

pub(super) fn iscsi(facts: &mut Map<String, Json>) {
    let file = text("/etc/iscsi/initiatorname.iscsi");
    let name = file.lines().find_map(|line| line.strip_prefix("InitiatorName="));
    facts.insert("iscsi_iqn".to_owned(), json!(name.unwrap_or_default()));
}

pub(super) fn nvme(facts: &mut Map<String, Json>) {
    let file = text("/etc/nvme/hostnqn");
    let name = file.lines().find(|line| line.starts_with("nqn."));
    facts.insert("hostnqn".to_owned(), json!(name.unwrap_or_default()));
}
