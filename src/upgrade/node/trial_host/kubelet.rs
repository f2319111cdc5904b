//! The next version of the kubelet, with the settings of this host.

use std::fs;
use std::path::Path;

use super::Refusal;
use super::isolation::{self, FILES};
use crate::edits::file;
use crate::flags;
use crate::kubelet::{dry_start, options};
use crate::layout::KUBELET;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::cannot;

/// The only flag that kubeadm removes in the same upgrade in which the kubelet drops it.
const REMOVED_BY_KUBEADM: &str = "pod-infra-container-image";

/// Hides the kubelet's configuration behind another one, for the processes of the trial.
pub(super) fn replace_configuration(text: &str) -> Result<(), Failure> {
    let (copy, own) = (Path::new(FILES).join("kubelet.yaml"), file(KUBELET));
    let bound = fs::write(&copy, text).and_then(|()| kup_host::system::bind(&copy, own.as_ref()));
    bound.map_err(|error| cannot("hide", Path::new(&own), &error))
}

/// Returns the message of the new kubelet if it refuses its flags, its configuration or a feature gate.
pub(super) fn check(program: &Path, arguments: &[String]) -> Result<Option<Refusal>, Failure> {
    if arguments.is_empty() {
        return Ok(None);
    }
    let arguments = flags::without(arguments, |name| name == REMOVED_BY_KUBEADM);

    let message = dry_start::refusal(isolation::process(program), &arguments, Path::new(FILES))?;
    Ok(message.map(|message| {
        let file = options::kubelet_file_with(Path::new("/"), &message);
        Refusal { component: KUBELET.to_owned(), message, file }
    }))
}
