//! The built-in playbooks on scripted hosts: plans, protections, faults, and the user's variables.

use serde_json::json;

use crate::cluster::{App, BREAK_APP, Call, Cluster, Hosts, Kind, number};
use crate::support::guides;
use crate::support::released::LAST_RELEASE;
use crate::support::test::Test;
use crate::support::versions::{minor, new, old};

/// Calls that fail in each run of the tests: host, module and turn. With `KUP_ALL_FAULTS=1`, each
/// call of an upgrade on cp1 and w1 fails once instead.
const FAULTS: [(&str, &str, usize); 3] =
    [("w1", "host_state", 0), ("cp1", "kubeadm", 0), ("w1", "systemd", 0)];

/// Tasks of modules on the controller that fail once: file, beginning of the module's line, and host.
/// Without `KUP_ALL_FAULTS=1`, only the first two do.
const CONTROLLER_FAULTS: [(&str, &str, &str); 24] = [
    ("tasks/node.yml", "kubectl_drain:", "w1"),
    ("backup.yml", "backup_check:", "cp1"),
    ("upgrade-lock.yml", "lock_cluster:", "cp1"),
    ("tasks/version.yml", "upgrade_path:", "cp1"),
    ("tasks/precheck.yml", "precheck:", "cp1"),
    ("tasks/baseline.yml", "k8s_health:", "cp1"),
    ("backup.yml", "backup_directory:", "cp1"),
    ("backup.yml", "fetch:", "w1"),
    ("backup.yml", "k8s_export:", "cp1"),
    ("download.yml", "k8s_info:", "cp1"),
    ("tasks/trial.yml", "trial:", "cp1"),
    ("edits.yml", "keep_edits:", "cp1"),
    ("upgrade-cp.yml", "cluster_changes: {state: begun", "cp1"),
    ("upgrade-cp.yml", "upgrade_guard:", "cp1"),
    ("upgrade-cp.yml", "cluster_changes: {state: ended", "cp1"),
    ("upgrade-worker.yml", "awaiting_nodes:", "w1"),
    ("tasks/node.yml", "upgrade_guard:", "cp1"),
    ("tasks/node.yml", "upgrade_guard:", "w1"),
    ("tasks/node.yml", "kubectl_drain:", "cp1"),
    ("tasks/node.yml", "node_ready:", "cp1"),
    ("tasks/node.yml", "node_ready:", "w1"),
    ("tasks/node.yml", "kubectl_drain: {state: restored", "w1"),
    ("verify.yml", "verify_versions:", "cp1"),
    ("verify.yml", "k8s_health:", "cp1"),
];

fn playbook(user: &Test, name: &str) -> Test {
    user.arg(name).arg("-e").arg(format!("kube_version={}", number(new())))
}

/// Returns a user with a copy of the playbooks in which one text is replaced.
fn with_edit(user: &Test, file: &str, old: &str, new: &str) -> Test {
    user.args("init").run();
    let text = user.read(file);
    assert!(text.contains(old), "{file} does not have '{old}'");
    user.file(file, text.replacen(old, new, 1))
}

#[track_caller]
fn assert_upgraded(cluster: &Cluster, hosts: &Hosts) {
    hosts.assert_version(new());
    cluster.assert_restored();
}

#[test]
fn upgrade_follows_its_plan_and_a_second_one_does_nothing() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let nodes = cluster.history(Kind::NODE);
    let user = hosts.user(&cluster);

    user.upgrade().arg("--check").run();
    assert!(!hosts.is_upgraded());
    let output = user.upgrade().run();

    assert_upgraded(&cluster, &hosts);
    assert_eq!(nodes.cordons(), ["cp1", "w1", "w2"]);
    output.assert_message("without trial: the host is scripted");
    output.assert_no_message("waived");
    // A routine phase is printed only if it changes something, as the first does for the absent add-ons.
    output.assert_message("Keep the edits");
    output.assert_no_message("End the cordons of an earlier rollback");

    let runs = hosts.callers("kubeadm");
    user.upgrade().run().assert_message("Nothing to upgrade");
    // There is nothing to confirm either.
    user.args("upgrade --to").arg(number(new())).run().assert_message("Nothing to upgrade");
    assert_eq!(hosts.callers("kubeadm"), runs);
}

/// Pods are steered to finished workers once there are three. The emptiest ones go first, so here no pod moves before that.
#[test]
fn pods_move_once_after_the_three_emptiest_workers() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2", "w3", "w4", "w5"]);
    let workers = [("w1", 4), ("w2", 0), ("w3", 0), ("w4", 4), ("w5", 0)];
    let cordon_all_but = |open: &[&str]| {
        for (node, _) in workers {
            cluster.patch(
                Kind::NODE,
                node,
                json!({"spec": {"unschedulable": !open.contains(&node)}}),
            );
        }
    };
    for (node, pods) in workers.into_iter().filter(|&(_, pods)| pods > 0) {
        cordon_all_but(&[node]);
        cluster.deploy(App::new(node).replicas(pods).anywhere());
    }
    cordon_all_but(&workers.map(|(node, _)| node));
    let user = hosts.user(&cluster);

    user.upgrade().run();

    let report = user.args("report --format json").run().json();
    let nodes = report["nodes"].as_array().expect("nodes").iter();
    let evictions = nodes.map(|node| node["evicted"].to_string().matches("default/").count());
    assert_eq!(evictions.sum::<usize>(), 4 + 4, "{report}");
    assert!(!json!(cluster.list(Kind::NODE)).to_string().contains("PreferNoSchedule"));
}

#[test]
fn scripted_hosts_refuse_what_the_real_module_refuses() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let task = "- {kube_packages: {version: 1.0.0, state: \"{{ 'instaled' }}\"}, become: true}";

    hosts.user(&cluster).tasks("cp1", task).code(2).run().assert_message("instaled");

    assert_eq!(hosts.take_violations().len(), 1);
}

#[test]
fn edit_of_the_guide_skips_the_drain_only_for_a_patch_version() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1", "w2"]);
    cluster.deploy(App::new("web").replicas(4));
    let patch_version = format!("{}.99", number(minor(old())));
    hosts.offer(&patch_version);
    let user = hosts.user(&cluster);
    user.args("init --only upgrade-worker.yml").run();
    user.program("git").args("apply -p0").stdin(guides::patch("## A patch upgrade")).run();

    let patched = user.args("upgrade --yes --to patch").run();

    let undrained = hosts.take_violations();
    assert!(undrained.contains(&"w1 got its kubelet without a drain".to_owned()), "{undrained:?}");
    assert!(undrained.iter().all(|step| step.starts_with('w') && step.ends_with(" drain")));
    hosts.assert_version(&patch_version);
    patched.assert_message("the playbook passes node_drain: false");
    patched.assert_no_message("w1 is drained");

    // In the second part, only the workers have the previous minor version.
    user.upgrade().args("--limit cp1").run();
    user.upgrade().run().assert_message("w1 is drained");
    assert_upgraded(&cluster, &hosts);
}

#[test]
fn users_variables_do_not_steer_an_upgrade() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let inventory = "
        node_drain: false
        node_has_api: false
        node_version: 20.11.1
        upgrade_needed: false
        rollback_reasons: [mine]";
    let user = hosts.user(&cluster).file("group_vars/all.yml", textwrap::dedent(inventory));
    let user = user
        .file(
            "hooks/before_node.yml",
            "- {assert: {that: node_version == '20.11.1'}, register: drained}",
        )
        .file("hooks/before_uncordon.yml", "- {debug: {}, register: node_version}")
        .file("hooks/after_upgrade.yml", "- debug: {msg: 'after {{ kup.plan.drained | join }}'}");

    let output =
        user.upgrade().args("-v -e rollback=true -e node_steps=none.yml -e precheck=no").run();

    assert_upgraded(&cluster, &hosts);
    output.assert_message("Wait until databases and storage have all their copies");
    output.assert_message("after cp1w1w2");
}

#[test]
fn protection_that_is_skipped_by_accident_stops_the_run() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    for (file, task, protection) in [
        ("upgrade.yml", "- import_playbook: backup.yml\n", "backup"),
        (
            "upgrade-cp.yml",
            "    - name: Wait until this control plane node can be taken down\n",
            "gate",
        ),
    ] {
        let indent = if file == "upgrade.yml" { "  " } else { "          " };
        let skipped = format!("{task}{indent}when: mine | default(false)\n");
        let user = with_edit(&hosts.user(&cluster), file, task, &skipped);

        let output = user.upgrade().code(2).run();

        output.assert_message(&format!("the {protection} was not done"));
        assert!(hosts.calls().iter().all(|call| call.module != "kubeadm" || call.turn == 0));
        cluster.assert_restored();
        hosts.reset();
    }
}

#[test]
fn own_steps_do_not_run_when_a_protection_of_the_node_was_skipped() {
    let cluster = Cluster::start();
    for (file, text, skipped, protection) in [
        ("tasks/node.yml", "when: kup.node.has_drain", "when: false", "drain"),
        (
            "tasks/node.yml",
            "when: not ansible_check_mode and kup.node.has_drain",
            "when: false",
            "node test",
        ),
        ("tasks/baseline.yml", "run_once: true", "when: false", "baseline of health"),
    ] {
        let user = cluster.user();
        let user = with_edit(&user.current_dir(user.directory()), file, text, skipped);

        let output = user.maintenance("- fail:").code(2).run();

        output.assert_message(&format!("the {protection} was not done"));
        cluster.assert_restored();
    }
}

#[test]
fn own_look_at_the_health_does_not_replace_the_baseline() {
    let cluster = Cluster::start();
    cluster.deploy(App::new("app"));
    let user = cluster.user();
    let user = with_edit(
        &user.current_dir(user.directory()),
        "tasks/after-batch.yml",
        "- import_tasks: data.yml",
        "- k8s_health:",
    );

    let output = user.hook("after_node", BREAK_APP).maintenance("- ping:").code(2).run();

    output.assert_message("was healthy before");
}

#[test]
fn waived_protections_are_in_the_summary_and_the_report() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster);

    let output =
        playbook(&user, "upgrade.yml").args("--skip-tags backup,precheck -e trial=false").run();

    assert!(hosts.is_upgraded());
    output.assert_message("waived backup: skipped by --tags or --skip-tags");
    output.assert_message("waived trial: trial is false");
    let report = user.args("report --format json").run().json();
    assert_eq!(report["unprotected"][0]["protection"], "backup", "{report:#}");
}

#[test]
fn single_playbooks_make_their_own_plan() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let user = hosts.user(&cluster);

    let refused = playbook(&user, "upgrade-worker.yml").args("-l w1").code(2).run();
    refused.assert_message("which is newer than the");

    let output = playbook(&user, "upgrade-cp.yml").run();
    output.assert_message("waived backup: not a step of the playbooks that ran");
    playbook(&user, "upgrade.yml")
        .args("--start-at-task 'Wait until the API servers run the version'")
        .run();
    assert!(hosts.is_upgraded());
}

#[test]
fn upgrade_continues_what_a_person_has_begun() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let target = || number(new()).to_owned();
    let install_all = |name: &str| {
        hosts.change(name, |host| {
            host.packages.values_mut().for_each(|version| *version = target());
            host.kubelet = target();
            host.repository = minor(&target()).to_owned();
        });
    };
    let install_kubeadm =
        || hosts.change("cp1", |host| host.packages.extend([("kubeadm".to_owned(), target())]));
    let replace_api_server = || {
        hosts.change("cp1", |host| {
            host.components.extend([("kube-apiserver".to_owned(), target())]);
        });
    };

    let cases: [(&dyn Fn(), &str); 4] = [
        (&|| ["cp1", "w1", "w2"].into_iter().for_each(install_all), "kubelet-ahead"),
        (&|| install_all("w1"), "kubelet-ahead"),
        (&install_kubeadm, "finished"),
        (&replace_api_server, "rollback not possible"),
    ];
    for (begin, message) in cases {
        hosts.reset();
        begin();
        let user = hosts.user(&cluster);

        let output = user.upgrade().run();

        output.assert_message(message);
        // Each host is asked with its own variables of `become`, which select the scripted one.
        output.assert_no_message("rollback-state-missing w1");
        assert_upgraded(&cluster, &hosts);
        assert_eq!(hosts.callers("etcd_snapshot"), ["cp1"; 2]);
    }
}

#[test]
fn released_copy_takes_a_backup_when_the_kubelets_are_ahead() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    for name in ["cp1", "w1", "w2"] {
        hosts.change(name, |host| {
            host.packages.values_mut().for_each(|version| number(new()).clone_into(version));
            number(new()).clone_into(&mut host.kubelet);
        });
    }
    let user = hosts.user(&cluster).with_released_playbooks(LAST_RELEASE);

    user.upgrade().stderr_contains("Using the playbook upgrade.yml in this directory").run();

    assert_upgraded(&cluster, &hosts);
}

#[test]
fn own_procedure_of_the_guide_runs_next_to_a_copy() {
    let cluster = Cluster::start();
    let nodes = cluster.history(Kind::NODE);
    let user = cluster.user();
    user.current_dir(user.directory()).args("init").run();
    let procedure = r#"
        - hosts: kube_node
          serial: 1
          become: true
          tasks:
            - import_tasks: tasks/baseline.yml
            - import_tasks: tasks/node.yml
              vars: {node_procedure: firmware, node_steps: ../firmware.yml, node_version: ""}"#;
    let user = user
        .file("firmware.yml", "- debug: {msg: '{{ node_procedure }} on {{ inventory_hostname }}'}");

    let output = user.playbook(&textwrap::dedent(procedure)).run();

    output.assert_message("firmware on w2");
    assert_eq!(nodes.cordons(), ["w1", "w2"]);
    cluster.assert_restored();
}

#[test]
fn upgrade_is_resumed_after_each_fault() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let is_complete = std::env::var_os("KUP_ALL_FAULTS").is_some();
    let faults = if is_complete { all_faults(&cluster, &hosts) } else { sample() };

    for fault in faults {
        hosts.reset();
        hosts.fail(fault.clone());
        let user = hosts.user(&cluster);

        let output = user.upgrade().start().end();

        // Some modules only add to what others find out, and polling ones are called again.
        let has_failed = hosts.has_failed();
        assert!(is_complete || has_failed && !output.is_success(), "{fault:?}: {output}");
        assert!(!output.is_success() || hosts.is_upgraded(), "{fault:?}: {output}");
        cluster.assert_restored();
        println!("{fault:?}: failed {has_failed}, exit status {:?}", output.code);

        if !output.is_success() {
            user.args("resume --yes").run();
        }
        assert_upgraded(&cluster, &hosts);
    }
}

#[test]
fn upgrade_is_resumed_after_each_fault_on_the_controller() {
    let cluster = Cluster::start();
    let hosts = cluster.hosts();
    let count = if std::env::var_os("KUP_ALL_FAULTS").is_some() { usize::MAX } else { 2 };

    for (file, module, host) in CONTROLLER_FAULTS.into_iter().take(count) {
        println!("{file}: {module} on {host}");
        hosts.reset();
        let user = with_failing_task(&hosts.user(&cluster), file, module, host);

        user.upgrade().code(2).run();
        cluster.assert_restored();

        user.file("fixed", "").args("resume --yes").run();
        assert_upgraded(&cluster, &hosts);
    }
}

/// Returns a user with a copy of the playbooks in which a task fails after its module has run, until
/// the file `fixed` exists.
fn with_failing_task(user: &Test, file: &str, module: &str, host: &str) -> Test {
    user.args("init").run();
    let text = user.read(file);
    let line = text.lines().find(|line| line.trim_start().starts_with(module)).expect("the task");
    let indent = &line[..line.len() - line.trim_start().len()];

    let fixed = user.path("fixed");
    let condition =
        format!("inventory_hostname == '{host}' and '{}' is not exists", fixed.display());
    let failing = format!("\n{indent}failed_when: {condition}\n{line}\n");
    user.file(file, text.replacen(&format!("\n{line}\n"), &failing, 1))
}

fn sample() -> Vec<Call> {
    let call = |(host, module, turn): (&str, &str, usize)| Call {
        host: host.to_owned(),
        module: module.to_owned(),
        turn,
    };
    FAULTS.map(call).to_vec()
}

fn all_faults(cluster: &Cluster, hosts: &Hosts) -> Vec<Call> {
    hosts.user(cluster).upgrade().run();
    hosts.calls().into_iter().filter(|call| call.host != "w2").collect()
}
