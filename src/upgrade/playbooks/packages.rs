//! The file with all steps for Kubernetes' packages.

use std::path::Path;

use super::copies::TEMPLAR;
use super::variables::Variables;
use crate::engine::Settings;
use crate::source::{self};
use kup_host::module_utils::packages::fetched;

pub(crate) const FILE: &str = "kubeadm/packages.yml";
/// The file that runs it. In a copy from 0.3.0, [`FILE`] can only be another file of the user.
pub(crate) const STEPS: &str = "tasks/package-step.yml";

/// Keeps all modules away from the package manager if this text of the file has tasks of the user's own. Returns whether it has.
pub(crate) fn configure(settings: &mut Settings, text: Option<&str>) -> bool {
    // The loader reports a file that is not valid.
    let tasks = text.and_then(|text| source::load_str(text, Path::new(FILE)).ok());
    let modules = tasks.map(|tasks| Variables::from_document(&tasks, &TEMPLAR).keywords);
    let is_own = modules.is_some_and(|modules| !modules.iter().any(|name| name == "kube_packages"));
    if is_own {
        settings.environment.insert(fetched::VARIABLE.to_owned(), "1".to_owned());
    }
    is_own
}
