//! Services that the tasks of a run share.

use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::Semaphore;

use super::catalogue::Catalogue;
use super::interrupt::Interrupt;
use super::resume::Recorder;
use super::settings::Settings;
use crate::actions::Session;
use crate::events::{Event, Events, TaskInfo};
use crate::template::Templar;
use crate::vars::{Manager, TaskLayers, TaskScope};

/// Settings, variables and connections of a run, and the records about it.
pub(super) struct Services {
    pub settings: Settings,
    pub manager: Arc<Manager>,
    pub session: Arc<Session>,
    pub events: Events,
    pub catalogue: Arc<Catalogue>,
    pub interrupt: Interrupt,
    pub recorder: Recorder,
    /// Limits the number of concurrent tasks to the number of forks.
    pub slots: Semaphore,
    /// The task whose header was printed last.
    pub last_task: Mutex<Option<Arc<TaskInfo>>>,
}

impl Services {
    pub(super) fn templar(&self) -> &Templar {
        self.manager.templar()
    }

    pub(super) fn warn(&self, text: impl Into<String>) {
        self.events.emit(Event::Warning { text: text.into() });
    }

    /// Returns the variables of a host outside of any task. An unknown name is treated as an
    /// address.
    pub(super) fn host_scope(&self, host: &str) -> TaskScope {
        self.manager.host_scope(host).unwrap_or_else(|| {
            self.manager.task_scope(host, &Arc::default(), &TaskLayers::default())
        })
    }

    /// Prints the header of a task that runs on this number of hosts.
    pub(super) fn emit_task(&self, task: &Arc<TaskInfo>, hosts: usize) {
        *self.last_task.lock().unwrap_or_else(PoisonError::into_inner) = Some(task.clone());
        self.events.emit(Event::TaskStarted { task: task.clone(), hosts });
    }

    /// Prints the task's header unless it was printed last. For strategies in which hosts proceed
    /// independently.
    pub(super) fn emit_task_if_new(&self, task: &Arc<TaskInfo>) {
        let last_task = self.last_task.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if last_task
            .is_none_or(|last_task| (&last_task.name, &last_task.path) != (&task.name, &task.path))
        {
            self.emit_task(task, 1);
        }
    }
}
