//! Scope, name and hosts of a play, without running it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::{LoadError, Prepared};
use crate::actions::Failure;
use crate::engine::task::keywords;
use crate::exit_code;
use crate::inventory::Pattern;
use crate::playbook::{Play, Prompt, list_of};
use crate::source::{self, Node};
use crate::template::{Scope, Templar, Value, Variable, is_omit};
use crate::vars::{BatchVars, Layer, Manager, TaskLayers, layer_of};

/// Returns the variables of a play itself: extra variables, answers to prompts, and those of the
/// play and its roles. Unlike in Ansible, they include the variables that all hosts have, because
/// the inventory may define the batch size.
pub(in crate::engine) fn play_scope(
    manager: &Arc<Manager>,
    play: &Play,
    prompted: Option<Arc<Layer>>,
) -> Arc<dyn Scope> {
    let own = prompted.into_iter().chain([play.vars.clone()]).collect();
    let roles = play.roles.iter().filter(|role| role.public).cloned().collect();
    let mut layers = TaskLayers { play: own, roles, ..TaskLayers::default() };
    let scope = |layers: &TaskLayers| scope_of(manager, play, layers);
    for node in &play.vars_files {
        // Errors are reported when the files are read for a host.
        let file = vars_file(manager.templar(), node, &play.directory(), &scope(&layers));
        let Ok(Some((_, path))) = file else { continue };
        if let Ok(document) = source::load(&path) {
            layers.play.insert(0, Arc::new(vars_file_layer(&document)));
        }
    }
    scope(&layers)
}

/// Returns the variables of a play that need no file to be read.
pub(super) fn scope_without_files(manager: &Arc<Manager>, play: &Play) -> Arc<dyn Scope> {
    scope_of(manager, play, &TaskLayers { play: vec![play.vars.clone()], ..TaskLayers::default() })
}

fn scope_of(manager: &Arc<Manager>, play: &Play, layers: &TaskLayers) -> Arc<dyn Scope> {
    let batch = BatchVars {
        of_play: true,
        play_name: play.name.clone(),
        playbook_dir: play.directory().display().to_string(),
        ..BatchVars::default()
    };
    Arc::new(manager.task_scope("localhost", &Arc::new(batch), layers))
}

/// Returns the variables of a file in `vars_files`, which is a mapping or a list of mappings.
pub(in crate::engine) fn vars_file_layer(document: &Node) -> Layer {
    match &document.value {
        source::Yaml::Seq(mappings) => mappings.iter().flat_map(layer_of).collect(),
        _ => layer_of(document),
    }
}

/// Returns the first existing file of an entry of `vars_files`, and the node with its name.
pub(in crate::engine) fn vars_file(
    templar: &Templar,
    entry: &Node,
    directory: &Path,
    scope: &Arc<dyn Scope>,
) -> Result<Option<(Node, PathBuf)>, Failure> {
    for candidate in list_of(entry) {
        let name = keywords::render_string(templar, &candidate, scope)?.unwrap_or_default();
        let mut places = [directory.join(&name), directory.join("vars").join(&name)].into_iter();
        if let Some(path) = places.find(|path| path.is_file()) {
            return Ok(Some((candidate, path)));
        }
    }
    Ok(None)
}

/// Renders the name of a play; returns it as written if that fails.
pub(in crate::engine) fn play_name(
    templar: &Templar,
    play: &Play,
    scope: &Arc<dyn Scope>,
) -> String {
    let rendered = templar.render_text(&play.name, None, scope);
    rendered.map_or_else(|_| play.name.clone(), |value| value.to_string())
}

/// Returns the variables of a play that is only listed: its prompts have their defaults.
fn listing_scope(prepared: &Prepared, play: &Play) -> Arc<dyn Scope> {
    let default = |prompt: &Prompt| match &prompt.default {
        Some(node) => Variable::Source(Arc::new(node.clone())),
        None => Variable::Data(Value::from(())),
    };
    let answers = play.vars_prompt.iter().map(|prompt| (prompt.name.clone(), default(prompt)));
    play_scope(&prepared.manager, play, Some(Arc::new(answers.collect())))
}

/// Returns the name of a play and the parts of its pattern, without running it.
pub fn play_title(prepared: &Prepared, play: &Play) -> (String, Vec<String>) {
    let templar = prepared.manager.templar();
    let scope = listing_scope(prepared, play);
    let written =
        || list_of(&play.hosts).iter().filter_map(Node::as_str).map(str::to_owned).collect();
    let is_omitted = templar.render(&play.hosts, &scope).is_ok_and(|hosts| is_omit(&hosts));
    let pattern = match is_omitted {
        true => Ok(Vec::new()),
        false => keywords::render_strings(templar, &play.hosts, &scope),
    };
    (play_name(templar, play, &scope), pattern.unwrap_or_else(|_| written()))
}

/// Returns the hosts that a play would run on, and warnings, without running it.
pub fn play_hosts(
    prepared: &Prepared,
    play: &Play,
) -> Result<(Vec<String>, Vec<String>), LoadError> {
    let scope = listing_scope(prepared, play);
    select_hosts(&prepared.manager, &play.hosts, &prepared.settings.limit, &scope)
}

/// Returns a variable that concerns the whole run, as its first play sees it; empty if it is not set.
pub fn run_variable(prepared: &Prepared, name: &str) -> Result<Value, source::Error> {
    let mut plays = prepared.playbooks.iter().flat_map(|(_, plays)| plays);
    let Some(play) = plays.next() else { return Ok(std::iter::empty::<Value>().collect()) };
    let expression = format!("{name} | default([], true)");
    let scope = play_scope(&prepared.manager, play, None);
    Ok(prepared.manager.templar().evaluate(&expression, None, &scope)?)
}

/// Returns the error of [`required_hosts`] if no play of the first playbook has hosts.
pub fn check_hosts(prepared: &Prepared) -> Result<(), source::Error> {
    let Some((_, plays)) = prepared.playbooks.first() else { return Ok(()) };
    // An invalid pattern is reported when its play begins, and answers to prompts are not known yet.
    let is_idle = |play: &Play| {
        let has_no_hosts = || play_hosts(prepared, play).is_ok_and(|(hosts, _)| hosts.is_empty());
        play.vars_prompt.is_empty() && has_no_hosts()
    };
    if plays.iter().all(is_idle) { required_hosts(&prepared.manager, plays) } else { Ok(()) }
}

/// Returns an error if no play found hosts and the playbook's variable `required_groups` demands
/// some. Without that variable this is not an error, as in Ansible.
pub fn required_hosts(manager: &Arc<Manager>, plays: &[Play]) -> Result<(), source::Error> {
    let Some(play) = plays.first() else { return Ok(()) };
    let required = "required_groups | default([], true)";
    let required = manager.templar().evaluate(required, None, &play_scope(manager, play, None))?;
    let required: Vec<_> =
        required.try_iter().into_iter().flatten().map(|it| it.to_string()).collect();
    if required.is_empty() {
        return Ok(());
    }
    let limit = manager.run().limit.as_ref();
    let limit = limit.map(|limit| format!(" within --limit '{limit}'")).unwrap_or_default();
    let inventory = manager.inventory();
    let known = inventory.groups().into_iter().filter(|(name, _)| name != "all");
    let known = known.filter(|(_, hosts)| !hosts.is_empty()).map(|(name, _)| name);
    let known = match known.collect::<Vec<_>>() {
        known if known.is_empty() => "no group with hosts".to_owned(),
        known => known.join(", "),
    };
    let mut help = format!("the inventory has {known}");
    if limit.is_empty()
        && let Some(hint) = manager.run().cluster_source.and_then(|cluster| cluster.hint(&required))
    {
        help += &format!("; {hint}");
    }
    let required = required.join(" or ");
    Err(source::Error::new(format!("cannot run any play: no host is in {required}{limit}"))
        .with_help(help))
}

/// Returns the hosts that a play's pattern selects within the limit, and warnings.
pub(in crate::engine) fn select_hosts(
    manager: &Manager,
    pattern: &Node,
    limit: &Option<Pattern>,
    scope: &Arc<dyn Scope>,
) -> Result<(Vec<String>, Vec<String>), LoadError> {
    let texts = keywords::render_strings(manager.templar(), pattern, scope)
        .map_err(|failure| LoadError::from_keyword("hosts", pattern, &failure))?;
    if texts.is_empty() {
        return Ok((Vec::new(), Vec::new()));
    }
    let blank = texts.iter().any(|text| text.trim().is_empty());
    let selected = Pattern::of_list(&texts).filter(|_| !blank).ok_or_else(|| {
        let text = "the field 'hosts' is required, and cannot have empty values";
        LoadError::from(pattern.span.error(text))
    })?;
    let wrong = |error: source::Error| {
        let error = source::Error { span: Some(pattern.span.clone()), ..error };
        LoadError::from(error).with_code(exit_code::ERROR)
    };
    let inventory = manager.inventory();
    let (mut hosts, warnings) = inventory.select(&selected).map_err(wrong)?;
    if let Some(limit) = limit {
        hosts = inventory.limit(hosts, limit).map_err(wrong)?;
    }
    Ok((hosts, warnings))
}
