//! Module `kubelet_certificates`: gives a kubelet new certificates without the API.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster::control_planes;
use kup_host::module_utils::args::Text;
use kup_host::module_utils::{Needs, needs_nothing};
use kup_node::node_certificates::KubeletHost;

/// Renews the certificates of this host's kubelet, which has to be restarted afterwards. The key is in no result.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KubeletCertificates {
    /// Action to perform.
    state: State,
    /// Host with the key of the cluster's CA. Default: the first control plane node that works.
    signer: Option<Text>,
    /// Name of the node, if the kubelet has lost its certificate. Default, also if it is empty: the name of the host.
    #[serde(default)]
    node: Text,
    /// The cluster's `ClusterConfiguration`, as in `node_certificates`.
    #[serde(default)]
    configuration: Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Installs a new client certificate, and removes a self-signed serving certificate.
    Renewed,
    /// Waits until the restarted kubelet serves the certificate that it has created.
    Served,
}

impl Action for KubeletCertificates {
    const DECLARATION: Declaration = Declaration::new(
        "kubelet_certificates",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::Changes,
    )
    .step();
    const NEEDS: Needs<Self> = needs_nothing();

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::changed(self.state == State::Renewed));
        }
        if self.state == State::Served {
            return context.perform(&context.host, KubeletHost::wait()).await;
        }

        let own = context.call(&context.host, KubeletHost::identify()).await?;
        let mut signed = None;
        if own.is_renewed {
            let signer = match self.signer {
                Some(Text(host)) => host,
                None => control_planes::choose(context).await?.host,
            };
            let named = Some(self.node.0).filter(|node| !node.is_empty());
            let node = own.node.or(named).unwrap_or_else(|| context.host.clone());
            signed =
                Some(context.call(&signer, KubeletHost::sign(node, self.configuration)).await?);
        }
        context.perform(&context.host, KubeletHost::install(signed)).await
    }
}
