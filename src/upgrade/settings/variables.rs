//! Checks the variables in a copy of the playbooks and in hooks, which would otherwise fail in the
//! middle of a run.

use std::collections::{BTreeSet, HashSet};
use std::path::PathBuf;
use std::sync::Arc;

use super::{RUN, Settings, UserSetting, at};
use crate::source::{self, Error, suggest};
use crate::template::Layer;
use crate::upgrade::declarations;
use crate::upgrade::options::{ATTENDED, BARE, FROM_KUBECONFIG, IGNORED, OPERATOR_RUN};
use crate::upgrade::playbooks::copies::CopiedFile;
use crate::upgrade::playbooks::variables::{Reference, Variables};
use crate::upgrade::state::schema;
use crate::vars::node_of;
use crate::vars::{STATE, error_at, is_magic};

/// Beginning of the variables that the playbooks use among their own tasks.
const RESERVED: &str = "kup_";

const CHECKS: [&str; 2] = ["app_checks", "bluegreen_checks"];
/// Names that people guess for `--check`.
const DRY_RUNS: [&str; 5] = ["check", "check_mode", "dry-run", "dry_run", "dryrun"];

/// A file that the run can reach.
struct File<'a> {
    variables: &'a Variables,
    /// Whether it is a built-in file, or a copy of one.
    is_current: bool,
}

impl Settings<'_> {
    /// Checks the files of the playbooks, and those that the settings name.
    pub(super) fn check_variables(
        &self,
        playbooks: &[CopiedFile],
        hooks: &[PathBuf],
        given: &[UserSetting],
        warnings: &mut Vec<String>,
    ) -> Result<(), Error> {
        // The check of the files has reported those that are not valid.
        let hooks = hooks.iter().filter_map(|path| source::load(path).ok());
        let hooks: Vec<_> =
            hooks.map(|hook| Variables::from_document(&hook, &self.templar)).collect();
        let playbooks = playbooks.iter().map(|file| File {
            variables: &file.variables,
            is_current: file.has_original
                && self.prepared.settings.supervisor_of(&file.path).is_some(),
        });
        let hooks = hooks.iter().map(|variables| File { variables, is_current: false });
        let files: Vec<_> = playbooks.chain(hooks).collect();

        files.iter().try_for_each(check_state)?;
        self.check_reserved(&files, warnings)?;
        self.check_extra(&files, warnings)?;
        self.check_defined(&files, given, warnings)
    }

    /// Reports variables on the command line that no file mentions. Files of variables can serve other playbooks too.
    fn check_extra(&self, files: &[File<'_>], warnings: &mut Vec<String>) -> Result<(), Error> {
        let declarations = declarations::get();
        for (name, value) in &**self.prepared.manager.extra() {
            let is_known = declarations.setting(name).is_some()
                || declarations.similar(name).is_some()
                || name.starts_with("ansible_")
                || name.starts_with(STATE)
                || [OPERATOR_RUN, ATTENDED, BARE, FROM_KUBECONFIG, IGNORED]
                    .contains(&name.as_str());
            let is_read = || {
                files.iter().any(|File { variables, .. }| {
                    variables.optional.contains(name)
                        || variables.references.iter().any(|found| found.name() == name)
                })
            };
            let Some(typed) = node_of(value).filter(|node| !node.span.path().exists()) else {
                continue;
            };
            if is_known || is_read() || self.is_in_variables(name) {
                continue;
            }

            let is_off = typed
                .as_str()
                .is_some_and(|text| ["false", "no", "0", ""].contains(&&*text.to_lowercase()))
                || typed.to_json() == false;
            if DRY_RUNS.contains(&name.as_str()) && !is_off {
                let text = format!(
                    "cannot use '{name}': nothing reads it, so the run would make its changes"
                );
                return Err(Error::new(text).with_help("use --check"));
            }
            let words = name.replace('_', " ");
            let text = format!("'{name}' is not a setting, and no playbook or hook reads it");
            warnings.push(
                Error::new(text)
                    .with_help(format!("try 'kup-play doc --search {words}'"))
                    .to_string(),
            );
        }
        Ok(())
    }

    /// Returns whether the template of another variable mentions a name.
    fn is_in_variables(&self, name: &str) -> bool {
        let layers = self.user_layers();
        let mut values = layers.iter().flat_map(|layer| layer.values()).filter_map(node_of);
        values.any(|value| super::is_template(&value) && value.to_json().to_string().contains(name))
    }

    /// Refuses the user's variables that would replace one of the playbooks'.
    fn check_reserved(&self, files: &[File<'_>], warnings: &mut Vec<String>) -> Result<(), Error> {
        let current = files.iter().filter(|file| file.is_current);
        let read = current.flat_map(|file| file.variables.references.iter().map(Reference::name));
        let reserved: HashSet<_> =
            read.filter(|name| name.starts_with(RESERVED) && !is_magic(name)).collect();

        let mut check = |name: &str, locate: &dyn Fn(String) -> Error| {
            if name == STATE {
                let text = format!("'{STATE}' has no effect: it is the read-only state of the run");
                warnings.push(locate(text).with_help("rename your variable").to_string());
            } else if reserved.contains(name) {
                let text = format!("cannot set '{name}': the playbooks use it among their tasks");
                return Err(locate(text).with_help("rename your variable"));
            }
            Ok(())
        };

        for layer in self.user_layers() {
            for (name, value) in &*layer {
                check(name, &|text| at(value, text))?;
            }
        }
        // The user's files can pass reserved names as parameters, but results outlive their file.
        let own = files.iter().filter(|file| !file.is_current);
        let definitions = own.flat_map(|file| &file.variables.definitions);
        for definition in definitions.filter(|definition| definition.is_result) {
            check(&definition.name, &|text| error_at(&definition.span, text))?;
        }
        Ok(())
    }

    /// Returns the layers in which the user has set variables for any host, each once.
    fn user_layers(&self) -> Vec<Arc<Layer>> {
        let hosts = std::iter::once(RUN).chain(self.hosts.iter().map(String::as_str));
        let layers = hosts.flat_map(|host| self.layers(host)).map(|(_, layer)| layer);
        let mut layers: Vec<_> = layers.collect();
        let mut known = HashSet::new();
        layers.retain(|layer| known.insert(Arc::as_ptr(layer)));
        layers
    }

    /// Refuses variables in the playbooks and in settings that nothing defines. Hooks can be written for other runs.
    fn check_defined(
        &self,
        files: &[File<'_>],
        given: &[UserSetting],
        warnings: &mut Vec<String>,
    ) -> Result<(), Error> {
        let all = || files.iter().map(|file| file.variables);
        let layers = self.user_layers();
        let mut defined: BTreeSet<&str> = BTreeSet::from(["item"]);
        defined.extend(all().flat_map(|file| &file.definitions).map(|found| &*found.name));
        defined.extend(all().flat_map(|file| &file.optional).map(String::as_str));
        defined.extend(layers.iter().flat_map(|layer| layer.keys()).map(String::as_str));
        defined.extend(declarations::get().defaults.keys().map(String::as_str));
        // The module `upgrade_path` sets the second.
        defined.extend([STATE, "kube_target_version"]);
        let is_uncertain = all().any(|file| file.has_indirect_definitions);

        let of_playbooks = files.iter().filter(|file| file.is_current);
        let of_settings: Vec<_> =
            given.iter().filter_map(|own| self.missing_variable(own)).collect();
        for reference in
            of_playbooks.flat_map(|file| &file.variables.references).chain(&of_settings)
        {
            let name = reference.name();
            if defined.contains(name) || is_magic(name) || self.templar.is_global(name) {
                continue;
            }
            let error = undefined(reference, &defined);
            if !is_uncertain {
                return Err(error);
            }
            warnings.push(error.to_string());
        }
        Ok(())
    }

    /// Returns the variable without which the template of a setting cannot be rendered now.
    fn missing_variable(
        &self,
        UserSetting { name, host, value }: &UserSetting,
    ) -> Option<Reference> {
        // These get the variables of the task that runs them.
        if !super::is_template(value) || CHECKS.contains(name) {
            return None;
        }
        let error = self.templar.render(value, &self.scope(host)).err()?;
        let references = Variables::from_value(value, &self.templar).references;
        references.into_iter().find(|own| error.undefined_name.as_deref() == Some(own.name()))
    }
}

/// Checks the parts of `kup` that a file reads.
fn check_state(file: &File<'_>) -> Result<(), Error> {
    for reference in file.variables.references.iter().filter(|found| found.name() == STATE) {
        schema::check(&reference.path).map_err(|unknown| {
            let help = match unknown.meant {
                Some(key) => format!("did you mean '{key}'?"),
                None => "'kup-play doc kup' lists the state of a run".to_owned(),
            };
            reference.span.error(format!("'{}' does not exist", unknown.path)).with_help(help)
        })?;
    }
    Ok(())
}

fn undefined(reference: &Reference, defined: &BTreeSet<&str>) -> Error {
    let name = reference.name();
    let meant = suggest(name, defined.iter().copied());
    let is_slip =
        meant.is_some_and(|meant| name.len() > 5 && strsim::osa_distance(meant, name) <= 2);
    let help = match meant {
        Some(meant) if is_slip => format!("did you mean '{meant}'?"),
        _ => format!("define it, or write '{name} | default(…)' if it is optional"),
    };
    error_at(&reference.span, format!("'{name}' is undefined")).with_help(help)
}
