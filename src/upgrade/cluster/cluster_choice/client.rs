//! Clients for a server as a host sees it.

use futures::FutureExt;
use futures::future::BoxFuture;
use sha2::{Digest, Sha256};

use crate::actions::{Context, Error, Remote};
use crate::kubernetes::{Api, Reconnect, Source, client, first_hop};
use crate::secret::Secret;
use crate::transport::ConnectionKind;
use crate::upgrade::cluster::ClusterContext;
use kup_host::module_utils::files::hex;
use kup_host::module_utils::k8s::Target;

/// The way to a server: from a remote host, or else from this machine.
struct Route {
    host: Option<Remote>,
    kubeconfig: Secret,
}

/// Returns the client for a target that a host has found, or else this machine. Tasks with the same target share it.
pub(super) async fn connect(
    target: &Target,
    host: Option<&Remote>,
    context: &Context,
) -> Result<Api, Error> {
    // The journal leaves out each secret that it knows.
    target.user.secrets().for_each(|secret| drop(Secret::new(secret)));
    let host = host.filter(|host| host.endpoint.connection != ConnectionKind::Local).cloned();
    let route = Route { host, kubeconfig: Secret::new(target.to_kubeconfig()) };

    // The port of a tunnel changes when its host is connected again.
    let tunnel = route.tunnel().await?;
    let key = format!("{tunnel:?} {}", hex(&Sha256::digest(route.kubeconfig.expose())));
    let mut clusters = context.clusters().clients.lock().await;
    if let Some(api) = clusters.get(&key) {
        return Ok(api.clone());
    }

    let first = route.client(tunnel).await?;
    let server = target.cluster.server.clone();
    let api = match route.host {
        Some(_) => Api::at_with_reconnect(server, first, Box::new(route)),
        None => Api::at(server, first),
    };
    clusters.insert(key, api.clone());
    Ok(api)
}

impl Route {
    /// Returns the local end of the tunnel through the host.
    async fn tunnel(&self) -> Result<Option<(String, u16)>, Error> {
        let Some(host) = &self.host else { return Ok(None) };
        let (name, port) = first_hop(&self.kubeconfig)?;
        host.forward(&name, port).await.map(Some)
    }

    async fn client(&self, tunnel: Option<(String, u16)>) -> Result<kube::Client, Error> {
        Ok(client(&Source::Complete { kubeconfig: self.kubeconfig.clone(), tunnel }).await?)
    }
}

impl Reconnect for Route {
    fn reconnect(&self) -> BoxFuture<'_, Option<kube::Client>> {
        async { self.client(self.tunnel().await.ok()?).await.ok() }.boxed()
    }
}
