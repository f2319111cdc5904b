//! `pamd`: rules of PAM services.

use std::fmt;
use std::fs;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, HostPath, Text, TextList};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, files,
};

/// Start of the comment that Ansible leaves in the second line of a changed file.
const MARK: &str = "# Updated by Ansible";
const CONTROLS: [&str; 7] =
    ["required", "requisite", "sufficient", "optional", "include", "substack", "definitive"];
/// Results of a module that a control in brackets can name.
const RESULTS: &str = "success open_err symbol_err service_err system_err buf_err perm_denied auth_err \
    cred_insufficient authinfo_unavail user_unknown maxtries new_authtok_reqd acct_expired session_err cred_unavail \
    cred_expired cred_err no_module_data conv_err authtok_err authtok_recover_err authtok_lock_busy \
    authtok_disable_aging try_again ignore abort authtok_expired module_unknown bad_item conv_again incomplete default";
const ACTIONS: [&str; 6] = ["ignore", "bad", "die", "ok", "done", "reset"];

/// Changes the rules of a PAM service that have this type, control and module. A new rule leaves the comments next to
/// it, which Ansible removes.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Pamd {
    /// Name of the service, which is that of its file.
    name: Text,
    /// Type of the rules.
    #[serde(rename = "type")]
    rule_type: RuleType,
    /// Control of the rules, such as `required` or `[success=1 default=ignore]`.
    control: Text,
    /// Module of the rules.
    module_path: Text,
    /// Type of a new rule, or new type of the rules.
    new_type: Option<RuleType>,
    /// Control of a new rule, or new control of the rules.
    new_control: Option<Text>,
    /// Module of a new rule, or new module of the rules.
    new_module_path: Option<Text>,
    /// Arguments of the module, as `state` says.
    module_arguments: Option<TextList>,
    /// Change to make. Default: `updated`.
    #[serde(default)]
    state: State,
    /// Directory of the services. Default: `/etc/pam.d`.
    #[serde(default = "services")]
    path: HostPath,
    /// Creates a backup of the file before a change.
    #[serde(default)]
    backup: Flag,
}

fn services() -> HostPath {
    HostPath(PathBuf::from("/etc/pam.d"))
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum RuleType {
    Account,
    #[serde(rename = "-account")]
    OptionalAccount,
    Auth,
    #[serde(rename = "-auth")]
    OptionalAuth,
    Password,
    #[serde(rename = "-password")]
    OptionalPassword,
    Session,
    #[serde(rename = "-session")]
    OptionalSession,
}

impl RuleType {
    const ALL: [(&str, Self); 8] = [
        ("account", Self::Account),
        ("-account", Self::OptionalAccount),
        ("auth", Self::Auth),
        ("-auth", Self::OptionalAuth),
        ("password", Self::Password),
        ("-password", Self::OptionalPassword),
        ("session", Self::Session),
        ("-session", Self::OptionalSession),
    ];

    fn name(self) -> &'static str {
        Self::ALL.iter().find(|(_, known)| *known == self).map_or("", |(name, _)| name)
    }

    fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().find(|(known, _)| *known == name).map(|(_, found)| *found)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum State {
    /// Gives the rules the new values.
    #[default]
    Updated,
    /// Inserts the new rule before them.
    Before,
    /// Inserts the new rule after them.
    After,
    /// Adds arguments that they lack, and changes the values of others.
    ArgsPresent,
    /// Removes arguments.
    ArgsAbsent,
    /// Removes the rules.
    Absent,
}

impl Module for Pamd {
    const DECLARATION: Declaration =
        Declaration::new("pamd", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let new = self.new_rule()?;
        let file = self.path.join(&self.name.0);
        let text = fs::read_to_string(&file).map_err(|error| {
            let (file, text) = (file.display(), error.to_string());
            let errno = error.raw_os_error().unwrap_or_default();
            let text = text.trim_end_matches(&format!(" (os error {errno})"));
            Failure::new(format!(
                "Unable to open/read PAM module file {file} with error [Errno {errno}] {text}: '{file}'."
            ))
        })?;
        let mut lines = text.lines().map(Line::parse).collect::<Result<Vec<_>, _>>()?;
        let changes = self.change(&mut lines, new)?;
        lines.iter().try_for_each(Line::validate)?;
        let mut backup = String::new();
        let after = marked(&lines);
        if changes > 0 && !context.check {
            if self.backup.0 {
                backup = files::back_up(&file)?.display().to_string();
            }
            let target = fs::canonicalize(&file).unwrap_or_else(|_| file.clone());
            files::write(&target, &mut after.as_bytes(), None, context.unsafe_writes)?;
        }
        Ok(Outcome::changed(changes > 0)
            .with("change_count", changes)
            .with("backupdest", backup)
            .with_shown_diff(context, || Diff::of(file.display().to_string(), text, after)))
    }
}

impl Pamd {
    /// Returns the rule to insert.
    fn new_rule(&self) -> Result<Option<Rule>, Failure> {
        let state = match self.state {
            State::Before => "before",
            State::After => "after",
            _ => return Ok(None),
        };
        match (self.new_type, &self.new_control, &self.new_module_path) {
            (Some(rule_type), Some(control), Some(module)) => Ok(Some(Rule {
                rule_type,
                control: normalized(&control.0),
                module: module.0.clone(),
                arguments: self.arguments(),
            })),
            (rule_type, control, module) => {
                let missing = [
                    ("new_control", control.is_none()),
                    ("new_type", rule_type.is_none()),
                    ("new_module_path", module.is_none()),
                ];
                let missing = missing.iter().filter(|(_, is_missing)| *is_missing);
                let missing: Vec<_> = missing.map(|(name, _)| *name).collect();
                Err(Failure::new(format!(
                    "state is {state} but all of the following are missing: {}",
                    missing.join(", ")
                )))
            }
        }
    }

    fn arguments(&self) -> Vec<String> {
        let given = self.module_arguments.iter().flat_map(|list| &list.0);
        given.flat_map(|text| arguments(text)).collect()
    }

    fn selects(&self, line: &Line) -> bool {
        line.is(self.rule_type, &self.control.0, &self.module_path.0)
    }

    /// Changes the lines, and returns the number of changed, new or removed rules.
    fn change(&self, lines: &mut Vec<Line>, new: Option<Rule>) -> Result<usize, Failure> {
        let given = self.arguments();
        let is_without = self.module_arguments.is_none();
        match self.state {
            State::ArgsPresent | State::ArgsAbsent if is_without => {
                return Err(Failure::new("missing required arguments: module_arguments"));
            }
            State::ArgsPresent if given.iter().any(|argument| argument.starts_with('[')) => {
                return Err(Failure::new(
                    "Unable to process bracketed '[' complex arguments with 'args_present'. Please use 'updated'.",
                ));
            }
            State::Absent => {
                let before = lines.len();
                lines.retain(|line| !self.selects(line));
                return Ok(before - lines.len());
            }
            State::Before | State::After => {
                return Ok(new.map_or(0, |new| self.insert(lines, &new)));
            }
            _ => {}
        }
        let mut changes = 0;
        for line in lines.iter_mut().filter(|line| self.selects(line)) {
            let Line::Rule(rule) = line else { continue };
            let before = rule.clone();
            match self.state {
                State::ArgsAbsent => rule.arguments.retain(|argument| !given.contains(argument)),
                State::ArgsPresent => given.iter().for_each(|argument| rule.set(argument)),
                _ => {
                    rule.rule_type = self.new_type.unwrap_or(rule.rule_type);
                    if let Some(Text(control)) = &self.new_control {
                        rule.control = normalized(control);
                    }
                    if let Some(Text(module)) = &self.new_module_path {
                        rule.module.clone_from(module);
                    }
                    if !is_without {
                        rule.arguments.clone_from(&given);
                    }
                }
            }
            changes += usize::from(*rule != before);
        }
        Ok(changes)
    }

    /// Inserts a rule next to each selected one, unless it is there.
    fn insert(&self, lines: &mut Vec<Line>, new: &Rule) -> usize {
        let selected = |line: &Line| self.selects(line);
        let mut places: Vec<_> =
            lines.iter().enumerate().filter(|(_, line)| selected(line)).map(|(at, _)| at).collect();
        places.retain(|at| {
            let (before, after) = lines.split_at(*at);
            let neighbor = match self.state {
                State::Before => before.iter().rev().find(|line| !line.is_comment()),
                _ => after.iter().skip(1).find(|line| !line.is_comment()),
            };
            !neighbor.is_some_and(|line| line.is(new.rule_type, &new.control, &new.module))
        });
        for at in places.iter().rev() {
            let at = if self.state == State::Before { *at } else { at + 1 };
            lines.insert(at, Line::Rule(new.clone()));
        }
        places.len()
    }
}

#[derive(Clone, Debug, PartialEq)]
struct Rule {
    rule_type: RuleType,
    control: String,
    module: String,
    arguments: Vec<String>,
}

impl Rule {
    /// Adds an argument, or replaces the value that it has.
    fn set(&mut self, argument: &str) {
        let name = |text: &str| text.split_once('=').map(|(name, _)| name.to_owned());
        let same = |old: &&mut String| match name(argument) {
            Some(own) => name(old).as_deref() == Some(&*own),
            None => old.as_str() == argument,
        };
        match self.arguments.iter_mut().find(same) {
            Some(old) => argument.clone_into(old),
            None => self.arguments.push(argument.to_owned()),
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { rule_type, control, module, arguments } = self;
        write!(f, "{: <11}{control} {module}", rule_type.name())?;
        arguments.iter().try_for_each(|argument| write!(f, " {argument}"))
    }
}

enum Line {
    Rule(Rule),
    /// A comment, an empty line, or the name of a file to include.
    Other(String),
}

impl Line {
    fn parse(line: &str) -> Result<Self, Failure> {
        let text = line.trim();
        if text.is_empty() || text.starts_with('#') || text.starts_with("@include") {
            return Ok(Self::Other(line.to_owned()));
        }
        let wrong = || Failure::new(format!("Rule is not valid {line}"));
        let (rule_type, rest) = text.split_once(char::is_whitespace).ok_or_else(wrong)?;
        let rule_type = RuleType::named(rule_type).ok_or_else(wrong)?;
        let rest = rest.trim_start();
        let end = match rest.starts_with('[') {
            true => rest.find(']').map(|end| end + 1),
            false => rest.find(char::is_whitespace),
        };
        let (control, rest) = rest.split_at(end.ok_or_else(wrong)?);
        let rest = rest.trim_start();
        let (module, rest) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
        let (control, module) = (normalized(control), module.to_owned());
        Ok(Self::Rule(Rule { rule_type, control, module, arguments: arguments(rest) }))
    }

    fn is(&self, rule_type: RuleType, control: &str, module: &str) -> bool {
        let Self::Rule(rule) = self else { return false };
        rule.rule_type == rule_type && rule.control == control && rule.module == module
    }

    fn is_comment(&self) -> bool {
        matches!(self, Self::Other(text) if !text.trim_start().starts_with("@include"))
    }

    /// Refuses what Ansible refuses, which includes indented comments.
    fn validate(&self) -> Result<(), Failure> {
        let rule = match self {
            Self::Other(text)
                if text.trim().is_empty()
                    || text.starts_with('#')
                    || text.starts_with("@include") =>
            {
                return Ok(());
            }
            Self::Other(text) => return Err(Failure::new(format!("Rule is not valid {text}"))),
            Self::Rule(rule) => rule,
        };
        let wrong = |what: &str, text: &str| {
            Failure::new(format!("Rule {what}, {text}, is not valid in rule {rule}"))
        };
        let Some(list) = rule.control.strip_prefix('[').and_then(|text| text.strip_suffix(']'))
        else {
            return match CONTROLS.contains(&rule.control.as_str()) {
                true => Ok(()),
                false => Err(wrong("control", &rule.control)),
            };
        };
        for part in list.split(' ') {
            let (result, action) = part.split_once('=').unwrap_or((part, ""));
            if !RESULTS.split(' ').any(|known| known == result) {
                return Err(wrong("control value", result));
            }
            if !ACTIONS.contains(&action) && action.parse::<u32>().is_err() {
                return Err(wrong("control action", action));
            }
        }
        Ok(())
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rule(rule) => rule.fmt(f),
            Self::Other(text) => f.write_str(text),
        }
    }
}

fn normalized(control: &str) -> String {
    match control.starts_with('[') {
        true => control.replace(" = ", "="),
        false => control.to_owned(),
    }
}

/// Splits the arguments of a PAM module. Those in brackets contain spaces.
fn arguments(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let end = match rest.rfind(']').filter(|_| rest.starts_with('[')) {
            Some(end) => end + 1,
            None => rest.find(char::is_whitespace).unwrap_or(rest.len()),
        };
        let (argument, more) = rest.split_at(end);
        found.push(argument.to_owned());
        rest = more.trim_start();
    }
    found
}

/// Returns the text of the file, with Ansible's comment.
fn marked(lines: &[Line]) -> String {
    let mut lines: Vec<_> = lines.iter().map(Line::to_string).collect();
    let now = jiff::ZonedDateTime::now().strftime("%Y-%m-%dT%H:%M:%S.%6f");
    let mark = format!("{MARK} - {now}");
    match lines.get_mut(1) {
        Some(line) if line.starts_with(MARK) => *line = mark,
        Some(_) => lines.insert(1, mark),
        None => drop(lines.splice(0..0, [String::new(), mark])),
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::module_utils::Reply;

    const SERVICE: &str = "# a service\nauth\trequired pam_env.so\n# users\n\
        auth [success=1 default=ignore]  pam_unix.so nullok try_first_pass=yes\n@include common\n";

    /// Runs the module on a service; returns its lines without Ansible's comment.
    fn run(mut arguments: Json) -> (Reply, String) {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("login");
        fs::write(&file, SERVICE).expect("write a file");
        let defaults = json!({"name": "login", "path": directory.path(), "type": "auth",
            "control": "[success=1 default=ignore]", "module_path": "pam_unix.so"});
        for (name, value) in defaults.as_object().expect("a mapping") {
            if arguments.get(name).is_none() {
                arguments[name] = value.clone();
            }
        }
        let module: Pamd = serde_json::from_value(arguments).expect("arguments");
        let reply = module.run(&Context::default());
        let text = fs::read_to_string(file).expect("read the file");
        let lines = text.lines().filter(|line| !line.starts_with(MARK));
        (reply, lines.collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn rules_are_updated_and_removed() {
        let rule = |arguments: Json| {
            let (reply, text) = run(arguments);
            assert_eq!(reply.expect("a result").result["change_count"], 1);
            text.lines().nth(3).map(str::to_owned)
        };
        let start = "auth       [success=1 default=ignore] pam_unix.so";
        for (arguments, expected) in [
            (json!({"module_arguments": ""}), start.to_owned()),
            (json!({"module_arguments": "a b=[1 2]"}), format!("{start} a b=[1 2]")),
            (
                json!({"state": "args_present", "module_arguments": "try_first_pass=no,debug"}),
                format!("{start} nullok try_first_pass=no debug"),
            ),
            (
                json!({"state": "args_absent", "module_arguments": ["nullok"]}),
                format!("{start} try_first_pass=yes"),
            ),
            (
                json!({"new_type": "-auth", "new_control": "required"}),
                "-auth      required pam_unix.so nullok try_first_pass=yes".to_owned(),
            ),
            (json!({"state": "absent"}), "@include common".to_owned()),
        ] {
            assert_eq!(rule(arguments), Some(expected));
        }
    }

    #[test]
    fn rules_are_inserted_once() {
        let new = |state: &str, module: &str| {
            run(json!({"state": state, "new_type": "auth", "new_control": "required",
                "new_module_path": module}))
        };
        let line = "auth       required pam_new.so";
        assert_eq!(new("before", "pam_new.so").1.lines().nth(3), Some(line));
        assert_eq!(new("after", "pam_new.so").1.lines().nth(4), Some(line));
        let (same, text) = new("before", "pam_env.so");
        assert!(!same.expect("a result").changed && format!("{text}\n") == SERVICE);
    }

    #[test]
    fn wrong_rules_are_refused() {
        let refused = |arguments: Json| {
            let (reply, text) = run(arguments);
            assert_eq!(format!("{text}\n"), SERVICE);
            reply.expect_err("must fail").msg
        };
        let control = refused(json!({"new_control": "needed"}));
        assert!(
            control.starts_with("Rule control, needed, is not valid in rule auth "),
            "{control}"
        );
        let action = refused(json!({"new_control": "[success=go]"}));
        assert!(action.starts_with("Rule control action, go, is not valid"), "{action}");
        let incomplete = refused(json!({"state": "before", "new_type": "auth"}));
        assert!(incomplete.ends_with("missing: new_control, new_module_path"), "{incomplete}");
    }
}
