//! Client for the Kubernetes API. Objects are plain JSON, so that every version from 1.20 on is
//! supported; the `kube` crate handles kubeconfig files, TLS and authentication.

mod api;
pub mod availability;
pub mod catalog;
pub mod cluster;
pub mod components;
pub mod conditions;
mod connect;
mod daemon_sets;
mod data_format;
pub mod discovery;
pub mod drain;
pub mod emulation;
pub mod export;
mod fingerprint;
pub mod health;
pub mod helm;
pub mod host_ports;
pub mod kured;
pub mod last_applied;
pub mod leaders;
pub mod lease;
mod list;
pub mod node;
pub mod node_test;
pub mod objects;
pub mod operators;
pub mod parts;
pub mod path;
pub mod patience;
pub mod placement;
pub mod pod;
pub mod poll;
pub mod ready;
pub mod recreation;
pub mod resources;
pub mod restore;
pub mod rights;
pub mod run_record;
pub mod selector;
pub mod service;
pub mod startup;
#[cfg(feature = "testing")]
pub mod testing;
pub mod view;
pub mod volume;
pub mod wait;
mod watch;

pub use api::{Api, ApiError, MANAGER, Observer, Reconnect};
pub use connect::{Source, client, connect, first_hop, read_kubeconfig, server_of, server_url};
pub use discovery::Resource;
pub use node::Node;
pub use path::{ApiPath, CollectionPath, ObjectPath, Query};
pub use pod::Pod;
pub use ready::is_ready;
