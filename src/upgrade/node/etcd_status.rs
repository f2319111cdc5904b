//! `etcd_status`: members, health and alarms of etcd, and the status of this host's member.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use super::etcd;
pub use super::etcd::{Alarm, Contents, Credentials, Etcd, LocalMember, Member, V2Use};
use super::layout::Root;
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Protection,
    Repeat, SchemaOf, schema_of,
};

/// Queries the etcd member of this host without changing anything.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EtcdStatus {
    /// On a host with a static pod of etcd, return only its settings, without a request to it. Default: `false`.
    #[serde(default)]
    only_member: Flag,
    /// On a host without a control plane, ask its `etcd.service`, whichever cluster uses that. Default: `false`.
    #[serde(default)]
    standalone: Flag,
    /// Return only `v2_use` of the host's `etcd.service`. Default: `false`.
    #[serde(default)]
    only_v2_use: Flag,
}

/// etcd as a host sees it.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// The `members`, `alarms` and `quota` of etcd, or an `error`. Null on a host without a member, while its pod is stopped, and
    /// for an external etcd on a host without etcdctl.
    #[schemars(with = "Option<Map<String, Json>>")]
    pub etcd: Option<Etcd>,
    /// The settings of the host's static pod of etcd, if it has one.
    #[schemars(with = "Option<Map<String, Json>>")]
    pub member: Option<LocalMember>,
    /// The settings of a member that is a service of the host.
    #[schemars(with = "Option<Map<String, Json>>")]
    pub service: Option<LocalMember>,
    /// Peer URLs of the members that the database of the static pod lists, while etcd does not answer.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub stored_members: BTreeSet<String>,
    /// Client URLs of the external etcd that the host's API server uses.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<String>,
    /// With `only_v2_use`, the use of the v2 API that rules out etcd 3.6, if there is one: `api`, `keys` or `requests`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>")]
    pub v2_use: Option<V2Use>,
}

impl Status {
    /// Returns the member of the host, whether it is a static pod or a service.
    pub fn local(&self) -> Option<&LocalMember> {
        self.member.as_ref().or(self.service.as_ref())
    }
}

impl EtcdStatus {
    pub fn call() -> Call<Status> {
        Call::new(&Self::default())
    }

    pub fn standalone() -> Call<Status> {
        Call::new(&Self { standalone: Flag(true), ..Self::default() })
    }

    pub fn v2_use() -> Call<Status> {
        Call::new(&Self { only_v2_use: Flag(true), ..Self::default() })
    }
}

impl Module for EtcdStatus {
    const DECLARATION: Declaration =
        Declaration::new("etcd_status", Repeat::Reads, Locking::None, ClusterEffect::None);
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Status>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if self.only_v2_use.0 {
            let v2_use = V2Use::find(context, &LocalMember::from_service(context, Root::HOST)?)?;
            return Ok(Outcome::from_output(&Status { v2_use, ..Status::default() }));
        }

        let member = LocalMember::from_manifest(Root::HOST);
        if self.only_member.0 && member.is_some() {
            return Ok(Outcome::from_output(&Status { member, ..Status::default() }));
        }

        if self.standalone.0
            && let Some(service) = LocalMember::standalone(context, Root::HOST)
        {
            let etcd = etcd::external_status(context, &service);
            return Ok(Outcome::from_output(&Status {
                etcd,
                service: Some(service),
                ..Status::default()
            }));
        }

        let endpoints = etcd::endpoints(Root::HOST);
        let service =
            LocalMember::external(context, Root::HOST).filter(|member| member.service.is_some());
        let etcd = etcd::status(context, Root::HOST);

        let is_silent = etcd.as_ref().is_none_or(|etcd| etcd.error.is_some());
        let database = member.as_ref().filter(|_| is_silent).map(LocalMember::database);
        let stored_members = database.map(|path| etcd::stored_members(&path)).unwrap_or_default();

        let is_absent = etcd.is_none() && member.is_none();
        let proof = is_absent.then(|| {
            Protection::Snapshot.impossible("etcd is external, and the host has no etcdctl")
        });
        let status = Status { etcd, member, service, stored_members, endpoints, v2_use: None };
        Ok(Outcome::from_output(&status).with_proofs(proof))
    }
}
