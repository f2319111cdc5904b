//! The name servers that a new pod of CoreDNS gets from its node.

use std::collections::BTreeSet;
use std::net::IpAddr;

use crate::actions::call::on_hosts;
use crate::actions::{Context, Error};
use crate::kubernetes::addon::{Addon, Name};
use crate::kubernetes::{Api, Pod, placement};
use crate::upgrade::precheck::finding::{Finding, Id, few};
use crate::upgrade::precheck::input::{Cluster, World};
use kup_node::node_probe::{NodeProbe, Resolver};

const FIX: &str = "correct that file, set the kubelet's resolvConf to one with the upstream servers, or name them in the Corefile";

/// Checks each given node that can get a pod of CoreDNS, if the run replaces or moves one.
pub(crate) async fn examine(
    context: &Context,
    api: &Api,
    world: &World,
    cluster: &Cluster,
    nodes: &[String],
) -> Vec<Finding> {
    if nodes.is_empty() {
        return Vec::new();
    }
    // The task reports the requests that have failed.
    let dns = Addon::read(api, Name::CoreDns).await.ok().flatten();
    let Some(dns) = dns.filter(Addon::uses_resolver_of_node) else { return Vec::new() };

    let pods: Vec<_> = cluster.pods.iter().filter(|pod| dns.has_ready(pod)).collect();
    let is_drained =
        |pod: &&Pod| world.plan.drained.iter().any(|drained| drained.contains(&pod.spec.node_name));
    if !pods.iter().any(is_drained)
        && !nodes.iter().any(|node| world.replaces_components(cluster, node))
    {
        return Vec::new();
    }

    let candidates = cluster
        .nodes
        .iter()
        .filter(|node| node.is_ready() && placement::accepts(node, &dns.pod, []));
    let calls =
        candidates.filter(|node| nodes.iter().any(|name| name == node.name())).map(|node| {
            let own = pods.iter().filter(|pod| pod.spec.node_name == node.name());
            (
                node.name().to_owned(),
                NodeProbe::resolver(own.map(|pod| pod.metadata.uid.clone()).collect()),
            )
        });
    let answers = context.call_all(calls.collect()).await;

    let known = answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
    let in_use: BTreeSet<_> = known.flat_map(|resolver| resolver.in_use.iter().copied()).collect();
    let works = !pods.is_empty() && !in_use.iter().any(IpAddr::is_loopback);
    let checks =
        answers.into_iter().map(|(node, answer)| check(context, node, answer, &in_use, works));
    on_hosts(checks.collect()).await.into_iter().flatten().collect()
}

/// `works` if CoreDNS has usable name servers now.
async fn check(
    context: &Context,
    node: String,
    answer: Result<Resolver, Error>,
    in_use: &BTreeSet<IpAddr>,
    works: bool,
) -> Option<Finding> {
    let resolver = match answer {
        Ok(resolver) => resolver,
        Err(error) => return Some(super::unknown(&node, &error.message())),
    };
    let problem = match defect(&resolver) {
        Some(defect) => defect,
        None => silence(context, &node, &resolver, in_use).await?,
    };

    let evidence = format!("a new pod of CoreDNS would get {}, which {problem}", resolver.file);
    Some(Finding::error(Id::DnsResolver, node, evidence).error_if(works).fix(FIX))
}

fn defect(Resolver { file, servers, .. }: &Resolver) -> Option<String> {
    match servers.as_deref() {
        // The kubelet then gives its pods 127.0.0.1.
        _ if file.is_empty() => Some("is an empty resolvConf".to_owned()),
        None => Some("cannot be read".to_owned()),
        Some([]) => Some("has no name server".to_owned()),
        Some(servers) => {
            let own = servers.iter().find(|server| server.is_loopback())?;
            Some(format!("has the name server {own}: in a pod, that is CoreDNS itself"))
        }
    }
}

/// Compares new name servers with those in use. In an isolated network, none of them has to answer.
async fn silence(
    context: &Context,
    node: &str,
    resolver: &Resolver,
    in_use: &BTreeSet<IpAddr>,
) -> Option<String> {
    let servers = resolver
        .servers
        .as_ref()
        .filter(|servers| !servers.iter().any(|server| in_use.contains(server)))?;
    let answers = |servers| async {
        context
            .call(node, NodeProbe::name_servers(servers))
            .await
            .ok()
            .map(|probe| probe.is_connected)
    };

    let is_lost =
        answers(in_use.iter().copied().collect()).await? && !answers(servers.clone()).await?;
    is_lost.then(|| {
        let [new, old] = [servers.clone(), in_use.iter().copied().collect()]
            .map(|all| few(all.iter().map(IpAddr::to_string)));
        format!("has only name servers that do not answer, {new}, while its pods use {old}")
    })
}
