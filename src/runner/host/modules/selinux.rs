//! `selinux`: state and policy of SELinux, now and after a reboot.

use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
    files,
};

pub(super) const DIRECTORY: &str = "/etc/selinux";

/// Sets the state and the policy of SELinux. Uses `getenforce` and `setenforce`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Selinux {
    /// State: `enforcing`, `permissive` or `disabled`. The last one needs a reboot.
    state: State,
    /// Name of the policy, such as `targeted`. Required unless `state` is `disabled`.
    policy: Option<Text>,
    /// Configuration file. Default: `/etc/selinux/config`.
    #[serde(default = "config", alias = "conf", alias = "file")]
    configfile: HostPath,
    /// Also sets or removes `selinux=0` in the kernel's command line, with `grubby`.
    #[serde(default)]
    update_kernel_param: Flag,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Enforcing,
    Permissive,
    Disabled,
}

impl State {
    fn name(self) -> &'static str {
        match self {
            Self::Enforcing => "enforcing",
            Self::Permissive => "permissive",
            Self::Disabled => "disabled",
        }
    }
}

fn config() -> HostPath {
    HostPath(Path::new(DIRECTORY).join("config"))
}

impl Module for Selinux {
    const DECLARATION: Declaration =
        Declaration::new("selinux", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let running = commands::must(context, "getenforce", [""; 0])?.trim().to_lowercase();
        if !self.configfile.is_file() {
            return Err(Failure::new(format!("Unable to find file {}", self.configfile.display()))
                .with("details", "Please install SELinux-policy package, if this package is not installed previously."));
        }
        let before = files::read_text_or_empty(&self.configfile)?;
        let (old_state, old_policy) = (value(&before, "SELINUX"), value(&before, "SELINUXTYPE"));
        let policy = match (&self.policy, self.state) {
            (Some(policy), _) if !policy.0.is_empty() => policy.0.clone(),
            (_, State::Disabled) => old_policy.clone(),
            _ => return Err(Failure::new("Policy is required if state is not 'disabled'")),
        };
        let mut messages = Vec::new();
        let mut warnings = Vec::new();
        let path = self.configfile.display();
        let mut after = before.clone();
        if policy != old_policy {
            if !Path::new(DIRECTORY).join(&policy).join("policy").exists() {
                return Err(Failure::new(format!(
                    "Policy {policy} does not exist in {DIRECTORY}/"
                )));
            }
            after = with_value(&after, "SELINUXTYPE", &policy);
            messages
                .push(format!("Running SELinux policy changed from '{old_policy}' to '{policy}'"));
            messages.push(format!(
                "SELinux policy configuration in '{path}' changed from '{old_policy}' to '{policy}'"
            ));
        }
        let kernel = self.update_kernel_param.0.then(|| kernel_state(context)).transpose()?;
        let state = self.state.name();
        let mut changed = !messages.is_empty();
        let mut reboot = false;
        if running != state {
            if running == "disabled" {
                warnings.push(format!("Reboot is required to set SELinux state to '{state}'"));
                reboot = true;
            } else if self.state == State::Disabled {
                reboot = true;
                if running == "enforcing" {
                    warnings.push(
                        "SELinux state temporarily changed from 'enforcing' to 'permissive'. State change will take \
                         effect next reboot."
                            .to_owned(),
                    );
                    self.enforce(false, context)?;
                    changed = true;
                } else {
                    warnings.push("SELinux state change will take effect next reboot".to_owned());
                }
            } else {
                self.enforce(self.state == State::Enforcing, context)?;
                messages.push(format!("SELinux state changed from '{running}' to '{state}'"));
            }
        }
        if old_state != state {
            after = with_value(&after, "SELINUX", state);
            messages.push(format!("Config SELinux state changed from '{old_state}' to '{state}'"));
        }
        if after != before && !context.check {
            files::write(&self.configfile, &mut after.as_bytes(), None, context.unsafe_writes)?;
        }
        if let Some(current) = kernel {
            messages.extend(self.set_kernel(current, context)?);
        }
        let mut outcome = Outcome::changed(changed || !messages.is_empty())
            .with("msg", messages.join(", "))
            .with("configfile", path.to_string())
            .with("policy", policy)
            .with("state", state)
            .with("reboot_required", reboot)
            .with_shown_diff(context, || Diff::of(path.to_string(), before, after));
        if !warnings.is_empty() {
            outcome = outcome.with("warnings", warnings);
        }
        Ok(outcome)
    }
}

impl Selinux {
    fn enforce(&self, enforcing: bool, context: &Context) -> Result<(), Failure> {
        if context.check {
            return Ok(());
        }
        let value = if enforcing { "1" } else { "0" };
        commands::must(context, "setenforce", [value]).map(drop)
    }

    /// Sets the kernel's command line, and returns the message about a change.
    fn set_kernel(&self, current: &str, context: &Context) -> Result<Option<String>, Failure> {
        let enable = self.state != State::Disabled;
        let wanted = if enable { "enabled" } else { "disabled" };
        if current == wanted {
            return Ok(None);
        }
        if !context.check {
            let option = if enable { "--remove-args" } else { "--args" };
            commands::must(context, "grubby", ["--update-kernel=ALL", option, "selinux=0"])?;
        }
        Ok(Some(format!("Kernel SELinux state changed from '{current}' to '{wanted}'")))
    }
}

/// Returns whether the command lines of the kernels enable SELinux.
fn kernel_state(context: &Context) -> Result<&'static str, Failure> {
    if commands::find(context, "grubby").is_none() {
        return Err(Failure::new("'grubby' command not found on host"));
    }
    let listed = commands::must(context, "grubby", ["--info=ALL"])?;
    let arguments = listed.lines().filter_map(|line| line.strip_prefix("args=\""));
    let disabled: Vec<bool> = arguments
        .map(|line| line.trim_end_matches('"').split(' ').any(|word| word == "selinux=0"))
        .collect();
    Ok(match (disabled.contains(&true), disabled.contains(&false)) {
        (true, false) => "disabled",
        (false, true) => "enabled",
        _ => "<inconsistent>",
    })
}

/// Returns the name of the policy that the host loads.
pub(super) fn policy() -> Result<String, Failure> {
    let name = value(&files::read_text_or_empty(&config())?, "SELINUXTYPE");
    Ok(if name.is_empty() { "targeted".to_owned() } else { name })
}

/// Returns a value of the configuration file.
fn value(text: &str, name: &str) -> String {
    let mut values = text.lines().filter_map(|line| line.strip_prefix(name)?.strip_prefix('='));
    values.next().unwrap_or_default().trim().to_owned()
}

fn with_value(text: &str, name: &str, value: &str) -> String {
    let start = format!("{name}=");
    let new = format!("{start}{value}");
    let lines = text.lines().map(|line| if line.starts_with(&start) { &new } else { line });
    let mut lines: Vec<&str> = lines.collect();
    if !lines.contains(&&*new) {
        lines.push(&new);
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::module_utils::testing::FakeHost;

    const CONFIG: &str = "# state\nSELINUX=enforcing\nSELINUXTYPE=targeted\n";

    /// Runs the module on a host in this state; returns the outcome and the configuration file.
    fn set(running: &str, arguments: Json, check: bool) -> (Outcome, String, Vec<String>) {
        let mut host = FakeHost::new()
            .program("getenforce", &format!("echo {running}"))
            .program("setenforce", "")
            .program("grubby", "echo 'args=\"ro quiet\"'");
        host.context.check = check;
        let file = host.path("config");
        std::fs::write(&file, CONFIG).expect("write file");
        let mut arguments = arguments;
        arguments["configfile"] = json!(file);
        let module: Selinux = serde_json::from_value(arguments).expect("arguments");
        let outcome = module.run(&host.context).expect("run");
        (outcome, std::fs::read_to_string(file).expect("read"), host.log())
    }

    #[test]
    fn permissive_state_is_set_now_and_for_the_next_boot() {
        let arguments = json!({"state": "permissive", "policy": "targeted"});
        let (outcome, config, log) = set("Enforcing", arguments.clone(), false);
        assert!(outcome.changed);
        assert_eq!(config, CONFIG.replace("enforcing", "permissive"));
        assert_eq!(log.last().map(String::as_str), Some("setenforce 0"));
        let (outcome, config, log) = set("Enforcing", arguments, true);
        assert!(outcome.changed && config == CONFIG && log.len() == 1, "{log:?}");
    }

    #[test]
    fn disabling_needs_a_reboot_and_a_kernel_argument() {
        let arguments = json!({"state": "disabled", "update_kernel_param": true});
        let (outcome, config, log) = set("Enforcing", arguments, false);
        assert_eq!(outcome.result["reboot_required"], true);
        assert_eq!(config, CONFIG.replace("enforcing", "disabled"));
        assert_eq!(
            log.last().map(String::as_str),
            Some("grubby --update-kernel=ALL --args selinux=0")
        );
    }

    #[test]
    fn nothing_changes_when_state_is_set() {
        let arguments = json!({"state": "enforcing", "policy": "targeted"});
        let (outcome, config, _) = set("Enforcing", arguments, false);
        assert!(!outcome.changed && config == CONFIG);
    }
}
