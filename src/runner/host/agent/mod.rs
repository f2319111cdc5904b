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

use crate::modules::Modules;

/// Runs the host side of the program if the arguments ask for it: `agent [DIRECTORY]` or `agent-job
/// DIRECTORY`. Returns the exit code.
pub fn main(arguments: &[OsString], modules: Modules) -> Option<i32> {
    let dir = arguments.get(2).map(Path::new);
    match arguments.get(1)?.to_str()? {
        "agent" => Some(server::serve_stdio(dir, modules)),
        job::COMMAND => Some(job::run(dir.unwrap_or(Path::new("")), modules)),
        _ => None,
    }
}
