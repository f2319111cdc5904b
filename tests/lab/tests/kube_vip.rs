//! An endpoint that a stand-in for kube-vip holds, through an upgrade of three control plane nodes.

use std::fs;

use crate::harness::{Lab, assert_has, report};
use crate::support::versions::new;

#[test]
fn address_moves_before_each_api_server_stops() {
    let lab = Lab::with_options(3, 0, "--furnish kube-vip");
    let (user, log) = (Lab::user(), lab.path("shared/kube-vip.log"));
    fs::write(&log, "").expect("cannot empty the log");

    let output = lab.upgrade(&user).run();

    println!("{output}");
    lab.assert_version(new());
    let handovers = fs::read_to_string(log).expect("the log");
    assert!(handovers.contains("released") && !handovers.contains("expired"), "{handovers}");
    assert_has(&output, &["the endpoint"]);
    assert!(report(&user)["endpoint_outage"].is_number());

    // Each instance has read the renewed kubeconfig.
    lab.on_all_hosts(
        "cmp /proc/$(pgrep -x kube-vip)/root/etc/kubernetes/admin.conf /etc/kubernetes/admin.conf",
    );
    lab.on_all_hosts("test $(date -d \"$(ps -C kube-vip -o lstart=)\" +%s) -ge $(stat -c %Y /etc/kubernetes/admin.conf)");
}
