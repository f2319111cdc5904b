//! Gathers facts at the start of a play.

use std::sync::Arc;

use super::batch::{Batch, Position};
use super::run::Stop;
use super::vars_files;
use crate::engine::settings::Gathering;
use crate::engine::task::fact_modules::GATHERED;
use crate::engine::task::keywords::render_boolean;
use crate::playbook::{Keywords, Play, Statement, Task, normalise};
use crate::source::{Node, Yaml};

/// Gathers facts, and reads the files of variables whose names need them.
pub(super) async fn gather(batch: &mut Batch<'_>) -> Result<(), Stop> {
    run_module(batch).await?;
    if batch.play.vars_files.iter().any(vars_files::may_need_facts) {
        batch.read_vars_files(batch.hosts.active(), true)?;
    }
    Ok(())
}

/// Runs `gather_facts` on the batch, unless the play disables it.
async fn run_module(batch: &mut Batch<'_>) -> Result<(), Stop> {
    let (services, play) = (&batch.run.services, batch.play);
    let hosts = batch.hosts.active();
    let task = gather_task(play, services.settings.is_lenient());
    let hosts = match services.settings.gathering {
        Gathering::Explicit if play.gather_facts.is_none() => return Ok(()),
        // Known facts are not gathered again, even if the play has the keyword.
        Gathering::Smart => {
            let unknown = |host: &String| !services.manager.facts(host).contains_key(GATHERED);
            hosts.into_iter().filter(unknown).collect()
        }
        Gathering::Explicit | Gathering::Implicit => hosts,
    };
    let Some(first) = hosts.first() else {
        return Ok(());
    };
    if let Some(node) = &play.gather_facts {
        let scope = Arc::new(batch.scope(first, &task, &Position::default()));
        let scope: Arc<dyn crate::template::Scope> = scope;
        let wanted = render_boolean(services.templar(), "gather_facts", node, &scope);
        if !wanted.map_err(Stop::from_failure)?.unwrap_or(true) {
            return Ok(());
        }
    }
    let first_task = batch.first_task.take();
    let gathered = batch.run_task(&task, hosts, &Position::default()).await;
    batch.first_task = first_task;
    gathered
}

fn gather_task(play: &Play, is_like_ansible: bool) -> Task {
    let mut keywords: Keywords = (*play.keywords).clone();
    // Every task can use facts, so they are gathered regardless of the selected tags. In Ansible, the play's own tags apply.
    if keywords.tags.is_empty() || !is_like_ansible {
        keywords.tags = vec!["always".to_owned()];
    }
    keywords.run_once = None;
    let named = |name: &str, node: &Option<Node>| {
        let key = Node::new(Yaml::Str(name.to_owned()), play.span.clone());
        node.clone().map(|node| (key, node))
    };
    let mut arguments: Vec<_> = [
        named("gather_subset", &play.gather_subset),
        named("gather_timeout", &play.gather_timeout),
        named("fact_path", &play.fact_path),
    ]
    .into_iter()
    .flatten()
    .collect();
    let defaults = play.keywords.module_defaults.iter();
    let mut defaults = defaults.flat_map(|node| node.as_map().unwrap_or_default());
    let module = Statement::GatherFacts.declaration();
    let is_ours = |name: &str| normalise(name) == module.name;
    let own = defaults.rfind(|(key, _)| key.as_str().is_some_and(is_ours));
    for (key, value) in own.and_then(|(_, node)| node.as_map()).unwrap_or_default() {
        if !arguments.iter().any(|(known, _)| known.as_str() == key.as_str()) {
            arguments.push((key.clone(), value.clone()));
        }
    }
    let keywords = Arc::new(keywords);
    Task {
        default_arguments: own
            .iter()
            .map(|(_, node)| node.clone())
            .filter(|node| node.as_str().is_some())
            .collect(),
        name: Some(Node::new(Yaml::Str("Gathering Facts".to_owned()), play.span.clone())),
        arguments: Some(Node::new(Yaml::Map(arguments), play.span.clone())),
        ..Task::new(module.name, module, keywords, play.span.clone())
    }
}
