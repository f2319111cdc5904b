//! Variables of other hosts.

use crate::support::test::Test;

const VARIABLES: &str =
    "instance: \"node{{ ansible_play_hosts_all.index(inventory_hostname) + 1 }}\"
alias: \"{{ instance }}.internal\"
peer: \"{{ hostvars['w2'].alias }}\"
api: \"https://{{ addres }}:6443\"
";

fn play(tasks: &str) -> Test {
    let playbook = format!("- hosts: all\n  gather_facts: false\n  tasks:\n{tasks}");
    let test = Test::new().file("site.yml", playbook).file("group_vars/all.yml", VARIABLES);
    test.args("site.yml -i w1,w2, -c local")
}

/// Ansible returns templates that need variables of the play as they are written.
#[test]
fn variables_of_other_hosts_are_rendered_as_those_hosts_see_them() {
    let seen = "{{ hostvars['w2'].alias }} {{ hostvars['w1']['alias'] }} {{ hostvars.w1.peer }}";
    let test = play(&format!("    - debug: {{msg: \"{seen}\"}}\n"));
    test.stdout_contains("\"msg\": \"node2.internal node1.internal node2.internal\"").run();
}

#[test]
fn undefined_variable_behind_hostvars_is_an_error() {
    let test = play("    - copy: {content: \"{{ hostvars['w1'].api }}\", dest: out}\n");
    test.code(2).stderr_contains("group_vars/all.yml:4:18\n").run();
    let test = play("    - debug: {msg: \"{{ hostvars['w1'].api | default('none') }}\"}\n");
    test.stdout_contains("\"msg\": \"none\"").run();
    // All variables together can still be printed.
    play("    - debug: var=hostvars.w1\n").stdout_contains("{{ addres }}").run();
}

#[test]
fn lists_of_hosts_behave_like_other_lists() {
    let tasks = r#"
    - assert:
        that:
          - hosts == ['w1', 'w2'] and hosts | type_debug == 'list'
          - "'w2' in hosts and 'w3' not in hosts and 1 not in hosts and 'w1' is in hosts"
          - hosts.index('w2') == 1 and hosts[-1] == hosts | last and hosts[:1] == [hosts | first]
          - hosts ~ '' == ['w1', 'w2'] ~ '' and hosts + ['w3'] == ['w1', 'w2', 'w3']
          - longer == ['w1', 'w2', 'w3'] and hosts | length == 2
      vars:
        hosts: "{{ LIST }}"
        longer: "{% set copy = LIST %}{% set _ = copy.append('w3') %}{{ copy }}"
"#;
    for list in ["groups.all", "ansible_play_hosts"] {
        play(&tasks.replace("LIST", list)).run();
    }
}

#[test]
fn membership_fails_when_a_side_is_undefined() {
    for condition in ["nope in groups.all", "nope not in group_names", "1 in nope"] {
        let test = play(&format!("    - {{debug: {{}}, when: {condition}}}\n"));
        test.code(2).stdout_contains("'nope' is undefined").run();
    }
}
