//! Settings with which the components of the target version do not start: removed flags, feature gates, admission
//! plugins and API versions, and locked feature gates.

use std::collections::BTreeMap;

use super::finding::{Finding, Id, few, reconfigure};
use super::input::{Cluster, World};
use kup_host::version::Version;
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::edits::{ETCD, STATIC_PODS};
use kup_node::etcd_flags::{self, Successor};
use kup_node::releases::settings::{REFUSED, Refused};
use kup_node::releases::version_changes::{self, Change};
use kup_node::releases::{self, WITHOUT_KUBEADM_V1BETA3};

/// File of the kubelet's flags that kubeadm writes.
const KUBEADM_FLAGS: &str = "kubeadm-flags.env";
/// Flags in manifests of earlier versions of kubeadm, which it does not write again.
const WRITTEN_BY_KUBEADM: [&str; 4] =
    ["insecure-port", "port", etcd_flags::OF_KUBEADM[0], etcd_flags::OF_KUBEADM[1]];

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let Some(current) = Version::parse(&cluster.version) else {
        return Vec::new();
    };
    let has_new_etcd_flags = etcd_flags::has_new_names(world.target, &cluster.configuration);
    let upgrade = Upgrade { from: current.minor, to: world.target.minor, has_new_etcd_flags };
    let mut found: Vec<_> = old_configuration(upgrade, cluster).into_iter().collect();
    found.extend(pinned_etcd(upgrade, cluster));
    let extra: BTreeMap<_, _> = STATIC_PODS
        .into_iter()
        .map(|(component, section)| (component, extra_args(&cluster.configuration, section)))
        .collect();
    let fix = reconfigure("remove them", &world.plan.options);
    for (component, section) in STATIC_PODS {
        let problems = upgrade.problems(component, extra.get(component).into_iter().flatten());
        found.extend(problems.finding(
            "kubeadm-config",
            &format!("{section}.extraArgs"),
            component,
            true,
            &fix,
        ));
    }
    for (name, gates) in &cluster.feature_gates {
        let component = if name == "kube-proxy" { name } else { "kubelet" };
        let problems = upgrade.problems(component, [gates]);
        found.extend(problems.finding(name, "the ConfigMap", component, true, &fix));
    }
    for (host, facts) in world.facts() {
        for (file, options) in &facts.options {
            let name = file.rsplit('/').next().unwrap_or(file);
            let mut components = STATIC_PODS.into_iter().map(|(component, _)| component);
            let component = components
                .find(|component| name.strip_suffix(".yaml") == Some(component))
                .unwrap_or("kubelet");
            let configured = extra.get(component);
            let plan = world.edits.as_ref().and_then(|plan| plan.as_ref().ok());
            let is_kept = |name| plan.is_some_and(|plan| plan.keeps_flag(host, component, name));
            let kept = options.iter().filter(|option| {
                let name = flag_name(option);
                match configured {
                    // kubeadm writes the manifest anew, with what its configuration has.
                    Some(extra) => {
                        !extra.contains(option)
                            && (is_kept(name) || !WRITTEN_BY_KUBEADM.contains(&name))
                    }
                    None => {
                        !(file.ends_with(KUBEADM_FLAGS) && is_removed_by_kubeadm(upgrade, name))
                    }
                }
            });
            let (staying, leaving): (Vec<_>, Vec<_>) =
                kept.partition(|option| configured.is_none() || is_kept(flag_name(option)));
            let is_refused =
                |option: &&&String| !upgrade.problems(component, [**option]).0.is_empty();
            let refused = staying.iter().filter(is_refused);
            let ids: Vec<_> =
                refused.map(|option| format!("\"{component}:--{}\"", flag_name(option))).collect();
            let fix = match configured {
                Some(_) => format!(
                    "remove them from your patches, and discard the edits:\n{} -e '{{\"drop_edits\": [{}]}}'",
                    world.plan.command("reconfigure"),
                    ids.join(", ")
                ),
                None => "change the file: the new kubelet would not start".to_owned(),
            };
            found.extend(
                upgrade.problems(component, staying).finding(host, file, component, true, &fix),
            );
            let fix = "nothing to do: the upgrade removes them";
            found.extend(
                upgrade.problems(component, leaving).finding(host, file, component, false, fix),
            );
        }
    }
    found
}

fn is_removed_by_kubeadm(upgrade: Upgrade, name: &str) -> bool {
    let mut changes = version_changes::between(upgrade.from, upgrade.to);
    changes.any(|(_, change)| matches!(change, Change::RemovesFlag(flag) if flag == name))
}

/// Finds a `ClusterConfiguration` that the target's kubeadm cannot read. Every upgrade by kubeadm 1.31 or later
/// converts it, so this matters only for the next one.
fn old_configuration(upgrade: Upgrade, cluster: &Cluster) -> Option<Finding> {
    const OLD: &str = "kubeadm.k8s.io/v1beta3";
    let is_next = upgrade.from + 1 == WITHOUT_KUBEADM_V1BETA3 && upgrade.to > upgrade.from;
    (is_next && cluster.configuration.fields().api_version == OLD).then(|| {
        let evidence = format!(
            "the ClusterConfiguration is written in {OLD}, which kubeadm cannot read from \
             1.{WITHOUT_KUBEADM_V1BETA3} on"
        );
        Finding::error(Id::SettingRemoved, "kubeadm-config", evidence).fix(
            "save it to a file, convert it with the installed kubeadm (kubeadm config migrate --old-config FILE \
             --new-config NEW), and store it: kubeadm init phase upload-config kubeadm --config NEW",
        )
    })
}

/// Finds a pinned etcd that does not know the flags which the target's kubeadm writes.
fn pinned_etcd(upgrade: Upgrade, cluster: &Cluster) -> Option<Finding> {
    let since = releases::etcd::IGNORES_PINNED_TAG;
    let pinned = etcd_flags::pinned(&cluster.configuration)?;
    (upgrade.to >= since && pinned < etcd_flags::RENAMED_IN).then(|| {
        let evidence = format!(
            "etcd.local.imageTag pins etcd {pinned}, which does not start with the flags that kubeadm writes from 1.{since} on"
        );
        Finding::error(Id::SettingRemoved, "kubeadm-config", evidence).fix(
            "remove imageTag, or set it to a version of etcd 3.6: kubectl -n kube-system edit configmap kubeadm-config",
        )
    })
}

/// The minor versions of an upgrade.
#[derive(Clone, Copy)]
struct Upgrade {
    from: u32,
    to: u32,
    /// Whether kubeadm writes the flags of etcd 3.6.
    has_new_etcd_flags: bool,
}

/// Settings that the target refuses.
#[derive(Default)]
struct Problems(Vec<String>);

impl Problems {
    /// Reports the settings of a place; they are an error only if they `stay` there during the upgrade.
    fn finding(
        self,
        object: &str,
        place: &str,
        component: &str,
        stay: bool,
        fix: &str,
    ) -> Option<Finding> {
        let evidence =
            format!("{place} has settings that {component} no longer accepts: {}", few(&self.0));
        let finding = Finding::warning(Id::SettingRemoved, object, evidence).error_if(stay);
        (!self.0.is_empty()).then(|| finding.fix(fix))
    }
}

impl Upgrade {
    /// Collects the options, each `--NAME=VALUE`, that these versions no longer accept.
    fn problems<'a>(
        self,
        component: &str,
        options: impl IntoIterator<Item = &'a String>,
    ) -> Problems {
        let mut found = Problems::default();
        for option in options {
            let name = flag_name(option);
            let values = option.split_once('=').map_or("", |(_, value)| value).split(',');
            match name {
                _ if component == ETCD => found.0.extend(self.etcd_flag(name)),
                "feature-gates" => found.0.extend(values.filter_map(|gate| self.gate(gate))),
                "enable-admission-plugins" | "disable-admission-plugins" => {
                    let removed = values.filter_map(|plugin| {
                        self.removed("admission plugin ", plugin.trim(), |refused| refused.plugins)
                    });
                    found.0.extend(removed);
                }
                "runtime-config" => {
                    let removed = values.filter_map(|entry| {
                        // An entry can name a resource after its group and version.
                        let parts: Vec<_> = entry.trim().split(['/', '=']).take(2).collect();
                        self.removed("API version ", &parts.join("/"), |refused| {
                            refused.api_versions
                        })
                    });
                    found.0.extend(removed);
                }
                flag => {
                    let flags: fn(&Refused) -> &'static str = match component {
                        "kube-apiserver" => |refused| refused.apiserver,
                        "kube-controller-manager" => |refused| refused.controller_manager,
                        "kube-scheduler" => |refused| refused.scheduler,
                        _ => |refused| refused.kubelet,
                    };
                    found.0.extend(self.removed("", flag, flags));
                }
            }
        }
        found
    }

    /// Returns the minor version of the upgrade that refuses a name, if one does.
    fn refusal(self, name: &str, names: fn(&Refused) -> &'static str) -> Option<u32> {
        let mut refused =
            REFUSED.iter().filter(|one| (self.from + 1..=self.to).contains(&one.minor));
        refused.find(|one| names(one).split(' ').any(|known| known == name)).map(|one| one.minor)
    }

    fn removed(
        self,
        kind: &str,
        name: &str,
        names: fn(&Refused) -> &'static str,
    ) -> Option<String> {
        let minor = self.refusal(name, names)?;
        Some(format!("{kind}{name} (removed in 1.{minor})"))
    }

    /// Describes a feature gate, given as `NAME=VALUE`, if it is removed or locked to the other value.
    fn gate(self, gate: &str) -> Option<String> {
        let (name, value) = gate.split_once('=').unwrap_or((gate, "true"));
        let name = name.trim();
        if let Some(removed) = self.removed("feature gate ", name, |refused| refused.gates) {
            return Some(removed);
        }

        let is_on = matches!(value.trim(), "1" | "t" | "T" | "true" | "TRUE" | "True");
        let minor = match is_on {
            true => self.refusal(name, |refused| refused.gates_off),
            false => self.refusal(name, |refused| refused.gates_on),
        }?;
        Some(format!("feature gate {name}={is_on} (locked to {} in 1.{minor})", !is_on))
    }

    /// Describes a removed flag of etcd, with its replacement.
    fn etcd_flag(self, flag: &str) -> Option<String> {
        let versions = self.from + 1..=self.to;
        let mut new =
            releases::etcd::RELEASES.iter().filter(|one| versions.contains(&one.kubernetes));
        let removed = new.find_map(|release| {
            let listed = release.removed_flags.iter().find(|(name, _)| *name == flag);
            let renamed = Successor::find(flag).filter(|_| release.needs_new_names);
            let instead = match (listed, renamed) {
                (Some((_, "")), _) => "no replacement".to_owned(),
                (Some((_, instead)), _) => format!("use {instead}"),
                (None, renamed) => format!("use {}", advice(renamed?)),
            };
            Some(format!("{flag} (removed in etcd 3.{}: {instead})", release.minor))
        });

        let is_doubled = self.has_new_etcd_flags && etcd_flags::OF_KUBEADM.contains(&flag);
        let successor = Successor::find(flag).filter(|_| is_doubled);
        removed.or_else(|| {
            Some(format!(
                "{flag} (etcd 3.6 refuses it next to {}, which kubeadm writes)",
                advice(successor?)
            ))
        })
    }
}

/// Returns the entry of `extraArgs` for a renamed flag. One for feature gates replaces that of kubeadm.
fn advice(successor: Successor) -> String {
    const OF_KUBEADM: &str = "InitialCorruptCheck";
    match successor {
        Successor::Flag(name) => name.to_owned(),
        Successor::Gate(OF_KUBEADM) => format!("feature-gates={OF_KUBEADM}=true"),
        Successor::Gate(gate) => format!("feature-gates={OF_KUBEADM}=true,{gate}=true"),
    }
}

fn flag_name(option: &str) -> &str {
    let name = option.split_once('=').map_or(option, |(name, _)| name);
    name.trim_start_matches('-')
}

/// Returns a component's extra arguments as `--NAME=VALUE`.
fn extra_args(configuration: &ClusterConfiguration, section: &str) -> Vec<String> {
    configuration
        .extra_args(section)
        .iter()
        .map(|(name, value)| format!("--{name}={value}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::upgrade::precheck::testing::{cluster, world, world_with};
    use kup_node::precheck_host::Facts;
    use serde_json::Value as Json;

    fn evidence(found: &[Finding]) -> Vec<(bool, &str)> {
        let part = |finding: &Finding| finding.evidence.find(": ").map_or(0, |at| at + 2);
        found.iter().map(|one| (one.stops(), &one.evidence[part(one)..])).collect()
    }

    #[test]
    fn extra_args_are_a_mapping_or_a_list() {
        for args in [
            json!({"feature-gates": "AppArmor=true,Other=false", "v": "2"}),
            json!([{"name": "v", "value": "2"}, {"name": "feature-gates", "value": "AppArmor=true"}]),
        ] {
            let mut cluster = cluster();
            cluster.version = "v1.32.1".to_owned();
            *cluster.configuration = json!({"apiServer": {"extraArgs": args}});
            let found = check(&world("1.33.0", &[], &[]), &cluster);
            assert_eq!(evidence(&found), [(true, "feature gate AppArmor (removed in 1.33)")]);
            assert_eq!(check(&world("1.32.4", &[], &[]), &cluster), []);
        }
    }

    #[test]
    fn flags_of_the_kubelet_are_found_in_its_files() {
        let facts = |file: &str, option: &str| Facts {
            options: [(file.to_owned(), vec![option.to_owned()])].into(),
            ..Facts::default()
        };
        let found = |from: &str, to: &str, file: &str, option: &str| -> Vec<(bool, String)> {
            let mut cluster = cluster();
            cluster.version = from.to_owned();
            let found = check(&world_with(to, vec![("w1", facts(file, option))]), &cluster);
            evidence(&found).into_iter().map(|(stops, text)| (stops, text.to_owned())).collect()
        };
        let own = "/etc/default/kubelet";
        let flag = "--container-runtime=remote";
        let removed = vec![(true, "container-runtime (removed in 1.27)".to_owned())];
        assert_eq!(found("v1.26.3", "1.27.1", own, flag), removed);
        // A component that runs cannot have what was removed before.
        assert_eq!(found("v1.27.3", "1.28.1", own, flag), Vec::new());
        let kubeadm = "/var/lib/kubelet/kubeadm-flags.env";
        assert_eq!(found("v1.26.3", "1.27.1", kubeadm, flag), removed);
        let image = "--pod-infra-container-image=registry.k8s.io/pause:3.10";
        assert_eq!(found("v1.34.9", "1.35.6", kubeadm, image), Vec::new());
        assert_eq!(found("v1.34.9", "1.35.6", own, image).len(), 1);
    }

    /// Returns what is found in the extra arguments of a section of kubeadm's configuration.
    fn in_section(from: &str, to: &str, section: &str, args: &Json) -> Vec<(bool, String)> {
        let mut cluster = cluster();
        cluster.version = from.to_owned();
        *cluster.configuration = json!({});
        let mut place = &mut *cluster.configuration;
        for key in section.split('.') {
            place = &mut place[key];
        }
        place["extraArgs"] = args.clone();
        let found = check(&world(to, &[], &[]), &cluster);
        evidence(&found).into_iter().map(|(stops, text)| (stops, text.to_owned())).collect()
    }

    #[test]
    fn feature_gate_is_refused_when_locked_to_the_other_value() {
        let found = |to: &str, gate: &str| {
            in_section("v1.36.3", to, "apiServer", &json!({"feature-gates": gate}))
        };
        let locked = "feature gate DRAPrioritizedList=false (locked to true in 1.37)";
        assert_eq!(found("1.37.3", "DRAPrioritizedList=false"), [(true, locked.to_owned())]);
        assert_eq!(found("1.37.3", "DRAPrioritizedList=true"), []);
        assert_eq!(found("1.36.4", "DRAPrioritizedList=false"), []);
        assert!(
            found("1.37.3", "DeclarativeValidationTakeover=true")[0].1.contains("locked to false")
        );
        assert!(
            found("1.38.0", "JobManagedBy=true")[0].0 && found("1.38.0", "WatchList=false")[0].0
        );
        assert_eq!(found("1.38.0", "EnvFiles=false,ImageMaximumGCAge=true"), []);
    }

    #[test]
    fn removed_flags_of_etcd_are_reported_with_their_replacement() {
        let found = |from: &str, to: &str, flag: &str| {
            in_section(from, to, "etcd.local", &json!([{"name": flag, "value": "1000"}]))
        };
        let batch = "experimental-compaction-batch-limit";
        let renamed = format!("{batch} (removed in etcd 3.7: use compaction-batch-limit)");
        assert_eq!(found("v1.36.3", "1.37.3", batch), [(true, renamed)]);
        assert_eq!(found("v1.35.6", "1.36.3", batch), []);
        let removed = "enable-v2 (removed in etcd 3.6: no replacement)".to_owned();
        assert_eq!(found("v1.33.13", "1.34.9", "enable-v2"), [(true, removed)]);
        let gate = &found("v1.36.3", "1.37.3", "experimental-initial-corrupt-check")[0].1;
        assert!(gate.contains("use feature-gates=InitialCorruptCheck=true"), "{gate}");
    }

    #[test]
    fn old_name_of_kubeadms_flag_is_refused_by_etcd_3_6() {
        let args = json!([{"name": "experimental-initial-corrupt-check", "value": "true"}]);
        let found = |from, to| in_section(from, to, "etcd.local", &args);

        assert!(
            matches!(&found("v1.33.4", "1.34.3")[..], [(true, text)] if text.contains("refuses it next to"))
        );
        assert_eq!(found("v1.32.3", "1.33.4"), []);
    }

    #[test]
    fn pinned_etcd_3_5_is_refused_from_1_36() {
        let mut cluster = cluster();
        cluster.version = "v1.34.3".to_owned();
        *cluster.configuration = json!({"etcd": {"local": {"imageTag": "3.5.24-0"}}});
        let stops = |to| check(&world(to, &[], &[]), &cluster).iter().any(Finding::stops);

        assert!(stops("1.36.3") && !stops("1.35.6"));
    }

    #[test]
    fn api_version_in_runtime_config_is_refused_whatever_its_value() {
        let args = json!({"runtime-config": "api/all=true,scheduling.k8s.io/v1alpha2=false"});
        let found = in_section("v1.36.3", "1.37.3", "apiServer", &args);
        assert_eq!(
            found,
            [(true, "API version scheduling.k8s.io/v1alpha2 (removed in 1.37)".to_owned())]
        );

        let found = |entry| {
            in_section("v1.35.12", "1.36.8", "apiServer", &json!({"runtime-config": entry}))
        };
        assert_eq!(found("autoscaling/v2beta2/horizontalpodautoscalers").len(), 1);
        assert_eq!(found("autoscaling/v2/horizontalpodautoscalers=true"), []);
    }

    #[test]
    fn old_configuration_of_kubeadm_is_refused_by_the_next_version() {
        let found = |from: &str, to: &str, api_version: &str| {
            let mut cluster = cluster();
            cluster.version = from.to_owned();
            *cluster.configuration = json!({"apiVersion": api_version});
            check(&world(to, &[], &[]), &cluster).len()
        };
        assert_eq!(found("v1.36.3", "1.37.3", "kubeadm.k8s.io/v1beta3"), 1);
        assert_eq!(found("v1.36.3", "1.37.3", "kubeadm.k8s.io/v1beta4"), 0);
        assert_eq!(
            found("v1.35.6", "1.37.3", "kubeadm.k8s.io/v1beta3"),
            0,
            "kubeadm 1.36 converts it"
        );
        assert_eq!(found("v1.36.2", "1.36.3", "kubeadm.k8s.io/v1beta3"), 0);
    }

    #[test]
    fn feature_gates_in_configmaps_are_checked() {
        let mut cluster = cluster();
        cluster.version = "v1.36.3".to_owned();
        cluster.feature_gates =
            [("kube-proxy".to_owned(), "--feature-gates=SidecarContainers=true".to_owned())].into();
        let found = check(&world("1.37.3", &[], &[]), &cluster);
        assert_eq!(evidence(&found), [(true, "feature gate SidecarContainers (removed in 1.37)")]);
        assert_eq!(found[0].object, "kube-proxy");
    }

    #[test]
    fn manifests_are_written_anew() {
        let options =
            vec!["--enable-admission-plugins=NodeRestriction,PodSecurityPolicy".to_owned()];
        let file = "/etc/kubernetes/manifests/kube-apiserver.yaml".to_owned();
        let facts = Facts { options: [(file, options)].into(), ..Facts::default() };
        let mut cluster = cluster();
        cluster.version = "v1.24.9".to_owned();
        let found = check(&world_with("1.25.1", vec![("cp1", facts)]), &cluster);
        let plugin = "admission plugin PodSecurityPolicy (removed in 1.25)";
        assert_eq!(evidence(&found), [(false, plugin)]);
    }

    #[test]
    fn flag_that_kubeadm_removes_on_the_way_is_accepted() {
        let is_accepted = |file: &str| {
            let options = [(file.to_owned(), vec!["--container-runtime=remote".to_owned()])].into();
            let facts = kup_node::precheck_host::Facts { options, ..Default::default() };
            let world =
                crate::upgrade::precheck::testing::world_with("1.27.1", vec![("w1", facts)]);
            check(&world, &Cluster { version: "v1.25.3".to_owned(), ..Cluster::default() })
                .is_empty()
        };

        assert!(
            is_accepted("/var/lib/kubelet/kubeadm-flags.env")
                && !is_accepted("/etc/default/kubelet")
        );
    }
}
