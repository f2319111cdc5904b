//! Checks and encryption of backups on this machine.

use std::fs;
use std::path::Path;

use crate::support::test::Test;

const OBJECT: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}}\n";

/// A backup of one object, with the sum of `printf data`.
fn backup() -> Test {
    Test::new()
        .file("password", "fish")
        .file(
            "backup/resources/cluster.json",
            r#"{"at": "", "uid": "", "version": "v1.35.6", "nodes": [], "served": []}"#,
        )
        .file("backup/resources/shop/configmaps/settings.yaml", OBJECT)
        .file("backup/etcd-snapshot.db", "data")
        .file(
            "backup/etcd-snapshot.db.sha256",
            "3a6eb0790f39ac87c94f3856b2dd2c5d110e6811602261a9a923d3bb23adc8b7  etcd-snapshot.db\n",
        )
}

/// Runs a task with a module and its arguments.
fn module(test: &Test, name: &str, arguments: &str) -> Test {
    test.args("run localhost -i localhost, -c local --vault-password-file password -m")
        .args(name)
        .arg("-a")
        .arg(arguments)
}

fn files(directory: &Path) -> Vec<String> {
    let entries = fs::read_dir(directory).expect("a directory");
    let names =
        entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
    let mut names: Vec<_> = names.collect();
    names.sort();
    names
}

#[test]
fn encrypted_backup_is_one_vault_file_and_can_be_decrypted() {
    let test = backup();
    let all = files(&test.path("backup"));
    module(&test, "backup_check", "path=backup").stdout_contains("1 objects").run();
    let encrypt = module(&test, "backup_encryption", "path=backup state=encrypted");
    encrypt.args("--check").stdout_contains("CHANGED").run();
    assert_eq!(files(&test.path("backup")), all);
    encrypt.stdout_contains("CHANGED").run();
    encrypt.stdout_contains("SUCCESS").run();
    let encrypted = ["backup.tar.gz.vault", "cluster.json", "etcd-snapshot.db.sha256"];
    assert_eq!(files(&test.path("backup")), encrypted);

    let view = "vault decrypt --vault-password-file password --output backup.tar.gz backup/backup.tar.gz.vault";
    test.args(view).run();
    let listed = test.program("tar").args("tzf backup.tar.gz").run();
    assert!(listed.contains("resources/shop/configmaps/settings.yaml"), "{listed}");

    let decrypt = module(&test, "backup_encryption", "path=backup state=decrypted");
    decrypt.stdout_contains("CHANGED").run();
    decrypt.stdout_contains("SUCCESS").run();
    let mut decrypted = files(&test.path("backup"));
    // Restores encrypt a backup again that has this file.
    decrypted.retain(|name| name != "cluster.json");
    assert_eq!(decrypted, all);
    decrypt.args("-v").stdout_contains("\"decrypted\": true").run();
    assert_eq!(test.read("backup/resources/shop/configmaps/settings.yaml"), OBJECT);
    module(&test, "backup_check", "path=backup").run();
}

/// Opens the backup, writes its path to a file, and then runs a command.
fn open_and(test: &Test, command: &str) -> Test {
    let playbook = format!(
        "- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - backup_encryption: {{path: backup, state: opened}}
      register: opened
    - copy: {{content: '{{{{ opened.path }}}}', dest: '{{{{ playbook_dir }}}}/path'}}
    - shell: {command}
      args: {{chdir: '{{{{ playbook_dir }}}}'}}
      changed_when: false
"
    );
    test.playbook(&playbook).args("-i localhost, --vault-password-file password")
}

#[test]
fn opened_backup_is_deleted_at_any_end_of_the_run() {
    let test = backup();
    let all = files(&test.path("backup"));
    let read = "cat \"$(cat path)\"/resources/shop/configmaps/settings.yaml";
    open_and(&test, read).run();
    assert_eq!(test.read("path"), "backup");
    assert_eq!(files(&test.path("backup")), all);

    module(&test, "backup_encryption", "path=backup state=encrypted").run();
    let encrypted = files(&test.path("backup"));
    let copies = test.home().join(".local/state/kup-play/decrypted");
    let is_clean = || files(&copies).is_empty() && files(&test.path("backup")) == encrypted;
    open_and(&test, read).run();
    assert!(is_clean() && test.read("path").starts_with(&copies.display().to_string()));
    open_and(&test, "test -e nothing")
        .code(2)
        .stderr_contains("restored the previous state of the backup")
        .run();
    assert!(is_clean());

    let wait = "touch opened; until test -e go; do sleep 0.1; done; test -d {{ opened.path }}";
    let mut run = open_and(&test, wait).args("--journal").start();
    run.wait_until("the opened backup", || test.path("opened").exists());
    // Another run at the same time leaves it alone.
    test.args("run localhost -i localhost, -c local -m ping").run();
    assert_eq!(files(&copies).len(), 1);
    run.kill();
    assert_eq!(files(&copies).len(), 1);
    test.args("run localhost -i localhost, -c local -m ping").run();
    assert!(is_clean());

    // A resumed run opens it again.
    test.file("go", "");
    test.args("resume").run();
    assert!(is_clean());
}

#[test]
fn backup_that_an_interrupted_restore_decrypted_is_encrypted_again() {
    let test = backup();
    module(&test, "backup_encryption", "path=backup state=encrypted").run();
    let encrypted = files(&test.path("backup"));
    module(&test, "backup_encryption", "path=backup state=decrypted").run();
    open_and(&test, "test -e path").run();
    assert_eq!(files(&test.path("backup")), encrypted);
}

#[test]
fn backup_is_not_lost_without_its_password() {
    let test = backup();
    let run = test.args("run localhost -i localhost, -c local -m backup_encryption -a");
    run.arg("path=backup state=encrypted")
        .code(2)
        .stdout_contains("there is no vault password")
        .run();
    module(&test, "backup_encryption", "path=backup state=encrypted").run();
    let encrypted = files(&test.path("backup"));
    let wrong = test.file("password", "bird");
    let decrypt = module(&wrong, "backup_encryption", "path=backup state=decrypted");
    decrypt.code(2).stdout_contains("no vault secrets were found that could decrypt").run();
    assert_eq!(files(&test.path("backup")), encrypted);
}

#[test]
fn damaged_snapshot_is_reported() {
    let test = backup().file("backup/etcd-snapshot.db", "date");
    let check = module(&test, "backup_check", "path=backup").code(2);
    check.stdout_contains("etcd-snapshot.db does not match the checksum").run();
}

#[test]
fn other_directories_are_not_encrypted() {
    let test = backup().file("home/letter.txt", "dear");
    let encrypt = module(&test, "backup_encryption", "path=home state=encrypted").code(2);
    encrypt.stdout_contains("it is not a backup").run();
    assert_eq!(test.read("home/letter.txt"), "dear");
}
