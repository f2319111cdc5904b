//! Runs, backups and playbooks of earlier releases, which `tests/released` builds.

use crate::harness::losses::lose_and_recover;
use crate::harness::{Lab, SERVE, assert_has, deployment, furniture};
use crate::support::released::{
    self, LAST_RELEASE, WITH_RUN_STATE, WITH_SHARED_VARIABLES, WITHOUT_BASELINE, WITHOUT_MARKS,
};
use crate::support::test::Test;
use crate::support::versions::{new, old};

/// Runs a command with the copy of the playbooks in the user's directory.
fn run_copy(lab: &Lab, user: &Test, words: &str, playbook: &str) {
    let message = format!("Using the playbook {playbook} in this directory");
    lab.play(&user.args(words)).stderr_contains(&message).run();
}

#[test]
fn last_release_is_recovered_resumed_and_its_playbooks_work() {
    let program = released::program(LAST_RELEASE);
    let lab = back_up_furnished(&program);

    lose_and_recover(&lab);
    resume_and_use_copy(&lab, &program);

    assert_has_secret(&lab);
}

/// Returns a cluster with edits and an app, of which a release has made a backup.
fn back_up_furnished(program: &str) -> Lab {
    let lab = furniture::furnished(1, "edits");
    lab.start_service(deployment("app", 2, SERVE));
    lab.play(&Lab::user().program(program).arg("backup")).run();
    lab
}

#[track_caller]
fn assert_has_secret(lab: &Lab) {
    assert_has(&lab.kubectl(&["get", "secret", "orders", "-o", "yaml"]), &["word: ZXhhbXBsZQ=="]);
}

/// Kills an upgrade of a release, and resumes it. Then rolls back, upgrades, verifies and maintains with its playbooks.
fn resume_and_use_copy(lab: &Lab, program: &str) {
    let user = Lab::user();
    let user = user.current_dir(user.directory());

    let mut run = lab.upgrade(&user.program(program)).start();
    run.wait_until("the worker", || user.begun("Restart the kubelet", "w1") > 0);
    run.kill();
    user.args("resume --yes").run();
    lab.assert_version(new());

    user.program(program).args("init").run();
    run_copy(lab, &user, "rollback --yes", "rollback.yml");
    lab.assert_version(old());
    run_copy(lab, &user, &format!("upgrade --yes --to {}", new()), "upgrade.yml");
    lab.assert_version(new());
    run_copy(lab, &user, "verify", "verify.yml");
    run_copy(lab, &user, "maintenance --yes -e maintenance_packages=false", "maintenance.yml");
}

#[test]
fn its_first_part_is_completed_and_rolled_back() {
    let program = released::program(WITHOUT_BASELINE);
    let lab = Lab::new(1, 1);
    lab.start_service(deployment("app", 2, SERVE));
    let before = lab.objects();
    let user = Lab::user();
    lab.upgrade(&user.program(&program)).args("--limit cp1").run();
    assert_eq!(lab.versions(), [new(), old()]);

    lab.upgrade(&user).run();
    lab.assert_version(new());

    lab.play(&user.args("rollback --yes")).run();
    lab.assert_version(old());
    lab.assert_objects(&before);
}

#[test]
fn its_soak_is_finished() {
    let program = released::program(WITH_SHARED_VARIABLES);
    let lab = Lab::new(1, 1);
    let user = Lab::user();
    lab.upgrade(&user.program(program)).arg("--soak").run();
    assert_eq!(lab.versions(), [old(), old()]);

    lab.play(&user.args("upgrade --yes --finish")).run();

    lab.assert_version(new());
    assert!(!lab.system("pod/kube-apiserver-cp1").contains("--emulated-version"));
}

#[test]
fn its_upgrade_is_rolled_back() {
    let program = released::program(WITHOUT_MARKS);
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

#[test]
fn its_backup_is_restored_twice() {
    let lab = back_up_furnished(&released::program(WITH_RUN_STATE));

    lose_and_recover(&lab);
    lab.kubectl(&["expose", "deployment", "app", "--name", "lost", "--port", "81"]);
    lab.wait_until("the rules of a new Service", |lab| {
        lab.service_rules("w1").contains("default/lost")
    });
    lose_and_recover(&lab);

    lab.wait_until("the end of those rules", |lab| {
        !lab.service_rules("w1").contains("default/lost")
    });
    assert_has_secret(&lab);
    lab.upgrade(&Lab::user()).run();
    lab.assert_version(new());
}
