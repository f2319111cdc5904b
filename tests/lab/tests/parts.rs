//! An upgrade in three parts under other names than those of the nodes, and rollbacks between parts and without a dead worker.

use crate::harness::{Lab, assert_has};
use crate::support::versions::{minor, new, old};

#[test]
fn nobody_notices_an_upgrade_in_three_parts() {
    let lab = Lab::new(1, 2);
    let users = lab.start_users(&lab.start_services());
    let inventory = ["cp1", "w1", "w2"].iter().fold(lab.read_inventory(), |text, node| {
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
        &["finished a part", "host-w1, host-w2"],
    );
    assert_has(&upgrade().args("--limit host-w1").run(), &["1 node is left"]);
    lab.assert_released();
    // Each part has another directory, and no journal of the others.
    println!("{}", upgrade().args("--limit host-w2").run());

    users.assert_unnoticed();
    lab.assert_version(new());
}

#[test]
fn rollback_after_the_second_part_leaves_out_a_dead_worker() {
    let lab = Lab::new(1, 3);
    let user = Lab::user();
    let rollback = lab.play(&user.args("rollback --yes"));
    lab.upgrade(&user).args("--limit cp1").run();
    lab.upgrade(&user).args("--limit w1,w2").run();
    lab.cut("w2");
    lab.wait_until("w2 is not Ready", |lab| {
        lab.kubectl(&["get", "node", "w2"]).contains("NotReady")
    });

    println!("{}", rollback.args("--limit !w2").run());

    assert_eq!(lab.versions(), [old(), old(), new(), old()]);
    lab.heal("w2");
    lab.wait_ready("w2");
    assert_eq!(lab.cordoned(), ["w2"]);

    println!("{}", rollback.args("--limit w2").run());
    lab.assert_version(old());
    lab.assert_released();
}
