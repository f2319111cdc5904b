//! Connections and agents with a real sshd on the loopback interface.

mod agent_copy;
mod connections;
mod kubeconfigs;
mod lost_connections;
mod passwords;
mod privilege_escalation;
mod requests;
mod sshd;
