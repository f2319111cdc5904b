//! Copies of the built-in playbooks, and playbooks of the user's own that resemble them.

use std::collections::BTreeSet;
use std::fs;

use crate::support::test::Test;

const HOSTS: &str = "[kube_control_plane]\ncp1\n[kube_node]\nw1\n";

fn copy() -> Test {
    let test = Test::new().file("hosts", HOSTS);
    test.args("init").run();
    test
}

/// Checks that a playbook has the settings of the built-in ones, by the error about a wrong one.
#[track_caller]
fn assert_has_settings(test: &Test, playbook: &str) {
    let run = test
        .args(playbook)
        .args("-i hosts --syntax-check -e host_backup_dir=[] -e '{\"host_backup_dir\": []}'");
    run.code(5).stderr_contains("cannot use 'host_backup_dir'").run();
}

#[test]
fn example_of_the_guide_fits_a_new_copy() {
    let guide = include_str!("../../docs/guides/edit-playbooks.md");
    let patch = guide.split("```").find_map(|block| block.strip_prefix("diff\n")).expect("a diff");
    let file = patch.lines().find_map(|line| line.strip_prefix("--- ")).expect("its file");
    let context: Vec<_> = patch.lines().filter_map(|line| line.strip_prefix(' ')).collect();

    assert!(copy().read(file).contains(&context.join("\n")), "{file} lacks {context:#?}");
}

#[test]
fn own_playbook_keeps_its_meaning_with_names_of_settings() {
    let playbook = "- hosts: all\n  gather_facts: false\n  vars: {kube_version: 1.33.4}\n  tasks:\n    \
        - name: Drain the node\n      debug:\n        msg: >-\n          {{ containerd_version | default('1.7.24') }} \
        {{ kube_package_version | default(kube_version ~ '-1.1') }} {{ kube_repository is defined }} {{ drain_timeout }}\n";
    let usual = ["Install kubeadm", "Restart the kubelet", "Wait until the node is Ready"];
    let usual = usual.map(|name| format!("    - name: {name}\n      debug:\n")).concat();
    let playbook = format!("{playbook}{usual}");
    let test = Test::new()
        .file("group_vars/all.yml", "drain_timeout: 360s\nkube_groups: [masters, nodes]\n");
    for name in ["site.yml", "upgrade.yml"] {
        let run = test.file(name, &playbook).args(name).args("-i a, -c local");
        run.stdout_contains("1.7.24 1.33.4-1.1 False 360s").stderr("").run();
    }
}

#[test]
fn own_playbook_with_our_modules_is_not_the_copy_of_a_command() {
    let playbook = "- hosts: all\n  tasks:\n    - name: Take a snapshot of etcd\n      etcd_snapshot: {state: saved}\n";
    let test = Test::new().file("hosts", HOSTS).file("backup.yml", playbook);
    test.args("backup -i hosts --syntax-check").stderr_contains("is not a copy of it").run();
}

#[test]
fn copy_is_known_by_its_mark_however_it_is_edited() {
    let test = copy();
    let mark = test.read("verify.yml").lines().next().expect("a line").to_owned();
    let edited = format!(
        "\u{feff}{mark}\r\n- hosts: all\r\n  tasks:\r\n    - debug: {{var: host_backup_dir}}\r\n"
    );
    let test = test.file("verify.yml", &edited).file("mine.yml", &edited);
    test.args("verify -i hosts --syntax-check")
        .stderr_contains("Using the playbook verify.yml")
        .run();
    assert_has_settings(&test, "mine.yml");
    assert_has_settings(&test.file("site.yml", "- import_playbook: backup.yml\n"), "site.yml");
}

#[test]
fn copy_is_known_however_its_import_is_written() {
    let test = copy();
    for (import, arguments) in [
        ("- import_playbook: \"{{ playbook_dir }}/upgrade.yml\"\n", ""),
        ("- import_playbook: \"{{ phase }}.yml\"\n", " -e phase=upgrade"),
        ("- import_playbook: \"{{ phase }}.yml\"\n  vars: {phase: upgrade}\n", ""),
        ("- import_playbook:\n    upgrade.yml\n", ""),
        ("- import_playbook: >-\n    upgrade.yml\n", ""),
        ("[{name: Upgrade, import_playbook: upgrade.yml, tags: [mine]}]\n", ""),
        ("[{\"import_playbook\": \"upgrade.yml\"}]\n", ""),
        ("- ansible.builtin.import_playbook: upgrade.yml\n", ""),
    ] {
        let site = test.file("site.yml", import);
        let command = format!("site.yml{arguments}");

        site.args(&command).args("-i hosts --syntax-check").stderr("").run();
        assert_has_settings(&site, &command);
    }
}

#[test]
fn own_procedure_is_known_however_it_names_a_file_of_a_copy() {
    let test = copy().file("roles/mine/tasks/main.yml", "- ping:\n");
    for task in [
        "import_tasks: \"{{ playbook_dir }}/tasks/baseline.yml\"",
        "ansible.builtin.include_tasks: {file: tasks/baseline.yml}",
        "import_tasks: file=tasks/baseline.yml",
    ] {
        let play = format!(
            "- hosts: all\n  roles: [mine]\n  tasks:\n    - debug: {{var: host_backup_dir}}\n    - {task}\n"
        );

        assert_has_settings(&test.file("site.yml", play), "site.yml");
    }
}

#[test]
fn text_that_resembles_an_import_does_not_make_a_copy() {
    let playbook = "# - import_playbook: upgrade.yml\n- hosts: all\n  gather_facts: false\n  tasks:\n    \
        - assert: {that: drain_timeout is undefined}\n";

    copy().file("site.yml", playbook).args("site.yml -i a, -c local").run();
}

#[test]
fn command_reports_an_error_in_its_copy() {
    let test = copy();
    let text = test.read("upgrade.yml");
    for mistake in ["- {hosts: all, taks: []}\n", "- [\n"] {
        let broken = test.file("upgrade.yml", text.replacen("\n- ", &format!("\n{mistake}- "), 1));

        let run = broken.args("upgrade --to 1.34 -i hosts --syntax-check").code(4);
        run.stderr_contains("Using the playbook upgrade.yml in this directory").run();
    }
}

#[test]
fn copy_needs_no_sudo_on_this_machine_when_the_inventory_asks_for_it() {
    let hosts = "[kube_control_plane]\ncp1\n\
        [all:vars]\nansible_become=true\nansible_become_user=nobody\nansible_become_exe=false\n";
    let play = "- hosts: all\n  gather_facts: false\n  become: true\n  tasks:\n    \
        - {command: 'true', delegate_to: localhost, become: false}\n";
    let test = copy().file("hosts", hosts);

    test.file("copy.yml", format!("# kup-play: backup.yml\n{play}"))
        .args("copy.yml -i hosts")
        .run();
    // As with Ansible, the variable overrides the keyword.
    test.file("own.yml", play).args("own.yml -i hosts").code(2).run();
}

#[test]
fn copy_without_marks_is_known_by_its_paths() {
    let test = copy();
    for entry in fs::read_dir(test.directory()).expect("a directory").flatten() {
        let Ok(text) = fs::read_to_string(entry.path()) else { continue };
        fs::write(entry.path(), text.replace("# kup-play: ", "# ")).expect("cannot write");
    }
    test.args("backup -i hosts --syntax-check")
        .stderr_contains("Using the playbook backup.yml")
        .run();
    assert_has_settings(&test.file("nightly.yml", test.read("backup.yml")), "nightly.yml");
}

#[test]
fn copy_has_all_files_of_its_playbooks() {
    let test = copy();
    let entries = fs::read_dir(test.directory()).expect("a directory").flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let playbooks: Vec<_> =
        names.filter(|name| name.ends_with(".yml") && name != "inventory.yml").collect();
    assert!(playbooks.len() > 10, "{playbooks:?}");
    test.args("-i hosts --syntax-check").args(&playbooks.join(" ")).run();

    let readme = test.read("README.md");
    let links = readme.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    assert_eq!(
        links.filter(|link| test.path(link).is_file()).count(),
        readme.matches("](").count()
    );
}

#[test]
fn other_procedure_stays_built_in_and_uses_the_edits_of_a_copy() {
    let test = copy();
    let file = "tasks/node.yml";
    let test = test.file(file, test.read(file) + "\n- name: My own step\n  ping:\n");
    let list = test.args("maintenance.yml -i hosts --list-tasks").stdout_contains("My own step");

    assert!(!test.path("maintenance.yml").exists());
    list.run();

    test.args("init --only maintenance.yml").run();
    assert!(test.path("maintenance.yml").exists());
    list.run();
}

/// Returns the files that the comment at the beginning of a playbook names.
fn files_in_header(test: &Test, playbook: &str) -> BTreeSet<String> {
    let text = test.read(playbook);
    let words =
        text.lines().take_while(|line| line.starts_with('#')).flat_map(str::split_whitespace);
    let words = words.map(|word| word.trim_end_matches([',', '.']));
    words.filter(|word| word.ends_with(".yml")).map(str::to_owned).collect()
}

#[test]
fn headers_of_the_phases_name_files_that_exist() {
    let test = copy();
    for playbook in ["upgrade-cp.yml", "upgrade-worker.yml", "automatic-rollback.yml"] {
        let named = files_in_header(&test, playbook);

        assert!(named.len() > 3, "{playbook}: {named:?}");
        assert!(named.iter().all(|file| test.path(file).is_file()), "{playbook}: {named:?}");
    }
}

#[test]
fn upgrade_is_a_short_list_of_phases() {
    let text = copy().read("upgrade.yml");

    let mut entries = text.lines().filter(|line| line.starts_with("- "));
    assert!(entries.all(|line| line.starts_with("- import_playbook: ")), "{text}");
    assert!(text.lines().count() <= 50, "{text}");
}

#[test]
fn upgrade_of_a_worker_is_in_the_files_of_its_header() {
    let test = copy();
    let files = [
        "upgrade-worker.yml",
        "tasks/checkpoint.yml",
        "tasks/node.yml",
        "tasks/node-test.yml",
        "tasks/node-back.yml",
        "kubeadm/worker-kubelet.yml",
        "kubeadm/kubelet.yml",
    ];
    let text = files.map(|file| test.read(file)).concat();
    let named = files_in_header(&test, "upgrade-worker.yml");
    assert!(files.iter().all(|file| named.contains(*file)), "{named:?}");

    let listed = test.args("upgrade-worker.yml -i hosts --list-tasks").run().stdout;
    let (_, tasks) = listed.split_once("Prepare the workers").expect("the play");
    // The checks between batches follow.
    let (tasks, _) = tasks.split_once("Wait before the next batch").expect("the pause");
    let tasks: BTreeSet<_> =
        tasks.lines().skip(2).filter_map(|line| Some(line.split_once('\t')?.0.trim())).collect();
    assert!(tasks.contains("Drain the node") && tasks.contains("Restart the kubelet"), "{tasks:?}");
    for task in tasks {
        assert!(
            text.contains(&format!("name: {task}")) || task == "meta" || task.starts_with("play #"),
            "'{task}' is in another file"
        );
    }
}

#[test]
fn upgrade_or_rollback_has_the_tasks_of_the_upgrade() {
    let test = Test::new().file("hosts", HOSTS);
    let tasks = |words: &str| {
        let listed = test.args(words).args("-i hosts --list-tasks").run().stdout;
        listed.lines().skip(2).collect::<Vec<_>>().join("\n")
    };
    assert_eq!(tasks("upgrade-or-rollback.yml"), tasks("upgrade.yml"));
    for skipped in ["backup", "precheck,backup"] {
        let listed = tasks(&format!("upgrade.yml --skip-tags {skipped}"));
        assert!(listed.contains("Record what works"), "{listed}");
    }
}

#[test]
fn operator_is_refused_when_its_condition_would_never_hold() {
    let test =
        Test::new().file("hosts", HOSTS).args("upgrade --to 1.33 -i hosts --syntax-check -e");
    let entry = r#"{"stateful_operators": {"Own": {"wait_for": [{"kind": "Job"}]}}}"#;
    test.arg(entry).code(5).stderr_contains("wait_for without 'until'").run();
    test.arg(entry.replace(r#""Job""#, r#""Job", "until": "status.succeeded""#)).run();
}
