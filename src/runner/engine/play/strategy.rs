//! Strategies: the order in which the hosts of a batch run its tasks.

use std::pin::pin;
use std::sync::Arc;

use futures::StreamExt;

use super::batch::Batch;
use super::run::Stop;
use crate::engine::interrupt::cancellable;
use crate::engine::services::Services;
use crate::engine::task::keywords;
use crate::engine::task::keywords::{ANY_ERRORS_FATAL, BooleanKeyword, RUN_ONCE};
use crate::playbook::{Play, Task};
use crate::template::Scope;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Strategy {
    /// All hosts finish a task before the next one starts.
    Linear,
    /// Like linear, but opens the debugger for each task that fails.
    Debug,
    /// Each host continues with the next task immediately.
    Free,
    /// Like free, but no more hosts run the play at the same time than there are forks.
    HostPinned,
}

/// Warns about keywords of a task that have no effect if hosts run independently. Ansible calls both of
/// these strategies free.
pub(super) fn warn_about_keywords(services: &Services, task: &Task, scope: &Arc<dyn Scope>) {
    let is_set = |keyword: BooleanKeyword| {
        keyword.value(services.templar(), &task.keywords, scope).ok().flatten() == Some(true)
    };
    if is_set(RUN_ONCE) {
        services.warn(
            "Using run_once with the free strategy is not currently supported. \
             This task will still be executed for every host in the inventory list.",
        );
    }
    if is_set(ANY_ERRORS_FATAL) {
        services.warn(APART.replace("{}", "any_errors_fatal"));
    }
}

const APART: &str = "Using {} with the free strategy is not supported, \
                     as tasks are executed independently on each host";

impl Strategy {
    /// Returns the strategy of a play, or else that of the settings.
    pub(super) fn new(
        services: &Services,
        play: &Play,
        scope: &Arc<dyn Scope>,
    ) -> Result<Self, Stop> {
        let name = match &play.strategy {
            Some(node) => keywords::render_string(services.templar(), node, scope)
                .map_err(|failure| Stop::from_keyword("strategy", node, &failure))?,
            None if services.settings.is_users_play(play) => services.settings.strategy.clone(),
            None => None,
        };
        let name = name.as_deref().unwrap_or("linear");
        match name.strip_prefix("ansible.builtin.").unwrap_or(name) {
            "linear" => Ok(Self::Linear),
            "debug" => Ok(Self::Debug),
            "free" => Ok(Self::Free),
            "host_pinned" => Ok(Self::HostPinned),
            other => {
                let span = play.strategy.as_ref().map_or(&play.span, |node| &node.span);
                let error = span.error(format!("Invalid play strategy specified: {other}"));
                Err(Stop::Error(error.to_string()))
            }
        }
    }
}

/// Runs the play on a batch of its hosts.
pub(super) async fn run(strategy: Strategy, batch: &mut Batch<'_>) -> Result<(), Stop> {
    let services = &batch.run.services;
    let at_once = match strategy {
        Strategy::Linear | Strategy::Debug => return batch.run_sections().await,
        // The number of concurrent tasks is limited where they start.
        Strategy::Free => batch.hosts.names.len().max(1),
        Strategy::HostPinned => services.settings.forks.max(1),
    };
    if batch.play.max_fail_percentage.is_some() {
        services.warn(APART.replace("{}", "max_fail_percentage"));
    }
    let singles: Vec<_> = batch.hosts.names.iter().map(|host| batch.for_host(host)).collect();
    let mut running = futures::stream::iter(singles.into_iter().map(async |mut single| {
        let ran = cancellable(pin!(single.run_sections())).await;
        (single, ran.unwrap_or(Err(Stop::Interrupted)))
    }))
    .buffer_unordered(at_once);
    let mut ended = Ok(());
    while let Some((single, ran)) = running.next().await {
        batch.hosts.states.merge(single.hosts.states);
        ended = ended.and(ran);
    }
    ended
}
