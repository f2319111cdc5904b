//! Objects of another cluster: those that belong to it are left out, and the others are adapted.

use std::collections::{BTreeMap, HashSet};

use kup_host::module_utils::glob;
use serde_json::{Value as Json, json};

use super::own_operator::{self, OwnOperator};
use super::programs::{self, Program, list};
use super::saved_object::SavedObject;
use super::{Options, full_name, placeholder, text};
use crate::objects::decode;
use crate::pod::PodDetail;

/// Objects that belong to one cluster: patterns of `GROUP/KIND/NAMESPACE/NAME`, and the reason.
const OWN: &[(&str, &str)] = &[
    ("networking.k8s.io/ServiceCIDR/*", ADDRESSES),
    ("/Service/default/kubernetes", CREATED),
    ("/ConfigMap/*/kubernetes-services-endpoint", "it has the address of the other cluster"),
    ("/ConfigMap/kube-public/cluster-info", CREATED),
    ("/ConfigMap/kube-system/kubeadm-config", CREATED),
    ("/ConfigMap/kube-system/kubelet-config*", CREATED),
    ("/ConfigMap/kube-system/kube-proxy", CREATED),
    ("/ConfigMap/kube-system/weave-net", NODES),
    ("snapshot.storage.k8s.io/VolumeSnapshot*/*", "its data is not copied"),
    ("*projectcalico.org/BlockAffinity/*", NODES),
    ("*projectcalico.org/CalicoNodeStatus/*", NODES),
    ("*projectcalico.org/ClusterInformation/*", CREATED),
    ("*projectcalico.org/HostEndpoint/*", NODES),
    ("*projectcalico.org/IPAM*/*", NODES),
    ("cilium.io/CiliumEndpoint*", NODES),
    ("cilium.io/CiliumIdentity/*", CREATED),
    ("cilium.io/CiliumNode/*", NODES),
    ("crd.antrea.io/Antrea*Info/*", NODES),
    // Two clusters would answer for the same addresses.
    ("*projectcalico.org/BGPPeer/*", ANNOUNCES),
    ("cilium.io/CiliumBGP*", ANNOUNCES),
    ("cilium.io/CiliumL2AnnouncementPolicy/*", ANNOUNCES),
    ("crd.antrea.io/BGPPolicy/*", ANNOUNCES),
    ("metallb.io/BGPAdvertisement/*", ANNOUNCES),
    ("metallb.io/BGPPeer/*", ANNOUNCES),
    ("metallb.io/L2Advertisement/*", ANNOUNCES),
    ("/ConfigMap/metallb-system/config", ANNOUNCES),
    // Controllers of the new cluster would manage the servers of the other one.
    ("*cluster.x-k8s.io/*", SERVERS),
    ("karpenter.*/*", SERVERS),
];
const ADDRESSES: &str = "it is an address range of the other cluster";
const ANNOUNCES: &str = "it announces addresses of the other cluster";
const CREATED: &str = "it is created by the cluster";
const NODES: &str = "it belongs to the nodes of the other cluster";
pub(super) const STARTED: &str = "it has started in the other cluster, and would run a second time";
const SERVERS: &str = "it manages servers of the other cluster";

/// Access modes of volumes that several nodes, and therefore several clusters, can use.
const SHARED: [&str; 2] = ["ReadOnlyMany", "ReadWriteMany"];
/// Prefixes of annotations with which a claim refers to its volume.
const VOLUME: [&str; 3] =
    ["pv.kubernetes.io/", "volume.kubernetes.io/", "volume.beta.kubernetes.io/storage-provisioner"];

/// Variables with which a program finds the API without a Service.
const API_SERVER: [&str; 2] = ["KUBERNETES_SERVICE_HOST", "KUBERNETES_SERVICE_PORT"];

/// A set of objects that is copied to another cluster.
pub(super) struct Transfer<'a> {
    options: &'a Options<'a>,
    operator: OwnOperator,
    /// Services whose programs are left out, as `namespace/name`.
    without_program: HashSet<String>,
    /// Names of the volumes that are copied.
    volumes: HashSet<String>,
    /// Secrets and claims of the programs that run, as `KIND/namespace/name`.
    needed: HashSet<String>,
}

impl<'a> Transfer<'a> {
    pub(super) fn new(saved: &[SavedObject], options: &'a Options<'a>) -> Self {
        let mut new = Self {
            options,
            operator: OwnOperator::from_objects(saved.iter().map(|saved| &saved.object)),
            without_program: HashSet::new(),
            volumes: HashSet::new(),
            needed: HashSet::new(),
        };
        let volumes = saved.iter().filter(|saved| {
            text(&saved.object, "/kind") == "PersistentVolume" && new.reason(saved).is_none()
        });
        new.volumes =
            volumes.map(|saved| text(&saved.object, "/metadata/name").to_owned()).collect();
        let programs = saved.iter().filter(|saved| programs::pod(&saved.object).is_some());
        let (run, left_out): (Vec<_>, Vec<_>) =
            programs.partition(|saved| new.reason(saved).is_none());
        let services = saved.iter().map(|saved| &saved.object);
        let services =
            services.filter(|object| text(object, "/kind") == "Service").filter(|service| {
                let selected = |saved: &&SavedObject| selects(service, &saved.object);
                left_out.iter().any(selected) && !run.iter().any(selected)
            });
        new.without_program = services.map(full_name).collect();
        let real = run.iter().filter(|saved| new.is_real(saved)).map(|saved| &saved.object);
        let accounts = saved.iter().map(|saved| &saved.object);
        let accounts: Vec<_> =
            accounts.filter(|object| text(object, "/kind") == "ServiceAccount").collect();
        new.needed = real.flat_map(|object| needed(object, &accounts)).collect();
        new
    }

    /// Returns the reason why an object is not copied, or None if it is.
    pub(super) fn reason(&self, saved: &SavedObject) -> Option<&'static str> {
        let object = &saved.object;
        if (self.options.is_named)(&saved.name) {
            return None;
        }
        let kind = text(object, "/kind");
        if self.options.is_foreign {
            let group = text(object, "/apiVersion").rsplit_once('/').map_or("", |(group, _)| group);
            let name = text(object, "/metadata/name");
            let name = format!("{group}/{kind}/{}/{name}", text(object, "/metadata/namespace"));
            let is_it = |(pattern, _): &&(&str, _)| glob::matches(pattern, &name);
            if let Some((_, reason)) = OWN.iter().find(is_it) {
                return Some(reason);
            }
            if self.operator.contains(object) {
                return Some(own_operator::REASON);
            }
        }
        let has_placeholders = self.options.placeholder.is_some();
        match kind {
            "PersistentVolume" if has_placeholders => Some("placeholders use no volumes"),
            "PersistentVolumeClaim" | "Secret" if has_placeholders => {
                let key = format!("{kind}/{}", full_name(object));
                (!self.needed.contains(&key)).then_some("placeholders do not use it")
            }
            "PersistentVolume" if self.options.is_foreign => {
                let modes = list(&object["spec"], "accessModes").filter_map(Json::as_str);
                let is_shared = modes.into_iter().any(|mode| SHARED.contains(&mode));
                (!is_shared).then_some("only one cluster can use it at a time")
            }
            "Job" if self.options.suspends_cron_jobs && has_started(object) => Some(STARTED),
            "Service" if self.without_program.contains(&full_name(object)) => {
                Some("its workload is left out")
            }
            "APIService" | "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
                self.calls_nothing(object).then_some("its workload is left out")
            }
            _ if !has_placeholders && Program::new(object) == Some(Program::Infrastructure) => {
                Some("it manages servers, addresses or DNS records outside of the cluster")
            }
            _ => None,
        }
    }

    /// Returns whether an object calls a Service whose program is left out.
    fn calls_nothing(&self, object: &Json) -> bool {
        let webhooks =
            list(object, "webhooks").filter_map(|hook| hook.pointer("/clientConfig/service"));
        webhooks.chain(object.pointer("/spec/service")).any(|service| {
            let name = format!("{}/{}", text(service, "/namespace"), text(service, "/name"));
            self.without_program.contains(&name)
        })
    }

    /// Returns whether a program runs with its own images. In kube-system, and for programs that act outside of the
    /// cluster, a pattern for a whole namespace is not enough.
    fn is_real(&self, saved: &SavedObject) -> bool {
        let is_in_system = text(&saved.object, "/metadata/namespace") == "kube-system";
        match Program::new(&saved.object) {
            _ if self.options.placeholder.is_none() => true,
            _ if (self.options.is_named)(&saved.name) => true,
            Some(Program::Network) => true,
            Some(Program::Other) => !is_in_system && (self.options.is_real)(&saved.name),
            Some(Program::Infrastructure | Program::Accounts) | None => false,
        }
    }

    /// Changes an object for the cluster that it is copied to.
    pub(super) fn adapt(&self, saved: &SavedObject, object: &mut Json) {
        if let Some(image) = self.options.placeholder
            && !self.is_real(saved)
        {
            placeholder::replace_images(object, image);
        }
        if !self.options.is_foreign {
            return;
        }
        // The controllers that would remove them may not exist here. Those that do add them again.
        if let Some(metadata) = object.get_mut("metadata").and_then(Json::as_object_mut) {
            metadata.shift_remove("finalizers");
        }
        remove_api_server(object);
        rename_nodes(object, self.options.nodes);
        match text(object, "/kind") {
            "Service" => remove_addresses(object),
            // Otherwise the data of both clusters would be deleted with the claim.
            "PersistentVolume" => {
                object["spec"]["persistentVolumeReclaimPolicy"] = json!("Retain");
            }
            "PersistentVolumeClaim" if !self.volumes.contains(text(object, "/spec/volumeName")) => {
                remove_volume(object);
            }
            _ => {}
        }
    }
}

fn has_started(job: &Json) -> bool {
    !text(job, "/status/startTime").is_empty()
}

/// Replaces the names of the nodes to which a program is pinned.
fn rename_nodes(object: &mut Json, nodes: &BTreeMap<String, String>) {
    const HOSTNAME: &str = "kubernetes.io/hostname";

    fn rename(value: &mut Json, nodes: &BTreeMap<String, String>) {
        if let Some(new) = value.as_str().and_then(|old| nodes.get(old)) {
            *value = json!(new);
        }
    }

    for pointer in programs::PODS {
        let Some(pod) = object.pointer_mut(pointer) else { continue };
        for field in ["/nodeName", "/nodeSelector/kubernetes.io~1hostname"] {
            pod.pointer_mut(field).into_iter().for_each(|name| rename(name, nodes));
        }

        let required = "/affinity/nodeAffinity/requiredDuringSchedulingIgnoredDuringExecution/nodeSelectorTerms";
        let terms = pod.pointer_mut(required).and_then(Json::as_array_mut).into_iter().flatten();
        let lists = terms.filter_map(Json::as_object_mut).flat_map(|term| term.values_mut());
        for rule in lists.filter_map(Json::as_array_mut).flatten() {
            let is_pin = [HOSTNAME, "metadata.name"].contains(&text(rule, "/key"))
                && text(rule, "/operator") == "In";
            let names = rule.get_mut("values").and_then(Json::as_array_mut).filter(|_| is_pin);
            names.into_iter().flatten().for_each(|name| rename(name, nodes));
        }
    }
}

/// Returns whether a Service selects the pods of a workload.
pub(super) fn selects(service: &Json, workload: &Json) -> bool {
    let selector = service.pointer("/spec/selector").and_then(Json::as_object);
    let labels = ["/spec/template/metadata/labels", "/metadata/labels"];
    let labels = labels.iter().find_map(|pointer| workload.pointer(pointer));
    text(service, "/metadata/namespace") == text(workload, "/metadata/namespace")
        && selector.is_some_and(|selector| {
            !selector.is_empty()
                && selector
                    .iter()
                    .all(|(key, value)| labels.and_then(|labels| labels.get(key)) == Some(value))
        })
}

/// Returns the Secrets and claims without which a program does not start, as `KIND/namespace/name`.
fn needed(workload: &Json, accounts: &[&Json]) -> Vec<String> {
    let namespace = text(workload, "/metadata/namespace");
    let Some(pod) = programs::pod(workload) else { return Vec::new() };
    let PodDetail { spec, .. } = decode(&json!({"spec": pod})).unwrap_or_default();

    let account = format!("{namespace}/{}", text(pod, "/serviceAccountName"));
    let of_account = accounts
        .iter()
        .filter(|other| full_name(other) == account)
        .flat_map(|account| list(account, "imagePullSecrets"));
    let pull_secrets =
        list(pod, "imagePullSecrets").chain(of_account).map(|secret| text(secret, "/name"));

    let required = spec
        .sources(&spec.volumes)
        .filter_map(|source| source.secret.as_ref())
        .filter(|secret| !secret.optional);
    let secrets = pull_secrets
        .chain(required.map(|secret| secret.name.as_str()))
        .map(|name| format!("Secret/{namespace}/{name}"));
    let claims = spec.volumes.iter().filter_map(|volume| volume.persistent_volume_claim.as_ref());
    secrets
        .chain(claims.map(|claim| format!("PersistentVolumeClaim/{namespace}/{}", claim.name)))
        .collect()
}

/// Removes the addresses that the other cluster has given to a Service.
fn remove_addresses(service: &mut Json) {
    let Some(spec) = service.get_mut("spec").and_then(Json::as_object_mut) else { return };
    // A headless Service has none, and says so.
    if spec.get("clusterIP") != Some(&json!("None")) {
        for key in ["clusterIP", "clusterIPs", "healthCheckNodePort"] {
            spec.shift_remove(key);
        }
    }
}

/// Removes the address of the other cluster's API from programs.
fn remove_api_server(object: &mut Json) {
    for pointer in programs::PODS {
        for key in ["containers", "initContainers"] {
            let containers = object.pointer_mut(pointer).and_then(|pod| pod.get_mut(key));
            for container in containers.and_then(Json::as_array_mut).into_iter().flatten() {
                if let Some(variables) = container.get_mut("env").and_then(Json::as_array_mut) {
                    variables.retain(|one| !API_SERVER.contains(&text(one, "/name")));
                }
            }
        }
    }
}

/// Removes the volume of a claim, so that it gets a new one.
fn remove_volume(claim: &mut Json) {
    if let Some(spec) = claim.get_mut("spec").and_then(Json::as_object_mut) {
        for key in ["volumeName", "dataSource", "dataSourceRef"] {
            spec.shift_remove(key);
        }
    }
    let annotations = claim.pointer_mut("/metadata/annotations").and_then(Json::as_object_mut);
    if let Some(annotations) = annotations {
        annotations.retain(|key, _| !VOLUME.iter().any(|prefix| key.starts_with(prefix)));
    }
}
