//! Mistakes in tasks that may never run. The conformance case `as_ansible_unreached_tasks` has more kinds of them.

use crate::support::test::Test;

const WARNING: &str = "this task fails if it is reached";
const MISTAKES: [&str; 6] = [
    "command: ls, args: {warn: false}",
    "file: {path: none, state: gone}",
    "copy: {content: text}",
    "debug: {msg: '{{ a + }}'}",
    "debug: {msg: '{{ 1 | nofilter }}'}",
    "file: 'path=none {{ wanted }}'",
];

fn play(tasks: &str) -> Test {
    let play = format!("- hosts: all\n  gather_facts: false\n  tasks: [{{ping: }}, {tasks}]\n");
    Test::new().file("site.yml", play).args("site.yml -i w1, -c local")
}

#[test]
fn wrong_argument_behind_a_condition_warns_and_fails_when_reached() {
    for mistake in MISTAKES {
        let test = play(&format!("{{{mistake}, when: wanted | bool}}")).stderr_contains(WARNING);
        test.args("-e wanted=no").stderr_contains("site.yml:3:").run();
        test.args("-e wanted=yes").code(2).stdout_contains("ok: [w1]").run();
    }
}

#[test]
fn wrong_argument_is_refused_unless_its_tag_is_left_out() {
    for mistake in MISTAKES {
        let test = play(&format!("{{{mistake}, tags: old}}"));
        test.code(4).stdout("").run();
        test.args("--skip-tags old").stderr_contains(WARNING).run();
        test.args("--tags untagged").stderr_contains(WARNING).run();
    }
}

#[test]
fn conditions_of_blocks_imports_and_roles_count() {
    let task = format!("{{{}}}", MISTAKES[0]);
    for outer in [&format!("block: [{task}]"), "import_tasks: old.yml", "import_role: name=old"] {
        let test = play(&format!("{{{outer}, when: false}}"));
        let test = test.file("old.yml", format!("- {task}\n"));
        test.file("roles/old/tasks/main.yml", format!("- {task}\n")).stderr_contains(WARNING).run();
    }
}

#[test]
fn ansible_playbook_runs_up_to_the_wrong_task() {
    for mistake in MISTAKES {
        let test = play(&format!("{{{mistake}}}")).named("ansible-playbook").args("-e wanted=yes");
        test.code(2).stdout_contains("ok: [w1]").run();
    }
}

#[test]
fn mistakes_that_ansible_finds_at_load_stay_errors() {
    for mistake in ["nomodule: ", "file: path=none word", "import_role: {name: old, other: 1}"] {
        let test = play(&format!("{{{mistake}, when: false}}"));
        let test = test.file("roles/old/tasks/main.yml", "- ping:\n").code(4);
        test.run();
        test.named("ansible-playbook").run();
    }
}

#[test]
fn syntax_check_and_copies_of_built_in_playbooks_stay_strict() {
    let test = play(&format!("{{{}, when: false}}", MISTAKES[0]));
    test.args("--syntax-check").code(4).run();
    let test = test.file("site.yml", format!("# kup-play: verify.yml\n{}", test.read("site.yml")));
    let test = test.file("meta/format.yml", "format: 2\n");
    test.code(4).run();
    test.named("ansible-playbook").code(4).run();
}

#[test]
fn hooks_stay_strict() {
    let test = Test::new()
        .file("hosts", "[kube_control_plane]\ncp1\n")
        .file("hooks/before_node.yml", format!("- {{{}, when: false}}\n", MISTAKES[0]));
    test.args("upgrade.yml -i hosts --list-hosts")
        .code(5)
        .stderr_contains("before_node.yml:1")
        .run();
}

#[test]
fn missing_vars_file_is_a_warning() {
    let play =
        "- {hosts: localhost, gather_facts: false, vars_files: [none.yml], tasks: [ping: ]}\n";
    let test = Test::new().playbook(play).stderr_contains("cannot find any of these vars_files");
    test.run();
    test.named("ansible-playbook").run();
}

#[test]
fn broken_condition_is_refused_unless_its_task_is_left_out() {
    for keyword in ["when", "until", "changed_when"] {
        let task = format!("ping: , {keyword}: \"'a' is regex_search('a')\"");
        let test = play(&format!("{{{task}, tags: old}}"));
        test.code(4).stdout("").run();
        test.args("--skip-tags old").stderr_contains(WARNING).stdout_contains("ok: [w1]").run();
        play(&format!("{{block: [{{{task}}}], when: false}}")).stderr_contains(WARNING).run();
    }
}
