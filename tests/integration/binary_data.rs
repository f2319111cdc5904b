//! Bytes that are not UTF-8 in variables.

use crate::support::test::Test;

/// Creates a play that reads a file with all bytes into the variable `data`, and continues with these tasks.
fn play(tasks: &str) -> Test {
    let start = r#"
- hosts: localhost
  gather_facts: false
  tasks:
    - slurp: src=keystore
      register: read
    - set_fact: {data: "{{ read.content | b64decode }}"}
"#;
    Test::new().file("keystore", bytes()).file("site.yml", [start, tasks].concat())
}

fn bytes() -> Vec<u8> {
    (0..=255).chain("\r\n{{ ä }}\u{10ffff}\n".bytes()).collect()
}

#[test]
fn copy_and_template_write_the_same_bytes() {
    let test = play(
        r#"
    - copy: {content: "{{ data }}", dest: ./copied}
    - template: {src: data.j2, dest: ./rendered}
    - copy: {content: !!binary /wA=, dest: ./written}
"#,
    );
    let test = test.file("data.j2", "{{ data }}").args("site.yml --diff");
    test.stdout_contains("changed=3").run();
    let read = |name| std::fs::read(test.path(name)).unwrap();
    assert_eq!(
        [read("copied"), read("rendered"), read("written")],
        [bytes(), bytes(), vec![255, 0]]
    );
    test.stdout_contains("changed=0").run();
}

#[test]
fn filters_see_the_bytes_as_in_ansible() {
    play("    - debug: msg=\"{{ data | b64encode }} {{ data | hash('sha256') }}\"\n")
        .compare_with_ansible("site.yml");
}

#[test]
fn other_modules_refuse_the_bytes() {
    for task in [
        r#"lineinfile: {line: "{{ data }}", path: ./out, create: true}"#,
        r#"shell: {cmd: cat >out, stdin: "{{ data }}"}"#,
        r#"copy: {content: ["{{ data }}"], dest: ./out}"#,
        r#"{shell: env >out, environment: {KEY: "{{ data[1:] }}"}}"#,
    ] {
        let test = play(&format!("    - {task}\n"));
        test.args("site.yml").code(2).stdout_contains("bytes that are not UTF-8").run();
        assert!(!test.path("out").exists(), "{task}");
    }
}
