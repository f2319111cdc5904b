//! The controller side of kup-play. The crate is internal: only the program, its tests and its
//! benchmarks use it, and it changes without notice. `docs/architecture.md` describes the whole.

// Its macros for output replace those of the standard library.
#[macro_use]
extern crate kup_runner;

pub mod cli;
mod operator;
mod upgrade;

pub(crate) use kup_kubernetes as kubernetes;
pub(crate) use kup_language::encoding;
pub use kup_language::{secret, source, template, vault};
pub(crate) use kup_runner::{actions, events, exit_code, journal, report, terminal};
pub use kup_runner::{engine, inventory, playbook, settings, transport, vars};
pub use upgrade::engine_settings;
