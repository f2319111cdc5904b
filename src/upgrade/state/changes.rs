//! The changes of the state that follow from the proofs of modules.

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::node::is_control_plane;
use super::protections::Evidence;
use super::{
    Change, Drains, Etcd, Members, Path, Plan, Reconfiguration, Recovery, Rehearsal, Renewal,
    Rollback, Switch,
};
use crate::actions::Error;
use crate::actions::output::parse;
use crate::engine::Call;
use crate::upgrade::backup::directory::BackupStart;
use crate::upgrade::backup::earlier_backup::BackedUp;
use crate::upgrade::backup::encryption::OpenedBackup;
use crate::upgrade::backup::etcd_snapshot::CheckedSnapshot;
use crate::upgrade::guard::host_reboot::HostRebooted;
use crate::upgrade::precheck::host_work::PlannedWork;
use crate::upgrade::precheck::output::Checked;
use crate::upgrade::recover::snapshot::Copied;
use crate::upgrade::rollback::decision::{Decided, FailedPart, Failure};
use crate::upgrade::rollback::node_membership::FormerNodes;
use crate::upgrade::run::{BeforeRestore, Fact};
use crate::upgrade::trial::Tried;
use crate::upgrade::verify::health::StartHealth;
use kup_host::module_utils::Proof;

/// Lets modules return values of these types as proofs.
macro_rules! proofs {
    ($(|$value:tt: $type:ty| $change:expr,)*) => {$(
        impl From<$type> for Proof {
            fn from($value: $type) -> Self {
                Self::State(json!($change))
            }
        }
    )*};
}

proofs! {
    |fact: Fact| fact,
    |host: BackedUp| Change::BackedUp(host.0),
    |start: BackupStart| Change::BackupBegan(start.0.as_second()),
    |before: BeforeRestore| Fact::BeforeRestore(before),
    |health: StartHealth| Change::Baseline(health.into()),
    |checked: Checked| Change::Checked { findings: checked.findings, missing_images: checked.missing_images },
    |snapshot: CheckedSnapshot| Change::SnapshotChecked(snapshot.sha256),
    |snapshot: Copied| Change::MemberSnapshot(snapshot.path),
    |decided: Decided| Change::Decided(decided.reasons),
    |drains: Drains| Change::Drains(drains),
    |etcd: Etcd| Change::Etcd(etcd.into()),
    |hosts: FormerNodes| Change::FormerNodes(hosts.0),
    |step: HostRebooted| Change::Rebooted { host: step.host, rebooted: step.rebooted },
    |members: Members| Change::Restore(members),
    |backup: OpenedBackup| Change::BackupOpened(backup.0),
    |path: Path| Change::Path(path),
    |plan: Plan| Change::Plan(plan),
    |planned: PlannedWork| Change::HostWork { host: planned.host, work: planned.work },
    |plan: Reconfiguration| Change::Reconfiguration(plan.into()),
    |plan: Recovery| Change::Recovery(plan.into()),
    |plan: Rehearsal| Change::Rehearsal(plan.into()),
    |plan: Renewal| Change::Renewal(plan.into()),
    |plan: Rollback| Change::Rollback(plan.into()),
    |plan: Switch| Change::Switch(plan),
    |trial: Tried| Change::Tried(trial.lines),
}

/// Returns the changes after a module has succeeded, as the journal stores them.
pub(super) fn from_proofs(call: &Call<'_>, proofs: Vec<Proof>) -> Result<Vec<Json>, Error> {
    let changes = proofs.into_iter().filter_map(|proof| from_proof(call, proof));
    Ok(changes.chain(failure(call)?.map(|failure| json!(Change::Failed(failure)))).collect())
}

fn from_proof(call: &Call<'_>, proof: Proof) -> Option<Json> {
    let host = call.scope.host().to_owned();
    let change = match proof {
        Proof::State(change) => return Some(change),
        Proof::Protection(protection, status) => {
            Change::Protection(Evidence::new(protection, status, call.scope))
        }
        Proof::Confirmed(setting) => Change::Confirmed(setting),
        Proof::NodeName(node) => Change::NodeName { host, node },
        Proof::Images(images) => Change::Images { host, images },
        Proof::Downloads(files) => Change::Downloads { host, files },
        Proof::Lost(workloads) if workloads.is_empty() => return None,
        Proof::Lost(workloads) => Change::Lost(workloads),
    };
    Some(json!(change))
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
