//! Completions of values, from the playbooks and the inventory that are already typed.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use clap_complete::CompletionCandidate;
use clap_complete::engine::{PathCompleter, ValueCompleter};

use super::common;
use crate::actions::Registry;
use crate::engine::{Prepared, Settings};
use crate::journal::{State, Store, Summary};
use crate::settings::Config;
use crate::template::Layer;
use crate::upgrade::MODULES;
use crate::upgrade::playbooks::builtin;
use crate::upgrade::report::RunReport;
/// Completers get only the word that they complete.
static TYPED: OnceLock<Typed> = OnceLock::new();

/// Arguments that are typed so far, as far as they matter for the values of others.
#[derive(Clone, Default)]
pub(crate) struct Typed {
    pub playbooks: Vec<PathBuf>,
    pub inventory: Vec<String>,
}

pub(crate) fn set_typed(typed: Typed) {
    TYPED.get_or_init(|| typed);
}

fn typed() -> Typed {
    TYPED.get().cloned().unwrap_or_default()
}

impl Typed {
    /// Loads the playbooks and the inventory without asking for a password.
    fn load(mut self) -> Option<Prepared> {
        let config = Config::load().ok()?;
        let settings = Settings {
            inventory: common::sources(&self.inventory, &config),
            tags: ["never", "all"].map(str::to_owned).to_vec(),
            config: config.into(),
            ..crate::engine_settings()
        };
        for playbook in &mut self.playbooks {
            builtin::resolve(playbook).ok()?;
        }
        match self.playbooks.is_empty() {
            true => Prepared::load_inventory(Path::new("."), settings, Layer::default()).ok(),
            false => Prepared::load(&self.playbooks, settings, Layer::default()).ok(),
        }
    }
}

pub(crate) fn candidates<S: AsRef<str>>(
    current: &OsStr,
    names: impl IntoIterator<Item = S>,
) -> Vec<CompletionCandidate> {
    let current = current.to_string_lossy();
    let matching = names.into_iter().filter(|name| name.as_ref().starts_with(&*current));
    matching.map(|name| CompletionCandidate::new(name.as_ref())).collect()
}

/// Completes the name of a host or a group of the inventory.
pub(crate) fn hosts(current: &OsStr) -> Vec<CompletionCandidate> {
    let typed = Typed { playbooks: Vec::new(), ..typed() };
    let Some(prepared) = typed.load() else { return Vec::new() };
    let inventory = prepared.manager.inventory();
    let groups = inventory.groups().into_iter().map(|(name, _)| name);
    candidates(current, groups.chain(inventory.host_names()).collect::<BTreeSet<_>>())
}

/// Completes a tag of the playbooks.
pub(crate) fn tags(current: &OsStr) -> Vec<CompletionCandidate> {
    let Some(prepared) = typed().load() else { return Vec::new() };
    candidates(current, prepared.tags())
}

/// Completes the ID of a run.
pub(crate) fn runs(current: &OsStr) -> Vec<CompletionCandidate> {
    runs_that(current, |_| true)
}

/// Completes the ID of a run that can be resumed.
pub(crate) fn unfinished_runs(current: &OsStr) -> Vec<CompletionCandidate> {
    runs_that(current, |state| !matches!(state, State::Running | State::Finished))
}

/// Completes the ID of a run in a suitable state, latest first, with its command.
fn runs_that(current: &OsStr, suits: impl Fn(State) -> bool) -> Vec<CompletionCandidate> {
    let current = current.to_string_lossy();
    let Ok(store) = Store::find() else { return Vec::new() };
    let ids = store.ids().unwrap_or_default().into_iter().rev();
    let ids = ids.filter(|id| id.starts_with(&*current));
    let runs = ids.filter_map(|id| store.run(id).ok()).filter(|run| suits(run.state));
    let candidate = |(order, run): (usize, Summary)| {
        let command = run.history.as_ref().map(|history| RunReport::new(&run, history).command);
        let help = format!("{}: {}", run.state.word(), command.unwrap_or_default());
        CompletionCandidate::new(&run.id).help(Some(help.into())).display_order(Some(order))
    };
    runs.enumerate().map(candidate).collect()
}

/// Completes the name of a module.
pub(crate) fn module_names(current: &OsStr) -> Vec<CompletionCandidate> {
    modules_in(&MODULES, current)
}

pub(crate) fn modules_in(registry: &Registry, current: &OsStr) -> Vec<CompletionCandidate> {
    candidates(current, registry.names())
}

/// Completes the path of a playbook, or the name of a built-in one.
pub(crate) fn playbooks(current: &OsStr) -> Vec<CompletionCandidate> {
    let mut found = PathCompleter::file().complete(current);
    let known: Vec<_> = found.iter().map(|file| file.get_value().to_owned()).collect();
    let built_in = candidates(current, builtin::names());
    found.extend(built_in.into_iter().filter(|name| !known.contains(&name.get_value().to_owned())));
    found
}
