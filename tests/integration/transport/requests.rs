//! Requests to an agent: tasks, files, output and tunnels.

use std::fs;
use std::future;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use kup_host::agent::protocol::Request;
use kup_play::transport::{FileSource, Pool};
use serde_json::json;

use super::sshd::{Sshd, is_running, local, request, settings, shell, wait_until};

#[tokio::test]
async fn local_agent_runs_modules_and_removes_its_files() {
    let pool = Pool::new(settings());
    let agent = pool.agent(&local(), None).await.unwrap();
    assert_eq!(agent.hello().os, "Linux");
    let response = agent.call(shell("echo a; echo b"), Vec::new()).await.unwrap();
    assert_eq!(response.as_ref().unwrap().result["stdout_lines"], json!(["a", "b"]));
    let scratch = agent.hello().scratch.clone();
    assert!(scratch.is_dir());
    pool.close().await;
    assert!(!scratch.exists());
}

#[tokio::test]
async fn requests_run_concurrently() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let calls = (0..50).map(|n| {
        // No command ends before ten have begun.
        let wait = "until [ $(wc -l <~/begun) -ge 10 ]; do sleep 0.1; done";
        let task = shell(&format!("echo >>~/begun; {wait}; echo {n}"));
        agent.call(Request { timeout: Some(120), ..task }, Vec::new())
    });
    let responses = futures::future::join_all(calls).await;
    for (n, response) in responses.into_iter().enumerate() {
        assert_eq!(response.unwrap().unwrap().result["stdout"], n.to_string());
    }
    pool.close().await;
}

/// The limit is only exceeded by mistakes such as a process for each request or a delayed write.
#[tokio::test]
async fn request_takes_one_round_trip() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let check = || Request { check: true, ..shell("true") };
    let mut times = Vec::new();
    for _ in 0..300 {
        let started = Instant::now();
        agent.call(check(), Vec::new()).await.unwrap().unwrap();
        times.push(started.elapsed());
    }
    times.sort();
    println!("a call over ssh: median {:?}, fastest {:?}", times[times.len() / 2], times[0]);
    assert!(times[times.len() / 2] < Duration::from_millis(20));
    pool.close().await;
}

#[tokio::test]
async fn large_file_is_sent_to_external_module() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    // The file is the module: a script with 20 MB after its end.
    let mut module = br#"#!/bin/sh
printf '{"changed": true, "size": %s, "check": %s}' "$(wc -c <"$0")" \
  "$(grep -c '"_ansible_check_mode":true' "$1")"
exit 0
"#
    .to_vec();
    module.resize(20_000_000, b'#');
    let mut task = request("external", json!({"name": "weigh", "arguments": {"a": 1}}));
    task.check = true;
    let file = ("executable".to_owned(), FileSource::Bytes(module));
    let response = agent.call(task, vec![file]).await.unwrap();
    assert_eq!(response.as_ref().unwrap().result["size"], 20_000_000, "{response:?}");
    assert_eq!(response.as_ref().unwrap().result["check"], 1);
    let left = fs::read_dir(&agent.hello().scratch).unwrap().count();
    assert_eq!(left, 0, "files of the task remain");
    pool.close().await;
}

#[tokio::test]
async fn unreadable_file_fails_only_its_task() {
    let pool = Pool::new(settings());
    let agent = pool.agent(&local(), None).await.unwrap();
    let task = request("external", json!({"name": "x"}));
    let file = ("executable".to_owned(), FileSource::Path("/no/such/file".into()));
    let response = agent.call(task, vec![file]).await.unwrap();
    assert!(response.unwrap_err().msg.contains("/no/such/file"));
    assert_eq!(
        agent.call(shell("echo x"), Vec::new()).await.unwrap().unwrap().result["stdout"],
        "x"
    );
    pool.close().await;
}

#[tokio::test]
async fn agent_downloads_large_file_and_rejects_missing_one() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let content: Vec<u8> = (0..20_000_000_u32).map(|n| (n % 251) as u8).collect();
    fs::write(sshd.path("big"), &content).unwrap();
    let mut received = Vec::new();
    let response = agent.download(&sshd.path("big"), &mut received).await.unwrap();
    assert_eq!(response.as_ref().unwrap().result["size"], 20_000_000);
    assert!(received == content);
    let response = agent.download(&sshd.path("nosuch"), &mut received).await.unwrap();
    assert!(response.unwrap_err().msg.contains("nosuch"));
    pool.close().await;
}

#[tokio::test]
async fn large_output_is_shortened_in_the_middle() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let line = "echo first; head -c 10000000 /dev/zero | tr '\\0' x; echo; echo last";
    let response = agent.call(shell(line), Vec::new()).await.unwrap();
    let stdout = response.as_ref().unwrap().result["stdout"].as_str().unwrap();
    assert!(stdout.len() < 9_000_000 && stdout.contains("bytes omitted"));
    assert!(stdout.starts_with("first\n") && stdout.ends_with("\nlast"));
    // Short lines need more memory in a list than in a string.
    let response = agent.call(shell("yes | head -c 100000000"), Vec::new()).await.unwrap();
    let lines = response.as_ref().unwrap().result["stdout_lines"].as_array().unwrap();
    assert!(lines.len() < 200_000, "{}", lines.len());
    assert!(lines.iter().any(|line| line.as_str().unwrap().contains("lines omitted")));
    assert!(
        response.as_ref().unwrap().result["stdout"].as_str().unwrap().contains("bytes omitted")
    );
    pool.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn task_fails_and_its_processes_end_after_timeout() {
    let pool = Pool::new(settings());
    let agent = pool.agent(&local(), None).await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("pid");
    let mut pid = String::new();
    // On a busy machine, the time can be up before the shell has written the file.
    for seconds in 1..=5 {
        let task = shell(&format!("echo $$ > {0}; sleep 100; rm {0}", file.display()));
        let response = agent.call(Request { timeout: Some(seconds), ..task }, Vec::new()).await;
        let expected = format!(
            "The shell action failed to execute in the expected time frame ({seconds}) and was terminated"
        );
        assert_eq!(response.unwrap().unwrap_err().msg, expected);
        pid = fs::read_to_string(&file).unwrap_or_default();
        assert!(!pid.is_empty() || seconds < 5, "the command is not terminated");
        if !pid.is_empty() {
            break;
        }
    }
    wait_until("the command ends", || !is_running(&pid));
    pool.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_task_ends() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let file = sshd.path("pid");
    let task = shell(&format!("echo $$ > {}; sleep 100", file.display()));
    let abandoned = tokio::time::timeout(Duration::from_millis(500), agent.call(task, Vec::new()));
    assert!(abandoned.await.is_err());
    let pid = fs::read_to_string(file).unwrap();
    wait_until("the command ends", || !is_running(&pid));
    assert_eq!(
        agent.call(shell("echo x"), Vec::new()).await.unwrap().unwrap().result["stdout"],
        "x"
    );
    pool.close().await;
}

#[tokio::test]
async fn raw_returns_code_and_output_without_agent() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let endpoint = sshd.endpoint();
    let output = pool.raw(&endpoint, None, "cat; echo bad >&2; exit 7", b"typed").await.unwrap();
    assert_eq!((output.rc, output.stdout.as_str(), output.stderr.as_str()), (7, "typed", "bad\n"));
    assert_eq!(pool.raw(&endpoint, None, "nosuchcmd", b"").await.unwrap().rc, 127);
    assert!(!sshd.agents().exists());
    let output = pool.raw(&local(), None, "echo here; exit 3", b"").await.unwrap();
    assert_eq!((output.rc, output.stdout.as_str()), (3, "here\n"));
    pool.close().await;
}

/// Starts a server that returns what it receives.
fn echo_server(address: &str) -> u16 {
    let listener =
        TcpListener::bind((address, 0)).expect("no such address: tests/run leaves this test out");
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            std::thread::spawn(move || std::io::copy(&mut &stream, &mut &stream));
        }
    });
    port
}

/// Sends bytes to an address, and returns what it has answered when it closes the connection.
async fn exchange(address: (String, u16), bytes: Vec<u8>) -> Vec<u8> {
    let exchange = move || {
        let stream = TcpStream::connect(address).unwrap();
        let mut answer = Vec::new();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                (&stream).write_all(&bytes).and_then(|()| stream.shutdown(Shutdown::Write))
            });
            (&stream).read_to_end(&mut answer).ok();
        });
        answer
    };
    tokio::task::spawn_blocking(exchange).await.unwrap()
}

#[tokio::test]
async fn tunnel_connects_to_address_of_host() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let port = echo_server("127.0.0.1");

    let address = pool.forward(&sshd.endpoint(), None, "127.0.0.1", port).await.unwrap();

    assert_ne!(address.1, port);
    assert_eq!(exchange(address, b"hello".into()).await, b"hello");
    assert_eq!(pool.forward(&local(), None, "::1", 6443).await.unwrap(), ("::1".to_owned(), 6443));
    pool.close().await;
}

#[tokio::test]
async fn tunnel_accepts_ipv6_address_without_brackets() {
    let port = echo_server("::1");
    let sshd = Sshd::start();
    let pool = sshd.pool();

    let address = pool.forward(&sshd.endpoint(), None, "::1", port).await.unwrap();

    assert_eq!(exchange(address, b"hello".into()).await, b"hello");
    pool.close().await;
}

#[tokio::test]
async fn agent_carries_the_tunnel_when_sshd_forwards_nothing() {
    let sshd = Sshd::with("", "DisableForwarding yes");
    let pool = sshd.pool();
    let (endpoint, port) = (sshd.endpoint(), echo_server("127.0.0.1"));
    let bytes: Vec<_> = (0..=u8::MAX).cycle().take(3 << 20).collect();

    // More connections than sshd allows sessions.
    let address = pool.forward(&endpoint, None, "127.0.0.1", port).await.unwrap();
    let exchanges = (0..12).map(|_| exchange(address.clone(), bytes.clone()));
    assert!(futures::future::join_all(exchanges).await.iter().all(|answer| *answer == bytes));

    // As after a reboot.
    pool.reset(&endpoint).await;
    let address = pool.forward(&endpoint, None, "127.0.0.1", port).await.unwrap();
    assert_eq!(exchange(address, b"again".into()).await, b"again");
    pool.close().await;
}

#[tokio::test]
async fn ordered_requests_run_in_sequence() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let file = sshd.path("order");
    let line = |n: u32| shell(&format!("sleep 0.0{}; echo {n} >> {}", 9 - n, file.display()));
    let pending =
        agent.call_in_order((0..9).map(|n| (line(n), Vec::new())).collect()).await.unwrap();
    for (n, pending) in pending.into_iter().enumerate() {
        assert_eq!(
            pending.reply(future::pending()).await.unwrap().unwrap().unwrap().result["rc"],
            0
        );
        assert!(fs::read_to_string(&file).unwrap().lines().count() > n);
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), "0\n1\n2\n3\n4\n5\n6\n7\n8\n");
    pool.close().await;
}

#[tokio::test]
async fn stopped_sequence_ends_the_running_request_and_begins_no_other() {
    let pool = Pool::new(settings());
    let agent = pool.agent(&local(), None).await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("log");
    let task = shell(&format!("echo begun >> {0}; sleep 1; echo ended >> {0}", file.display()));
    let requests = (0..3).map(|_| (task.clone(), Vec::new())).collect();
    let mut answered = Vec::new();
    for pending in agent.call_in_order(requests).await.unwrap() {
        let begun = async {
            while !file.exists() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        answered.push(pending.reply(begun).await.unwrap().is_some());
    }
    assert_eq!(answered, [true, false, false]);
    assert_eq!(fs::read_to_string(&file).unwrap(), "begun\nended\n");
    pool.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn abandoned_ordered_requests_do_not_run() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    let file = sshd.path("ran");
    let requests = vec![
        (shell(&format!("echo first >> {}; sleep 100", file.display())), Vec::new()),
        (shell(&format!("echo second >> {}", file.display())), Vec::new()),
    ];
    let pending = agent.call_in_order(requests).await.unwrap();
    let written = file.clone();
    let wait = move || wait_until("the first runs", || written.exists());
    tokio::task::spawn_blocking(wait).await.unwrap();
    // The second request is dropped first, because the end of the first one would start it.
    pending.into_iter().rev().for_each(drop);
    assert_eq!(
        agent.call(shell("echo x"), Vec::new()).await.unwrap().unwrap().result["stdout"],
        "x"
    );
    assert_eq!(fs::read_to_string(&file).unwrap(), "first\n");
    pool.close().await;
}
