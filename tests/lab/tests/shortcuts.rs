//! The shortcuts while static pods are replaced, their fallbacks, and `shorten_outages: false`.

use crate::harness::settings::{reconfigure, with_flag};
use crate::harness::{Lab, assert_has};

const WOKEN: &str = "kubelet woken";
const RELEASED: &str = "Lease of a dead leader";
const KUBECTL: &str = "kubectl --kubeconfig /etc/kubernetes/admin.conf -n kube-system";

/// Applies sections of the `ClusterConfiguration`, and returns the debug log.
fn change(lab: &Lab, sections: &str, options: &str) -> String {
    let user = Lab::user();
    let run = reconfigure(lab, &user, sections).args(options);
    run.env("KUP_PLAY_DEBUG_LOG", user.path("debug.log")).run();

    assert_eq!(lab.ssh("cp1", "find /etc/kubernetes/manifests -name '.kup*'"), "");
    assert!(!lab.ssh("cp1", &format!("{KUBECTL} get pods")).contains("kup-play"));
    user.read("debug.log")
}

fn etcd(snapshots: &str) -> String {
    format!("etcd: {{{}}}", with_flag("local", "snapshot-count", snapshots))
}

#[test]
fn each_shortcut_works_or_falls_back() {
    let lab = Lab::new(1, 1);
    // The kubelet names each log after the number of restarts.
    let starts = || {
        let last = lab.ssh("cp1", "ls -v /var/log/pods/*kube-apiserver*/*/ | tail -n 1");
        last.trim().trim_end_matches(".log").parse::<u32>().expect("a number")
    };
    let before = starts();

    assert_has(&change(&lab, &etcd("10001"), ""), &[WOKEN]);
    assert_eq!(starts(), before, "the API server outlives its etcd");

    lab.ssh("cp1", "mv /usr/bin/ss /root/");
    change(&lab, &etcd("10002"), "");
    assert_eq!(starts(), before + 1);
    lab.ssh("cp1", "mv /root/ss /usr/bin/");

    let with = |section: &str, value: &str| {
        format!("{}\n{}", etcd("10002"), with_flag(section, "v", value))
    };
    assert_has(&change(&lab, &with("apiServer", "1"), ""), &["is_idle=true"]);

    lab.ssh("cp1", &format!("systemd-run {KUBECTL} logs --follow daemonset/kube-proxy"));
    assert_has(&change(&lab, &with("apiServer", "2"), ""), &["is_idle=false"]);

    assert_has(&change(&lab, &with("controllerManager", "1"), ""), &[RELEASED]);

    let log = change(&lab, &with("controllerManager", "2"), "-e shorten_outages=false");
    assert!(![WOKEN, RELEASED, "signal sent"].iter().any(|line| log.contains(line)), "{log}");
    assert_has(&lab.ssh("cp1", "pgrep -a -f '^kube-controller-manager '"), &["--v=2"]);
    lab.kup("reconfigure --export").stdout_contains("snapshot-count").run();
}
