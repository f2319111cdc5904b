//! Upgrades and restores of real clusters that are killed many times. Needs root and
//! `tests/lab/lab build`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::support::kills::Killer;
use crate::support::lab::{self, Lab};
use crate::support::objects;
use crate::support::versions::{new, steps};

/// Maximum number of kills in one upgrade; afterwards the cluster is reset.
const KILLS_PER_UPGRADE: usize = 10;
/// Usual time of an upgrade to the next minor version.
const UPGRADE: Duration = Duration::from_secs(180);
const UPGRADE_WITH_THREE_CONTROL_PLANES: Duration = Duration::from_secs(270);
/// Usual time of a restore.
const RESTORE: Duration = Duration::from_secs(100);

/// Number of kills: KUP_CHAOS_KILLS, or 3.
fn wanted_kills() -> usize {
    let kills = std::env::var("KUP_CHAOS_KILLS");
    kills.map_or(3, |kills| kills.parse().expect("KUP_CHAOS_KILLS is a number"))
}

/// Whether `kubeadm upgrade` itself creates or changes an object.
fn is_from_kubeadm(key: &str) -> bool {
    ["kubeadm", "kubelet-config", "kube-proxy", "coredns"].iter().any(|part| key.contains(part))
}

/// Checks that there is one backup for each minor version, with all files that a rollback needs.
fn assert_complete_backups(backups: &Path, hosts: &[String]) {
    let entries = fs::read_dir(backups).expect("cannot list backups").flatten();
    let directories: Vec<_> = entries.filter(|entry| entry.path().is_dir()).collect();
    assert_eq!(directories.len(), steps() as usize, "{directories:?}");
    let states = hosts.iter().map(|host| format!("{host}/state.tar.gz"));
    let cluster_files = ["etcd-snapshot.db", "etcd-snapshot.db.sha256", "resources/cluster.json"];
    for part in states.chain(cluster_files.map(str::to_owned)) {
        for directory in &directories {
            assert!(directory.path().join(&part).is_file(), "{directory:?} has no {part}");
        }
    }
}

#[test]
#[ignore = "takes long: make chaos"]
fn resume_completes_upgrades_killed_at_random_moments() {
    kill_upgrades("chaos", 1, UPGRADE, wanted_kills());
}

#[test]
#[ignore = "takes long: make chaos"]
fn resume_completes_killed_upgrades_of_three_control_planes() {
    kill_upgrades("ha", 3, UPGRADE_WITH_THREE_CONTROL_PLANES, wanted_kills().div_ceil(2));
}

/// Upgrades clusters with two workers until this number of runs was killed, and checks each cluster
/// afterwards.
fn kill_upgrades(name: &'static str, control_planes: usize, usual: Duration, wanted: usize) {
    let mut killer = Killer::new();
    let began = Instant::now();
    let mut upgrades = Vec::new();
    while killer.count() < wanted {
        // Runs that end before their last moment have fewer kills.
        assert!(
            upgrades.len() < 2 * wanted.div_ceil(KILLS_PER_UPGRADE) + 2,
            "too few runs were killed"
        );
        let lab = Lab::new(name, control_planes, 2);
        lab.start_app();
        lab.create_shop();
        let hosts = lab.hosts();
        let before = lab.objects();
        let backups = killer.user.path(&format!("backups-{}", upgrades.len()));
        let arguments = format!(
            "playbooks/upgrade.yml -e kube_version={} -e drain_force=true -e backup_root={}",
            new(),
            backups.display()
        );
        let upgrade = lab.play(&killer.user.args(&arguments));
        let kills = KILLS_PER_UPGRADE.min(wanted - killer.count());
        // On a slow machine, all moments of the usual time would be before the first change.
        let duration = upgrades.last().map_or(usual * steps(), |last| Duration::from_secs(*last));
        let took = killer.run(&upgrade, kills, duration);
        println!("upgrade {}: complete after {} s", upgrades.len() + 1, took.as_secs());
        upgrades.push(took.as_secs());

        assert_eq!(lab.versions(), vec![new(); hosts.len()]);
        assert_eq!(lab.cordoned(), Vec::<String>::new());
        assert_eq!(lab.cordon_annotations(), "", "a node has the annotation of a cordon");
        assert_eq!(lab.lease(), "", "the lock was not released");
        assert_complete_backups(&backups, &hosts);
        for app in [["default", "app"], ["shop", "web"]] {
            let deployment = format!("deployment/{}", app[1]);
            lab.kubectl(&["-n", app[0], "rollout", "status", &deployment, "--timeout=180s"]);
        }
        for host in &hosts {
            let held = lab.ssh(host, "apt-mark showhold; dpkg --audit");
            let held: BTreeSet<_> = held.split_whitespace().collect();
            assert_eq!(held, BTreeSet::from(["kubeadm", "kubectl", "kubelet"]), "{host}");
            lab.ssh(host, "! pgrep -f '[k]ubeadm upgrade'");
        }
        let after = lab.objects();
        let differences = objects::difference(&before, &after);
        let others: Vec<_> = differences.iter().filter(|line| !is_from_kubeadm(line)).collect();
        assert!(others.is_empty(), "the objects differ: {others:#?}");
    }
    println!(
        "{} kills in {} upgrades, {upgrades:?} s each, {} s in all; by play: {:#?}",
        killer.count(),
        upgrades.len(),
        began.elapsed().as_secs(),
        killer.kills
    );
}

#[test]
#[ignore = "takes long: make chaos"]
fn resume_completes_restore_of_etcd_killed_at_random_moments() {
    let mut killer = Killer::new();
    let kills = wanted_kills().div_ceil(5);
    let lab = Lab::new("chaos", 1, 2);
    lab.create_shop();
    let before = lab.objects();
    let directory = killer.user.directory();
    let backup = format!("playbooks/backup.yml -e backup_root={}", directory.display());
    lab.play(&killer.user.args(&backup)).run();
    lab.kubectl(&["-n", "shop", "create", "configmap", "later", "--from-literal=a=b"]);
    lab.kubectl(&["-n", "shop", "delete", "deployment", "web"]);

    let snapshot = lab::find_file(&directory, "etcd-snapshot.db").expect("there is no snapshot");
    let arguments = format!(
        "playbooks/restore-etcd.yml -e restore_confirm=true -e restore_snapshot={}",
        snapshot.display()
    );
    let restore = lab.play(&killer.user.args(&arguments));
    let took = killer.run(&restore, kills, RESTORE);
    println!("{} kills, {} s; by play: {:#?}", killer.count(), took.as_secs(), killer.kills);
    lab.kubectl(&["-n", "shop", "rollout", "status", "deployment/web", "--timeout=180s"]);
    lab.assert_objects(&before);
    assert_eq!(lab.lease(), "", "the lock was not released");
    let directories = "/var/lib/etcd.restoring /etc/kubernetes/manifests.stopped";
    let left = lab.ssh("cp1", &format!("find {directories} -type f 2>/dev/null || true"));
    assert_eq!(left.trim(), "", "files of the restore remain");
}
