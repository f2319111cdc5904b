//! `host_updates`: updates of the operating system, with any package manager.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::module_utils::packages::{self, Change, LOCK_TIMEOUT};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat, SchemaOf,
    schema_of,
};

/// Updates all packages of a host that are not held, or looks for updates. Returns in `available` whether there were
/// any, and in `reboot_required` whether the host has to be rebooted to use what is installed.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct HostUpdates {
    /// Desired state: `installed` installs the updates, `listed` only looks for them, and `ignored` only returns
    /// `reboot_required`. Default: `installed`.
    #[serde(default)]
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Installed,
    Listed,
    Ignored,
}

#[derive(Serialize, JsonSchema)]
struct Updates {
    /// Whether the host had updates.
    available: bool,
    /// Whether it has to be rebooted.
    reboot_required: bool,
}

impl Module for HostUpdates {
    const DECLARATION: Declaration =
        Declaration::new("host_updates", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_part(Part::Packages);
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Updates>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let change = match packages::of_host(context) {
            _ if self.state == State::Ignored => None,
            Some(manager) => {
                if !context.check {
                    manager.refresh(context, &[], LOCK_TIMEOUT)?;
                }
                let only_look = context.check || self.state == State::Listed;
                manager.update(&Context { check: only_look, ..context.clone() })?
            }
            None => {
                return Err(Failure::new(
                    "cannot update the host: it has neither apt, dnf nor zypper\n\
                     hint: set maintenance_packages: false, and update it with node_tasks",
                ));
            }
        };
        let available = change.is_some();
        let outcome =
            Outcome::changed(available && self.state == State::Installed).with_output(&Updates {
                available,
                reboot_required: packages::is_reboot_required(context)?,
            });
        let Some(Change { planned, stdout, note }) = change else { return Ok(outcome) };
        let outcome = outcome.with("changes", json!(planned)).with("stdout", stdout);
        Ok(note.into_iter().fold(outcome, |outcome, note| outcome.with("msg", note)))
    }
}
