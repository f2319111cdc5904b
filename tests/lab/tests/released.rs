//! Runs and playbooks of the last release, which `tests/released` builds.

use crate::support::lab::{self, Lab};
use crate::support::versions::{new, old};

/// Returns the path of the released program.
fn release() -> String {
    String::from_utf8_lossy(&lab::run("tests/released", &[]).stdout).trim().to_owned()
}

#[test]
#[ignore = "takes long: make chaos"]
fn interrupted_run_and_playbooks_of_the_release_work() {
    let program = release();
    let lab = Lab::new("back", 1, 1);
    let user = Lab::user();
    let user = user.current_dir(user.directory());
    let upgrade = format!("upgrade --yes --to {}", new());

    let mut run = lab.play(&user.program(&program).args(&upgrade)).start();
    run.wait_until("the worker", || user.begun("Install kubelet and kubectl", "w1") > 0);
    run.kill();
    user.args("resume --yes").run();
    assert_eq!((lab.versions(), lab.cordoned()), (vec![new().to_owned(); 2], Vec::new()));

    user.program(&program).args("init").run();
    let copied = |words: &str, name: &str| {
        lab.play(&user.args(words))
            .stderr_contains(&format!("Using the playbook {name} in this directory"))
            .run();
    };
    copied("rollback --yes", "rollback.yml");
    assert_eq!(lab.versions(), [old(), old()]);
    copied(&upgrade, "upgrade.yml");
    assert_eq!(lab.versions(), [new(), new()]);
    copied("verify", "verify.yml");
    copied("maintenance --yes -e maintenance_packages=false", "maintenance.yml");
}

#[test]
#[ignore = "takes long: make chaos"]
fn cluster_that_the_release_has_upgraded_is_rolled_back() {
    let (lab, user) = (Lab::new("back", 1, 1), Lab::user());
    let before = lab.objects();
    let root = format!("-e backup_root={}", user.path("elsewhere").display());
    lab.play(&user.program(release()).args(&format!("upgrade --yes --to {} {root}", new()))).run();

    let refused = lab.play(&user.args("rollback --yes")).code(2).run();
    assert!(refused.unwrapped().contains("name it with -e rollback_backup=DIRECTORY"), "{refused}");
    assert_eq!(lab.versions(), [new(), new()]);
    let rolled_back = lab.play(&user.args(&format!("rollback --yes {root}"))).run();
    assert!(
        rolled_back.unwrapped().contains("from after the upgrade are unknown"),
        "{rolled_back}"
    );
    assert_eq!(lab.versions(), [old(), old()]);
    lab.assert_objects(&before);
}
