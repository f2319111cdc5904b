//! The modules that cordon and drain nodes. The drain itself is in `kup_kubernetes::drain`.

mod cordons;
pub(super) mod k8s_drain;
pub(super) mod kubectl_drain;
mod outcomes;
mod progress;
mod results;
