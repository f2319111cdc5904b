//! `group`: groups of the host, managed with groupadd, groupmod and groupdel.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, Number, Text};
use crate::module_utils::process::Output;
use crate::module_utils::users::{self, Database};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Creates, changes or removes a group.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Group {
    /// Name of the group.
    name: Text,
    /// Desired state: `present` creates or updates the group, `absent` removes it. Default:
    /// `present`.
    #[serde(default)]
    state: State,
    /// ID of the group. Default: the next free one.
    gid: Option<Number>,
    /// Create a system group, whose ID is taken from a separate range. Default: `false`.
    #[serde(default)]
    system: Flag,
    /// Change only the local files, with libuser's programs, on a host with central user
    /// management. Default: `false`.
    #[serde(default)]
    local: Flag,
    /// Allow an ID that another group has. Requires `gid`. Default: `false`.
    #[serde(default)]
    non_unique: Flag,
    /// Remove the group even if it is the primary group of a user. Default: `false`.
    #[serde(default)]
    force: Flag,
    /// Minimum ID of a new group, instead of `GID_MIN` in `/etc/login.defs`.
    gid_min: Option<Number>,
    /// Maximum ID of a new group, instead of `GID_MAX` in `/etc/login.defs`.
    gid_max: Option<Number>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

impl Module for Group {
    const DECLARATION: Declaration =
        Declaration::new("group", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.validate()?;
        let exists = self.exists();
        let done = match (self.state, exists) {
            (State::Absent, false) => None,
            (State::Absent, true) | (State::Present, false) if context.check => {
                return Ok(Outcome::changed(true));
            }
            (State::Absent, true) => Some(self.remove(context)?),
            (State::Present, false) => Some(self.add(context)?),
            (State::Present, true) => self.modify(context)?,
        };
        let mut outcome = Outcome::changed(done.is_some())
            .with("name", self.name.0.clone())
            .with("state", if self.state == State::Present { "present" } else { "absent" });
        for (key, text) in done.iter().flat_map(|d| [("stdout", &d.stdout), ("stderr", &d.stderr)])
        {
            if !text.is_empty() {
                outcome = outcome.with(key, text.clone());
            }
        }
        if self.exists() {
            outcome = outcome.with("system", self.system.0).with("gid", self.current_gid());
        }
        Ok(outcome)
    }
}

impl Group {
    fn validate(&self) -> Result<(), Failure> {
        let refuse = |msg: &str| Err(Failure::new(msg));
        if self.non_unique.0 && self.gid.is_none() {
            return refuse("non_unique is True but all of the following are missing: gid");
        }
        if !self.local.0 {
            return Ok(());
        }
        if self.force.0 {
            return refuse(
                "force is not a valid option for local, force=True and local=True are mutually exclusive",
            );
        }
        if self.gid_min.is_some() {
            return refuse("'gid_min' can not be used with 'local'");
        }
        if self.gid_max.is_some() {
            return refuse("'gid_max' can not be used with 'local'");
        }
        Ok(())
    }

    fn entry(&self) -> Option<String> {
        if self.local.0 {
            users::local(Database::Groups, &self.name.0)
        } else {
            users::named(Database::Groups, &self.name.0)
        }
    }

    fn exists(&self) -> bool {
        self.entry().is_some()
    }

    fn current_gid(&self) -> Option<i64> {
        self.entry()?.split(':').nth(2)?.parse().ok()
    }

    fn command(
        &self,
        context: &Context,
        name: &str,
    ) -> Result<crate::module_utils::process::Process, Failure> {
        let name = if self.local.0 { format!("l{name}") } else { name.to_owned() };
        commands::command(context, &name)
    }

    /// Runs the command; a failure includes the name of the group.
    fn must(&self, command: crate::module_utils::process::Process) -> Result<Output, Failure> {
        let output = command.run()?;
        if output.success() {
            return Ok(output);
        }
        Err(Failure::new(output.stderr).with("name", self.name.0.clone()))
    }

    fn remove(&self, context: &Context) -> Result<Output, Failure> {
        let mut command = self.command(context, "groupdel")?;
        if self.force.0 {
            command = command.arg("-f");
        }
        self.must(command.arg(&self.name.0))
    }

    fn add(&self, context: &Context) -> Result<Output, Failure> {
        let mut command = self.command(context, "groupadd")?.args(self.gid_arguments());
        if self.system.0 {
            command = command.arg("-r");
        }
        for (name, bound) in [("GID_MIN", self.gid_min), ("GID_MAX", self.gid_max)] {
            if let Some(bound) = bound {
                command = command.arg("-K").arg(format!("{name}={}", bound.0));
            }
        }
        self.check_gid_is_unused()?;
        self.must(command.arg(&self.name.0))
    }

    fn gid_arguments(&self) -> Vec<String> {
        let Some(gid) = self.gid else { return Vec::new() };
        let mut arguments = vec!["-g".to_owned(), gid.0.to_string()];
        arguments.extend(self.non_unique.0.then(|| "-o".to_owned()));
        arguments
    }

    fn modify(&self, context: &Context) -> Result<Option<Output>, Failure> {
        if self.gid.is_none() || self.gid.map(|gid| gid.0) == self.current_gid() {
            return Ok(None);
        }
        let command = self.command(context, "groupmod")?.args(self.gid_arguments());
        self.check_gid_is_unused()?;
        if context.check {
            return Ok(Some(Output::default()));
        }
        self.must(command.arg(&self.name.0)).map(Some)
    }

    /// Fails if another group has the ID, which libuser's programs do not check.
    fn check_gid_is_unused(&self) -> Result<(), Failure> {
        let Some(gid) = self.gid.filter(|_| self.local.0) else { return Ok(()) };
        let number = u32::try_from(gid.0).unwrap_or(u32::MAX);
        match users::name_of(Database::Groups, number) {
            Some(name) if name != self.name.0 => {
                Err(Failure::new(format!("GID '{}' already exists with group '{name}'", gid.0)))
            }
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn group(arguments: serde_json::Value) -> Result<Outcome, Failure> {
        let context = Context { check: true, ..Context::default() };
        serde_json::from_value::<Group>(arguments).expect("arguments").run(&context)
    }

    #[test]
    fn group_is_unchanged_when_it_matches() {
        let root = group(json!({"name": "root"})).expect("must exist");
        assert!(!root.changed);
        assert_eq!(root.result["gid"], 0);
        assert!(
            !group(json!({"name": "nosuchgroup", "state": "absent"}))
                .expect("must be absent")
                .changed
        );
        assert!(group(json!({"name": "root", "gid": "7"})).expect("parse number").changed);
    }

    #[test]
    fn non_unique_requires_a_gid() {
        assert!(group(json!({"name": "root", "non_unique": true})).is_err());
    }
}
