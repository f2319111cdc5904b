//! CoreDNS and kube-proxy, as their next pods would start. A pod reads its ConfigMaps at its start, so a later edit is untested.

use std::time::Duration;

use jiff::Timestamp;
use serde::de::IgnoredAny;
use serde_json::{Value as Json, json};

use crate::node_test::pod::TestPod;
use crate::objects::workload::Kind;
use crate::objects::{FullMeta, StringMap, decode};
use crate::pod::detail::Source;
use crate::poll::Poll;
use crate::{Api, ApiError, CollectionPath, Node, Pod, Query, log_line, unless_hidden};
use kup_node::partial;

static MAPS: CollectionPath = CollectionPath::fixed("/api/v1/namespaces/kube-system/configmaps");
const RESOLV_CONF: &str = "/etc/resolv.conf";
/// Lets kube-proxy validate its configuration, and exit.
const ONLY_VALIDATE: &str = "--write-config-to";
/// Time for the copy of a pod to start, and time for which it then has to keep running.
const START: Duration = Duration::from_secs(60);
const STEADY: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(250);

partial::structs! {
    struct Template {
        spec: Spec,
    }

    struct Spec {
        dns_policy: String,
        dns_config: DnsConfig,
        volumes: Vec<Source>,
        containers: Vec<Container>,
    }

    struct DnsConfig {
        nameservers: Vec<IgnoredAny>,
    }

    struct Container {
        command: Vec<String>,
        volume_mounts: Vec<Mount>,
    }

    struct Mount {
        mount_path: String,
    }

    struct Map {
        metadata: FullMeta,
        data: StringMap,
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Name {
    CoreDns,
    Proxy,
}

impl Spec {
    fn map_names(&self) -> Vec<&str> {
        let sources =
            self.volumes.iter().flat_map(|volume| volume.projected.sources.iter().chain([volume]));
        sources.filter_map(|source| Some(source.config_map.as_ref()?.name.as_str())).collect()
    }
}

impl Name {
    fn selector(self) -> Query {
        Query::default().with_labels(match self {
            Self::CoreDns => "k8s-app in (kube-dns,coredns)",
            Self::Proxy => "k8s-app=kube-proxy",
        })
    }
}

/// The workload of an add-on, with its ConfigMaps.
pub struct Addon {
    name: Name,
    /// `NAMESPACE/NAME`
    pub object: String,
    /// The pod that it would create.
    pub pod: Pod,
    whole: Json,
    template: Template,
    maps: Vec<Map>,
}

impl Addon {
    /// Returns None if the cluster lacks the add-on, or hides it.
    pub async fn read(api: &Api, name: Name) -> Result<Option<Self>, ApiError> {
        let kind = if name == Name::CoreDns { Kind::Deployment } else { Kind::DaemonSet };
        let listed = api.list(&kind.collection(Some("kube-system"))?, &name.selector()).await;
        let Some(workload) = unless_hidden(listed)?.into_iter().next() else { return Ok(None) };
        let whole = workload.pointer("/spec/template").cloned().unwrap_or_default();
        let template: Template = decode(&whole)?;

        let mut maps = Vec::new();
        for map in template.spec.map_names() {
            maps.extend(unless_hidden(api.fetch_at(&*MAPS.object(map)?).await)?);
        }

        let object = FullMeta::from_object(&workload).short_name();
        Ok(Some(Self { name, object, pod: Pod::read(&whole)?, whole, template, maps }))
    }

    /// Returns a file in its ConfigMaps.
    pub fn file(&self, key: &str) -> Option<&str> {
        self.maps.iter().find_map(|map| map.data.get(key)).map(String::as_str)
    }

    /// Returns whether it forwards lookups to the name servers of its node, from a network of its own.
    pub fn uses_resolver_of_node(&self) -> bool {
        let spec = &self.template.spec;
        let mut mounts = spec.containers.iter().flat_map(|container| &container.volume_mounts);
        let mut lines = self.file("Corefile").unwrap_or_default().lines();

        lines.any(|line| line.split('#').next().is_some_and(|code| code.contains(RESOLV_CONF)))
            && spec.dns_policy == "Default"
            && spec.dns_config.nameservers.is_empty()
            && !mounts.any(|mount| mount.mount_path == RESOLV_CONF)
            && !self.pod.has_host_network()
    }

    pub fn has_ready(&self, pod: &Pod) -> bool {
        pod.is_available() && pod.workload().is_some_and(|workload| workload == self.object)
    }

    /// Returns the node of a pod that works, unless one has started since the last change of the ConfigMaps.
    pub async fn node_for_test(&self, api: &Api) -> Result<Option<String>, ApiError> {
        let mut pods: Vec<Pod> = api.all(Some("kube-system"), &self.name.selector()).await?;
        pods.retain(|pod| self.has_ready(pod));

        let is_tested = pods.iter().any(|pod| pod.started() >= self.last_change());
        Ok(pods.pop().filter(|_| !is_tested).map(|pod| pod.spec.node_name))
    }

    fn last_change(&self) -> Option<Timestamp> {
        let managers = self.maps.iter().flat_map(|map| &map.metadata.managed_fields);
        managers.filter_map(|manager| manager.time).max()
    }

    /// Starts a copy of its pod, which gets no requests and changes no rules. Returns the copy's last line if it fails.
    pub async fn failure_of_copy(
        &self,
        api: &Api,
        node: &Node,
        suffix: u32,
    ) -> Result<Option<String>, ApiError> {
        let Some(spec) = self.copy() else { return Ok(None) };
        let Ok(pod) = TestPod::create_with(api, node, spec, suffix).await? else { return Ok(None) };

        let mut poll = Poll::new(START, PAUSE);
        let mut has_run = false;
        let failure = loop {
            let state =
                pod.detail(api).await?.and_then(|pod| pod.state().cloned()).unwrap_or_default();
            if let Some(exit) = state.terminated {
                let line = log_line::last(&exit.message)
                    .unwrap_or(format!("exit code {}", exit.exit_code));
                break Some(line)
                    .filter(|line| exit.exit_code != 0 && !line.contains(ONLY_VALIDATE));
            }
            if state.running.is_some() && !std::mem::replace(&mut has_run, true) {
                poll = Poll::new(STEADY, PAUSE);
            }
            if poll.has_expired() {
                break None;
            }
            poll.pause().await;
        };
        pod.delete(api).await.map(|()| failure)
    }

    /// Returns the specification of the copy, unless that would collide with the running pod.
    fn copy(&self) -> Option<Json> {
        let mut spec = self.whole.get("spec")?.as_object()?.clone();
        let mut container = spec.get("containers")?.get(0)?.as_object()?.clone();

        let mut command = self.template.spec.containers.first()?.command.clone();
        match self.name {
            Name::Proxy if command.first()?.ends_with("kube-proxy") => {
                command.push(format!("{ONLY_VALIDATE}=/dev/null"));
                container.insert("command".to_owned(), json!(command));
                spec.remove("initContainers");
            }
            Name::CoreDns if !self.pod.has_host_network() => {}
            Name::Proxy | Name::CoreDns => return None,
        }

        container.retain(|key, _| !key.ends_with("Probe") && key != "ports" && key != "resources");
        container.insert("terminationMessagePolicy".to_owned(), json!("FallbackToLogsOnError"));
        spec.insert("containers".to_owned(), json!([container]));
        // It must not displace a pod.
        spec.retain(|key, _| {
            !matches!(key.as_str(), "affinity" | "priority" | "priorityClassName")
        });
        Some(spec.into())
    }
}
