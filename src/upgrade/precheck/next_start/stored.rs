//! The stored configuration from which kubeadm writes the files of an upgrade. People correct the files, and forget it.

use std::collections::BTreeMap;

use ipnet::IpNet;

use crate::kubernetes::addon::{Addon, Name};
use crate::kubernetes::{Api, ApiError, pod};
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World};
use kup_node::cluster_configuration::Fields;
use kup_node::edits::Edit;
use kup_node::flags;
use kup_node::kubeconfig::Kubeconfig;
use kup_node::layout::COMPONENTS;

const MAP: &str = "kubeadm-config";
const EDIT: &str =
    "store the value that is in use:\nkubectl -n kube-system edit configmap kubeadm-config";
const ISSUER: &str = "https://kubernetes.default.svc.";

/// For each node that is Ready, the URLs at which it cannot use the API, with the reasons.
pub(super) type FailingServers = BTreeMap<String, BTreeMap<String, String>>;

/// The stored values, next to those in use. Empty if kubeadm does not replace the control plane.
#[derive(Default)]
pub(super) struct Stored {
    fields: Fields,
    /// The command lines of the API servers and the controller managers.
    commands: Vec<Vec<String>>,
    /// The server in kube-proxy's ConfigMap.
    proxy_server: Option<String>,
}

impl Stored {
    pub(super) async fn read(
        api: &Api,
        world: &World,
        cluster: &Cluster,
    ) -> Result<Self, ApiError> {
        let is_replaced = |node: &String| {
            world.facts_of(node).is_some() && world.replaces_components(cluster, node)
        };
        if !world.plan.control_planes.iter().any(is_replaced) {
            return Ok(Self::default());
        }

        let (servers, managers, proxy) = tokio::try_join!(
            pod::of_component(api, COMPONENTS[0]),
            pod::of_component(api, COMPONENTS[1]),
            Addon::read(api, Name::Proxy)
        )?;
        let containers =
            servers.iter().chain(&managers).filter_map(|pod| pod.spec.containers.first());
        let kubeconfig = proxy
            .filter(|_| cluster.runs_proxy())
            .and_then(|proxy| Kubeconfig::parse(proxy.file("kubeconfig.conf")?));
        Ok(Self {
            fields: cluster.configuration.fields(),
            commands: containers
                .map(|container| container.command_line().cloned().collect())
                .collect(),
            proxy_server: kubeconfig
                .and_then(|kubeconfig| kubeconfig.into_first_cluster()?.cluster.server),
        })
    }

    /// Returns the URLs that the nodes have to try.
    pub(super) fn servers(&self) -> Vec<String> {
        let mut servers: Vec<_> =
            self.endpoint().into_iter().chain(self.proxy_server.clone()).collect();
        servers.dedup();
        servers
    }

    fn endpoint(&self) -> Option<String> {
        let endpoint =
            Some(&self.fields.control_plane_endpoint).filter(|endpoint| !endpoint.is_empty())?;
        let port = self.flag("secure-port").unwrap_or("6443");

        Some(match endpoint.parse::<std::net::Ipv6Addr>() {
            Ok(address) => format!("https://[{address}]:{port}"),
            Err(_) if endpoint.contains(':') && !endpoint.ends_with(']') => {
                format!("https://{endpoint}")
            }
            Err(_) => format!("https://{endpoint}:{port}"),
        })
    }

    /// Returns the first value of a flag, which for the issuer is the one that signs.
    fn flag(&self, name: &str) -> Option<&str> {
        let mut all = self.commands.iter().flat_map(|command| flags::occurrences(command));
        all.find(|flag| flag.name == name).map(|flag| flag.value)
    }

    pub(super) fn check(&self, world: &World, failing: &FailingServers) -> Vec<Finding> {
        let networking = &self.fields.networking;
        let differences = [
            ("serviceSubnet", &networking.service_subnet, "service-cluster-ip-range"),
            ("podSubnet", &networking.pod_subnet, "cluster-cidr"),
            ("dnsDomain", &networking.dns_domain, "service-account-issuer"),
        ];
        let differences = differences.into_iter().filter_map(|(field, stored, flag)| {
            let in_use =
                self.flag(flag).filter(|in_use| !stored.is_empty() && !includes(stored, in_use))?;
            let evidence = format!(
                "it has {field}: {stored}, but the control plane runs with --{flag}={in_use}"
            );
            let is_applied = is_pending(world, |edit| edit.flag() == Some(flag));
            Some(
                Finding::error(Id::ConfigurationStale, MAP, evidence)
                    .error_if(is_applied)
                    .fix(EDIT),
            )
        });
        differences
            .chain(self.dead_endpoint(world, failing))
            .chain(self.dead_proxy_server(failing))
            .collect()
    }

    fn dead_endpoint(&self, world: &World, failing: &FailingServers) -> Option<Finding> {
        let (nodes, reason) = failures(failing, &self.endpoint()?)?;
        let of_kubelet =
            world.facts_of(nodes.first()?).and_then(|facts| facts.kubelet_server.as_ref());
        let in_use = of_kubelet
            .map(|server| format!(", but the kubelet there uses {server}"))
            .unwrap_or_default();

        let endpoint = &self.fields.control_plane_endpoint;
        let evidence = format!(
            "it has controlPlaneEndpoint: {endpoint}, which fails from {} ({reason}){in_use}",
            few(&nodes)
        );
        let is_applied =
            is_pending(world, |edit| edit.id() == "configmap/kube-proxy:data.kubeconfig.conf");
        Some(
            Finding::error(Id::ConfigurationStale, MAP, evidence)
                .error_if(is_applied || nodes.len() == failing.len())
                .fix(EDIT),
        )
    }

    /// On some nodes, it can have failed for a long time.
    fn dead_proxy_server(&self, failing: &FailingServers) -> Option<Finding> {
        let server = self.proxy_server.as_ref()?;
        let (nodes, reason) = failures(failing, server)?;

        let evidence = format!(
            "kube-proxy would not start again on {}: it cannot use the API at {server}: {reason}",
            few(&nodes)
        );
        let fix = "correct the server in kubeconfig.conf:\nkubectl -n kube-system edit configmap kube-proxy";
        Some(
            Finding::error(Id::RestartFails, "kube-system/kube-proxy", evidence)
                .error_if(nodes.len() == failing.len())
                .fix(fix),
        )
    }
}

/// Returns the nodes that cannot use a URL, and the reason of the first.
fn failures<'a>(failing: &'a FailingServers, url: &str) -> Option<(Vec<String>, &'a String)> {
    let failures =
        failing.iter().filter_map(|(node, servers)| Some((node.clone(), servers.get(url)?)));
    let (nodes, reasons): (Vec<_>, Vec<_>) = failures.unzip();
    Some((nodes, reasons.first()?))
}

/// Returns whether the upgrade replaces a value with kubeadm's, and does not keep it as an edit.
fn is_pending(world: &World, is_value: impl Fn(&Edit) -> bool) -> bool {
    let hosts = world.edits.iter().flatten().flat_map(|plan| plan.hosts.values());
    hosts.flat_map(|host| &host.pending).any(|difference| is_value(&difference.edit))
}

/// Returns whether stored networks contain the networks in use, or a stored domain matches the issuer in use.
fn includes(stored: &str, in_use: &str) -> bool {
    if let Some(domain) = in_use.strip_prefix(ISSUER) {
        return domain == stored;
    }

    let networks = |text: &str| {
        text.split(',').filter_map(|network| network.trim().parse().ok()).collect::<Vec<IpNet>>()
    };
    networks(in_use)
        .iter()
        .all(|network| networks(stored).iter().any(|stored| stored.contains(network)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_value_may_only_extend_the_one_in_use() {
        for (stored, in_use, is_included) in [
            ("10.96.0.0/12", "10.96.0.0/16", true),
            ("10.96.0.0/16,fd00::/108", "10.96.0.0/16", true),
            ("10.96.0.0/16", "10.96.0.0/16,fd00::/108", false),
            ("10.112.0.0/16", "10.96.0.0/12", false),
            ("corp.local", "https://kubernetes.default.svc.cluster.local", false),
            ("corp.local", "https://issuer.example", true),
        ] {
            assert_eq!(includes(stored, in_use), is_included, "{stored} {in_use}");
        }
    }

    #[test]
    fn endpoint_gets_the_port_of_the_api_server() {
        let url = |endpoint: &str| {
            let mut stored = Stored {
                commands: vec![vec!["--secure-port=8443".to_owned()]],
                ..Stored::default()
            };
            endpoint.clone_into(&mut stored.fields.control_plane_endpoint);
            stored.endpoint().unwrap_or_default()
        };

        assert_eq!(["", "api", "api:1"].map(url), ["", "https://api:8443", "https://api:1"]);
        assert_eq!(
            ["fd00::1", "[fd00::1]:1"].map(url),
            ["https://[fd00::1]:8443", "https://[fd00::1]:1"]
        );
    }
}
