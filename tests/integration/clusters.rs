//! Data and runs of several clusters on one machine: each belongs to its cluster.

use std::fs;
use std::path::Path;

use serde_json::{Value as Json, json};

use crate::support::apiserver::Apiserver;
use crate::support::run::{Output, Run};
use crate::support::test::Test;

/// Backs up one host and all objects, in the directory of a certain second.
const BACKUP: &str = "- hosts: all
  gather_facts: false
  vars: {backup_dir: \"{{ playbook_dir }}/backups/20261222T120000Z\"}
  tasks:
    - backup_directory: {path: \"{{ backup_dir }}\"}
    - file: {path: \"{{ backup_dir }}/{{ inventory_hostname }}\", state: directory}
    - command: tar czf {{ backup_dir }}/{{ inventory_hostname }}/state.tar.gz -C {{ playbook_dir }} site.yml
    - k8s_export: {dest: \"{{ backup_dir }}/resources\"}
    - backup_check: {path: \"{{ backup_dir }}\"}
    - old_backups: {path: \"{{ playbook_dir }}/backups\", keep: \"{{ keep | default(0) }}\"}
";

/// A cluster with a ConfigMap of its own.
fn cluster(uid: &str) -> Apiserver {
    let apiserver = Apiserver::start();
    apiserver.put_object(
        "/api/v1/namespaces/kube-system",
        json!({"metadata": {"name": "kube-system", "uid": uid}}),
    );
    apiserver.put_object("/version", json!({"gitVersion": "v1.35.6"}));
    apiserver.put_object("/apis", json!({"groups": []}));
    apiserver.put("default", "configmaps", uid);
    apiserver
}

/// The arguments and the environment for a cluster whose inventory has its name.
fn on(test: &Test, apiserver: &Apiserver, name: &str) -> Test {
    let kubeconfig = format!("{name}.conf");
    let test = test.file(&format!("{name}.ini"), "cp1 ansible_connection=local\n");
    let test = test.file(&kubeconfig, apiserver.kubeconfig());
    let path = test.path(&kubeconfig);
    test.env("K8S_AUTH_KUBECONFIG", path).args("-i").arg(format!("{name}.ini"))
}

fn describe(directory: &Path) -> Json {
    let text = fs::read(directory.join("resources/cluster.json")).expect("a complete backup");
    serde_json::from_slice(&text).expect("JSON")
}

fn backups(test: &Test) -> Vec<String> {
    let entries = fs::read_dir(test.path("backups")).expect("backups").flatten();
    // The other entry is a file for git.
    let entries = entries.filter(|entry| entry.path().is_dir());
    let mut names: Vec<_> =
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

#[test]
fn backups_that_begin_together_have_a_directory_each() {
    let test = Test::new().file("site.yml", BACKUP);
    let (prod, other) = (cluster("prod"), cluster("test"));
    let runs = [("prod", &prod), ("test", &other)]
        .map(|(name, apiserver)| on(&test, apiserver, name).arg("site.yml").start());
    let outputs: Vec<Output> = runs.into_iter().map(Run::end).collect();
    assert!(outputs.iter().all(Output::is_success), "{}{}", outputs[0], outputs[1]);
    assert_eq!(backups(&test), ["20261222T120000Z", "20261222T120001Z"]);
    let mut names = Vec::new();
    for directory in backups(&test) {
        let directory = test.path("backups").join(directory);
        let cluster = describe(&directory);
        let name = cluster["name"].as_str().expect("a name").to_owned();
        assert_eq!(cluster["uid"], name.as_str());
        let objects =
            fs::read_dir(directory.join("resources/default/configmaps")).expect("objects");
        let objects: Vec<_> = objects.flatten().map(|entry| entry.file_name()).collect();
        assert_eq!(objects, [format!("{name}.yaml").as_str()]);
        assert!(
            directory.join("cp1/state.tar.gz").exists() && !directory.join("backup-begun").exists()
        );
        names.push(name);
    }
    names.sort();
    assert_eq!(names, ["prod", "test"]);

    // Only backups of the same cluster are counted and deleted.
    on(&test, &other, "test").args("site.yml -e keep=1").run();
    let uids: Vec<_> = backups(&test)
        .iter()
        .map(|name| describe(&test.path("backups").join(name))["uid"].clone())
        .collect();
    assert_eq!(uids, ["prod", "test"]);
}

#[test]
fn resumed_backup_keeps_its_directory() {
    let playbook =
        BACKUP.replace("    - k8s_export", "    - command: test -e ready\n    - k8s_export");
    let test = Test::new().file("site.yml", playbook);
    let prod = cluster("prod");
    let run = on(&test, &prod, "prod")
        .args("site.yml --journal")
        .arg("-e")
        .arg("backup_dir=backups/mine");
    run.code(2).run();
    assert!(test.path("backups/mine/backup-begun").exists());
    test.file("ready", "").env("K8S_AUTH_KUBECONFIG", test.path("prod.conf")).args("resume").run();
    assert_eq!(backups(&test), ["mine"]);
    assert_eq!(describe(&test.path("backups/mine"))["uid"], "prod");
    assert!(!test.path("backups/mine/backup-begun").exists());
}

#[test]
fn check_creates_no_backup_directory() {
    let test = Test::new().file(
        "site.yml",
        "- hosts: all\n  gather_facts: false\n  tasks:\n    - backup_directory: {path: a/b}\n    \
         - debug: {msg: \"to {{ backup_dir }}\"}\n",
    );
    let run = test.args("site.yml --check -i a, -c local").run();
    assert!(run.contains("/a/b\"") && !test.path("a").exists(), "{run}");
}

#[test]
fn export_of_another_cluster_is_not_replaced() {
    let test = Test::new().file(
        "site.yml",
        "- hosts: all\n  gather_facts: false\n  tasks: [k8s_export: {dest: \"{{ playbook_dir }}/export\"}]\n",
    );
    let (prod, other) = (cluster("prod"), cluster("test"));
    for _ in 0..2 {
        on(&test, &prod, "prod").arg("site.yml").run();
    }
    let refused = on(&test, &other, "test").arg("site.yml").code(2).run();
    assert!(refused.contains("it has the objects of another cluster"), "{refused}");
    assert!(test.path("export/default/configmaps/prod.yaml").exists());
}

/// A run that stops until a file exists.
const STOPPING: &str = "- hosts: all
  gather_facts: false
  tasks:
    - kubectl_drain: {state: uncordoned, name: n1}
    - command: test -e {{ playbook_dir }}/{{ kup_play_cluster }}.ready
";

#[test]
fn resume_continues_the_run_of_the_inventory() {
    let test = Test::new().file("site.yml", STOPPING).env("TERM", "dumb");
    let (prod, other) = (cluster("prod"), cluster("test"));
    on(&test, &prod, "prod").arg("site.yml").code(2).run();
    // A single unfinished run needs neither an inventory nor an answer.
    let resume = |name: &str| test.env("K8S_AUTH_KUBECONFIG", test.path(name)).arg("resume");
    resume("prod.conf").code(2).stdout_contains("run of cluster prod").run();
    on(&test, &other, "test").arg("site.yml").code(2).run();

    let refused = resume("prod.conf").code(1).run();
    assert!(
        refused.contains("cannot choose a run: several clusters have unfinished ones"),
        "{refused}"
    );
    assert!(refused.contains("cluster prod") && refused.contains("cluster test"), "{refused}");
    resume("prod.conf").args("-i none.ini").code(1).stderr_contains("no matching run found").run();
    let changed = resume("test.conf").args("-i prod.ini").code(4).run();
    assert!(
        changed.unwrapped().contains("the run began on the cluster with the UID prod"),
        "{changed}"
    );

    let test = test.file("prod.ready", "").file("test.ready", "");
    resume("prod.conf").args("-i ./prod.ini").run();
    let declined = resume("test.conf").run_on_terminal(&[("Type yes to continue it:", "no\r")]);
    assert!(!declined.is_success() && declined.contains("run of cluster test"), "{declined}");
    let continued = resume("test.conf").run_on_terminal(&[("Type yes to continue it:", "yes\r")]);
    assert!(continued.is_success(), "{continued}");

    let runs = test.args("runs").run();
    assert!(runs.contains("cluster prod") && runs.contains("cluster test"), "{runs}");
    test.args("report -i prod.ini").stdout_contains("run of cluster prod finished").run();
    test.args("show -i test.ini").stdout_contains("cluster test").run();
}

#[test]
fn resume_leaves_out_what_a_later_run_has_completed() {
    let test = Test::new().file("site.yml", STOPPING);
    let prod = cluster("prod");
    let run = |arguments: &str| on(&test, &prod, "prod").arg("site.yml").args(arguments);
    run("").code(2).run();
    let test = test.file("prod.ready", "");
    // Another command leaves the rest of the run undone.
    run("--limit all").run();
    let resume = || test.env("K8S_AUTH_KUBECONFIG", test.path("prod.conf")).arg("resume");
    let id = |output: &str| output.split_whitespace().next().expect("an ID").to_owned();
    let first = id(test.args("runs").run().stdout.lines().rev().nth(1).expect("two runs"));
    run("").run();
    let refused = resume().code(1).run();
    assert!(refused.contains(&format!("has since completed what run {first} began")), "{refused}");
    resume().arg(&first).run();
}

#[test]
fn question_names_the_cluster() {
    let confirm = Path::new(env!("CARGO_MANIFEST_DIR")).join("playbooks/tasks/confirm.yml");
    let playbook = format!(
        "- hosts: all\n  gather_facts: false\n  vars: {{kup_confirmed: false, kup_answer_with: x, kup_question: It will restart.}}\n  \
         tasks: [import_tasks: {}]\n",
        confirm.display()
    );
    let test = Test::new().file("site.yml", playbook).env("TERM", "dumb");
    let test = test
        .file("rome/hosts.ini", "a ansible_connection=local\n")
        .args("site.yml -i rome/hosts.ini");
    for (variables, name) in
        [("{}", "rome"), ("{cluster_name: Milan}", "Milan"), ("{cluster_name: ''}", "rome")]
    {
        let question = format!("Cluster {name}: It will restart. Type yes to continue");
        let output = test.arg("-e").arg(variables).run_on_terminal(&[(&question, "yes\r")]);
        assert!(output.is_success(), "{output}");
    }
}

#[test]
fn clean_deletes_only_stored_files_and_asks() {
    let test = Test::new()
        .file("states/1.20.2/state.json", "{}")
        .file("states/1.20.2/state.tar.gz", "")
        .file("data/restore.db", "")
        .file("data/customer/db", "precious");
    // The directory in the playbook itself belongs to this machine.
    test.args("init copy --only clean.yml").run();
    let main = "copy/procedures/clean/main.yml";
    let test = test.file(main, test.read(main).replace("['/var/backups/kup-play', ", "["));
    assert!(!test.read(main).contains("/var/backups"));
    let variables = json!({"clean_backups": true, "host_backup_dir": test.path("states"),
        "restore_folder": test.path("data"), "ansible_become": false});
    let run =
        test.args("copy/clean.yml --tags backups -i a, -c local -e").arg(variables.to_string());
    let check = run.arg("--check").run();
    assert!(check.contains("data/restore.db") && !check.contains("customer"), "{check}");
    let refused = run.code(2).run();
    assert!(refused.contains("nothing was changed: not confirmed"), "{refused}");
    assert!(
        test.path("states/1.20.2/state.json").exists() && test.path("data/restore.db").exists()
    );
    for _ in 0..2 {
        run.args("-e clean_confirm=true").run();
        assert!(!test.path("states").exists() && !test.path("data/restore.db").exists());
        assert_eq!(test.read("data/customer/db"), "precious");
    }
}

#[test]
fn backup_and_verification_of_an_upgrade_need_no_version() {
    let test = Test::new();
    let prod = cluster("prod");
    let hosts = "[kube_control_plane]\nn1 ansible_connection=local ansible_become=false\n";
    let upgrade = Path::new(env!("CARGO_MANIFEST_DIR")).join("playbooks/upgrade.yml");
    for (tags, code, is_missing) in
        [("backup", 2, false), ("verify", 0, false), ("backup,download", 2, true)]
    {
        let run = on(&test, &prod, "prod")
            .file("prod.ini", hosts)
            .arg(&upgrade)
            .args("--check -e ready_timeout=1 -e guard_timeout=1 --tags")
            .arg(tags);
        // This machine has no Kubernetes, so its backup fails.
        let output = run.code(code).run();
        assert_eq!(output.contains("kube_version is not set"), is_missing, "{tags}: {output}");
    }
}
