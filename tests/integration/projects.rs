//! The built-in procedures within a project that has its own variables, `ansible.cfg` and directories.

use crate::support::test::{Test, UNREACHABLE};

fn inventory() -> String {
    format!("[kube_control_plane]\ncp1\n[kube_node]\nw1\n[all:vars]\n{UNREACHABLE}\n")
}

fn project() -> Test {
    Test::new().file("prod/hosts", inventory())
}

fn check(test: &Test) -> Test {
    test.args("upgrade --to 1.33 -i prod/hosts --syntax-check")
}

#[test]
fn ansible_cfg_does_not_change_a_command() {
    let configuration = "[defaults]\nstrategy = mitogen_linear\nno_log = true\nverbosity = 1\nfact_caching = redis\n\
        stdout_callback = community.general.unixy\ncallbacks_enabled = profile_tasks\nretry_files_enabled = true\n\
        [tags]\nrun = packages\n";
    // A refused connection is not tried again, so the run ends before it prints any progress.
    let hosts = inventory().replace(UNREACHABLE, "ansible_host=127.0.0.1\nansible_port=1");
    let test = Test::new().file("prod/hosts", hosts).file("ansible.cfg", configuration);
    let upgrade = test.args("upgrade --to 1.33 -i prod/hosts --yes");

    let output = upgrade.code(4).run();
    assert_eq!(output.unwrapped().matches("Failed to connect").count(), 1, "{output}");
    assert!(output.stderr.starts_with("ERROR! cp1: Failed to connect"), "{output}");
    for text in ["TASK [", "censored", "has been hidden", "unixy", "=====", "Find the nodes"] {
        assert!(!output.contains(text), "{text}: {output}");
    }

    test.args("report").stdout_contains("Lock the cluster").run();

    let json = upgrade.file("ansible.cfg", "[defaults]\nstdout_callback = json\n");
    json.code(4).stdout_contains("\"plays\"").run();
}

#[test]
fn own_playbook_keeps_ansible_cfg_and_runs_without_its_callback() {
    let configuration = "[defaults]\nno_log = true\nstdout_callback = ours\n";
    let playbook = "- {hosts: all, gather_facts: false, tasks: [fail: {msg: unseen}]}\n";
    let test = Test::new().file("ansible.cfg", configuration).playbook(playbook);

    let output = test.args("-i w1, -c local").code(2).stdout_contains("censored").run();

    assert!(
        output.stderr.contains("stdout callback 'ours'") && !output.stdout.contains("unseen"),
        "{output}"
    );
}

#[test]
fn own_files_in_an_inventory_directory_are_skipped() {
    let test = project()
        .file(
            "prod/backups/20260301T100000Z/resources/default/configmaps/a.yaml",
            "kind: ConfigMap\n",
        )
        .file("prod/backups/hosts", "[kube_node]\nw2\n")
        .file("prod/dumps/nightly/etcd-snapshot.db", "binary")
        .file("prod/rehearsals/backups/20260301T100000Z/cp1/host.json", "{}")
        .file("prod/bluegreen/blue/cluster.json", "{\"version\": 1}")
        .file("prod/hooks/after_node.yml", "- debug: {msg: done}\n");

    let output = test.args("inventory --graph -i prod").stderr("").run();
    assert_eq!(output.stdout.lines().filter(|line| !line.contains('@')).count(), 3, "{output}");
}

#[test]
fn chosen_backup_root_in_the_inventory_is_announced_with_its_remedy() {
    let remedy = "inventory_ignore_patterns = ^backups$";
    let warns =
        |test: &Test, words: &str| test.args(words).start().end().unwrapped().contains(remedy);

    let test = project();
    assert!(!warns(&test, "backup -i prod"));

    let test = test.file("prod/group_vars/all.yml", "backup_root: prod/backups\n");
    assert!(warns(&test, "backup -i prod") && !warns(&test, "backup -i prod --list-hosts"));
    assert!(!warns(&test, "backup -i prod/hosts") && !warns(&test, "verify -i prod"));
    assert!(!warns(&test.file("ansible.cfg", format!("[defaults]\n{remedy}\n")), "backup -i prod"));
}

#[test]
fn default_directories_are_hidden_only_where_ansible_reads_an_inventory() {
    let playbook = "# kup-play: backup.yml
- hosts: kube_control_plane
  gather_facts: false
  tasks:
    - debug: {msg: 'in {{ backup_root | basename }} and {{ bluegreen_dir | basename }}.'}
";
    for (inventory, config, expected) in [
        ("prod/hosts", "", "in backups and bluegreen."),
        ("prod", "", "in .backups and .bluegreen."),
        ("prod/hosts", "inventory = prod", "in .backups and .bluegreen."),
        ("prod", "inventory_ignore_patterns = ^backups$", "in backups and .bluegreen."),
    ] {
        let test = project().file("ansible.cfg", format!("[defaults]\n{config}\n"));
        test.file("site.yml", playbook)
            .file("meta/format.yml", "format: 2\n")
            .args("site.yml -i")
            .arg(inventory)
            .stdout_contains(expected)
            .run();
    }
}

#[test]
fn package_of_another_version_is_refused_with_a_way_out() {
    let pinned = |version: &str| {
        check(
            &project()
                .file("prod/group_vars/all.yml", format!("kube_package_version: '{version}'\n")),
        )
    };

    let refused = pinned("1.32.3-1.1").code(5).stderr_contains("group_vars/all.yml:1:").run();
    let option = refused.stderr.split("-e '").nth(1).and_then(|rest| rest.split('\'').next());
    pinned("1.32.3-1.1").arg("-e").arg(option.expect("an option")).run();

    for version in ["1.33.*", "1:1.33.4-1.1", "1.33.4+vendor.1", "{{ kube_version }}-00"] {
        pinned(version).run();
    }
}

#[test]
fn refused_variable_of_a_file_names_its_override() {
    let test = check(&project().file("prod/group_vars/all.yml", "drain_timeout: never\n"));

    let refused = test.code(5).run();

    assert!(refused.unwrapped().contains(r#"-e '{"drain_timeout":300}'"#), "{refused}");
    test.arg("-e").arg(r#"{"drain_timeout":300}"#).run();
}

#[test]
fn variables_of_kubespray_are_accepted_or_named() {
    let variables = "kubeadm_patches: [{target: etcd}]\nmaintenance_window: {start: 22, end: 4}\n";
    let test = project().file("prod/group_vars/k8s_cluster/cluster.yml", variables);

    let output = check(&test).run();
    assert!(output.unwrapped().contains("has no such group: maintenance_window"), "{output}");

    let grouped = inventory() + "[k8s_cluster:children]\nkube_control_plane\nkube_node\n";
    check(&test.file("prod/hosts", grouped)).stderr("").run();
}

#[test]
fn dns_domain_is_not_the_whole_name_of_a_cluster() {
    let name = project().args("run cp1 -i prod/hosts -c local -m debug -a var=kup_play_cluster");

    name.args("-e cluster_name=cluster.local").stdout_contains("prod (cluster.local)").run();
}

#[test]
fn name_of_a_cluster_is_empty_when_its_inventory_tells_none() {
    let test =
        Test::new().file("../home/hosts", "cp1\n").file("../home/k8s/inventory.ini", "cp1\n");
    // The prompts of the playbooks read it without a default.
    let play =
        "- {hosts: all, gather_facts: false, tasks: [assert: {that: kup_play_cluster == ''}]}\n";

    for inventory in
        [test.home().join("hosts"), test.home().join("k8s/inventory.ini"), "cp1,".into()]
    {
        test.playbook(play).args("-c local -i").arg(inventory).run();
    }
}

#[test]
fn fetch_returns_a_plain_path() {
    let playbook = "- hosts: all\n  gather_facts: false\n  tasks:\n    \
        - {fetch: {src: prod/hosts, dest: prod/../saved/, flat: true}, register: fetched}\n    \
        - assert: {that: fetched.dest == playbook_dir ~ '/saved/hosts'}\n";

    project().playbook(playbook).args("-i w1, -c local").run();
}
