//! Errors of commands.

use crate::exit_code;

/// Prints an error with its causes, and returns the exit code.
pub(crate) fn failed(error: &anyhow::Error) -> u8 {
    eprintln!("ERROR! {error:#}");
    exit_code::ERROR
}
