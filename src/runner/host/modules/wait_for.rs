//! `wait_for`: waits for a port, a file or a text.

use std::fs;
use std::io::{ErrorKind, Read};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::thread;
use std::time::{Duration, Instant};

use fancy_regex::Regex;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::deadline;
use crate::module_utils::args::{HostPath, Number, Text, TextList};
use crate::module_utils::connections::{self, Connection};
use crate::module_utils::regex;
use crate::module_utils::resolve::addresses;
use crate::module_utils::tasks::stop_requested;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Maximum size in bytes of the data that is searched.
const MAX_TEXT: usize = 16 * 1024 * 1024;

/// Waits for a port, a file or a text, or only for a given time.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WaitFor {
    /// Host name or IP address to connect to from the managed host. Default: `127.0.0.1`.
    #[serde(default = "local")]
    host: Text,
    /// Port to connect to.
    port: Option<Number>,
    /// Path of a file to wait for.
    path: Option<HostPath>,
    /// Condition to wait for: `started` or `present` for an open port or an existing file,
    /// `stopped` or `absent` for the opposite, and `drained` for a port without active connections.
    /// Default: `started`.
    #[serde(default)]
    state: State,
    /// Regular expression to wait for in the file, or in the data that the port sends.
    search_regex: Option<Text>,
    /// Maximum time to wait in seconds. Without `port` and `path`, the module waits for this time.
    /// Default: `300`.
    #[serde(default = "five_minutes")]
    timeout: Number,
    /// Seconds to wait before the first check.
    #[serde(default)]
    delay: Number,
    /// Seconds between checks. Default: `1`.
    #[serde(default = "one")]
    sleep: Number,
    /// Time limit of a single connection attempt in seconds. Default: `5`.
    #[serde(default = "five")]
    connect_timeout: Number,
    /// Error message if the time limit is exceeded.
    msg: Option<Text>,
    /// Hosts whose connections are ignored for state `drained`.
    #[serde(default)]
    exclude_hosts: TextList,
    /// TCP states that count as active connections for state `drained`. Default: all except
    /// listening and closing ones.
    #[serde(default = "active")]
    active_connection_states: TextList,
}

fn local() -> Text {
    Text("127.0.0.1".to_owned())
}

fn five_minutes() -> Number {
    Number(300)
}

fn one() -> Number {
    Number(1)
}

fn five() -> Number {
    Number(5)
}

fn active() -> TextList {
    TextList(
        ["ESTABLISHED", "FIN_WAIT1", "FIN_WAIT2", "SYN_RECV", "SYN_SENT", "TIME_WAIT"]
            .map(str::to_owned)
            .to_vec(),
    )
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Started,
    Present,
    Stopped,
    Absent,
    Drained,
}

impl State {
    fn word(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Present => "present",
            Self::Stopped => "stopped",
            Self::Absent => "absent",
            Self::Drained => "drained",
        }
    }
}

/// The groups of a match.
#[derive(Default)]
struct Found {
    groups: Vec<Json>,
    named: Map<String, Json>,
}

impl Module for WaitFor {
    const DECLARATION: Declaration =
        Declaration::new("wait_for", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.validate()?;
        if context.check {
            let msg = "remote module (wait_for) does not support check mode";
            return Ok(Outcome::default().with("skipped", true).with("msg", msg));
        }
        let start = Instant::now();
        let regex =
            self.search_regex.as_ref().map(|text| regex::compile(&text.0, true)).transpose()?;
        let found = self.wait(start, regex.as_ref(), context)?;
        let mut outcome = Outcome::default()
            .with("state", self.state.word())
            .with("elapsed", start.elapsed().as_secs())
            .with("match_groups", found.groups)
            .with("match_groupdict", found.named)
            .with("port", json!(self.port.map(|port| port.0)))
            .with("path", json!(self.path.as_ref().map(|path| path.display().to_string())))
            .with("search_regex", json!(self.search_regex.as_ref().map(|text| &text.0)));
        if self.path.as_ref().is_some_and(|path| path.exists())
            && let Some(path) = &self.path
        {
            // As in Ansible, the properties of the path replace keys with the same names.
            outcome = crate::module_utils::files::describe(outcome, path);
        }
        Ok(outcome)
    }
}

impl WaitFor {
    fn validate(&self) -> Result<(), Failure> {
        if self.port.is_some() && self.path.is_some() {
            return Err(Failure::new("port and path parameter can not both be passed to wait_for"));
        }
        if self.path.is_some() && matches!(self.state, State::Stopped | State::Drained) {
            return Err(Failure::new(format!(
                "state={} should only be used for checking a port in the wait_for module",
                self.state.word()
            )));
        }
        if self.state == State::Drained && self.port.is_none() {
            return Err(Failure::new("port is required with state=drained"));
        }
        Ok(())
    }

    fn wait(
        &self,
        start: Instant,
        regex: Option<&Regex>,
        context: &Context,
    ) -> Result<Found, Failure> {
        pause(seconds(self.delay))?;
        if self.port.is_none() && self.path.is_none() {
            pause(seconds(self.timeout))?;
            return Ok(Found::default());
        }
        let limit = seconds(self.timeout);
        loop {
            if let Some(found) = self.check(regex, context)? {
                return Ok(found);
            }
            if start.elapsed() >= limit {
                return Err(
                    Failure::new(self.timeout_message()).with("elapsed", start.elapsed().as_secs())
                );
            }
            pause(seconds(self.sleep).min(limit.saturating_sub(start.elapsed())))?;
        }
    }

    /// Returns the match if the condition is met; `None` otherwise.
    fn check(&self, regex: Option<&Regex>, context: &Context) -> Result<Option<Found>, Failure> {
        let wanted = matches!(self.state, State::Started | State::Present);
        if let Some(path) = &self.path {
            return match (regex, wanted) {
                (None, true) => Ok(path.exists().then(Found::default)),
                (None, false) => Ok((!path.exists()).then(Found::default)),
                (Some(regex), true) => match fs::read(path) {
                    Ok(bytes) => find_match(regex, &bytes),
                    Err(_) => Ok(None),
                },
                (Some(regex), false) => match fs::read(path) {
                    Ok(bytes) => Ok(find_match(regex, &bytes)?.is_none().then(Found::default)),
                    Err(_) => Ok(Some(Found::default())),
                },
            };
        }
        if self.state == State::Drained {
            let count = self.connections(context)?;
            return Ok((count == 0).then(Found::default));
        }
        match (self.connect(context)?, wanted) {
            (Some(stream), true) => match regex {
                Some(regex) => self.search_stream(stream, regex),
                None => Ok(Some(Found::default())),
            },
            (None, true) | (Some(_), false) => Ok(None),
            (None, false) => Ok(Some(Found::default())),
        }
    }

    fn port(&self) -> Result<u16, Failure> {
        let port = self.port.map_or(0, |port| port.0);
        u16::try_from(port).map_err(|_| Failure::new(format!("invalid port {port}")))
    }

    fn connect(&self, context: &Context) -> Result<Option<TcpStream>, Failure> {
        let port = self.port()?;
        let limit = seconds(self.connect_timeout).max(Duration::from_millis(1));
        Ok(addresses(&self.host.0, context)
            .into_iter()
            .find_map(|ip| TcpStream::connect_timeout(&SocketAddr::new(ip, port), limit).ok()))
    }

    /// Reads from the port until the pattern matches or no more data arrives.
    fn search_stream(
        &self,
        mut stream: TcpStream,
        regex: &Regex,
    ) -> Result<Option<Found>, Failure> {
        let deadline = deadline::after(seconds(self.connect_timeout));
        let mut text = Vec::new();
        let mut buffer = [0; 4096];
        while text.len() < MAX_TEXT && !stop_requested() {
            let rest = deadline.saturating_duration_since(Instant::now());
            if rest.is_zero() || stream.set_read_timeout(Some(rest)).is_err() {
                break;
            }
            match stream.read(&mut buffer) {
                Ok(0) => break,
                Ok(n) => text.extend_from_slice(buffer.get(..n).unwrap_or_default()),
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(_) => break,
            }
            if let Some(found) = find_match(regex, &text)? {
                return Ok(Some(found));
            }
        }
        Ok(None)
    }

    /// Returns the number of active connections to the port, without those of excluded hosts.
    fn connections(&self, context: &Context) -> Result<usize, Failure> {
        let port = self.port()?;
        let here = addresses(&self.host.0, context);
        let any = here.iter().any(IpAddr::is_unspecified);
        let excluded: Vec<IpAddr> =
            self.exclude_hosts.0.iter().flat_map(|host| addresses(host, context)).collect();
        let counts = |connection: &Connection| {
            connection.local.port() == port
                && (any || here.contains(&connection.local.ip()))
                && !excluded.contains(&connection.peer.ip())
                && self.active_connection_states.0.iter().any(|state| state == connection.state)
        };
        Ok(connections::all().iter().filter(|one| counts(one)).count())
    }

    fn timeout_message(&self) -> String {
        if let Some(msg) = &self.msg {
            return msg.0.clone();
        }
        let what = match (&self.path, self.port) {
            (Some(path), _) => path.display().to_string(),
            (None, port) => format!("{}:{}", self.host.0, port.map_or(0, |port| port.0)),
        };
        match (self.state, &self.search_regex, &self.path) {
            (State::Drained, ..) => format!("Timeout when waiting for {what} to drain"),
            (State::Stopped, _, None) | (State::Absent, None, None) => {
                format!("Timeout when waiting for {what} to stop.")
            }
            (State::Absent, None, Some(_)) => {
                format!("Timeout when waiting for {what} to be absent.")
            }
            (_, Some(regex), _) => {
                format!("Timeout when waiting for search string {} in {what}", regex.0)
            }
            (_, None, Some(_)) => format!("Timeout when waiting for file {what}"),
            (_, None, None) => format!("Timeout when waiting for {what}"),
        }
    }
}

fn seconds(number: Number) -> Duration {
    Duration::from_secs(u64::try_from(number.0).unwrap_or(0))
}

/// Sleeps in short steps, so that a stopped task ends quickly.
fn pause(duration: Duration) -> Result<(), Failure> {
    let deadline = deadline::after(duration);
    loop {
        if stop_requested() {
            return Err(Failure::new("the task was stopped"));
        }
        let rest = deadline.saturating_duration_since(Instant::now());
        if rest.is_zero() {
            return Ok(());
        }
        thread::sleep(rest.min(Duration::from_millis(200)));
    }
}

fn find_match(regex: &Regex, bytes: &[u8]) -> Result<Option<Found>, Failure> {
    let text = String::from_utf8_lossy(bytes);
    let Some(captures) = regex::search(regex, &text)? else {
        return Ok(None);
    };
    let value = |group: Option<fancy_regex::Match>| json!(group.map(|group| group.as_str()));
    let groups = (1..captures.len()).map(|at| value(captures.get(at))).collect();
    let named = regex
        .capture_names()
        .flatten()
        .map(|name| (name.to_owned(), value(captures.name(name))))
        .collect();
    Ok(Some(Found { groups, named }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::net::TcpListener;

    fn wait(arguments: Json) -> Result<Outcome, Failure> {
        serde_json::from_value::<WaitFor>(arguments).expect("arguments").run(&Context::default())
    }

    #[test]
    fn open_port_is_detected_and_its_text_matched() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("port");
        let port = listener.local_addr().expect("address").port();
        let speaker = thread::spawn(move || {
            for _ in 0..2 {
                let (mut stream, _) = listener.accept().expect("connection");
                let _ = stream.write_all(b"SSH-2.0-OpenSSH_9\r\n");
            }
        });
        wait(json!({"port": port, "timeout": 5})).expect("open");
        let text = json!({"port": port, "search_regex": r"SSH-(\S+)-(?P<name>\w+)", "timeout": 5});
        let outcome = wait(text).expect("match");
        assert_eq!(outcome.result["match_groups"], json!(["2.0", "OpenSSH_9"]));
        assert_eq!(outcome.result["match_groupdict"], json!({"name": "OpenSSH_9"}));
        speaker.join().expect("run dialogue");
        assert!(wait(json!({"port": port, "state": "stopped", "timeout": 5})).is_ok());
    }

    #[test]
    fn closed_port_times_out_with_ansibles_message() {
        let failure = wait(json!({"port": 9, "timeout": 0})).expect_err("port is closed");
        assert_eq!(failure.msg, "Timeout when waiting for 127.0.0.1:9");
        let failure =
            wait(json!({"port": "9", "timeout": "0", "msg": "no"})).expect_err("port is closed");
        assert_eq!(failure.msg, "no");
    }

    #[test]
    fn file_is_detected_with_its_text() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let path = dir.path().join("f");
        let absent = wait(json!({"path": path, "state": "absent"})).expect("must be absent");
        assert_eq!(absent.result["state"], "absent");
        fs::write(&path, "a\nready now\n").expect("write file");
        wait(json!({"path": path, "search_regex": "^ready"})).expect("ready");
        let failure = wait(json!({"path": path, "search_regex": "never", "timeout": 0}));
        assert!(failure.expect_err("must fail").msg.contains("search string never in"));
    }
}
