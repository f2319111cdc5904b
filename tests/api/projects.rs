//! Clusters of people who bring their own variables, repository and kubeconfig.

use serde_json::{Value as Json, json};

use crate::cluster::Cluster;
use crate::support::files::containing;
use crate::support::released::WITH_INLINE_ROLLBACK;
use crate::support::versions::{minor, new};

/// Counts its runs. It prints the file `answer-N` in its Nth run if there is one, and otherwise `answer`.
const PLUGIN: &str = "#!/bin/sh\ncd \"$(dirname \"$0\")\"; echo >>logins\n\
    cat \"answer-$(wc -l <logins)\" 2>/dev/null || cat answer || { echo \"$@\" \"$WORD\"; exit 7; }\n";

#[test]
fn variables_are_announced_and_backups_stay_out_of_git() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    let plan = |variables: &str| {
        let plan = user.file("group_vars/all.yml", variables).args("plan --no-hosts --to");
        plan.arg(minor(new())).run()
    };

    let newer = plan("containerd_version: 2.2.0\ndrain_force: true\n");
    for text in [
        ", containerd 1.7.27 to 2.2.0",
        "group_vars/all.yml:1:21): containerd 1.7.27 to 2.2.0 on cp1",
        "group_vars/all.yml:2:14): pods without a controller are deleted",
    ] {
        newer.assert_message(text);
    }
    plan("containerd_version: 1.7.27-1\ndrain_force: false\n").assert_no_message("Because of");

    let older = user.file("group_vars/all.yml", "containerd_version: 1.7.20\nbackup_dir: ./kept\n");
    let findings = older.args("precheck --no-hosts --to").arg(minor(new())).run();
    findings.assert_message("the upgrade leaves it alone");
    findings.assert_message("-e containerd_version=");

    user.args("backup").run();
    user.args("backup -e backup_dir=kept/20260301T100000Z").run();
    let parts = "
        - {etcd_snapshot: {state: copied, dest: parts/etcd.db}, become: true}
        - {etcd_snapshot: {state: copied, dest: parts/etcd.db}, become: true}
        - k8s_export: {dest: parts/export}
        - k8s_export: {dest: parts/export}";
    user.env("KUP_PLAY_STATE_DIR", user.path("parts/state"))
        .tasks("cp1", parts)
        .arg("--journal")
        .run();
    // The files belong to the user without privileges.
    let git = user
        .file("kept/notes", "")
        .file("parts/etcd.db.md", "")
        .file("../home/.gitconfig", "[safe]\ndirectory = *\n")
        .program("git");
    git.args("init -q").run();
    git.args("status --short -uall kept parts")
        .stdout("?? kept/notes\n?? parts/etcd.db.md\n")
        .run();
}

#[test]
fn kubeconfig_works_with_one_login_and_shows_no_secret() {
    let cluster = Cluster::start();
    let _hosts = cluster.hosts();
    let visitor = cluster.visitor(None).executable("login", PLUGIN);
    let mut kubeconfig: Json =
        serde_json::from_str(&visitor.read("../home/.kube/config")).expect("a kubeconfig");
    let token = kubeconfig["users"][0]["user"]["token"].clone();
    let [certificate, key] = cluster.issue_certificate();
    let answer = |status: Json| json!({ "status": status }).to_string();

    // The first file has no current context, and the certificate is of X.509 version 1.
    kubeconfig["users"][0]["user"] =
        json!({"client-certificate": "ann.crt", "client-key": "ann.key"});
    let precheck = visitor
        .file("ann.crt", &certificate)
        .file("ann.key", &key)
        .file("first", "{apiVersion: v1, kind: Config, current-context: ''}")
        .file("own", kubeconfig.to_string())
        .env("KUBECONFIG", "first:own")
        .args("precheck --no-hosts --to")
        .arg(minor(new()));
    precheck.run();

    kubeconfig["users"][0]["user"] = json!({"exec": {
        "apiVersion": "client.authentication.k8s.io/v1", "command": visitor.path("login"),
        "args": ["--client=T0KEN"], "env": [{"name": "WORD", "value": "T0KEN"}],
    }});
    let failed = precheck.file("own", kubeconfig.to_string()).start().end();
    failed.assert_message("login: it has failed with exit status: 7");
    failed.assert_no_message("T0KEN");
    let task = visitor.tasks("localhost", "- lock_cluster: {kubeconfig: own}");
    task.args("-i localhost, -c local --journal").start().end().assert_message("exit status: 7");
    assert_eq!(containing(&visitor.runs(), "T0KEN"), [""; 0]);

    let soon = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1);
    let valid = answer(json!({"token": token, "expirationTimestamp": soon}));
    for (first, logins) in [
        (valid.clone(), 1),
        (answer(json!({"clientCertificateData": certificate, "clientKeyData": key})), 1),
        (answer(json!({"token": token, "expirationTimestamp": "2020-01-01T00:00:00Z"})), 2),
        (answer(json!({"token": "revoked"})), 2),
    ] {
        precheck.file("logins", "").file("answer-1", &first).file("answer", &valid).run();
        assert_eq!(visitor.read("logins").len(), logins, "{first}");
    }

    let rejected = precheck.file("logins", "").file("answer", answer(json!({"token": "revoked"})));
    assert!(!rejected.start().end().is_success() && visitor.read("logins").len() <= 3);
}

#[test]
fn containerd_archive_is_announced_only_by_a_run_that_installs_it() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let settings =
        "containerd_version: 2.1.4\ncontainerd_programs: {url: 'http://127.0.0.1:1/{version}'}\n";
    let user = || hosts.user(&cluster).file("group_vars/all.yml", settings);

    let refused = user().with_released_playbooks(WITH_INLINE_ROLLBACK).upgrade().code(5).run();
    refused.assert_message("this copy of the playbooks does not use containerd_programs");
    assert_eq!(hosts.calls(), []);

    hosts.change("cp1", |host| host.system.has_plain_containerd = true);
    let (plan, line) =
        (user().args("plan --to").arg(minor(new())), "comes from containerd_programs");
    plan.run().assert_message(line);
    plan.arg("--soak").run().assert_no_message(line);
}
