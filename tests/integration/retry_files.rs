//! Files with the hosts that have failed (`retry_files_enabled`).

use crate::support::test::Test;

#[test]
fn retry_file_selects_failed_hosts() {
    let test = Test::new().file("ansible.cfg", "[defaults]\nretry_files_enabled = true\n");
    let play = test.args("-i w1,w2 -c local").playbook(
        "- hosts: all
  gather_facts: false
  tasks:
    - command: test -e fixed
      when: inventory_hostname == 'w2'
    - shell: echo {{ inventory_hostname }} >> log
",
    );
    play.code(2).run();
    assert_eq!(test.read("site.retry"), "w2\n");

    let again = play.file("fixed", "").args("--limit @site.retry").run();
    assert!(again.unwrapped().contains("w2 : ok=2") && !again.contains("w1"), "{again}");
    assert_eq!(test.read("log"), "w1\nw2\n");
}
