//! Container runtimes and control groups that the target version does not support.

use std::collections::BTreeSet;

use super::finding::{Finding, Id, few};
use super::input::{Cluster, World};
use crate::kubernetes::Node;
use crate::upgrade::plan::containerd::{installed, is_later, wanted};
use kup_host::version::Version;
use kup_node::containerd_change::Usage;
use kup_node::image::Image;
use kup_node::precheck_host::ShortNames;
use kup_node::releases::containerd::{
    BREAKS_CTR, FIRST_LISTED, IGNORES_DIRECTORIES, LISTS_ONLY_LATER, NEEDS_CRI_V1, REFUSE_MIRRORS,
    WITH_CRI_V1, is_supported_step, removal,
};
use kup_node::releases::{WITHOUT_CGROUP_V1, WITHOUT_DOCKERSHIM, WITHOUT_SHORT_NAMES};

/// Annotation in which kubeadm stores the socket of the runtime.
const SOCKET: &str = "kubeadm.alpha.kubernetes.io/cri-socket";

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let mut found: Vec<_> = cluster.nodes.iter().flat_map(|node| runtime(node, world)).collect();
    found.extend(world.facts().filter_map(|(host, facts)| {
        removed_settings(host, &facts.runtime_deprecations, wanted(&world.plan.containerd)?)
    }));
    found.extend(kept_containerd(world, cluster));
    found.extend(short_names(world, cluster));
    if world.target.minor >= WITHOUT_CGROUP_V1 {
        let refused = world.facts().filter(|(_, facts)| facts.cgroup_v1 && facts.fail_cgroup_v1);
        found.extend(refused.map(|(host, facts)| {
            let evidence = format!(
                "the host uses cgroup v1, with which the kubelet of v{} does not start",
                world.target
            );
            let file = facts.own_kubelet_file.as_deref().unwrap_or("the ConfigMap kubelet-config and in /var/lib/kubelet/config.yaml");
Finding::error(Id::CgroupV1, host, evidence).fix(format!("boot with cgroup v2 (systemd.unified_cgroup_hierarchy=1), or set failCgroupV1: false in {file}"))
}));
    }
    found
}

fn runtime(node: &Node, world: &World) -> Vec<Finding> {
    match node.runtime().split_once("://") {
        Some(("docker", version)) => docker(node, version, world).into_iter().collect(),
        Some(("containerd", version)) => Version::parse(version)
            .map_or_else(Vec::new, |version| containerd(node.name(), version, world)),
        Some(("cri-o", version)) => crio(node.name(), version, world.target).into_iter().collect(),
        _ => Vec::new(),
    }
}

fn docker(node: &Node, version: &str, world: &World) -> Option<Finding> {
    let target = world.target;
    // cri-dockerd reports the same name.
    let socket = node.annotation(SOCKET).unwrap_or_default();
    // From 1.34 on, kubeadm removes the annotation. A kubelet without dockershim cannot use it anyway.
    let has_shim = node.kubelet().is_none_or(|version| version.minor < WITHOUT_DOCKERSHIM);
    let refused = target.minor >= WITHOUT_DOCKERSHIM && has_shim && !socket.contains("cri-dockerd");
    refused.then(|| {
        let evidence =
            format!("the node runs Docker {version}, which v{target} does not support by itself");
        Finding::error(Id::RuntimeUnsupported, node.name(), evidence)
            .fix("migrate the node to containerd, or install cri-dockerd")
    })
}

/// Each minor version of CRI-O is made for that of Kubernetes. Others usually work.
fn crio(node: &str, installed: &str, target: Version) -> Option<Finding> {
    let minor = target.minor;
    (Version::parse(installed)?.minor != minor).then(|| {
        let evidence =
            format!("the node runs CRI-O {installed}; v{target} is supported by CRI-O 1.{minor}");
        Finding::warning(Id::RuntimeUnsupported, node, evidence)
            .fix("upgrade CRI-O with the kubelet: docs/guides/cri-o.md has a file for node_tasks")
    })
}

/// Reports the images that a later CRI-O would not pull on a host.
fn short_names(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let has_older_crio = |host: &str| {
        let mut own = cluster.nodes.iter().filter(|node| node.name() == host);
        let version = own.find_map(|node| Version::parse(node.runtime().strip_prefix("cri-o://")?));
        version.is_some_and(|version| version.minor < WITHOUT_SHORT_NAMES)
    };
    let hosts = world
        .facts()
        .filter(|(host, _)| world.target.minor >= WITHOUT_SHORT_NAMES && has_older_crio(host));

    let findings = hosts.filter_map(|(host, facts)| {
        let ShortNames { registries, aliases } = facts.short_names.as_ref().filter(|own| own.registries.len() > 1)?;
        let containers = cluster.pods.iter().flat_map(|pod| pod.spec.containers.iter().chain(&pod.spec.init_containers));
        let names = containers.map(|container| Image::new(&container.image).name);
        let names: BTreeSet<_> = names.filter(|name| is_short(name) && !aliases.contains(*name)).collect();

        let evidence = format!(
            "CRI-O 1.{WITHOUT_SHORT_NAMES} does not pull images without a registry while the host searches {}: {}",
            few(registries),
            few(&names)
        );
        let fix = "write their whole names, such as docker.io/library/nginx, or leave one registry in \
                   unqualified-search-registries of /etc/containers/registries.conf and registries.conf.d";
        (!names.is_empty()).then(|| Finding::warning(Id::ImageNameShort, host, evidence).fix(fix))
    });
    findings.collect()
}

fn is_short(name: &str) -> bool {
    name.split_once('/')
        .is_none_or(|(first, _)| !first.contains(['.', ':']) && first != "localhost")
}

/// Reports the nodes whose containerd `containerd_version` leaves alone, although it has another version.
fn kept_containerd(world: &World, cluster: &Cluster) -> Option<Finding> {
    let text = &world.plan.containerd;
    let versions =
        cluster.nodes.iter().filter_map(|node| Some((node.name(), installed(node.runtime())?)));
    let (nodes, versions): (Vec<_>, BTreeSet<_>) =
        versions.filter(|(_, version)| is_later(*version, text)).unzip();

    let versions: Vec<_> = versions.iter().map(Version::to_string).collect();
    let evidence = format!(
        "it is {text}{}, but containerd is later on {}: {}; the upgrade leaves it alone",
        world.plan.changes.containerd_source(),
        few(&nodes),
        few(&versions)
    );
    let finding = Finding::warning(Id::RuntimeKept, "containerd_version", evidence);
    (!nodes.is_empty()).then(|| finding.fix("set a later version, or none: -e containerd_version="))
}

fn containerd(node: &str, installed: Version, world: &World) -> Vec<Finding> {
    let mut found = Vec::new();
    let target = world.target;
    // The upgrade may replace it.
    let version = wanted(&world.plan.containerd).map_or(installed, |wanted| wanted.max(installed));
    found.extend(unsupported_step(node, installed, version));
    let fix = "set containerd_version, and containerd_programs if containerd is not from a package";
    if target.minor >= NEEDS_CRI_V1 && version < WITH_CRI_V1 {
        let evidence =
            format!("the node runs containerd {installed}; v{target} needs {WITH_CRI_V1} or later");
        found.push(Finding::error(Id::RuntimeUnsupported, node, evidence).fix(fix));
    } else if target.minor >= LISTS_ONLY_LATER && version < FIRST_LISTED {
        let evidence = format!(
            "the node runs containerd {installed}; its project supports v{target} only from {FIRST_LISTED} on"
        );
        found.push(Finding::warning(Id::RuntimeUnsupported, node, evidence).fix(fix));
    }
    found
}

fn unsupported_step(node: &str, installed: Version, new: Version) -> Option<Finding> {
    (!is_supported_step(installed, new)).then(|| {
        let evidence = format!(
            "containerd does not support the step from {installed} to {new}: only to the next minor version, or \
             from one LTS version to the next"
        );
        Finding::warning(Id::RuntimeStepUnsupported, node, evidence)
            .fix("set containerd_version to a version between them first")
    })
}

/// Gives a version that comes with the host's updates the checks that `containerd_version` gets.
pub(super) fn update(host: &str, usage: &Usage, old: Version, new: Version) -> Vec<Finding> {
    unsupported_step(host, old, new)
        .into_iter()
        .chain(removed_settings(host, &usage.deprecations, new))
        .collect()
}

/// Announces a new major version, and reports settings that do not work with a version. `chosen` is the value of
/// `containerd_version`, unless the version comes with the host's updates.
pub(super) fn change(
    host: &str,
    usage: &Usage,
    old: Version,
    new: Version,
    chosen: Option<&str>,
) -> Vec<Finding> {
    // `2.1` stands for the newest patch version.
    let is_exact = chosen.is_none_or(|text| Version::parse(text).is_some());
    let keep = match chosen {
        Some(_) => "pass -e containerd_version=",
        None => "add 'containerd*' to maintenance_exclude",
    };

    let mut found = Vec::new();
    if new.major > old.major {
        let evidence = format!(
            "containerd changes from {old} to {new}, a new major version; its configuration and the containers' limit of \
             open files are kept, and a rollback does not restore the old version"
        );
        let fix = format!("read its release notes; to stay with the old version, {keep}");
        found.push(Finding::warning(Id::RuntimeMajorVersion, host, evidence).fix(fix));
    }
    if new.major > old.major && !usage.removed.is_empty() {
        let evidence = format!("containerd {new} does not have {}", usage.removed.join(", "));
        found.push(
            Finding::warning(Id::SettingRemoved, host, evidence)
                .fix("change /etc/containerd/config.toml first"),
        );
    }

    if usage.has_untested_mirrors && new != old {
        let evidence = format!(
            "without crictl, nothing tests whether containerd {new} still uses the host's mirrors"
        );
        found.push(
            Finding::warning(Id::CrictlMissing, host, evidence)
                .fix("install the package cri-tools"),
        );
    }

    if is_exact && new != old && new == BREAKS_CTR {
        let evidence = format!(
            "the ctr of containerd {new} cannot run etcdutl, with which a rollback restores etcd"
        );
        let fix = format!("choose 2.4.1 or later, or {keep}");
        found.push(Finding::error(Id::RuntimeUnsupported, host, evidence).fix(fix));
    }

    let defect = match new {
        _ if !is_exact || new == old => None,
        _ if usage.has_inline_mirrors && REFUSE_MIRRORS.contains(&new) => {
            Some("does not start with registry.mirrors")
        }
        IGNORES_DIRECTORIES if usage.has_several_directories => {
            Some("ignores the mirrors if config_path has several directories")
        }
        _ => None,
    };
    found.extend(defect.map(|defect| {
        Finding::error(
            Id::RuntimeBreaksMirrors,
            host,
            format!("containerd {new} {defect}, as on this host"),
        )
        .fix(format!("choose 2.2.2 or later, or {keep}"))
    }));
    found
}

/// Reports what the host uses and the new containerd lacks.
fn removed_settings(host: &str, deprecations: &[String], new: Version) -> Option<Finding> {
    let is_removed = |warning: &&String| removal(warning).is_some_and(|first| first <= new);
    let removed: Vec<_> = deprecations.iter().filter(is_removed).map(String::as_str).collect();
    let evidence =
        format!("containerd {new} may ignore what this host uses: {}", removed.join(" "));
    let fix =
        "change /etc/containerd/config.toml first: pods may not start with the new containerd";
    (!removed.is_empty()).then(|| Finding::warning(Id::SettingRemoved, host, evidence).fix(fix))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, ids, node, typed, world, world_with};
    use kup_node::precheck_host::Facts;
    use serde_json::json;

    #[test]
    fn docker_is_accepted_without_annotation_when_kubelet_has_no_dockershim() {
        let mut node = node("w1", "v1.34.3");
        node.status.node_info.container_runtime_version = "docker://28.2.2".into();
        assert_eq!(runtime(&node, &world("1.35.1", &[], &["w1"])), []);
    }

    #[test]
    fn runtimes_are_refused_from_the_version_that_drops_them() {
        let found = |runtime: &str, socket: &str, target: &str| {
            let mut node = node("w1", "v1.23.1");
            node.status.node_info.container_runtime_version = runtime.into();
            node.metadata.annotations.insert(SOCKET.to_owned(), socket.to_owned());
            let mut cluster = cluster();
            cluster.nodes = vec![node];
            ids(&check(&world(target, &[], &["w1"]), &cluster))
        };
        let shim = "/var/run/dockershim.sock";
        assert_eq!(found("docker://20.10.7", shim, "1.23.4"), []);
        assert_eq!(found("docker://20.10.7", shim, "1.24.1"), [Id::RuntimeUnsupported]);
        assert_eq!(found("docker://20.10.7", "unix:///run/cri-dockerd.sock", "1.24.1"), []);
        assert_eq!(found("cri-o://1.33.2", "", "1.33.4"), []);
        assert_eq!(found("cri-o://1.32.2", "", "1.33.4"), [Id::RuntimeUnsupported]);
        assert_eq!(found("containerd://1.5.9", "", "1.25.1"), []);
        assert_eq!(found("containerd://1.5.9", "", "1.26.1"), [Id::RuntimeUnsupported]);
        assert_eq!(found("containerd://1.6.20~ds1", "", "1.26.1"), []);
        assert_eq!(found("containerd://1.7.28", "", "1.34.9"), []);
        assert_eq!(found("containerd://1.7.28", "", "1.36.3"), [Id::RuntimeUnsupported]);
        assert_eq!(found("containerd://1.7.28", "", "1.38.0"), [Id::RuntimeUnsupported]);
        assert_eq!(found("containerd://2.2.10", "", "1.37.4"), [Id::RuntimeUnsupported]);
        assert_eq!(found("containerd://2.3.9", "", "1.38.0"), []);

        let mut cluster = cluster();
        cluster.nodes = vec![node("w1", "v1.25.1")];
        cluster.nodes[0].status.node_info.container_runtime_version = "containerd://1.5.9".into();
        let mut world = world("1.26.1", &[], &["w1"]);
        world.plan.containerd = "1.6.20".into();
        assert_eq!(check(&world, &cluster), [], "the upgrade replaces it");
        world.plan.containerd = "2.1.0".into();
        let found = check(&world, &cluster);
        assert!(ids(&found) == [Id::RuntimeStepUnsupported] && !found[0].stops());
        world.plan.containerd = "1.3.0".into();
        assert_eq!(ids(&check(&world, &cluster)), [Id::RuntimeUnsupported, Id::RuntimeKept]);
    }

    #[test]
    fn settings_that_the_new_containerd_lacks_are_reported() {
        let message = "The `runtime_root` property is deprecated since containerd v1.3 and will be removed in \
                       containerd v2.0. Use `options.Root` instead.";
        let facts = Facts { runtime_deprecations: vec![message.to_owned()], ..Facts::default() };
        let mut world = world_with("1.34.9", vec![("w1", facts)]);
        assert_eq!(check(&world, &cluster()), []);
        world.plan.containerd = "1.7.28".into();
        assert_eq!(check(&world, &cluster()), []);
        world.plan.containerd = "2.1.4".into();
        let found = check(&world, &cluster());
        assert!(ids(&found) == [Id::SettingRemoved] && !found[0].stops());
        assert!(found[0].evidence.contains("Use `options.Root` instead."));
    }

    #[test]
    fn postponed_removal_is_reported_only_for_its_real_version() {
        let warning = "The `mirrors` property of `[plugins.\"io.containerd.grpc.v1.cri\".registry]` is deprecated since \
                       containerd v1.5 and will be removed in containerd v2.1.";
        let is_reported = |minor| {
            removed_settings("w1", &[warning.to_owned()], Version { major: 2, minor, patch: 0 })
                .is_some()
        };

        assert_eq!([1, 4, 7].map(is_reported), [false, false, true]);
    }

    #[test]
    fn short_names_are_reported_only_where_crio_would_refuse_them() {
        let found = |target: &str, registries: &[&str]| {
            let registries = registries.iter().map(|name| (*name).to_owned()).collect();
            let short_names =
                Some(ShortNames { registries, aliases: ["alpine".to_owned()].into() });
            let world = world_with(target, vec![("w1", Facts { short_names, ..Facts::default() })]);
            let mut cluster = Cluster { nodes: vec![node("w1", "v1.33.4")], ..cluster() };
            cluster.nodes[0].status.node_info.container_runtime_version = "cri-o://1.33.2".into();
            let images = [
                "longhornio/engine:v1",
                "nginx",
                "alpine:3",
                "quay.io/a/b",
                "localhost/c",
                "cache:5000/d",
            ];
            let containers = images.map(|image| json!({"image": image}));
            cluster.pods = vec![typed(&json!({"spec": {"containers": containers}}))];
            super::short_names(&world, &cluster)
        };

        let several = found("1.34.3", &["docker.io", "quay.io"]);
        assert!(several[0].evidence.ends_with(": longhornio/engine, nginx"), "{several:?}");
        assert_eq!([found("1.34.3", &["docker.io"]), found("1.33.9", &["a", "b"])], [[], []]);
    }

    #[test]
    fn cgroup_v1_is_refused_from_1_35_on() {
        let found = |target: &str, fail_cgroup_v1| {
            let facts = Facts { cgroup_v1: true, fail_cgroup_v1, ..Facts::default() };
            ids(&check(&world_with(target, vec![("w1", facts)]), &cluster()))
        };
        assert_eq!(found("1.34.9", true), []);
        assert_eq!(found("1.35.6", true), [Id::CgroupV1]);
        assert_eq!(found("1.35.6", false), []);
    }

    #[test]
    fn new_major_version_is_announced_and_defects_are_refused() {
        let usage = Usage { has_inline_mirrors: true, ..Usage::default() };
        let found = |new: &str, is_exact: bool| {
            let chosen = (!is_exact).then_some("2.2");
            let [old, new] = ["1.7.24", new].map(|text| Version::parse(text).expect("a version"));
            ids(&change("w1", &usage, old, new, chosen))
        };

        assert_eq!(found("1.7.28", true), []);
        assert_eq!(found("2.2.1", true), [Id::RuntimeMajorVersion, Id::RuntimeBreaksMirrors]);
        assert_eq!(found("2.2.2", true), [Id::RuntimeMajorVersion]);
        assert_eq!(found("2.2.0", false), [Id::RuntimeMajorVersion]);
        assert_eq!(found("2.4.0", true), [Id::RuntimeMajorVersion, Id::RuntimeUnsupported]);
        assert_eq!([found("2.4.0", false), found("2.4.1", true)], [[Id::RuntimeMajorVersion]; 2]);
    }
}
