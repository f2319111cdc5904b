//! Reads the data for the checks from the API.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join, join_all};
use serde::Deserialize;

use super::drains::webhooks::{self, Webhook};
use super::input::{Cluster, World};
use super::question::CONFIGURATION;
use super::removed_apis::{self, HELM_SELECTOR, Written};
use super::{drains, probes};
use crate::actions::{Context, Error};
use crate::kubernetes::drain::budget;
use crate::kubernetes::drain::replacement;
use crate::kubernetes::objects::config_map::ConfigMap;
use crate::kubernetes::objects::workload::{self, Kind};
use crate::kubernetes::objects::{Partial, namespace, webhook};
use crate::kubernetes::service::{Service, Services};
use crate::kubernetes::unread::Unread;
use crate::kubernetes::{
    Api, ApiError, ApiPath, CollectionPath, Query, cron_jobs, emulation, node, pod, volume,
};
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::edits::{self, edit_plan};
use crate::upgrade::plan::cluster_configuration;
use kup_host::version::Version;
use kup_node::precheck_host::feature_gate_option;
use kup_node::releases::apis::{self, Removal};

static SYSTEM_MAPS: CollectionPath =
    CollectionPath::fixed("/api/v1/namespaces/kube-system/configmaps");
static SECRETS: CollectionPath = CollectionPath::fixed("/api/v1/secrets");
/// ConfigMaps of the node's components, each with the key of its configuration. kubeadm copies that of the kubelet
/// to each node.
const COMPONENTS: [(&str, &str); 2] =
    [("kube-proxy", "config.conf"), ("kubelet-config", "kubelet")];

/// Reads the cluster, and the edits of these hosts.
pub(super) async fn with_edits(
    context: &Context,
    target: Version,
    edits: Option<(&[String], &edits::Settings)>,
) -> (Result<Cluster, String>, Option<Result<edits::Plan, String>>) {
    let read = async {
        let api = cluster::api(context).await?;
        let plan = async {
            let (hosts, settings) = edits.filter(|_| !context.clusters().setup.is_api_only)?;
            let hosts: Vec<_> = context.known_node_names().hosts(hosts);
            Some(edit_plan::create(context, &api, &hosts, target, settings.clone(), None).await)
        };
        let (cluster, plan) = join(collect(&api, target.minor), Box::pin(plan)).await;

        let mut cluster = cluster?;
        if let Some(Err(error)) = &plan {
            cluster.unread.push(Unread::new("kubeadm's configuration and add-ons", error));
        }
        Ok::<_, Error>((cluster, plan.and_then(Result::ok)))
    };
    read.await
        .map_or_else(|error| (Err(error.message()), None), |(cluster, edits)| (Ok(cluster), edits))
}

/// Examines the planned drains, the damage of earlier runs, and the probes of the cluster.
pub(super) async fn examine_workloads(context: &Context, world: &mut World) {
    let reached: Vec<_> = world.facts().map(|(host, _)| host.to_owned()).collect();
    if world.cluster.is_ok()
        && let Ok(api) = cluster::api(context).await
    {
        drains::collect(context, &api, world, &reached).await;
        let setup = &context.clusters().setup;
        let foreign = world
            .cluster
            .iter()
            .filter(|_| setup.is_api_only)
            .find_map(super::question::without_kubeadm);
        let probed = match foreign {
            None => Box::pin(probes::collect(context, &api, world)).await,
            Some(_) => Vec::new(),
        };
        let other_run =
            if setup.is_question { super::question::other_run(&api).await } else { None };
        let damage = Box::pin(super::damage::examine(&api, world)).await;
        if let Ok(cluster) = &mut world.cluster {
            if let Err(error) = &damage {
                cluster.unread.push(Unread::new("the baseline of earlier runs", error));
            }
            cluster.found.extend(foreign.into_iter().chain(other_run));
            cluster.probed = probed;
            cluster.damage = damage.unwrap_or_default();
            cluster.add_unread(context.requests().take_unread());
        }
    }
}

/// Reads the cluster's data. Resources that cannot be read are recorded in `unread`; the function
/// fails only if data that every check needs is missing.
pub(crate) async fn collect(api: &Api, target_minor: u32) -> Result<Cluster, ApiError> {
    // Read the metrics first, so that the requests below are not counted.
    let metrics = api.text(&ApiPath::fixed("/metrics"), &Query::default()).await;
    let mut cluster = workloads(api).await?;
    let (all, mut unread) = (Query::default(), UnreadList(std::mem::take(&mut cluster.unread)));
    let served = BTreeSet::from_iter(api.group_versions().await.unwrap_or_default());
    match metrics {
        Ok(page) => {
            cluster.requested = removed_apis::replaceable(removed_apis::requested(&page), &served);
        }
        Err(error) => unread.note("metrics of the API server", &error),
    }
    cluster.emulated = emulation::of_apiservers(api).await?;
    cluster.configuration = unread.or_none(CONFIGURATION, cluster_configuration(api).await);
    read_components(api, &mut cluster).await;
    let releases = all.with_labels(HELM_SELECTOR);
    for secret in unread.or_none("Secrets of Helm", api.list_as(&SECRETS, &releases).await) {
        match removed_apis::release(&secret) {
            Ok(release) => {
                unread.0.extend(release.unread.iter().cloned().map(Unread::from_reason));
                cluster.releases.push(release);
            }
            Err(why) => unread.0.push(Unread::from_reason(why)),
        }
    }
    let current = Version::parse(&cluster.version).map_or(0, |version| version.minor);
    if super::version_changes::changes_nodes(current, target_minor)
        || super::object_changes::concerns_pods(current, target_minor)
    {
        cluster.cron_jobs = unread.or_none("CronJob", cron_jobs::templates(api).await);
    }
    let removals = apis::removed_between(current, target_minor);
    cluster.written = written(api, &served, removals, &mut unread).await;
    cluster.api_versions = served;
    cluster.unread = unread.0;
    Ok(cluster)
}

/// Reads the data that drains depend on.
pub(super) async fn workloads(api: &Api) -> Result<Cluster, ApiError> {
    let version = api.server_version().await?;
    let (nodes, pods, budgets, others) = tokio::try_join!(
        node::all(api),
        pod::all(api),
        budget::all(api),
        Box::pin(surroundings(api))
    )?;
    Ok(Cluster { version, nodes, pods, budgets, ..others })
}

/// Reads the objects that own the pods or depend on them.
async fn surroundings(api: &Api) -> Result<Cluster, ApiError> {
    let mut cluster = Cluster::default();
    let all = Query::default();
    let mut unread = UnreadList::default();
    for kind in [Kind::Deployment, Kind::ReplicaSet, Kind::StatefulSet] {
        cluster
            .controllers
            .add(unread.or_none(&format!("{kind:?}"), workload::list(api, kind, None, &all).await));
    }
    cluster.add_volumes(unread.or_none("PersistentVolume", volume::all(api).await));

    cluster.jobs = unread.or_none("Job", workload::list(api, Kind::Job, None, &all).await);
    cluster.services = Services::new(unread.or_none("Service", Services::list(api, None).await));
    unread.or_none("EndpointSlice", cluster.services.read_addresses(api).await);
    cluster.hash_policies =
        unread.or_none("NetworkPolicy", replacement::hash_policies(api, None).await);
    let namespaces =
        unread.or_none("Namespace", api.list_as::<Partial>(&namespace::ALL, &all).await);
    cluster.namespaces = namespaces
        .into_iter()
        .map(|Partial { metadata, .. }| (metadata.name, metadata.labels))
        .collect();
    cluster.webhooks = read_webhooks(api, &mut unread).await;
    cluster.unread = unread.0;
    Ok(cluster)
}

/// Resources that could not be read, each with the reason.
#[derive(Default)]
struct UnreadList(Vec<Unread>);

impl UnreadList {
    fn note(&mut self, what: &str, error: &ApiError) {
        let unread = Unread::new(what, error);
        if !self.0.contains(&unread) {
            self.0.push(unread);
        }
    }

    fn or_none<T: Default>(&mut self, what: &str, read: Result<T, ApiError>) -> T {
        read.unwrap_or_else(|error| {
            self.note(what, &error);
            T::default()
        })
    }
}

/// Reads the webhooks that refuse new pods, with the selectors of their services.
async fn read_webhooks(api: &Api, unread: &mut UnreadList) -> Vec<Webhook> {
    let mut found = Vec::new();
    for kind in webhook::KINDS {
        let configurations = unread.or_none(kind, webhook::configurations(api, kind).await);
        for mut webhook in
            configurations.iter().flat_map(|configuration| webhooks::read(kind, configuration))
        {
            match api.fetch::<Service>(&webhook.namespace, &webhook.service_name).await {
                // Without a selector, its endpoints are not pods.
                Ok(Some(service)) if !service.has_selector() => {}
                Ok(service) => {
                    webhook.service = service;
                    found.push(webhook);
                }
                Err(error) => unread.note(&webhook.name, &error),
            }
        }
    }
    found
}

/// Finds objects written in API versions that the target no longer serves. Each kind is read in a
/// version that remains, if the server has one.
async fn written(
    api: &Api,
    served: &BTreeSet<String>,
    removals: impl Iterator<Item = &'static Removal>,
    unread: &mut UnreadList,
) -> Vec<Written> {
    let mut by_plural: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for removal in removals {
        by_plural.entry(removal.plural).or_default().push(removal);
    }
    let reads = by_plural.into_iter().filter_map(|(plural, removals)| {
        // The newest version first, because reading an old one counts as a request for it.
        let versions = removals.iter().rev().filter_map(|r| r.instead);
        let versions = versions.chain(removals.iter().map(|r| r.api_version));
        let version = versions.into_iter().find(|v| served.iter().any(|s| s == v))?.to_owned();
        Some(async move {
            let objects = match CollectionPath::new(&version, None, plural) {
                Ok(path) => api.list(&path, &Query::default()).await,
                Err(error) => Err(error),
            };
            (plural, removals, objects)
        })
    });
    let mut found = Vec::new();
    for (plural, removals, objects) in join_all(reads).await {
        match objects {
            Ok(objects) => found.extend(
                objects.iter().flat_map(|object| removed_apis::used_versions(object, &removals)),
            ),
            // Reviews and similar resources cannot be listed.
            Err(error)
                if matches!(error.code(), Some(404 | 405)) || plural.ends_with("reviews") => {}
            Err(error) => unread.note(plural, &error),
        }
    }
    found
}

/// Reads the feature gates in the ConfigMaps of the node's components, and the mode of kube-proxy.
async fn read_components(api: &Api, cluster: &mut Cluster) {
    #[derive(Deserialize)]
    struct ProxyConfiguration {
        mode: String,
    }

    let maps = COMPONENTS.map(|(name, key)| async move {
        let map: ConfigMap = api.fetch_at(&*SYSTEM_MAPS.object(name).ok()?).await.ok().flatten()?;
        Some((name, map.value(key).to_owned()))
    });
    for (name, text) in join_all(maps).await.into_iter().flatten() {
        cluster
            .feature_gates
            .extend(feature_gate_option(&text).map(|option| (name.to_owned(), option)));
        if let Ok(ProxyConfiguration { mode }) = serde_yaml::from_str(&text) {
            cluster.proxy_mode = mode;
        }
    }
}
