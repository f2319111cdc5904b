//! Health and versions of a cluster.

pub(crate) mod health;
pub(crate) mod versions;
pub(crate) mod watch;
