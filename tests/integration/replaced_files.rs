//! Directories with single files that replace built-in ones.

use crate::support::guides;
use crate::support::test::Test;

const FILE: &str = "kubeadm/kubelet.yml";
const STEP: &str = "\n- name: My own step\n  ping:\n";

fn user() -> Test {
    Test::new().file("hosts", "[kube_control_plane]\ncp1\n[kube_node]\nw1\n")
}

fn with_own_step() -> Test {
    let user = user();
    assert_eq!(user.args("init --only").arg(FILE).run().stdout.lines().count(), 1);
    user.file(FILE, user.read(FILE) + STEP)
}

#[test]
fn only_marked_file_replaces_the_built_in_one() {
    let user = with_own_step();
    let text = user.read(FILE);
    let of_windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    for command in ["upgrade.yml", "upgrade-worker.yml"] {
        let list = user.args(command).args("-i hosts --list-tasks");
        for saved in [&text, &of_windows] {
            let output = list.file(FILE, saved).stdout_contains("My own step").run();
            assert!(output.contains("Using your") && !output.contains("WARNING"), "{output}");
        }

        let output = list.file(FILE, STEP).stderr_contains("lacks its first line").run();
        assert!(!output.contains("My own step"), "{output}");
    }
}

#[test]
fn init_keeps_an_edited_file_and_suggests_a_name() {
    let user = with_own_step();
    user.args("init --only").arg(FILE).code(1).stderr_contains("has other contents").run();
    user.args("init --diff").stdout_contains("+- name: My own step").run();
    user.args("init --only packages.yml").code(1).stderr_contains("'kubeadm/packages.yml'").run();
}

#[test]
fn changed_original_is_a_warning_until_it_is_accepted() {
    let user = with_own_step();
    let text = user.read(FILE);
    let line = text.lines().nth(1).expect("the line of the original");
    let original = user.runs().with_file_name("originals").join("0123");
    std::fs::write(original, "- name: Former step\n").expect("cannot write");
    let user = user.file(FILE, text.replace(line, "# original: 0123"));

    user.args("upgrade.yml -i hosts --syntax-check").stderr_contains("has changed since").run();
    let diff = user.args("init --diff").run();
    assert!(diff.contains("-- name: Former step") && diff.contains(line), "{diff}");
}

#[test]
fn error_in_a_replacement_has_its_location() {
    let text = guides::own_packages().replace("  copy:", "  coppy:");
    let user = user().file("kubeadm/packages.yml", text);
    let output = user.args("upgrade.yml -i hosts --syntax-check").start().end();
    assert!(
        output.contains(&format!("{}:", user.path("kubeadm/packages.yml").display())),
        "{output}"
    );
    assert!(!output.is_success(), "{output}");
}

#[test]
fn playbooks_of_the_guides_load() {
    for playbook in [guides::own_upgrade(), guides::rollback_of_applications()] {
        user().file("site.yml", playbook).args("site.yml -i hosts --syntax-check").run();
    }
}

#[test]
fn files_of_both_directories_are_used_and_a_hidden_one_is_named() {
    let user = with_own_step();
    let (soak, step) = ("tasks/soak.yml", STEP.replace("My own", "The cluster's"));
    user.args("init --only").arg(soak).run();
    user.file("prod/hosts", user.read("hosts"))
        .file(&format!("prod/{soak}"), user.read(soak) + &step)
        .file(&format!("prod/{FILE}"), user.read(FILE).replace("My own", "A hidden"));
    std::fs::remove_file(user.path(soak)).expect("a file");

    let output = user.args("upgrade.yml -i prod/hosts --list-tasks").run();

    assert!(output.contains("My own step") && output.contains("The cluster's step"), "{output}");
    assert!(
        !output.contains("A hidden step")
            && output.contains("prod/kubeadm/kubelet.yml is not used"),
        "{output}"
    );
}
