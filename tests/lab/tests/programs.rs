//! A cluster without packages, with containerd from an archive, etcd as a service and add-ons of others; an upgrade of etcd alone.

use serde_json::json;

use crate::harness::{Lab, Writer, assert_has, assert_unchanged};
use crate::support::versions::{new, old};

/// Prints the programs of a host with their checksums, owners and modes.
const PROGRAMS: &str = "cd /usr/local/bin && sha256sum kubeadm kubelet kubectl && \
    stat -c '%n %U %a' kubeadm kubelet kubectl";
/// Prints the checksums of containerd and runc, if the service runs.
const CONTAINERD: &str =
    "systemctl is-active containerd && cd /usr/local/bin && sha256sum containerd* ctr runc";
const NO_LEFTOVERS: &str =
    "! find /var/lib/kup-play/previous /var/cache/kup-play/binaries -type f 2>/dev/null | grep .";
/// A rollback must not need the server.
const UNREACHABLE: &str = r#"{"kube_programs": {"url": "http://127.0.0.1:9/{version}/{program}"}}"#;

#[test]
fn etcd_alone_is_upgraded_or_keeps_its_image() {
    let lab = Lab::new(1, 1);
    let manifest = || lab.ssh("cp1", "cat /etc/kubernetes/manifests/etcd.yaml");
    let before = manifest();
    let image =
        before.lines().find_map(|line| line.trim().strip_prefix("image: ")).expect("an image");
    let next = image.replace("-0", "-1");
    let tag =
        |source: &str| lab.ssh("cp1", &format!("ctr -n k8s.io images tag --force {source} {next}"));
    let playbook = lab.kup("upgrade-etcd.yml");
    let upgrade = playbook.args(&format!("-e etcd_image={next}"));
    assert_has(&playbook.code(2).run(), &["no image given"]);

    tag("docker.io/library/app:1");
    let failed = upgrade.code(2).run();
    println!("{failed}");
    assert_has(&failed, &["executable file not found", "has the previous image again"]);
    assert_eq!(manifest(), before);
    lab.kubectl(&["create", "configmap", "afterwards"]);

    // The new member needs half a minute longer than usual.
    tag(image);
    let previous = lab.ssh("cp1", "pgrep -x etcd");
    let pause = format!(
        "new=$(pgrep -x etcd | grep -vx {}) && kill -STOP $new && sleep 30 && kill -CONT $new",
        previous.trim()
    );
    let mut run = upgrade.start();
    run.wait_until("the new member", || lab.succeeds("cp1", &pause));
    let upgraded = run.end();
    println!("{upgraded}");
    assert!(upgraded.is_success());

    assert_unchanged(&upgrade.run(), &["cp1".to_owned()]);
    assert_has(&lab.system("pod/etcd-cp1"), &[&format!("image: {next}")]);
}

#[test]
fn cluster_without_packages_gets_etcd_containerd_and_kubernetes() {
    let traits = "helm-coredns,no-kube-proxy,plain-containerd";
    let lab = Lab::with_options(3, 1, &format!("--programs --furnish {traits}"));
    let archives = lab.archives();
    upgrade_etcd(&lab, &archives);

    let (user, containerd) = (Lab::user(), lab.archive_version("containerd"));
    let command_to = |version: &str, words: &str, directory: &str| {
        let settings = json!({
            "kube_programs": {"url": lab.programs()},
            "containerd_version": containerd,
            "containerd_programs": {
                "url": format!("{archives}/{directory}containerd-{{version}}-linux-{{arch}}.tar.gz"),
                "runc_version": "1.4.1",
                "runc_url": format!("{archives}/runc.{{arch}}"),
            },
        });
        lab.play(&user.args(words)).args("--to").arg(version).arg("-e").arg(settings.to_string())
    };
    let command = |words: &str, directory: &str| command_to(new(), words, directory);
    let addons = || {
        let columns = "custom-columns=:.metadata.name,:.metadata.uid,:.metadata.generation";
        lab.kubectl(&["-n", "kube-system", "get", "daemonsets,deployments", "-o", columns])
    };
    let before = (lab.on_all_hosts(PROGRAMS), addons());

    let refused = command("precheck", "").arg("-e").arg("{containerd_programs: {}}").code(2).run();
    assert_has(&refused, &["is not from a package", "containerd_programs"]);
    assert_has(&command("precheck", "mistyped/").code(2).run(), &["runtime-kept", "404"]);
    let precheck = command("precheck", "").run();
    assert!(!precheck.contains("package"), "{precheck}");
    assert_has(&precheck, &["kubeadm does not upgrade the external etcd", "upgrade-etcd.yml"]);

    let binaries = lab.on_all_hosts(CONTAINERD);
    let failed = command_to(old(), "upgrade --yes", "broken/").code(2).run();
    println!("{failed}");
    assert_has(&failed, &["comes from containerd_programs", "runc goes from 1.1.5 to 1.4.1"]);
    assert_has(&failed, &["this containerd is broken", "The previous containerd runs again"]);
    assert_eq!(lab.on_all_hosts(CONTAINERD), binaries);

    let mut run = command("upgrade --yes", "").start();
    let is_replacing = "test -e /var/lib/kup-play/previous/containerd/files.json";
    run.wait_until("the replacement of containerd", || lab.succeeds("cp1", is_replacing));
    run.kill();
    let upgraded = user.args("resume").run();
    println!("{upgraded}");
    assert!(!upgraded.contains("no snapshot"), "{upgraded}");
    assert_eq!(lab.versions(), [new(); 4]);
    assert_containerd(&lab, &containerd);
    assert_ne!(lab.on_all_hosts(PROGRAMS), before.0);
    assert_eq!(addons(), before.1);
    assert_unchanged(&command("upgrade --yes -v", "").run(), &lab.hosts());

    lab.kup("rollback --yes").arg("-e").arg(UNREACHABLE).run();
    assert_eq!(lab.versions(), [old(); 4]);
    assert_eq!((lab.on_all_hosts(PROGRAMS), addons()), before);
    assert_containerd(&lab, &containerd);
}

fn assert_containerd(lab: &Lab, version: &str) {
    let path = "jsonpath={.items[*].status.nodeInfo.containerRuntimeVersion}";
    let runtimes = lab.kubectl(&["get", "nodes", "-o", path]);
    assert_eq!(runtimes.matches(&format!("containerd://{version}")).count(), 4, "{runtimes}");
    lab.on_all_hosts("runc --version | grep -q 'version 1.4.1'");
    lab.on_all_hosts(NO_LEFTOVERS);
}

/// Upgrades three members that are services, after an attempt with an etcd that does not start.
fn upgrade_etcd(lab: &Lab, archives: &str) {
    let version = lab.archive_version("etcd");
    let command = |directory: &str| {
        let url = format!("{archives}/{directory}etcd-v{{version}}-linux-{{arch}}.tar.gz");
        let settings = json!({"etcd_programs": {"version": version, "url": url}});
        lab.kup("upgrade-etcd.yml").arg("-e").arg(settings.to_string())
    };
    let members = ["cp1", "cp2", "cp3"];
    let running = "/proc/$(systemctl show --value -p MainPID etcd)/exe --version | head -n 1";
    let versions = || members.map(|host| lab.ssh(host, running));
    let before = versions();
    let writer = Writer::start(lab);

    command("").args("--check").run();
    let failed = command("broken/").code(2).run();
    println!("{failed}");
    assert_has(&failed, &["this etcd is broken", "The previous etcd runs again"]);
    assert_eq!(versions(), before);
    lab.kup("etcd status").run();

    println!("{}", command("").run());
    assert_eq!(versions().map(|own| own.contains(&version)), [true; 3]);
    lab.on_all_hosts(NO_LEFTOVERS);
    writer.assert_nothing_is_lost(lab);
}
