//! An upgrade in three parts under other names than those of the nodes. The last part drains two workers at once.

use crate::harness::{Lab, assert_has};
use crate::support::versions::{minor, new};

#[test]
fn nobody_notices_an_upgrade_in_three_parts() {
    let lab = Lab::new(1, 3);
    let users = lab.start_users(&lab.start_services());
    let inventory = ["cp1", "w1", "w2", "w3"].iter().fold(lab.read_inventory(), |text, node| {
        text.replace(&format!(" {node}:"), &format!(" host-{node}:"))
    });
    let upgrade = || {
        let user = Lab::user().file("inventory.yml", &inventory);
        user.current_dir(user.directory())
            .args("upgrade --yes -i inventory.yml --to")
            .arg(minor(new()))
    };

    assert_has(
        &upgrade().args("--limit kube_control_plane").run(),
        &["finished the selected nodes", "host-w1, host-w2"],
    );
    assert_has(&upgrade().args("--limit host-w1").run(), &["2 nodes are left"]);
    lab.assert_released();
    // Each part has another directory, and no journal of the others.
    let mut last = upgrade().args("-e worker_serial=2").start();
    last.wait_until("two cordons", || lab.cordoned() == ["w2", "w3"]);
    let output = last.end();
    println!("{output}");
    assert!(output.is_success());

    users.assert_unnoticed();
    lab.assert_version(new());
}
