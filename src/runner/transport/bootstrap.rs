//! Start of an agent through a channel: a shell script finds the agent's executable on the host by
//! its hash, or requests it, and then runs it.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

use super::channel::{Channel, Input, Link, Output, Stderr};
use super::payload::Payload;
use super::privilege::PrivilegedCommand;
use super::{Become, ConnectionError};
use kup_host::agent::protocol::{self, GREETING, Hello, Kind};

const SCRIPT: &str = include_str!("bootstrap.sh");
/// Prefix of each line from the script, and of the agent's greeting.
const MARK: &str = "KUP-PLAY ";
/// Time limit for the host to find and verify the agent.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Time limit for the transfer of the executable, which may be slow.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(900);
/// Maximum amount of output from a login shell before the script responds, in bytes.
const MAX_GREETING: usize = 256 * 1024;

/// A channel with an agent that has sent its greeting.
pub(crate) struct ReadyAgent {
    pub channel: Channel,
    pub stderr: Stderr,
    pub hello: Hello,
}

/// Result of an attempt to start an agent.
pub(super) enum Started {
    Agent(Box<ReadyAgent>),
    /// The host has another architecture than the payload.
    OtherArch(String),
}

/// Starts the agent on a host and transfers its executable if necessary.
pub(super) async fn start(
    link: &Link,
    target: Option<&Become>,
    payload: &Payload,
) -> Result<Started, ConnectionError> {
    let script = script(payload);
    // The script is sent through stdin, because sudo would log a command line, and not every login
    // shell accepts it as an argument.
    let read_script = format!("eval \"$(head -c {})\"", script.len());
    let (mut channel, stderr) = match target {
        Some(target) => PrivilegedCommand::new(target, &read_script)?.start(link, target).await?,
        None => {
            let command = format!("exec /bin/sh -c '{read_script}'");
            let mut channel = link.shell(&command).await?;
            let stderr = Stderr::new(&mut channel);
            (channel, stderr)
        }
    };
    // If the other end is gone, its stdout ends too, and the reason is determined there.
    let _ = channel.stdin.write_all(script.as_bytes()).await;
    let _ = channel.stdin.flush().await;
    converse(link, channel, stderr, payload).await
}

/// Returns the script without comments.
fn script(payload: &Payload) -> String {
    let mut script = payload.header();
    for line in SCRIPT.lines().filter(|line| !line.trim_start().starts_with("# ")) {
        script.push_str(line);
        script.push('\n');
    }
    script
}

/// Waits for the greeting of an agent that was started directly.
pub(super) async fn greet(
    link: &Link,
    mut channel: Channel,
) -> Result<ReadyAgent, ConnectionError> {
    let stderr = Stderr::new(&mut channel);
    match next_line(&mut channel.stdout).await {
        Some(line) if line == GREETING => hello(link, channel, stderr).await,
        _ => Err(start_error(link, channel, &stderr).await),
    }
}

async fn converse(
    link: &Link,
    mut channel: Channel,
    stderr: Stderr,
    payload: &Payload,
) -> Result<Started, ConnectionError> {
    let Some(mut line) = next_line(&mut channel.stdout).await else {
        return Err(start_error(link, channel, &stderr).await);
    };
    if let Some(form) = line.strip_prefix("KUP-PLAY need ") {
        let bytes = load(payload, form == "gzip").await?;
        let after = {
            let Channel { stdin, stdout, .. } = &mut channel;
            let sent = tokio::time::timeout(TRANSFER_TIMEOUT, send(stdin, stdout, &bytes));
            sent.await.ok().flatten()
        };
        line = match after {
            Some(line) => line,
            None => return Err(start_error(link, channel, &stderr).await),
        };
    }
    if line == GREETING {
        return Ok(Started::Agent(Box::new(hello(link, channel, stderr).await?)));
    }
    if let Some(arch) = line.strip_prefix("KUP-PLAY arch ") {
        return Ok(Started::OtherArch(arch.to_owned()));
    }
    let reason = line.strip_prefix("KUP-PLAY fail ").unwrap_or(&line);
    let errors = stderr.text();
    let errors =
        if errors.trim().is_empty() { String::new() } else { format!(" ({})", errors.trim()) };
    Err(cannot_start(&format!("{reason}{errors}")))
}

async fn load(payload: &Payload, gzip: bool) -> Result<Arc<Vec<u8>>, ConnectionError> {
    let payload = payload.clone();
    let path = payload.path.clone();
    let read = move || if gzip { payload.packed() } else { payload.plain() };
    let loaded = tokio::task::spawn_blocking(read).await.map_err(std::io::Error::other);
    loaded.and_then(|bytes| bytes).map_err(|error| cannot_read(&path, &error))
}

pub(super) fn cannot_read(path: &Path, error: &std::io::Error) -> ConnectionError {
    let path = path.display();
    ConnectionError::Agent(format!("Cannot read the agent's executable {path}: {error}"))
}

/// Sends the executable while waiting for a response, because the host may abort the transfer.
async fn send(stdin: &mut Input, stdout: &mut BufReader<Output>, bytes: &[u8]) -> Option<String> {
    let count = format!("{}\n", bytes.len());
    let sent = async {
        let _ = stdin.write_all(count.as_bytes()).await;
        let _ = stdin.write_all(bytes).await;
        let _ = stdin.flush().await;
        // The result is reported on stdout.
        std::future::pending::<()>().await;
    };
    tokio::select! {
        line = next_marked_line(stdout) => line,
        () = sent => None,
    }
}

/// Returns the next line of the script or the agent, with a time limit.
async fn next_line(stdout: &mut BufReader<Output>) -> Option<String> {
    tokio::time::timeout(TIMEOUT, next_marked_line(stdout)).await.ok().flatten()
}

/// Returns the next line with the prefix; other output is skipped.
async fn next_marked_line(stdout: &mut BufReader<Output>) -> Option<String> {
    let mut line = Vec::new();
    let mut junk = 0;
    while junk < MAX_GREETING {
        line.clear();
        let n = stdout.take(MAX_GREETING as u64).read_until(b'\n', &mut line).await.ok()?;
        if n == 0 {
            return None;
        }
        junk += n;
        let text = String::from_utf8_lossy(&line);
        if text.starts_with(MARK) {
            return Some(text.trim_end().to_owned());
        }
    }
    None
}

async fn hello(
    link: &Link,
    mut channel: Channel,
    stderr: Stderr,
) -> Result<ReadyAgent, ConnectionError> {
    let read = read_frame(&mut channel.stdout);
    let hello = match tokio::time::timeout(TIMEOUT, read).await {
        Ok(Ok((Kind::Hello, payload))) => protocol::parse::<Hello>(&payload).ok(),
        _ => None,
    };
    match hello {
        Some(hello) if hello.version == protocol::VERSION => {
            Ok(ReadyAgent { channel, stderr, hello })
        }
        Some(hello) => Err(ConnectionError::Agent(format!(
            "The agent on the host uses protocol version {} instead of {}",
            hello.version,
            protocol::VERSION
        ))),
        None => Err(start_error(link, channel, &stderr).await),
    }
}

/// Reads the next frame; the end of the stream is an error.
pub(super) async fn read_frame(stdout: &mut BufReader<Output>) -> std::io::Result<(Kind, Vec<u8>)> {
    let mut header = [0; 5];
    stdout.read_exact(&mut header).await?;
    let (kind, length) = protocol::parse_header(header)?;
    let mut payload = vec![0; length];
    stdout.read_exact(&mut payload).await?;
    Ok((kind, payload))
}

/// Returns the error for a channel that ended or timed out before the agent was started.
async fn start_error(link: &Link, channel: Channel, stderr: &Stderr) -> ConnectionError {
    if let Some(words) = link.loss_reason().await {
        return ConnectionError::lost(words);
    }
    let wait = tokio::time::timeout(Duration::from_secs(2), channel.process.wait());
    let ended = match wait.await {
        Ok(Some(code)) => format!("the shell exited with code {code}"),
        Ok(None) => "the shell was terminated by a signal".to_owned(),
        Err(_) => format!("no response within {} seconds", TIMEOUT.as_secs()),
    };
    let errors = stderr.text();
    let colon = if errors.trim().is_empty() { "" } else { ": " };
    cannot_start(&format!("{ended}{colon}{}", errors.trim()))
}

fn cannot_start(reason: &str) -> ConnectionError {
    let hint = match reason.contains("Operation not permitted") {
        true => {
            "\nhint: if the host runs fapolicyd, trust the agent with fapolicyd-cli --file add FILE, and restart fapolicyd"
        }
        false => "",
    };
    ConnectionError::Agent(format!("Cannot start the agent: {reason}{hint}"))
}
