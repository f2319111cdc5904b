//! Journals of releases that recorded neither milestones nor parts: both are derived from the names and
//! results of the modules that these releases had.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json};

use crate::journal::{History, Record};
use kup_host::module_utils::{Drained, Milestone, Part, Plan, PlannedStep};

/// Id of the precheck's finding about packages that a rollback could not install.
const NOT_RESTORABLE: &str = "rollback-package-missing";

/// Returns the milestones of a run, in their order, as far as its journal can be read.
pub(crate) fn milestones(history: &History) -> Vec<Milestone> {
    let records = history.records().map_while(Result::ok).map(complete);
    let milestones = records.filter_map(|record| match record {
        Record::Ended { milestones, .. } => milestones,
        _ => None,
    });
    milestones.flatten().collect()
}

/// Adds what a record of an earlier release lacks.
pub(super) fn complete(mut record: Record) -> Record {
    if let Record::Ended { key, module, result, part, milestones, .. } = &mut record
        && milestones.is_none()
    {
        *part = part_of(module);
        *milestones = Some(derived(&key.host, module, &Values(result)));
    }
    record
}

fn part_of(module: &str) -> Part {
    match module {
        "upgrade_path" => Part::Upgrade,
        "rollback_plan" => Part::Rollback,
        "kubectl_drain" | "k8s_drain" => Part::Drain,
        "apt_hold" | "rpm_hold" | "apt" | "dnf" | "image_pull" => Part::Packages,
        "kubeadm" | "static_pods" | "systemd" | "service" => Part::Kubernetes,
        "etcd_snapshot" | "k8s_export" | "host_state" | "fetch" => Part::Backup,
        _ => Part::Other,
    }
}

fn derived(host: &str, module: &str, result: &Values) -> Vec<Milestone> {
    let begun = || (result.is("changed") && !result.is("failed")).then_some(Milestone::Begun);
    match module {
        "upgrade_path" => {
            let (current, steps) = (result.text("current"), result.texts("steps"));
            vec![Milestone::Target { current, steps, emulates: None }]
        }
        "precheck" => vec![Milestone::Plan(plan(result))],
        "rollback_plan" => result
            .text("version")
            .map(|version| Milestone::Rollback { only: Vec::new(), version, steps: Vec::new() })
            .into_iter()
            .collect(),
        "host_state" => {
            let is_repository_switched = result.is("repository_switched");
            // A restored state has no time.
            let saved = result.text("version").zip(result.text("saved_at"));
            let saved =
                saved.map(|(version, at)| Milestone::Saved { version, at, is_repository_switched });
            saved.into_iter().collect()
        }
        "kube_repository" => {
            let switched = result.is("changed").then_some(Milestone::Repository);
            switched.into_iter().chain(begun()).collect()
        }
        "kubeadm" => begun().into_iter().collect(),
        "apt_hold" | "rpm_hold" => {
            let mut milestones = packages(result);
            if !milestones.contains(&Milestone::Begun) {
                milestones.extend(begun());
            }
            milestones
        }
        "kubectl_drain" | "k8s_drain" => vec![drain(host, result)],
        "etcd_snapshot" | "k8s_export" => {
            let path = result.text("dest");
            let directory = path
                .and_then(|path| Some(std::path::Path::new(&path).parent()?.display().to_string()));
            let (sha256, revision) = (result.text("sha256"), result.number("revision"));
            directory
                .map(|directory| Milestone::Backup { directory, sha256, revision })
                .into_iter()
                .collect()
        }
        _ => Vec::new(),
    }
}

fn plan(result: &Values) -> Plan {
    let steps = result.list("steps").map(|step| {
        let nodes = step["nodes"].as_array().into_iter().flatten();
        PlannedStep {
            nodes: nodes.filter_map(|node| node["name"].as_str().map(str::to_owned)).collect(),
            minutes: step["minutes"].as_u64().unwrap_or(1),
            ..PlannedStep::default()
        }
    });
    let part = |finding: &Json, key: &str| finding[key].as_str().unwrap_or_default().to_owned();
    let ignored = result.list("findings").filter(|finding| finding["ignored"] == true);
    let missing = result.list("findings").filter(|finding| finding["id"] == NOT_RESTORABLE);
    Plan {
        later: Vec::new(),
        first: None,
        notes: Vec::new(),
        steps: steps.collect(),
        ignored: ignored
            .map(|finding| format!("{} ({})", part(finding, "id"), part(finding, "object")))
            .collect(),
        not_restorable: missing
            .map(|finding| format!("{}: {}", part(finding, "object"), part(finding, "evidence")))
            .collect(),
        lines: Vec::new(),
    }
}

/// Returns the installed packages, and their previous versions.
fn packages(result: &Values) -> Vec<Milestone> {
    let versions = |key: &str| -> BTreeMap<String, String> {
        let versions = result.map(key);
        versions.filter_map(|(name, one)| Some((name.clone(), one.as_str()?.to_owned()))).collect()
    };
    Milestone::packages(&versions("before"), &versions("after"))
}

fn drain(host: &str, result: &Values) -> Milestone {
    let node = result.text("name").unwrap_or_else(|| host.to_owned());
    // Only a drain lists pods.
    if !["evicted", "left", "refused"].iter().any(|key| result.0.contains_key(*key))
        && !result.is("failed")
    {
        return Milestone::NodeBack { node };
    }
    let text = |why: &Json| why.as_str().unwrap_or_default().to_owned();
    let waited = result.map("waited_for");
    Milestone::Drained(Drained {
        node,
        evicted: result.texts("evicted"),
        blocked: result.map("left").map(|(pod, why)| (pod.clone(), text(why))).collect(),
        waited: waited.map(|(name, time)| (name.clone(), time.as_u64().unwrap_or(0))).collect(),
        ..Drained::default()
    })
}

/// Values of a result.
struct Values<'a>(&'a Map<String, Json>);

impl Values<'_> {
    fn is(&self, key: &str) -> bool {
        self.0.get(key) == Some(&Json::Bool(true))
    }

    fn text(&self, key: &str) -> Option<String> {
        self.0.get(key)?.as_str().map(str::to_owned)
    }

    fn number(&self, key: &str) -> Option<u64> {
        self.0.get(key)?.as_u64()
    }

    fn list(&self, key: &str) -> impl Iterator<Item = &Json> {
        self.0.get(key).and_then(Json::as_array).into_iter().flatten()
    }

    fn texts(&self, key: &str) -> Vec<String> {
        self.list(key).filter_map(Json::as_str).map(str::to_owned).collect()
    }

    fn map(&self, key: &str) -> impl Iterator<Item = (&String, &Json)> {
        self.0.get(key).and_then(Json::as_object).into_iter().flatten()
    }
}
