//! Batches of hosts (`serial`).

use crate::support::test::Test;

/// Ansible goes on with the next batch.
#[test]
fn next_batch_does_not_start_when_too_many_hosts_are_unreachable() {
    let play = |percentage: u8| {
        let playbook = format!(
            "- hosts: all
  serial: 2
  max_fail_percentage: {percentage}
  gather_facts: false
  tasks:
    - command: touch {{{{ playbook_dir }}}}/{{{{ inventory_hostname }}}}
"
        );
        let test = Test::new().executable("ssh", "#!/bin/sh\nexit 255\n");
        let ssh = test.path("ssh").display().to_string();
        let lost = format!("w2 ansible_connection=ssh ansible_ssh_executable={ssh}");
        let test = test.file("site.yml", playbook).file("hosts", format!("w1\n{lost}\nw3\nw4\n"));
        let test = test.args("site.yml -i hosts -c local").code(4);
        test.run();
        ["w1", "w2", "w3", "w4"].map(|host| test.path(host).exists())
    };
    assert_eq!(play(49), [true, false, false, false]);
    assert_eq!(play(50), [true, false, true, true]);
}

#[test]
fn later_batches_and_plays_do_not_start_when_too_many_hosts_fail() {
    let test = Test::new().playbook(
        "- hosts: all
  gather_facts: false
  serial: 1
  max_fail_percentage: 0
  tasks:
    - command: test {{ inventory_hostname }} != w2
    - shell: echo {{ inventory_hostname }} >> log
- hosts: all
  gather_facts: false
  tasks:
    - shell: echo next play >> log
",
    );
    test.args("-i w1,w2,w3 -c local").code(2).run();
    assert_eq!(test.read("log"), "w1\n");
}
