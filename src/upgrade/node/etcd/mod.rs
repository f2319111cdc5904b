//! The etcd of a cluster, as a control plane node reaches it.
//!
//! [`LocalMember`] has the settings of this host's member, [`Client`] runs etcdctl with them, and [`status`] lists all
//! members. While etcd is stopped, [`tool`] restores a snapshot, and [`data`] moves the previous data aside.
//! [`Contents`] reads a database without etcd.

mod alarm;
mod answers;
pub(crate) mod bolt;
mod client;
mod cluster;
mod contents;
pub(crate) mod data;
mod external;
mod member;
mod metrics;
pub(crate) mod old_log;
mod protobuf;
pub(crate) mod tool;
mod v2;

pub use alarm::Alarm;
pub(crate) use answers::Endpoint;
pub(crate) use client::Client;
pub use cluster::{Etcd, Member};
pub(crate) use cluster::{external_status, patient_status, status};
pub use contents::Contents;
pub(crate) use contents::{check_data_version, stored_members};
pub(crate) use external::endpoints;
pub use member::{Credentials, LocalMember};
pub use v2::V2Use;
