//! A run: its state, from the first playbook to the exit code.

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::Value as Json;
use tokio::sync::Semaphore;

use super::lost_hosts::LostHosts;
use super::recap::Recap;
use super::start_at::StartAt;
use super::stepping::Stepping;
use super::{PlayResult, run_play};
use crate::actions::{Conclusion, Failure, Session, Undo};
use crate::engine::interrupt::{Interrupt, cancellable};
use crate::engine::load::play::{play_scope, required_hosts};
use crate::engine::load::tags::{self, Selection};
use crate::engine::load::{self, LoadError, Prepared, vars_directory};
use crate::engine::resume::{self, Recorder};
use crate::engine::services::Services;
use crate::engine::task::inventory_hosts::InventoryHosts;
use crate::events::{Event, Events};
use crate::exit_code;
use crate::inventory::Inventory;
use crate::journal;
use crate::playbook::{Play, Task, Tasks, reserved};
use crate::settings::unused;
use crate::source::{self, Node};
use crate::template::Scope;
use crate::transport::{Pool, Settings as PoolSettings};

/// Playbooks with their paths.
type Playbooks = Vec<(PathBuf, Vec<Play>)>;

/// State of a run.
pub(super) struct Run {
    pub services: Services,
    pub start_at: StartAt,
    pub stepping: Stepping,
    pub recap: Recap,
    selection: Selection,
    /// The current playbook.
    playbook: Mutex<Option<PathBuf>>,
    /// Limits of tasks with `throttle`, by the task's position and limit.
    throttles: Mutex<HashMap<(String, usize), Arc<Semaphore>>>,
    lost: Mutex<LostHosts>,
    /// Hosts whose variable names have been checked.
    checked_hosts: Mutex<HashSet<String>>,
    /// Set when more hosts failed than `max_fail_percentage` allows, or no host was reachable.
    pub aborted: AtomicBool,
    /// Set by `meta: repeat_playbook`.
    pub repeats: AtomicBool,
}

/// Reason why a run ends before its last task.
#[derive(Debug)]
pub(super) enum Stop {
    /// An error in the playbook rather than a failure of a host.
    Error(String),
    /// A syntax error in a file that was included during the run.
    Parse(String),
    /// The extension does not accept the state in which the tasks have left their subject.
    Failed(String),
    Interrupted,
}

impl Stop {
    fn error(&self) -> Option<&str> {
        match self {
            Self::Error(text) | Self::Parse(text) | Self::Failed(text) => Some(text),
            Self::Interrupted => None,
        }
    }

    /// Creates the error for a play keyword that cannot be templated.
    pub(super) fn from_keyword(name: &str, node: &Node, failure: &Failure) -> Self {
        LoadError::from_keyword(name, node, failure).into()
    }

    pub(super) fn from_failure(failure: Failure) -> Self {
        Self::Error(failure.to_string())
    }
}

impl From<LoadError> for Stop {
    fn from(error: LoadError) -> Self {
        match error.exit_code() {
            exit_code::PARSE => Self::Parse(error.to_string()),
            _ => Self::Error(error.to_string()),
        }
    }
}

/// Runs prepared playbooks and returns the exit code.
pub async fn run(prepared: Prepared, events: Events) -> u8 {
    let interrupt = match Interrupt::listen(events.clone()) {
        Ok(interrupt) => interrupt,
        Err(error) => {
            let text = format!("cannot handle signals: {error}");
            events.emit(Event::Error { text });
            return exit_code::ERROR;
        }
    };
    for text in &prepared.warnings {
        events.emit(Event::Warning { text: text.clone() });
    }
    let (run, playbooks) = Run::start(prepared, events, interrupt);
    let Services { events, session, interrupt, recorder, .. } = &run.services;

    tokio::select! {
        () = session.extension.begin(session) => {}
        () = interrupt.wait() => {}
    }
    let ended = cancellable(pin!(run.run_playbooks(&playbooks))).await;
    let mut ended = ended.unwrap_or(Err(Stop::Interrupted));
    if let Some(name) = run.start_at.missing_task() {
        let text = format!(
            "No matching task \"{name}\" found. Note: --start-at-task can only follow static includes."
        );
        events.emit(Event::Error { text });
    }
    if ended.is_ok() && interrupt.is_requested() {
        ended = Err(Stop::Interrupted);
    }
    let has_succeeded = ended.is_ok() && run.lost().is_empty();
    if !has_succeeded {
        // A task can fail on the changes of another run before a heartbeat has noticed that run.
        session.extension.confirm_lock().await;
        if let (Ok(()) | Err(Stop::Interrupted), Some(text)) = (&ended, session.extension.refusal())
        {
            ended = Err(Stop::Parse(text));
        }
    }

    // Cordons stay if the run succeeded (a playbook may cordon a node on purpose), or if another
    // run holds the lock and may be working on the same nodes.
    if session.extension.has_lost_lock() {
        session.undo.abandon();
    } else if has_succeeded {
        session.undo.forget();
    }
    session.undo.run(events).await;
    let result = run.conclude(&mut ended).await;
    let code = run.exit_code(&ended);
    session.extension.end(session, code == 0).await;

    run.finish(&ended);
    recorder.finish(code, ended.as_ref().err().and_then(Stop::error), result);
    session.pool.close().await;
    interrupt.end();
    code
}

/// Returns the line about the run for the hosts' logs. It has no variables and no arguments, which can be secret.
fn log_line(playbooks: &Playbooks, id: Option<&str>, check: bool) -> String {
    let names = playbooks.iter().map(|(path, plays)| match path.exists() {
        true => path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
        // A single task on the command line has no file.
        false => {
            let tasks = plays.iter().flat_map(|play| &play.tasks);
            let tasks = tasks.flat_map(|item| item.tasks(Tasks::All));
            tasks.map(|task| task.module.clone()).collect::<Vec<_>>().join(", ")
        }
    });
    let names = names.collect::<Vec<_>>().join(", ");
    let id = id.map(|id| format!(" (run {id})")).unwrap_or_default();
    let check = if check { " in check mode" } else { "" };
    format!("{} runs {names}{id}{check}", journal::operator())
}

impl Run {
    fn start(prepared: Prepared, events: Events, interrupt: Interrupt) -> (Self, Playbooks) {
        let Prepared { settings, playbooks, manager, selection, catalogue, recording, .. } =
            prepared;
        let log_line = settings.logs_on_hosts.then(|| {
            let id = recording.as_ref().map(|recording| recording.journal.id());
            log_line(&playbooks, id, settings.check)
        });
        let recorder = Recorder::new(recording);
        let extension = match &settings.extension {
            Some(start) => start.start(&recorder.run_start(settings.break_lock)),
            None => Box::new(()),
        };
        let pool = Arc::new(Pool::new(PoolSettings {
            log_line,
            events: Some(events.clone()),
            ..PoolSettings::default()
        }));
        let hosts = InventoryHosts {
            settings: settings.clone(),
            manager: manager.clone(),
            pool: pool.clone(),
            retired: Mutex::default(),
        };
        let session = Arc::new(Session {
            pool,
            events: events.clone(),
            hosts: Arc::new(hosts),
            undo: Undo::default(),
            extension,
            diff_limit: settings.diff_limit,
            is_ansible: settings.is_lenient(),
        });
        let start_at = StartAt::new(&settings);
        let stepping = Stepping::new(settings.step);
        let slots = Semaphore::new(settings.forks.clamp(1, Semaphore::MAX_PERMITS));
        let last_task = Mutex::default();
        let services = Services {
            settings,
            manager,
            session,
            events,
            catalogue,
            interrupt,
            recorder,
            slots,
            last_task,
        };
        let run = Self {
            services,
            start_at,
            stepping,
            recap: Recap::default(),
            selection,
            playbook: Mutex::default(),
            throttles: Mutex::default(),
            lost: Mutex::default(),
            checked_hosts: Mutex::default(),
            aborted: AtomicBool::new(false),
            repeats: AtomicBool::new(false),
        };
        (run, playbooks)
    }

    async fn run_playbooks(&self, playbooks: &Playbooks) -> Result<(), Stop> {
        let Services { settings, manager, events, .. } = &self.services;
        if settings.flush_cache {
            for host in manager.inventory().host_names() {
                manager.clear_facts(&host);
            }
        }
        for (index, (path, plays)) in playbooks.iter().enumerate() {
            if index > 0 {
                self.recap.emit(events);
            }
            *self.playbook.lock().unwrap_or_else(PoisonError::into_inner) =
                std::path::absolute(path).ok();
            let path = path.display().to_string();
            events.emit(Event::PlaybookStarted { path, plays: plays.len() });
            loop {
                let mut idle = true;
                for play in plays {
                    self.use_variables_of(play).map_err(|error| Stop::Error(error.to_string()))?;
                    match run_play(self, play).await? {
                        PlayResult::NoHosts => {}
                        PlayResult::Completed => idle = false,
                        PlayResult::Stopped => return Ok(()),
                    }
                }
                if idle {
                    required_hosts(manager, plays).map_err(|e| Stop::Error(e.to_string()))?;
                }
                if !self.repeats.swap(false, Ordering::Relaxed) || !self.lost().is_empty() {
                    break;
                }
                manager.forget_variables();
                settings.supervisor.iter().for_each(|supervisor| supervisor.begin_round());
            }
            if !self.lost().is_empty() {
                // As in Ansible, no other playbook starts after hosts were lost.
                return Ok(());
            }
        }
        Ok(())
    }

    pub(super) fn lost(&self) -> MutexGuard<'_, LostHosts> {
        self.lost.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns true if the user has selected the task by its tags.
    pub(super) fn selects(&self, play: &Play, task: &Task) -> bool {
        self.selects_in(task, || play_scope(&self.services.manager, play, None))
    }

    /// Returns true if the user has selected the task by its tags, as they are rendered in this scope.
    pub(super) fn selects_in(&self, task: &Task, scope: impl FnOnce() -> Arc<dyn Scope>) -> bool {
        let tags = tags::render(task.tags(), self.services.templar(), scope);
        self.selection.selects(&tags)
    }

    /// Returns the limit that all hosts of a task with `throttle` share, across batches.
    pub(super) fn throttle(&self, path: &str, hosts: usize) -> Arc<Semaphore> {
        let mut throttles = self.throttles.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (path.to_owned(), hosts);
        throttles
            .entry(key)
            .or_insert_with(|| Arc::new(Semaphore::new(hosts.min(Semaphore::MAX_PERMITS))))
            .clone()
    }

    /// Makes the group_vars/ and host_vars/ of this play apply.
    fn use_variables_of(&self, play: &Play) -> Result<(), source::Error> {
        let Services { settings, manager, .. } = &self.services;
        let directory =
            vars_directory::of_play(settings, &manager.templar().settings().playbook_dir, play);
        if manager.inventory().playbook_directory() == directory.as_deref() {
            return Ok(());
        }
        manager.change_inventory(|inventory| inventory.set_playbook_directory(directory))
    }

    /// Reads the inventory sources again.
    pub(super) fn refresh_inventory(&self) -> Result<(), source::Error> {
        let Services { settings, manager, .. } = &self.services;
        let templar = manager.templar();
        let directory = manager.inventory().playbook_directory().map(PathBuf::from);
        let reading = load::reading(settings, directory.as_deref(), templar, manager.extra())?;
        let (inventory, warnings) = Inventory::load(&settings.inventory, &reading)?;
        for text in warnings {
            self.services.warn(text);
        }
        self.checked_hosts().clear();
        manager.change_inventory(|old| old.refresh(inventory))
    }

    /// Warns about variables of hosts that have the names of keywords, once for each host.
    pub(super) fn warn_about_hosts(&self, hosts: &[String]) {
        for host in hosts {
            if self.checked_hosts().insert(host.clone()) {
                self.warn_about_names(&self.services.manager.inventory().names(host));
            }
        }
    }

    /// Warns about variables that have the names of keywords, or that only Ansible obeys.
    pub(super) fn warn_about_names<T: AsRef<str>>(&self, names: &[T]) {
        let ignored = names.iter().filter_map(|name| unused::variable_warning(name.as_ref()));
        for text in reserved::warnings(names.iter().map(T::as_ref)).into_iter().chain(ignored) {
            self.services.warn(text);
        }
    }

    fn checked_hosts(&self) -> MutexGuard<'_, HashSet<String>> {
        self.checked_hosts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes the lost hosts to a file for `--limit @FILE`.
    fn write_retry_file(&self) {
        let Some(directory) = &self.services.settings.retry_files else {
            return;
        };
        let hosts = self.lost().names();
        let playbook = self.playbook.lock().unwrap_or_else(PoisonError::into_inner).clone();
        let (Some(playbook), false) = (playbook, hosts.is_empty()) else {
            return;
        };
        let path = match directory {
            Some(directory) => directory.join(playbook.file_name().unwrap_or_default()),
            None => playbook,
        };
        let path = path.with_extension("retry");
        let text: String = hosts.iter().map(|host| format!("{host}\n")).collect();
        let made = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        let event = match made.and_then(|()| std::fs::write(&path, text)) {
            Ok(()) => {
                Event::Message { text: format!("\tto retry, use: --limit @{}", path.display()) }
            }
            Err(error) => Event::Warning {
                text: format!("Could not create retry file '{}': {error}", path.display()),
            },
        };
        self.services.events.emit(event);
    }

    /// Asks the extension for the result of the run. That can take time, and can fail the run.
    async fn conclude(&self, ended: &mut Result<(), Stop>) -> Option<Json> {
        let Services { session, interrupt, .. } = &self.services;
        if self.exit_code(ended) == 0 {
            tokio::select! {
                Conclusion { failure, result } = session.extension.conclude(session, 0, None) => {
                    *ended = failure.map(Stop::Failed).map_or(Ok(()), Err);
                    return result;
                }
                () = interrupt.wait() => *ended = Err(Stop::Interrupted),
            }
        }

        let error = ended.as_ref().err().and_then(Stop::error).map(resume::scrubbed);
        session.extension.conclude(session, self.exit_code(ended), error.as_deref()).await.result
    }

    /// Returns the exit code, which reflects the worst result.
    fn exit_code(&self, ended: &Result<(), Stop>) -> u8 {
        match ended {
            Err(Stop::Error(_)) => exit_code::ERROR,
            Err(Stop::Parse(_)) => exit_code::PARSE,
            Err(Stop::Failed(_)) => exit_code::FAILED,
            Err(Stop::Interrupted) => exit_code::INTERRUPTED,
            Ok(()) if self.aborted.load(Ordering::Relaxed) => exit_code::FAILED,
            Ok(()) if self.lost().has_unreachable() => exit_code::PARSE,
            Ok(()) if !self.lost().is_empty() => exit_code::FAILED,
            Ok(()) => 0,
        }
    }

    /// Prints the reason for an early end, and the last recap.
    fn finish(&self, ended: &Result<(), Stop>) {
        self.write_retry_file();
        let events = &self.services.events;
        match ended {
            Err(Stop::Error(text) | Stop::Parse(text)) => {
                return events.emit(Event::Error { text: text.clone() });
            }
            Err(Stop::Failed(text)) => events.emit(Event::Error { text: text.clone() }),
            Err(Stop::Interrupted) => events.emit(Event::Interrupted),
            Ok(()) => {}
        }
        self.recap.emit(events);
    }
}
