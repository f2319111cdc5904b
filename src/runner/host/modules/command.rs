//! `command`: runs a program without a shell.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use jiff::ZonedDateTime;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value as Json, json};

use crate::module_utils::coerce;
use crate::module_utils::glob::files_matching;
use crate::module_utils::preflight;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::shell_words::{expand_user, expand_variables, split};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Quirks, Repeat,
};

/// Runs a command without a shell. Pipes, redirections, `&&` and other shell syntax are not
/// available; use `shell` for them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Command {
    /// Command line, split into words at unquoted blanks.
    #[serde(rename = "_raw_params")]
    raw_params: Option<String>,
    /// Command line, for a task written as a mapping.
    cmd: Option<String>,
    /// Command as a list of words, which are passed unchanged.
    #[serde(default, deserialize_with = "words")]
    argv: Option<Vec<Json>>,
    /// Directory to change to before running the command.
    chdir: Option<String>,
    /// Path or pattern of a file: if it exists, the command is not run.
    creates: Option<String>,
    /// Path or pattern of a file: if it does not exist, the command is not run.
    removes: Option<String>,
    /// Ignored, as in Ansible.
    executable: Option<String>,
    /// Text for the standard input of the command.
    stdin: Option<String>,
    /// Append a newline to `stdin`. Default: `true`.
    #[serde(default = "yes", deserialize_with = "coerce::boolean")]
    stdin_add_newline: bool,
    /// Remove trailing newlines from the output. Default: `true`.
    #[serde(default = "yes", deserialize_with = "coerce::boolean")]
    strip_empty_ends: bool,
    /// Expand `$NAME` and a leading `~` in the words. Default: `true`.
    #[serde(default = "yes", deserialize_with = "coerce::boolean")]
    expand_argument_vars: bool,
}

/// Reads a list, or a string with commas between its words.
fn words<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<Json>>, D::Error> {
    match Json::deserialize(deserializer)? {
        Json::String(text) => Ok(Some(text.split(',').map(Json::from).collect())),
        other => Option::deserialize(other).map_err(serde::de::Error::custom),
    }
}

/// Returns an argument unless it is empty, which Ansible takes as not given.
fn given(text: Option<&String>) -> Option<&str> {
    text.map(String::as_str).filter(|text| !text.is_empty())
}

pub(crate) fn yes() -> bool {
    true
}

impl Module for Command {
    const DECLARATION: Declaration =
        Declaration::new("command", Repeat::Command, Locking::None, ClusterEffect::None)
            .harmless_with("`creates` or `removes`")
            .with_quirks(Quirks { command_arguments: Some(false), ..Quirks::NONE });
    const FREE_FORM: Option<&'static str> = Some("_raw_params");

    fn repeat(&self) -> Repeat {
        let markers = [&self.creates, &self.removes];
        Self::DECLARATION.repeat.with_markers(markers.map(|path| path.as_ref().map(Path::new)))
    }

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let text = self.raw_params.or(self.cmd).filter(|text| !text.trim().is_empty());
        let argv = self.argv.filter(|words| !words.is_empty());
        let words = match (text, argv) {
            (None, None) => return Err(rejection("no command given")),
            (Some(_), Some(_)) => {
                return Err(rejection("only command or argv can be given, not both"));
            }
            (Some(text), None) => split(&text).map_err(rejection)?,
            (None, Some(argv)) => argv.iter().map(as_word).collect(),
        };
        let mut outcome = Invocation {
            shown: json!(words),
            chdir: self.chdir,
            creates: self.creates,
            removes: self.removes,
            stdin: self.stdin,
            stdin_add_newline: self.stdin_add_newline,
            strip_empty_ends: self.strip_empty_ends,
        }
        .run(context, |environment| {
            let expand = |word: &String| {
                if !self.expand_argument_vars {
                    return word.clone();
                }
                expand_user(&expand_variables(word, environment), environment)
            };
            let mut words = words.iter().map(expand);
            Process::new(words.next().unwrap_or_default()).args(words)
        })?;
        if let Some(executable) = self.executable {
            let warning = format!(
                "As of Ansible 2.4, the parameter 'executable' is no longer supported with the \
                 'command' module. Not using '{executable}'."
            );
            outcome = outcome.with("warnings", json!([warning]));
        }
        Ok(outcome)
    }
}

/// Common part of `command` and `shell`: everything but the way in which the program is started.
pub(crate) struct Invocation {
    /// The command as displayed in the result.
    pub shown: Json,
    pub chdir: Option<String>,
    pub creates: Option<String>,
    pub removes: Option<String>,
    pub stdin: Option<String>,
    pub stdin_add_newline: bool,
    pub strip_empty_ends: bool,
}

impl Invocation {
    /// Runs the command that `process` creates from the task's environment.
    pub(super) fn run(
        self,
        context: &Context,
        process: impl FnOnce(&BTreeMap<String, String>) -> Process,
    ) -> Result<Outcome, Failure> {
        let dir = self.dir(context)?;
        if let Some((stdout, msg)) = self.not_needed(&dir, context) {
            return Ok(self.outcome(
                false,
                &[("rc", json!(0)), ("stdout", json!(stdout)), ("msg", json!(msg))],
            ));
        }
        if context.check {
            let msg = json!("Command would have run if not in check mode");
            let mut outcome = self.outcome(true, &[("rc", json!(0)), ("msg", msg)]);
            if self.creates.is_none() && self.removes.is_none() {
                outcome.changed = false;
                outcome = outcome.with("skipped", true);
            }
            return Ok(outcome);
        }
        let mut process = process(&context.environment).in_context(context);
        if let Some(dir) = dir {
            process = process.cwd(dir);
        }
        if let Some(mut text) = given(self.stdin.as_ref()).map(str::to_owned) {
            if self.stdin_add_newline {
                text.push('\n');
            }
            process = process.stdin(text);
        }
        let start = ZonedDateTime::now();
        let output = match self.is_kubeadm() {
            true => preflight::run(&process),
            false => process.run(),
        };
        let end = ZonedDateTime::now();
        let output = output.map_err(|failure| {
            // The command was not started: nothing has changed, and `cmd` is a string.
            let shown = match &self.shown {
                Json::Array(words) => {
                    words.iter().filter_map(Json::as_str).collect::<Vec<_>>().join(" ")
                }
                other => other.as_str().unwrap_or_default().to_owned(),
            };
            failure.with("cmd", shown).with("stdout", "").with("stderr", "")
        })?;
        self.finished(output, &start, &end)
    }

    /// Returns whether the program is kubeadm, also behind a wrapper such as `timeout 600`.
    fn is_kubeadm(&self) -> bool {
        let words = self.shown.as_array().into_iter().flatten().filter_map(Json::as_str);
        words.map(Path::new).any(|word| word.file_name().is_some_and(|name| name == "kubeadm"))
    }

    fn finished(
        &self,
        output: Output,
        start: &ZonedDateTime,
        end: &ZonedDateTime,
    ) -> Result<Outcome, Failure> {
        let strip = |text: String| {
            if self.strip_empty_ends {
                text.trim_end_matches(['\r', '\n']).to_owned()
            } else {
                text
            }
        };
        let success = output.success();
        let mut outcome = self.outcome(
            true,
            &[
                ("rc", json!(output.rc)),
                ("stdout", json!(strip(output.stdout))),
                ("stderr", json!(strip(output.stderr))),
            ],
        );
        outcome.result.extend(times(start, end));
        if success {
            return Ok(outcome);
        }
        let msg = "non-zero return code".to_owned();
        Err(Failure { msg, changed: true, result: outcome.result, ..Failure::default() })
    }

    /// Returns a result with all keys; unknown values are empty.
    fn outcome(&self, changed: bool, known: &[(&str, Json)]) -> Outcome {
        let mut result = Map::new();
        result.insert("cmd".to_owned(), self.shown.clone());
        for (key, value) in [
            ("stdout", json!("")),
            ("stderr", json!("")),
            ("rc", Json::Null),
            ("start", Json::Null),
            ("end", Json::Null),
            ("delta", Json::Null),
            ("msg", json!("")),
        ] {
            result.insert(key.to_owned(), value);
        }
        for (key, value) in known {
            result.insert((*key).to_owned(), value.clone());
        }
        Outcome { changed, result, ..Outcome::default() }
    }

    fn dir(&self, context: &Context) -> Result<Option<PathBuf>, Failure> {
        let Some(dir) = given(self.chdir.as_ref()) else { return Ok(None) };
        let dir = PathBuf::from(path(dir, context));
        let entered = fs::metadata(&dir).and_then(|metadata| {
            if metadata.is_dir() { Ok(()) } else { Err(rustix::io::Errno::NOTDIR.into()) }
        });
        entered.map(|()| Some(dir.clone())).map_err(|error| {
            let errno = error.raw_os_error().unwrap_or_default();
            let words = error.to_string();
            let words = words.trim_end_matches(&format!(" (os error {errno})"));
            let msg = format!(
                "Unable to change directory before execution: [Errno {errno}] {words}: b'{}'",
                dir.display()
            );
            Failure {
                msg,
                changed: false,
                result: self.outcome(false, &[]).result,
                ..Failure::default()
            }
        })
    }

    /// Returns `stdout` and `msg` if the command is skipped because of `creates` or `removes`.
    fn not_needed(&self, dir: &Option<PathBuf>, context: &Context) -> Option<(String, String)> {
        let exists = |pattern: &str| {
            let pattern = PathBuf::from(path(pattern, context));
            let pattern = dir.as_ref().map_or(pattern.clone(), |dir| dir.join(&pattern));
            !files_matching(&pattern).is_empty()
        };
        let verb = if context.check { "Would" } else { "Did" };
        if let Some(file) = given(self.creates.as_ref()).filter(|file| exists(file)) {
            return Some((
                format!("skipped, since {file} exists"),
                format!("{verb} not run command since '{file}' exists"),
            ));
        }
        let file = given(self.removes.as_ref()).filter(|file| !exists(file))?;
        Some((
            format!("skipped, since {file} does not exist"),
            format!("{verb} not run command since '{file}' does not exist"),
        ))
    }
}

fn path(text: &str, context: &Context) -> String {
    expand_user(&expand_variables(text, &context.environment), &context.environment)
}

fn as_word(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Bool(true) => "True".to_owned(),
        Json::Bool(false) => "False".to_owned(),
        other => other.to_string(),
    }
}

/// Returns the failure of a command that is rejected before it runs.
pub(crate) fn rejection(msg: &str) -> Failure {
    Failure::new(msg).with("rc", 256).with("stdout", "").with("stderr", "")
}

/// Returns the start time, end time and duration of a command as Python formats them.
pub(crate) fn times(start: &ZonedDateTime, end: &ZonedDateTime) -> [(String, Json); 3] {
    let stamp = |time: &ZonedDateTime| json!(time.strftime("%Y-%m-%d %H:%M:%S.%6f").to_string());
    let micros = end.timestamp().as_microsecond() - start.timestamp().as_microsecond();
    [("start", stamp(start)), ("end", stamp(end)), ("delta", json!(delta(micros)))]
        .map(|(name, value)| (name.to_owned(), value))
}

/// Formats a duration like a Python `timedelta`: `0:00:00.008084`.
fn delta(micros: i64) -> String {
    let micros = micros.max(0);
    let seconds = micros / 1_000_000;
    let (days, rest) = (seconds / 86_400, seconds % 86_400);
    let clock = format!("{}:{:02}:{:02}", rest / 3600, rest / 60 % 60, rest % 60);
    let fraction = match micros % 1_000_000 {
        0 => String::new(),
        fraction => format!(".{fraction:06}"),
    };
    match days {
        0 => format!("{clock}{fraction}"),
        1 => format!("1 day, {clock}{fraction}"),
        days => format!("{days} days, {clock}{fraction}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(arguments: Json) -> Result<Outcome, Failure> {
        run_in(arguments, &Context::default())
    }

    fn run_in(arguments: Json, context: &Context) -> Result<Outcome, Failure> {
        serde_json::from_value::<Command>(arguments).unwrap().run(context)
    }

    #[test]
    fn command_runs_without_a_shell() {
        let outcome = run(json!({"_raw_params": "echo 'a b' | cat"})).unwrap();
        assert!(outcome.changed);
        assert_eq!(outcome.result["stdout"], "a b | cat");
        assert_eq!(outcome.result["cmd"], json!(["echo", "a b", "|", "cat"]));
        assert_eq!(outcome.result["msg"], "");
        assert!(outcome.result["delta"].as_str().unwrap().starts_with("0:00:0"));
    }

    #[test]
    fn slow_health_check_of_kubeadm_is_repeated() {
        let directory = tempfile::tempdir().unwrap();
        let kubeadm = directory.path().join("kubeadm");
        let script = "echo run >>\"$0.runs\"\n[ \"$(wc -l <\"$0.runs\")\" -gt $1 ] && exit\n\
                      echo '[ERROR CreateJob]: Job \"x\" did not complete in 15s: no condition' >&2\nexit 1\n";
        fs::write(&kubeadm, script).unwrap();
        let runs = |times: &str| {
            let _ = fs::remove_file(directory.path().join("kubeadm.runs"));
            let argv = json!({"argv": ["sh", kubeadm, times]});
            let done = run(argv).is_ok();
            let log = fs::read_to_string(directory.path().join("kubeadm.runs")).unwrap();
            (done, log.lines().count())
        };
        assert_eq!([runs("0"), runs("4"), runs("9")], [(true, 1), (true, 5), (false, 6)]);
    }

    #[test]
    fn failure_is_changed_when_the_command_fails() {
        let failure = run(json!({"argv": ["sh", "-c", "echo no >&2; exit 3"]})).unwrap_err();
        assert_eq!((failure.msg.as_str(), failure.changed), ("non-zero return code", true));
        assert_eq!((&failure.result["rc"], &failure.result["stderr"]), (&json!(3), &json!("no")));
    }

    #[test]
    fn missing_command_has_rc_2() {
        let failure = run(json!({"cmd": "nosuchcmd --help"})).unwrap_err();
        assert_eq!(failure.msg, "[Errno 2] No such file or directory: b'nosuchcmd'");
        assert_eq!(failure.result["cmd"], "nosuchcmd --help");
        assert_eq!((&failure.result["rc"], failure.changed), (&json!(2), false));
    }

    #[test]
    fn check_mode_honors_creates_and_removes() {
        let context = Context { check: true, ..Context::default() };
        let arguments = json!({"cmd": "false", "creates": "/etc/pass*"});
        let outcome = run_in(arguments, &context).unwrap();
        assert_eq!(outcome.result["msg"], "Would not run command since '/etc/pass*' exists");
        assert!(!outcome.changed);
        let outcome = run_in(json!({"cmd": "true", "creates": "/nosuch"}), &context).unwrap();
        assert!(outcome.changed && !outcome.result.contains_key("skipped"));
        let outcome = run(json!({"cmd": "false", "removes": "nosuch", "chdir": "/etc"})).unwrap();
        assert_eq!(outcome.result["stdout"], "skipped, since nosuch does not exist");
    }

    #[test]
    fn check_mode_skips_the_command_without_markers() {
        let context = Context { check: true, ..Context::default() };
        let outcome = run_in(json!({"cmd": "false"}), &context).unwrap();
        assert_eq!(outcome.result["msg"], "Command would have run if not in check mode");
        assert_eq!((outcome.changed, &outcome.result["skipped"]), (false, &json!(true)));
    }

    #[test]
    fn variables_are_expanded_unless_disabled() {
        let environment = BTreeMap::from([("WHO".to_owned(), "w1".to_owned())]);
        let context = Context { environment, ..Context::default() };
        let outcome = run_in(json!({"cmd": "echo $WHO"}), &context).unwrap();
        assert_eq!(outcome.result["stdout"], "w1");
        let plain = json!({"cmd": "echo $WHO", "expand_argument_vars": "no"});
        assert_eq!(run_in(plain, &context).unwrap().result["stdout"], "$WHO");
    }

    #[test]
    fn stdin_gets_a_newline_and_output_is_stripped() {
        let outcome = run(json!({"cmd": "cat", "stdin": "x"})).unwrap();
        assert_eq!(outcome.result["stdout"], "x");
        let outcome = run(json!({"cmd": "cat", "stdin": "x", "strip_empty_ends": false})).unwrap();
        assert_eq!(outcome.result["stdout"], "x\n");
    }

    #[test]
    fn missing_directory_or_command_is_reported() {
        let failure = run(json!({"cmd": "true", "chdir": "/nosuch"})).unwrap_err();
        assert_eq!(
            failure.msg,
            "Unable to change directory before execution: [Errno 2] No such file or directory: \
             b'/nosuch'"
        );
        assert_eq!(run(json!({})).unwrap_err().msg, "no command given");
    }

    #[test]
    fn duration_is_formatted_like_timedelta() {
        assert_eq!(delta(8084), "0:00:00.008084");
        assert_eq!(delta(3_723_000_000), "1:02:03");
        assert_eq!(delta(86_400_000_001), "1 day, 0:00:00.000001");
    }
}
