//! Logins with a password, on a host whose users exist only in sshd's mount namespace.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use kup_play::secret::Secret;
use kup_play::transport::{ConnectionError, Endpoint};

use super::sshd::{Sshd, shell};
use crate::support::files;
use crate::support::test::Test;

const PASSWORD: &str = "open sesame, it's me";

/// Creates the user `op`, whose password is valid for ssh and sudo. It is encoded, because no
/// process must show it. PAM asks for it, too.
const USERS: &str = "cp -a /etc $F/etc; mount --bind $F/etc /etc; rm -f /etc/nologin
mkdir $F/homes; chmod 755 $F/homes
useradd -m -d $F/homes/op -s /bin/bash op
echo b3A6b3BlbiBzZXNhbWUsIGl0J3MgbWUK | base64 -d | chpasswd
mkdir -p /etc/sudoers.d; echo 'op ALL=(ALL) ALL' > /etc/sudoers.d/kup; chmod 440 /etc/sudoers.d/kup
printf 'auth required pam_unix.so\\naccount required pam_unix.so\\nsession required pam_permit.so\\n' \
  > /etc/pam.d/sshd";

fn host() -> Sshd {
    Sshd::with(USERS, "SetEnv LANG=C\nPasswordAuthentication yes")
}

/// A login with a password and a key that the host does not accept.
fn login(sshd: &Sshd, password: &str) -> Endpoint {
    Endpoint {
        user: Some("op".to_owned()),
        private_key: Some(sshd.path("stranger")),
        password: Some(Secret::new(password)),
        ..sshd.endpoint()
    }
}

async fn login_user(sshd: &Sshd, endpoint: &Endpoint) -> String {
    let pool = sshd.pool();
    let agent = pool.agent(endpoint, None).await.unwrap();
    let response = agent.call(shell("id -un"), Vec::new()).await.unwrap();
    pool.close().await;
    response.as_ref().unwrap().result["stdout"].as_str().unwrap().to_owned()
}

async fn login_error(sshd: &Sshd, endpoint: &Endpoint) -> String {
    match sshd.pool().agent(endpoint, None).await {
        Err(ConnectionError::Unreachable(message)) => message,
        other => panic!("{other:?}"),
    }
}

fn attempts(sshd: &Sshd) -> usize {
    sshd.log().lines().filter(|line| line.contains("Failed password")).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn ssh_password_logs_in_and_stays_hidden() {
    let sshd = host();
    let endpoint = login(&sshd, PASSWORD);
    let connected = AtomicBool::new(false);
    // Looks at all processes and their environments until the login has ended.
    let watch = || {
        let mut looks = 0;
        while !connected.load(Ordering::Relaxed) || looks == 0 {
            let pids = fs::read_dir("/proc").unwrap().flatten();
            for process in pids.map(|entry| entry.path()) {
                for file in ["cmdline", "environ"] {
                    let text = fs::read(process.join(file)).unwrap_or_default();
                    let seen = String::from_utf8_lossy(&text).contains(PASSWORD);
                    assert!(!seen, "{}/{file} shows the password", process.display());
                }
            }
            looks += 1;
        }
        looks
    };
    let user = std::thread::scope(|scope| {
        let watching = scope.spawn(watch);
        let user = tokio::task::block_in_place(|| {
            tokio::runtime::Handle::current().block_on(login_user(&sshd, &endpoint))
        });
        connected.store(true, Ordering::Relaxed);
        assert!(watching.join().unwrap() > 0);
        user
    });
    assert_eq!(user, "op");
}

#[tokio::test]
async fn wrong_ssh_password_is_tried_once() {
    let sshd = host();
    let started = Instant::now();
    let message = login_error(&sshd, &Endpoint { retries: 3, ..login(&sshd, "open barley") }).await;
    assert!(message.starts_with("Invalid/incorrect password: "), "{message}");
    assert!(message.contains("Permission denied"), "{message}");
    assert!(message.contains("ansible_password"), "{message}");
    assert_eq!(attempts(&sshd), 1, "{}", sshd.log());
    assert!(started.elapsed() < Duration::from_secs(20));
}

#[tokio::test]
async fn ssh_password_is_unused_when_key_is_accepted() {
    let sshd = host();
    let endpoint =
        Endpoint { private_key: Some(sshd.path("user")), ..login(&sshd, "never asked for") };
    assert_eq!(login_user(&sshd, &endpoint).await, "op");
    assert!(!sshd.log().contains("Failed password"), "{}", sshd.log());
}

#[tokio::test]
async fn ssh_password_answers_pam_prompt() {
    let sshd = Sshd::with(
        USERS,
        "SetEnv LANG=C\nUsePAM yes\nKbdInteractiveAuthentication yes\nPasswordAuthentication no",
    );
    assert_eq!(login_user(&sshd, &login(&sshd, PASSWORD)).await, "op");
}

#[tokio::test]
async fn error_differs_when_host_accepts_no_passwords() {
    let sshd = Sshd::with(USERS, "SetEnv LANG=C");
    let message = login_error(&sshd, &login(&sshd, PASSWORD)).await;
    assert!(message.contains("ssh did not ask for the password"), "{message}");
}

#[tokio::test]
async fn ssh_password_does_not_confirm_unknown_host_key() {
    let sshd = host();
    fs::write(sshd.path("known_hosts"), "").unwrap();
    let message = login_error(&sshd, &login(&sshd, PASSWORD)).await;
    assert!(message.contains("Host key verification failed"), "{message}");
    assert!(message.contains("ssh-keyscan"), "{message}");
    assert!(!sshd.log().contains("password"), "{}", sshd.log());
}

#[tokio::test]
async fn ssh_password_is_not_sent_to_jump_host() {
    let (jump, sshd) = (host(), host());
    let mut endpoint = login(&sshd, PASSWORD);
    let proxy = format!(
        "ProxyCommand=ssh -F none -o UserKnownHostsFile={} -o IdentityFile=none -p {} -W %h:%p \
         op@127.0.0.1",
        jump.path("known_hosts").display(),
        jump.port
    );
    endpoint.ssh_args.extend(["-o".to_owned(), proxy]);
    let message = login_error(&sshd, &endpoint).await;
    assert!(message.contains("op@127.0.0.1's password"), "{message}");
    // The jump host would accept the password, too.
    assert!(!jump.log().contains("Accepted password"), "{}", jump.log());
}

/// A playbook that shows the user on the host, and an inventory with these variables of the host.
fn playbook(sshd: &Sshd, variables: &str) -> Test {
    let ssh_args = sshd.endpoint().ssh_args;
    let ssh_args: Vec<_> = ssh_args.iter().map(|word| format!("'{word}'")).collect();
    let inventory = format!(
        "all:\n  hosts:\n    host:\n      ansible_host: 127.0.0.1\n      ansible_port: {}\n      \
         ansible_user: op\n      ansible_ssh_private_key_file: {}\n      \
         ansible_ssh_common_args: \"{}\"\n{variables}",
        sshd.port,
        sshd.path("stranger").display(),
        ssh_args.join(" "),
    );
    let site = "- hosts: all\n  gather_facts: false\n  tasks:\n    - command: id -un\n      \
                register: me\n    - debug: {msg: 'I am {{ me.stdout }}'}\n";
    Test::new()
        .file("hosts.yml", inventory)
        .file("site.yml", site)
        .file("password", format!("{PASSWORD}\n"))
        .env("XDG_CACHE_HOME", super::sshd::cache())
        .args("site.yml -i hosts.yml")
}

#[test]
fn password_is_read_from_file_or_program() {
    let sshd = host();
    let test = playbook(&sshd, "");
    test.args("--connection-password-file password").stdout_contains("I am op").run();
    test.executable("print", "#!/bin/sh\ncat password\n").args("--conn-pass-file print").run();
    let test = test.env("ANSIBLE_CONNECTION_PASSWORD_FILE", test.path("password"));
    let output = test.args("--become --become-password-file password").start().end();
    assert!(output.contains("I am root"), "{output}");
}

#[test]
fn passwords_reach_no_output_log_or_journal() {
    let sshd = host();
    let variables = format!("ansible_password: {PASSWORD}\nansible_become_password: {PASSWORD}\n");
    for source in
        ["--connection-password-file password --become-password-file password", "-e @secrets.yml"]
    {
        let test = playbook(&sshd, "").file("secrets.yml", &variables);
        let home = test.home();
        let test = test.env("ANSIBLE_LOG_PATH", home.join("log")).args(source);
        let output = test.args("--become --journal -vvvv").stdout_contains("I am root").run();
        assert!(!output.contains("sesame"), "{output}");
        assert!(fs::read_to_string(home.join("log")).unwrap().contains("I am root"));
        assert!(test.journals().iter().any(|journal| journal.starts_with(&home)));
        assert_eq!(files::containing(&home, "sesame"), [""; 0], "{source}");
    }
}

#[test]
fn password_variable_may_be_template_of_vault_value() {
    let sshd = host();
    let test = playbook(&sshd, "      ansible_password: '{{ passwords[ansible_user] }}'\n");
    let vault = Test::new().file("key", "fish\n").stdin(PASSWORD);
    let encrypt = "vault encrypt-string --vault-password-file key --stdin-name op";
    let encrypted = vault.args(encrypt).run().stdout;
    let indented: String = encrypted.lines().map(|line| format!("  {line}\n")).collect();
    test.file("group_vars/all.yml", format!("passwords:\n{indented}"))
        .file("key", "fish\n")
        .args("--vault-password-file key")
        .stdout_contains("I am op")
        .run();
}

#[test]
fn host_is_unreachable_when_password_is_wrong() {
    let sshd = host();
    let output = playbook(&sshd, "      ansible_ssh_pass: open barley\n").code(4).run();
    assert!(output.contains("fatal: [host]: UNREACHABLE!"), "{output}");
    assert!(output.contains("Invalid/incorrect password: "), "{output}");
    assert!(!output.contains("open barley"), "{output}");
    assert_eq!(attempts(&sshd), 1);
}

#[test]
fn become_uses_ssh_password_when_its_own_is_empty() {
    let sshd = host();
    let test = playbook(&sshd, "");
    let password = format!("{PASSWORD}\n");
    let ssh = ("SSH password: ", password.as_str());
    let output = test.args("-k").run_on_terminal(&[ssh]);
    assert!(output.contains("I am op") && !output.contains(PASSWORD), "{output}");
    let become_ = ("BECOME password[defaults to SSH password]: ", "\n");
    let output = test.args("-kKb").run_on_terminal(&[ssh, become_]);
    assert!(output.contains("I am root"), "{output}");
}

#[test]
fn listing_asks_for_no_password() {
    let sshd = host();
    let output = playbook(&sshd, "").args("-k -K --list-tasks").run_on_terminal(&[]);
    assert!(output.contains("play #1") && !output.contains("password"), "{output}");
}

#[test]
fn password_prompt_and_file_are_exclusive() {
    let sshd = host();
    playbook(&sshd, "").args("-k --connection-password-file x").code(2).run();
}
