//! Runs and playbooks of an earlier release, which `tests/released` builds.

use std::process::Command;

use crate::harness::{Lab, assert_has};
use crate::support::versions::{new, old};

/// Returns the path of the released program.
fn release() -> String {
    let output = Command::new("tests/released").output().expect("cannot run tests/released");
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

#[test]
fn its_interrupted_run_and_its_playbooks_work() {
    let program = release();
    let lab = Lab::new(1, 1);
    let user = Lab::user();
    let user = user.current_dir(user.directory());

    let mut run = lab.upgrade(&user.program(&program)).start();
    run.wait_until("the worker", || user.begun("Install kubelet and kubectl", "w1") > 0);
    run.kill();
    user.args("resume --yes").run();
    lab.assert_version(new());

    user.program(&program).args("init").run();
    let copied = |words: &str, name: &str| {
        let message = format!("Using the playbook {name} in this directory");
        lab.play(&user.args(words)).stderr_contains(&message).run();
    };
    copied("rollback --yes", "rollback.yml");
    lab.assert_version(old());
    copied(&format!("upgrade --yes --to {}", new()), "upgrade.yml");
    lab.assert_version(new());
    copied("verify", "verify.yml");
    copied("maintenance --yes -e maintenance_packages=false", "maintenance.yml");
}

#[test]
fn its_upgrade_is_rolled_back() {
    let program = release();
    let lab = Lab::new(1, 1);
    let before = lab.objects();
    let user = Lab::user();
    let root = format!("-e backup_root={}", user.path("elsewhere").display());
    lab.upgrade(&user.program(program)).args(&root).run();

    let rollback = lab.play(&user.args("rollback --yes"));
    assert_has(&rollback.code(2).run(), &["name it with -e rollback_backup=DIRECTORY"]);
    assert_eq!(lab.versions(), [new(), new()]);

    assert_has(&rollback.args(&root).run(), &["from after the upgrade are unknown"]);
    lab.assert_version(old());
    lab.assert_objects(&before);
}
