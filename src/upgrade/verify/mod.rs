//! Health and versions of a cluster.

pub(crate) mod api_ready;
pub(crate) mod cluster_test;
pub(crate) mod health;
mod lookups;
pub(crate) mod node_ready;
pub(super) mod part;
mod proxy_skew;
pub(crate) mod services;
pub(crate) mod status;
pub(crate) mod verification;
pub(crate) mod verify_versions;
pub(crate) mod versions;
pub(crate) mod watch;
