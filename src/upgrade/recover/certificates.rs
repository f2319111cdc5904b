//! Module `expired_certificates`: the certificates of a host that a recovery has to renew.

use jiff::{SignedDuration, Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, output,
};
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::node_certificates::{Fate, KUBELET_CLIENT, KUBELET_SERVER, NodeCertificates};

/// Time for which a certificate has to remain valid, so that the cluster does not fail again at once.
const MARGIN: SignedDuration = SignedDuration::from_hours(24);

/// Tells whether certificates of this host that kup-play can renew are missing, or expire within a day.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ExpiredCertificates {}

#[derive(Default, Serialize, JsonSchema)]
struct Expired {
    /// Whether that is so for one that kubeadm signs.
    control_plane: bool,
    /// Whether that is so for one of the kubelet.
    kubelet: bool,
}

impl Action for ExpiredCertificates {
    const DECLARATION: Declaration =
        Declaration::new("expired_certificates", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Expired>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let listed = context.call(&context.host, NodeCertificates::list(None)).await?;
        let soon = Timestamp::now() + MARGIN;

        let mut expired = Expired::default();
        for entry in listed.certificates.iter().filter(|entry| entry.fate == Fate::Renewed) {
            let has_expired = entry.expires.is_none_or(|end| end <= soon);
            match entry.name.as_str() {
                KUBELET_CLIENT | KUBELET_SERVER => expired.kubelet |= has_expired,
                _ => expired.control_plane |= has_expired,
            }
        }
        output::outcome(&expired)
    }
}
