//! Reports before a run connects to a host: a missing inventory, and tasks that would fail.

use crate::support::test::{Test, binary};

#[test]
fn only_plan_has_the_formats_of_a_document() {
    for format in ["markdown", "html"] {
        let run = |command| Test::new().args(command).arg("--format").arg(format).start().end();
        assert!(run("plan --to 1.36").contains("no inventory"));
        for command in ["precheck --to 1.36", "upgrade --to 1.36", "status"] {
            assert!(run(command).contains("invalid value"), "{command}");
        }
    }
}

#[test]
fn commands_without_inventory_name_the_ways_to_one() {
    let test = Test::new().file("inventory.yml", "");
    for command in ["upgrade --to 1.36", "upgrade.yml", "precheck --to 1.36", "plan --to 1.36"] {
        let output = test.args(command).code(1).run();
        let expected = match command.starts_with("upgrade") {
            true => ["ERROR! no inventory: name one with -i", "kup-play init --from cluster:"],
            false => ["ERROR! no kubeconfig and no inventory", "with --kubeconfig"],
        };
        assert!(expected.iter().all(|text| output.stderr.contains(text)), "{output}");
        assert!(output.stdout.is_empty(), "{output}");
        let misspelt = test.args(command).args("-i inventroy.yml").code(1);
        misspelt.stderr_contains("does not exist: did you mean 'inventory.yml'?").run();
    }
    test.arg("status").code(1).stderr_contains("no kubeconfig").run();
    let directory = test.file("prod/hosts.ini", "cp1").args("precheck -i prod").code(1);
    directory.stderr_contains("are skipped\nhint: name the file itself: -i prod/hosts.ini").run();
    assert_eq!(test.arg("runs").run().stdout, "");
}

#[test]
fn kubeconfig_as_inventory_names_the_right_option() {
    let test = Test::new().file("admin.conf", "apiVersion: v1\nclusters: []\nkind: Config\n");
    let output = test.args("upgrade --to 1.36 -i admin.conf").code(1).run();
    assert!(output.stderr.contains("is a kubeconfig, not an inventory"), "{output}");
    assert!(output.stderr.contains("-i cluster:admin.conf"), "{output}");
}

#[test]
fn cluster_of_kubectl_is_used_without_inventory() {
    let test = Test::new().env("KUBECONFIG", "admin.conf");
    let output = test.args("precheck --to 1.36").code(1).run();
    assert!(
        output.contains("the cluster in $KUBECONFIG (admin.conf) as the inventory"),
        "{output}"
    );
    assert!(output.contains("cannot read the kubeconfig admin.conf"), "{output}");
    // Playbooks of others have no hosts, as in Ansible.
    let play = "- {hosts: all, gather_facts: false, tasks: [ping: ]}\n";
    let output = test.playbook(play).run();
    assert!(output.contains("skipping: no hosts matched"), "{output}");
}

#[test]
fn groups_with_other_names_are_those_of_the_playbooks() {
    let groups = "leaders: {hosts: {a1: }}\nworkers: {hosts: {b1: }}\n";
    let test = Test::new().file("hosts.yml", groups);
    let list = test.args("upgrade --to 1.36 -i hosts.yml --list-hosts");
    list.code(1).stderr_contains("kube_groups: {control_plane: GROUP").run();
    test.args("precheck -i hosts.yml --list-hosts")
        .code(1)
        .stderr_contains("group_vars/all.yml")
        .run();
    let map = "kube_groups: {control_plane: leaders, workers: workers}\n";
    let listed = test.file("group_vars/all.yml", map).args("upgrade.yml -i hosts.yml --list-hosts");
    let listed = listed.run().stdout;
    let workers = "'kube_node:!kube_control_plane']\n    hosts (1):\n      b1\n";
    assert!(listed.contains(workers), "{listed}");
    let wrong = test.file("group_vars/all.yml", map.replace(": leaders", ": leader"));
    let wrong = wrong.args("upgrade.yml -i hosts.yml").code(4);
    wrong.stderr_contains("all.yml:1:30").stderr_contains("did you mean 'leaders'?").run();
}

#[test]
fn ansible_playbook_lists_tasks_with_errors() {
    let play = r#"
- hosts: localhost
  gather_facts: false
  roles: [empty]
  tasks:
    - name: unknown argument
      command: echo x
      args: {warn: false}
    - name: unknown filter
      debug: {msg: "{{ x | nofilter }}"}
    - name: keyword of another type
      debug:
      become: perhaps
    - name: loop over a string
      debug:
      loop: abc
"#;
    let test = Test::new().file("site.yml", play).file("roles/empty/notes", "");
    std::os::unix::fs::symlink(binary(), test.path("ansible-playbook")).expect("linked");
    let ansible = test.program(test.path("ansible-playbook")).args("site.yml -i localhost,");
    let list = ansible.args("--list-tasks").run();
    for task in ["unknown argument", "unknown filter", "keyword of another type", "loop over"] {
        assert!(list.stdout.contains(task), "{list}");
    }
    for warning in [
        "Unsupported parameters for (command) module: warn.",
        "no filter named 'nofilter'",
        "the field 'become' has an invalid value (perhaps)",
        "Invalid data passed to 'loop'",
        "cannot load the role 'empty'",
    ] {
        assert!(list.stderr.contains(&format!("[WARNING]: {warning}")), "{list}");
    }
    assert_eq!(ansible.args("--syntax-check").run().stdout, "\nplaybook: site.yml\n");
    // The run fails at the first of these tasks, and kup-play itself lists nothing.
    ansible.args("-c local").code(2).run();
    test.args("site.yml -i localhost, --list-tasks").code(4).run();
}

#[test]
fn parameters_of_imported_playbook_cause_a_warning() {
    let test = Test::new()
        .file("site.yml", "- import_playbook: other.yml hosts=web\n")
        .file("other.yml", "- {hosts: localhost, gather_facts: false, tasks: [ping: ]}\n");
    let list = test.args("site.yml -i localhost, --list-tasks").run();
    assert!(list.stdout.contains("      ping\tTAGS: []"), "{list}");
    assert!(list.stderr.contains("import_playbook have no effect: hosts=web"), "{list}");
}

/// A playbook that can include two files.
fn with_includes() -> Test {
    let playbook = "- hosts: all
  connection: local
  gather_facts: false
  tasks:
    - include_tasks: tasks/packages-{{ manager }}.yml
      when: manager is defined
    - include_role: {name: web}
      when: manager is defined
    - debug: msg=runs
";
    Test::new()
        .file("site.yml", playbook)
        .file("tasks/packages-apt.yml", "- apt: {nam: x}\n")
        .file("tasks/packages-dnf.yml", "- community.docker.docker_prune:\n- nosuch.one.a:\n")
        .file("roles/web/tasks/main.yml", "- community.docker.docker_prune:\n- nosuch.one.b:\n")
}

#[test]
fn syntax_check_reports_problems_of_all_files() {
    let test = with_includes().file("right.yml", "- {hosts: all, tasks: [ping: ]}\n");
    let output = test.args("--syntax-check site.yml right.yml -i a,").code(4).run();
    for text in [
        "Unsupported parameters for (apt) module: nam",
        "tasks/packages-dnf.yml:2:3",
        "roles/web/tasks/main.yml:2:3",
        "playbook: right.yml",
        "1 of 2 playbooks can run\nnot: site.yml\n",
    ] {
        assert!(output.contains(text), "no {text}:\n{output}");
    }
    let module = "kup-play does not have the module 'community.docker.docker_prune'";
    assert_eq!(output.stderr.matches(module).count(), 1, "{output}");
}

#[test]
fn run_warns_of_missing_modules_before_its_first_task() {
    let output = with_includes().args("site.yml -i a,").run();
    assert!(output.stdout.contains("runs"), "{output}");
    let text = output.unwrapped();
    for name in ["community.docker.docker_prune", "nosuch.one.a", "nosuch.one.b"] {
        assert!(text.contains(name), "no {name}:\n{output}");
    }
}

#[test]
fn edited_upgrade_with_a_mistake_in_an_included_file_does_not_start() {
    let test = Test::new();
    test.arg("init").run();
    let worker = test.read("kubeadm/kubelet.yml");
    let test = test.file("kubeadm/kubelet.yml", format!("{worker}\n- kube_package: {{}}\n"));
    let hosts = "kube_control_plane: {hosts: {a1: {ansible_connection: local}}}\n";
    let output = test.file("hosts.yml", hosts).args("upgrade.yml -i hosts.yml").code(4).run();
    assert!(output.contains("did you mean 'kube_packages'?"), "{output}");
    assert!(output.stdout.is_empty(), "{output}");
    assert_eq!(test.arg("runs").run().stdout, "");
}
