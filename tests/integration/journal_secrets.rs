//! Secrets that the user's tasks read reach no journal, log or report, and a resumed run still has them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::support::files::containing;
use crate::support::test::Test;

const KEY_LINE: &str = "MC4CAQAwBQYDK2VwBCIEIG1hZGUgdXAgZm9yIHRoaXMgdGVzdCBvbmx5";
const TOKEN: &str = "abcdef.0123456789abcdef";
const CERTIFICATE_KEY: &str = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";
const VARIABLES: &str = "db_password: word-of-a-variable\nshop: {api_key: word-of-a-mapping}\n";
const PLAYBOOK: &str = r#"
- hosts: all
  gather_facts: false
  tasks:
    - {slurp: {src: ca.key}, register: key}
    - {slurp: {src: admin.conf}, register: conf}
    - {command: cat admin.conf}
    - {command: cat ca.key, register: pem, changed_when: false}
    - {set_fact: {lines: "{{ pem.stdout_lines }}", admin_password: word-of-a-fact}}
    - {command: "true --password {{ db_password }}"}
    - {command: "true {{ shop.api_key }} {{ admin_password | b64encode }}", register: used}
    - {lineinfile: {path: written, line: "{{ db_password }}", create: true}}
    - {command: cat unknown}
    - {shell: "cat certificate-key | tail -1", register: printed, changed_when: false}
    - {name: Join, command: cat join, register: join}
    - name: "Log in with {{ db_password }}"
      shell: "cat join admin.conf; echo {{ shop.api_key }} is refused >&2; test -e go"
    - copy:
        dest: result
        content: "{{ key.content }} {{ lines[1] }} {{ admin_password }} {{ printed.stdout }} {{ join.stdout }} {{ used.rc }}"
"#;

#[test]
fn secrets_are_left_out_of_failed_and_resumed_runs() {
    let key = format!("-----BEGIN PRIVATE KEY-----\n{KEY_LINE}\n-----END PRIVATE KEY-----\n");
    let encoded = STANDARD.encode(&key);
    let kubeconfig = format!(
        "users:\n- user:\n    client-key-data: {encoded}\n    token: word-of-a-kubeconfig\n"
    );
    let test = Test::new()
        .file("ca.key", &key)
        .file("admin.conf", &kubeconfig)
        .file("join", format!("kubeadm join --token {TOKEN}"))
        .file("certificate-key", CERTIFICATE_KEY)
        .file("unknown", "word-without-any-sign")
        .file("group_vars/all.yml", VARIABLES)
        .file("site.yml", PLAYBOOK);
    let test = test.env("ANSIBLE_LOG_PATH", test.home().join("ansible.log"));

    test.args("site.yml -i w1, -c local --journal").code(2).run();
    let mut reports = test.args("report --format json").run().stdout;
    assert!(reports.contains("******** is refused"), "{reports}");

    // The token is needed, and its command may have changed something.
    let test = test.file("go", "");
    let asked = test.args("resume").code(1).run();
    assert!(asked.contains("Join") && asked.contains("--in-doubt"), "{asked}");
    test.args("resume --in-doubt run").run();
    let expected = format!(
        "{encoded} {KEY_LINE} word-of-a-fact {CERTIFICATE_KEY} kubeadm join --token {TOKEN} 0"
    );
    assert_eq!(test.read("result"), expected);

    reports += &test.args("report").run().stdout;
    let (conf, fact) = (STANDARD.encode(kubeconfig), STANDARD.encode("word-of-a-fact"));
    for secret in ["word-", KEY_LINE, TOKEN, CERTIFICATE_KEY, &encoded, &conf, &fact] {
        assert!(!reports.contains(secret), "{secret}: {reports}");
        for directory in [test.runs(), test.home()] {
            assert_eq!(containing(&directory, secret), [""; 0], "{secret}");
        }
    }
}
