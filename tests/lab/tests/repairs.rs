//! Renewals of certificates, changes of settings, and repairs of etcd. Needs root and the programs of `tests/lab/lab download`.

use std::time::{Duration, Instant};

use serde_json::Value as Json;

use crate::edits::{TRAITS, assert_furnished, assert_has, furnished};
use crate::support::kills::Killer;
use crate::support::lab::{Lab, recap};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions;
use crate::support::writer::Writer;

const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout=10s";
/// Prints the checksums of a host's certificates and kubeconfigs, one on each line.
const CERTIFICATES: &str = "find /etc/kubernetes /var/lib/kubelet/pki '(' -name '*.crt' -o -name '*.conf' -o -name '*-current.pem' ')' \
    ! -name '*ca.crt' ! -name kubelet.conf | sort | xargs sha256sum";
const PROCESSES: &str =
    "pgrep -a -f '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler|/usr/bin/kubelet) '";
/// Prints the configuration with which kube-proxy runs.
const PROXY: &str =
    "exec 3<>/dev/tcp/127.0.0.1/10249; printf 'GET /configz HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3";
const FILES: &str = "cat /var/lib/kubelet/config.yaml; find /etc/kubernetes/manifests -name '*.yaml' | sort | xargs -r cat";

/// Returns a section of the `ClusterConfiguration` with one flag.
fn with_flag(section: &str, name: &str, value: &str) -> String {
    match versions::is_debian() {
        true => format!("{section}: {{extraArgs: {{{name}: '{value}'}}}}"),
        false => format!("{section}: {{extraArgs: [{{name: {name}, value: '{value}'}}]}}"),
    }
}

/// Returns the command that applies these sections of the `ClusterConfiguration`.
fn reconfigure(lab: &Lab, user: &Test, sections: &str) -> Test {
    let version = if versions::is_debian() { "v1beta2" } else { "v1beta4" };
    let text =
        format!("apiVersion: kubeadm.k8s.io/{version}\nkind: ClusterConfiguration\n{sections}\n");
    lab.play(
        &user.file("settings.yml", text).args("reconfigure --yes").arg(user.path("settings.yml")),
    )
}

fn assert_all_differ(before: &[String], after: &[String]) {
    for (before, after) in before.iter().zip(after) {
        assert_eq!(before.lines().count(), after.lines().count(), "{before}\n{after}");
        let same = before.lines().find(|line| after.lines().any(|new| new == *line));
        assert_eq!(same, None, "{after}");
    }
}

/// Renews the certificates, and checks that all are new, and that all components have restarted.
fn renew(lab: &Lab, user: &Test) -> Output {
    let state = || [CERTIFICATES, PROCESSES].map(|script| lab.on_all_hosts(script)).concat();
    let before = state();
    lab.play(&user.args("renew-certificates --check"))
        .stdout_contains("/etc/kubernetes/pki/etcd/peer.crt")
        .run();
    assert_eq!(state(), before);
    let output = lab.play(&user.args("renew-certificates --yes")).run();
    assert_all_differ(&before, &state());
    output
}

fn etcd_status(lab: &Lab) -> Json {
    serde_json::from_str(&lab.kup("etcd status --format json").stdout).expect("a status")
}

fn member_id(lab: &Lab, name: &str) -> Json {
    let status = etcd_status(lab);
    let member =
        status["members"].as_array().into_iter().flatten().find(|member| member["name"] == name);
    member.expect("a member")["id"].clone()
}

/// Damages the data of a host's member with a script, and replaces the member.
pub(crate) fn replace_member(lab: &Lab, host: &str, damage: &str) {
    let before = member_id(lab, host);
    lab.ssh(host, &format!("{damage}; pkill -KILL -x etcd"));
    lab.play(&Lab::user().args(&format!("etcd replace-member {host} --yes"))).run();
    assert_eq!(etcd_status(lab)["healthy"], true);
    assert_ne!(member_id(lab, host), before);
}

/// Removes everything of the cluster from a control plane node, and lets it join again.
fn reinstall(lab: &Lab, host: &str) {
    lab.kubectl(&["label", "node", host, "rack=3"]);
    lab.ssh(host, include_str!("../../data/repairs/reinstall.sh"));
    println!("{}", lab.play(&Lab::user().args(&format!("etcd replace-member {host} --yes"))).run());
    assert_eq!(etcd_status(lab)["healthy"], true);
    assert_has(&lab.kubectl(&["get", "nodes", "-l", "rack=3"]), &[host, " Ready "]);
}

pub(crate) fn assert_unnoticed(lab: &Lab) {
    let uses = lab.take_uses();
    assert!(uses.values().all(|uses| uses.failures.is_empty()), "{uses:?}");
}

#[test]
fn single_control_plane_is_repaired() {
    let (lab, user) = (Lab::new("single", 1, 1), Lab::user());
    let copy = "mkdir -p ~ops/.kube ~nosudo/.kube && cp /etc/kubernetes/admin.conf ~ops/.kube/config && \
        sed 's/client-key-data: .*/client-key-data: AAAA/' /etc/kubernetes/admin.conf > ~nosudo/.kube/config";
    lab.ssh("cp1", copy);
    let output = renew(&lab, &user);
    lab.ssh(
        "cp1",
        "cmp /etc/kubernetes/admin.conf ~ops/.kube/config && grep -q AAAA ~nosudo/.kube/config",
    );
    let journals: String = user.journals().iter().flat_map(std::fs::read_to_string).collect();
    assert!(!journals.contains("PRIVATE KEY") && !output.contains("PRIVATE KEY"));

    let change = reconfigure(&lab, &user, &with_flag("scheduler", "kube-api-burst", "77"));
    change.run();
    assert_has(&lab.ssh("cp1", PROCESSES), &["--kube-api-burst=77"]);
    lab.play(&user.args("reconfigure --export")).stdout_contains("kube-api-burst").run();

    lab.play(&user.args("etcd defragment --yes")).run();
    let refused = lab.play(&user.args("etcd replace-member cp1 --yes")).code(2).run();
    assert_has(&refused.unwrapped(), &["it is the only member", "restore-etcd.yml"]);
}

fn renew_expired(name: &str, control_planes: usize) {
    let (lab, user) = (Lab::new(name, control_planes, 1), Lab::user());
    lab.start_app();
    let hosts = lab.hosts();
    lab.ssh("cp1", "cp /etc/kubernetes/pki/ca.* /srv/shared/");
    // Old clusters have the certificate in the kubeconfig.
    let embed = "for part in certificate key; do sed -i \"s|client-$part: .*|client-$part-data: $(base64 -w0 \
        /var/lib/kubelet/pki/kubelet-client-current.pem)|\" /etc/kubernetes/kubelet.conf; done; systemctl restart kubelet";
    for host in &hosts {
        lab.ssh(host, include_str!("../../data/repairs/expire.sh"));
    }
    lab.ssh("w1", embed);
    lab.ssh("cp1", "mkdir -p ~/.kube && cp /etc/kubernetes/admin.conf ~/.kube/config");
    std::thread::sleep(Duration::from_secs(60));
    lab.ssh("cp1", &format!("! {KUBECTL} get nodes"));
    let precheck =
        lab.play(&user.args(&format!("precheck --to {}", versions::new()))).code(2).run();
    assert_has(
        &precheck.stdout,
        &[&format!("Fix: kup-play renew-certificates -i {}", lab.inventory())],
    );

    let command = lab.play(&user.args("renew-certificates --yes"));
    lab.ssh("cp1", "mv /etc/kubernetes/pki/front-proxy-ca.key /root/");
    assert_has(
        &command.code(2).run().unwrapped(),
        &["front-proxy-client.crt", "front-proxy-ca.key is missing"],
    );
    lab.ssh("cp1", "mv /root/front-proxy-ca.key /etc/kubernetes/pki/");
    println!("{}", command.run());
    let nodes = lab.ssh("cp1", "kubectl --kubeconfig ~/.kube/config get nodes");
    assert_eq!(nodes.matches(" Ready ").count(), hosts.len(), "{nodes}");
    lab.kubectl(&["logs", "deployment/app"]);
    assert!(!lab.kup("renew-certificates --check").contains("EXPIRED"));
    assert_eq!(lab.lease(), "");
    lab.play(&user.args("verify")).run();
}

#[test]
#[ignore = "takes long: make chaos"]
fn expired_cluster_comes_back() {
    renew_expired("single", 1);
}

#[test]
#[ignore = "takes long: make chaos"]
fn expired_cluster_of_three_control_planes_comes_back() {
    renew_expired("repaired", 3);
}

#[test]
#[ignore = "takes long: make chaos"]
fn nobody_notices_a_renewal_on_three_control_planes() {
    let (lab, user) = (Lab::new("repaired", 3, 1), Lab::user());
    lab.start_app();
    let requests = format!(
        "for n in $(seq 3000); do [ -e /root/stop ] && break; {KUBECTL} label --overwrite namespace default n=$n 2>&1; \
         sleep 0.3; done; rm /root/stop"
    );
    let answers = std::thread::scope(|scope| {
        let answers = scope.spawn(|| lab.ssh("cp1", &requests));
        let renewed = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| renew(&lab, &user)));
        lab.ssh("cp1", "touch /root/stop");
        println!("{}", renewed.expect("a renewal"));
        answers.join().expect("the requests")
    });
    let failed: Vec<_> = answers.lines().filter(|line| !line.ends_with("labeled")).collect();
    println!("{} of {} writes failed", failed.len(), answers.lines().count());
    assert_eq!(failed, [""; 0]);
    assert_unnoticed(&lab);
}

fn change_settings(lab: &Lab, user: &Test) {
    let state = || [FILES, PROCESSES].map(|script| lab.on_all_hosts(script));
    let before = state();
    let export = lab.play(&user.args("reconfigure --export")).run().stdout;
    let apply = |text: &str| {
        lab.play(
            &user
                .file("settings.yml", text)
                .args("reconfigure --yes -v")
                .arg(user.path("settings.yml")),
        )
    };
    let with = |section: &str, name: &str, value: &str| {
        export.replace(&format!("{section}: {{}}"), &with_flag(section, name, value))
    };
    for (text, reason) in [
        (with("apiServer", "no-such-flag", "1"), "unknown flag"),
        (with("apiServer", "audit-policy-file", "/missing"), "/missing"),
        (
            export.replace("syncFrequency:", "maxPod: 1\nsyncFrequency:"),
            "does not know the field maxPod",
        ),
        (
            export.replace("HighThresholdPercent: 100", "HighThresholdPercent: 101"),
            "kubelet refuses",
        ),
    ] {
        assert_has(&apply(&text).code(2).run().unwrapped(), &[reason]);
        assert_eq!(state(), before);
    }

    // The trial does not start the scheduler, and ends the kubelet before it opens its logs.
    for (text, reason) in [
        (with("scheduler", "config", "/missing"), "open /missing"),
        (
            export.replace("syncFrequency:", "containerLogMaxFiles: 1\nsyncFrequency:"),
            "the kubelet keeps ending",
        ),
    ] {
        let broken = apply(&text).code(2).run().unwrapped();
        assert_has(
            &broken,
            &["cp1 does not work with the settings, and has its previous ones again", reason],
        );
        assert_eq!(state()[0], before[0]);
    }

    let right = with("apiServer", "event-ttl", "2h")
        .replace("apiServer: {", "apiServer: {certSANs: [api.lab.example], ")
        .replace("syncFrequency:", "registryBurst: 77\nsyncFrequency:")
        .replace("enableProfiling: false", "enableProfiling: true");
    println!("{}", apply(&right).run());
    let assert_settings = || {
        for host in lab.hosts() {
            let running =
                lab.kubectl(&["get", "--raw", &format!("/api/v1/nodes/{host}/proxy/configz")]);
            assert_has(&running, &["\"registryBurst\":77"]);
            assert_has(&lab.ssh(&host, PROXY), &["\"EnableProfiling\":true"]);
            if host.starts_with("cp") {
                let served = "openssl s_client -connect 127.0.0.1:6443 </dev/null 2>/dev/null | openssl x509 -noout -text";
                assert_has(
                    &lab.ssh(&host, &format!("{PROCESSES}; {served}")),
                    &["--event-ttl=2h", "DNS:api.lab.example"],
                );
            }
        }
    };
    assert_settings();
    let changed = state();
    let again = apply(&right).run();
    assert!(recap(&again).values().all(|counts| counts["changed"] == 0), "{again}");
    assert_eq!(state(), changed);

    lab.play(&user.args(&format!("upgrade --yes --to {}", versions::all()[1]))).run();
    assert_settings();
}

#[test]
#[ignore = "takes long: make chaos"]
fn furnished_cluster_is_reconfigured_and_renewed() {
    let (lab, user) = furnished("furnished", 1, TRAITS);
    lab.start_app();
    renew(&lab, &user);
    lab.play(&user.args("etcd defragment --yes")).run();
    change_settings(&lab, &user);
    assert_furnished(&lab);

    let dropped =
        lab.play(&user.args(r#"reconfigure --yes -e '{"drop_edits": ["kubelet:maxPods"]}'"#)).run();
    assert_has(&dropped.unwrapped(), &["These nodes are drained: w1"]);
    assert!(!lab.ssh("w1", FILES).contains("maxPods"));
}

#[test]
#[ignore = "takes long: make chaos"]
fn three_control_planes_are_reconfigured() {
    let lab = Lab::new("repaired", 3, 1);
    lab.start_app();
    change_settings(&lab, &Lab::user());
}

#[test]
#[ignore = "takes long: make chaos"]
fn members_are_replaced_without_a_lost_write() {
    let (lab, user) = (Lab::new("repaired", 3, 1), Lab::user());
    lab.start_app();
    let writer = Writer::start(&lab);
    replace_member(&lab, "cp1", "rm -r /var/lib/etcd/member");
    let etcdctl =
        "cd /etc/kubernetes/pki/etcd; etcdctl --cacert ca.crt --cert peer.crt --key peer.key";
    lab.ssh(
        "cp3",
        &format!("{etcdctl} member add failed --learner --peer-urls https://127.0.0.1:1"),
    );
    replace_member(
        &lab,
        "cp2",
        "dd if=/dev/urandom of=/var/lib/etcd/member/snap/db bs=4096 count=64 conv=notrunc",
    );
    lab.ssh("cp2", "ls /var/lib/etcd/member.failed-*/snap/db");

    assert_unnoticed(&lab);

    reinstall(&lab, "cp3");
    writer.assert_nothing_is_lost(&lab);

    for host in ["cp2", "cp3"] {
        lab.ssh(host, "mv /etc/kubernetes/manifests/etcd.yaml /root/ && pkill -KILL -x etcd");
    }
    lab.wait_until("etcd has no quorum", |lab| {
        etcd_status(lab)["members"] == serde_json::json!([])
    });
    let refused = lab.play(&user.args("etcd replace-member cp2 --yes")).code(2).run();
    assert_has(&refused.unwrapped(), &["no quorum", "kup-play restore-etcd.yml"]);
}

#[test]
#[ignore = "takes long: make chaos"]
fn members_of_a_furnished_cluster_are_replaced() {
    let (lab, user) = furnished("furnished-ha", 3, &format!("{TRAITS},containerd-2"));
    for addon in ["deployment/coredns", "daemonset/kube-proxy"] {
        lab.kubectl(&["-n", "kube-system", "rollout", "status", addon, "--timeout=300s"]);
    }
    lab.start_app();
    let writer = Writer::start(&lab);
    replace_member(&lab, "cp2", "rm -r /var/lib/etcd-from-backup/member");
    assert_unnoticed(&lab);
    assert_furnished(&lab);

    reinstall(&lab, "cp3");
    let server = "--server https://cp3:6443 get secret orders -o yaml";
    assert_has(&lab.ssh("cp3", &format!("{KUBECTL} {server}")), &["word: ZXhhbXBsZQ=="]);
    let flags = ["--quota-backend-bytes=8589934592", "--bind-address=0.0.0.0"];
    assert_has(&lab.ssh("cp3", PROCESSES), &flags);
    let kept = ["/var/lib/etcd-from-backup", "memory: 123Mi", "containerLogMaxFiles: 7"];
    assert_has(&lab.ssh("cp3", FILES), &kept);

    let broken =
        reconfigure(&lab, &user, &with_flag("scheduler", "config", "/missing")).code(2).run();
    assert!(broken.contains("Stopped: ") && !broken.contains("kup-play resume"), "{broken}");
    writer.assert_nothing_is_lost(&lab);
}

fn defragment_full_database(name: &str, control_planes: usize) {
    let (lab, user) = (Lab::new(name, control_planes, 1), Lab::user());
    lab.start_app();
    reconfigure(
        &lab,
        &user,
        &format!("etcd: {{{}}}", with_flag("local", "quota-backend-bytes", "33554432")),
    )
    .run();
    let fill = format!(
        "{KUBECTL} create configmap large; for n in $(seq 200); do head -c 600000 /dev/urandom | base64 > /root/large; \
         {KUBECTL} create configmap large --from-file=/root/large --dry-run=client -o json | {KUBECTL} replace -f - 2>&1 || break; done"
    );
    assert_has(&lab.ssh("cp1", &fill), &["database space exceeded"]);
    assert_has(&etcd_status(&lab)["alarms"].to_string(), &["NOSPACE"]);
    println!("{}", lab.play(&user.args("etcd defragment --yes")).run());
    lab.kubectl(&["create", "configmap", "written"]);
    assert_unnoticed(&lab);
    assert_eq!(etcd_status(&lab)["healthy"], true);
}

#[test]
#[ignore = "takes long: make chaos"]
fn full_database_accepts_writes_again() {
    defragment_full_database("single", 1);
}

#[test]
#[ignore = "takes long: make chaos"]
fn three_full_databases_accept_writes_again() {
    defragment_full_database("repaired", 3);
}

fn kill_repairs(name: &str, control_planes: usize) {
    let (lab, mut killer) = (Lab::new(name, control_planes, 1), Killer::new());
    lab.start_app();
    let (user, writer) = (killer.user.clone(), Writer::start(&lab));
    let settings =
        |value: &str| reconfigure(&lab, &user, &with_flag("apiServer", "event-ttl", value));
    let words = ["renew-certificates", "reconfigure", "etcd defragment", "etcd replace-member cp2"];
    for words in &words[..if control_planes == 1 { 3 } else { 4 }] {
        let command = |value| match *words {
            "reconfigure" => settings(value),
            words => lab.play(&user.args(words).arg("--yes")),
        };
        // An undisturbed run holds the lock, and tells how long the command takes.
        let (began, mut first) = (Instant::now(), command("2h").start());
        first.wait_until("the lock", || !lab.lease().is_empty());
        let other = if *words == "reconfigure" {
            reconfigure(&lab, &Lab::user(), "scheduler: {}")
        } else {
            lab.play(&Lab::user().args(words).arg("--yes"))
        };
        assert_has(&other.code(4).run().unwrapped(), &["has held the lock"]);
        let first = first.end();
        assert!(first.is_success(), "{first}");
        killer.run(&command("3h"), 5, began.elapsed().mul_f64(0.8));
    }
    println!("{:?}", killer.kills);
    assert_eq!(
        lab.on_all_hosts(PROCESSES).concat().matches("--event-ttl=3h").count(),
        control_planes
    );
    assert_eq!(etcd_status(&lab)["healthy"], true);
    assert_eq!((lab.cordoned(), lab.lease()), Default::default());
    writer.assert_nothing_is_lost(&lab);
}

#[test]
#[ignore = "takes long: make chaos"]
fn repairs_complete_after_kills() {
    kill_repairs("single", 1);
}

#[test]
#[ignore = "takes long: make chaos"]
fn repairs_of_three_control_planes_complete_after_kills() {
    kill_repairs("repaired", 3);
}
