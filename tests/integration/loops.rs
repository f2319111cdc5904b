//! Loops whose items are sent to the host together.

use crate::support::test::Test;

const COPIES: &str = "- hosts: all
  gather_facts: false
  vars: {to: '{{ playbook_dir }}/{{ inventory_hostname }}'}
  tasks:
    - file: {path: '{{ to }}', state: directory}
    - name: Skip one item, and fail for one without a template
      template: {src: '{{ item }}.j2', dest: '{{ to }}/{{ item }}'}
      loop: [a, b, none, c]
      when: item != 'b'
      ignore_errors: true
    - name: Write the same file for each item
      copy: {content: '{{ item }}', dest: '{{ to }}/same'}
      loop: [first, second, third]
      register: same
    - name: Copy files and a directory
      copy: {src: '{{ item }}', dest: '{{ to }}/'}
      loop: [small, large, directory, last]
    - name: Copy the result of the previous item
      copy: {src: '{{ to }}/{{ item }}', dest: '{{ to }}/{{ item }}2', remote_src: true}
      loop: [a, a2, a22]
    - assert:
        that: same.results | map(attribute='changed') | list == [true, true, true]
";

#[test]
fn loop_copies_files_like_single_tasks() {
    let large = "a line\n".repeat(50_000);
    let files = [
        ("directory/sub/y", "y\n"),
        ("directory/x", "x\n"),
        ("large", large.as_str()),
        ("last", "last\n"),
        ("small", "small\n"),
    ];
    let template = "{{ inventory_hostname }} has {{ item }}\n";
    let test = Test::new().file("templates/a.j2", template).file("templates/c.j2", template);
    for (name, content) in files {
        test.file(&format!("files/{name}"), content);
    }

    let output = test.playbook(COPIES).args("-i w1,w2 -c local").run();
    assert_eq!(output.stdout.matches("ignored=1").count(), 2, "{output}");
    for host in ["w1", "w2"] {
        let (a, c) = (format!("{host} has a\n"), format!("{host} has c\n"));
        let mut expected = vec![("c", c.as_str()), ("same", "third")];
        expected.extend(["a", "a2", "a22", "a222"].map(|name| (name, a.as_str())));
        expected.extend(files);
        for (name, content) in &expected {
            assert!(test.read(&format!("{host}/{name}")) == *content, "{host}/{name} differs");
        }
        let found = test.program("find").arg(host).args("-type f").run().stdout;
        assert_eq!(found.lines().count(), expected.len(), "{found}");
    }
}
