//! `systemd` and `service`: starts, stops and enables services.

use std::collections::BTreeMap;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::{Flag, Number, Text};
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Quirks, Repeat,
};

/// Manages systemd units. Unlike in Ansible, `enabled: false` for a static unit is not a change, and `sleep` of
/// `service` applies.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Systemd {
    /// Name of the unit; the suffix `.service` may be omitted.
    #[serde(alias = "service", alias = "unit")]
    name: Option<String>,
    /// Desired state: `started` and `stopped` only act if necessary, while `restarted` and
    /// `reloaded` always do.
    state: Option<State>,
    /// Start the unit at boot.
    enabled: Option<Flag>,
    /// Mask the unit, so that it cannot be started.
    masked: Option<Flag>,
    /// Reload the unit files first (`systemctl daemon-reload`). Default: `false`.
    #[serde(default, alias = "daemon-reload")]
    daemon_reload: Flag,
    /// Restart systemd itself first (`systemctl daemon-reexec`). Default: `false`.
    #[serde(default, alias = "daemon-reexec")]
    daemon_reexec: Flag,
    /// Replace existing symbolic links when enabling or disabling the unit. Default: `false`.
    #[serde(default)]
    force: Flag,
    /// Do not wait until the operation has finished. Default: `false`.
    #[serde(default)]
    no_block: Flag,
    /// Instance of systemd to manage: `system`, `user` or `global`. Default: `system`.
    scope: Option<Scope>,
    /// Seconds to wait between stopping and starting a unit that is restarted.
    sleep: Option<Number>,
    // Arguments of `service` that are accepted for compatibility and not needed with systemd.
    #[serde(default, rename = "use")]
    _use: Option<Text>,
    #[serde(default, rename = "pattern")]
    _pattern: Option<Text>,
    #[serde(default, rename = "arguments", alias = "args")]
    _arguments: Option<Text>,
    #[serde(default, rename = "runlevel")]
    _runlevel: Option<Text>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Started,
    Stopped,
    Restarted,
    Reloaded,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Scope {
    System,
    User,
    Global,
}

impl Module for Systemd {
    const DECLARATION: Declaration =
        Declaration::new("systemd", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Kubernetes);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if !context.check {
            for (wanted, verb) in
                [(self.daemon_reload.0, "daemon-reload"), (self.daemon_reexec.0, "daemon-reexec")]
            {
                if wanted {
                    self.must(context, &[verb], &format!("failure during {verb}"))?;
                }
            }
        }
        let Some(name) = &self.name else {
            if self.state.is_some() || self.enabled.is_some() || self.masked.is_some() {
                return Err(Failure::new("'name' is required with state, enabled and masked"));
            }
            return Ok(Outcome::default().with("name", json!(null)).with("status", json!({})));
        };
        if name.is_empty() {
            return Ok(Outcome::default().with("name", "").with("status", json!({})));
        }
        let shown = self.show(context, name)?;
        let offline = shown.is_none();
        let status = shown.unwrap_or_default();
        let mut outcome = Outcome::default().with("name", name.clone());
        let mut changed = self.mask(context, name)?;
        let known = match status.get("LoadState") {
            Some(state) => state != "not-found",
            None => offline && self.has_file(context, name)?,
        };
        if !known && (self.enabled.is_some() || self.state.is_some()) {
            return Err(Failure::new(format!("Could not find the requested service {name}: host")));
        }
        if let Some(enabled) = self.enabled {
            changed |= self.enable(context, name, enabled.0)?;
            outcome = outcome.with("enabled", enabled.0);
        }
        if let Some(state) = self.state.filter(|_| offline) {
            let warning = "Target is a chroot or systemd is offline. This can lead to false \
                           positives or prevent the init system tools from working.";
            let word = format!("{state:?}").to_lowercase();
            outcome = outcome.with("state", word).with("warnings", json!([warning]));
        } else if let Some(state) = self.state {
            changed |= self.set_state(context, name, state, &status)?;
            let word = if state == State::Stopped { "stopped" } else { "started" };
            outcome = outcome.with("state", word);
        }
        outcome.changed = changed;
        Ok(outcome.with("status", json!(status)))
    }
}

impl Systemd {
    fn systemctl(&self, context: &Context, words: &[&str]) -> Result<Output, Failure> {
        let scope = match self.scope {
            Some(Scope::User) => &["--user"][..],
            Some(Scope::Global) => &["--global"],
            _ => &[],
        };
        Process::new("systemctl").args(scope).args(words).in_context(context).run()
    }

    fn must(&self, context: &Context, words: &[&str], what: &str) -> Result<Output, Failure> {
        let output = self.systemctl(context, words)?;
        if output.success() {
            return Ok(output);
        }
        let text = if output.stderr.is_empty() { &output.stdout } else { &output.stderr };
        Err(Failure::new(format!("{what}: {}", text.trim()))
            .with("rc", output.rc)
            .with("stdout", output.stdout.clone())
            .with("stderr", output.stderr.clone()))
    }

    /// Returns the unit's properties, or `None` if systemd is not running, as in a chroot.
    fn show(
        &self,
        context: &Context,
        name: &str,
    ) -> Result<Option<BTreeMap<String, String>>, Failure> {
        let output = self.must(context, &["show", name], "systemctl show failed")?;
        let ignored =
            |text: &str| text.contains("ignoring request") || text.contains("ignoring command");
        if ignored(&output.stdout) || ignored(&output.stderr) {
            return Ok(None);
        }
        Ok(Some(properties(&output.stdout)))
    }

    /// Returns whether there is a unit file, which works even if systemd is not running.
    fn has_file(&self, context: &Context, name: &str) -> Result<bool, Failure> {
        let output = self.systemctl(context, &["list-unit-files", &format!("{name}*")])?;
        Ok(output.stdout.contains(name))
    }

    fn mask(&self, context: &Context, name: &str) -> Result<bool, Failure> {
        let Some(Flag(masked)) = self.masked else {
            return Ok(false);
        };
        let is = self.systemctl(context, &["is-enabled", name])?.stdout.trim() == "masked";
        if is == masked {
            return Ok(false);
        }
        if !context.check {
            let verb = if masked { "mask" } else { "unmask" };
            let what = format!("Failed to {verb} the service ({name})");
            self.must(context, &[verb, name], &what)?;
        }
        Ok(true)
    }

    fn enable(&self, context: &Context, name: &str, enabled: bool) -> Result<bool, Failure> {
        let output = self.systemctl(context, &["is-enabled", "-l", name])?;
        let text = output.stdout.trim();
        // Enabled only until the next boot or through another unit, so `enable` still has an
        // effect.
        let partly = matches!(text, "enabled-runtime" | "indirect" | "alias");
        let is = output.success() && !partly;
        // A static unit cannot be enabled or disabled.
        if is == enabled || (text == "static" && !enabled) {
            return Ok(false);
        }
        if !context.check {
            let verb = if enabled { "enable" } else { "disable" };
            let mut words = vec![verb];
            if self.force.0 {
                words.push("--force");
            }
            words.push(name);
            self.must(context, &words, &format!("Unable to {verb} service {name}"))?;
        }
        Ok(true)
    }

    fn set_state(
        &self,
        context: &Context,
        name: &str,
        state: State,
        status: &BTreeMap<String, String>,
    ) -> Result<bool, Failure> {
        let active = status
            .get("ActiveState")
            .is_some_and(|state| matches!(state.as_str(), "active" | "activating" | "reloading"));
        let is_ending = status.get("ActiveState").is_some_and(|state| state == "deactivating");
        let verb = match (state, active) {
            (State::Started | State::Reloaded | State::Restarted, false) => "start",
            (State::Stopped, true) => "stop",
            // `stop` waits until the unit has stopped.
            (State::Stopped, false) if is_ending => "stop",
            (State::Restarted, true) => "restart",
            (State::Reloaded, true) => "reload",
            (State::Started, true) | (State::Stopped, false) => return Ok(false),
        };
        if context.check {
            return Ok(true);
        }
        match self.sleep {
            Some(Number(seconds)) if verb == "restart" => {
                self.change(context, "stop", name)?;
                std::thread::sleep(Duration::from_secs(u64::try_from(seconds).unwrap_or(0)));
                self.change(context, "start", name)?;
            }
            _ => self.change(context, verb, name)?,
        }
        Ok(true)
    }

    fn change(&self, context: &Context, verb: &str, name: &str) -> Result<(), Failure> {
        let flags = [(self.no_block.0, "--no-block"), (self.force.0, "--force")];
        let flags = flags.into_iter().filter_map(|(wanted, flag)| wanted.then_some(flag));
        let words: Vec<_> = flags.chain([verb, name]).collect();
        self.must(context, &words, &format!("Unable to {verb} service {name}")).map(drop)
    }
}

/// `service`: an alias of `systemd` on hosts with systemd.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(transparent)]
pub(super) struct Service(Systemd);

impl Module for Service {
    const DECLARATION: Declaration =
        Declaration::new("service", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Kubernetes)
            .with_quirks(Quirks {
                takes_defaults_of: &[Systemd::DECLARATION.name, SystemdService::DECLARATION.name],
                ..Quirks::NONE
            });

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.0.run(context)
    }
}

/// `systemd_service`: the new name of `systemd`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(transparent)]
pub(super) struct SystemdService(Systemd);

impl Module for SystemdService {
    const DECLARATION: Declaration =
        Declaration::new("systemd_service", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Kubernetes);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.0.run(context)
    }
}

/// Parses the output of `systemctl show`. A command in braces can have several lines.
fn properties(text: &str) -> BTreeMap<String, String> {
    let (mut lines, mut found) = (text.lines(), BTreeMap::new());
    while let Some(line) = lines.next() {
        let Some((key, value)) = line.split_once('=') else { continue };
        let mut value = value.trim_start().to_owned();
        while key.starts_with("Exec") && value.starts_with('{') && !value.trim_end().ends_with('}')
        {
            let Some(next) = lines.next() else { break };
            value = format!("{value}\n{next}");
        }
        found.insert(key.to_owned(), value.trim_end().to_owned());
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_of_a_unit_can_have_several_lines() {
        let found =
            properties("Description={a\nExecStart={ argv[]=sh -c x\nA=b ; }\nId=a.service\n");
        assert_eq!(found.keys().collect::<Vec<_>>(), ["Description", "ExecStart", "Id"]);
        assert_eq!(found["ExecStart"], "{ argv[]=sh -c x\nA=b ; }");
    }
}
