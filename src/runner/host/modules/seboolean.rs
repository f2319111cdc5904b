//! `seboolean`: booleans of the SELinux policy.

use std::fs;
use std::path::Path;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::selinux;
use crate::module_utils::args::{Flag, Text};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Sets a boolean of the SELinux policy. Uses `getsebool` and `setsebool`. Without `semanage`, the first `persistent`
/// setting of a boolean is a change even if it is the policy's default.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Seboolean {
    /// Name of the boolean.
    name: Text,
    /// Desired value.
    state: Flag,
    /// Also sets the value for the next boots.
    #[serde(default)]
    persistent: Flag,
    /// Does not fail if SELinux is disabled.
    #[serde(default)]
    ignore_selinux_state: Flag,
}

/// Directories with the stores of policies.
const STORES: [&str; 2] = ["/var/lib/selinux", selinux::DIRECTORY];

impl Module for Seboolean {
    const DECLARATION: Declaration =
        Declaration::new("seboolean", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.name.0;
        let enabled = commands::must(context, "getenforce", [""; 0])?.trim() != "Disabled";
        if !enabled && !self.ignore_selinux_state.0 {
            return Err(Failure::new("SELinux is disabled on this host."));
        }
        let wanted = self.state.0;
        let current = match (self.persistent.0, enabled) {
            (true, _) => self.persistent_value(context)?,
            (false, true) => Some(self.active(context)?),
            (false, false) => Some(wanted),
        };
        let changed = current != Some(wanted);
        if changed && !context.check {
            let persistent = self.persistent.0.then_some("-P");
            let words =
                persistent.into_iter().chain([name.as_str(), if wanted { "1" } else { "0" }]);
            commands::must(context, "setsebool", words)?;
        }
        Ok(Outcome::changed(changed)
            .with("name", name.clone())
            .with("persistent", self.persistent.0)
            .with("state", wanted)
            .with_shown_diff(context, || {
                Diff::of(name, json!({"state": current}), json!({"state": wanted}))
            }))
    }
}

impl Seboolean {
    /// Returns the value after a reboot; None if it is the policy's default and `semanage` is missing. The active value
    /// does not tell it, because it may have been set without `persistent`.
    fn persistent_value(&self, context: &Context) -> Result<Option<bool>, Failure> {
        let policy = selinux::policy()?;
        let renamed = Path::new(selinux::DIRECTORY).join(&policy).join("booleans.subs_dist");
        let name = value_in(&renamed, &self.name.0, ' ').unwrap_or_else(|| self.name.0.clone());
        let stores =
            STORES.map(|store| Path::new(store).join(&policy).join("active/booleans.local"));
        if let Some(value) = stores.iter().find_map(|file| value_in(file, &name, '=')) {
            return Ok(Some(value == "1"));
        }
        if commands::find(context, "semanage").is_none() {
            return Ok(None);
        }
        let listed = commands::must(context, "semanage", ["boolean", "--list"])?;
        let missing =
            || Failure::new(format!("SELinux boolean {name} is not defined in persistent policy"));
        default_in(&listed, &name).ok_or_else(missing).map(Some)
    }

    fn active(&self, context: &Context) -> Result<bool, Failure> {
        let name = &self.name.0;
        let output = commands::run(context, "getsebool", [name])?;
        match output.stdout.trim().rsplit_once("--> ") {
            Some((_, value)) if output.success() => Ok(value == "on"),
            _ => {
                let msg = format!("Failed to determine current state for boolean {name}");
                Err(Failure::new(msg))
            }
        }
    }
}

/// Returns what follows a name in a line of a file.
fn value_in(file: &Path, name: &str, separator: char) -> Option<String> {
    let text = fs::read_to_string(file).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(separator))?;
    Some(value.trim().to_owned())
}

/// Returns the second value in the line `name   (on   ,  off)  description`.
fn default_in(listed: &str, name: &str) -> Option<bool> {
    let line = listed.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?;
    Some(line.split_once(',')?.1.split_once(')')?.0.trim() == "on")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::module_utils::testing::FakeHost;

    fn set(host: &FakeHost, state: bool, persistent: bool) -> bool {
        let arguments = json!({"name": "kup_play_test", "state": state, "persistent": persistent});
        let module: Seboolean = serde_json::from_value(arguments).expect("arguments");
        module.run(&host.context).expect("run").changed
    }

    #[test]
    fn active_boolean_is_made_persistent() {
        let host = FakeHost::new()
            .program("getenforce", "echo Enforcing")
            .program("getsebool", "echo \"$1 --> on\"")
            .program("semanage", "echo 'kup_play_test   (on   ,  off)  Allow (all), or not'")
            .program("setsebool", "");
        assert!(!set(&host, true, false) && !set(&host, false, true));
        assert!(set(&host, true, true));
        let mut log = host.log();
        log.retain(|line| line.starts_with("setsebool"));
        assert_eq!(log, ["setsebool -P kup_play_test 1"]);
    }

    #[test]
    fn value_is_found_by_its_whole_name() {
        let directory = tempfile::tempdir().expect("create temporary directory");
        let file = directory.path().join("booleans.local");
        fs::write(&file, "# local\nab=1\na=0\n").expect("write file");
        assert_eq!(value_in(&file, "a", '=').as_deref(), Some("0"));
        assert_eq!(value_in(&file, "b", '='), None);
    }
}
