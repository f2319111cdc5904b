//! `virtual_address`: moves the cluster's endpoint away from a host before a reboot or a new kubelet stops its API server.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::static_pod::endpoint;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Lets the kube-vip of another node take the addresses that this host holds. Does nothing on a host without kube-vip, or in check mode.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VirtualAddress {}

impl VirtualAddress {
    pub fn leave() -> Call {
        Call::new(&Self {})
    }
}

impl Module for VirtualAddress {
    const DECLARATION: Declaration =
        Declaration::new("virtual_address", Repeat::Converges, Locking::None, ClusterEffect::None)
            .step();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if !context.check {
            endpoint::leave();
        }
        Ok(Outcome::default())
    }
}
