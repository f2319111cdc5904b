//! Notifications about a run: webhooks and commands from the variable `notifications`.

use std::io::Write;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::cause::Cause;
use super::run::RunReport;
use super::task_result::TaskResult;
use crate::events::{Event, Status};
use crate::journal::{History, State, Store};
use crate::kubernetes::run_result::End;
use crate::report::Reporter;
use crate::secret::{self, Search, Secret};
use kup_host::credentials;
use kup_host::module_utils::http::{self, Payload, Request};
use kup_host::module_utils::{Context, Milestone};

/// Time for the last notifications after the run has ended.
const PATIENCE: Duration = Duration::from_secs(15);
/// Time for which a notification waits at most when a webhook is busy.
const LONGEST_WAIT: Duration = Duration::from_secs(120);
/// Interval at which a waiting notification checks whether the run has ended.
const STEP: Duration = Duration::from_millis(200);
/// Time until a busy webhook is tried again if it does not name one.
const PAUSE: Duration = Duration::from_secs(5);

/// Receiver of notifications.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Target {
    /// Address of a webhook. It often contains a secret.
    url: Option<String>,
    /// Command line that gets the notification as JSON on stdin.
    command: Option<String>,
    #[serde(default)]
    format: Format,
    /// Events to report. Default: all.
    events: Option<Vec<Kind>>,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Format {
    #[default]
    Json,
    /// `{"text": …}`, which Slack, Mattermost and Rocket.Chat accept.
    Slack,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    Start,
    Phase,
    Failure,
    End,
}

impl Kind {
    fn name(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Phase => "phase",
            Self::Failure => "failure",
            Self::End => "end",
        }
    }
}

impl Target {
    /// Reads the variable `notifications`.
    pub(crate) fn read(value: Json) -> Result<Vec<Self>, String> {
        // The messages of serde contain the value, which may be the secret address of a webhook.
        if !value.as_array().is_some_and(|entries| entries.iter().all(Json::is_object)) {
            return Err("invalid variable 'notifications': expected a list of mappings with 'url' or 'command'"
                .to_owned());
        }
        let targets: Vec<Self> = serde_json::from_value(value)
            .map_err(|error| format!("invalid variable 'notifications': {error}"))?;
        for target in &targets {
            if target.url.is_some() == target.command.is_some() {
                return Err(
                    "invalid variable 'notifications': each entry needs either 'url' or 'command'"
                        .to_owned(),
                );
            }
            if let Some(url) = &target.url {
                credentials::remember_address(url);
                drop(Secret::new(url.clone()));
            }
        }
        Ok(targets)
    }

    /// Returns the reason why a key has no effect.
    pub(crate) fn ineffective(&self) -> Option<&'static str> {
        if self.events.as_ref().is_some_and(Vec::is_empty) {
            return Some("'events' is empty, so nothing is sent");
        }
        match (&self.url, self.format) {
            (None, Format::Slack) => Some("'format' applies only to 'url'; a command gets JSON"),
            (Some(url), _) if !url.contains("://") => Some("'url' does not begin with https://"),
            _ => None,
        }
    }

    fn wants(&self, kind: Kind) -> bool {
        self.events.as_ref().is_none_or(|kinds| kinds.contains(&kind))
    }

    /// Sends a notification. Waits as long as a busy webhook asks, if that ends before `end`.
    fn send(&self, message: &Json, end: impl Fn() -> Instant) -> Result<(), String> {
        let latest = Instant::now() + LONGEST_WAIT;
        loop {
            let refusal = match (&self.url, &self.command) {
                (Some(url), _) => self.post(url, message),
                (None, Some(command)) => execute(command, message).map_err(Refusal::Failed),
                (None, None) => Ok(()),
            };
            match refusal {
                Ok(()) => return Ok(()),
                Err(Refusal::Failed(why)) => return Err(why),
                Err(Refusal::Busy(pause)) => {
                    let again = Instant::now() + pause;
                    // The run may end meanwhile.
                    while Instant::now() < again {
                        if again > latest.min(end()) {
                            let seconds = pause.as_secs();
                            return Err(format!("the webhook is busy for another {seconds} s"));
                        }
                        thread::sleep(STEP.min(pause));
                    }
                }
            }
        }
    }

    fn post(&self, url: &str, message: &Json) -> Result<(), Refusal> {
        let body = match self.format {
            Format::Json => message.clone(),
            Format::Slack => {
                json!({ "text": slack_text(message["text"].as_str().unwrap_or_default()) })
            }
        };
        let request = Request {
            method: "POST".to_owned(),
            headers: vec![("Content-Type".to_owned(), "application/json".to_owned())],
            body: Some(Payload::Bytes(body.to_string().into_bytes())),
            ..Request::get(url)
        };
        let answer = http::fetch(&request, &Context::default());
        // The message of a failed request contains the address.
        match answer.status {
            _ if answer.is_good() => Ok(()),
            Some(429) => {
                let seconds =
                    answer.header("retry-after").and_then(|text| text.trim().parse().ok());
                Err(Refusal::Busy(seconds.map_or(PAUSE, Duration::from_secs)))
            }
            Some(status) if status > 0 => {
                Err(Refusal::Failed(format!("the webhook answered with status {status}")))
            }
            _ => Err(Refusal::Failed("the webhook is unreachable".to_owned())),
        }
    }
}

/// Reason why a notification was not accepted.
enum Refusal {
    Failed(String),
    /// The receiver accepts more after this time.
    Busy(Duration),
}

/// Escapes the characters that begin links, mentions and entities.
fn slack_text(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

fn execute(command: &str, message: &Json) -> Result<(), String> {
    let failed = |error: std::io::Error| format!("cannot run the command: {error}");
    let mut child = Command::new("/bin/sh")
        .args(["-c", command])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .map_err(failed)?;
    if let Some(mut stdin) = child.stdin.take() {
        // A command may ignore its input.
        let _ = writeln!(stdin, "{message}");
    }
    let status = child.wait().map_err(failed)?;
    if status.success() { Ok(()) } else { Err(format!("the command failed: {status}")) }
}

/// A receiver and the thread that sends to it. Sending must delay neither the output nor other receivers.
struct Receiver {
    target: Target,
    queue: Sender<Json>,
    /// Closed when everything is sent.
    done: mpsc::Receiver<()>,
}

impl Receiver {
    fn start(target: Target, end: Arc<OnceLock<Instant>>) -> Self {
        let (queue, messages) = channel::<Json>();
        let (finished, done) = channel();
        let sender = target.clone();
        thread::spawn(move || {
            let end = || end.get().copied().unwrap_or_else(|| Instant::now() + LONGEST_WAIT);
            for message in messages {
                if let Err(error) = sender.send(&message, end) {
                    eprintln!("[WARNING]: cannot send a notification: {error}");
                }
            }
            drop(finished);
        });
        Self { target, queue, done }
    }
}

/// Sends notifications about the start and end of a run, the end of each phase, and failures.
pub(crate) struct Notifier {
    /// ID of the run, if it has one.
    run: Option<String>,
    /// Name of the cluster; empty if it has none.
    cluster: String,
    receivers: Vec<Receiver>,
    /// Set when the run has ended.
    end: Arc<OnceLock<Instant>>,
    phase: String,
    has_started: bool,
    /// The end of a run that keeps no journal, as far as its events tell.
    observed: End,
}

impl Notifier {
    pub(crate) fn start(targets: Vec<Target>, run: Option<String>, cluster: String) -> Self {
        let end = Arc::new(OnceLock::new());
        let receivers = targets.into_iter().map(|target| Receiver::start(target, end.clone()));
        Self {
            run,
            cluster,
            receivers: receivers.collect(),
            end,
            phase: String::new(),
            has_started: false,
            observed: End::Complete,
        }
    }

    /// Returns the report about the run, which has just ended.
    fn report(&self) -> Option<RunReport> {
        let mut run = Store::find().ok()?.run(self.run.clone()?).ok()?;
        let history = std::mem::replace(&mut run.history, Ok(History::default())).ok()?;
        // The journal may still be open.
        run.state = State::from_code(history.code);
        Some(RunReport::new(&run, &history))
    }

    fn notify(&self, kind: Kind, text: &str, details: Json) {
        let cluster = Some(&self.cluster).filter(|name| !name.is_empty());
        let subject = cluster.map(|name| format!("{name}: ")).unwrap_or_default();
        let text = format!("kup-play: {subject}{text}");
        let mut message =
            json!({"event": kind.name(), "text": text, "run": self.run, "cluster": cluster});
        if let (Some(message), Json::Object(details)) = (message.as_object_mut(), details) {
            message.extend(details);
        }
        for key in ["text", "task", "msg", "cause", "output"] {
            message.get_mut(key).into_iter().for_each(mask);
        }
        for receiver in self.receivers.iter().filter(|receiver| receiver.target.wants(kind)) {
            // The thread ends only after the queue.
            let _ = receiver.queue.send(message.clone());
        }
    }

    fn end_phase(&mut self, next: &str) {
        let phase = std::mem::replace(&mut self.phase, next.to_owned());
        if !phase.is_empty() && phase != next {
            self.notify(
                Kind::Phase,
                &format!("phase '{phase}' has ended"),
                json!({ "phase": phase }),
            );
        }
    }
}

/// Masks the secrets in a text or its lines, which may come from a task of the user.
fn mask(value: &mut Json) {
    match value {
        Json::String(text) => *text = secret::mask(text, Search::Probable).into_owned(),
        Json::Array(lines) => lines.iter_mut().for_each(mask),
        _ => {}
    }
}

impl Reporter for Notifier {
    fn event(&mut self, event: &Event) {
        match event {
            Event::PlaybookStarted { path, .. } if !self.has_started => {
                self.has_started = true;
                self.notify(Kind::Start, &format!("started {path}"), json!({ "playbook": path }));
            }
            Event::HostFinished(result) if result.milestones.contains(&Milestone::Stopped) => {}
            // A play with several batches is one phase.
            Event::PlayStarted { name, hosts, .. } if !hosts.is_empty() => self.end_phase(name),
            Event::HostFinished(result)
                if matches!(result.status, Status::Failed | Status::Unreachable)
                    && !result.rescued =>
            {
                if result.milestones.contains(&Milestone::Declined) {
                    self.observed = End::Declined;
                    return;
                }
                self.observed = End::Failed(String::new());
                let failed = TaskResult::new(&result.result);
                let Cause { message, output, .. } = Cause::new(&failed);
                let (task, host) = (&result.task.name, &result.host);
                let text = format!("'{task}' failed on {host}: {message}");
                let text = std::iter::once(text).chain(output.iter().cloned()).collect::<Vec<_>>();

                let details = json!({"task": task, "host": host, "msg": failed.msg, "cause": message, "output": output});
                self.notify(Kind::Failure, &text.join("\n"), details);
            }
            Event::Error { text } => {
                self.observed = End::Failed(String::new());
                self.notify(Kind::Failure, text, json!({}));
            }
            Event::Interrupted => self.observed = End::Interrupted,
            _ => {}
        }
    }
}

/// Reports the end of the run, and waits until the notifications are sent.
impl Drop for Notifier {
    fn drop(&mut self) {
        self.end_phase("");
        let report = self.report();
        let outcome = report.as_ref().and_then(|report| report.outcome.as_ref());
        let end = outcome.map_or(&self.observed, |outcome| &outcome.end);
        let result = match end {
            End::Complete | End::Part | End::Soaking | End::NothingToDo => "finished",
            End::Declined => "was not confirmed",
            End::Stopped | End::Interrupted => "was interrupted",
            End::Failed(_) | End::RolledBack(_) => "failed",
        };

        let noun = outcome.and_then(|outcome| outcome.work.noun()).unwrap_or("run");
        let mut text = vec![format!("the {noun} {}", end.words())];
        let mut details = json!({ "result": result });
        if let Some(outcome) = outcome {
            details["outcome"] = json!(outcome);
        }
        if let Some(report) = report.as_ref().filter(|_| !end.is_success() || *end == End::Part) {
            text.extend(report.state());
            text.extend(report.command_lines());
            details["progress"] = json!(report.progress);
            details["next"] = json!(report.next);
            details["undo"] = json!(report.undo);
        }
        self.notify(Kind::End, &text.join("\n"), details);
        let end = *self.end.get_or_init(|| Instant::now() + PATIENCE);
        let done: Vec<_> = self.receivers.drain(..).map(|receiver| receiver.done).collect();
        let is_late = |done: mpsc::Receiver<()>| {
            let left = end.saturating_duration_since(Instant::now());
            done.recv_timeout(left) == Err(RecvTimeoutError::Timeout)
        };
        if done.into_iter().any(is_late) {
            eprintln!("[WARNING]: notifications were not sent in time");
        }
    }
}
