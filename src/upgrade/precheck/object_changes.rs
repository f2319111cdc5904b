//! The changes of Kubernetes that concern objects of this cluster. A row appears only if an object matches.

use std::collections::{BTreeMap, BTreeSet};

use super::finding::{Finding, Id, Severity, first_few};
use super::input::{Cluster, World};
use crate::kubernetes::Pod;
use crate::kubernetes::service::Service;
use kup_node::releases;

struct Row {
    /// Name of the feature, and the object of the finding.
    feature: &'static str,
    /// The minor versions with which the change can arrive.
    minors: &'static [u32],
    id: Id,
    /// An error only if the failure is certain.
    severity: Severity,
    objects: fn(&World, &Cluster) -> BTreeSet<String>,
    /// The middle of the sentence `from 1.N on, …: OBJECTS`.
    effect: &'static str,
    fix: &'static str,
}

const ROWS: &[Row] = &[
    Row {
        feature: "portworxVolume",
        minors: &[releases::NEEDS_PORTWORX_DRIVER],
        id: Id::FeatureChanged,
        severity: Severity::Warning,
        objects: |_, cluster| with_plugin(cluster, "portworxVolume"),
        effect: "these volumes work only through the CSI driver pxd.portworx.com",
        fix: "check that the driver is installed",
    },
    Row {
        feature: "gitRepo",
        minors: &releases::WITHOUT_GIT_REPO,
        id: Id::VolumePluginRemoved,
        severity: Severity::Error,
        objects: |_, cluster| workloads(cluster, Pod::has_git_repo),
        effect: "kubelets do not start pods with such a volume",
        fix: "clone the repository into an emptyDir with an init container",
    },
    Row {
        feature: "probe-host",
        minors: &[releases::FORBIDS_PROBE_HOSTS],
        id: Id::FeatureChanged,
        // The API server's configuration can exempt a pod.
        severity: Severity::Warning,
        objects: |_, cluster| {
            workloads(cluster, |pod| pod.names_host_in_probe() && has_latest_standard(cluster, pod))
        },
        effect: "the namespace's Pod Security Standard refuses new pods that set host in a probe or a hook",
        fix: "remove that field, or label the namespace pod-security.kubernetes.io/enforce-version=v1.33",
    },
    Row {
        feature: "static-pod-references",
        minors: &releases::REFUSES_STATIC_REFERENCES,
        id: Id::FeatureChanged,
        severity: Severity::Error,
        objects: |world, _| static_pods_with_references(world),
        effect: "kubelets refuse static pods that refer to a Secret, a ConfigMap, a claim or a ServiceAccount",
        fix: "remove these references from the manifests; use files of the host instead",
    },
    Row {
        feature: "ipvs",
        minors: &[releases::DEPRECATES_IPVS],
        id: Id::FeatureDeprecated,
        severity: Severity::Info,
        objects: |_, cluster| {
            (cluster.proxy_mode == "ipvs")
                .then(|| "kube-system/kube-proxy".to_owned())
                .into_iter()
                .collect()
        },
        effect: "this mode of kube-proxy is deprecated",
        fix: "plan the move to the mode nftables, with kup-play reconfigure",
    },
    Row {
        feature: "PreferClose",
        minors: &[releases::DEPRECATES_PREFER_CLOSE],
        id: Id::FeatureDeprecated,
        severity: Severity::Info,
        objects: |_, cluster| {
            services(cluster, |service| service.traffic_distribution() == "PreferClose")
        },
        effect: "this trafficDistribution of Services is deprecated",
        fix: "write PreferSameZone after the upgrade, which means the same",
    },
    Row {
        feature: "externalIPs",
        minors: &[releases::DEPRECATES_EXTERNAL_IPS],
        id: Id::FeatureDeprecated,
        severity: Severity::Info,
        objects: |_, cluster| services(cluster, Service::has_external_ips),
        effect: "this field of Services is deprecated",
        fix: "plan the move to a load balancer or a Gateway",
    },
    Row {
        feature: "flexVolume",
        minors: &[releases::WITHOUT_FLEX_VOLUME_MOUNT],
        id: Id::FeatureChanged,
        severity: Severity::Warning,
        objects: |_, cluster| with_plugin(cluster, "flexVolume"),
        effect: "the controller manager lacks the drivers of these volumes, and cannot attach them",
        fix: "move their data to volumes of a CSI driver, unless their driver attaches nothing",
    },
    Row {
        feature: "SELinuxMount",
        minors: &[releases::MOUNTS_WITH_LABELS],
        id: Id::FeatureChanged,
        severity: Severity::Warning,
        objects: claims_shared_under_selinux,
        effect: "pods on one node can share a volume only if they have the same SELinux label; several workloads use these claims",
        fix: "if their labels differ or one is privileged, set seLinuxChangePolicy: Recursive in their securityContext",
    },
    Row {
        feature: "init-container-limits",
        minors: &[releases::LIMITS_INIT_CONTAINERS],
        id: Id::FeatureChanged,
        severity: Severity::Error,
        objects: |_, cluster| workloads(cluster, Pod::has_init_limit_above_its_own),
        effect: "the API server refuses new pods in which an init container has a higher limit than the pod",
        fix: "lower the limit of the init container, or raise spec.resources.limits",
    },
    Row {
        feature: "oidc-keys",
        minors: &[releases::LIMITS_OIDC_KEYS],
        id: Id::FeatureChanged,
        severity: Severity::Error,
        objects: |world, _| {
            world.facts().flat_map(|(_, facts)| facts.large_oidc_keys.clone()).collect()
        },
        effect: "the API server refuses all tokens of an OIDC issuer that has an RSA key of more than 4096 bits",
        fix: "replace that key at the issuer",
    },
];

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let minors = world.minors();
    let findings = ROWS.iter().filter_map(|row| {
        // A deprecation holds until the feature is gone.
        let is_due = |minor: &&u32| match row.id {
            Id::FeatureDeprecated => !minors.is_empty() && *minor <= minors.end(),
            _ => minors.contains(minor),
        };
        let minor = row.minors.iter().find(is_due)?;
        let objects = Some(Vec::from_iter((row.objects)(world, cluster)))
            .filter(|objects| !objects.is_empty())?;

        let evidence = format!("from 1.{minor} on, {}: {}", row.effect, first_few(&objects));
        let finding = Finding::info(row.id, row.feature, evidence).affecting(objects).fix(row.fix);
        Some(Finding { severity: row.severity, ..finding })
    });
    findings.chain(last_id(world)).collect()
}

/// Reports the hosts on which the new kubelet would not start. Patch versions have this change too, so it is not a row.
fn last_id(world: &World) -> Option<Finding> {
    let hosts = world.facts().filter(|(_, facts)| facts.maps_last_id);
    let hosts: Vec<_> = hosts.map(|(host, _)| host.to_owned()).collect();
    if hosts.is_empty() || !releases::refuses_last_id(world.last()) {
        return None;
    }

    let evidence = format!(
        "the kubelet of v{} does not start if its range for user namespaces includes the ID 4294967295: {}",
        world.last(),
        first_few(&hosts)
    );
    let fix = "reduce the count of the user kubelet in /etc/subuid and /etc/subgid by its idsPerPod, which is 65536 by default";
    Some(Finding::error(Id::FeatureChanged, "subuid", evidence).affecting(hosts).fix(fix))
}

/// Returns whether a row about the pods of workloads applies to an upgrade, so that those of CronJobs are needed.
pub(super) fn concerns_pods(from: u32, to: u32) -> bool {
    releases::WITHOUT_GIT_REPO
        .into_iter()
        .chain([releases::FORBIDS_PROBE_HOSTS, releases::LIMITS_INIT_CONTAINERS])
        .any(|minor| from < minor && minor <= to)
}

/// Returns the workloads and the CronJobs with such a pod, and such pods without a controller.
fn workloads(cluster: &Cluster, matches: impl Fn(&Pod) -> bool) -> BTreeSet<String> {
    let running =
        cluster.pods.iter().filter(|pod| !pod.is_finished() && !pod.is_mirror() && matches(pod));
    let scheduled =
        cluster.cron_jobs.iter().filter(|(_, pod)| matches(pod)).map(|(name, _)| name.clone());
    running.map(|pod| pod.workload().unwrap_or_else(|| pod.name())).chain(scheduled).collect()
}

fn with_plugin(cluster: &Cluster, plugin: &str) -> BTreeSet<String> {
    workloads(cluster, |pod| cluster.volumes_of(pod).any(|volume| volume.has_plugin(plugin)))
}

fn services(cluster: &Cluster, matches: impl Fn(&Service) -> bool) -> BTreeSet<String> {
    cluster.services.iter().filter(|service| matches(service)).map(Service::name).collect()
}

/// Returns whether the namespace of a pod enforces a Pod Security Standard, in the version of the API server.
fn has_latest_standard(cluster: &Cluster, pod: &Pod) -> bool {
    let labels = cluster.namespaces.get(&pod.metadata.namespace);
    let label =
        |name: &str| labels?.get(&format!("pod-security.kubernetes.io/{name}")).map(String::as_str);
    matches!(label("enforce"), Some("baseline" | "restricted"))
        && matches!(label("enforce-version"), None | Some("latest"))
}

fn static_pods_with_references(world: &World) -> BTreeSet<String> {
    let manifests = world
        .facts()
        .flat_map(|(host, facts)| facts.manifests.iter().map(move |manifest| (host, manifest)));
    manifests
        .filter(|(_, manifest)| manifest.refers_to_api)
        .map(|(host, manifest)| format!("{host}:{}", manifest.file))
        .collect()
}

fn claims_shared_under_selinux(world: &World, cluster: &Cluster) -> BTreeSet<String> {
    let is_enforcing = |pod: &&Pod| {
        world.facts_of(&pod.spec.node_name).is_some_and(|facts| facts.enforces_selinux)
    };
    let mut users: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for pod in cluster.pods.iter().filter(|pod| !pod.is_finished()).filter(is_enforcing) {
        for claim in pod.claims() {
            let workload = pod.workload().unwrap_or_else(|| pod.name());
            users
                .entry(format!("{}/{claim}", pod.metadata.namespace))
                .or_default()
                .insert(workload);
        }
    }
    users.into_iter().filter(|(_, workloads)| workloads.len() > 1).map(|(claim, _)| claim).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::kubernetes::service::Services;
    use crate::upgrade::precheck::testing::{part, pod, typed, world_with};
    use kup_node::precheck_host::{Facts, Manifest};

    /// Returns a cluster that matches every row, or one that only resembles it.
    fn example(matches: bool) -> (Facts, Cluster) {
        let choose = |matching: Json, other: Json| if matches { matching } else { other };
        let claim = |name: &str| json!({"persistentVolumeClaim": {"claimName": name}});
        let mut pods = [pod("a", "w1"), pod("b", "w1")];
        pods[0]["spec"]["volumes"] = json!([
            choose(json!({"gitRepo": {}}), json!({"emptyDir": {}})),
            claim("one"),
            claim("two")
        ]);
        pods[0]["spec"]["containers"] = json!([{"livenessProbe": {"tcpSocket": {"host": "db"}}}]);
        pods[1]["spec"]["resources"] = json!({"limits": {"memory": "1Gi"}});
        pods[1]["spec"]["initContainers"] = json!([{"resources": {"limits": {"cpu": "4", "memory": choose(json!("2Gi"), json!("1024Mi"))}}}]);
        pods[1]["spec"]["volumes"] = json!([claim("one")]);
        pods[1]["metadata"]["ownerReferences"][0]["name"] = choose(json!("other"), json!("app-1"));

        let service = choose(
            json!({"externalIPs": ["192.0.2.1"], "trafficDistribution": "PreferClose"}),
            json!({}),
        );
        let labels = json!({"pod-security.kubernetes.io/enforce": "baseline",
            "pod-security.kubernetes.io/enforce-version": choose(json!("latest"), json!("v1.30"))});
        let mut cluster = Cluster {
            pods: pods.iter().map(typed).collect(),
            services: Services::new(vec![part(json!({"spec": service}))]),
            namespaces: [("default".to_owned(), part(labels))].into(),
            proxy_mode: if matches { "ipvs" } else { "iptables" }.to_owned(),
            ..Cluster::default()
        };
        for (claim, plugin) in [("one", "flexVolume"), ("two", "portworxVolume")] {
            let plugin = if matches { plugin } else { "csi" };
            cluster.add_volumes(vec![part(
                json!({"spec": {plugin: {}, "claimRef": {"namespace": "default", "name": claim}}}),
            )]);
        }

        let manifests = vec![Manifest { refers_to_api: matches, ..Manifest::default() }];
        let large_oidc_keys = Vec::from_iter(matches.then(|| "https://login.example".to_owned()));
        (Facts { manifests, large_oidc_keys, enforces_selinux: true, ..Facts::default() }, cluster)
    }

    fn features(matches: bool, from: &str, to: &str) -> Vec<String> {
        let (facts, cluster) = example(matches);
        let mut world = world_with(to, vec![("w1", facts)]);
        world.cluster = Ok(Cluster { version: from.to_owned(), ..cluster });
        check(&world, world.cluster.as_ref().expect("a cluster"))
            .into_iter()
            .map(|finding| finding.object)
            .collect()
    }

    #[test]
    fn each_row_appears_only_for_objects_that_match() {
        assert_eq!(
            features(true, "v1.32.3", "1.38.0"),
            ROWS.iter().map(|row| row.feature).collect::<Vec<_>>()
        );
        assert_eq!(features(false, "v1.32.3", "1.38.0"), [""; 0]);
    }

    #[test]
    fn row_appears_only_for_its_versions() {
        assert_eq!(features(true, "v1.32.3", "1.33.4"), ["portworxVolume", "gitRepo"]);
        assert_eq!(features(true, "v1.38.0", "1.39.0"), ["ipvs", "PreferClose", "externalIPs"]);
        assert_eq!(features(true, "v1.36.1", "1.36.3"), [""; 0]);
    }

    #[test]
    fn last_id_is_refused_from_the_patch_that_checks_it() {
        let stops = |target: &str, maps_last_id| {
            last_id(&world_with(target, vec![("w1", Facts { maps_last_id, ..Facts::default() })]))
                .is_some_and(|finding| finding.stops())
        };

        assert_eq!(
            ["1.34.9", "1.37.2", "1.37.3", "1.38.0"].map(|target| stops(target, true)),
            [false, false, true, true]
        );
        assert!(!stops("1.38.0", false));
    }
}
