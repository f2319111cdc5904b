//! Module `kubelet_certificates`: gives a kubelet new certificates without the API.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::ask;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use kup_host::module_utils::args::Text;

const HOST: &str = "kubelet_host";

/// Renews the certificates of this host's kubelet, which has to be restarted afterwards. The key is in no result.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KubeletCertificates {
    /// Action to perform.
    state: State,
    /// Host with the key of the cluster's authority. Default: the first control plane node.
    signer: Option<Text>,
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
    );

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let call = |arguments| cluster::call(context, &context.host, HOST, arguments);
        if context.check {
            return Ok(Outcome::changed(self.state == State::Renewed));
        }
        if self.state == State::Served {
            return call(json!({"state": "served"})).await;
        }
        let own = Json::from(call(json!({"state": "named"})).await?.result);
        let mut pem = None;
        if own["is_renewed"] == true {
            let signer = match self.signer {
                Some(Text(host)) => host,
                None => cluster::control_plane(context)?.host,
            };
            let node = own["node"].as_str().unwrap_or(&context.host);
            let arguments =
                json!({"state": "signed", "node": node, "configuration": self.configuration});
            pem = Some(ask::<String>(context, &signer, (HOST, arguments), "pem").await?);
        }
        call(json!({"state": "installed", "pem": pem})).await
    }
}
