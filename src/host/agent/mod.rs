//! The agent, which runs on managed hosts: `kup-play agent` reads framed requests from stdin, runs
//! host modules and writes framed responses to stdout. It uses plain threads, so that it starts in
//! milliseconds without a runtime.

mod external;
pub mod job;
pub mod protocol;
mod relay;
mod scratch;
mod server;
mod system_log;
mod task;

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use crate::node::trial_host;

pub use server::{serve, serve_stdio};

/// Runs the host side of the program if the arguments ask for it: `agent [DIRECTORY]`, `agent-job
/// DIRECTORY` or `agent-trial`.
pub fn main(arguments: &[OsString]) -> Option<ExitCode> {
    let dir = arguments.get(2).map(Path::new);
    let code = match arguments.get(1)?.to_str()? {
        "agent" => serve_stdio(dir),
        trial_host::COMMAND => trial_host::run(dir),
        job::COMMAND => job::run(dir.unwrap_or(Path::new(""))),
        _ => return None,
    };
    Some(ExitCode::from(u8::try_from(code).unwrap_or(1)))
}
