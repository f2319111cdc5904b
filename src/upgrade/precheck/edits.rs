//! Manual edits, patches and add-ons: what the upgrade keeps, applies, or would lose.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;

use super::finding::{Finding, Id, Severity};
use crate::upgrade::edits::{Fate, HostPlan, LeftAlone, Plan, is_vital};
use kup_host::module_utils::glob;
use kup_node::edits::survey::Difference;
use kup_node::edits::{
    API_SERVER, Edit, ExternalEtcd, KUBELET, coredns, file, is_file, section, units,
};
use kup_node::layout;
use kup_node::releases::PHASES_SINCE;

/// Beginnings of the settings that protect the cluster, or without which a component does not start again.
const PROTECTIVE: [&str; 13] = [
    "--admission-",
    "--anonymous-auth",
    "--audit-",
    "--authentication-",
    "--authorization-",
    "--client-ca-file",
    "--enable-admission-",
    "--oidc-",
    "--quota-backend-bytes",
    "--service-account-",
    "--token-auth-file",
    "cpuManagerPolicy",
    "memoryManagerPolicy",
];
const NOT_KEPT: &str =
    "set keep_edits: true; a copy of the playbooks needs edits.yml: kup-play init --diff";

/// Returns the findings of a plan, or about the configuration that has prevented one.
pub(crate) fn check(plan: &Result<Plan, String>) -> Vec<Finding> {
    let plan = match plan {
        Ok(plan) => plan,
        Err(reason) => {
            let part = if reason.contains("kubelet-config") { "kubelet" } else { "kubeadm" };
            let fix = format!(
                "store the file with which the cluster was created, with its current version: kubeadm init phase \
                 upload-config {part} --config FILE"
            );
            return vec![Finding::error(Id::ConfigurationMissing, "cluster", reason).fix(fix)];
        }
    };
    let mut found: Vec<_> = plan.left_alone.iter().map(|left| left_alone(left, plan)).collect();
    for (name, reason) in &plan.failures {
        let evidence =
            format!("cannot compare the host's files with those that kubeadm writes: {reason}");
        found.push(Finding::error(Id::EditsUnknown, name, evidence).fix(
            "fix the cause; if you ignore this finding, the upgrade may lose the host's edits",
        ));
    }
    let undeclared = plan.undeclared_etcd();
    found.extend(undeclared.as_ref().map(undeclared_etcd));
    for (name, host) in &plan.hosts {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut fates = plan.fates(host);
        fates.retain(|(edit, _)| undeclared.is_none() || !is_of_external_etcd(edit));
        for (edit, fate) in fates {
            groups.entry((&edit.component, fate)).or_default().push(edit);
        }
        found.extend(
            groups.into_iter().flat_map(|((_, fate), edits)| edited(name, &edits, fate, plan)),
        );
        found.extend(pending(name, host));
        found.extend(host.survey.units.iter().map(|file| unit(name, file, plan)));
        found.extend(user_patches(name, host, plan));
        found.extend(withheld_proxy(name, host));
    }
    found.extend(plan.maps.managed().map(|(map, manager)| managed(map, manager)));
    found.extend(unknown_coredns(plan));
    found.extend(plan.coredns_refusal.iter().map(|reason| {
        let evidence = format!("the API refuses it as kubeadm {} writes it: {reason}", plan.target);
        Finding::error(Id::KubeadmRefuses, "coredns", evidence)
            .fix("correct your patch for it, or exempt it from the policy that the message names")
    }));
    found.extend(unknown_gates(plan));
    found.extend(missing_directory(plan));
    found.extend(unused_patterns(plan));
    found
}

fn undeclared_etcd(etcd: &ExternalEtcd) -> Finding {
    let evidence = format!(
        "kubeadm-config has etcd.local, but the API servers use an external etcd at {}; kubeadm would look for its static \
         pods, and fail",
        etcd.endpoints.join(", ")
    );
    let fix = format!(
        "replace the section etcd of the ClusterConfiguration with this line:\n\
         etcd: {}\n\
         To open it:\n\
         kubectl -n kube-system edit configmap kubeadm-config",
        json!({"external": etcd})
    );
    Finding::error(Id::EtcdNotLocal, "kubeadm-config", evidence).fix(fix)
}

/// Returns whether kubeadm derives a value from `etcd.external`.
fn is_of_external_etcd(edit: &Edit) -> bool {
    let is_volume = |name: &str| name.starts_with("etcd-certs");
    let is_derived = match (edit.flag(), edit.keys().as_slice()) {
        (Some(flag), _) => {
            ["etcd-servers", "etcd-cafile", "etcd-certfile", "etcd-keyfile"].contains(&flag)
        }
        (None, ["spec", "volumes", name]) => is_volume(name),
        (None, _) => {
            edit.value.as_ref().and_then(|mount| mount["name"].as_str()).is_some_and(is_volume)
        }
    };
    edit.component == API_SERVER && is_derived
}

fn managed(map: &str, manager: &str) -> Finding {
    let evidence =
        format!("{manager} manages this ConfigMap, and may revert what the upgrade writes to it");
    Finding::warning(Id::ConfigurationManaged, format!("kube-system/{map}"), evidence)
        .fix("suspend its synchronisation during the upgrade, and copy the new content to its source afterwards")
}

fn place(edit: &Edit) -> String {
    if is_file(edit) { file(&edit.component) } else { edit.component.clone() }
}

/// Returns the findings for edits of one component with the same fate.
fn edited(host: &str, edits: &[&Edit], fate: Fate, plan: &Plan) -> Vec<Finding> {
    let Some(first) = edits.first() else { return Vec::new() };
    let (id, object) = match first.component.as_str() {
        KUBELET => (Id::KubeletEdited, host),
        component if section(component).is_some() => (Id::ManifestEdited, host),
        _ => (Id::AddonEdited, "kube-system"),
    };
    let evidence = |edits: &[&Edit], result: &str| {
        let mut all: Vec<_> = edits.iter().map(ToString::to_string).collect();
        all.sort();
        format!("{} has edits {result}: {}", place(first), all.join(", "))
    };
    let info = |result: &str| vec![Finding::info(id, object, evidence(edits, result))];
    match fate {
        Fate::Configuration if first.component == KUBELET => {
            info("that move to the ConfigMap kubelet-config")
        }
        Fate::Configuration => info("that move to the ClusterConfiguration"),
        Fate::Patch => info(&format!("that a patch in {} keeps", directory(plan).display())),
        Fate::Addon => info("that are kept"),
        Fate::Dropped => {
            vec![
                Finding::loss(id, object, evidence(edits, "that drop_edits discards"))
                    .error_if(false),
            ]
        }
        Fate::Lost => {
            let lost = |edit: &&Edit| {
                let evidence = evidence(&[edit], "that kubeadm cannot be made to write");
                // Without a vital edit, the cluster would lose its data.
                let fix = match is_vital(edit) {
                    true => remedy(edit),
                    false => {
                        format!("{}; or discard it: drop_edits: ['{}']", remedy(edit), edit.id())
                    }
                };
                Finding::loss(Id::EditLost, object, evidence).fix(fix)
            };
            edits.iter().map(lost).collect()
        }
        Fate::NotKept => {
            let is_grave = |edit: &&Edit| {
                is_vital(edit) || PROTECTIVE.iter().any(|it| edit.name().starts_with(it))
            };
            let is_grave = edits.iter().any(is_grave);
            let id = if is_grave { Id::EditLost } else { id };
            let home = match section(&first.component) {
                Some(section) => format!(", or move them to {section} in the ClusterConfiguration"),
                None => String::new(),
            };
            let finding = Finding::loss(id, object, evidence(edits, "that the upgrade removes"));
            vec![finding.error_if(is_grave).fix(format!("{NOT_KEPT}{home}"))]
        }
    }
}

fn remedy(edit: &Edit) -> String {
    let place = place(edit);
    match (edit.flag(), &edit.value, edit.name().as_str()) {
        (Some(flag), None, _) => {
            format!(
                "kubeadm always writes --{flag}: add it to {place} with the value that you want"
            )
        }
        (Some(flag), Some(_), _) => format!(
            "a patch can only append to --{flag}: give it the same value on all control plane nodes, and in no patch"
        ),
        (None, _, "image") => {
            let field = match edit.component.as_str() {
                "etcd" => "etcd.local.imageRepository",
                "deployment/coredns" => "dns.imageRepository",
                _ => "imageRepository",
            };
            format!(
                "set {field} in the ClusterConfiguration: kubectl -n kube-system edit configmap kubeadm-config"
            )
        }
        _ => format!("check its spelling in {place}, and whether the target version still has it"),
    }
}

fn pending(name: &str, host: &HostPlan) -> Vec<Finding> {
    let mut by_place: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for difference in &host.pending {
        let new = Edit { value: difference.written.clone(), ..difference.edit.clone() };
        let lines = new.changed_lines(&difference.edit);
        let change = lines.unwrap_or_else(|| format!("{new} (now {})", difference.edit));
        by_place.entry(place(&new)).or_default().push(change);
    }
    let findings = by_place.into_iter().map(|(place, changes)| {
        let evidence = format!(
            "the upgrade applies changes of the cluster's configuration or of patches that {place} does not have yet: {}",
            changes.join(", ")
        );
        Finding::info(Id::ConfigurationPending, name, evidence)
    });
    findings
        .chain(host.pending.iter().find_map(|difference| needs_approval(name, difference)))
        .collect()
}

/// Returns the warning for a kubelet that would have no serving certificate after its restart.
fn needs_approval(host: &str, difference: &Difference) -> Option<Finding> {
    let is_enabled =
        difference.edit.name() == "serverTLSBootstrap" && difference.written == Some(true.into());
    let evidence = "with serverTLSBootstrap, logs, exec and metrics of the node fail until its request for a certificate is approved";
    is_enabled.then(|| {
        Finding::warning(Id::ConfigurationPending, host, evidence)
            .fix("run an approver, or approve the request after the node's upgrade: kubectl get csr, kubectl certificate approve NAME")
    })
}

fn unit(host: &str, file: &Path, plan: &Plan) -> Finding {
    let evidence =
        |result: &str| format!("{} belongs to a package and was edited: {result}", file.display());
    if !plan.settings.keep || plan.settings.drops_unit() {
        return Finding::warning(Id::KubeletEdited, host, evidence("the upgrade replaces it"));
    }
    let copy = units::copy_of(file).unwrap_or_default();
    Finding::info(
        Id::KubeletEdited,
        host,
        evidence(&format!("a copy in {} keeps it", copy.display())),
    )
}

fn directory(plan: &Plan) -> &Path {
    plan.settings.patches.as_deref().unwrap_or(Path::new(layout::PATCHES))
}

fn user_patches(name: &str, host: &HostPlan, plan: &Plan) -> Option<Finding> {
    let names = Some(host.survey.patches.join(", ")).filter(|names| !names.is_empty())?;
    let evidence =
        |verb| format!("the upgrade {verb} the patches in {}: {names}", directory(plan).display());
    Some(match plan.settings.patches {
        Some(_) => Finding::info(Id::PatchesFound, name, evidence("uses")),
        None => Finding::warning(Id::PatchesFound, name, evidence("does not use"))
            .fix("a copy of the playbooks needs edits.yml, which uses kubeadm_patches: kup-play init --diff"),
    })
}

fn withheld_proxy(name: &str, host: &HostPlan) -> Option<Finding> {
    let names = Some(host.survey.withheld_proxy.join(", ")).filter(|names| !names.is_empty())?;
    let evidence = format!(
        "the host has {names}, which its components do not have: the upgrade does not add them"
    );
    Some(Finding::info(Id::HostProxy, name, evidence))
}

fn unknown_coredns(plan: &Plan) -> Option<Finding> {
    let coredns::Unknown { image, bundled } = plan.unknown_coredns()?;
    let evidence = |result: &str| {
        format!(
            "it runs {image}, and the installed kubeadm knows versions up to v{bundled}: {result}"
        )
    };
    if plan.target.minor >= PHASES_SINCE {
        let result = "the upgrade leaves it alone, unless the new kubeadm has a later version";
        return Some(Finding::info(Id::AddonLeftAlone, "coredns", evidence(result)));
    }

    let result = format!("kubeadm {} refuses it, unless it knows that version", plan.target);
    let fix = format!(
        "roll back to v{bundled} for the upgrade: kubectl -n kube-system edit deployment coredns"
    );
    Some(Finding::warning(Id::AddonLeftAlone, "coredns", evidence(&result)).fix(fix))
}

fn unknown_gates(plan: &Plan) -> Option<Finding> {
    let survey = plan
        .hosts
        .values()
        .map(|host| &host.survey)
        .find(|survey| !survey.unknown_gates.is_empty())?;
    let evidence = format!(
        "featureGates has {}, which kubeadm {} no longer knows, and ignores",
        survey.unknown_gates.join(", "),
        survey.kubeadm
    );
    let finding = Finding::info(Id::SettingRemoved, "kubeadm-config", evidence);
    Some(match survey.unknown_gates.iter().any(|gate| gate == "PublicKeysECDSA") {
        true => finding.fix(
            "to keep getting such keys, set encryptionAlgorithm: ECDSA-P256: kubectl -n kube-system edit configmap kubeadm-config",
        ),
        false => finding,
    })
}

/// Only some hosts may have patches, but a directory that none has is a mistake.
fn missing_directory(plan: &Plan) -> Option<Finding> {
    let is_missing = directory(plan) != Path::new(layout::PATCHES)
        && plan.hosts.values().any(HostPlan::is_control_plane)
        && plan.hosts.values().all(|host| !host.survey.has_directory);
    is_missing.then(|| {
        let evidence = format!("no host has the directory {}", directory(plan).display());
        Finding::error(Id::PatchesFound, "kubeadm_patches", evidence)
            .fix("correct the setting, or create the directory")
    })
}

fn unused_patterns(plan: &Plan) -> Option<Finding> {
    let has_units = plan.hosts.values().any(|host| !host.survey.units.is_empty());
    let is_unused = |pattern: &&String| {
        let mut values =
            plan.hosts.values().flat_map(|host| host.edits.iter().chain(&host.survey.settings));
        !(values.any(|edit| edit.matches(pattern))
            || has_units && glob::matches(pattern, "kubelet:unit"))
    };
    let unused: Vec<_> = plan.settings.drop.iter().filter(is_unused).map(String::as_str).collect();
    (!unused.is_empty()).then(|| {
        Finding::warning(
            Id::ManifestEdited,
            "drop_edits",
            format!("no edit matches {}", unused.join(", ")),
        )
        .fix("write COMPONENT:NAME, such as kube-apiserver:--v or kubelet:maxPods")
    })
}

fn left_alone(left: &LeftAlone, plan: &Plan) -> Finding {
    let LeftAlone { addon, reason, can_disable } = left;
    let (name, setting) = (addon.name, format!("{}.disabled", addon.section));
    let finding =
        |result: &str| Finding::error(Id::AddonLeftAlone, name, format!("it {reason}: {result}"));
    match (can_disable, plan.settings.keep) {
        (true, true) => Finding {
            severity: Severity::Info,
            ..finding(&format!("the upgrade leaves it alone, and sets {setting} in the ClusterConfiguration"))
        },
        (true, false) => finding("kubeadm would install its own").fix(format!(
            "set {setting}: true in the ClusterConfiguration: kubectl -n kube-system edit configmap kubeadm-config"
        )),
        (false, _) => finding("kubeadm would install its own").fix(format!(
            "with a ClusterConfiguration before v1beta4, kubeadm skips it only without the ConfigMap kube-system/{name}: delete that if nothing uses \
             it, or else give it another name in the workload"
        )),
    }
}

#[cfg(test)]
mod tests {
    use kup_host::version::Version;
    use kup_node::edits::survey::{Origin, Survey};

    use super::*;
    use crate::upgrade::edits::{Maps, Settings};
    use crate::upgrade::precheck::testing::ids;

    /// Returns the findings for control plane nodes whose `--etcd-servers` cannot be kept, each with whether it has etcd's pod.
    fn with_etcd(section: &str, has_pods: &[bool]) -> Vec<Finding> {
        let mut maps = Maps::default();
        maps.configuration.cluster = json!({"etcd": {section: {}}}).into();
        let settings = Settings { keep: true, ..Settings::default() };
        let target = Version::parse("1.33.4").expect("a version");
        let mut plan = Plan::new(target, settings, maps, Vec::new());

        for (index, has_pod) in has_pods.iter().enumerate() {
            let endpoints = vec![format!("https://cp{index}:2379")];
            let path = ["spec", "containers", API_SERVER, "flags", "etcd-servers"]
                .map(str::to_owned)
                .to_vec();
            let edit =
                Edit { component: API_SERVER.to_owned(), path, value: Some(json!(endpoints)) };
            let survey = Survey {
                is_newer: [(API_SERVER.to_owned(), false)].into(),
                external_etcd: (!has_pod)
                    .then(|| ExternalEtcd { endpoints, ..ExternalEtcd::default() }),
                ..Survey::default()
            };
            let mut host = HostPlan { survey, edits: vec![edit.clone()], ..HostPlan::default() };
            host.keeping.lost.push(edit);
            plan.hosts.insert(format!("cp{index}"), host);
        }
        check(&Ok(plan))
    }

    #[test]
    fn external_etcd_that_is_configured_as_local_is_one_error() {
        let found = with_etcd("local", &[false, false]);

        assert_eq!(ids(&found), [Id::EtcdNotLocal]);
        let section = r#"etcd: {"external":{"endpoints":["https://cp0:2379","https://cp1:2379"]}}"#;
        assert!(found[0].fix.contains(section), "{}", found[0].fix);
    }

    #[test]
    fn etcd_that_matches_its_configuration_is_not_reported_or_discarded() {
        for (section, has_pods) in
            [("local", [true, true]), ("local", [true, false]), ("external", [false, false])]
        {
            let found = with_etcd(section, &has_pods);

            assert_eq!(ids(&found), [Id::EditLost; 2]);
            assert!(!found[0].fix.contains("drop_edits"), "{}", found[0].fix);
        }
    }

    #[test]
    fn only_a_new_request_for_a_certificate_needs_approval() {
        let is_reported = |key: &str, written: bool| {
            let edit =
                Edit { component: KUBELET.to_owned(), path: vec![key.to_owned()], value: None };
            needs_approval(
                "w1",
                &Difference { edit, written: Some(written.into()), origin: Origin::Pending },
            )
            .is_some()
        };

        assert!(is_reported("serverTLSBootstrap", true));
        assert!(
            !is_reported("serverTLSBootstrap", false) && !is_reported("rotateCertificates", true)
        );
    }
}
