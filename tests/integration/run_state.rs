//! The variable `kup`, and the checks of copies that keep a user's variables from steering a run.

use serde_yaml::Value as Yaml;

use crate::support::released::{
    LAST_RELEASE, WITH_INLINE_ROLLBACK, WITH_SHARED_VARIABLES, WITHOUT_MARKS,
};
use crate::support::test::Test;

const HOSTS: &str =
    "[kube_control_plane]\ncp1\n[kube_node]\nw1\n[all:vars]\nansible_connection=local\n";
const JOBS: &str = "wait_for_objects: [{kind: Job, until: status.succeeded}]\n";
const COMMANDS: [&str; 5] =
    ["upgrade --yes --to 1.34", "rollback --yes", "backup", "verify", "maintenance --yes"];

fn copy() -> Test {
    let test = Test::new().file("hosts", HOSTS);
    test.args("init").run();
    test.args("init --only maintenance.yml").run();
    test
}

fn released(commit: &str) -> Test {
    Test::new().file("hosts", HOSTS).with_released_playbooks(commit)
}

fn check(test: &Test, command: &str) -> Test {
    test.args(command).args("-i hosts --syntax-check")
}

fn replace(test: &Test, file: &str, old: &str, new: &str) -> Test {
    let text = test.read(file);
    assert!(text.contains(old), "{file} does not have '{old}'");
    test.file(file, text.replacen(old, new, 1))
}

/// Returns the command that runs tasks in a marked playbook of a copy.
fn supervised(test: &Test, tasks: &str) -> Test {
    let tasks = textwrap::indent(&textwrap::dedent(tasks), "    ");
    let playbook =
        format!("# kup-play: plan.yml\n- hosts: w1\n  gather_facts: false\n  tasks:\n{tasks}");
    test.file("mine.yml", playbook).args("mine.yml -i hosts")
}

#[test]
fn failed_procedure_ends_at_its_failure() {
    let plays = "- {hosts: all, tasks: [{fail: {msg: It broke}, when: inventory_hostname == 'w1'}]}\n\
        - {name: Later, hosts: w1, tasks: [ping: ]}\n";
    let test =
        copy().file("other.yml", plays).file("mine.yml", format!("# kup-play: plan.yml\n{plays}"));

    let output = test.args("mine.yml -i hosts").code(2).run();
    assert!(output.contains("It broke") && !output.contains("Later"), "{output}");

    test.args("other.yml -i hosts").code(2).stdout_contains("PLAY [Later]").run();
}

#[test]
fn mistyped_package_name_is_refused() {
    let upgrade = check(&copy(), "upgrade --to 1.34").arg("-e").code(5);

    upgrade.arg("{kube_package_names: {kubelett: a}}").stderr_contains("'kubelet'").run();
    upgrade.arg("{kube_package_names: {kubelet: 'k{minr}'}}").stderr_contains("minr").run();
}

#[test]
fn misspelt_state_is_refused_with_its_location() {
    let test =
        replace(&copy(), "upgrade-worker.yml", "kup.node.needs_drain", "kup.node.needs_drian");

    let output = check(&test, "upgrade --to 1.34").code(5).run();

    for part in ["'kup.node.needs_drian' does not exist", "upgrade-worker.yml:", "'needs_drain'?"] {
        assert!(output.contains(part), "{output}");
    }
}

#[test]
fn misspelt_state_in_a_hook_is_refused() {
    let test = Test::new().file("hosts", HOSTS);
    let test = test.file("hooks/after_node.yml", "- debug: {msg: '{{ kup.plan.verison }}'}\n");

    check(&test, "upgrade --to 1.34").code(5).stderr_contains("did you mean 'version'?").run();
}

#[test]
fn undefined_variable_in_a_copy_is_refused() {
    let test = replace(&copy(), "upgrade-worker.yml", "kup.node.needs_drain", "is_draned");
    check(&test, "upgrade --to 1.34").code(5).stderr_contains("'is_draned' is undefined").run();
    check(&test, "upgrade --to 1.34 -e is_draned=true").run();
}

#[test]
fn released_playbooks_pass_the_checks_without_a_warning() {
    for commit in [WITH_INLINE_ROLLBACK, LAST_RELEASE] {
        let test = released(commit).file("host_vars/cp1.yml", "drain_timeout: 60\n");
        for command in COMMANDS {
            let output = check(&test, command).stderr_contains("Using the playbook").run();
            assert!(!output.contains("WARNING"), "{commit}: {output}");
        }
    }
}

#[test]
fn released_files_load_among_the_built_in_ones() {
    for commit in [WITH_INLINE_ROLLBACK, LAST_RELEASE] {
        let old = released(commit);
        for directory in ["", "tasks/", "kubeadm/", "rollback/"] {
            let entries =
                std::fs::read_dir(old.directory().join(directory)).expect("a directory").flatten();
            let names =
                entries.map(|entry| format!("{directory}{}", entry.file_name().to_string_lossy()));
            let names: Vec<_> = names.filter(|name| name.ends_with(".yml")).collect();
            let test = Test::new().file("hosts", HOSTS).with_released_files(commit, &names);

            let upgrade = check(&test, "upgrade --to 1.34");
            upgrade.stderr_contains(&format!("Using your {directory}")).run();
        }
    }
}

#[test]
fn copy_from_before_format_2_is_refused_however_it_is_run() {
    let without_format = copy();
    std::fs::remove_file(without_format.path("meta/format.yml")).expect("cannot delete");

    for test in [released(WITH_SHARED_VARIABLES), released(WITHOUT_MARKS), without_format] {
        let test = test.file("site.yml", "- import_playbook: upgrade.yml\n");
        for command in COMMANDS.into_iter().chain(["site.yml", "upgrade-worker.yml"]) {
            let refused = test.args(command).args("-i hosts").code(5).run().unwrapped();

            assert!(refused.contains("they have no meta/format.yml"), "{refused}");
            assert!(refused.contains("kup-play init DIR"), "{refused}");
        }
        assert!(!test.runs().exists(), "a run has begun");
    }
}

#[test]
fn outdated_copy_stops_neither_other_playbooks_nor_a_run_from_elsewhere() {
    for commit in [WITH_SHARED_VARIABLES, WITHOUT_MARKS] {
        let test = released(commit).file("mine.yml", "- {hosts: all, tasks: [ping: ]}\n");

        check(&test, "mine.yml").run();
        Test::new().args("rollback --syntax-check -i").arg(test.path("hosts")).run();
    }
}

#[test]
fn run_of_an_outdated_copy_is_not_resumed() {
    let test = copy();
    supervised(&test, "- fail:").arg("--journal").code(2).run();
    std::fs::remove_file(test.path("meta/format.yml")).expect("cannot delete");

    let refused = test.args("resume --yes").code(5).run().unwrapped();

    assert!(refused.contains("with the version that began it"), "{refused}");
    assert!(refused.contains("directory: kup-play") && refused.contains("mine.yml"), "{refused}");
}

/// Returns a copy that has lost the steps for the hook `before_uncordon` and for `rollback_prefer`, `rollback_automatically`
/// and `wait_for_objects`.
fn copy_without_steps() -> Test {
    let test = copy();
    for name in ["upgrade", "rollback", "maintenance"] {
        let prompt = format!("{{question: '', confirmed: true, variable: {name}_confirm}}");
        let play = format!(
            "- hosts: all\n  tasks:\n    - confirm: {prompt}\n    - command: echo {{{{ kube_version }}}}\n"
        );
        test.file(&format!("{name}.yml"), format!("# kup-play: {name}.yml\n{play}"));
    }
    for directory in ["tasks", "procedures", "rollback"] {
        std::fs::remove_dir_all(test.path(directory)).expect("cannot delete");
    }
    for name in ["automatic-rollback", "upgrade-cp", "upgrade-worker", "precheck", "trial"] {
        test.file(&format!("{name}.yml"), "[]");
    }
    test
}

#[test]
fn copy_refuses_what_it_would_ignore() {
    let test = copy_without_steps();
    let refused = |test: &Test, command: &str, text: &str| {
        check(test, command).code(5).stderr_contains(text).stderr_contains("kup-play init").run();
    };

    refused(
        &test,
        "upgrade --to 1.34 -e rollback_automatically=true",
        "use rollback_automatically",
    );
    refused(&test, "rollback --prefer current", "does not use rollback_prefer");
    check(&test, "upgrade --to 1.34 -e rollback_automatically=false").run();

    let hook = copy_without_steps().file("hooks/before_uncordon.yml", "- fail:\n");
    refused(&hook, "maintenance", "has no moment before_uncordon");

    let setting = test.file("host_vars/w1.yml", JOBS);
    refused(&setting, "maintenance", "does not use wait_for_objects");
    refused(&setting, "upgrade --to 1.34", "host_vars/w1.yml:1");
}

#[test]
fn setting_is_refused_once_its_step_is_deleted() {
    let steps = [
        ("upgrade-worker.yml", "tasks/soak.yml", "soak_seconds=600"),
        ("upgrade-cp.yml", "kubeadm_backups_keep", "kubeadm_backups_keep=1"),
    ];
    for (file, step, setting) in steps {
        let test = copy();
        let upgrade = check(&test, &format!("upgrade --to 1.34 -e {setting}"));
        upgrade.run();
        let mut plays: Yaml = serde_yaml::from_str(&test.read(file)).expect("YAML");
        delete_tasks(&mut plays, step);
        let plays = serde_yaml::to_string(&plays).expect("YAML");
        test.file(
            file,
            format!(
                "# kup-play: {file}\n{}",
                plays.replace("serial: 1", &format!("serial: 1  # {setting}"))
            ),
        );

        upgrade.code(5).stderr_contains("this copy of the playbooks does not use").run();
    }
}

/// Deletes the innermost tasks that contain a text.
fn delete_tasks(list: &mut Yaml, text: &str) {
    let Yaml::Sequence(entries) = list else { return };
    for entry in entries.iter_mut() {
        for section in ["tasks", "block"] {
            entry.get_mut(section).into_iter().for_each(|tasks| delete_tasks(tasks, text));
        }
    }
    entries.retain(|entry| !serde_yaml::to_string(entry).expect("YAML").contains(text));
}

#[test]
fn inventory_does_not_keep_a_copy_from_rolling_back() {
    let test = copy_without_steps().file("host_vars/w1.yml", JOBS);

    check(&test, "rollback").stderr_contains("does not use wait_for_objects").run();
}

#[test]
fn copy_in_a_later_format_is_refused() {
    let test = replace(&copy(), "meta/format.yml", "format: 2", "format: 3");

    check(&test, "upgrade --to 1.34").code(5).stderr_contains("format 3 is newer").run();
}

#[test]
fn reserved_variables_cannot_be_set() {
    let test = Test::new().file("hosts", HOSTS);
    let message = "cannot set 'kup_drained'";
    check(&test, "maintenance -e kup_drained=1").code(5).stderr_contains(message).run();

    let hook = test.file("hooks/before_node.yml", "- {command: 'true', register: kup_drained}\n");
    check(&hook, "maintenance").code(5).stderr_contains(message).run();
}

#[test]
fn state_is_read_only() {
    let tasks = "
        - set_fact: {kup: {has_work: false}}
        - assert: {that: [kup.has_work, kup.plan is none]}";

    let run = supervised(&copy(), tasks).args("-e kup=mine");

    run.stderr_contains("'kup' has no effect").run();
}

#[test]
fn state_tells_which_phases_the_tags_select() {
    let tasks = "- {debug: {msg: '{{ kup.tags.upgrades_nodes }} {{ kup.tags.completes_round }}'}, tags: always}
- {debug: {}, tags: [backup, upgrade-cp, upgrade-worker, verify]}";
    let run = supervised(&copy(), tasks);

    for (tags, expected) in [
        ("--tags all", "True True"),
        ("--tags backup", "False False"),
        ("--tags verify", "False True"),
        ("--tags upgrade-cp", "True False"),
        ("--skip-tags verify", "True True"),
        ("--skip-tags verify,upgrade-worker", "True False"),
    ] {
        run.args(tags).stdout_contains(expected).run();
    }
}

#[test]
fn time_limit_does_not_count_at_the_last_checkpoint() {
    let test = copy();
    let test = replace(&test, "tasks/checkpoint.yml", "{{ kup.backup_began if", "{{ 1 if");
    let tasks = "
        - {import_tasks: tasks/checkpoint.yml, vars: {kup_has_time_limit: false}}
        - assert: {that: not kup.has_failures}
        - import_tasks: tasks/checkpoint.yml
        - assert: {that: [kup.has_failures, kup.is_rolling_back]}";

    supervised(&test, tasks)
        .arg("-e")
        .arg("{rollback_automatically: true, rollback_on: {minutes: 1}}")
        .run();
}

#[test]
fn own_playbook_keeps_its_variable_kup() {
    let playbook = "- hosts: all\n  gather_facts: false\n  tasks: [debug: {var: kup}]\n";

    Test::new().playbook(playbook).args("-i a, -c local -e kup=mine").stdout_contains("mine").run();
}

#[test]
fn last_batch_follows_the_order_of_the_play() {
    let playbook = "# kup-play: plan.yml
- hosts: all
  gather_facts: false
  order: reverse_inventory
  serial: 1
  tasks:
    - assert:
        that: kup.node.is_in_last_batch == (inventory_hostname == ansible_play_hosts_all[0])
";

    copy().file("mine.yml", playbook).args("mine.yml -i hosts").run();
}

#[test]
fn parameters_of_a_node_count_only_in_the_playbook() {
    let tasks = "
        - {command: echo 1.2.3, register: node_version}
        - assert: {that: [kup.node.has_drain, kup.node.gate == 'drain', kup.node.kubelet_version == '']}
        - assert: {that: [not kup.node.has_drain, kup.node.gate == 'components']}
          vars: {node_drain: '{{ 1 > 2 }}', node_gate: components}";
    let test = copy().file("host_vars/w1.yml", "node_drain: false\nnode_has_api: false\n");

    supervised(&test, tasks).args("-e node_gate=data").run();
}

#[test]
fn parameter_that_reads_itself_is_an_error() {
    let tasks = "
        - debug: {msg: '{{ kup.node.gate }}'}
          vars: {node_gate: '{{ kup.node.gate }}'}";

    supervised(&copy(), tasks).code(2).stdout_contains("recursive loop detected").run();
}

#[test]
fn state_survives_a_resumption() {
    let tasks = "
        - confirm: {question: Go?, confirmed: true, variable: own_confirm}
        - command: test -e {{ playbook_dir }}/fixed
          changed_when: false
        - assert: {that: \"'own_confirm' in kup.confirmed\"}";
    let test = copy();
    supervised(&test, tasks).arg("--journal").code(2).run();

    let resumed = test.file("fixed", "").args("resume --yes").run();

    assert!(resumed.contains("All assertions passed"), "{resumed}");
}

#[test]
fn imported_file_changes_the_state_and_a_hook_cannot() {
    let confirm = "- confirm: {question: Go?, confirmed: true, variable: own}\n";
    let test = copy().file("own.yml", confirm).file("hooks/before_node.yml", confirm);
    let tasks = "
        - {import_tasks: tasks/optional-hook.yml, vars: {moment: before_node}}
        - assert: {that: not kup.confirmed}
        - import_tasks: own.yml
        - assert: {that: kup.confirmed | length == 1}";

    assert_eq!(supervised(&test, tasks).run().stdout.matches("TASK [confirm]").count(), 2);
}

#[test]
fn step_is_refused_when_its_protection_was_skipped() {
    let tasks = "
        - {host_state: {state: saved}, when: false, tags: backup}
        - kubeadm: {command: node}";

    let output = supervised(&copy(), tasks).code(2).run();

    assert!(output.contains("cannot run kubeadm on w1: the backup was not done"), "{output}");
}

#[test]
fn damaged_record_of_a_host_is_a_warning() {
    let test = Test::new().file("states/1.33.4/state.json", "{\"version\": ");
    let arguments =
        serde_json::json!({"state": "listed", "folder": test.path("states")}).to_string();

    let run = test.args("run all -i a, -c local -m host_state -a").arg(arguments);

    // The warning is wrapped.
    let warning = run.run().stderr.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(warning.contains("state.json is damaged, and was ignored"), "{warning}");
}

#[test]
fn copy_without_an_essential_step_is_refused_unless_it_has_its_own() {
    let restart = "systemd: {name: kubelet, state: restarted, daemon_reload: true}";
    let (kubelet, images) = ("kubeadm/kubelet.yml", "images: \"{{ kup.node.images }}\"");
    let without_workers = |test: &Test| {
        replace(test, "upgrade.yml", "playbook: upgrade-worker.yml", "playbook: edits.yml")
    };
    for (test, cause) in [
        (replace(&copy(), kubelet, "restarted", "started"), "lacks the task 'Restart the kubelet'"),
        (
            replace(&copy(), "kubeadm/worker-kubelet.yml", "- import_tasks: kubelet.yml", ""),
            "the steps of kubeadm/kubelet.yml",
        ),
        (replace(&copy(), "download.yml", images, ""), "image_pull needs the argument 'images'"),
        (without_workers(&copy()), "upgrade.yml lacks the steps of upgrade-worker.yml"),
    ] {
        let output = check(&test, "upgrade --to 1.34").code(5).run();
        assert!(output.unwrapped().contains(cause), "{output}");
    }

    let own = replace(&copy(), kubelet, restart, "command: rc-service kubelet restart");
    check(&own, "upgrade --to 1.34").run();
    let test = without_workers(&copy());
    check(&test, "upgrade.yml --tags upgrade-cp").run();
    check(&test.file("hosts", "[kube_control_plane]\ncp1\n"), "upgrade --to 1.34").run();
}
