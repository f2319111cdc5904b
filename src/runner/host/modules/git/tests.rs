//! Tests with a local repository.

use super::*;
use crate::module_utils::process::Process;

fn shell(dir: &Path, script: &str) {
    let quiet = "export GIT_CONFIG_GLOBAL=/dev/null GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@b \
                 GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@b;";
    let output = Process::shell(format!("{quiet} {script}")).cwd(dir).run().expect("start process");
    assert!(output.success(), "{script}: {}", output.stderr);
}

fn git(base: &Path, more: Json) -> Result<Outcome, Failure> {
    let mut arguments = json!({"repo": base.join("origin"), "dest": base.join("copy")});
    arguments.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    let context = Context { scratch: base.to_owned(), ..Context::default() };
    serde_json::from_value::<Git>(arguments).expect("arguments").run(&context)
}

/// Creates a repository with a commit, a tag and a second branch.
fn origin(base: &Path) {
    shell(
        base,
        "git init -q -b main origin && cd origin && echo 1 > f && git add f && git commit -qm 1 && \
         git tag -a v1 -m v1 && git branch other && echo 2 > f && git commit -qam 2",
    );
}

#[test]
fn clone_is_created_once_and_follows_the_version() {
    let dir = tempfile::tempdir().expect("create temporary directory");
    let base = dir.path();
    origin(base);
    let first = git(base, json!({})).expect("clone");
    assert!(first.changed && first.result["before"].is_null());
    assert!(!git(base, json!({})).expect("must exist").changed);
    let tag = git(base, json!({"version": "v1"})).expect("tag");
    assert!(tag.changed && tag.result["before"] == first.result["after"]);
    assert_eq!(fs::read_to_string(base.join("copy/f")).expect("read"), "1\n");
    shell(base, "cd origin && git checkout -q other && echo 3 > f && git commit -qam 3");
    let branch = git(base, json!({"version": "other"})).expect("branch");
    assert!(branch.changed && branch.result["remote_url_changed"] == false);
    assert_eq!(fs::read_to_string(base.join("copy/f")).expect("read"), "3\n");
}

#[test]
fn local_changes_are_kept_without_force() {
    let dir = tempfile::tempdir().expect("create temporary directory");
    let base = dir.path();
    origin(base);
    git(base, json!({})).expect("clone");
    fs::write(base.join("copy/f"), "mine").expect("write file");
    let failure = git(base, json!({})).expect_err("must be rejected");
    let copy = base.join("copy");
    assert_eq!(
        failure.msg,
        format!("Local modifications exist in the destination: {} (force=no).", copy.display())
    );
    assert!(git(base, json!({"force": true})).expect("reset").changed);
    assert_eq!(fs::read_to_string(copy.join("f")).expect("read"), "2\n");
}

#[test]
fn shallow_clone_and_archive_are_created() {
    let dir = tempfile::tempdir().expect("create temporary directory");
    let base = dir.path();
    origin(base);
    let archive = base.join("a.tar");
    let done =
        git(base, json!({"depth": 1, "version": "other", "archive": archive})).expect("clone");
    assert!(done.changed && archive.exists());
    assert!(base.join("copy/.git/shallow").exists());
    assert!(
        !git(base, json!({"depth": 1, "version": "other", "archive": archive}))
            .expect("must exist")
            .changed
    );
}

#[test]
fn error_of_git_is_reported() {
    let dir = tempfile::tempdir().expect("create temporary directory");
    let failure = git(dir.path(), json!({"repo": "/nosuch/repo"})).expect_err("must be rejected");
    assert!(failure.msg.contains("nosuch"), "{}", failure.msg);
    assert_eq!(failure.result["rc"], 128);
}
