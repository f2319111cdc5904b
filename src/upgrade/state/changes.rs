//! The changes of the state that follow from the results of modules.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use super::Change;
use super::node::is_control_plane;
use super::protections::{Evidence, Hosts, Status, Step};
use crate::actions::Error;
use crate::actions::output::parse;
use crate::engine::Call;
use crate::upgrade::guard::host_reboot::Rebooted;
use crate::upgrade::precheck::drain_plan::Drains;
use crate::upgrade::precheck::{self, Finding, Id};
use crate::upgrade::rollback::decision::{FailedPart, Failure};
use kup_node::kubelet_status::Age;

/// Returns the changes after a module has succeeded.
pub(super) fn from_result(
    call: &Call<'_>,
    result: &Map<String, Json>,
) -> Result<Vec<Change>, Error> {
    let mut changes = of_state(call, result)?;
    changes.extend(lost(call, result)?.map(Change::Lost));
    changes.extend(evidence(call, result)?.map(Change::Protection));
    Ok(changes)
}

fn of_state(call: &Call<'_>, result: &Map<String, Json>) -> Result<Vec<Change>, Error> {
    let host = || call.scope.host().to_owned();
    let change = match (call.module, text(call, "state")) {
        ("api_ready", _) => Change::Restored,
        ("backup_directory", _) => Change::BackupBegan(Timestamp::now().as_second()),
        ("backup_encryption", Some("opened")) => {
            Change::BackupOpened(parse::<Opened>(result)?.path)
        }
        ("certificate_plan", _) => Change::Renewal(parse(result)?),
        ("cluster_settings", Some("planned")) => Change::Reconfiguration(parse(result)?),
        ("confirm", _) => {
            return Ok(Vec::from_iter(owned(call, "variable").map(Change::Confirmed)));
        }
        ("drain_plan", _) => Change::Drains(parse(result)?),
        ("etcd_cluster", _) => Change::Etcd(parse(result)?),
        ("etcd_snapshot", Some("checked")) => {
            return Ok(Vec::from_iter(owned(call, "sha256").map(Change::SnapshotChecked)));
        }
        ("host_reboot", _) => {
            Change::Rebooted { host: host(), rebooted: parse::<Rebooted>(result)?.rebooted }
        }
        ("host_work", _) => Change::HostWork { host: host(), work: parse(result)? },
        ("k8s_health", _) if is_baseline(call) => Change::Baseline(result.clone().into()),
        ("kube_images", _) => {
            let Listed { images } = parse(result)?;
            Change::Images { host: host(), images }
        }
        ("kubelet_status", _) => {
            let node = parse::<Age>(result)?.node;
            return Ok(Vec::from_iter(node.map(|node| Change::NodeName { host: host(), node })));
        }
        ("precheck", _) => return Ok(checked(parse(result)?)),
        ("recovery_plan", _) => Change::Recovery(parse(result)?),
        ("recovery_snapshot", _) => Change::MemberSnapshot(parse::<Opened>(result)?.path),
        ("restore_plan", _) => Change::Restore(parse(result)?),
        ("rollback_decision", _) => Change::Decided(parse::<Decided>(result)?.reasons),
        ("rollback_plan", _) => Change::Rollback(parse(result)?),
        ("set_fact", _) => return Ok(Vec::from_iter(failure(call)?.map(Change::Failed))),
        ("trial", _) => Change::Tried(parse::<Tried>(result)?.into_lines()),
        ("upgrade_path", _) => Change::Path(parse(result)?),
        ("upgrade_plan", _) => Change::Plan(parse(result)?),
        _ => return Ok(Vec::new()),
    };
    Ok(vec![change])
}

#[derive(Deserialize)]
struct Opened {
    path: String,
}

#[derive(Deserialize)]
struct Listed {
    images: Vec<String>,
}

#[derive(Deserialize)]
struct Decided {
    reasons: Vec<String>,
}

#[derive(Deserialize)]
struct Tried {
    findings: Vec<Finding>,
    lines: Vec<String>,
    target: String,
    objects: usize,
}

impl Tried {
    /// Returns the findings, or else a sentence about what the trial has shown.
    fn into_lines(self) -> Vec<String> {
        let Self { lines, target, objects, .. } = self;
        if !lines.is_empty() {
            return lines;
        }
        vec![format!("{target} starts on a copy of the cluster, and reads all {objects} objects")]
    }
}

fn text<'a>(call: &Call<'a>, argument: &str) -> Option<&'a str> {
    call.arguments.get(argument)?.as_str()
}

fn owned(call: &Call<'_>, argument: &str) -> Option<String> {
    text(call, argument).map(str::to_owned)
}

/// Returns whether `k8s_health` reads the run's own cluster, without comparing it.
fn is_baseline(call: &Call<'_>) -> bool {
    !["before", "kubeconfig"].iter().any(|argument| call.arguments.contains_key(*argument))
}

fn checked(output: precheck::action::Output) -> Vec<Change> {
    let precheck::action::Output {
        lines,
        plan,
        missing_images,
        upgrade,
        workers,
        serial,
        absent,
        ..
    } = output;
    let nodes = upgrade.iter().flat_map(|plan| plan.drained.clone()).collect();

    let mut changes = vec![
        Change::Checked { findings: lines, missing_images },
        Change::Drains(Drains { nodes, workers, serial, absent, blocked: Vec::new(), lines: plan }),
    ];
    changes.extend(upgrade.map(Change::Plan));
    changes
}

/// Returns the workloads whose pods are known not to come back, so that nothing waits for them.
fn lost(call: &Call<'_>, result: &Map<String, Json>) -> Result<Option<BTreeSet<String>>, Error> {
    #[derive(Deserialize)]
    struct Lost {
        #[serde(default)]
        lost: BTreeSet<String>,
    }

    if !["drain_plan", "kubectl_drain", "precheck"].contains(&call.module) {
        return Ok(None);
    }
    Ok(Some(parse::<Lost>(result)?.lost).filter(|lost| !lost.is_empty()))
}

/// Returns the failure that `tasks/failure.yml` records.
fn failure(call: &Call<'_>) -> Result<Option<Failure>, Error> {
    #[derive(Deserialize)]
    struct Recorded {
        message: String,
        is_verification: bool,
    }

    let Some(Json::Object(recorded)) = call.arguments.get("kup_failure") else { return Ok(None) };
    let Recorded { message, is_verification } = parse(recorded)?;
    let part = match is_verification {
        true => FailedPart::Verification,
        false if is_control_plane(call.scope) => FailedPart::ControlPlane,
        false => FailedPart::Worker,
    };
    Ok(Some(Failure { host: call.scope.host().to_owned(), part, message }))
}

/// Returns what a result proves about a protection.
fn evidence(call: &Call<'_>, result: &Map<String, Json>) -> Result<Option<Evidence>, Error> {
    let host = || Hosts::Some(vec![call.scope.host().to_owned()]);
    let batch = call.scope.batch();

    if call.module == "etcd_status" {
        let is_absent = ["member", "etcd"].iter().all(|key| result.get(*key) == Some(&Json::Null));
        let status = Status::Impossible("etcd is external, and the host has no etcdctl".to_owned());
        return Ok(is_absent.then_some(Evidence::new(Step::Snapshot, Hosts::All, status)));
    }
    if call.module == "kubectl_drain" && text(call, "state") == Some("restored") {
        return Ok(Some(Evidence::new(Step::Drain, host(), Status::Undone)));
    }

    let Some(step) = Step::from_module(call.module, text(call, "state")) else { return Ok(None) };
    let (hosts, status) = match step {
        Step::SavedState => (host(), Status::Done),
        Step::Snapshot | Step::CheckedBackup | Step::Record => (Hosts::All, Status::Done),
        Step::Trial => {
            let findings = parse::<Tried>(result)?.findings.into_iter();
            let mut skipped = findings.filter(|finding| finding.id == Id::TrialSkipped);
            let reason = skipped.next().map(|finding| finding.evidence);
            (Hosts::All, reason.map_or(Status::Done, Status::Impossible))
        }
        Step::Edits if call.arguments.get("keep") == Some(&Json::Bool(false)) => {
            (Hosts::All, Status::Waived("keep_edits is false".to_owned()))
        }
        Step::Edits => (Hosts::Some(batch.play_hosts.clone()), Status::Done),
        Step::Gate => (Hosts::Some(batch.batch.clone()), Status::Done),
        Step::Drain if result.get("node_skipped") == Some(&Json::Bool(true)) => return Ok(None),
        Step::Drain => (host(), Status::Done),
    };
    Ok(Some(Evidence::new(step, hosts, status)))
}
