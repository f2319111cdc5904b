//! The variable `notifications`: webhooks and commands.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::Value as Json;

use crate::support::test::Test;

const PLAYBOOK: &str = "- name: First
  hosts: all
  gather_facts: false
  tasks:
    - command: 'true'
- name: Second
  hosts: all
  gather_facts: false
  tasks:
    - name: Stop
      fail: {msg: no space}
";

/// Answers requests and returns their bodies.
fn webhook(requests: usize) -> (String, thread::JoinHandle<Vec<Json>>) {
    webhook_with_answers(vec!["200 OK"; requests])
}

/// Answers each request with a status and returns their bodies.
fn webhook_with_answers(answers: Vec<&'static str>) -> (String, thread::JoinHandle<Vec<Json>>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("cannot listen");
    let address = listener.local_addr().expect("an address");
    let server = thread::spawn(move || {
        let body = |answer| {
            let (mut stream, _) = listener.accept().expect("a connection");
            let mut reader = BufReader::new(stream.try_clone().expect("a stream"));
            let mut length = 0;
            loop {
                let mut line = String::new();
                reader.read_line(&mut line).expect("a header");
                let line = line.trim().to_lowercase();
                if let Some(value) = line.strip_prefix("content-length:") {
                    length = value.trim().parse().expect("a length");
                }
                if line.is_empty() {
                    break;
                }
            }
            let mut body = vec![0; length];
            reader.read_exact(&mut body).expect("a body");
            let answer =
                format!("HTTP/1.1 {answer}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
            stream.write_all(answer.as_bytes()).expect("an answer");
            serde_json::from_slice(&body).expect("a JSON body")
        };
        answers.into_iter().map(body).collect()
    });
    (format!("http://{address}/services/T0KEN"), server)
}

#[test]
fn notifications_tell_start_phases_failure_and_end() {
    let (url, server) = webhook(2);
    let variables = format!(
        "notifications:\n  - command: cat >>log\n  - {{url: '{url}', format: slack, events: [failure, end]}}\n"
    );
    let test = Test::new().file("site.yml", PLAYBOOK).file("group_vars/all.yml", variables);
    let output = test.args("site.yml -i a, -c local").code(2).run();
    assert!(!output.contains("T0KEN"), "{output}");
    let log = test.read("log");
    let lines = log.lines().map(|line| serde_json::from_str::<Json>(line).expect("a notification"));
    let events: Vec<_> = lines.map(|line| (line["event"].clone(), line["phase"].clone())).collect();
    assert_eq!(
        events,
        [
            ("start", None),
            ("phase", Some("First")),
            ("failure", None),
            ("phase", Some("Second")),
            ("end", None)
        ]
        .map(|(event, phase)| (Json::from(event), Json::from(phase)))
    );
    let texts: Vec<_> =
        server.join().expect("requests").into_iter().map(|body| body["text"].clone()).collect();
    assert_eq!(texts, ["kup-play: 'Stop' failed on a: no space", "kup-play: the run failed"]);

    // Other playbooks may use a variable of this name for themselves.
    for other in ["{email: ops@example.org}", "[{link: x}]", "yes", "'{{ missing }}'"] {
        let test = test.file("group_vars/all.yml", format!("notifications: {other}\n"));
        let output = test.args("site.yml -i a, -c local").code(2).run();
        assert!(!output.contains("'notifications'"), "{output}");
    }
    for secret in ["[https://chat/T0KEN]", "https://chat/T0KEN", "[{link: https://chat/T0KEN}]"] {
        let test = test.file("group_vars/all.yml", format!("notifications: {secret}\n"));
        let output =
            test.args("upgrade.yml -e @group_vars/all.yml -i a, --list-hosts").code(5).run();
        assert!(
            output.contains("cannot use 'notifications") && !output.contains("T0KEN"),
            "{output}"
        );
    }
    let failing = "notifications: [{command: 'exit 3 # T0KEN', events: [start]}]\n";
    let output =
        test.file("group_vars/all.yml", failing).args("site.yml -i a, -c local").code(2).run();
    assert!(output.contains("the command failed") && !output.contains("T0KEN"), "{output}");
}

#[test]
fn slack_gets_escaped_text_with_the_name_of_the_cluster() {
    let (url, server) = webhook(1);
    let playbook = PLAYBOOK.replace("no space", "'<!channel> expected <none> & more'");
    let variables = format!(
        "cluster_name: prod\nnotifications: [{{url: '{url}', format: slack, events: [failure]}}]\n"
    );
    let test = Test::new().file("site.yml", playbook).file("group_vars/all.yml", variables);
    test.args("site.yml -i a, -c local").code(2).run();
    let text = server.join().expect("requests").remove(0)["text"].clone();
    assert_eq!(
        text,
        "kup-play: prod: 'Stop' failed on a: &lt;!channel&gt; expected &lt;none&gt; &amp; more"
    );
}

#[test]
fn busy_webhook_gets_the_notification_later_but_does_not_delay_the_end() {
    let (url, server) = webhook_with_answers(vec!["429 Busy\r\nRetry-After: 1", "200 OK"]);
    let (busy, _) = webhook_with_answers(vec!["429 Busy\r\nRetry-After: 3600"]);
    let variables = format!(
        "notifications: [{{url: '{url}', events: [end]}}, {{url: '{busy}', events: [end]}}]\n"
    );
    let test = Test::new().file("site.yml", PLAYBOOK).file("group_vars/all.yml", variables);
    let started = Instant::now();
    let output = test.args("site.yml -i a, -c local").code(2).run();
    assert!(output.contains("the webhook is busy for another 3600 s"), "{output}");
    assert!(started.elapsed() < Duration::from_secs(60), "{:?}", started.elapsed());
    let bodies = server.join().expect("requests");
    assert!(bodies[0]["event"] == "end" && bodies[0] == bodies[1], "{bodies:?}");
}

#[test]
fn rehearsal_has_its_own_notifications_and_name() {
    let test = Test::new();
    let target =
        |file: &str| format!("[{{command: \"sh -c 'cat >> {}'\"}}]", test.path(file).display());
    let settings = format!(
        "cluster_name: production\nnotifications: {}\nrehearse_notifications: {}\n",
        target("pager"),
        target("chat")
    );
    test.file("group_vars/all.yml", settings)
        .file("hooks/before_node.yml", "- debug: {msg: x}\n")
        .file(
            "rehearsal.ini",
            "[kube_control_plane]\ncp1 ansible_connection=local ansible_become=false\n",
        );

    for words in ["rehearse --to 1.36", "rehearse.yml -e kube_version=1.36"] {
        let rehearse = test.args(words).args("-i rehearsal.ini -e rehearse_backup=missing").code(2);
        assert!(rehearse.run().unwrapped().contains("the original cluster: hooks, notifications."));
        assert!(
            rehearse
                .args("-e rehearse_hooks=true")
                .run()
                .unwrapped()
                .contains("the original cluster: notifications.")
        );
    }
    assert_eq!(test.read("pager"), "");
    assert!(
        test.read("chat").contains("rehearsal-of-production")
            && !test.read("chat").contains("\"production\"")
    );
}
