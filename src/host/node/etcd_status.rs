//! `etcd_status`: members, health and alarms of etcd, and the status of this host's member.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::etcd::{self, LocalMember};
use super::layout::Root;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Queries the etcd member of this host without changing anything. `etcd` and `member` are null on
/// a host without a member, and `etcd` is also null while its pod is stopped. With an external etcd,
/// `member` is null, `service` has the member if it is a service of this host, and `etcd` needs etcdctl
/// on this host.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct EtcdStatus {}

impl Module for EtcdStatus {
    const DECLARATION: Declaration =
        Declaration::new("etcd_status", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let service =
            LocalMember::external(context, Root::HOST).filter(|member| member.service.is_some());
        Ok(Outcome::default()
            .with("etcd", json(etcd::status(context, Root::HOST))?)
            .with("member", json(LocalMember::from_manifest(Root::HOST))?)
            .with("service", json(service)?))
    }
}

fn json(value: Option<impl Serialize>) -> Result<Json, Failure> {
    serde_json::to_value(value).map_err(|error| Failure::new(error.to_string()))
}
