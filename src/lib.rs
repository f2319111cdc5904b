//! The controller side of kup-play. The crate is internal: only the program, its tests and its
//! benchmarks use it, and it changes without notice. `docs/architecture.md` describes the whole.

// First, for its macros.
#[macro_use]
mod terminal;

mod actions;
pub mod cli;
pub mod engine;
mod events;
mod exit_code;
pub mod inventory;
mod journal;
mod operator;
pub mod playbook;
mod report;
pub mod settings;
pub mod transport;
mod upgrade;
pub mod vars;

pub(crate) use kup_kubernetes as kubernetes;
pub(crate) use kup_language::{binary, collections, encoding};
pub use kup_language::{secret, source, template, vault};
