//! `sysctl`: kernel parameters, now and after a reboot.

use std::fs;
use std::path::Path;

use regex::Regex;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::boolean;
use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands, files,
};

/// Sets a kernel parameter in a sysctl file, and applies it. Linux only.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Sysctl {
    /// Name of the parameter, such as `net.ipv4.ip_forward`.
    #[serde(alias = "key")]
    name: Text,
    /// Value of the parameter. Required for state `present`.
    #[serde(alias = "val")]
    value: Option<Text>,
    /// Desired state: `present` sets the parameter in the file, `absent` removes it. Default:
    /// `present`.
    #[serde(default)]
    state: State,
    /// Apply the file with `sysctl -p` if it has changed. Default: `true`.
    #[serde(default = "Flag::yes")]
    reload: Flag,
    /// Also set the parameter directly with `sysctl -w`. Default: `false`.
    #[serde(default)]
    sysctl_set: Flag,
    /// Ignore unknown parameters. Default: `false`.
    #[serde(default)]
    ignoreerrors: Flag,
    /// Path of the sysctl file. Default: `/etc/sysctl.conf`.
    #[serde(default = "file")]
    sysctl_file: HostPath,
}

fn file() -> HostPath {
    HostPath("/etc/sysctl.conf".into())
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

impl Module for Sysctl {
    const DECLARATION: Declaration =
        Declaration::new("sysctl", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let present = self.state == State::Present;
        let refuse = |msg: &str| Err(Failure::new(msg));
        if present && self.value.is_none() {
            return refuse("state is present but all of the following are missing: value");
        }
        let name = self.name.0.trim();
        if name.is_empty() {
            return refuse("name cannot be blank");
        }
        if present && self.value.as_ref().is_some_and(|value| value.0.is_empty()) {
            return refuse("value cannot be blank");
        }
        let value = self.value();
        commands::program(context, "sysctl")?;
        let now = self.current(name, context)?;
        let text = files::read_text_or_empty(&self.sysctl_file)?;
        let in_file = setting(&text, name);
        let write = match (&in_file, present) {
            (None, present) => present,
            (Some(_), false) => true,
            (Some(old), true) => *old != value,
        };
        let as_wanted = now.as_ref().is_some_and(|now| is_same_value(now, &value));
        let mut changed = write || in_file.is_some() && self.reload.0 && present && !as_wanted;
        let set = self.sysctl_set.0 && present && !as_wanted;
        changed |= set;
        if context.check {
            return Ok(Outcome::changed(changed));
        }
        if set && now.is_some() {
            self.set(name, &value, context)?;
        }
        if write {
            let path = fs::canonicalize(&self.sysctl_file);
            let path = path.unwrap_or_else(|_| self.sysctl_file.0.clone());
            let new = self.with_setting(&text, name, &value);
            files::write(&path, &mut new.as_bytes(), None, false)?;
        }
        if changed && self.reload.0 {
            self.read_file(&self.sysctl_file, context)?;
        }
        Ok(Outcome::changed(changed))
    }
}

impl Sysctl {
    /// Returns the value, with booleans converted to 1 and 0.
    fn value(&self) -> String {
        let value = self.value.as_ref().map(|value| value.0.trim()).unwrap_or_default();
        match boolean::parse(value) {
            Some(true) => "1".to_owned(),
            Some(false) => "0".to_owned(),
            None => value.to_owned(),
        }
    }

    fn current(&self, name: &str, context: &Context) -> Result<Option<String>, Failure> {
        let output = commands::command(context, "sysctl")?.args(["-e", "-n", name]).run()?;
        Ok(output.success().then_some(output.stdout))
    }

    fn set(&self, name: &str, value: &str, context: &Context) -> Result<(), Failure> {
        let mut command = commands::command(context, "sysctl")?;
        if self.ignoreerrors.0 {
            command = command.arg("-e");
        }
        let output = command.arg("-w").arg(format!("{name}={value}")).run()?;
        if output.success() && !is_rejected(&output.stderr) {
            return Ok(());
        }
        Err(Failure::new(format!("setting {name} failed: {}{}", output.stdout, output.stderr)))
    }

    fn read_file(&self, path: &Path, context: &Context) -> Result<(), Failure> {
        let mut command = commands::command(context, "sysctl")?;
        if self.ignoreerrors.0 {
            command = command.arg("-e");
        }
        let output = command.arg("-p").arg(path).run()?;
        if output.success() && !is_rejected(&output.stderr) {
            return Ok(());
        }
        Err(Failure::new(format!("Failed to reload sysctl: {}{}", output.stdout, output.stderr)))
    }

    /// Returns the text with the parameter set once or removed, and without duplicates of other
    /// parameters.
    fn with_setting(&self, text: &str, name: &str, value: &str) -> String {
        let present = self.state == State::Present;
        let mut seen: Vec<&str> = Vec::new();
        let mut new = String::new();
        for line in text.lines().map(str::trim) {
            let Some((key, old)) = assignment(line) else {
                new += &format!("{line}\n");
                continue;
            };
            if seen.contains(&key) {
                continue;
            }
            seen.push(key);
            match (key == name, present) {
                (true, true) => new += &format!("{key}={value}\n"),
                (true, false) => {}
                (false, _) => new += &format!("{key}={old}\n"),
            }
        }
        if present && !seen.contains(&name) {
            new += &format!("{name}={value}\n");
        }
        new
    }
}

fn assignment(line: &str) -> Option<(&str, &str)> {
    let (key, value) = line.split_once('=').filter(|_| !line.starts_with(['#', ';']))?;
    Some((key.trim(), value.trim()))
}

/// Returns the last value of a parameter in the text.
fn setting(text: &str, name: &str) -> Option<String> {
    let mut all = text.lines().filter_map(|line| assignment(line.trim()));
    all.rfind(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
}

/// Compares two values, ignoring the amount of whitespace.
fn is_same_value(one: &str, other: &str) -> bool {
    one.split_whitespace().eq(other.split_whitespace())
}

/// Detects a failure that some versions of sysctl only report on stderr.
fn is_rejected(stderr: &str) -> bool {
    let text = r#"(?m)^sysctl: setting key "[^"]+": (Invalid argument|Read-only file system)$"#;
    Regex::new(text).is_ok_and(|pattern| pattern.is_match(stderr))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn setting_is_written_once() {
        let module: Sysctl =
            serde_json::from_value(json!({"name": "a.b", "value": "yes"})).expect("arguments");
        assert_eq!(module.value(), "1");
        let text = "# c\na.b = 0\nx.y=2\na.b=3\n";
        assert_eq!(setting(text, "a.b").as_deref(), Some("3"));
        assert_eq!(module.with_setting(text, "a.b", "1"), "# c\na.b=1\nx.y=2\n");
        assert_eq!(module.with_setting("", "a.b", "1"), "a.b=1\n");
        let module = Sysctl { state: State::Absent, ..module };
        assert_eq!(module.with_setting(text, "a.b", ""), "# c\nx.y=2\n");
    }

    #[test]
    fn check_mode_reports_a_change_of_the_value() {
        if Path::new("/proc/sys/kernel/ostype").exists()
            && commands::find(&Context::default(), "sysctl").is_some()
        {
            let dir = tempfile::tempdir().expect("create temporary directory");
            let file = dir.path().join("f");
            fs::write(&file, "kernel.ostype=Linux\n").expect("write file");
            let run = |value: &str| {
                let arguments =
                    json!({"name": "kernel.ostype", "value": value, "sysctl_file": file});
                let context = Context { check: true, ..Context::default() };
                let module: Sysctl = serde_json::from_value(arguments).expect("arguments");
                module.run(&context).expect("run in check mode").changed
            };
            assert!(!run("Linux") && run("Other"));
        }
    }
}
