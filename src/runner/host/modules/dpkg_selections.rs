//! `dpkg_selections`: package selection states of dpkg.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::Text;
use crate::module_utils::dpkg;
use crate::module_utils::process::Process;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Sets the selection state of a package.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct DpkgSelections {
    /// Name of the package.
    name: Text,
    /// Selection state: `hold` keeps the package at its version.
    selection: Selection,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Selection {
    Install,
    Hold,
    Deinstall,
    Purge,
}

impl Selection {
    fn word(self) -> &'static str {
        match self {
            Self::Install => "install",
            Self::Hold => "hold",
            Self::Deinstall => "deinstall",
            Self::Purge => "purge",
        }
    }
}

impl Module for DpkgSelections {
    const DECLARATION: Declaration =
        Declaration::new("dpkg_selections", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let name = &self.name.0;
        let get = Process::new("dpkg").in_context(context).args(["--get-selections", name]);
        let listed = dpkg::must(get, "dpkg --get-selections failed")?;
        let before = parse_selection(&listed.stdout).ok_or_else(|| {
            Failure::new(format!(
                "Failed to find package '{name}' to perform selection '{}'.",
                self.selection.word()
            ))
        })?;
        let wanted = self.selection.word();
        let changed = before != wanted;
        if changed && !context.check {
            let set = || {
                Process::new("dpkg")
                    .in_context(context)
                    .arg("--set-selections")
                    .stdin(format!("{name} {wanted}\n"))
            };
            let output = dpkg::retry_while_locked(dpkg::LOCK_TIMEOUT, set)?;
            if !output.success() {
                return Err(dpkg::explain("dpkg --set-selections failed", &output));
            }
        }
        Ok(Outcome::changed(changed).with("before", before).with("after", wanted))
    }
}

/// Parses `name<TAB>hold`.
fn parse_selection(listed: &str) -> Option<String> {
    listed.lines().next()?.split_whitespace().nth(1).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection_is_parsed_from_the_listing() {
        assert_eq!(parse_selection("kubelet\t\t\t\thold\n").as_deref(), Some("hold"));
        assert_eq!(parse_selection(""), None);
    }
}
