//! `copy` of a directory, whose small files travel in bundles.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};

use crate::support::test::Test;

fn copy(test: &Test, arguments: &str) -> Test {
    let task = format!("copy: {{src: from/, dest: to, {arguments}}}");
    let play = format!("- hosts: localhost\n  gather_facts: false\n  tasks:\n    - {task}\n");
    test.playbook(&play)
}

#[test]
fn files_of_all_sizes_are_copied_once_with_their_modes() {
    let test = Test::new();
    let content =
        |n: usize| format!("{n}\n").repeat([0, 1, 30_000][n.min(1) + usize::from(n == 7)]);
    for n in 0..300 {
        test.file(&format!("from/{}/{n}", n % 2), content(n));
    }
    fs::set_permissions(test.path("from/0/2"), fs::Permissions::from_mode(0o705)).unwrap();
    symlink("2", test.path("from/0/20link")).unwrap();

    let run = copy(&test, "mode: preserve, local_follow: false");
    run.args("--check").stdout_contains("changed=1").run();
    assert!(!test.path("to").exists());
    run.stdout_contains("changed=1").run();
    run.stdout_contains("changed=0").run();

    for n in 0..300 {
        assert_eq!(
            fs::read_to_string(test.path(&format!("to/{}/{n}", n % 2))).unwrap(),
            content(n)
        );
    }
    let mode = |name| fs::metadata(test.path(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!([mode("to/0/2"), mode("to/0/4")], [0o705, mode("from/0/4")]);
    assert!(test.path("to/0/20link").is_symlink());
}

#[test]
fn file_of_a_bundle_stays_when_its_validation_fails() {
    let test = Test::new().file("from/a", "good").file("from/b", "bad").file("to/b", "old");
    copy(&test, "validate: grep -q good %s").code(2).stdout_contains("failed to validate").run();
    assert_eq!([test.read("to/a"), test.read("to/b")], ["good", "old"]);
    assert_eq!(fs::read_dir(test.path("to")).unwrap().count(), 2);
}

#[test]
fn bundle_reports_the_first_file_that_cannot_be_written() {
    let test = Test::new().file("from/a", "a").file("from/b", "b").file("from/c", "c");
    let test = test.file("to/b/kept", "").file("to/c/kept", "");
    copy(&test, "").code(2).stdout_contains("to/b is a directory").run();
}

#[test]
fn bundle_fails_when_a_file_cannot_be_decrypted() {
    let test = Test::new().file("from/a", "a").file("from/b", "$ANSIBLE_VAULT;1.1;AES256\n00\n");
    copy(&test, "").code(2).stdout_contains("from/b").run();
    assert!(test.path("to/a").exists() && !test.path("to/b").exists());
}

#[test]
fn diff_shows_the_changed_files_of_a_bundle_in_order() {
    let test = Test::new().file("from/a", "one\n").file("from/b", "same\n").file("from/c", "two\n");
    let test = test.file("to/a", "old\n").file("to/b", "same\n");
    let output = copy(&test, "").args("--diff").run();
    let is_change = |line: &&str| ["-old", "+one", "+same", "+two"].contains(line);
    let changes: Vec<_> = output.stdout.lines().filter(is_change).collect();
    assert_eq!(changes, ["-old", "+one", "+two"]);
}
