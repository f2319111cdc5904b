//! Settings and hooks that a copy of the playbooks would ignore, because it is older than they are
//! or has lost their step.

use std::path::PathBuf;

use super::{Settings, UserSetting};
use crate::source::Error;
use crate::upgrade::declarations;
use crate::upgrade::playbooks::copies::Copy;
use crate::upgrade::procedures::Procedure;
use crate::vars::error_at;

/// Settings whose other value only switches a step off, so that a copy without the step obeys them.
const SWITCHES: [&str; 5] =
    ["etcd_upgrade_confirm", "keep_edits", "renew_repository_key", "trial", "verify_pod"];
/// Settings that the program reads itself, with any playbooks.
const OF_THE_PROGRAM: [&str; 2] = ["rollback_may_restore", "verify_settle"];
const HINT: &str = "make a new copy with kup-play init, or run the command in another directory";

impl Settings<'_> {
    /// Refuses settings and hooks that the built-in playbooks would use, and the copy does not know.
    pub(super) fn check_unused(
        &self,
        copy: &Copy,
        hooks: &[(&'static str, PathBuf)],
        warnings: &mut Vec<String>,
    ) -> Result<(), Error> {
        let unused = copy.unused();
        let mut report = |name: &str, error: Error, is_option: bool| {
            // A file serves all commands, and must not stand in the way of a rollback.
            let is_tolerated =
                !is_option && (copy.is_rollback() || unused.is_known_elsewhere(name));
            if !is_tolerated {
                return Err(error.with_help(HINT));
            }
            warnings.push(error.with_help(HINT).to_string());
            Ok(())
        };

        for setting in self.user_settings(&unused.settings()).iter().filter(|own| has_effect(own)) {
            let name = setting.name;
            let text =
                format!("cannot apply a setting: this copy of the playbooks does not use {name}");
            let is_option = self.prepared.manager.extra().contains_key(name)
                && !setting.value.span.path().is_file();
            report(name, error_at(&setting.value.span, text), is_option)?;
        }
        for (moment, path) in hooks.iter().filter(|(moment, _)| unused.contains(moment)) {
            let text = format!(
                "cannot run the hook {}: this copy of the playbooks has no moment {moment}",
                path.display()
            );
            report(moment, Error::new(text), false)?;
        }
        Ok(())
    }
}

/// Returns whether a setting asks for something that playbooks without it do not do anyway.
fn has_effect(setting: &UserSetting) -> bool {
    let UserSetting { name, value, .. } = setting;
    let Some(declared) = declarations::get().setting(name) else { return false };
    let converted = declared.convert(name, value).ok().flatten();

    converted.as_ref().unwrap_or(value).to_json() != declared.default
        && !SWITCHES.contains(name)
        && !OF_THE_PROGRAM.contains(name)
        && !Procedure::is_confirmation(name)
}
