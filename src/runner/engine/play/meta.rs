//! `meta` tasks, which the engine itself runs.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde_json::Value as Json;

use super::batch::{Batch, Position};
use super::batch_hosts::End;
use super::handlers::Flush;
use super::run::Stop;
use super::task_info::task_info;
use crate::engine::task::connection::Resolver;
use crate::events::{Event, HostResult, Status};
use crate::playbook::{MetaAction, Task};
use crate::template::Scope;
use crate::transport::ConnectionKind;

pub(super) async fn run(
    batch: &mut Batch<'_>,
    task: &Task,
    action: MetaAction,
    hosts: &[String],
    position: &Position,
) -> Result<(), Stop> {
    let deciding = if action.is_per_host() { hosts } else { hosts.get(..1).unwrap_or_default() };
    let mut selected = Vec::new();
    for host in deciding {
        let scope: Arc<dyn Scope> = Arc::new(batch.scope(host, task, position));
        let info = Arc::new(task_info(&batch.run.services, task, &scope));
        if !batch.independent {
            batch.run.services.emit_task(&info, 1);
        }
        if action.is_unconditional() && !task.keywords.when.is_empty() {
            let text = format!("{} task does not support when conditional", action.name());
            batch.run.services.warn(text);
        }
        if action.is_unconditional() || batch.are_true(&task.keywords.when, &scope)? {
            emit(batch, message(action, host, position));
            selected.push(host.clone());
            continue;
        }
        let consequence = consequence(action, host, position);
        let reason = format!("{} conditional evaluated to False, {consequence}", action.name());
        let msg = match action {
            MetaAction::EndHost => {
                format!("end_host conditional evaluated to false, {consequence}")
            }
            _ => action.name().to_owned(),
        };
        emit(batch, reason.clone());
        batch.run.services.events.emit(Event::HostFinished(HostResult {
            task: info,
            host: host.clone(),
            delegated_to: None,
            status: Status::Skipped,
            item: None,
            rescued: false,
            result: [("msg", msg), ("skip_reason", reason)]
                .into_iter()
                .map(|(key, text)| (key.to_owned(), Json::from(text)))
                .collect(),
            milestones: Vec::new(),
            duration: std::time::Duration::ZERO,
        }));
    }
    if selected.is_empty() {
        return Ok(());
    }
    run_action(batch, task, action, &selected, position).await
}

async fn run_action(
    batch: &mut Batch<'_>,
    task: &Task,
    action: MetaAction,
    hosts: &[String],
    position: &Position,
) -> Result<(), Stop> {
    match action {
        MetaAction::FlushHandlers if position.in_handler => {
            let error = task.span.error("flush_handlers cannot be used as a handler");
            return Err(Stop::Error(error.to_string()));
        }
        MetaAction::FlushHandlers => {
            batch.flush_handlers(hosts, Flush::Task { rescuable: position.rescuable }).await?;
        }
        MetaAction::Noop => {}
        MetaAction::EndHost => hosts.iter().for_each(|host| batch.hosts.states.end(host)),
        MetaAction::EndRole => {
            if let Some(role) = &position.role {
                hosts.iter().for_each(|host| batch.roles.end(role, host));
            }
        }
        MetaAction::EndPlay => batch.hosts.end(End::Play),
        MetaAction::EndBatch => batch.hosts.end(End::Batch),
        MetaAction::RepeatPlaybook => batch.run.repeats.store(true, Ordering::Relaxed),
        MetaAction::ClearHostErrors => {
            batch.hosts.clear_errors();
            batch.run.lost().clear(&batch.active_play.hosts.to_vec());
        }
        MetaAction::ClearFacts => {
            for host in batch.hosts.names.clone() {
                batch.run.services.manager.clear_facts(&host);
            }
        }
        MetaAction::RefreshInventory => {
            let read = batch.run.refresh_inventory();
            read.map_err(|error| Stop::Error(error.to_string()))?;
        }
        MetaAction::ResetConnection => reset_connections(batch, task, hosts, position).await?,
    }
    Ok(())
}

/// Closes the connections of hosts (`meta: reset_connection`); the next task connects again.
async fn reset_connections(
    batch: &Batch<'_>,
    task: &Task,
    hosts: &[String],
    position: &Position,
) -> Result<(), Stop> {
    let directory = batch.run.services.settings.local_directory(batch.play);
    for host in hosts {
        let scope: Arc<dyn Scope> = Arc::new(batch.scope(host, task, position));
        let resolver = Resolver {
            inherited: None,
            settings: &batch.run.services.settings,
            templar: batch.run.services.templar(),
            scope: &scope,
            task_scope: &scope,
            keywords: Some(&task.keywords),
            directory: directory.as_deref(),
        };
        let pool = &batch.run.services.session.pool;
        let remote = resolver.remote(host, pool).map_err(Stop::from_failure)?;
        if remote.endpoint.connection == ConnectionKind::Local {
            batch.run.services.warn("Reset is not implemented for this connection");
        }
        pool.reset(&remote.endpoint).await;
    }
    Ok(())
}

/// Returns the message that `-vv` prints for an action.
fn message(action: MetaAction, host: &str, position: &Position) -> String {
    match action {
        MetaAction::FlushHandlers => format!("triggered running handlers for {host}"),
        MetaAction::EndHost => format!("ending play for {host}"),
        MetaAction::EndRole => format!("ending role {} for {host}", position.role_name()),
        MetaAction::EndPlay => "ending play".to_owned(),
        MetaAction::EndBatch => "ending batch".to_owned(),
        MetaAction::ClearFacts => "facts cleared".to_owned(),
        MetaAction::ClearHostErrors => "cleared host errors".to_owned(),
        MetaAction::RefreshInventory => "inventory successfully refreshed".to_owned(),
        MetaAction::RepeatPlaybook => "repeating the playbook after its last play".to_owned(),
        MetaAction::ResetConnection => "reset connection".to_owned(),
        MetaAction::Noop => "noop".to_owned(),
    }
}

/// Returns the consequence of a false condition.
fn consequence(action: MetaAction, host: &str, position: &Position) -> String {
    match action {
        MetaAction::FlushHandlers => format!("not running handlers for {host}"),
        MetaAction::EndHost => format!("continuing execution for {host}"),
        MetaAction::EndRole => format!("continuing role {} for {host}", position.role_name()),
        MetaAction::EndPlay => "continuing play".to_owned(),
        MetaAction::EndBatch => "continuing current batch".to_owned(),
        MetaAction::ClearFacts => format!("not clearing facts and fact cache for {host}"),
        MetaAction::ClearHostErrors => format!("not clearing host error state for {host}"),
        MetaAction::RepeatPlaybook => "not repeating the playbook".to_owned(),
        // These ignore conditions.
        MetaAction::Noop | MetaAction::RefreshInventory | MetaAction::ResetConnection => {
            String::new()
        }
    }
}

fn emit(batch: &Batch<'_>, text: String) {
    batch.run.services.events.emit(Event::Meta { text });
}
