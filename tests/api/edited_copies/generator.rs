//! Edits of a copy of the playbooks, as an operator could make them.

use std::fmt;

use rand::prelude::*;
use serde_yaml::{Mapping, Value as Yaml};

use crate::support::test::Test;

/// The files with the steps of a routine upgrade and of its rollback.
const FILES: [&str; 17] = [
    "upgrade.yml",
    "backup.yml",
    "download.yml",
    "upgrade-cp.yml",
    "upgrade-worker.yml",
    "verify.yml",
    "tasks/node.yml",
    "tasks/node-test.yml",
    "tasks/package-step.yml",
    "kubeadm/packages.yml",
    "kubeadm/kubelet.yml",
    "kubeadm/worker-kubelet.yml",
    "kubeadm/control-plane-kubelet.yml",
    "kubeadm/rollback-kubelet.yml",
    "rollback.yml",
    "rollback/packages.yml",
    "rollback/static-pods.yml",
];
const SECTIONS: [&str; 3] = ["tasks", "block", "always"];
/// Keys with a mapping that are not modules.
const KEYWORDS: [&str; 3] = ["vars", "loop_control", "args"];
const STEP: &str = "{name: My step, copy: {dest: /etc/site, content: new}, changed_when: true, notify: My handler}";
const HANDLERS: &str = "[{name: My handler, file: {path: /etc/site, state: touch}}]";

#[derive(Clone, Debug)]
pub(super) enum Change {
    Remove,
    /// Adds a step with a handler before the task.
    AddStep,
    RenamePackages,
    /// Inverts a flag, or removes another argument.
    Argument(String),
}

/// A change of one task or import.
#[derive(Clone, Debug)]
pub(super) struct Edit {
    file: &'static str,
    /// Index in each list on the way to the task, with the key of the next list.
    path: Vec<(usize, &'static str)>,
    index: usize,
    title: String,
    change: Change,
}

impl fmt::Display for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} in {}: {}", self.change, self.file, self.title)
    }
}

/// Returns all edits of a new copy in a fixed, shuffled order.
pub(super) fn all(user: &Test) -> Vec<Edit> {
    let mut edits = Vec::new();
    for file in FILES {
        collect(file, &[], &read(user, file), &mut edits);
    }
    edits.shuffle(&mut StdRng::seed_from_u64(1));
    edits
}

/// Returns the first edit of a kind for a task, which is named by its name or by the file that it imports.
pub(super) fn find(user: &Test, file: &'static str, title: &str, change: Change) -> Edit {
    let mut edits = Vec::new();
    collect(file, &[], &read(user, file), &mut edits);
    Edit { change, ..edits.into_iter().find(|edit| edit.title == title).expect("the task") }
}

fn collect(file: &'static str, path: &[(usize, &'static str)], list: &Yaml, edits: &mut Vec<Edit>) {
    for (index, task) in list.as_sequence().into_iter().flatten().enumerate() {
        let sections: Vec<_> = SECTIONS.into_iter().filter(|key| task.get(key).is_some()).collect();
        for key in &sections {
            collect(file, &[path, &[(index, *key)]].concat(), &task[key], edits);
        }
        if !sections.is_empty() {
            continue;
        }

        let title = ["name", "import_playbook", "import_tasks", "meta"]
            .iter()
            .find_map(|key| task[key].as_str());
        let title = title.expect("a name").to_owned();
        let arguments = arguments_of(&mut task.clone()).cloned().unwrap_or_default();
        let arguments =
            arguments.keys().filter_map(Yaml::as_str).map(|name| Change::Argument(name.to_owned()));

        let mut changes: Vec<_> = arguments.chain([Change::Remove]).collect();
        changes.extend(file.ends_with("kubelet.yml").then_some(Change::AddStep));
        changes.extend(task.get("kube_packages").map(|_| Change::RenamePackages));
        edits.extend(changes.into_iter().map(|change| Edit {
            file,
            path: path.to_vec(),
            index,
            title: title.clone(),
            change,
        }));
    }
}

fn arguments_of(task: &mut Yaml) -> Option<&mut Mapping> {
    let is_module = |key: &Yaml| !KEYWORDS.iter().any(|keyword| key == keyword);
    task.as_mapping_mut()?
        .iter_mut()
        .filter(|(key, _)| is_module(key))
        .find_map(|(_, value)| value.as_mapping_mut())
}

impl Edit {
    pub(super) fn apply(&self, user: &Test) {
        let mut document = read(user, self.file);
        let list = self.path.iter().fold(&mut document, |list, (index, key)| &mut list[index][key]);
        let list = list.as_sequence_mut().expect("a list");

        match &self.change {
            Change::Remove => drop(list.remove(self.index)),
            Change::AddStep => list.insert(self.index, yaml(STEP)),
            Change::RenamePackages => {
                let names = "{{ kup_packages.names | map('regex_replace', '^', 'acme-') | list }}";
                list[self.index]["kube_packages"]["packages"] = names.into();
            }
            Change::Argument(name) => {
                let arguments = arguments_of(&mut list[self.index]).expect("arguments");
                if let Some(Yaml::Bool(flag)) = arguments.shift_remove(name) {
                    arguments.insert(name.as_str().into(), (!flag).into());
                }
            }
        }
        write(user, self.file, &document);

        if matches!(self.change, Change::AddStep) {
            ["upgrade-cp.yml", "upgrade-worker.yml", "rollback/packages.yml"]
                .iter()
                .for_each(|file| add_handlers(user, file));
        }
    }
}

fn add_handlers(user: &Test, file: &str) {
    let mut plays = read(user, file);
    for play in
        plays.as_sequence_mut().into_iter().flatten().filter(|play| play.get("hosts").is_some())
    {
        play["handlers"] = yaml(HANDLERS);
    }
    write(user, file, &plays);
}

fn yaml(text: &str) -> Yaml {
    serde_yaml::from_str(text).expect("valid YAML")
}

fn read(user: &Test, file: &str) -> Yaml {
    yaml(&user.read(file))
}

fn write(user: &Test, file: &str, document: &Yaml) {
    user.file(
        file,
        format!("# kup-play: {file}\n{}", serde_yaml::to_string(document).expect("YAML")),
    );
}
