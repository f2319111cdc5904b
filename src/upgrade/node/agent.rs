//! The commands that kup-play starts on a host.

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use crate::{HOST_MODULES, trial_host};

/// Runs the agent, one of its jobs or a trial, if the arguments ask for that.
pub fn main(arguments: &[OsString]) -> Option<ExitCode> {
    let code = match arguments.get(1)?.to_str()? {
        trial_host::COMMAND => trial_host::run(arguments.get(2).map(Path::new)),
        _ => kup_host::agent::main(arguments, HOST_MODULES)?,
    };
    Some(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}
