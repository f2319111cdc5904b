//! Checks the settings of the built-in playbooks before the run connects to a host.

mod app_checks;
mod changes;
mod files;
mod limit;
mod project;
mod readers;
pub(crate) mod rehearsal;
mod sources;
pub(crate) mod tags;
mod unused;
mod values;
mod variables;

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use indexmap::IndexSet;
use serde_json::Value as Json;

use crate::engine::{LoadError, Prepared, UsedSettings, play_hosts};
use crate::exit_code;
use crate::inventory::Level;
use crate::playbook::Play;
use crate::source::{Error, Node, Yaml};
use crate::template::{self, Layer, Scope, Templar, Variable};
use crate::upgrade::declarations;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::options::IGNORED;
use crate::upgrade::playbooks::copies::Copy;
use crate::upgrade::playbooks::essentials::{self, Extent};
use crate::vars::{BatchVars, TaskLayers, error_at, node_of};

/// Settings that apply to the whole run, so that values of single hosts have no effect.
const OF_RUN: [&str; 8] = [
    "kube_groups",
    "notifications",
    "rehearse_notifications",
    "required_groups",
    "worker_canary",
    "worker_order",
    "worker_pools",
    "worker_serial",
];
/// Host whose variables apply to the whole run.
const RUN: &str = "localhost";

/// A setting that the user has set.
struct UserSetting {
    name: &'static str,
    /// One of the hosts that it applies to.
    host: String,
    value: Arc<Node>,
}

/// The settings of a run and what is needed to render them.
struct Settings<'a> {
    prepared: &'a Prepared,
    play: &'a Play,
    /// Hosts of all plays.
    hosts: IndexSet<String>,
    templar: Templar,
}

/// Checks the settings that the playbooks use, and the files of a run that has some; adds warnings
/// about probable mistakes.
pub(crate) fn check(prepared: &mut Prepared, copy: Option<&Copy>) -> Result<(), LoadError> {
    let Some(used) = &prepared.settings.used_settings else { return Ok(()) };
    let Some(settings) = Settings::new(prepared) else { return Ok(()) };
    let mut warnings = settings.name_warnings();
    warnings.extend(settings.conflicts());
    warnings.extend(settings.unapplied(used));
    settings.replace_foreign(used);
    settings.hide_directories();
    let checked = settings.check_all(used, copy, &mut warnings);
    let checked = checked.and_then(|()| add_ignored(&settings));
    checked.map_err(|error| LoadError::from(error).with_code(exit_code::OPTIONS))?;
    settings.announce_changes(used);
    // A template is checked for each host.
    prepared.warnings.extend(warnings.into_iter().collect::<IndexSet<_>>());
    Ok(())
}

/// Adds the findings of `--ignore` to `precheck_ignore`, as the first host has it.
fn add_ignored(settings: &Settings<'_>) -> Result<(), Error> {
    let manager = &settings.prepared.manager;
    let host = settings.hosts.first().filter(|_| manager.extra().contains_key(IGNORED));
    let Some(scope) = host.map(|host| settings.scope(host)) else { return Ok(()) };

    let all = manager.templar().evaluate(&format!("precheck_ignore + {IGNORED}"), None, &scope);
    let all = all.and_then(|all| template::to_json(&all)).map_err(|error| {
        Error::new(format!("cannot add the findings of --ignore to precheck_ignore: {error}"))
    })?;
    manager.impose(&[("precheck_ignore".to_owned(), all)].into_iter().collect());
    Ok(())
}

/// Returns a warning if the run is about to write a backup that Ansible would read as an inventory.
pub(crate) fn backup_warning(prepared: &Prepared) -> Option<String> {
    Settings::new(prepared)?.backup_in_inventory(prepared.settings.used_settings.as_ref()?)
}

/// Lists the settings that do not have their default, each with its source.
pub(crate) fn listing(prepared: &Prepared) -> String {
    let Some((used, settings)) =
        prepared.settings.used_settings.as_ref().zip(Settings::new(prepared))
    else {
        return String::new();
    };

    let lines: IndexSet<_> =
        settings.user_settings(used).iter().filter_map(sources::line).collect();
    if lines.is_empty() {
        String::new()
    } else {
        format!("Settings:\n{}", String::from_iter(lines))
    }
}

/// Checks the value of a setting without an inventory; returns warnings. Templates are left to the run.
pub(crate) fn check_value(name: &str, value: &Node) -> Result<Vec<Error>, Error> {
    let Some(setting) = declarations::get().setting(name) else { return Ok(Vec::new()) };
    let converted = setting.convert(name, value)?;
    let literal = |value: &Node| (!is_template(value)).then(|| value.clone());
    readers::check(name, converted.as_ref().unwrap_or(value), &literal)
}

/// Returns a variable as JSON. Values within a setting of the run get their declared types, for which the text of
/// the source is needed.
pub(crate) fn typed(prepared: &Prepared, name: &str, value: &Node) -> Json {
    let is_used = prepared.settings.used_settings.as_ref().is_some_and(|used| used.contains(name));
    let is_collection = matches!(value.value, Yaml::Seq(_) | Yaml::Map(_));
    let setting = (is_used && is_collection).then(|| declarations::get().setting(name)).flatten();
    let converted = setting.and_then(|setting| setting.convert(name, value).ok().flatten());
    converted.as_ref().unwrap_or(value).to_json()
}

impl<'a> Settings<'a> {
    /// Returns `None` for playbooks without a play.
    fn new(prepared: &'a Prepared) -> Option<Self> {
        let templar = prepared.manager.templar().without_lookups();
        Some(Self { prepared, play: prepared.plays().next()?, hosts: hosts(prepared), templar })
    }

    /// Returns the layers of a host in which users set variables, highest precedence first.
    fn layers(&self, host: &str) -> Vec<(Option<Level>, Arc<Layer>)> {
        let manager = &self.prepared.manager;
        let inventory = manager.inventory().layers(host).into_iter().rev();
        let inventory = inventory.filter(|(level, _)| *level != Level::BuiltIn);
        let inventory = inventory.map(|(level, layer)| (Some(level), layer));
        std::iter::once((None, manager.extra().clone())).chain(inventory).collect()
    }

    fn extent(&self) -> Extent {
        let (run, inventory) = (&self.prepared.settings, self.prepared.manager.inventory());
        let control_planes = inventory.group_hosts(CONTROL_PLANES);
        if run.limit.is_some() || run.tags.iter().chain(&run.skip_tags).any(|tag| tag != "all") {
            Extent::Part
        } else if inventory.group_hosts(WORKERS).iter().all(|host| control_planes.contains(host)) {
            Extent::ControlPlane
        } else {
            Extent::All
        }
    }

    fn check_all(
        &self,
        used: &UsedSettings,
        copy: Option<&Copy>,
        warnings: &mut Vec<String>,
    ) -> Result<(), Error> {
        self.check_limit()?;
        let mut given = self.user_settings(used);
        for user_setting in &given {
            let checked = self.check(user_setting);
            let checked = checked.map_err(|error| sources::with_override(error, user_setting))?;
            warnings.extend(checked.iter().map(ToString::to_string));
        }
        for of_play in self.play_settings(used) {
            self.check(&of_play)?;
            given.push(of_play);
        }
        let own_files = self.check_files(used, warnings)?;

        let Some(copy) = copy else { return Ok(()) };
        self.check_unused(copy, &self.hooks(), warnings)?;
        self.check_variables(&copy.files, &own_files, &given, warnings)?;
        essentials::check(copy, self.extent())
    }

    /// Returns the values that take effect, each once.
    fn user_settings(&self, used: &UsedSettings) -> Vec<UserSetting> {
        let mut settings = self.given_settings(used);
        settings.retain(|setting| !project::is_foreign(setting));
        settings
    }

    /// Returns the settings in the `vars` of plays, unless the command line overrides them.
    fn play_settings(&self, used: &UsedSettings) -> Vec<UserSetting> {
        let host = self.hosts.first().map_or(RUN, String::as_str);
        let names = used.iter().filter(|name| !self.prepared.manager.extra().contains_key(**name));
        let of_plays = names.flat_map(|name| {
            let values = self.prepared.plays().filter_map(|play| node_of(play.vars.get(*name)?));
            values.map(|value| UserSetting { name, host: host.to_owned(), value })
        });
        of_plays.filter(|setting| !project::is_foreign(setting)).collect()
    }

    /// Returns the variables with the names of settings that take effect, each once.
    fn given_settings(&self, used: &UsedSettings) -> Vec<UserSetting> {
        let mut known = HashSet::new();
        let mut user_settings = Vec::new();
        let hosts = self.hosts.iter().map(|host| (host.as_str(), false));
        for (host, is_run) in std::iter::once((RUN, true)).chain(hosts) {
            let layers = self.layers(host);
            for name in used.iter().copied().filter(|name| is_run == OF_RUN.contains(name)) {
                let found = layers.iter().find_map(|(_, layer)| layer.get(name));
                let Some(value) = found.and_then(node_of) else { continue };
                // The value of a template depends on the host.
                let template_of = is_template(&value).then(|| host.to_owned());
                if known.insert((name, value.span.to_string(), template_of)) {
                    user_settings.push(UserSetting { name, host: host.to_owned(), value });
                }
            }
        }
        user_settings
    }

    /// Returns warnings about names that resemble that of a setting, and about values without effect.
    fn name_warnings(&self) -> Vec<String> {
        let declarations = declarations::get();
        let mut warnings = BTreeMap::new();
        let mut layers = HashSet::new();
        let mut names = HashSet::new();
        for host in std::iter::once(RUN).chain(self.hosts.iter().map(String::as_str)) {
            let all = self.layers(host);
            let new: Vec<_> =
                all.iter().filter(|(_, layer)| layers.insert(Arc::as_ptr(layer))).collect();
            if new.is_empty() {
                continue;
            }
            for (name, value) in new.iter().flat_map(|(_, layer)| layer.iter()) {
                // Each node of a large cluster has the same ones.
                if !names.insert(name.clone()) {
                    continue;
                }
                let Some(meant) = declarations.similar(name) else { continue };
                let text = format!("'{name}' is not a setting of the playbooks");
                let warning = at(value, text).with_help(format!("did you mean '{meant}'?"));
                warnings.entry(name.clone()).or_insert_with(|| warning.to_string());
            }
            for (name, warning) in self.partial(host, &all) {
                warnings.entry(name).or_insert(warning);
            }
        }
        warnings.into_values().collect()
    }

    /// Returns warnings about settings of the whole run that are set only for some hosts.
    fn partial(&self, host: &str, layers: &[(Option<Level>, Arc<Layer>)]) -> Vec<(String, String)> {
        let run = self.layers(RUN);
        let find = |layers: &[(Option<Level>, Arc<Layer>)], name| {
            layers.iter().find_map(|(_, layer)| layer.get(name)).and_then(node_of)
        };
        let settings = OF_RUN.into_iter().filter(|_| host != RUN);
        let settings = settings.filter_map(|name| {
            let value = find(layers, name)?;
            let is_used = find(&run, name).is_some_and(|used| used.span == value.span);
            let text = format!("'{name}' has no effect here: it applies to the whole run");
            let warning = error_at(&value.span, text).with_help("set it for all hosts");
            (!is_used).then(|| (name.to_owned(), warning.to_string()))
        });
        settings.collect()
    }

    /// Returns the variables of a host as the playbook's tasks see them.
    fn scope(&self, host: &str) -> Arc<dyn Scope> {
        let batch = BatchVars {
            of_play: true,
            playbook_dir: self.play.directory().display().to_string(),
            ..BatchVars::default()
        };
        let layers = TaskLayers { play: vec![self.play.vars.clone()], ..TaskLayers::default() };
        Arc::new(self.prepared.manager.task_scope(host, &Arc::new(batch), &layers))
    }

    /// Renders a value, unless that needs a host or has side effects.
    fn rendered(&self, value: &Node, host: &str) -> Option<Node> {
        if !is_template(value) {
            return Some(value.clone());
        }
        let rendered = self.templar.render(value, &self.scope(host)).ok()?;
        let is_known = !rendered.is_undefined() && !template::is_omit(&rendered);
        let json = is_known.then(|| template::to_json(&rendered).ok())??;
        Some(Node::from_json(&json, &value.span))
    }

    /// Renders the path in a setting, also if it has its default.
    fn path(&self, name: &str, host: &str) -> Option<String> {
        let scope = self.scope(host);
        let value = match scope.lookup(name)? {
            Variable::Data(value) => value,
            Variable::Source(node) => self.templar.render(&node, &scope).ok()?,
        };
        value.as_str().map(str::to_owned).filter(|path| !path.trim().is_empty())
    }
}

/// Returns the hosts of all plays.
fn hosts(prepared: &Prepared) -> IndexSet<String> {
    // An invalid pattern is reported when its play begins.
    let hosts = prepared.plays().filter_map(|play| play_hosts(prepared, play).ok());
    hosts.flat_map(|(hosts, _)| hosts).collect()
}

/// Creates an error about the value of a variable.
fn at(value: &Variable, text: String) -> Error {
    match value {
        Variable::Source(node) => error_at(&node.span, text),
        Variable::Data(_) => Error::new(text),
    }
}

/// Returns whether a value contains a template or a secret, which has to be rendered.
fn is_template(node: &Node) -> bool {
    match &node.value {
        Yaml::Str(text) => text.contains("{{") || text.contains("{%"),
        Yaml::Vault(_) => true,
        Yaml::Seq(items) => items.iter().any(is_template),
        Yaml::Map(entries) => entries.iter().any(|(_, value)| is_template(value)),
        _ => false,
    }
}
