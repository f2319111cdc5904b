//! Tunnels through the control plane nodes to the API server in their admin.conf.

use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::admin_conf;
use super::control_planes;
use super::diagnosis::Diagnosis;
use crate::actions::{Context, Error, Remote};
use crate::kubernetes::{Api, ApiError, Reconnect, Source, client, server_of};
use crate::secret::Secret;
use crate::upgrade::cluster::ClusterContext;
use kup_node::layout::ADMIN_CONF;

/// Time limit for establishing and testing a tunnel.
const PATIENCE: Duration = Duration::from_secs(20);
/// Time for the API to answer before the hosts are examined.
const PROBE: Duration = Duration::from_secs(3);

/// Tunnels to a cluster, one through each control plane node.
pub(super) struct Tunnels {
    planes: Vec<Remote>,
    current: Mutex<CurrentTunnel>,
}

/// The current tunnel.
struct CurrentTunnel {
    plane: usize,
    kubeconfig: Secret,
    address: (String, u16),
}

impl Tunnels {
    /// Opens a tunnel through the first control plane node whose admin.conf the API does not reject.
    pub(super) async fn open(context: &Context, planes: Vec<Remote>) -> Result<Api, Error> {
        let (positions, mut errors) = control_planes::candidates(context, &planes).await;
        for plane in positions {
            let remote = &planes[plane];
            let (tunnels, client) = match Self::through(context, &planes, plane).await {
                Ok(opened) => opened,
                Err(error) => {
                    errors.push(error);
                    continue;
                }
            };

            let probe = timeout(PROBE, Api::new(client.clone()).ready()).await;
            match probe {
                Ok(Ok(())) => {}
                Ok(Err(error)) if error.code() == Some(401) => {
                    errors.push(Error::failed(format!(
                        "cannot use {ADMIN_CONF} on {}: {error}",
                        remote.host
                    )));
                    continue;
                }
                // Requests wait for an API that may come back by itself.
                failure => {
                    let hosts = planes.iter().map(|remote| remote.host.clone()).collect();
                    let diagnosis = Diagnosis::new(context, hosts).await;
                    if let Some(cause) = Box::pin(diagnosis.lasting_cause(context)).await {
                        return Err(ApiError::Unreachable(cause).into());
                    }
                    if let Ok(Err(error)) = failure {
                        let cause = Box::pin(diagnosis.absent_servers(context)).await;
                        context.requests().report_outage(&ApiError::Unreachable(
                            cause.unwrap_or_else(|| reason(error)),
                        ));
                    }
                }
            }
            return Ok(Api::with_reconnect(client, Box::new(tunnels)));
        }
        Err(match (control_planes::combine(errors), planes.first()) {
            // The error is reported for the task's host, which ssh has not tried.
            (Error::Unreachable(cause), Some(first)) if first.host != context.host => {
                Error::Unreachable(format!("cannot reach the API through {}: {cause}", first.host))
            }
            (error, _) => error,
        })
    }

    async fn through(
        context: &Context,
        planes: &[Remote],
        plane: usize,
    ) -> Result<(Self, kube::Client), Error> {
        let remote = &planes[plane];
        let kubeconfig = control_planes::valid_admin_conf(context, remote).await?;
        let server = server_of(&kubeconfig)?;
        let address = remote.forward(&server.0, server.1).await?;
        let source = Source::Tunnel { kubeconfig: kubeconfig.clone(), address: address.clone() };
        let client = client(&source).await?;
        let current = Mutex::new(CurrentTunnel { plane, kubeconfig, address });
        Ok((Self { planes: planes.to_vec(), current }, client))
    }

    /// Returns a client with a working tunnel through this control plane node, unless that is the
    /// current tunnel.
    async fn try_plane(&self, plane: usize, current: &mut CurrentTunnel) -> Option<kube::Client> {
        let remote = &self.planes[plane];
        // A cluster that was created anew has other certificates.
        let kubeconfig = admin_conf(remote).await.unwrap_or_else(|_| current.kubeconfig.clone());
        let (host, port) = server_of(&kubeconfig).ok()?;
        let address = remote.forward(&host, port).await.ok()?;
        if address == current.address && kubeconfig == current.kubeconfig {
            return None;
        }
        let source = Source::Tunnel { kubeconfig: kubeconfig.clone(), address: address.clone() };
        let client = client(&source).await.ok()?;
        // Any response proves that the API server is reachable, but this host's admin.conf can have expired.
        match Api::new(client.clone()).ready().await {
            Err(error) if error.code() == Some(401) => return None,
            Ok(()) | Err(ApiError::Status { .. }) => {}
            Err(_) => return None,
        }
        *current = CurrentTunnel { plane, kubeconfig, address };
        Some(client)
    }
}

fn reason(error: ApiError) -> String {
    match error {
        ApiError::Unreachable(reason) => reason,
        other => format!("it is not ready: {other}"),
    }
}

impl Reconnect for Tunnels {
    /// Tries the other control plane nodes first, because the current one may be the cause of the
    /// failure.
    fn reconnect(&self) -> BoxFuture<'_, Option<kube::Client>> {
        async move {
            let mut current = self.current.lock().await;
            let (count, now) = (self.planes.len(), current.plane);
            for plane in (1..=count).map(|step| (now + step) % count) {
                let client = timeout(PATIENCE, self.try_plane(plane, &mut current)).await;
                if let Ok(Some(client)) = client {
                    return Some(client);
                }
            }
            None
        }
        .boxed()
    }
}
