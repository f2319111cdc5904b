//! Single phases of an upgrade on scripted hosts, and their summaries.

use crate::cluster::{Call, Cluster, number};
use crate::support::test::Test;
use crate::support::versions::{minor, new, old};

/// Runs a command, and checks that its summary has some texts and lacks others.
#[track_caller]
fn assert_summary(command: &Test, present: &[&str], absent: &[&str]) {
    let output = command.run();
    present.iter().for_each(|text| output.assert_message(text));
    absent.iter().for_each(|text| output.assert_no_message(text));
}

#[test]
fn five_playbooks_say_what_they_did_and_what_comes_next() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = hosts.user(&cluster);
    let to = |name: &str| user.arg(name).arg(format!("-ekube_version={}", minor(number(new()))));
    let [cp1, w1] =
        ["cp1", "w1"].map(|node| format!("{node} from {} to {}", number(old()), number(new())));

    assert_summary(
        &user.args("upgrade.yml --tags backup"),
        &["The backup of", "kup-play precheck"],
        &["The upgrade", "Show why", "upgrade-cp"],
    );
    assert_summary(
        &user.arg("backup.yml"),
        &["The backup of", "kup-play precheck"],
        &["to undo", "upgrade-cp"],
    );
    let checked = to("upgrade.yml").args("--tags precheck,backup");
    assert_summary(&checked, &["kup-play upgrade.yml --tags upgrade-cp -e kube_version=1."], &[]);
    assert_summary(
        &to("upgrade-cp.yml"),
        &["The upgrade of the control plane", &cp1, "kup-play upgrade-worker.yml"],
        &[&w1, "waived backup", "waived baseline"],
    );
    assert_summary(
        &to("upgrade-worker.yml"),
        &["The upgrade of the workers", &w1, "kup-play verify.yml"],
        &[&cp1, "waived"],
    );
    assert_summary(&to("verify.yml"), &["The verification of"], &[&cp1, &w1]);
    hosts.assert_version(new());

    assert_summary(
        &user.args("rollback.yml -e rollback_confirm=true"),
        &["The rollback of", "kup-play verify.yml"],
        &["to undo"],
    );
    hosts.assert_version(old());
    let next = cluster.assert_status(&["last run rollback", "kup-play precheck"]);
    cluster.visitor(None).args(&next).run();
    cluster.assert_restored();
}

#[test]
fn resume_takes_the_replaced_file_and_what_it_imports() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
    let user = hosts.user(&cluster);
    let file = "kubeadm/kubelet.yml";
    user.args("init --only").arg(file).run();
    // The settings give this task its version.
    let tasks = "- kube_packages: {packages: [kubelet]}\n- debug: {msg: my own step}\n";
    let user = user
        .file(file, user.read(file) + "- import_tasks: mine.yml\n")
        .file("kubeadm/mine.yml", tasks);
    hosts.fail(Call::first("cp1", "kubeadm"));

    user.upgrade().code(2).run();
    user.args("report --format html").run().assert_message("Findings of the precheck");
    user.current_dir(user.home()).arg("resume").run().assert_message("my own step");

    hosts.assert_version(new());
    user.arg("report").run().assert_message(file);
}
