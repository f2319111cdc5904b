//! Runs playbooks and their plays in order.

mod batch;
mod batch_hosts;
mod batches;
mod blocks;
mod custom_stats;
mod debugger;
mod facts;
mod handlers;
mod host_state;
mod hosts;
mod include_loader;
mod includes;
mod lost_hosts;
mod meta;
mod outcome;
mod prompts;
mod recap;
mod roles;
pub(super) mod run;
mod scopes;
mod start_at;
mod stepping;
mod strategy;
mod task_info;
mod vars_files;

use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::load::play::{play_name, play_scope};
use super::services::Services;
use super::supervisor::Omission;
use super::task::keywords::is_check_mode;
use crate::events::Event;
use crate::journal::{self, Record};
use crate::playbook::{Play, Tasks, serial};
use crate::vars::HostList;
use batch::{ActivePlay, Batch};
use batch_hosts::End;
use batches::Batches;
use run::{Run, Stop};
use strategy::Strategy;

/// Maximum number of hosts of a batch that stay connected between tasks, unless there are more
/// forks. Each connection needs a process and several open files.
const CONNECTIONS: usize = 200;

/// Result of a play.
enum PlayResult {
    /// No host matched the pattern.
    NoHosts,
    Completed,
    /// No other play may run.
    Stopped,
}

/// Runs a play on its batches of hosts.
async fn run_play(run: &Run, play: &Play) -> Result<PlayResult, Stop> {
    let services = &run.services;
    let Services { settings, manager, events, .. } = services;
    if services.interrupt.is_requested() {
        return Err(Stop::Interrupted);
    }
    // `hosts` can use the answers.
    let answers = Arc::new(prompts::ask(services, play).await?);
    let scope = play_scope(manager, play, Some(answers.clone()));
    let name = play_name(services.templar(), play, &scope);
    let selected = hosts::select(services, play, &scope)?;
    let hosts = hosts::order(services, play, &scope, selected.clone())?;
    let started = |hosts: Vec<String>| Event::PlayStarted {
        name: name.clone(),
        path: format!("{}:{}", play.span.path().display(), play.span.line),
        hosts,
        check: is_check_mode(services, &play.keywords, &scope),
    };
    // After a failure, the remaining plays of a procedure would look like work that it does.
    let shows_empty =
        || settings.supervisor_of(play.span.path()).is_none() || run.lost().is_empty();
    if hosts.is_empty() {
        tell_supervisor(run, play, Some(Omission::Limit));
        if shows_empty() {
            events.emit(started(Vec::new()));
            events.emit(Event::NoHostsMatched);
        }
        return Ok(PlayResult::NoHosts);
    }
    run.warn_about_names(&scope.names());
    run.warn_about_hosts(&hosts);
    let is_essential =
        settings.supervisor.as_ref().is_some_and(|own| own.is_essential(play, &scope));
    let first_task = if is_essential { Ok(None) } else { run.start_at.first_task(play) };
    tell_supervisor(run, play, (!matches!(first_task, Ok(None))).then_some(Omission::Start));
    let Ok(first_task) = first_task else {
        events.emit(started(hosts));
        return Ok(PlayResult::Completed);
    };
    if is_left_out(run, play) {
        return Ok(PlayResult::Completed);
    }
    let strategy = Strategy::new(services, play, &scope)?;
    // Lost hosts keep their places in the batches, as in Ansible.
    let sizes = hosts::batch_sizes(services, play, &scope, hosts.len())?;
    let mut batches = Batches::new(serial::batches(&hosts, &sizes));
    let run_order = HostList::new(&hosts);
    let hosts = HostList::new(&selected);
    let active_play =
        ActivePlay { run, play, name: name.clone(), hosts, run_order, answers, strategy };
    while let Some(batch) = batches.next(services, &name).await? {
        run.lost().apply_exclusions();
        let size = batch.len();
        let batch: Vec<_> = batch.into_iter().filter(|host| !run.lost().contains(host)).collect();
        if batch.is_empty() {
            if shows_empty() {
                events.emit(started(batch));
            }
            continue;
        }
        // Hosts of earlier batches and plays may be needed again, but not all of them at once.
        let connections = settings.forks.max(batch.len().min(CONNECTIONS));
        services.session.pool.keep_at_most(connections);
        let mut batch = Batch::new(&active_play, batch, size, first_task.clone())?;
        // An upgrade does not list the plays of a rollback that is not needed. Ansible lists every skipped task.
        if settings.used_settings.is_some() && batch.is_skipped() {
            continue;
        }
        events.emit(started(batch.hosts.names.clone()));
        services.recorder.put(|| Record::Play {
            at: journal::now(),
            name: name.clone(),
            hosts: batch.hosts.names.clone(),
        });
        let ran = strategy::run(strategy, &mut batch).await;
        run.lost().add(batch.hosts.lost(), batch.hosts.excluded());
        ran?;
        if batch.hosts.has_too_many_failures() {
            // Ansible prints this once for the task and once for the play.
            events.emit(Event::NoMoreHosts);
            run.aborted.store(true, Ordering::Relaxed);
        }
        if batch.hosts.has_too_many_failures() || batch.hosts.has_lost_all() {
            return Ok(PlayResult::Stopped);
        }
        if batches.has_next() && batch.prevents_next(&scope)? {
            events.emit(Event::NoMoreHosts);
            return Ok(PlayResult::Stopped);
        }
        match batch.hosts.ended() {
            None | Some(End::Batch) => {}
            Some(End::Play) => break,
            Some(End::Run) => {
                run.aborted.store(true, Ordering::Relaxed);
                return Ok(PlayResult::Stopped);
            }
        }
    }
    Ok(PlayResult::Completed)
}

/// Returns whether the tags select nothing in one of the supervisor's plays. Ansible would print it, and gather its facts.
fn is_left_out(run: &Run, play: &Play) -> bool {
    let Some(supervisor) = run.services.settings.supervisor_of(play.span.path()) else {
        return false;
    };
    let items = [&play.pre_tasks, &play.tasks, &play.post_tasks].into_iter().flatten();
    let tasks: Vec<_> = items.flat_map(|item| item.tasks(Tasks::All)).collect();
    tasks.iter().any(|task| supervisor.is_built_in(task))
        && !tasks.iter().any(|task| run.selects(play, task))
}

/// Passes the tasks of a play to the supervisor. `omission` is the reason if the whole play may be left out.
fn tell_supervisor(run: &Run, play: &Play, omission: Option<Omission>) {
    let Some(supervisor) = &run.services.settings.supervisor else { return };
    let items = [&play.pre_tasks, &play.tasks, &play.post_tasks].into_iter().flatten();
    let tasks = items.flat_map(|item| item.tasks(Tasks::Unfailing));

    let supervised = tasks.filter(|task| supervisor.supervises(task.span.path()));
    let tasks: Vec<_> = supervised
        .map(|task| (&**task, (!run.selects(play, task)).then_some(Omission::Tags).or(omission)))
        .collect();
    supervisor.begin_play(&tasks);
}
