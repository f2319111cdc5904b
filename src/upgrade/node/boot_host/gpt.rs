//! Swap partitions that systemd finds by itself on the disk of the root file system, if fstab has no swap:
//! systemd-gpt-auto-generator(8). udev's database describes the partitions.

use super::fstab::FSTAB;
use super::swap::{MASK, Origin};
use super::{Host, code, read};
use crate::mount_table::{self, Mount};

const DEVICES: &str = "/run/udev/data";
const SWAP_TYPE: &str = "0657fd6d-a4ab-43c4-84e5-0933c84b4f4f";
/// The attribute of a partition that is not used automatically.
const NO_AUTO: u64 = 1 << 63;
const SWITCHED_OFF: [&str; 5] = [
    "systemd.gpt_auto=0",
    "systemd.gpt_auto=no",
    "systemd.gpt_auto=false",
    "systemd.swap=0",
    "systemd.swap=no",
];

pub(super) fn find(host: &Host) -> Vec<Origin> {
    let has_entry =
        code(&host.read(FSTAB)).any(|line| line.split_whitespace().nth(2) == Some("swap"));
    let is_replaced = host.has("/etc/systemd/system-generators/systemd-gpt-auto-generator");
    if has_entry || is_replaced || host.is_container() || host.has_argument(&SWITCHED_OFF) {
        return Vec::new();
    }

    // Unknown below LVM, LUKS or Btrfs.
    let table = host.read(mount_table::PATH);
    let root = table.lines().filter_map(Mount::parse).rfind(|mount| mount.target == "/");
    let root =
        root.map(|mount| host.read(&format!("{DEVICES}/b{}", mount.device))).unwrap_or_default();
    let root_disk = property(&root, "ID_PART_ENTRY_DISK");

    let devices = host.files(&format!("{DEVICES}/b*")).into_iter().map(|file| read(&file));
    let origins = devices.filter(|device| is_automatic_swap(device)).filter_map(|device| {
        let disk = property(&device, "ID_PART_ENTRY_DISK")?;
        let uuid = property(&device, "ID_PART_ENTRY_UUID").unwrap_or_default();
        root_disk.is_none_or(|root_disk| root_disk == disk).then(|| Origin {
            name: format!("the swap partition PARTUUID={uuid}, which systemd finds without fstab,"),
            is_certain: root_disk.is_some(),
            command: MASK.to_owned(),
        })
    });
    origins.collect()
}

fn is_automatic_swap(device: &str) -> bool {
    let flags =
        property(device, "ID_PART_ENTRY_FLAGS").unwrap_or_default().trim_start_matches("0x");
    property(device, "ID_PART_ENTRY_TYPE") == Some(SWAP_TYPE)
        && property(device, "ID_FS_TYPE") == Some("swap")
        && u64::from_str_radix(flags, 16).unwrap_or(0) & NO_AUTO == 0
}

fn property<'a>(device: &'a str, name: &str) -> Option<&'a str> {
    device.lines().find_map(|line| line.strip_prefix("E:")?.strip_prefix(name)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use super::super::{found, swap};
    use super::*;

    /// Returns the certainty of each obstacle on a host whose swap partition has these further properties.
    fn certainty(properties: &str, more: &[(&str, &str)]) -> Vec<bool> {
        let partition =
            format!("E:ID_PART_ENTRY_TYPE={SWAP_TYPE}\nE:ID_FS_TYPE=swap\n{properties}");
        let files = [
            ("/proc/self/mountinfo", "1 0 8:2 / / rw - ext4 /dev/sda2 rw"),
            ("/run/udev/data/b8:2", "E:ID_PART_ENTRY_DISK=8:0"),
            ("/run/udev/data/b8:3", &partition),
            (FSTAB, "# UUID=1a none swap sw 0 0"),
        ];
        found(&[&files, more].concat(), swap::check)
            .into_iter()
            .map(|(is_certain, _)| is_certain)
            .collect()
    }

    #[test]
    fn partition_on_the_root_disk_is_used_without_an_entry() {
        let on_root_disk = "E:ID_PART_ENTRY_DISK=8:0";
        let no_auto = format!("{on_root_disk}\nE:ID_PART_ENTRY_FLAGS=0x8000000000000000");

        assert_eq!(certainty(on_root_disk, &[]), [true]);
        assert_eq!(certainty(on_root_disk, &[("/run/udev/data/b8:2", "E:DM_NAME=root")]), [false]);
        assert!(certainty("E:ID_PART_ENTRY_DISK=8:16", &[]).is_empty());
        assert!(certainty(&no_auto, &[]).is_empty());
        assert!(certainty(on_root_disk, &[(FSTAB, "UUID=1a none swap noauto")]).is_empty());
        assert!(certainty(on_root_disk, &[("/proc/cmdline", "ro systemd.gpt_auto=0")]).is_empty());
    }
}
