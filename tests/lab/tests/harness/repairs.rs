//! Steps and checks that the scenarios with repairs share.

use std::thread::sleep;
use std::time::Duration;

use serde_json::Value as Json;

use super::settings::{reconfigure, with_flag};
use super::{KUBECTL, Lab, Writer, assert_has};
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::new;

/// Prints the processes of Kubernetes on a host.
pub(crate) const PROCESSES: &str =
    "pgrep -a -f '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler|/usr/bin/kubelet) '";
/// Prints the checksums of a host's certificates and kubeconfigs, one on each line.
const CERTIFICATES: &str = "find /etc/kubernetes /var/lib/kubelet/pki '(' -name '*.crt' -o -name '*.conf' -o -name '*-current.pem' ')' \
    ! -name '*ca.crt' ! -name kubelet.conf | sort | xargs sha256sum";

pub(crate) fn etcd_status(lab: &Lab) -> Json {
    let output = lab.kup("etcd status --format json").start().end();
    serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{error}: {output}"))
}

/// Renews the certificates, and checks that all are new, and that all components have restarted.
pub(crate) fn renew(lab: &Lab, user: &Test) -> Output {
    let state = || [CERTIFICATES, PROCESSES].map(|script| lab.on_all_hosts(script)).concat();
    let before = state();
    let check = lab.play(&user.args("renew-certificates --check"));
    check.stdout_contains("/etc/kubernetes/pki/etcd/peer.crt").run();
    assert_eq!(state(), before);

    let output = lab.play(&user.args("renew-certificates --yes")).run();
    for (before, after) in before.iter().zip(state()) {
        assert_eq!(before.lines().count(), after.lines().count(), "{before}\n{after}");
        let same = before.lines().find(|line| after.lines().any(|new| new == *line));
        assert_eq!(same, None, "{after}");
    }
    output
}

/// Lets all certificates expire, and brings the cluster back with one command.
pub(crate) fn renew_expired(lab: &Lab) {
    lab.start_app();
    expire_certificates(lab);
    let precheck = lab.kup(&format!("precheck --to {}", new())).code(2).run();
    let fix = format!("Fix: kup-play renew-certificates -i {}", lab.inventory().display());
    assert_has(&precheck, &[&fix]);

    let command = lab.kup("renew-certificates --yes");
    lab.ssh("cp1", "mv /etc/kubernetes/pki/front-proxy-ca.key /root/");
    let refused = command.code(2).run();
    assert_has(&refused, &["front-proxy-client.crt", "front-proxy-ca.key is missing"]);
    lab.ssh("cp1", "mv /root/front-proxy-ca.key /etc/kubernetes/pki/");
    println!("{}", command.run());

    let nodes = lab.ssh("cp1", "kubectl --kubeconfig ~/.kube/config get nodes");
    assert_eq!(nodes.matches(" Ready ").count(), lab.hosts().len(), "{nodes}");
    lab.kubectl(&["logs", "deployment/app"]);
    assert!(!lab.kup("renew-certificates --check").run().contains("EXPIRED"));
    lab.assert_released();
    lab.kup("verify").run();
}

fn expire_certificates(lab: &Lab) {
    lab.ssh("cp1", "cp /etc/kubernetes/pki/ca.* /srv/shared/");
    lab.on_all_hosts(include_str!("../../../data/repairs/expire.sh"));
    // Old clusters have the certificate in the kubeconfig.
    let embed = "for part in certificate key; do sed -i \"s|client-$part: .*|client-$part-data: $(base64 -w0 \
        /var/lib/kubelet/pki/kubelet-client-current.pem)|\" /etc/kubernetes/kubelet.conf; done; systemctl restart kubelet";
    lab.ssh("w1", embed);
    lab.ssh("cp1", "mkdir -p ~/.kube && cp /etc/kubernetes/admin.conf ~/.kube/config");

    // The components restart, and fail to start.
    sleep(Duration::from_secs(60));
    assert!(!lab.succeeds("cp1", &format!("{KUBECTL} --request-timeout=10s get nodes")));
}

/// Fills the database up to its quota, and defragments it.
pub(crate) fn defragment_full_database(lab: &Lab) {
    lab.start_app();
    let users = lab.start_users(&["app"]);
    let quota = format!("etcd: {{{}}}", with_flag("local", "quota-backend-bytes", "33554432"));
    reconfigure(lab, &Lab::user(), &quota).run();
    let fill = format!(
        "{KUBECTL} create configmap large; for n in $(seq 200); do head -c 600000 /dev/urandom | base64 > /root/large; \
         {KUBECTL} create configmap large --from-file=/root/large --dry-run=client -o json | {KUBECTL} replace -f - 2>&1 || break; done"
    );
    assert_has(&lab.ssh("cp1", &fill), &["database space exceeded"]);
    assert_has(&etcd_status(lab)["alarms"], &["NOSPACE"]);

    println!("{}", lab.kup("etcd defragment --yes").run());

    lab.kubectl(&["create", "configmap", "written"]);
    users.assert_unnoticed();
    assert_eq!(etcd_status(lab)["healthy"], true);
}

/// Checks that a reconfiguration and these commands respect the lock, and complete although they are killed.
pub(crate) fn kill_repairs(lab: &Lab, commands: &[&str], stride: usize) {
    lab.start_app();
    let user = Lab::user();
    let commands = commands.iter().map(|words| lab.play(&user.args(words).arg("--yes")));
    let setting = reconfigure(lab, &user, &with_flag("apiServer", "event-ttl", "3h"));
    let commands: Vec<_> = commands.chain([setting]).collect();
    lab.while_locked(|| {
        for command in &commands {
            assert_has(&command.code(4).run(), &["has held the lock"]);
        }
    });

    let writer = Writer::start(lab);
    for command in &commands {
        assert!(!lab.run_with_kills(&user, command, stride).is_empty(), "{command:?}");
    }

    let control_planes = lab.hosts().iter().filter(|host| host.starts_with("cp")).count();
    let processes = lab.on_all_hosts(PROCESSES).concat();
    assert_eq!(processes.matches("--event-ttl=3h").count(), control_planes);
    assert_eq!(etcd_status(lab)["healthy"], true);
    lab.assert_released();
    writer.assert_nothing_is_lost(lab);
}
