//! The file systems that an upgrade writes to, and their free space.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use super::finding::{Finding, Id};
use super::input::World;
use kup_node::layout::KUBEADM_BACKUPS;
use kup_node::layout::MANIFESTS;
use kup_node::precheck_host::{Disk, Facts};

const VAR: &str = "/var";
/// Space for packages and the images of the target version.
const PACKAGES: u64 = 1 << 30;

pub(super) fn check(world: &World) -> Vec<Finding> {
    let mut found = Vec::new();
    for (host, facts) in world.facts() {
        found.extend(check_space(host, facts));
        found.extend(separate_tmp(host, facts));
        found.extend(read_only(host, facts));
    }
    found.extend(unwritable_backup(world));
    found.extend(controller(world));
    found
}

fn read_only(host: &str, facts: &Facts) -> Option<Finding> {
    facts.read_only.first()?;
    let evidence = format!(
        "the upgrade has to write {}, on a read-only file system",
        facts.read_only.join(", ")
    );
    Some(Finding::error(Id::PathReadOnly, host, evidence).fix(
        "mount it for writing; programs in a system image or extension have to move to a directory such as /opt/bin",
    ))
}

fn unwritable_backup(world: &World) -> Option<Finding> {
    let path = Path::new(&world.plan.backup_here.as_ref()?.path);
    let existing = path.ancestors().find(|path| path.exists())?;
    let error = rustix::fs::access(existing, rustix::fs::Access::WRITE_OK).err()?;

    let evidence =
        format!("cannot write the backup below {}: {}", existing.display(), io::Error::from(error));
    let finding =
        Finding::error(Id::PathReadOnly, format!("localhost:{}", path.display()), evidence);
    Some(finding.fix("set backup_root to another directory"))
}

/// Checks the space on this machine, which stores a copy of the snapshot.
fn controller(world: &World) -> Option<Finding> {
    let disk = world.plan.backup_here.as_ref()?;
    let databases = world.facts().filter_map(|(_, facts)| facts.etcd.as_ref());
    let largest = databases.flat_map(|etcd| &etcd.members).map(|member| member.database).max()?;
    (disk.free < largest).then(|| {
        let evidence = format!(
            "{} MB are free on this machine, but the etcd snapshot needs {} MB",
            disk.free >> 20,
            largest.div_ceil(1 << 20)
        );
        Finding::error(Id::DiskSpace, format!("localhost:{}", disk.path), evidence)
            .fix("free up space, or set backup_root to another directory")
    })
}

/// Returns the space needed at a path and its purpose: kubeadm copies etcd's data directory, a
/// snapshot needs twice the size of the database, and etcd itself needs room to grow.
fn required_space(disk: &Disk, etcd: &Disk, database: u64) -> (u64, &'static str) {
    match disk.path.as_str() {
        MANIFESTS => (0, ""),
        VAR => (PACKAGES, "packages and images"),
        _ if disk.used > 0 => (database, "etcd"),
        KUBEADM_BACKUPS if etcd.used > 0 => {
            (etcd.used.max(2 * database), "kubeadm's copy of the etcd data")
        }
        KUBEADM_BACKUPS => (0, ""),
        _ => (2 * database, "the etcd snapshot"),
    }
}

fn check_space(host: &str, facts: &Facts) -> Vec<Finding> {
    let etcd = facts.disks.iter().find(|disk| disk.used > 0).cloned().unwrap_or_default();
    let members = facts.etcd.iter().flat_map(|etcd| &etcd.members);
    let database = match etcd.used {
        0 => 0,
        used => {
            members.map(|member| member.database).max().filter(|size| *size > 0).unwrap_or(used)
        }
    };
    let mut by_device: BTreeMap<u64, Vec<(&Disk, u64, &str)>> = BTreeMap::new();
    for disk in &facts.disks {
        let (bytes, what) = required_space(disk, &etcd, database);
        if bytes > 0 {
            by_device.entry(disk.device).or_default().push((disk, bytes, what));
        }
    }
    let findings = by_device.into_values().filter_map(|needs| {
        let free = needs.iter().map(|(disk, ..)| disk.free).min()?;
        let wanted: u64 = needs.iter().map(|(_, bytes, _)| bytes).sum();
        if free >= wanted {
            return None;
        }
        let paths: Vec<_> = needs
            .iter()
            .map(|(disk, bytes, what)| {
                format!("{} MB in {} for {what}", bytes.div_ceil(1 << 20), disk.path)
            })
            .collect();
        let evidence = format!(
            "{} MB are free on the file system, but {} MB are needed: {}",
            free >> 20,
            wanted.div_ceil(1 << 20),
            paths.join(", ")
        );
        let path = &needs.first()?.0.path;
        Some(Finding::error(Id::DiskSpace, format!("{host}:{path}"), evidence).fix(format!(
            "free up space: remove old copies in {KUBEADM_BACKUPS}, run apt-get clean or crictl rmi --prune; or \
             set host_backup_dir to another directory"
        )))
    });
    findings.collect()
}

/// Checks that kubeadm can rename manifests into its temporary directory, which works only within
/// one file system.
fn separate_tmp(host: &str, facts: &Facts) -> Option<Finding> {
    let device = |path: &str| facts.disks.iter().find(|d| d.path == path).map(|d| d.device);
    let control_plane = facts.manifests.iter().any(|m| m.pod.as_deref() == Some("kube-apiserver"));
    let apart = control_plane && device(KUBEADM_BACKUPS)? != device(MANIFESTS)?;
    apart.then(|| {
        let evidence = format!("on a different file system than {MANIFESTS}");
        Finding::error(Id::KubeadmTmpElsewhere, format!("{host}:{KUBEADM_BACKUPS}"), evidence).fix(
            "remove the mount or symbolic link: kubeadm moves manifests there by renaming them",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{ids, world_with};
    use kup_node::etcd_status::{Etcd, Member};
    use kup_node::precheck_host::Manifest;

    fn disk(path: &str, device: u64, free_mb: u64, used_mb: u64) -> Disk {
        Disk { path: path.to_owned(), device, free: free_mb << 20, used: used_mb << 20 }
    }

    fn found(database_mb: u64, disks: Vec<Disk>) -> Vec<Finding> {
        let member = Member { database: database_mb << 20, ..Member::default() };
        let etcd = Etcd { members: vec![member], ..Etcd::default() };
        let pod = Some("kube-apiserver".to_owned());
        let manifests = vec![Manifest { file: "kube-apiserver.yaml".to_owned(), pod }];
        let facts = Facts { disks, etcd: Some(etcd), manifests, ..Facts::default() };
        check(&world_with("1.21.2", vec![("cp1", facts)]))
    }

    fn all(free: u64, tmp_device: u64) -> Vec<Disk> {
        vec![
            disk(KUBEADM_BACKUPS, tmp_device, free, 0),
            disk(MANIFESTS, 1, free, 0),
            disk("/backup", 1, free, 0),
            disk(VAR, 1, free, 0),
            disk("/data/etcd", 1, free, 600),
        ]
    }

    #[test]
    fn needs_on_same_file_system_are_added_up() {
        // 1000 for kubeadm, 1000 for the snapshot, 500 for etcd, 1024 for packages.
        assert_eq!(found(500, all(3600, 1)), []);
        let found = found(500, all(3400, 1));
        assert_eq!(ids(&found), [Id::DiskSpace]);
        assert!(found[0].evidence.contains("3524 MB are needed"), "{}", found[0].evidence);
    }

    #[test]
    fn separate_mount_of_kubeadm_tmp_is_reported() {
        assert_eq!(ids(&found(10, all(9000, 2))), [Id::KubeadmTmpElsewhere]);
    }

    #[test]
    fn controller_needs_space_for_snapshot() {
        let member = Member { database: 500 << 20, ..Member::default() };
        let etcd = Some(Etcd { members: vec![member], ..Etcd::default() });
        let mut world = world_with("1.21.2", vec![("cp1", Facts { etcd, ..Facts::default() })]);
        world.plan.backup_here = Some(disk("/backups", 1, 400, 0));
        assert_eq!(ids(&check(&world)), [Id::DiskSpace]);
        world.plan.backup_here = Some(disk("/backups", 1, 600, 0));
        assert_eq!(check(&world), []);
    }

    #[test]
    fn worker_needs_space_only_for_packages() {
        let facts = Facts {
            disks: vec![
                disk(KUBEADM_BACKUPS, 1, 1500, 0),
                disk("/backup", 1, 1500, 0),
                disk(VAR, 1, 1500, 0),
            ],
            ..Facts::default()
        };
        assert_eq!(check(&world_with("1.21.2", vec![("w1", facts)])), []);
    }
}
