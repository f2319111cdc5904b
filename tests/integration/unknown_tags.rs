//! Tags that no task of the built-in playbooks, or of a copy of them, has.

use crate::support::released::LAST_RELEASE;
use crate::support::test::{Test, UNREACHABLE, binary};

const UNKNOWN: &str = "no task has this tag";

/// A run that gets as far as its first connection exits with status 4.
fn hosts() -> String {
    format!("[kube_control_plane]\ncp1 {UNREACHABLE}\n[kube_node]\n")
}

fn upgrade(test: &Test) -> Test {
    test.file("hosts", hosts()).args("upgrade --to 1.33 --yes -i hosts")
}

#[test]
fn tag_is_refused_when_it_is_a_near_miss_or_nothing_is_selected() {
    let upgrade = upgrade(&Test::new()).code(5);

    for (options, hint) in [
        ("--tags workers", "did you mean 'upgrade-worker'?"),
        ("--tags precheck,bakup", "did you mean 'backup'?"),
        ("--skip-tags Verify", "did you mean 'verify'?"),
        ("--tags nodes,always", "the tags are backup, download, precheck"),
    ] {
        upgrade.args(options).stderr_contains(hint).stdout("").run();
    }
}

#[test]
fn other_unknown_tags_only_get_a_warning() {
    let upgrade = upgrade(&Test::new());

    for (options, code) in
        [("--tags backup,nodes", 4), ("--skip-tags slow", 4), ("--tags bakup --list-hosts", 0)]
    {
        let output = upgrade.args(options).code(code).run();
        assert!(output.unwrapped().contains(&format!("has no effect: {UNKNOWN}")), "{output}");
    }
}

#[test]
fn tags_of_hooks_and_of_their_includes_are_known() {
    let test = Test::new()
        .file("hooks/before_node.yml", "- {include_tasks: more.yml, tags: [backups]}\n")
        .file("hooks/more.yml", "- {debug: {msg: a}, tags: [workers]}\n");

    let output = upgrade(&test).args("--skip-tags backups,workers,trial --tags all").code(4).run();

    assert!(!output.unwrapped().contains(UNKNOWN), "{output}");
}

#[test]
fn copies_refuse_a_tag_but_not_under_the_name_of_ansible() {
    let test = Test::new().with_released_playbooks(LAST_RELEASE).file("hosts", hosts());
    std::os::unix::fs::symlink(binary(), test.path("ansible-playbook")).expect("linked");
    let arguments = "upgrade.yml -i hosts -e kube_version=1.33 --skip-tags bakup";

    test.args(arguments).code(5).stderr_contains("did you mean 'backup'?").run();
    let ansible = test.program(test.path("ansible-playbook")).args(arguments).code(4).run();
    let own = test
        .playbook("- {hosts: all, gather_facts: false, tasks: [{debug: {}, tags: [backup]}]}\n");
    let own = own.args("-i hosts --tags bakup").run();

    for output in [ansible, own] {
        assert!(!output.unwrapped().contains(UNKNOWN), "{output}");
    }
}
