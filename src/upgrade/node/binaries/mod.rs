//! Services whose binaries no package owns, such as containerd and etcd with Kubespray.
//!
//! [`Release`] downloads new binaries, [`Replacement`] installs them and restores the previous ones if the new ones do not
//! work, and [`Service`] restarts the systemd unit.

mod last_words;
mod release;
mod replacement;
mod service;

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::time::Duration;

use kup_host::module_utils::files::cannot;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure, packages};
use kup_host::version::Version;
pub(crate) use release::{Checksums, Release};
pub(crate) use replacement::{File, Health, Replacement};
pub(crate) use service::Service;

/// Time for a binary to print its version, or to check its settings.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Runs a binary, and returns its output whatever its exit status is.
pub(crate) fn run(context: &Context, program: &Path, words: &[String]) -> Result<Output, Failure> {
    Process::new(program).args(words).in_context(context).timeout(TIMEOUT).run()
}

/// Returns the version that a binary reports.
pub(crate) fn version(context: &Context, program: &Path) -> Result<Version, Failure> {
    let output = run(context, program, &["--version".to_owned()])?;
    let words = output.stdout.lines().next().unwrap_or_default().split_whitespace();
    words.into_iter().find_map(Version::parse).ok_or_else(|| {
        let reason = output.stderr.lines().next().unwrap_or("it prints no version");
        Failure::new(format!("cannot read the version of {}: {reason}", program.display()))
    })
}

pub(crate) fn is_packaged(context: &Context, program: &Path) -> bool {
    packages::of_host(context).is_some_and(|manager| manager.owns(context, program))
}

/// Creates an empty directory that only its owner can read.
fn create_empty(directory: &Path) -> Result<(), Failure> {
    delete(directory)?;
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
    created.map_err(|error| cannot("create", directory, &error))
}

fn delete(directory: &Path) -> Result<(), Failure> {
    match fs::remove_dir_all(directory) {
        Err(error) if directory.exists() => Err(cannot("delete", directory, &error)),
        _ => Ok(()),
    }
}
