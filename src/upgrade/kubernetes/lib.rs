//! Client for the Kubernetes API. Objects are partial structs, so that every version from 1.20 on is
//! supported; the `kube` crate handles kubeconfig files, TLS and authentication.

pub mod addon;
pub mod admission;
mod api;
pub mod availability;
pub mod catalog;
pub mod cluster;
pub mod components;
pub mod conditions;
mod connect;
pub mod cron_jobs;
pub mod daemon_sets;
mod data_format;
pub mod discovery;
pub mod distribution;
pub mod drain;
pub mod emulation;
pub mod export;
mod fingerprint;
pub mod health;
pub mod helm;
pub mod host_ports;
mod http_client;
mod kubeconfig;
pub mod kured;
pub mod last_applied;
pub mod leaders;
pub mod lease;
mod list;
pub mod log_line;
mod login;
pub mod node;
pub mod node_test;
pub mod object_fields;
pub mod objects;
pub mod operators;
pub mod parts;
pub mod path;
pub mod patience;
pub mod patroni;
pub mod placement;

pub mod poll;
pub mod probe_service;
pub mod ready;
pub mod recreation;
pub mod resources;
pub mod restore;
pub mod rights;
pub mod run_record;
pub mod run_result;
pub mod selector;
mod server_certificate;

pub mod startup;
#[cfg(feature = "testing")]
pub mod testing;
mod tls;
pub mod unread;
pub mod versions;
pub mod view;

pub mod wait;
mod watch;
pub mod workloads;

pub use api::{Api, ApiError, MANAGER, Observer, Reconnect, unless_hidden};
pub use connect::{Source, client, connect, connect_as, first_hop, server_of, server_url};
pub use discovery::Resource;
pub use kubeconfig::{cluster_of_context, read_kubeconfig};
pub use node::Node;
pub use objects::{pod, service, volume};
pub use path::{ApiPath, CollectionPath, ObjectPath, Query};
pub use pod::Pod;
