//! The runner of Ansible's playbooks. A program adds modules of its own through [`actions::Registry`], and follows a run through
//! [`actions::Extension`] and [`engine::Supervisor`]. The crate is internal, and changes without notice.

// First, for its macros.
#[macro_use]
pub mod terminal;

pub mod actions;
pub mod engine;
pub mod events;
pub mod exit_code;
pub mod inventory;
pub mod journal;
pub mod playbook;
pub mod report;
pub mod settings;
pub mod transport;
pub mod vars;

pub use kup_language::{binary, collections, encoding, secret, source, template, vault};
