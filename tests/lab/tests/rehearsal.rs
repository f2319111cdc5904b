//! The rehearsal of a furnished cluster's upgrade, with the commands of its guide, as a user without root.

use std::fs;

use crate::harness::furniture::{COMMANDS, with_applications};
use crate::harness::{Lab, assert_has};
use crate::support::guides::{self, REHEARSAL};
use crate::support::test::Test;
use crate::support::versions::{minor, new};

const ENCRYPTION: &str = "cat /etc/kubernetes/enc/enc.yaml";

/// Hosts of the lab have no modules of the kernel, and no images from a registry.
const SETTINGS: &str = "
cluster_name: production
notifications: [{command: 'touch PAGED'}]
rehearse_options: --ignore-preflight-errors=all
rehearse_image: docker.io/library/pause:1
";

#[test]
fn upgrade_is_rehearsed_apart_from_production() {
    let production = with_applications();
    production.kubectl(&["label", "node", "w1", "example.com/pool=shop"]);
    let user = Test::new().unprivileged();
    let hook = format!(
        "- {{command: touch {}, delegate_to: localhost, become: false}}",
        user.path("hooked").display()
    );
    user.file("inventory.yml", production.inventory_for(&user, "production").to_string())
        .file(
            "group_vars/all.yml",
            SETTINGS.replace("PAGED", &user.path("paged").to_string_lossy()),
        )
        .file("hooks/before_node.yml", hook);
    let backups = |path: &str| {
        let entries = fs::read_dir(user.path(path))
            .expect("backups")
            .flatten()
            .filter(|entry| entry.path().is_dir());
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect::<Vec<_>>()
    };

    let [backup, rehearse] = guides::commands(REHEARSAL);
    user.args(backup).run();
    fs::remove_file(user.path("paged")).expect("production has not notified");
    let key = production.ssh("cp1", ENCRYPTION);

    // A rehearsal needs only the backup, so a third cluster can take the place of production.
    drop(production);
    let spare = Lab::new(1, 1);
    spare.start_app();
    user.file("rehearsal.yml", spare.inventory_for(&user, "spare").to_string());
    let rehearse =
        rehearse.replace("20261218T183200Z", &backups("backups")[0]).replace("1.36", minor(new()));
    let rehearse = user.args(&rehearse).arg("--yes");

    let refusal = rehearse.code(2).stderr_contains("default/deployments.apps/app").run().stderr;
    let name = refusal
        .split_whitespace()
        .find(|word| word.starts_with("rehearse_delete="))
        .expect("a hint");
    let output = rehearse.arg("-e").arg(name).stderr_contains("The rehearsal").run();
    println!("{output}");

    assert_eq!(spare.versions(), [new(); 2]);
    assert!(!user.path("paged").exists() && !user.path("hooked").exists());
    assert!(backups("backups").len() == 1 && !backups("rehearsals/backups").is_empty());
    assert_has(
        &spare.ssh("cp1", COMMANDS),
        &["--encryption-provider-config=", "--quota-backend-bytes=8589934592"],
    );
    assert_has(
        &spare.kubectl(&["get", "--raw", "/api/v1/nodes/w1/proxy/configz"]),
        &["\"maxPods\":250"],
    );
    assert_has(&spare.kubectl(&["get", "nodes", "-l", "example.com/pool=shop"]), &["w1"]);
    assert_ne!(spare.ssh("cp1", ENCRYPTION), key);
    assert_eq!(spare.kubectl(&["get", "secrets,jobs", "-o", "name"]), "");

    // The next rehearsal can delete this cluster without its name.
    rehearse.arg("--check").stdout_contains("a rehearsal has created").run();
}
