//! `cron`: jobs and variables of a crontab.

mod table;

use std::io::Write;
use std::path::{Path, PathBuf};

use regex::Regex;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::{Flag, Text};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat,
};
use table::{Position, Table};

/// Manages a job or an environment variable in a crontab. A comment line above each job holds its name. Linux only.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Cron {
    /// Name of the job or variable.
    name: Text,
    /// User whose crontab is changed, or who runs the job of a `cron_file`. Required with
    /// `cron_file`. Default: the user that the task runs as.
    user: Option<Text>,
    /// Command of the job, or value of the variable.
    #[serde(alias = "value")]
    job: Option<Text>,
    /// Desired state: `present` adds or updates the entry, `absent` removes it. Default: `present`.
    #[serde(default)]
    state: State,
    /// File in `/etc/cron.d` or absolute path to manage instead of a user's crontab.
    cron_file: Option<Text>,
    /// Create a backup of the crontab before changing it. Default: `false`.
    #[serde(default)]
    backup: Flag,
    /// Minute at which the job runs (`0`-`59`, `*`, `*/5`). Default: `*`.
    #[serde(default = "any")]
    minute: Text,
    /// Hour at which the job runs (`0`-`23`, `*`, `*/2`). Default: `*`.
    #[serde(default = "any")]
    hour: Text,
    /// Day of the month on which the job runs (`1`-`31`, `*`). Default: `*`.
    #[serde(default = "any", alias = "dom")]
    day: Text,
    /// Month in which the job runs (`1`-`12`, `*`). Default: `*`.
    #[serde(default = "any")]
    month: Text,
    /// Day of the week on which the job runs (`0`-`6` from Sunday, `*`). Default: `*`.
    #[serde(default = "any", alias = "dow")]
    weekday: Text,
    /// Predefined schedule instead of the five time fields.
    special_time: Option<Special>,
    /// Comment out the job. Default: `false`.
    #[serde(default)]
    disabled: Flag,
    /// Manage an environment variable instead of a job. Default: `false`.
    #[serde(default)]
    env: Flag,
    /// Insert a new variable after this one.
    insertafter: Option<Text>,
    /// Insert a new variable before this one.
    insertbefore: Option<Text>,
}

fn any() -> Text {
    Text("*".to_owned())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Special {
    Annually,
    Daily,
    Hourly,
    Monthly,
    Reboot,
    Weekly,
    Yearly,
}

impl Special {
    fn word(self) -> &'static str {
        match self {
            Self::Annually => "annually",
            Self::Daily => "daily",
            Self::Hourly => "hourly",
            Self::Monthly => "monthly",
            Self::Reboot => "reboot",
            Self::Weekly => "weekly",
            Self::Yearly => "yearly",
        }
    }
}

impl Module for Cron {
    const DECLARATION: Declaration =
        Declaration::new("cron", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if self.insertafter.is_some() && self.insertbefore.is_some() {
            return Err(Failure::new(
                "parameters are mutually exclusive: insertafter|insertbefore",
            ));
        }
        let file = self.file()?;
        let mut warnings = Vec::new();
        if let Some(name) = file.as_deref().and_then(Path::file_name).map(|n| n.to_string_lossy())
            && !name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c))
        {
            warnings.push(format!(
                "Filename portion of cron_file (\"{name}\") should consist solely of upper- and \
                 lower-case letters, digits, underscores, and hyphens"
            ));
        }
        let user = self.user.as_ref().map(|user| user.0.as_str());
        let mut table = Table::read(file.as_deref(), user, context)?;
        self.validate()?;
        let backup = self.back_up(&table, context)?;
        let mut changed = match self.env.0 {
            true => self.update_variable(&mut table)?,
            false => self.update_job(&mut table, &mut warnings),
        };
        if changed
            && self.state == State::Absent
            && !self.env.0
            && table.is_empty()
            && let Some(path) = &file
        {
            return self.remove_file(path, &table, context);
        }
        // A missing newline at the end of the file is added.
        changed |= !table.existing.is_empty() && !table.existing.ends_with(['\r', '\n']);
        let mut outcome =
            Outcome::changed(changed).with("jobs", table.jobs()).with("envs", table.variables());
        if !warnings.is_empty() {
            outcome = outcome.with("warnings", json!(warnings));
        }
        if changed {
            if !context.check {
                table.write(context)?;
            }
            if context.diff {
                let header = table.title();
                outcome =
                    outcome.with_diff(Diff::of(header, table.existing.clone(), table.render()));
            }
        }
        if let Some(path) = backup {
            if changed {
                outcome = outcome.with("backup_file", path.display().to_string());
            } else {
                let _ = std::fs::remove_file(path);
            }
        }
        Ok(match &self.cron_file {
            Some(name) => outcome.with("cron_file", name.0.clone()),
            None => outcome,
        })
    }
}

impl Cron {
    fn file(&self) -> Result<Option<PathBuf>, Failure> {
        let Some(name) = self.cron_file.as_ref().filter(|name| !name.0.is_empty()) else {
            return Ok(None);
        };
        if name.0 == "/etc/crontab" {
            return Err(Failure::new(
                "Will not manage /etc/crontab via cron_file, see documentation.",
            ));
        }
        Ok(Some(Path::new("/etc/cron.d").join(&name.0)))
    }

    fn validate(&self) -> Result<(), Failure> {
        let refuse = |msg: &str| Err(Failure::new(msg));
        let fields = [&self.minute, &self.hour, &self.day, &self.month, &self.weekday];
        if self.special_time.is_some() && fields.iter().any(|field| field.0 != "*") {
            return refuse("You must specify time and date fields or special time.");
        }
        if self.env.0 && self.name.0.contains(' ') {
            return refuse("Invalid name for environment variable");
        }
        if self.state == State::Absent {
            return Ok(());
        }
        if self.cron_file.is_some() && self.user.is_none() {
            return refuse("To use cron_file=... parameter you must specify user=... as well");
        }
        if self.job.is_none() {
            return refuse("You must specify 'job' to install a new cron job or variable");
        }
        if (self.insertafter.is_some() || self.insertbefore.is_some()) && !self.env.0 {
            return refuse("Insertafter and insertbefore parameters are valid only with env=yes");
        }
        Ok(())
    }

    fn back_up(&self, table: &Table, context: &Context) -> Result<Option<PathBuf>, Failure> {
        if !self.backup.0 || context.check {
            return Ok(None);
        }
        let failed =
            |error: std::io::Error| Failure::new(format!("cannot back up the crontab: {error}"));
        let mut file = tempfile::Builder::new().prefix("crontab").tempfile().map_err(failed)?;
        file.write_all(table.render().as_bytes()).map_err(failed)?;
        let (_, path) = file.keep().map_err(|error| failed(error.error))?;
        Ok(Some(path))
    }

    fn update_variable(&self, table: &mut Table) -> Result<bool, Failure> {
        let name = self.name.0.as_str();
        let value = self.job.as_ref().map(|job| job.0.as_str()).unwrap_or_default();
        let line = format!("{name}=\"{value}\"");
        let old = table.variable(name)?;
        Ok(match (self.state, old) {
            (State::Absent, None) => false,
            (State::Absent, Some(_)) => {
                table.replace_variable(name, None)?;
                true
            }
            (State::Present, None) => {
                let place = match (&self.insertafter, &self.insertbefore) {
                    (Some(other), _) => Position::After(&other.0),
                    (None, Some(other)) => Position::Before(&other.0),
                    (None, None) => Position::Start,
                };
                table.add_variable(line, place)?;
                true
            }
            (State::Present, Some(old)) if old != line => {
                table.replace_variable(name, Some(&line))?;
                true
            }
            (State::Present, Some(_)) => false,
        })
    }

    fn update_job(&self, table: &mut Table, warnings: &mut Vec<String>) -> bool {
        let name = self.name.0.as_str();
        if self.state == State::Absent {
            let there = table.job(name).is_some();
            if there {
                table.replace_job(name, None);
            }
            return there;
        }
        let line = self.line(warnings);
        match table.job(name) {
            Some(old) if old == line => false,
            Some(_) => {
                table.replace_job(name, Some(&line));
                true
            }
            None => {
                if !table.adopt(name, &line) {
                    table.add_job(name, &line);
                }
                true
            }
        }
    }

    /// Returns the crontab line of the job.
    fn line(&self, warnings: &mut Vec<String>) -> String {
        let job = self.job.as_ref().map(|job| job.0.as_str()).unwrap_or_default();
        let job = job.trim_matches(['\r', '\n']);
        if job.contains(['\r', '\n']) {
            warnings.push("Job should not contain line breaks".to_owned());
        }
        let mark = if self.disabled.0 { "#" } else { "" };
        let time = match self.special_time {
            Some(special) => format!("@{}", special.word()),
            None => [&self.minute, &self.hour, &self.day, &self.month, &self.weekday]
                .map(|field| field.0.as_str())
                .join(" "),
        };
        let user = self.user.as_ref().filter(|_| self.cron_file.is_some());
        match user {
            Some(user) => format!("{mark}{time} {} {job}", user.0),
            None => format!("{mark}{time} {job}"),
        }
    }

    /// Removes a file without remaining entries.
    fn remove_file(
        &self,
        path: &Path,
        table: &Table,
        context: &Context,
    ) -> Result<Outcome, Failure> {
        let there = path.is_file();
        if !context.check && there {
            std::fs::remove_file(path)
                .map_err(|error| crate::module_utils::files::cannot("remove", path, &error))?;
        }
        let mut outcome = Outcome::changed(there)
            .with("cron_file", self.cron_file.as_ref().map(|name| name.0.clone()))
            .with("state", "absent");
        if context.diff {
            outcome = outcome.with_diff(Diff {
                before_header: table.title(),
                after_header: "/dev/null".to_owned(),
                before: table.existing.clone().into(),
                after: String::new().into(),
                ..Diff::default()
            });
        }
        Ok(outcome)
    }
}

fn variable_pattern(name: &str) -> Result<Regex, Failure> {
    Regex::new(&format!("^{name}="))
        .map_err(|error| Failure::new(format!("invalid variable name '{name}': {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::Value as Json;

    /// Runs the module on a crontab file; returns its new text and the result.
    fn cron(before: Option<&str>, arguments: Json) -> (Option<String>, Result<Outcome, Failure>) {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let path = dir.path().join("jobs");
        // The module looks up `crontab`, which it needs only for the tables of users.
        let bin = dir.path().join("bin");
        std::fs::create_dir(&bin).expect("create directory");
        std::os::unix::fs::symlink("/bin/true", bin.join("crontab")).expect("program");
        if let Some(text) = before {
            std::fs::write(&path, text).expect("write file");
        }
        let mut arguments = arguments;
        arguments["cron_file"] = json!(path);
        arguments["user"] = json!("root");
        let environment = [("PATH".to_owned(), bin.display().to_string())].into();
        let context = Context { environment, ..Context::default() };
        let done = serde_json::from_value::<Cron>(arguments).expect("arguments").run(&context);
        (std::fs::read_to_string(&path).ok(), done)
    }

    const ONE: &str = "#Ansible: a\n5 * * * * root true\n";

    #[test]
    fn job_is_added_updated_and_removed_with_its_file() {
        let (text, done) = cron(None, json!({"name": "a", "minute": "5", "job": "true"}));
        assert_eq!(text.as_deref(), Some(ONE));
        assert_eq!(done.expect("add").result["jobs"], json!(["a"]));
        let (_, done) = cron(Some(ONE), json!({"name": "a", "minute": "5", "job": "true"}));
        assert!(!done.expect("must exist").changed);
        let (text, _) = cron(
            Some(ONE),
            json!({"name": "a", "special_time": "daily", "job": "x", "disabled": true}),
        );
        assert_eq!(text.as_deref(), Some("#Ansible: a\n#@daily root x\n"));
        let (text, done) = cron(Some(ONE), json!({"name": "a", "state": "absent"}));
        assert!(text.is_none() && done.expect("remove").changed);
    }

    #[test]
    fn unnamed_job_gets_a_name() {
        let (text, done) =
            cron(Some("1 * * * * root x\n"), json!({"name": "b", "minute": 1, "job": "x"}));
        assert_eq!(text.as_deref(), Some("#Ansible: b\n1 * * * * root x\n"));
        assert!(done.expect("file name").changed);
    }

    #[test]
    fn variables_are_inserted_at_the_given_position() {
        let set = |more: Json| {
            let mut arguments = json!({"name": "A", "env": true, "job": "1"});
            arguments.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
            cron(Some("B=\"2\"\nC=\"3\"\n"), arguments)
        };
        assert_eq!(set(json!({})).0.unwrap(), "A=\"1\"\nB=\"2\"\nC=\"3\"\n");
        assert_eq!(set(json!({"insertafter": "B"})).0.unwrap(), "B=\"2\"\nA=\"1\"\nC=\"3\"\n");
        let failure = set(json!({"insertafter": "X"})).1.unwrap_err();
        assert_eq!(failure.msg, "Variable named 'X' not found.");
        let (text, _) = set(json!({"name": "B", "state": "absent"}));
        assert_eq!(text.unwrap(), "C=\"3\"\n");
    }
}
