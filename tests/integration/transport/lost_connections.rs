//! Connections that are lost during a task.

use std::fs;
use std::time::Duration;

use kup_play::transport::{ConnectionError, Pool};

use super::sshd::{Sshd, is_running, local, settings, shell, signal, wait_until};

#[tokio::test(flavor = "multi_thread")]
async fn lost_connection_is_unreachable_and_its_processes_end() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let endpoint = sshd.endpoint();
    let agent = pool.agent(&endpoint, None).await.unwrap();
    let file = sshd.path("pid");
    let task = shell(&format!("echo $$ > {}; sleep 1000", file.display()));
    let kill = async {
        let written = file.clone();
        let has_text = move || fs::read_to_string(&written).is_ok_and(|text| !text.is_empty());
        tokio::task::spawn_blocking(|| wait_until("the task runs", has_text)).await.unwrap();
        for connection in sshd.connections() {
            signal("-KILL", connection);
        }
    };
    let (response, ()) = tokio::join!(agent.call(task, Vec::new()), kill);
    match response {
        Err(ConnectionError::Unreachable(message)) => {
            assert!(message.starts_with("Failed to connect to the host via ssh: "), "{message}");
            assert!(message.contains("lost"), "{message}");
        }
        other => panic!("{other:?}"),
    }
    let pid = fs::read_to_string(&file).unwrap();
    wait_until("the command on the host ends", || !is_running(&pid));
    let scratch = agent.hello().scratch.clone();
    wait_until("the scratch directory is removed", || !scratch.exists());
    // The next task opens a new connection.
    let agent = pool.agent(&endpoint, None).await.unwrap();
    assert_eq!(
        agent.call(shell("echo x"), Vec::new()).await.unwrap().unwrap().result["stdout"],
        "x"
    );
    pool.close().await;
}

#[tokio::test]
async fn killed_agent_differs_from_lost_host() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let agent = pool.agent(&sshd.endpoint(), None).await.unwrap();
    match agent.call(shell("kill -KILL $PPID; sleep 5"), Vec::new()).await {
        Err(ConnectionError::Unreachable(message)) => {
            assert!(message.contains("the agent was terminated"), "{message}");
        }
        other => panic!("{other:?}"),
    }
    pool.agent(&sshd.endpoint(), None).await.unwrap();
    pool.close().await;
}

#[tokio::test]
async fn reset_connection_is_opened_again() {
    let sshd = Sshd::start();
    let pool = sshd.pool();
    let endpoint = sshd.endpoint();
    let before = pool.agent(&endpoint, None).await.unwrap();
    pool.reset(&endpoint).await;
    assert!(before.is_dead());
    assert!(before.call(shell("true"), Vec::new()).await.is_err());
    let after = pool.agent(&endpoint, None).await.unwrap();
    assert_ne!(before.hello().scratch, after.hello().scratch);
    pool.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn closing_pool_ends_running_tasks() {
    let pool = Pool::new(settings());
    let agent = pool.agent(&local(), None).await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("pid");
    let task = shell(&format!("echo $$ > {}; sleep 1000", file.display()));
    let close = async {
        while !fs::read_to_string(&file).is_ok_and(|text| text.ends_with('\n')) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        pool.close().await;
    };
    let (reply, ()) = tokio::join!(agent.call(task, Vec::new()), close);
    // Either the reply of the killed command or the end of the connection arrives first.
    assert!(reply.is_err() || reply.unwrap().unwrap_err().result["rc"] == -15);
    let pid = fs::read_to_string(&file).unwrap();
    wait_until("the command ends", || !is_running(&pid));
}
