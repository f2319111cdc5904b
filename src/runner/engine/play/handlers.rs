//! Handlers: records notifications and runs the notified handlers in order.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use indexmap::IndexSet;

use super::batch::{Batch, Position};
use super::host_state::HostState;
use super::run::Stop;
use crate::engine::task::keywords::render_boolean;
use crate::engine::task::{Notification, TaskOutcome};
use crate::playbook::{Item, Play, Task, Tasks};
use crate::source::Node;
use crate::template::{self, Scope, TemplateError};
use crate::vars::{Layer, TaskLayers};

/// Names of the handlers; None for a name that cannot be rendered.
type Titles = [Option<String>];

/// Occasion on which handlers run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Flush {
    EndOfSection,
    /// `meta: flush_handlers`. It is `rescuable` if an enclosing block handles failures.
    Task {
        rescuable: bool,
    },
}

/// Handlers of a play, in the order in which they run.
pub(super) struct Handlers {
    entries: Vec<Entry>,
    /// Names that hosts have notified since their handlers last ran. They are resolved when the
    /// handlers are flushed, because an include may add other handlers until then.
    notifications: HashMap<String, IndexSet<String>>,
    /// Hosts that run no more handlers, because one of them failed at the end of a section.
    failed: HashSet<String>,
}

struct Entry {
    task: Arc<Task>,
    includes: Vec<Arc<Layer>>,
    /// Number of the list that contains the handler. Each call of `add` starts a new list, and so
    /// does each use of a role in it.
    list: usize,
    notified: HashSet<String>,
}

impl Handlers {
    pub(super) fn new(play: &Play) -> Self {
        let mut handlers =
            Self { entries: Vec::new(), notifications: HashMap::new(), failed: HashSet::new() };
        handlers.add(&play.handlers, &[]);
        handlers
    }

    /// Adds the handlers of an include, with its variables.
    pub(super) fn add(&mut self, items: &[Item], includes: &[Arc<Layer>]) {
        let role = |task: &Task| task.role.as_ref().map(Arc::as_ptr);
        let mut list = self.entries.last().map_or(0, |last| last.list + 1);
        let mut last = None;
        for task in items.iter().flat_map(|item| item.tasks(Tasks::Listed)) {
            if last.replace(role(task)).is_some_and(|before| before != role(task)) {
                list += 1;
            }
            let parameters = task.role.as_ref().and_then(|role| role.includer_parameters());
            self.entries.push(Entry {
                task: task.clone(),
                includes: parameters.into_iter().chain(includes.iter().cloned()).collect(),
                list,
                notified: HashSet::new(),
            });
        }
    }

    /// Returns a handler and the variables of the include that added it.
    pub(super) fn get(&self, index: usize) -> Option<(Arc<Task>, Vec<Arc<Layer>>)> {
        self.entries.get(index).map(|entry| (entry.task.clone(), entry.includes.clone()))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (&Task, &[Arc<Layer>])> {
        self.entries.iter().map(|entry| (&*entry.task, entry.includes.as_slice()))
    }

    /// Records that `host` notifies a name or topic; returns false if no handler has it. If
    /// handlers are running, the notified ones run in the same flush, otherwise in the next one.
    /// `titles` are the names of the handlers.
    pub(super) fn notify(
        &mut self,
        name: &str,
        host: &str,
        running: bool,
        titles: &Titles,
    ) -> bool {
        let wanted = self.resolve(name, titles);
        if running {
            self.mark(&wanted, host);
        } else if !wanted.is_empty() {
            self.notifications.entry(host.to_owned()).or_default().insert(name.to_owned());
        }
        !wanted.is_empty()
    }

    /// Returns true if the host has notified handlers since they last ran.
    fn has_notifications(&self, host: &str) -> bool {
        self.notifications.contains_key(host)
    }

    /// Resolves the notifications of a host before its handlers run.
    fn resolve_notifications(&mut self, host: &str, titles: &Titles) {
        for name in self.notifications.remove(host).unwrap_or_default() {
            let wanted = self.resolve(&name, titles);
            self.mark(&wanted, host);
        }
    }

    fn is_notified(&self, index: usize, host: &str) -> bool {
        self.entries.get(index).is_some_and(|entry| entry.notified.contains(host))
    }

    /// Removes the notification of a handler that is about to run for this host.
    fn clear_notification(&mut self, index: usize, host: &str) {
        if let Some(entry) = self.entries.get_mut(index) {
            entry.notified.remove(host);
        }
    }

    /// Restores the notification of a handler that did not run for this host.
    fn restore_notification(&mut self, index: usize, host: &str) {
        self.mark(&[index], host);
    }

    fn mark(&mut self, wanted: &[usize], host: &str) {
        for index in wanted {
            if let Some(entry) = self.entries.get_mut(*index) {
                entry.notified.insert(host.to_owned());
            }
        }
    }

    /// Returns the handler with this name and the handlers that listen to it. If several have the
    /// name, the last list applies, and in it the first handler. The same rule applies to listening
    /// handlers that share a name.
    fn resolve(&self, name: &str, titles: &Titles) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.entries.len()).collect();
        order.sort_by_key(|index| {
            let list = self.entries.get(*index).map_or(0, |entry| entry.list);
            (std::cmp::Reverse(list), *index)
        });
        let entries = || order.iter().filter_map(|index| Some((*index, self.entries.get(*index)?)));
        let title_of = |index: usize| titles.get(index)?.as_ref();
        // `role : name` refers to a handler of that role. A role of a collection also has a short
        // name.
        let means = |entry: &Entry, text: &str| {
            text == name
                || entry.task.role.as_ref().is_some_and(|role| {
                    let whole = &*role.body.name;
                    let short = crate::playbook::short_role_name(whole);
                    let prefix = name.strip_suffix(text).and_then(|rest| rest.strip_suffix(" : "));
                    prefix.is_some_and(|prefix| prefix == whole || prefix == short)
                })
        };
        let is_named = |(index, entry): &(usize, &Entry)| {
            title_of(*index).is_some_and(|title| means(entry, title))
        };
        let named = entries().find(is_named).map(|(index, _)| index);
        let mut wanted: Vec<usize> = named.into_iter().collect();
        let mut seen = HashSet::new();
        for (index, entry) in entries() {
            let listens = entry.task.listen.iter().any(|topic| means(entry, topic));
            if listens && title_of(index).is_none_or(|title| seen.insert(title)) {
                wanted.push(index);
            }
        }
        wanted
    }
}

impl Batch<'_> {
    pub(super) fn notify(
        &mut self,
        outcome: &TaskOutcome,
        position: &Position,
    ) -> Result<(), Stop> {
        let titles = self.titles();
        for notification in &outcome.notifications {
            if !self.handlers.notify(
                &notification.name,
                &outcome.host,
                position.in_handler,
                &titles,
            ) {
                self.report_missing_handler(notification)?;
            }
        }
        Ok(())
    }

    fn report_missing_handler(&self, notification: &Notification) -> Result<(), Stop> {
        let error = notification.span.error(format!(
            "The requested handler '{}' was not found in either the main handlers list nor in the \
             listening handlers list",
            notification.name
        ));
        if self.run.services.settings.error_on_missing_handler {
            return Err(Stop::Error(error.to_string()));
        }
        self.run.services.warn(error.message);
        Ok(())
    }

    /// Returns the names of the handlers, which are the same for all hosts: they cannot use
    /// variables of hosts.
    fn titles(&self) -> Box<Titles> {
        let title = |(task, includes): (&Task, &[Arc<Layer>])| {
            let node = task.name.as_ref()?;
            let text = node.as_str().filter(|text| !text.contains('{'));
            text.map(str::to_owned).or_else(|| {
                let position = Position { includes: includes.to_vec(), ..Position::default() };
                let scope = self.hostless_scope(task, &position);
                match self.run.services.templar().render(node, &scope) {
                    Ok(title) => Some(template::python_text(&title)),
                    Err(error) => {
                        self.warn_about_unusable(task, node, &error);
                        None
                    }
                }
            })
        };
        self.handlers.all().map(title).collect()
    }

    /// Warns about a handler that cannot be notified, because it has neither a usable name nor
    /// topics.
    fn warn_about_unusable(&self, handler: &Task, name: &Node, error: &TemplateError) {
        if handler.listen.is_empty() {
            let name = name.as_str().unwrap_or_default();
            let text = format!(
                "Handler '{name}' is unusable because it has no listen topics and the name could \
                 not be templated (host-specific variables are not supported in handler names). \
                 The error: {error}"
            );
            self.run.services.warn(text);
        }
    }

    /// Runs the handlers that these hosts have notified.
    pub(super) async fn flush_handlers(
        &mut self,
        hosts: &[String],
        flush: Flush,
    ) -> Result<(), Stop> {
        let rescuable = flush == Flush::Task { rescuable: true };
        let failed_before = self.hosts.states.failed();
        let finishing = self.hosts.states.finishing();
        let forced: Vec<String> = match self.has_forced_handlers()? {
            true => {
                let failed = hosts.iter().filter(|host| self.hosts.states.get(host).has_failed());
                failed.filter(|host| !self.handlers.failed.contains(*host)).cloned().collect()
            }
            false => Vec::new(),
        };
        self.hosts.states.start_finishing(&forced);
        let now: Vec<&String> = hosts
            .iter()
            .filter(|host| self.hosts.is_active(host) && self.handlers.has_notifications(host))
            .collect();
        if !now.is_empty() {
            let titles = self.titles();
            now.into_iter().for_each(|host| self.handlers.resolve_notifications(host, &titles));
        }
        let mut index = 0;
        while let Some((handler, includes)) = self.handlers.get(index) {
            let position =
                Position { rescuable, in_handler: true, includes, ..Position::default() };
            let notified = |host: &&String| self.handlers.is_notified(index, host);
            let runs = hosts.iter().filter(notified).filter(|host| self.hosts.is_active(host));
            let runs: Vec<String> = runs.cloned().collect();
            for host in &runs {
                self.handlers.clear_notification(index, host);
            }
            if !runs.is_empty() {
                self.step_skipped = false;
                self.run_task(&handler, runs.clone(), &position).await?;
                if self.step_skipped {
                    // The handler stays notified until handlers run again.
                    runs.iter().for_each(|host| self.handlers.restore_notification(index, host));
                }
            }
            index += 1;
        }
        // After a failure in `meta: flush_handlers`, `force_handlers` still runs the remaining ones.
        if flush == Flush::EndOfSection {
            let states = &self.hosts.states;
            let again = forced.into_iter().filter(|host| states.get(host) == HostState::Failed);
            self.handlers.failed.extend(again);
            self.handlers.failed.extend(states.failed().difference(&failed_before).cloned());
        }
        self.hosts.states.stop_finishing(&finishing);
        Ok(())
    }

    /// Returns true if failed hosts run their notified handlers. The play's keyword overrides the
    /// settings.
    fn has_forced_handlers(&self) -> Result<bool, Stop> {
        let Some(node) = &self.play.force_handlers else {
            return Ok(self.run.services.settings.force_handlers);
        };
        let Some(host) = self.hosts.names.first() else {
            return Ok(false);
        };
        let layers = TaskLayers { play: self.host_layers(host), ..TaskLayers::default() };
        let scope = self.run.services.manager.task_scope(host, &self.vars(), &layers);
        let scope: Arc<dyn Scope> = Arc::new(scope);
        let forces = render_boolean(self.run.services.templar(), "force_handlers", node, &scope);
        Ok(forces.map_err(Stop::from_failure)?.unwrap_or(self.run.services.settings.force_handlers))
    }
}
