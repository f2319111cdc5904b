//! The precheck's view of the hosts, and the other commands that only read.

use serde_json::{Value as Json, json};

use crate::harness::{Findings, KUBECTL, Lab, assert_has};
use crate::support::test::Test;
use crate::support::versions::{after_next, minor, new, number, old, package};

fn cluster() -> Lab {
    Lab::new(1, 2)
}

fn precheck(lab: &Lab) -> Test {
    lab.kup(&format!("precheck --to {}", new()))
}

#[test]
fn healthy_cluster_has_no_error_and_is_unchanged() {
    let lab = cluster();
    let state =
        || lab.on_all_hosts("ls /etc/kubernetes/tmp /var/lib/kup-play 2>/dev/null; dpkg-query -W");
    let before = state();

    let output = precheck(&lab).args("--format json").run();

    let report: Json = serde_json::from_str(&output.stdout).expect("a report");
    assert_eq!((&report["errors"], &report["version"]), (&json!(0), &json!(old())), "{output}");
    assert_eq!(report["hosts"].as_array().map(Vec::len), Some(3));
    let found: Findings = serde_json::from_value(report).expect("findings");
    assert_eq!(found.with_id("single-control-plane"), [("info", "cp1")]);
    assert_eq!(state(), before);
    lab.release();
}

#[test]
fn versions_and_plan_describe_the_cluster() {
    let lab = cluster();
    lab.start_app();

    let versions = lab.kup("versions --format json").run().stdout;
    let versions: Json = serde_json::from_str(&versions).expect("JSON");
    for (name, host) in [("kubelet", "w2"), ("kubeadm", "w1"), ("kube-apiserver", "cp1")] {
        let mut components = versions["components"].as_array().expect("a list").iter();
        let found =
            components.find(|component| component["name"] == name && component["host"] == host);
        assert_eq!(found.expect("a component")["version"], number(old()), "{name} on {host}");
    }

    let change = format!("w1: kubelet {} to {}", number(old()), number(new()));
    assert_has(
        &lab.kup(&format!("plan --to {}", new())).run(),
        &[&change, "default/app-", " of 110 pods, "],
    );
    lab.release();
}

#[test]
fn hosts_are_reached_at_the_addresses_of_their_nodes() {
    let lab = cluster();
    let inventory: Json = serde_yaml::from_str(&lab.read_inventory()).expect("YAML");
    let source = format!("cluster:{}", lab.path("kubeconfig").display());
    let command = Lab::user().args("run all -o -m command -a hostname -i").arg(source);

    let output = command.arg("-e").arg(inventory["all"]["vars"].to_string()).run();

    for host in lab.hosts() {
        assert_has(&output, &[&format!("{host} | CHANGED | rc=0 | (stdout) {host}")]);
    }
    lab.release();
}

#[test]
fn node_in_another_group_is_an_error() {
    let lab = cluster();
    let moved =
        lab.read_inventory().replace("        w2:", "    kube-node:\n      hosts:\n        w2:");
    let user = Lab::user().file("inventory.yml", moved);
    let precheck = user.args("precheck --to").arg(new()).arg("-i").arg(user.path("inventory.yml"));

    let found = Findings::from_run(&precheck.code(2));

    assert_eq!(found.with_id("node-in-other-group"), [("error", "w2")]);
    lab.release();
}

/// This cluster has no registry, so missing images cannot be pulled.
#[test]
fn images_are_pulled_when_asked() {
    let lab = cluster();
    let images = "ctr -n k8s.io images";
    let proxy = lab.ssh("w1", &format!("{images} ls -q | grep kube-proxy:{}$", new()));
    let rename = |from: &str, to: &str| {
        lab.ssh("w1", &format!("{images} tag {from} {to} && {images} rm {from}"))
    };
    rename(proxy.trim(), "localhost/aside:1");

    for options in ["", "--pull --check"] {
        let found = Findings::from_run(&precheck(&lab).args(options));
        assert_eq!(found.with_id("image-missing"), [("info", "w1")]);
    }
    let found = Findings::from_run(&precheck(&lab).arg("--pull").code(2));
    assert_eq!(found.with_id("image-not-pullable"), [("error", "w1")]);
    assert_eq!(found.with_id("image-missing"), []);

    rename("localhost/aside:1", proxy.trim());
    precheck(&lab).arg("--pull").run();
    lab.release();
}

#[test]
fn packages_that_are_missing_or_broken_are_errors() {
    let lab = cluster();
    // Only w2 is offered this version, which depends on a missing package.
    let version = format!("{}.77", minor(new()));
    let offered = ["kubeadm", "kubelet", "kubectl"].map(|name| {
        format!(
            "Package: {name}\nVersion: {}\nArchitecture: all\nDepends: missing-package\n\
             Filename: ./{name}.deb\nSize: 1\nSHA256: {}\n",
            package(&version),
            "0".repeat(64)
        )
    });
    let list = "/etc/apt/sources.list.d/broken.list";
    lab.ssh(
        "w2",
        &format!("mkdir -p /srv/broken; echo '{}' >/srv/broken/Packages", offered.join("\n")),
    );
    lab.ssh("w2", &format!("echo 'deb [trusted=yes] file:/srv/broken ./' >{list}"));
    lab.ssh("w2", "apt-get -q update && apt-mark unhold kubelet");

    let found = Findings::from_run(&lab.kup(&format!("precheck --to {version}")).code(2));

    assert_eq!(found.with_id("package-not-installable"), [("error", "w2")]);
    assert_eq!(found.with_id("package-version-missing"), [("error", "cp1"), ("error", "w1")]);
    assert_eq!(found.with_id("package-not-held"), [("warning", "w2")]);
    lab.ssh("w2", &format!("rm -r {list} /srv/broken; apt-mark hold kubelet"));
    lab.release();
}

#[test]
fn missing_configuration_and_wrong_settings_are_reported() {
    let lab = cluster();
    let wrong = r#"-e kubeadm_patches=/etc/kubernetes/pathces -e '{"drop_edits": ["maxPods"]}'"#;
    let found = Findings::from_run(&precheck(&lab).args(wrong).code(2));
    assert_eq!(found.with_id("patches-found"), [("error", "kubeadm_patches")]);
    assert_eq!(found.with_id("manifest-edited"), [("warning", "drop_edits")]);

    let map = "-n kube-system configmap/kubeadm-config";
    lab.ssh(
        "cp1",
        &format!("{KUBECTL} get {map} -o yaml | grep -v resourceVersion >/root/map.yaml"),
    );
    lab.ssh("cp1", &format!("{KUBECTL} delete {map}"));
    let found = Findings::from_run(&precheck(&lab).code(2));
    assert_eq!(found.with_id("configuration-missing"), [("error", "cluster")]);
    lab.ssh("cp1", &format!("{KUBECTL} create -f /root/map.yaml"));
    lab.release();
}

#[test]
fn upgrade_stops_at_errors_before_the_backup() {
    let lab = cluster();
    lab.kubectl(&["run", "bare", "--image=docker.io/library/app:1", "--", "httpd", "-f"]);
    lab.kubectl(&["wait", "--for=condition=Ready", "pod/bare", "--timeout=180s"]);

    let upgrade = lab.kup(&format!("upgrade.yml -e kube_version={}", new()));
    let stopped = upgrade.args("-e precheck_settle=0").code(2).run();

    assert_has(&stopped, &["bare-pod: default/bare"]);
    assert!(!lab.backups().exists(), "{stopped}");
    assert_has(
        &precheck(&lab).args("--ignore bare-pod").run(),
        &["IGNORED bare-pod: default/bare"],
    );
    lab.release();
}

#[test]
fn wrong_files_on_a_control_plane_node_are_found() {
    let lab = cluster();
    let manifest = "/etc/kubernetes/manifests/kube-scheduler.yaml";
    lab.ssh("cp1", &format!("cp {manifest} {manifest}.bak"));
    lab.ssh("cp1", &format!("sed -i 's/^    - kube-scheduler$/&\\n    - --v=2/' {manifest}"));
    lab.ssh(
        "cp1",
        "mkdir -p /etc/kubernetes/tmp; mount -t tmpfs -o size=1m tmpfs /etc/kubernetes/tmp",
    );
    let certificate = "/etc/kubernetes/pki/etcd/healthcheck-client.crt";
    lab.ssh("cp1", &format!("echo '{}' >{certificate}", include_str!("../../data/expired.crt")));

    let precheck =
        lab.kup(&format!("precheck -e precheck_certificate_days=400 --to {}", after_next()));
    let found = Findings::from_run(&precheck.code(2));

    assert_eq!(found.with_id("minor-skipped"), [("info", "cluster")]);
    assert_eq!(found.with_id("foreign-manifest"), [("error", "cp1:kube-scheduler.yaml.bak")]);
    assert_eq!(found.with_id("manifest-edited"), [("info", "cp1")]);
    assert_has(&found.text("manifest-edited", "cp1"), &["--v=2"]);
    for id in ["disk-space", "kubeadm-tmp-elsewhere"] {
        assert_eq!(found.with_id(id), [("error", "cp1:/etc/kubernetes/tmp")]);
    }
    assert_eq!(found.with_id("certificate-expired"), [("error", &*format!("cp1:{certificate}"))]);
    let soon = found.with_id("certificate-expires-soon");
    for directory in ["/etc/kubernetes/pki/etcd/", "/var/lib/kubelet/pki/"] {
        assert!(soon.iter().any(|(_, file)| file.contains(directory)), "{directory}: {soon:?}");
    }
    let missing = found.with_id("target-repository-missing").into_iter().map(|(_, host)| host);
    assert_eq!(missing.collect::<Vec<_>>(), lab.hosts());
}
