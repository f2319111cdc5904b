//! The parts of the playbooks without which a run fails halfway. `--check` alone would not notice their absence, because
//! it changes nothing that a later step could miss.

use serde::Deserialize;
use serde_json::Value as Json;

use super::copies::{Copy, normal};
use crate::playbook::Task;
use crate::source::{Error, Node};
use crate::upgrade::MODULES;
use kup_node::partial;

const WORKERS: &str = "upgrade-worker.yml";

/// Files, each with the start of the names of the tasks that it needs.
const TASKS: [(&str, &[&str]); 11] = [
    (
        "upgrade-cp.yml",
        &[
            "Install kubeadm",
            "Upgrade the control plane components",
            "Replace kube-proxy on the other",
            "Upgrade CoreDNS",
        ],
    ),
    (WORKERS, &["Install kubeadm", "Upgrade the configuration of a kubelet"]),
    ("tasks/node.yml", &["Restore the node's scheduling state"]),
    ("kubeadm/worker-kubelet.yml", &["Upgrade the kubelet's configuration"]),
    ("kubeadm/kubelet.yml", &["Install kubelet", "Restart the kubelet"]),
    ("kubeadm/packages.yml", &["{{ kup_packages.step"]),
    ("backup.yml", &["Set the backup directory", "Save configuration", "Fetch the saved state"]),
    (
        "kubeadm/rollback-kubelet.yml",
        &[
            "Restore the package versions",
            "Restore the kubelet configuration",
            "Restart the kubelet",
        ],
    ),
    ("rollback/packages.yml", &["Restore the package sources"]),
    ("rollback/static-pods.yml", &["Convert the data", "Restore the saved configuration"]),
    ("tasks/rollback-objects.yml", &["Undo the upgrade's changes"]),
];

/// Tasks that are needed only if kubeadm leaves their work to them, each with the argument for that.
const HELD: [(&str, &str); 2] =
    [("Replace kube-proxy", "hold_proxy"), ("Upgrade CoreDNS", "hold_coredns")];

/// Files, each with the file of tasks that it has to reach.
const IMPORTS: [(&str, &str); 6] = [
    ("upgrade-cp.yml", "kubeadm/control-plane-kubelet.yml"),
    (WORKERS, "kubeadm/worker-kubelet.yml"),
    ("kubeadm/control-plane-kubelet.yml", "kubeadm/kubelet.yml"),
    ("kubeadm/worker-kubelet.yml", "kubeadm/kubelet.yml"),
    ("tasks/package-step.yml", "kubeadm/packages.yml"),
    ("rollback/packages.yml", "kubeadm/rollback-kubelet.yml"),
];

/// Playbooks, each with a phase that it needs in runs of at least this extent.
const PHASES: [(&str, &str, Extent); 6] = [
    ("upgrade.yml", "upgrade-cp.yml", Extent::ControlPlane),
    ("upgrade.yml", WORKERS, Extent::All),
    ("rollback.yml", "rollback/plan.yml", Extent::Part),
    ("rollback.yml", "rollback/packages.yml", Extent::Part),
    ("rollback.yml", "rollback/static-pods.yml", Extent::Part),
    ("rollback.yml", "rollback/objects.yml", Extent::Part),
];

/// Arguments that say what a module does, and have a default.
const ACTIONS: [&str; 2] = ["state", "allow_downgrade"];

const HELP: &str = "put it back, or add a task of your own that does its work; kup-play init --diff shows your edits";

/// The nodes that a run has to upgrade.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(crate) enum Extent {
    /// The nodes that its tags and its limit select.
    Part,
    ControlPlane,
    All,
}

/// Refuses a copy that has lost such a part, unless it has tasks of the user's own that can do the work.
pub(crate) fn check(copy: &Copy, extent: Extent) -> Result<(), Error> {
    let Some(original) = copy.original().filter(|_| copy.is_valid()) else { return Ok(()) };
    let original_of = |task: &Task| {
        let same = original.tasks().filter(|other| {
            is_same(task, other) && normal(task.span.path()).ends_with(normal(other.span.path()))
        });
        same.collect::<Vec<_>>()
    };
    let mut own = Vec::new();
    for task in copy.tasks() {
        // Tasks with one name can have different arguments.
        match original_of(task)
            .into_iter()
            .map(|other| check_arguments(task, other))
            .reduce(Result::or)
        {
            Some(checked) => checked?,
            None => own.push(task),
        }
    }

    let is_as_written = |file: &str| {
        let is_own = |task: &&Task| own.iter().any(|other| std::ptr::eq(*task, *other));
        copy.tasks_of(file).is_some_and(|tasks| !tasks.iter().any(is_own))
    };
    let refuse = |file: &str, part: String| {
        let text = format!(
            "cannot run this copy of the playbooks: {file} lacks {part}, so the run would fail halfway"
        );
        Err(Error::new(text).with_help(HELP))
    };
    for (file, starts) in TASKS.into_iter().filter(|(file, _)| is_as_written(file)) {
        let starts = starts.iter().filter(|start| has_work(copy, start));
        let is_lost = |task: &&Task| {
            !is_kept(copy, file, task) && !own.iter().any(|moved| is_same(task, moved))
        };
        if let Some(task) = starts.flat_map(|start| essential(original, file, start)).find(is_lost)
        {
            return refuse(file, format!("the task '{}' as kup-play wrote it", name(task)));
        }
    }

    let imports = IMPORTS
        .into_iter()
        .filter(|(file, import)| is_as_written(file) && !copy.reaches(file, import));
    let phases = PHASES.into_iter().filter(|(file, phase, least)| {
        own.is_empty() && extent >= *least && copy.has(file) && !copy.has(phase)
    });
    let mut lost = imports.chain(phases.map(|(file, phase, _)| (file, phase)));
    lost.next().map_or(Ok(()), |(file, import)| refuse(file, format!("the steps of {import}")))
}

fn name(task: &Task) -> &str {
    task.name.as_ref().and_then(Node::as_str).unwrap_or_default()
}

fn is_same(task: &Task, other: &Task) -> bool {
    task.module == other.module && name(task) == name(other)
}

pub(super) fn argument(task: &Task, name: &str) -> Option<Json> {
    task.arguments.as_ref()?.get(name).map(Node::to_json)
}

fn essential<'a>(
    playbooks: &'a Copy,
    file: &'a str,
    start: &'a str,
) -> impl Iterator<Item = &'a Task> {
    let tasks = playbooks.tasks_of(file).into_iter().flatten();
    tasks.filter(move |task| {
        normal(task.span.path()).ends_with(file) && name(task).starts_with(start)
    })
}

fn has_work(copy: &Copy, name: &str) -> bool {
    let held = HELD.into_iter().find(|(start, _)| name.starts_with(start));
    held.is_none_or(|(_, hold)| copy.tasks().any(|task| argument(task, hold) == Some(true.into())))
}

/// Returns whether the file of the copy has an original task, with the same action.
fn is_kept(copy: &Copy, file: &str, original: &Task) -> bool {
    let has_action =
        |task: &Task| ACTIONS.iter().all(|name| argument(task, name) == argument(original, name));
    essential(copy, file, name(original)).any(has_action)
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Schema {
    required: Vec<String>,
}

/// Refuses a task that has lost an argument which its module requires. The loader cannot tell that from templates.
fn check_arguments(task: &Task, original: &Task) -> Result<(), Error> {
    let given = original.arguments.as_ref().and_then(Node::as_map).unwrap_or_default();
    let names = given.iter().filter_map(|(name, _)| name.as_str());
    let lost: Vec<_> = names.filter(|name| argument(task, name).is_none()).collect();
    let has_others = task.variable_arguments.is_some() || !task.default_arguments.is_empty();
    let Some(module) = MODULES.find(&task.module).filter(|_| !lost.is_empty() && !has_others)
    else {
        return Ok(());
    };

    // An argument can have another name now.
    if task.arguments.as_ref().and_then(Node::as_map).unwrap_or_default().len() + lost.len()
        > given.len()
    {
        return Ok(());
    }
    let Schema { required } = partial::from_json(&(module.schema)().to_value());
    let is_required = |name: &&str| {
        required.iter().any(|required| required == name)
            || task.module == "set_fact" && lost.len() == given.len()
    };
    match lost.iter().copied().find(is_required) {
        Some(name) => Err(task.span.error(format!("{} needs the argument '{name}'", task.module))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_playbooks_have_each_part() {
        let playbooks = Copy::built_in(["upgrade.yml", "rollback.yml"]);

        for (file, starts) in TASKS {
            for start in starts {
                assert!(essential(&playbooks, file, start).next().is_some(), "{file}: {start}");
            }
        }
        assert!(IMPORTS.iter().all(|(file, import)| playbooks.reaches(file, import)));
        assert!(PHASES.iter().all(|(_, phase, _)| playbooks.has(phase)));
    }
}
