//! The file with all steps for Kubernetes' packages.

use std::path::Path;

use crate::engine::Settings;
use crate::playbook::normalise;
use crate::source::{self, Node};
use kup_host::module_utils::packages::fetched;

pub(crate) const FILE: &str = "kubeadm/packages.yml";
/// The file that runs it. In a copy from 0.3.0, [`FILE`] can only be another file of the user.
pub(crate) const STEPS: &str = "tasks/package-step.yml";

/// Keeps all modules away from the package manager if this text of the file has tasks of the user's own. Returns whether it has.
pub(crate) fn configure(settings: &mut Settings, text: Option<&str>) -> bool {
    // The loader reports a file that is not valid.
    let tasks = text.and_then(|text| source::load_str(text, Path::new(FILE)).ok());
    let is_own = tasks.is_some_and(|tasks| !uses_built_in_module(&tasks));
    if is_own {
        settings.environment.insert(fetched::VARIABLE.to_owned(), "1".to_owned());
    }
    is_own
}

fn uses_built_in_module(tasks: &Node) -> bool {
    let mut entries = tasks.as_seq().into_iter().flatten().filter_map(Node::as_map).flatten();
    entries.any(|(key, value)| {
        key.as_str().is_some_and(|key| normalise(key) == "kube_packages")
            || uses_built_in_module(value)
    })
}
