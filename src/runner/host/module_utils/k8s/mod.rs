//! The way in which the modules of kubernetes.core choose their cluster and their account. It runs on the task's host,
//! whose files and environment count.

mod connection;
mod kubeconfig;
pub mod kubectl;
mod plugin;
mod target;
mod variables;

pub use connection::{Connection, KubeconfigArgument, Library};
pub use kubeconfig::{Cluster, User};
pub use target::{Problem, Target};
pub use variables::Variables;
