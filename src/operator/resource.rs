//! The custom resource `ClusterUpgrade`. The descriptions of its fields are shown by `kubectl explain`.

use jiff::Timestamp;
use kube::CustomResource;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::upgrade::guard::maintenance_window::freeze::Freeze;
use kup_host::version::Version;

/// An upgrade of a cluster with kup-play.
#[derive(Clone, Debug, Default, PartialEq, CustomResource, Deserialize, Serialize, JsonSchema)]
#[kube(
    group = "kup-play.dev",
    version = "v1alpha1",
    kind = "ClusterUpgrade",
    doc = "An upgrade of a cluster with kup-play",
    namespaced,
    status = "UpgradeStatus",
    printcolumn = r#"{"name": "Phase", "type": "string", "jsonPath": ".status.phase"}"#,
    printcolumn = r#"{"name": "Nodes", "type": "string", "jsonPath": ".status.nodes"}"#,
    printcolumn = r#"{"name": "Next start", "type": "string", "jsonPath": ".status.nextStart", "priority": 1}"#,
    printcolumn = r#"{"name": "Message", "type": "string", "jsonPath": ".status.message"}"#
)]
#[serde(rename_all = "camelCase")]
pub(crate) struct ClusterUpgradeSpec {
    /// Kubernetes version to upgrade to: 1.36.2, or 1.36 for its newest patch version. Not together with
    /// `channel`.
    #[schemars(regex(pattern = r"^v?1\.\d+(\.\d+)?$"))]
    pub version: Option<String>,

    /// Versions to follow: `patch` for the newest patch version of the current minor version, `minor` for
    /// that of the next one.
    #[serde(default)]
    #[schemars(with = "Channel")]
    pub channel: Option<Channel>,

    /// Times at which the upgrade starts. Without a schedule, it starts at once, and again when `version` or
    /// `channel` changes, or after a failure when anything in the spec changes.
    pub schedule: Option<Schedule>,

    /// Times at which nodes may be taken out of service. Default: always.
    pub window: Option<Window>,

    /// Back up etcd, all objects and the state of every host before the upgrade.
    #[serde(default = "yes")]
    pub backup_before_upgrade: bool,

    /// Check nodes, components and applications after the upgrade. Required for upgrades over several minor
    /// versions.
    #[serde(default = "yes")]
    pub health_check_after_upgrade: bool,

    /// Workers that are upgraded at the same time, as numbers or percentages. Default: `[1, "25%"]`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "batches")]
    pub batches: Vec<Json>,

    /// Do not start, and stop a running upgrade after its current tasks. It continues when this is false.
    #[serde(default)]
    pub paused: bool,

    /// Upgrade in two steps, with this time between them, such as `72h`. The cluster is checked meanwhile, and rolled back if a
    /// check fails. A change also applies to a soak that has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub soak: Option<String>,

    /// Conditions for an automatic rollback. Without them, a failed upgrade stops where it is.
    pub rollback: Option<Rollback>,

    /// The hosts of the cluster: files of an inventory. Default: the nodes of the cluster.
    pub inventory: Option<Files>,

    /// Credentials for the hosts.
    pub ssh: Ssh,

    /// Name of a PersistentVolumeClaim for backups and journals. Its volume must be usable on every node that
    /// can run the upgrade.
    #[schemars(length(min = 1))]
    pub storage: String,

    /// Name of a Secret with the kubeconfig of another cluster, as its key `kubeconfig`. Default: the cluster of
    /// the operator.
    pub kubeconfig: Option<String>,

    /// Upgrade this cluster after those of the same namespace with a lower wave, when they run its version and are healthy.
    /// With a minor version or a channel, it gets their patch version.
    pub wave: Option<u32>,

    /// Time for which the earlier waves have to run a version before this cluster gets it, such as `48h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wave_delay: Option<String>,

    /// Run the Jobs as root. Default: only if the volume requires it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub run_as_root: bool,

    /// Your own tasks: a ConfigMap with before_upgrade.yml, after_node.yml and so on.
    pub hooks: Option<String>,

    /// More variables of the playbooks. Secrets belong in the inventory.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    #[schemars(schema_with = "any_object")]
    pub variables: Map<String, Json>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Channel {
    Patch,
    Minor,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Schedule {
    /// Minute, hour, day of the month, month and day of the week, such as `0 2 * * sat`, or `@daily`. As in
    /// crontab(5), also with `L`, `W` and `#`.
    pub cron: String,
    /// Time zone, such as `Europe/Berlin`. Default: UTC.
    pub time_zone: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Window {
    /// Days on which the window opens, such as `[sat, sun]`. Default: every day.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub days: Vec<String>,
    /// Time at which it opens, such as `22:00`.
    pub start: Option<String>,
    /// Time at which it closes; on the next day if it is not later than `start`.
    pub end: Option<String>,
    /// Dates on which it stays closed, each as `2026-12-24` or `{from: 2026-12-24, to: 2027-01-01}`. With them, `start` and
    /// `end` are optional.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "dates")]
    pub except: Option<Vec<Freeze>>,
    /// Time zone, such as `Europe/Berlin`. Default: UTC.
    pub time_zone: Option<String>,
    /// The same as `timeZone`, spelt as in the setting `maintenance_window`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timezone: Option<String>,
}

impl Window {
    pub(super) fn zone(&self) -> Option<&str> {
        self.time_zone.as_deref().or(self.timezone.as_deref())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Rollback {
    /// Roll back if the checks after the upgrade fail.
    #[serde(default = "yes")]
    pub verify_failed: bool,
    /// Roll back if this many workers fail. A failed control plane always suffices.
    #[serde(default = "one")]
    pub nodes_failed: u32,
    /// Roll back if the upgrade takes longer; 0: no limit.
    #[serde(default)]
    pub minutes: u32,
    /// Allow the rollback to restore etcd, which loses everything written since the backup.
    #[serde(default)]
    pub may_restore_etcd: bool,
}

/// Files from a Secret or a ConfigMap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Files {
    /// Name of a Secret.
    pub secret: Option<String>,
    /// Name of a ConfigMap.
    pub config_map: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Ssh {
    /// Name of a Secret with the files of ~/.ssh: a key such as id_ed25519, known_hosts, and config if needed.
    #[schemars(length(min = 1))]
    pub secret: String,
    /// User on the hosts, unless the inventory names one. Default: root.
    pub user: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct UpgradeStatus {
    pub phase: Phase,
    /// Reason for the phase.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(with = "Option<String>")]
    pub message: String,
    /// Generation of the spec to which the status belongs.
    pub observed_generation: i64,
    /// Time at which this generation was first seen.
    #[serde(default)]
    #[schemars(schema_with = "time")]
    pub changed: Option<Timestamp>,
    #[serde(default)]
    pub conditions: Vec<Condition>,
    /// Numbers of nodes by version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub nodes: Option<String>,
    /// The oldest version in the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Time at which that version was first seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    pub version_since: Option<Timestamp>,
    /// Schedule to which `nextStart` belongs.
    pub schedule: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    pub next_start: Option<Timestamp>,
    /// The current or last run.
    pub run: Option<UpgradeRun>,
    /// Number of runs that succeeded.
    #[serde(default)]
    pub succeeded: u32,
    /// Number of runs that failed.
    #[serde(default)]
    pub failed: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub(crate) enum Phase {
    /// The spec has to be corrected.
    Invalid,
    #[default]
    Waiting,
    Running,
    Paused,
    Succeeded,
    Failed,
}

impl Phase {
    pub(crate) const ALL: [Self; 6] =
        [Self::Invalid, Self::Waiting, Self::Running, Self::Paused, Self::Succeeded, Self::Failed];
}

/// A condition in the format of Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Condition {
    #[serde(rename = "type")]
    pub kind: String,
    /// True, False or Unknown.
    pub status: String,
    pub reason: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(with = "Option<String>")]
    pub message: String,
    #[schemars(schema_with = "time")]
    pub last_transition_time: Timestamp,
}

/// A run of the playbook, in one or several Jobs: if the pod of one is lost or has to leave its node, another
/// one resumes the run.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) struct UpgradeRun {
    /// Time of its start, and a hash that differs between objects.
    pub id: String,
    /// Number of its current Job.
    pub job: u32,
    /// The oldest version in the cluster before the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Phase of the playbook, such as `Upgrade the workers`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// Hosts that this phase works on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub batch: Vec<String>,
    /// Node of the current pod.
    pub node: Option<String>,
    /// Node that the next pod must not use, because it is to be drained.
    pub avoid: Option<String>,
    /// True after `kup-play stop`, until `spec.paused` has been true.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
    /// Generation of the spec, and the version or channel, with which it has started.
    pub generation: i64,
    /// The spec with which it has started, until it ends: changes apply to the next run. It has the version that earlier waves
    /// have chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "any_object_or_null")]
    pub spec: Option<Box<ClusterUpgradeSpec>>,
    pub target: String,
    #[serde(default)]
    #[schemars(schema_with = "time")]
    pub started: Option<Timestamp>,
    #[serde(default)]
    #[schemars(schema_with = "time")]
    pub ended: Option<Timestamp>,
    /// True if it succeeded.
    pub succeeded: Option<bool>,
    /// Reason for its end.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(with = "Option<String>")]
    pub message: String,
    /// Objects that did not work before the run.
    #[serde(default)]
    pub unhealthy: Vec<String>,
    /// Stage of an upgrade in two steps.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Stage")]
    pub stage: Option<Stage>,
    /// Number of the first Job of that stage; 0 for the first stage.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub stage_job: u32,
    /// End of the first step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    pub soak_started: Option<Timestamp>,
    /// Start of the last check since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "time")]
    pub checked: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, JsonSchema)]
pub(crate) enum Stage {
    FirstStep,
    Soak,
    Check,
    Finish,
    Rollback,
}

#[expect(clippy::trivially_copy_pass_by_ref)]
fn is_zero(number: &u32) -> bool {
    *number == 0
}

fn yes() -> bool {
    true
}

fn one() -> u32 {
    1
}

fn time(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "string", "format": "date-time", "nullable": true})
}

fn any_object(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "x-kubernetes-preserve-unknown-fields": true})
}

fn any_object_or_null(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "object", "nullable": true, "x-kubernetes-preserve-unknown-fields": true})
}

/// A structural schema cannot describe entries that are either a string or a mapping.
fn dates(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "array", "nullable": true, "items": {"x-kubernetes-preserve-unknown-fields": true}})
}

fn batches(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "array", "items": {"x-kubernetes-int-or-string": true}})
}

impl UpgradeStatus {
    /// Returns the run that has not ended.
    pub(super) fn current_run(&self) -> Option<&UpgradeRun> {
        self.run.as_ref().filter(|run| run.ended.is_none())
    }

    /// Records the end of the current run.
    pub(super) fn end_run(&mut self, succeeded: bool, message: impl Into<String>, now: Timestamp) {
        if let Some(run) = &mut self.run {
            run.ended = Some(now);
            run.succeeded = Some(succeeded);
            run.message = message.into();
            run.spec = None;
            if succeeded {
                (run.phase, run.batch) = (None, Vec::new());
            }
        }
        let count = if succeeded { &mut self.succeeded } else { &mut self.failed };
        *count += 1;
        self.rest();
    }

    /// Continues the current run in a new state.
    pub(super) fn resume(&mut self, run: UpgradeRun, message: &str) {
        self.run = Some(run);
        self.set(Phase::Running, message);
    }

    pub(super) fn note_version(&mut self, version: Version, now: Timestamp) {
        let version = Some(version.to_string());
        if self.version != version {
            (self.version, self.version_since) = (version, Some(now));
        }
    }

    /// Sets the phase to the result of the last run.
    pub(super) fn rest(&mut self) {
        let last = self.run.as_ref().map(|run| (run.succeeded, run.message.clone()));
        match last {
            Some((Some(true), message)) => self.set(Phase::Succeeded, message),
            Some((Some(false), message)) => self.set(Phase::Failed, message),
            _ => self.set(Phase::Waiting, ""),
        }
    }

    /// Sets the phase and its reason.
    pub(super) fn set(&mut self, phase: Phase, message: impl Into<String>) {
        self.phase = phase;
        self.message = message.into();
    }

    /// Derives the conditions from the phase.
    pub(super) fn update_conditions(&mut self, now: Timestamp) {
        let is = |condition: bool| if condition { "True" } else { "False" };
        let ready = match self.run.as_ref().and_then(|run| run.succeeded) {
            _ if self.phase == Phase::Invalid => "False",
            Some(succeeded) => is(succeeded),
            None => "Unknown",
        };
        let states = [
            ("Accepted", is(self.phase != Phase::Invalid)),
            ("Progressing", is(self.phase == Phase::Running)),
            ("Ready", ready),
        ];
        let conditions = states.map(|(kind, status)| {
            let old = self.conditions.iter().find(|old| old.kind == kind && old.status == status);
            Condition {
                kind: kind.to_owned(),
                status: status.to_owned(),
                reason: format!("{:?}", self.phase),
                message: self.message.clone(),
                last_transition_time: old.map_or(now, |old| old.last_transition_time),
            }
        });
        self.conditions = conditions.into();
    }
}
