//! Hosts, their groups and their variables. The sources are Ansible's inventories (YAML, INI, JSON,
//! TOML, scripts, host lists, constructed groups and directories of these), the nodes of a
//! Kubernetes cluster, and the directories group_vars/ and host_vars/. Patterns select hosts.

mod address;
mod ancestry;
mod change;
mod constructed;
mod data;
mod directory_entry;
mod file;
mod generator;
mod ini;
mod layers;
mod load;
mod locked;
mod options;
mod pattern;
mod range;
mod script;
mod settings;
mod sources;
mod toml;
mod vars_files;
mod yaml;

pub use address::{host_and_port, short_name};
pub use data::{Inventory, is_localhost};
pub use directory_entry::DirectoryEntry;
pub use layers::Level;
pub use load::{Reader, is_host_list};
pub use pattern::Pattern;
pub use settings::{KnownFacts, Reading, plain};
pub use sources::{CLUSTER, ClusterSource, absolute_source};
