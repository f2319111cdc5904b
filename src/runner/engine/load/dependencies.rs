//! Finds the files that a run may read while it runs: included files, templates and files of
//! variables. A template in a name matches any string, so the result may contain too many files,
//! but not too few.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Component, Path, PathBuf};

use crate::actions::Registry;
use crate::playbook::{Play, Statement, Task, Tasks, normalise};
use crate::source::{self, Node, Yaml};
use kup_host::module_utils::glob;

/// The user's files that a run depends on.
#[derive(Debug, Default)]
pub struct Dependencies {
    pub files: BTreeSet<PathBuf>,
    pub changes_clusters: bool,
}

/// Directories that are searched for files.
pub struct SearchPaths<'a> {
    /// Directory of the playbook.
    pub playbook: Option<&'a Path>,
    pub roles: &'a [PathBuf],
    /// Modules, which declare the files that they read.
    pub modules: &'a Registry,
}

impl Dependencies {
    /// Returns the files that plays may read in addition to their own tasks.
    pub fn from_plays<'a>(plays: impl Iterator<Item = &'a Play>, search: &SearchPaths<'_>) -> Self {
        let mut dependencies = Self::default();
        for play in plays {
            for node in &play.vars_files {
                let alternatives = node.as_seq().unwrap_or(std::slice::from_ref(node));
                for name in alternatives.iter().filter_map(Node::as_str) {
                    dependencies.add(play.span.path(), "vars", name, search);
                }
            }
            let sections = [&play.pre_tasks, &play.tasks, &play.post_tasks, &play.handlers];
            for task in sections.into_iter().flatten().flat_map(|item| item.tasks(Tasks::All)) {
                dependencies.follow_task(task, search);
            }
        }
        dependencies
    }

    fn follow_task(&mut self, task: &Task, search: &SearchPaths<'_>) {
        let path = task.span.path();
        let free = task.free_form.as_ref().and_then(Node::as_str);
        self.follow(path, &task.module, free, task.arguments.as_ref(), search);
    }

    /// Adds the files that a task in the file at `path` names.
    fn follow(
        &mut self,
        path: &Path,
        module: &str,
        free: Option<&str>,
        arguments: Option<&Node>,
        search: &SearchPaths<'_>,
    ) {
        let argument = |names: &[&str]| {
            let given = names.iter().find_map(|name| arguments?.get(name)?.as_str());
            given.or(free).map(str::to_owned)
        };
        let statement = Statement::find(module);
        if statement.is_some_and(Statement::is_role) {
            if let Some(name) = argument(&["name", "role"]) {
                self.role(&name, search);
            }
            return;
        }
        let file = search.modules.declaration(module).quirks.reads_file;
        let name = file.and_then(|file| Some((file.directory, argument(&[file.argument])?)));
        let Some((directory, name)) = name else { return };
        let files = self.add(path, directory, &name, search);
        if statement.is_some() {
            files.iter().for_each(|file| self.read(file, search));
        }
    }

    /// Adds the files that a name may refer to, and returns the new ones.
    fn add(
        &mut self,
        of: &Path,
        directory: &str,
        name: &str,
        search: &SearchPaths<'_>,
    ) -> Vec<PathBuf> {
        let own = of.parent().into_iter().flat_map(|own| [Some(own), own.parent()]).flatten();
        let bases: BTreeSet<PathBuf> = own
            .chain(search.playbook)
            .flat_map(|base| [base.to_owned(), base.join(directory)])
            .collect();
        let found = bases.iter().flat_map(|base| matching_paths(&base.join(name_pattern(name))));
        let files: BTreeSet<_> = found.filter(|path| path.is_file()).collect();
        let files = files.into_iter().filter(|file| !name.contains("{{") || fits(file, directory));
        files.filter(|file| self.files.insert(file.clone())).collect()
    }

    fn role(&mut self, name: &str, search: &SearchPaths<'_>) {
        let default = search.playbook.map(|directory| directory.join("roles"));
        let directories =
            default.iter().chain(search.roles).map(|directory| directory.join(name_pattern(name)));
        let roles: BTreeSet<_> = directories.flat_map(|role| matching_paths(&role)).collect();
        for role in roles {
            for part in ["tasks", "handlers", "defaults", "vars", "meta", "templates"] {
                for file in files_below(&role.join(part)) {
                    if self.files.insert(file.clone()) && matches!(part, "tasks" | "handlers") {
                        self.read(&file, search);
                    }
                }
            }
        }
    }

    /// Adds the files that a file of tasks names. If it cannot be read, the error is reported when
    /// it is included.
    fn read(&mut self, path: &Path, search: &SearchPaths<'_>) {
        if let Ok(document) = source::load(path) {
            self.walk(path, &document, search);
        }
    }

    fn walk(&mut self, path: &Path, node: &Node, search: &SearchPaths<'_>) {
        match &node.value {
            Yaml::Seq(items) => items.iter().for_each(|item| self.walk(path, item, search)),
            Yaml::Map(entries) => {
                for (key, value) in entries {
                    let module = normalise(key.as_str().unwrap_or_default());
                    self.changes_clusters |=
                        search.modules.can_change_clusters(&module, value.as_str());
                    self.follow(path, &module, value.as_str(), Some(value), search);
                    self.walk(path, value, search);
                }
            }
            _ => {}
        }
    }
}

/// Returns whether a file can be one of those that belong in a directory with this name. A template also matches the log of
/// the run and notes next to a playbook, whose changes must not prevent its resumption.
fn fits(file: &Path, directory: &str) -> bool {
    let is_map = |node: &Node| node.as_map().is_some();
    let has_tasks = |node: Node| node.as_seq().is_some_and(|items| items.iter().all(is_map));
    match directory {
        _ if file.extension().is_some_and(|ending| ending == "yml" || ending == "yaml") => true,
        "tasks" => source::load(file).is_ok_and(has_tasks),
        "vars" => source::load(file).is_ok_and(|node| is_map(&node)),
        _ => true,
    }
}

/// Replaces each template in a name by a star.
pub(super) fn name_pattern(name: &str) -> String {
    let mut pattern = String::new();
    let mut rest = name;
    while let Some((before, template)) = rest.split_once("{{") {
        pattern += before;
        pattern.push('*');
        rest = template.split_once("}}").map_or("", |(_, after)| after);
    }
    pattern + rest
}

/// Returns the paths that match a path with stars. A star does not match `/`.
pub(super) fn matching_paths(pattern: &Path) -> Vec<PathBuf> {
    let mut found = vec![PathBuf::new()];
    for component in pattern.components() {
        let text = component.as_os_str().to_string_lossy();
        found = match component {
            Component::Normal(_) if text.contains('*') => {
                found.iter().flat_map(|directory| matching_entries(directory, &text)).collect()
            }
            Component::ParentDir => {
                found.iter().filter_map(|path| path.parent().map(PathBuf::from)).collect()
            }
            _ => found.into_iter().map(|path| path.join(component)).collect(),
        };
    }
    found.retain(|path| path.exists());
    found
}

fn matching_entries(directory: &Path, pattern: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let matches = |entry: &fs::DirEntry| {
        entry.file_name().to_str().is_some_and(|name| glob::matches(pattern, name))
    };
    entries.filter(matches).map(|entry| entry.path()).collect()
}

/// Lists all files below a directory.
pub(super) fn files_below(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        // Links to directories are not followed, because they may lead anywhere.
        match entry.file_type() {
            Ok(kind) if kind.is_dir() => files.extend(files_below(&path)),
            _ if path.is_file() => files.push(path),
            _ => {}
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(directory: &Path, path: &str, text: &str) -> PathBuf {
        let path = directory.join(path);
        fs::create_dir_all(path.parent().expect("a parent")).expect("made");
        fs::write(&path, text).expect("written");
        path
    }

    #[test]
    fn template_in_file_name_matches_any_text() {
        assert_eq!(name_pattern("tasks/{{ a }}-x.yml"), "tasks/*-x.yml");
        assert_eq!(name_pattern("plain.yml"), "plain.yml");
        assert_eq!(name_pattern("{{ open"), "*");
    }

    #[test]
    fn dependencies_include_files_of_nested_includes() {
        let directory = tempfile::tempdir().expect("a directory");
        let root = directory.path();
        let site = write(root, "site.yml", "");
        let first = write(root, "tasks/install-apt.yml", "- include_tasks: deeper.yml\n");
        let deeper = write(root, "tasks/deeper.yml", "- block:\n  - include_role: {name: node}\n");
        let role = write(
            root,
            "roles/node/tasks/main.yml",
            "- kubernetes.core.helm: {name: a}\n- template: {src: t.j2, dest: /x}\n",
        );
        let template = write(root, "roles/node/templates/t.j2", "x");
        write(root, "tasks/other.yml", "- debug:\n");
        let mut dependencies = Dependencies::default();
        let search =
            SearchPaths { playbook: Some(root), roles: &[], modules: &Registry::default() };
        dependencies.follow(
            &site,
            "include_tasks",
            Some("tasks/install-{{ pkg }}.yml"),
            None,
            &search,
        );
        let expected = BTreeSet::from([first, deeper, role, template]);
        assert_eq!(dependencies.files, expected);
        assert!(dependencies.changes_clusters);
    }

    #[test]
    fn files_are_read_once_when_they_include_each_other() {
        let directory = tempfile::tempdir().expect("a directory");
        let site = write(directory.path(), "site.yml", "");
        write(directory.path(), "a.yml", "- include_tasks: b.yml\n");
        write(directory.path(), "b.yml", "- include_tasks: a.yml\n");
        let mut dependencies = Dependencies::default();
        let search = SearchPaths {
            playbook: Some(directory.path()),
            roles: &[],
            modules: &Registry::default(),
        };
        dependencies.follow(&site, "include_tasks", Some("a.yml"), None, &search);
        assert_eq!(dependencies.files.len(), 2);
        assert!(!dependencies.changes_clusters);
    }
}
