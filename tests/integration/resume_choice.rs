//! The runs that `kup-play resume` offers and refuses.

use serde_json::{Value as Json, json};

use crate::support::test::Test;

/// Writes the journal of a command whose only task has changed something. `part` is the part of that task in an upgrade.
fn with_run(test: &Test, id: &str, [command, inventory, part]: [&str; 3], code: u8) -> Test {
    let at = "2026-01-01T00:00:00Z";
    let records = [
        json!({"record": "run", "version": 1, "id": id, "at": at, "operator": "", "folder": "/",
            "options": {"of_command": true, "common": {"inventory": [inventory]}},
            "playbooks": [format!("{command}.yml")], "files": [], "extra_vars": [], "withheld": []}),
        json!({"record": "ended", "at": at, "host": "*", "task": "a", "turn": 0, "name": "a", "module": "a",
            "again": true, "part": part, "milestones": [], "result": {"changed": true}}),
        json!({"record": "end", "at": at, "code": code}),
    ];
    let lines: Vec<_> = records.iter().map(Json::to_string).collect();
    let test = test.file(&format!("own-state/runs/{id}/journal.jsonl"), lines.join("\n") + "\n");
    test.env("KUP_PLAY_STATE_DIR", test.path("own-state"))
}

#[test]
fn failed_verification_is_not_offered() {
    let test = with_run(&Test::new(), "r1", ["verify", "a.yml", "other"], 2);

    test.args("resume --yes").code(1).stderr_contains("no matching run found").run();
}

#[test]
fn runs_without_a_known_cluster_are_of_several_inventories() {
    let test = with_run(&Test::new(), "r1", ["backup", "a.yml", "other"], 2);
    let test = with_run(&test, "r2", ["backup", "b.yml", "other"], 2);

    test.args("resume --yes").code(1).stderr_contains("several inventories have").run();
}

#[test]
fn upgrade_is_refused_after_its_rollback() {
    let test = with_run(&Test::new(), "r1", ["upgrade", "a.yml", "upgrade"], 2);
    let test = with_run(&test, "r2", ["rollback", "a.yml", "rollback"], 0);

    test.args("resume r1").code(1).stderr_contains("run r2 has rolled it back").run();
}
