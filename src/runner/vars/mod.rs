//! The variables of a run: their precedence, the ones that persist between tasks, and the magic
//! variables. Levels are those of Ansible's "Understanding variable precedence".

mod cache;
mod connection;
mod declarations;
mod host_list;
mod magic;
mod manager;
mod scope;
mod state;
mod typed;

pub use crate::template::{Layer, layer_of};

pub use cache::FactCache;
pub use connection::ConnectionVars;
pub use connection::NAMES as CONNECTION_VARIABLES;
pub use declarations::{Argument, Declarations, Kind};
pub use host_list::HostList;
pub use magic::{BatchVars, RunVars, is_magic};
pub use manager::{Manager, SharedInventory, TaskLayers};
pub use scope::TaskScope;
pub use state::{STATE, StateVariable};
pub use typed::{error_at, node_of};
