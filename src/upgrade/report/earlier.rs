//! Journals of releases that recorded neither milestones nor parts: both are derived from the names and
//! results of the modules that these releases had.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value as Json, json};

use crate::journal::{History, Record};
use crate::kubernetes::node_test::Verdict;
use kup_host::module_utils::{Drained, Milestone, Part, Plan, PlannedStep, Topic};
use kup_node::metadata::Reference;
use kup_node::partial;

/// Id of the precheck's finding about packages that a rollback could not install.
const NOT_RESTORABLE: &str = "rollback-package-missing";

/// The fields of the modules' results from which milestones are derived.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Values {
    changed: bool,
    failed: bool,
    current: Option<String>,
    version: Option<String>,
    saved_at: Option<String>,
    repository_switched: bool,
    /// Versions of packages.
    before: BTreeMap<String, String>,
    after: BTreeMap<String, String>,
    dest: Option<PathBuf>,
    sha256: Option<String>,
    revision: Option<u64>,
    name: Option<String>,
    evicted: Option<Vec<String>>,
    left: Option<BTreeMap<String, String>>,
    refused: Option<IgnoredAny>,
    waited_for: BTreeMap<String, u64>,
    findings: Vec<Finding>,
    /// Versions for `upgrade_path`, and batches for `precheck`.
    steps: Json,
}

partial::structs! {
    struct Step {
        nodes: Vec<Reference>,
        minutes: Option<u64>,
    }

    struct Finding {
        id: String,
        object: String,
        evidence: String,
        ignored: bool,
    }
}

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
    if let Record::Ended { key, module, result, part, milestones, .. } = &mut record {
        let milestones = milestones.get_or_insert_with(|| {
            *part = part_of(module);
            derived(&key.host, module, partial::from_json(&result.clone().into()))
        });
        milestones.retain(|milestone| match milestone {
            Milestone::Evidence { topic: Topic::NodeTest, lines }
                if module != "bluegreen_nodes" =>
            {
                result.insert("verdicts".to_owned(), verdicts(lines));
                false
            }
            _ => true,
        });
    }
    record
}

/// Reads the lines in which releases up to 0.6.0 have recorded a node test.
fn verdicts(lines: &[String]) -> Json {
    let checks = lines.iter().filter_map(|line| line.split_once(": "));
    let verdicts = checks.map(|(check, text)| match text.strip_prefix("not checked: ") {
        _ if text == "works" => (check, json!(Verdict::Works)),
        Some(reason) => (check, json!(Verdict::NotChecked(reason.to_owned()))),
        None => (check, json!(Verdict::Fails(text.to_owned()))),
    });
    verdicts.collect()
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

fn derived(host: &str, module: &str, result: Values) -> Vec<Milestone> {
    let begun = (result.changed && !result.failed).then_some(Milestone::Begun);
    match module {
        "upgrade_path" => {
            let steps = partial::from_json(&result.steps);
            vec![Milestone::Target { current: result.current, steps, emulates: None }]
        }
        "precheck" => vec![Milestone::Plan(plan(&result))],
        "rollback_plan" => result
            .version
            .map(|version| Milestone::Rollback { only: Vec::new(), version, steps: Vec::new() })
            .into_iter()
            .collect(),
        "host_state" => {
            let is_repository_switched = result.repository_switched;
            // A restored state has no time.
            let saved = result.version.zip(result.saved_at);
            let saved =
                saved.map(|(version, at)| Milestone::Saved { version, at, is_repository_switched });
            saved.into_iter().collect()
        }
        "kube_repository" => {
            let switched = result.changed.then_some(Milestone::Repository);
            switched.into_iter().chain(begun).collect()
        }
        "kubeadm" => begun.into_iter().collect(),
        "apt_hold" | "rpm_hold" => {
            let mut milestones = Milestone::packages(&result.before, &result.after);
            if !milestones.contains(&Milestone::Begun) {
                milestones.extend(begun);
            }
            milestones
        }
        "kubectl_drain" | "k8s_drain" => vec![drain(host, result)],
        "etcd_snapshot" | "k8s_export" => {
            let directory = result.dest.and_then(|path| Some(path.parent()?.display().to_string()));
            let Values { sha256, revision, .. } = result;
            directory
                .map(|directory| Milestone::Backup { directory, sha256, revision })
                .into_iter()
                .collect()
        }
        _ => Vec::new(),
    }
}

fn plan(Values { steps, findings, .. }: &Values) -> Plan {
    let steps = partial::from_json::<Vec<Step>>(steps).into_iter().map(|step| PlannedStep {
        nodes: step.nodes.into_iter().map(|node| node.name).collect(),
        minutes: step.minutes.unwrap_or(1),
        ..PlannedStep::default()
    });
    let ignored = findings.iter().filter(|finding| finding.ignored);
    let missing = findings.iter().filter(|finding| finding.id == NOT_RESTORABLE);
    Plan {
        later: Vec::new(),
        first: None,
        notes: Vec::new(),
        steps: steps.collect(),
        ignored: ignored.map(|Finding { id, object, .. }| format!("{id} ({object})")).collect(),
        not_restorable: missing
            .map(|Finding { object, evidence, .. }| format!("{object}: {evidence}"))
            .collect(),
        lines: Vec::new(),
    }
}

fn drain(host: &str, result: Values) -> Milestone {
    let node = result.name.unwrap_or_else(|| host.to_owned());
    // Only a drain lists pods.
    if result.evicted.is_none()
        && result.left.is_none()
        && result.refused.is_none()
        && !result.failed
    {
        return Milestone::NodeBack { node };
    }
    Milestone::Drained(Drained {
        node,
        evicted: result.evicted.unwrap_or_default(),
        blocked: result.left.into_iter().flatten().collect(),
        waited: result.waited_for.into_iter().collect(),
        ..Drained::default()
    })
}
