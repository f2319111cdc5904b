//! Connections of the pool, and errors of unreachable hosts.

use std::fs;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use kup_play::transport::{ConnectionError, Endpoint};

use super::sshd::{Sshd, cache, local, shell, wait_until};
use crate::support::test::Test;

async fn unreachable(sshd: &Sshd, endpoint: &Endpoint) -> String {
    match sshd.pool().agent(endpoint, None).await {
        Err(ConnectionError::Unreachable(message)) => {
            assert!(message.starts_with("Failed to connect to the host via ssh: "), "{message}");
            message
        }
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn unknown_host_key_is_rejected_unless_checking_is_off() {
    let sshd = Sshd::start();
    fs::write(sshd.path("known_hosts"), "").unwrap();
    let mut endpoint = sshd.endpoint();
    let message = unreachable(&sshd, &endpoint).await;
    assert!(message.contains("Host key verification failed."), "{message}");
    assert!(message.contains("ssh-keyscan"), "{message}");
    endpoint.host_key_checking = false;
    let pool = sshd.pool();
    pool.agent(&endpoint, None).await.unwrap();
    pool.close().await;
}

#[tokio::test]
async fn changed_host_key_is_rejected() {
    let sshd = Sshd::start();
    let other = fs::read_to_string(sshd.path("stranger.pub")).unwrap();
    fs::write(sshd.path("known_hosts"), format!("[127.0.0.1]:{} {other}", sshd.port)).unwrap();
    let message = unreachable(&sshd, &sshd.endpoint()).await;
    assert!(message.contains("REMOTE HOST IDENTIFICATION HAS CHANGED"), "{message}");
    assert!(message.contains("ssh-keygen -R"), "{message}");
}

#[tokio::test]
async fn wrong_private_key_is_rejected() {
    let sshd = Sshd::start();
    let mut endpoint = sshd.endpoint();
    endpoint.private_key = Some(sshd.path("stranger"));
    let message = unreachable(&sshd, &endpoint).await;
    assert!(message.contains("Permission denied (publickey"), "{message}");
    assert!(message.contains("authorized_keys"), "{message}");
    endpoint.private_key = Some(sshd.path("nosuch"));
    let message = unreachable(&sshd, &endpoint).await;
    assert!(message.contains("ansible_ssh_private_key_file does not exist"), "{message}");
}

#[tokio::test]
async fn closed_port_has_error_of_ansible() {
    let sshd = Sshd::start();
    // The kernel gives this port to no other test.
    let endpoint = Endpoint { port: Some(1), ..sshd.endpoint() };
    let message = unreachable(&sshd, &endpoint).await;
    let expected = "Failed to connect to the host via ssh: ssh: connect to host 127.0.0.1 port 1: \
                    Connection refused\n";
    assert!(message.starts_with(expected), "{message}");
}

#[tokio::test]
async fn unresolvable_and_invalid_host_names_are_rejected() {
    let sshd = Sshd::start();
    let endpoint = Endpoint { address: "nosuch.invalid".to_owned(), ..sshd.endpoint() };
    let message = unreachable(&sshd, &endpoint).await;
    assert!(message.contains("Could not resolve hostname nosuch.invalid"), "{message}");
    let endpoint = Endpoint { address: "-oProxyCommand=id".to_owned(), ..sshd.endpoint() };
    let message = unreachable(&sshd, &endpoint).await;
    assert!(message.contains("invalid host name"), "{message}");
}

#[tokio::test]
async fn connection_times_out_when_host_is_unresponsive() {
    let sshd = Sshd::start();
    // It accepts connections and sends nothing.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = Endpoint {
        port: Some(silent.local_addr().unwrap().port()),
        timeout: Duration::from_secs(1),
        ..sshd.endpoint()
    };
    let started = Instant::now();
    let message = unreachable(&sshd, &endpoint).await;
    assert!(message.contains("timed out"), "{message}");
    assert!(started.elapsed() < Duration::from_secs(10));
}

#[test]
fn unreachable_hosts_have_their_causes_and_others_continue() {
    let sshd = Sshd::start();
    let stranger = format!("ansible_ssh_private_key_file={}", sshd.path("stranger").display());
    let hosts = [
        ("good", "", ""),
        ("closed", "ansible_port=1", "Connection refused"),
        ("stranger", &stranger, "Permission denied"),
        ("unknown", "ansible_host=localhost", "Host key verification failed"),
    ];
    let lines = hosts.map(|(name, own, _)| format!("{} {own}\n", sshd.inventory_line(name)));
    let test = Test::new().file("hosts", lines.concat()).env("XDG_CACHE_HOME", cache());
    let play = test.playbook("- {hosts: all, gather_facts: false, tasks: [ping: , ping: ]}\n");

    let output = play.args("-i hosts").code(4).run();
    assert!(output.unwrapped().contains("good : ok=2 changed=0 unreachable=0"), "{output}");
    for (name, _, cause) in &hosts[1..] {
        let start = format!("fatal: [{name}]: UNREACHABLE!");
        let has_cause = |line: &str| line.starts_with(&start) && line.contains(cause);
        assert!(output.stdout.lines().any(has_cause), "{name}: {output}");
        let recap = format!("{name} : ok=0 changed=0 unreachable=1");
        assert!(output.unwrapped().contains(&recap), "{output}");
    }
}

#[tokio::test]
async fn unknown_ssh_option_shows_error_of_ssh() {
    let sshd = Sshd::start();
    let mut endpoint = sshd.endpoint();
    endpoint.ssh_args.extend(["-o".to_owned(), "NoSuchOption=1".to_owned()]);
    let message = unreachable(&sshd, &endpoint).await;
    assert!(
        message.contains("nosuchoption") && message.contains("ansible_ssh_common_args"),
        "{message}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn pool_connects_to_100_hosts_at_once() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    // The first connection copies the agent, so that the others find it.
    pool.agent(&sshd.endpoint(), None).await.unwrap();
    let hosts = addresses(&sshd, 100);
    let calls = hosts.iter().map(|endpoint| async {
        let agent = pool.agent(endpoint, None).await?;
        agent.call(shell("echo here"), Vec::new()).await
    });
    for response in futures::future::join_all(calls).await {
        assert_eq!(response.unwrap().unwrap().result["stdout"], "here");
    }
    pool.close().await;
    wait_until("all connections end", || sshd.connections().is_empty());
}

/// Returns this number of endpoints: addresses of one sshd.
fn addresses(sshd: &Sshd, count: usize) -> Vec<Endpoint> {
    let endpoint = |n| Endpoint { address: format!("127.0.0.{n}"), ..sshd.endpoint() };
    (1..=count).map(endpoint).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn pool_closes_least_recently_used_connection() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    pool.keep_at_most(2);
    let hosts = addresses(&sshd, 3);
    let first = pool.agent(&hosts[0], None).await.unwrap().hello().scratch.clone();
    let second = pool.agent(&hosts[1], None).await.unwrap().hello().scratch.clone();
    pool.agent(&hosts[0], None).await.unwrap();
    // The next batch of hosts begins.
    pool.keep_at_most(2);
    pool.agent(&hosts[2], None).await.unwrap();
    wait_until("one of three ends", || sshd.connections().len() == 2);
    assert_eq!(pool.agent(&hosts[0], None).await.unwrap().hello().scratch, first);
    // A closed connection is opened again when it is needed.
    let opened = pool.agent(&hosts[1], None).await.unwrap();
    assert_ne!(opened.hello().scratch, second);
    assert_eq!(
        opened.call(shell("echo here"), Vec::new()).await.unwrap().unwrap().result["stdout"],
        "here"
    );
    drop(opened);
    pool.close().await;
    wait_until("all connections end", || sshd.connections().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn pool_keeps_connections_in_use() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    pool.keep_at_most(1);
    let hosts = addresses(&sshd, 4);
    pool.agent(&hosts[0], None).await.unwrap();
    pool.forward(&hosts[0], None, "127.0.0.1", sshd.port).await.unwrap();
    let busy = pool.agent(&hosts[1], None).await.unwrap();
    pool.agent(&hosts[2], None).await.unwrap();
    pool.agent(&hosts[3], None).await.unwrap();
    wait_until("the idle one ends", || sshd.connections().len() == 3);
    assert_eq!(
        busy.call(shell("echo here"), Vec::new()).await.unwrap().unwrap().result["stdout"],
        "here"
    );
    drop(busy);
    pool.close().await;
    wait_until("all connections end", || sshd.connections().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_share_one_connection() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let endpoint = sshd.endpoint();
    let agents = futures::future::join_all((0..20).map(|_| pool.agent(&endpoint, None))).await;
    let scratch = |n: usize| agents[n].as_ref().unwrap().hello().scratch.clone();
    assert!((1..20).all(|n| scratch(n) == scratch(0)));
    assert_eq!(sshd.connections().len(), 1);
    drop(agents);
    pool.close().await;
    wait_until("the connection ends", || sshd.connections().is_empty());
}

/// The terminal sends Ctrl-C to its foreground process group. A run needs its connections then, to
/// restore nodes, so that ssh and the agents must not be in that group.
#[tokio::test]
async fn connections_survive_ctrl_c_and_leave_no_sockets() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let here = pool.agent(&local(), None).await.unwrap();
    let sockets = format!("/kup-play-{}-", std::process::id());
    let masters = processes(&|command| command.contains(&sockets));
    assert_eq!(masters.len(), 1, "{masters:?}");
    let response = here.call(shell("echo $PPID"), Vec::new()).await.unwrap();
    let agent_pid = response.as_ref().unwrap().result["stdout"].as_str().unwrap().parse().unwrap();
    let own = group(std::process::id());
    assert_ne!(group(masters[0]), own);
    assert_ne!(group(agent_pid), own);
    drop((agent, here));
    pool.close().await;
    tokio::task::spawn_blocking(move || {
        wait_until("ssh ends", || processes(&|command| command.contains(&sockets)).is_empty());
        let left = fs::read_dir("/tmp").unwrap().flatten();
        let mut left = left.map(|entry| entry.path().display().to_string());
        assert!(!left.any(|path| path.contains(&sockets)), "control sockets remain");
    })
    .await
    .unwrap();
}

fn processes(matching: &dyn Fn(&str) -> bool) -> Vec<u32> {
    let all = fs::read_dir("/proc").unwrap().flatten();
    let pids = all.filter_map(|entry| entry.file_name().to_str()?.parse::<u32>().ok());
    pids.filter(|pid| {
        fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|c| matching(&c))
    })
    .collect()
}

fn group(pid: u32) -> String {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
    let after_name = stat.rsplit_once(") ").unwrap().1;
    after_name.split(' ').nth(2).unwrap().to_owned()
}
