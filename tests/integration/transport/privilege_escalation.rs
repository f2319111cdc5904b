//! sudo and su, on a host whose users exist only in sshd's mount namespace.

use std::fs;
use std::process::Command;

use kup_play::transport::{Become, ConnectionError, Endpoint, Pool, Settings};

use super::sshd::{Sshd, cache, local, settings, shell, sudo};
use crate::support::test::Test;

/// `ops` can use sudo without a password, `opspw` with its own, and `nosudo` cannot.
const USERS: &str = "cp -a /etc $F/etc; mount --bind $F/etc /etc; rm -f /etc/nologin
mount -t tmpfs none /root
mkdir $F/homes; chmod 755 $F/homes
for user in ops opspw nosudo; do
  sed -i /^$user:/d /etc/passwd /etc/shadow /etc/group /etc/gshadow
  useradd -m -d $F/homes/$user -s /bin/bash $user
  echo $user:secret-$user | chpasswd
done
mkdir -p /etc/sudoers.d
echo 'ops ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/kup; echo 'opspw ALL=(ALL) ALL' >> /etc/sudoers.d/kup
chmod 440 /etc/sudoers.d/kup";

fn host() -> Sshd {
    Sshd::with(USERS, "SetEnv LANG=C")
}

fn login(sshd: &Sshd, user: &str) -> Endpoint {
    Endpoint { user: Some(user.to_owned()), ..sshd.endpoint() }
}

async fn become_error(sshd: &Sshd, user: &str, target: &Become) -> String {
    match sshd.pool().agent(&login(sshd, user), Some(target)).await {
        Err(ConnectionError::Become(message)) => message,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn each_sudo_user_has_its_own_agent() {
    let sshd = host();
    let pool = sshd.pool();
    let endpoint = login(&sshd, "ops");
    let plain = pool.agent(&endpoint, None).await.unwrap();
    let root = pool.agent(&endpoint, Some(&sudo("root", None))).await.unwrap();
    let other = pool.agent(&endpoint, Some(&sudo("nosudo", None))).await.unwrap();
    for (agent, user) in [(&plain, "ops"), (&root, "root"), (&other, "nosudo")] {
        assert_eq!(agent.hello().user, user);
        let response = agent.call(shell("id -un"), Vec::new()).await.unwrap();
        assert_eq!(response.as_ref().unwrap().result["stdout"], user);
    }
    assert!(plain.hello().scratch.starts_with(sshd.path("homes/ops")));
    assert!(other.hello().scratch.starts_with(sshd.path("homes/nosudo")));
    drop((plain, root, other));
    pool.close().await;
}

#[tokio::test]
async fn sudo_password_is_sent_when_asked_and_stays_hidden() {
    let sshd = host();
    let pool = sshd.pool();
    let endpoint = login(&sshd, "opspw");
    let target = sudo("nosudo", Some("secret-opspw"));
    let agent = pool.agent(&endpoint, Some(&target)).await.unwrap();
    // All processes with their environments.
    let seen = "cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null | tr '\\0' '\\n'";
    let response = Command::new("sh").args(["-c", seen]).output().unwrap();
    assert!(!String::from_utf8_lossy(&response.stdout).contains("secret-opspw"));
    let response = agent.call(shell("id -un"), Vec::new()).await.unwrap();
    assert_eq!(response.as_ref().unwrap().result["stdout"], "nosudo");
    let output =
        pool.raw(&endpoint, Some(&target), "id -un; cat; echo e >&2", b"in").await.unwrap();
    assert_eq!((output.rc, output.stdout.as_str()), (0, "nosudo\nin"));
    assert_eq!(output.stderr, "e\n");
    pool.close().await;
}

#[tokio::test]
async fn sudo_password_errors_equal_ansible() {
    let sshd = host();
    let message = become_error(&sshd, "opspw", &sudo("root", Some("wrong"))).await;
    assert_eq!(message, "Incorrect sudo password");
    let message = become_error(&sshd, "opspw", &sudo("root", None)).await;
    assert!(message.starts_with("Missing sudo password\nhint: add -K"), "{message}");
}

#[tokio::test]
async fn sudo_error_is_shown_when_not_permitted() {
    let sshd = host();
    let message = become_error(&sshd, "nosudo", &sudo("root", Some("secret-nosudo"))).await;
    assert!(message.contains("nosudo is not in the sudoers file"), "{message}");
    let message = become_error(&sshd, "ops", &sudo("nobody-of-that-name", None)).await;
    assert!(message.contains("unknown user"), "{message}");
}

#[tokio::test]
async fn requiretty_gets_the_line_that_lifts_it() {
    let users = format!("{USERS}\necho 'Defaults:ops requiretty' >> /etc/sudoers.d/kup");
    let sshd = Sshd::with(&users, "SetEnv LANG=C");
    let message = become_error(&sshd, "ops", &sudo("root", None)).await;
    assert!(message.ends_with(": Defaults:ops !requiretty"), "{message}");
}

#[tokio::test]
async fn become_fails_when_sudo_is_missing() {
    let sshd = host();
    let target = Become { exe: Some("/usr/bin/no-sudo-here".to_owned()), ..sudo("root", None) };
    let message = become_error(&sshd, "ops", &target).await;
    assert!(message.contains("/usr/bin/no-sudo-here not found on the host"), "{message}");
}

#[tokio::test]
async fn su_uses_password_of_target_user() {
    let sshd = host();
    let pool = sshd.pool();
    let su = |password: &str| Become { method: "su".to_owned(), ..sudo("opspw", Some(password)) };
    let agent = pool.agent(&login(&sshd, "ops"), Some(&su("secret-opspw"))).await.unwrap();
    assert_eq!(agent.hello().user, "opspw");
    pool.close().await;
    let message = become_error(&sshd, "ops", &su("wrong")).await;
    assert_eq!(message, "Incorrect su password");
}

#[tokio::test]
async fn become_works_with_local_connection() {
    let cache = tempfile::tempdir().unwrap();
    let settings = Settings { cache: Some(cache.path().to_owned()), ..settings() };
    let pool = Pool::new(settings);
    let agent = pool.agent(&local(), Some(&sudo("nobody", None))).await.unwrap();
    assert_eq!(agent.hello().user, "nobody");
    let directory = agent.hello().scratch.parent().unwrap().to_owned();
    drop(agent);
    pool.close().await;
    fs::remove_dir_all(directory).unwrap();
}

#[test]
fn failed_become_fails_the_task_with_exit_code_2() {
    let sshd = host();
    let test = Test::new().file("hosts", sshd.inventory_line("w1")).env("XDG_CACHE_HOME", cache());
    let play = test.playbook("- {hosts: all, gather_facts: false, tasks: [command: id -un]}\n");
    let as_user = |user: &str| play.args("-i hosts --become -v -u").arg(user);
    let as_root = "\"stdout\": \"root\"";

    as_user("nosudo").code(2).run();
    as_user("opspw").code(2).stdout_contains("Missing sudo password").run();
    as_user("opspw").args("-e ansible_become_password=secret-opspw").stdout_contains(as_root).run();
    as_user("ops").stdout_contains(as_root).run();
}

#[test]
fn clean_deletes_the_agent_of_the_login_user_although_the_inventory_sets_become() {
    // Other tests may have their agents in these directories.
    let private =
        "for d in /tmp /dev/shm /run/user; do [ ! -d $d ] || mount -t tmpfs none $d; done";
    let sshd = Sshd::with(&format!("{USERS}\n{private}"), "SetEnv LANG=C");
    let line = format!("{} ansible_user=ops ansible_become=true", sshd.inventory_line("w1"));
    let test = Test::new().file("hosts", line);
    let agents = sshd.path("homes/ops/.cache/kup-play");
    let ping = test.args("run w1 -i hosts -m ping -e ansible_become=false");
    ping.env("XDG_CACHE_HOME", cache()).run();
    assert!(agents.exists());

    test.args("clean -i hosts").run();

    assert!(!agents.exists());
}
