//! The trial of the next version on a copy of the cluster.

use serde_json::{Value as Json, json};

use crate::harness::{Findings, Lab, assert_has};
use crate::support::test::Test;
use crate::support::versions::new;

/// Prints whatever a trial could leave on a host: processes with their ports, mounts, snapshots and temporary files.
const LEFT: &str = "
    for name in etcd kube-apiserver kubelet unshare; do pgrep -c -x $name; done
    ss -Hltn | awk '{print $4}' | sort
    grep -c . /proc/mounts
    find /sys/fs/cgroup -maxdepth 2 -name 'kup-play-*'
    ctr -n k8s.io snapshots ls | grep -c kup-play
    ctr -n k8s.io leases ls | grep -c kup-play
    ls -A /tmp /etc/kubernetes/manifests /etc/apt/sources.list.d";
/// Installs a ctr that works like that of containerd 2.2: a daemon mounts the image on the host, and ctr binds that directory.
const DAEMON_MOUNTS: &str = r#"
    set -e
    mkdir /run/mounter; cd /run/mounter; mkfifo requests answers; touch mounted
    systemd-run --unit mounter sh -c 'cd /run/mounter; while :; do sh <requests >answers 2>&1; done'
    cat >ctr <<'END'
#!/bin/sh
daemon() { echo "$1" >/run/mounter/requests; cat /run/mounter/answers; }
for target; do :; done
own=/run/mounter/${target##*/}
case "$*" in
*"images mount"*)
    words=$*
    daemon "mkdir $own && /usr/bin/ctr ${words% *} $own && echo $own >>mounted"
    exec mount --rbind $own $target ;;
*"leases rm"*) daemon "/usr/bin/ctr -n k8s.io images unmount --rm $own; rmdir $own" ;;
*) exec /usr/bin/ctr "$@" ;;
esac
END
    test -x /usr/bin/ctr
    install ctr /usr/local/bin/ctr"#;
const DEFINITION: &str = include_str!("../../data/trial/definition.yaml");

fn trial(lab: &Lab) -> Test {
    lab.kup(&format!("trial --to {}", new()))
}

#[test]
fn healthy_cluster_with_signed_repository_has_no_finding() {
    let lab = Lab::new(1, 1);
    lab.ssh("cp1", "grep -q 'signed-by=.* http://' /etc/apt/sources.list.d/kubernetes.list");
    let before = lab.ssh("cp1", LEFT);

    let found = Findings::from_run(&trial(&lab));

    assert!(found.findings.is_empty(), "{found:#?}");
    assert_eq!(lab.ssh("cp1", LEFT), before);
    lab.release();
}

#[test]
fn images_are_read_when_the_daemon_mounts_them() {
    let lab = Lab::new(1, 1);
    lab.ssh("cp1", DAEMON_MOUNTS);
    let before = lab.ssh("cp1", LEFT);

    let found = Findings::from_run(&trial(&lab));

    assert!(found.findings.is_empty(), "{found:#?}");
    assert_eq!(lab.ssh("cp1", LEFT), before);
    lab.ssh("cp1", "test -s /run/mounter/mounted");
    lab.ssh("cp1", "systemctl stop mounter && rm -r /run/mounter /usr/local/bin/ctr");
    lab.release();
}

#[test]
fn damaged_package_in_the_cache_is_downloaded_again() {
    let lab = Lab::new(1, 1);
    let file =
        format!("/var/cache/apt/archives/kubelet_{}-1.1_$(dpkg --print-architecture).deb", new());
    lab.ssh("cp1", &format!("echo '!<arch>' >{file}"));

    let found = Findings::from_run(&trial(&lab));

    assert!(found.findings.is_empty(), "{found:#?}");
    lab.ssh("cp1", &format!("rm {file}"));
    lab.release();
}

#[test]
fn kubelet_with_a_private_file_is_tried() {
    let lab = Lab::new(1, 1);
    let file = "/usr/local/private/ca.crt";
    let edit_flags = |script: &str| {
        lab.ssh(
            "cp1",
            &format!(
                "sed -i '{script}' /etc/default/kubelet && systemctl restart kubelet && sleep 2"
            ),
        )
    };
    lab.ssh("cp1", &format!("install -D -m 600 /etc/kubernetes/pki/ca.crt {file}"));
    edit_flags(&format!("s|$| --client-ca-file={file}|"));

    let found = Findings::from_run(&trial(&lab));

    assert!(found.findings.is_empty(), "{found:#?}");
    edit_flags("s| --client-ca-file.*||");
    lab.release();
}

#[test]
fn refused_settings_are_found_with_their_fix() {
    let lab = Lab::new(1, 1);
    let before = lab.ssh("cp1", LEFT);
    let set_threshold = |percent: u8| {
        let field = "imageGCHighThresholdPercent";
        lab.ssh(
            "cp1",
            &format!("sed -i 's/^{field}.*/{field}: {percent}/' /var/lib/kubelet/config.yaml"),
        )
    };
    set_threshold(200);
    lab.configure(
        "s/^    apiServer: .*/    apiServer: {extraArgs: [{name: no-such-flag, value: \"1\"}]}/
         s/^        dataDir: .*/&\\n        extraArgs: [{name: no-such-option, value: \"1\"}]/",
    );

    let found = Findings::from_run(&trial(&lab).code(2));
    assert_has(&found.text("component-refuses", "cp1:etcd"), &["no-such-option"]);
    assert_has(&found.text("component-refuses", "cp1:kubelet"), &["imageGCHighThresholdPercent"]);
    assert_has(
        &found.text("component-refuses", "cp1:kube-apiserver"),
        &[
            "unknown flag: --no-such-flag",
            "export the settings, change apiServer.extraArgs.no-such-flag",
        ],
    );

    set_threshold(100);
    lab.configure("/no-such-option/d; s/no-such-flag, value: \"1\"/enable-admission-plugins, value: NoSuchPlugin/");
    let found = Findings::from_run(&trial(&lab).code(2));
    assert_has(&found.text("component-refuses", "cp1:kube-apiserver"), &["NoSuchPlugin"]);

    assert_eq!(lab.ssh("cp1", LEFT), before);
    lab.configure("s/^    apiServer: .*/    apiServer: {}/");
    lab.release();
}

#[test]
fn unreadable_object_and_refused_manifest_are_found() {
    let lab = Lab::new(1, 1);
    lab.apply(DEFINITION);
    let etcdctl = "cd /etc/kubernetes/pki/etcd; /usr/lib/lab/etcdctl --cacert ca.crt --cert server.crt --key server.key";
    let key = "/registry/lab.example/things/default/broken";
    lab.ssh("cp1", &format!("{etcdctl} put {key} nonsense"));

    let found = Findings::from_run(&trial(&lab).arg("tests/data/trial/manifests").code(2));

    let found: Vec<_> =
        found.findings.iter().map(|finding| (&*finding.id, &*finding.object)).collect();
    let removed = "tests/data/trial/manifests/removed.yaml: Deployment old";
    assert_eq!(found, [("object-unreadable", "things.lab.example"), ("manifest-refused", removed)]);
    lab.ssh("cp1", &format!("{etcdctl} del {key}"));
    lab.kubectl(&["delete", "crd", "things.lab.example"]);
    lab.release();
}

#[test]
fn very_large_objects_stay_within_its_memory() {
    let lab = Lab::new(1, 1);
    lab.apply(DEFINITION);
    // Each has 140 KB of small entries, as a report about vulnerabilities has.
    let entries = (0..1700).map(|number| {
        let link = format!("https://example.com/{number:05}");
        json!({"id": format!("CVE-2026-{number:05}"), "score": 7.5, "links": [link], "fixed": true})
    });
    let report = entries.collect::<Json>().to_string();
    for batch in 0..24 {
        let things = (0..50).map(|number| {
            let metadata = json!({"name": format!("report-{batch}-{number}")});
            format!(r#"{{"apiVersion": "lab.example/v1", "kind": "Thing", "metadata": {metadata}, "report": {report}}}"#)
        });
        lab.create(&things.collect::<String>());
    }
    lab.ssh("cp1", "test $(stat -c %s /var/lib/etcd/member/snap/db) -gt 160000000");

    let output = trial(&lab).args("--format json").run();

    let report: Json = serde_json::from_str(&output.stdout).expect("a report");
    println!("memory: {}", report["memory"]);
    assert_eq!(report["memory"]["is_exceeded"], false, "{output}");
    assert!(report["objects"].as_u64() > Some(1200), "{output}");
}
