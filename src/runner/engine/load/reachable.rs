//! Checks the files that tasks may include while the playbook runs, before it begins.

use std::collections::{BTreeSet, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};
use serde_json::json;

use super::dependencies::{matching_paths, name_pattern};
use super::{Checker, LoadError, Prepared};
use crate::playbook::{IncludedContent, Item, Loader, Names, Play, Statement, Task, Tasks};
use crate::source::{self, Error, Node};
use crate::template::normal_path;
use crate::vars::Layer;

/// Problems of the tasks that a playbook can reach.
#[derive(Debug, Default)]
pub struct Problems {
    /// Modules that do not exist.
    pub unknown: Vec<Error>,
    /// Modules that exist in Ansible, but not in kup-play.
    pub unsupported: Vec<Error>,
    /// Other errors in included files.
    pub errors: Vec<Error>,
}

impl Problems {
    /// Returns all problems: one for each module that is missing, and each other one once, because a file can be used
    /// several times.
    pub fn all(self) -> Vec<Error> {
        let mut known = HashSet::new();
        let errors = self.unknown.into_iter().chain(self.errors);
        let errors = errors.filter(|error| known.insert(error.to_string()));
        let mut places: IndexMap<String, (IndexSet<String>, Error)> = IndexMap::new();
        for error in self.unsupported {
            let place = error.span.as_ref().map(|span| format!("\n  --> {span}"));
            let (places, _) =
                places.entry(error.message.clone()).or_insert_with(|| (IndexSet::new(), error));
            places.extend(place);
        }
        let missing = places.into_iter().map(|(message, (places, error))| match places.len() {
            1 => error,
            _ => {
                let places: String = places.into_iter().collect();
                Error { message: message + &places, span: None, ..error }
            }
        });
        errors.chain(missing).collect()
    }

    fn add(&mut self, others: Self) {
        self.unknown.extend(others.unknown);
        self.unsupported.extend(others.unsupported);
        self.errors.extend(others.errors);
    }
}

/// Search for the files that the tasks of a play can include.
pub(super) struct Search<'a> {
    play: &'a Play,
    names: &'a dyn Names,
    /// Files and roles that have been read.
    pub known: HashSet<PathBuf>,
    errors: Vec<Error>,
    /// The tasks of the play and of those files.
    pub tasks: Vec<Arc<Task>>,
    /// Each task that includes a file of tasks, with that file.
    pub includes: Vec<(Arc<Task>, PathBuf)>,
}

impl Prepared {
    /// Checks all files of tasks that the playbooks can include. An upgrade does not begin if one of its tasks is
    /// known to fail. In other playbooks such a task may be there on purpose, for other hosts, so that they only get
    /// warnings about modules.
    pub(super) fn check_reachable(&mut self) -> Result<(), LoadError> {
        let included = self.included_problems(self.plays());
        self.problems.add(included);
        if self.settings.lists_problems {
            return Ok(());
        }
        let problems = std::mem::take(&mut self.problems);
        if self.settings.used_settings.is_some() {
            return LoadError::from_problems(problems.all()).map_or(Ok(()), Err);
        }
        let problems = Problems { errors: Vec::new(), ..problems };
        self.warnings.extend(problems.all().iter().map(Error::to_string));
        Ok(())
    }

    /// Loads plays that are not part of the run, with the files that they can include.
    ///
    /// # Errors
    /// The first problem of the plays.
    pub fn check_ad_hoc(&self, document: &Node) -> Result<(), Error> {
        let checker = Checker::new(
            &self.catalogue,
            self.manager.templar(),
            self.manager.extra(),
            &self.settings,
        );
        let plays = Loader::new(&checker).ad_hoc(document)?;
        let mut problems = checker.take_problems().all();
        problems.extend(self.included_problems(&plays).all());
        problems.into_iter().next().map_or(Ok(()), Err)
    }

    /// Returns the problems in files that the tasks of these plays can include.
    pub(super) fn included_problems<'a>(
        &self,
        plays: impl IntoIterator<Item = &'a Play>,
    ) -> Problems {
        let templar = self.manager.templar();
        let checker = Checker::new(&self.catalogue, templar, self.manager.extra(), &self.settings);
        let checker = checker.strict();
        let (mut known, mut errors) = (HashSet::new(), Vec::new());
        for play in plays {
            let search = Search::run(play, &checker, known);
            known = search.known;
            errors.extend(search.errors);
        }
        Problems { errors, ..checker.take_problems() }
    }

    /// Returns the tags of the playbooks, of further plays, and of the files that they can include, whether or not they are selected.
    ///
    /// # Errors
    /// The further plays cannot be loaded.
    pub fn reachable_tags(&self, further: &Node) -> Result<BTreeSet<String>, Error> {
        let templar = self.manager.templar();
        let checker = Checker::new(&self.catalogue, templar, self.manager.extra(), &self.settings);
        let further = Loader::new(&checker).ad_hoc(further)?;

        let (mut known, mut tags) = (HashSet::new(), BTreeSet::new());
        for play in self.plays().chain(&further) {
            let search = Search::run(play, &checker, known);
            known = search.known;
            tags.extend(
                search.tasks.iter().flat_map(|task| self.task_tags(play, task).into_owned()),
            );
        }
        Ok(tags)
    }
}

impl<'a> Search<'a> {
    /// Reads the files that a play can include, except those that are known.
    pub(super) fn run(play: &'a Play, names: &'a dyn Names, known: HashSet<PathBuf>) -> Self {
        let mut search = Self {
            play,
            names,
            known,
            errors: Vec::new(),
            tasks: Vec::new(),
            includes: Vec::new(),
        };
        for items in [&play.pre_tasks, &play.tasks, &play.post_tasks, &play.handlers] {
            search.items(items);
        }
        search
    }

    fn items(&mut self, items: &[Item]) {
        for task in items.iter().flat_map(|item| item.tasks(Tasks::All)) {
            self.task(task);
        }
    }

    fn task(&mut self, task: &Arc<Task>) {
        self.tasks.push(task.clone());
        match Statement::find(&task.module) {
            Some(Statement::IncludeTasks) => self.tasks_files(task),
            Some(Statement::IncludeRole) => self.roles(task),
            _ => {}
        }
    }

    fn tasks_files(&mut self, task: &Arc<Task>) {
        let Some(file) = task.declaration.quirks.reads_file else { return };
        let name = task.arguments.as_ref().and_then(|arguments| arguments.get(file.argument));
        let Some(name) = name.or(task.free_form.as_ref()).and_then(Node::as_str) else { return };
        let bases = self.bases(task);
        let names = self.names;
        let places = |name: &str| {
            let both = |base: &PathBuf| [base.join(name), base.join(file.directory).join(name)];
            bases
                .iter()
                .flat_map(both)
                .map(|path| names.locate(task.span.path(), path))
                .collect::<Vec<_>>()
        };
        if !has_template(name) {
            match places(name).into_iter().find(|path| names.is_file(path)) {
                Some(path) => self.tasks_file(&path, task, |_| true),
                None => self.errors.push(
                    task.span.error(format!("cannot include {name}: the file does not exist")),
                ),
            }
            return;
        }
        let Some(pattern) = pattern(name) else { return };
        for path in places(&pattern).iter().flat_map(|path| matching_paths(path)) {
            self.tasks_file(&path, task, has_tasks);
        }
    }

    /// Returns the directories in which an included file is searched.
    fn bases(&self, task: &Task) -> Vec<PathBuf> {
        let own = task.span.path().parent().map(PathBuf::from);
        let roles = task.role.iter().flat_map(|role| role.search_path());
        own.into_iter().chain(roles).chain([self.play.directory()]).collect()
    }

    /// Checks a file of tasks, unless it is known or something else.
    fn tasks_file(&mut self, path: &Path, task: &Arc<Task>, is_meant: fn(&Path) -> bool) {
        let path = PathBuf::from(normal_path(&path.to_string_lossy()));
        self.includes.push((task.clone(), path.clone()));
        if self.known.insert(path.clone()) && is_meant(&path) {
            self.load(|loader, directory| loader.tasks_file(&path, task, directory));
        }
    }

    fn roles(&mut self, task: &Arc<Task>) {
        let argument = |names: &[&str]| {
            let arguments = task.arguments.as_ref()?;
            names.iter().find_map(|name| arguments.get(name)?.as_str())
        };
        let Some(name) = argument(&["name", "role"]).filter(|name| !has_template(name)) else {
            return;
        };
        let file = argument(&["tasks_from"]).unwrap_or("main");
        if has_template(file) || !self.known.insert(Path::new("role").join(name).join(file)) {
            return;
        }
        let arguments = Node::from_json(&json!({"name": name, "tasks_from": file}), &task.span);
        self.load(|loader, directory| {
            loader.included_role(task, &arguments, &Layer::new(), directory)
        });
    }

    /// Loads an include, and checks its tasks.
    fn load(&mut self, load: impl FnOnce(&Loader<'_>, &Path) -> Result<IncludedContent, Error>) {
        match load(&Loader::new(self.names), &self.play.directory()) {
            Ok(content) => {
                self.items(&content.items);
                self.items(&content.handlers);
            }
            Err(error) => self.errors.push(error),
        }
    }
}

fn has_template(name: &str) -> bool {
    name.contains("{{") || name.contains("{%")
}

/// Returns the pattern of a file name with a template, unless it could match any file.
fn pattern(name: &str) -> Option<String> {
    let pattern = name_pattern(name);
    let directory = Path::new(&pattern).parent()?;
    let has_fixed_directory = !directory.to_string_lossy().contains('*');
    (has_fixed_directory && pattern != "*" && !pattern.contains("{%")).then_some(pattern)
}

/// Returns whether a file contains a list of tasks, and not a playbook or variables.
fn has_tasks(path: &Path) -> bool {
    let is_yaml =
        path.extension().is_some_and(|extension| extension == "yml" || extension == "yaml");
    let Some(document) = (is_yaml && path.is_file()).then(|| source::load(path)) else {
        return false;
    };
    // An error is reported when the file is loaded.
    document.ok().is_none_or(|document| is_task_list(&document))
}

/// Returns whether a document is a list of tasks, and not a playbook or variables.
pub(super) fn is_task_list(document: &Node) -> bool {
    let play_keywords = [
        "hosts",
        "import_playbook",
        "ansible.builtin.import_playbook",
        "ansible.legacy.import_playbook",
    ];
    let is_task = |item: &Node| {
        item.as_map().is_some() && play_keywords.iter().all(|key| item.get(key).is_none())
    };
    document.as_seq().is_some_and(|items| items.iter().all(is_task))
}
