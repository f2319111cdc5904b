//! The part of kup-play that runs on managed hosts: the agent's server and Ansible's modules.

pub mod agent;
pub mod boolean;
pub mod credentials;
pub mod deadline;
pub mod debug_log;
pub mod format;
pub mod limits;
pub mod lists;
pub mod module_utils;
pub mod modules;
pub mod paths;
pub mod private_directory;
pub mod python_regex;
pub mod python_text;
pub mod quantity;
pub mod system;
pub mod version;
pub mod yaml;
