//! `kup-play vault`.

use crate::support::test::Test;

/// A directory with two passwords and a file to encrypt.
fn files() -> Test {
    Test::new().file("old", "fish").file("new", "bird").file("vars.yml", "key: value\n")
}

#[test]
fn vault_encrypts_rekeys_and_decrypts_files_in_place() {
    let test = files();
    test.args("vault encrypt --vault-password-file old vars.yml").run();
    assert!(test.read("vars.yml").starts_with("$ANSIBLE_VAULT;1.1;AES256\n"));
    let rekey = "vault rekey --vault-id old --new-vault-id prod@new vars.yml";
    test.args(rekey).stderr("Rekey successful\n").run();
    assert!(test.read("vars.yml").starts_with("$ANSIBLE_VAULT;1.2;AES256;prod\n"));
    let message =
        "ERROR! Decryption failed (no vault secrets were found that could decrypt) on vars.yml\n";
    test.args("vault decrypt --vault-password-file old vars.yml").code(1).stderr(message).run();
    test.args("vault view --vault-id new vars.yml").stdout("key: value\n").run();
    test.args("vault decrypt --vault-id new vars.yml").run();
    assert_eq!(test.read("vars.yml"), "key: value\n");
}

#[test]
fn vault_encrypt_needs_a_choice_when_there_are_two_passwords() {
    let test = files();
    let encrypt = test.args("vault encrypt --vault-id a@old --vault-id b@new vars.yml");
    encrypt.code(5).run();
    encrypt.args("--encrypt-vault-id b").run();
    test.args("vault view --vault-id new vars.yml").stdout("key: value\n").run();
}

#[test]
fn listing_needs_no_password_for_encrypted_variables() {
    let playbook = "- hosts: localhost\n  gather_facts: false\n  tasks:\n    - ping:\n";
    let test = files().file("group_vars/all.yml", "word: fish\n").file("site.yml", playbook);
    test.args("vault encrypt --vault-password-file old group_vars/all.yml").run();
    let play = test.args("-i localhost, -c local site.yml");
    for listing in ["--syntax-check", "--list-tasks", "--list-hosts"] {
        play.args(listing).run();
    }
    let output = play.start().end();
    let message = "Attempting to decrypt but no vault secrets found";
    assert!(output.stderr.contains(message), "{output}");
}

#[test]
fn decrypted_file_is_edited_in_local_tmp() {
    let test = files().file("ansible.cfg", "[defaults]\nlocal_tmp = $HOME/memory\n");
    let test =
        test.executable("editor", "#!/bin/sh\ndirname \"$1\" >\"$1\"\n").env("EDITOR", "./editor");
    test.args("vault encrypt --vault-id old vars.yml").run();
    test.args("vault edit --vault-id old vars.yml").run();
    let directory = test.home().join("memory");
    test.args("vault view --vault-id old vars.yml")
        .stdout(&format!("{}\n", directory.display()))
        .run();
    assert_eq!(std::fs::read_dir(directory).unwrap().count(), 0);
}

/// Two environments with their own passwords, a play for all hosts with this task, and the password of `staging`.
fn environments(task: &str) -> Test {
    let test = files()
        .file("hosts", "[staging]\ns1\n[eu]\np1 word=inline\n[prod:children]\neu\n[all:vars]\nansible_connection=local\n")
        .file("group_vars/staging.yml", "word: fish\n")
        .file("group_vars/prod/vault.yml", "word: bird\n")
        .file("site.yml", format!("- hosts: all\n  gather_facts: false\n  tasks:\n    - {task}\n"));
    test.args("vault encrypt --vault-id old group_vars/staging.yml").run();
    test.args("vault encrypt --vault-id new group_vars/prod/vault.yml").run();
    test
}

const STAGING: &str = "site.yml -i hosts --vault-id old --limit staging";

#[test]
fn run_needs_only_the_passwords_of_its_hosts() {
    let test = environments("debug: var=word");
    assert!(test.compare_with_ansible(STAGING).contains("fish"));
    for command in ["site.yml", "inventory --list", "verify --limit staging"] {
        let all = test.args(command).args("-i hosts --vault-id old");
        all.code(4).stdout("").stderr_contains("prod/vault.yml").run();
    }
}

#[test]
fn host_with_locked_file_is_not_used_without_its_variables() {
    for task in [
        "copy: dest=./out content={{ hostvars.p1.word }}",
        "copy: dest=./out content={{ hostvars.p1.other | default('guess') }}",
        "copy: dest=./out content={{ hostvars.p1 | to_json }}",
        "copy: {dest: ./out, content: 'all: {{ hostvars.p1 }}'}",
        "copy: {dest: ./out, content: '{{ hostvars.p1 | string }}'}",
        "copy: {dest: ./out, content: '{{ 1 ~ [hostvars.p1] }}'}",
        "{command: touch out, delegate_to: p1}",
        "group_by: key=prod\n    - command: touch out",
    ] {
        let test = environments(task);
        test.args(STAGING).code(2).stdout_contains("Decryption failed").run();
        assert!(!test.path("out").exists(), "{task}");
    }
}
