//! Three control plane nodes that the operator upgrades from within, and the rehearsal of an upgrade.

use jiff::{SignedDuration, Timestamp};
use serde_json::json;

use crate::harness::Lab;
use crate::support::versions::new;

#[test]
fn operator_upgrades_its_own_cluster_on_schedule() {
    let lab = Lab::new(3, 1);
    lab.start_app();
    lab.install_operator(&[("own", &lab)]);
    let at = |minutes, format: &str| {
        (Timestamp::now() + SignedDuration::from_mins(minutes)).strftime(format).to_string()
    };
    let spec = json!({
        "version": new(), "ssh": {"secret": "ssh-own"}, "storage": "kup-play",
        "schedule": {"cron": at(2, "%M %H * * *")},
        "window": {"start": at(-60, "%H:%M"), "end": at(120, "%H:%M")},
        // The pod that leaves its node is not a failure.
        "rollback": {},
    });
    let watch = lab.watch_app();

    assert_eq!(lab.apply_upgrade("own", &spec), "");
    lab.wait_for_phase("own", "Waiting");
    let status = lab.wait_for_phase("own", "Succeeded");

    // The pod has left its node before that was drained.
    assert!(status["run"]["job"].as_u64() > Some(1), "{status:#}");
    assert!(watch.fewest_ready() >= 2);
    lab.assert_version(new());
}

#[test]
fn upgrade_is_rehearsed_with_the_objects_of_a_backup() {
    let lab = Lab::new(3, 1);
    lab.create_shop();
    lab.start_app();
    lab.kup("backup").run();
    let user = Lab::user();

    // The cluster of the backup is deleted, and created again. Hosts of the lab have no modules of the kernel.
    let variables = json!({
        "rehearse_backup": lab.list_backups()[0], "kube_version": new(), "backup_root": user.path("rehearsed"),
        "rehearse_confirm": true, "rehearse_replaces_original": true,
        "rehearse_options": "--ignore-preflight-errors=all", "rehearse_image": "docker.io/library/pause:1",
    });
    let rehearsal = lab.play(&user.args("rehearse.yml -e").arg(variables.to_string()));
    rehearsal.stdout_contains("succeeded on 4 hosts").run();

    assert_eq!(lab.versions(), [new(); 4]);
    lab.kubectl(&["-n", "shop", "get", "deployment", "web"]);
}
