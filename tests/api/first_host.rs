//! No host is special: commands while the first of three control plane hosts is off, wiped or expired. The hosts are scripted.

use std::fs;

use crate::cluster::{Cluster, Fault, Hosts};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{minor, new};

const REMOVE: &str = "kup-play etcd remove-member cp1";
const REPLACE: &str = "kup-play etcd replace-member cp1";
const RENEW: &str = "kup-play renew-certificates";
const LACKS: &str = "lacks the files of cp1";

/// An exit status, and a part of the output.
type Expected = (i32, &'static str);

/// The commands, with their results for a host that is off, wiped, and expired.
const TABLE: [(&str, [Expected; 3]); 17] = [
    ("versions", [(0, "kube-apiserver"); 3]),
    ("precheck --to NEW", [(2, REMOVE), (2, REPLACE), (2, "cannot query the etcd member")]),
    (
        "upgrade --yes --to NEW -e precheck_settle=0",
        [(2, REMOVE), (2, REPLACE), (2, "cannot query the etcd member")],
    ),
    ("backup", [(4, LACKS), (2, LACKS), (0, "finished")]),
    ("backup --limit !cp1", [(0, LACKS); 3]),
    ("rollback --check", [(4, "cp1"), (2, REPLACE), (0, "nothing to roll back")]),
    ("plan --to NEW", [(2, "cp1"); 3]),
    ("verify", [(2, REMOVE), (2, REPLACE), (2, RENEW)]),
    ("verify --limit !cp1", [(0, "finished"); 3]),
    ("reconfigure --export", [(0, "ClusterConfiguration"); 3]),
    (
        "renew-certificates --check",
        [(4, "would wait"), (2, "no certificates on cp1"), (2, "expired on cp1")],
    ),
    (
        "maintenance --check -e maintenance_reboot=always -e maintenance_packages=false",
        [(4, "cp1"), (2, "would wait"), (2, "would wait")],
    ),
    ("etcd status", [(2, REMOVE), (2, REPLACE), (2, RENEW)]),
    ("etcd defragment --check", [(2, REMOVE), (2, REPLACE), (2, RENEW)]),
    ("etcd replace-member cp1 --check", [(2, REMOVE), (0, "cp1 joins the cluster"), (2, RENEW)]),
    (
        "etcd remove-member cp1 --check",
        [(0, "The member cp1 is removed"), (0, "The member cp1 is removed"), (2, "not gone")],
    ),
    ("etcd restore inventory --check", [(4, REMOVE), (2, REPLACE), (2, RENEW)]),
];

fn start() -> (Cluster, Hosts) {
    Cluster::with_hosts(&["cp1", "cp2", "cp3", "w1"])
}

/// Returns a user without a kubeconfig, who reaches the API through the hosts.
fn user(cluster: &Cluster, hosts: &Hosts) -> Test {
    hosts.user(cluster).without_env("K8S_AUTH_KUBECONFIG")
}

fn run(user: &Test, command: &str) -> Output {
    user.args(&command.replace("NEW", minor(new()))).start().end()
}

fn assert_column(fault: Fault, column: usize) {
    let (cluster, hosts) = start();
    hosts.change("cp1", |host| host.fault = Some(fault));
    let user = user(&cluster, &hosts);

    let wrong = TABLE.iter().filter_map(|(command, results)| {
        let (output, (code, text)) = (run(&user, command), results[column]);
        let is_right = output.code == Some(code) && output.unwrapped().contains(text);
        (!is_right).then(|| format!("{command}: expected {code} and '{text}', but\n{output}"))
    });
    assert_eq!(wrong.inspect(|text| println!("{text}")).count(), 0);
    cluster.assert_restored();
}

#[test]
fn commands_work_or_explain_when_it_is_off() {
    assert_column(Fault::Off, 0);
}

#[test]
fn commands_work_or_explain_when_it_is_wiped() {
    assert_column(Fault::Wiped, 1);
}

#[test]
fn commands_work_or_explain_when_it_has_expired() {
    assert_column(Fault::Expired, 2);
}

#[test]
fn backup_without_it_has_a_snapshot_and_replaces_no_other() {
    let (cluster, hosts) = start();
    let user = user(&cluster, &hosts);
    let backup = user.args("backup -e backups_keep=1");
    let backups = || {
        let entries = fs::read_dir(user.path("backups")).expect("backups").flatten();
        let mut paths: Vec<_> =
            entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect();
        paths.sort();
        paths
    };
    backup.run();

    hosts.change("cp1", |host| host.fault = Some(Fault::Wiped));
    backup.code(2).run();
    let [_, partial] = &backups()[..] else { panic!("{:?}", backups()) };
    assert!(
        ["etcd-snapshot.db", "cp2/files.tar.gz", "w1/host.json"]
            .iter()
            .all(|name| partial.join(name).exists())
    );
    assert_eq!(hosts.callers("etcd_snapshot"), ["cp1", "cp2"]);
    let page = fs::read_to_string(partial.join("rollback-plan.md")).expect("the page");
    assert!(
        page.contains(&format!("kup-play recover {}", partial.display())) && page.contains(LACKS),
        "{page}"
    );

    hosts.change("cp1", |host| host.fault = None);
    user.args("backup -e backups_keep=2").run();
    assert_eq!(backups().len(), 3);
}

#[test]
fn two_clusters_of_etcd_are_an_error_everywhere() {
    let (cluster, hosts) = start();
    hosts.change("cp1", |host| host.etcd_id = "restored");
    let user = user(&cluster, &hosts);

    for command in [
        "precheck --to NEW",
        "backup",
        "verify",
        "renew-certificates --yes",
        "etcd status",
        "etcd defragment --yes",
        "etcd replace-member cp2 --yes",
    ] {
        let output = run(&user, command);
        assert!(
            output.code == Some(2) && output.unwrapped().contains("2 different clusters of etcd"),
            "{command}: {output}"
        );
    }
}
