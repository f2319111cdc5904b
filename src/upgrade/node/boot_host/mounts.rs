//! File systems with a node's data that a boot would not mount, and entries of fstab that would stop it.

use std::path::{Path, PathBuf};

use super::fstab::{self, Entry, FSTAB};
use super::{Host, Obstacle, Subject, code, read};
use crate::mount_table::{self, Mount};

/// Mount points that the initramfs or systemd finds without an entry.
const DISCOVERED: [&str; 4] = ["/", "/var", "/etc", "/usr"];

/// Part of the paths at which the kubelet mounts local volumes.
const LOCAL_VOLUMES: &str = "/volumes/kubernetes.io~local-volume/";

/// `data` has the directories that the node needs.
pub(super) fn check(host: &Host, data: &[PathBuf]) -> Vec<Obstacle> {
    if host.is_container() {
        return Vec::new();
    }
    let table = host.read(mount_table::PATH);
    let mounts: Vec<_> = table.lines().filter_map(Mount::parse).collect();
    let entries = fstab::entries(host);

    let is_mounted = |entry: &Entry| {
        mounts.iter().any(|mount| mount.target.trim_end_matches('/') == entry.target)
    };
    let missing = entries
        .iter()
        .filter(|entry| !is_mounted(entry))
        .filter_map(|entry| missing_device(host, entry));
    let is_volume = |mount: &Mount| mount.target.contains(LOCAL_VOLUMES);
    let has_volume = |disk: &Mount| {
        disk.root == "/"
            && !is_volume(disk)
            && mounts.iter().any(|mount| is_volume(mount) && mount.device == disk.device)
    };
    let has_data = |mount: &&Mount| {
        data.iter().any(|directory| directory.starts_with(mount.target)) || has_volume(mount)
    };
    let unlisted = mounts.iter().filter(has_data).filter(|mount| !returns(host, &entries, mount));
    missing.chain(unlisted.map(|mount| mount.obstacle(host))).collect()
}

fn missing_device(host: &Host, entry: &Entry) -> Option<Obstacle> {
    let Entry { source, target, is_swap, is_optional } = entry;
    let device = entry.path().filter(|path| path.starts_with("/dev/"))?;

    (!is_swap && !is_optional && !host.has(&device)).then(|| Obstacle {
        subject: Subject::Mount,
        is_certain: true,
        evidence: format!("{FSTAB} mounts {source} on {target}, but the device does not exist: the boot would stop"),
        command: format!("sed -i.bak -E '\\|^[^#]\\S*\\s+{target}/?\\s|s/^/#/' {FSTAB}"),
    })
}

/// Returns whether a boot mounts it again.
fn returns(host: &Host, entries: &[Entry], mount: &Mount) -> bool {
    // The kubelet mounts its directory on itself.
    let is_on_itself = mount.root != "/" && mount.target.ends_with(mount.root);
    let is_of_unit = |unit: &Path| {
        code(&read(unit)).any(|line| line.strip_prefix("Where=") == Some(mount.target))
    };

    DISCOVERED.contains(&mount.target)
        || is_on_itself
        || mount.kind == "zfs"
        || entries.iter().any(|entry| entry.target == mount.target)
        || host.files("/etc/systemd/system/*/*.mount").iter().any(|unit| is_of_unit(unit))
}

impl Mount<'_> {
    fn obstacle(&self, host: &Host) -> Obstacle {
        let Self { root, target, kind, source, .. } = self;
        let entry = match *root {
            "/" if source.starts_with("/dev/") => {
                format!("UUID=$(findmnt -no UUID {target}) {target} {kind} defaults")
            }
            "/" => format!("{source} {target} {kind} defaults"),
            _ => format!("$(findmnt -nfo TARGET --source {source}){root} {target} none bind"),
        };
        Obstacle {
            subject: Subject::Mount,
            is_certain: !host.has_script_with(target),
            evidence: format!(
                "{source} is mounted on {target}, but neither {FSTAB} nor a unit mounts it at boot"
            ),
            command: format!("echo \"{entry} 0 0\" >> {FSTAB}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::found;
    use super::*;

    const TABLE: &str = "1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:17 / /var/lib/etcd rw shared:2 - xfs /dev/sdb1 rw
3 1 8:1 /var/lib/kubelet /var/lib/kubelet rw - ext4 /dev/sda1 rw
4 1 8:33 / /mnt rw - ext4 /dev/sdc1 rw";

    fn with(files: &[(&str, &str)]) -> Vec<(bool, String)> {
        let data = ["/var/lib/etcd", "/var/lib/kubelet"].map(PathBuf::from);
        found(&[&[("/proc/self/mountinfo", TABLE)], files].concat(), |host| check(host, &data))
    }

    #[test]
    fn disk_of_etcd_needs_an_entry_or_a_unit() {
        let unit = "/etc/systemd/system/local-fs.target.wants/var-lib-etcd.mount";

        let evidence = "/dev/sdb1 is mounted on /var/lib/etcd, but neither /etc/fstab nor a unit mounts it at boot";
        assert_eq!(with(&[]), [(true, evidence.to_owned())]);
        assert!(!with(&[("/etc/rc.local", "mount /dev/sdb1 /var/lib/etcd")])[0].0);
        assert_eq!(with(&[(FSTAB, "UUID=1 / ext4\nLABEL=etcd /var/lib/etcd/ xfs defaults")]), []);
        assert_eq!(with(&[(unit, "[Mount]\nWhere=/var/lib/etcd")]), []);
    }

    #[test]
    fn disk_below_a_local_volume_needs_an_entry() {
        let table = format!(
            "{TABLE}\n5 1 8:33 /db /var/lib/kubelet/pods/1{LOCAL_VOLUMES}db rw - ext4 /dev/sdc1 rw"
        );

        let found =
            with(&[("/proc/self/mountinfo", &table), (FSTAB, "/dev/sdb1 /var/lib/etcd xfs")]);

        assert!(
            found.len() == 1 && found[0].1.starts_with("/dev/sdc1 is mounted on /mnt"),
            "{found:?}"
        );
    }

    #[test]
    fn missing_device_stops_the_boot_without_nofail() {
        let count = |options: &str| {
            with(&[(
                FSTAB,
                &format!("/dev/sdb1 /var/lib/etcd xfs\nUUID=gone /data ext4 {options}"),
            )])
            .len()
        };

        assert_eq!(["defaults", "nofail", "noauto"].map(count), [1, 0, 0]);
    }
}
