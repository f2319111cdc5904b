//! The end of a procedure: one last look at the cluster, and the result that follows from it and from the journal.

mod last_look;

use std::path::Path;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use serde_json::json;

use self::last_look::{LastLook, Role};
use crate::actions::{Conclusion, Session};
use crate::engine::Supervisor;
use crate::journal::{State, Store};
use crate::kubernetes::health::{FleetPlan, Health};
use crate::kubernetes::run_result::{End, Work};
use crate::upgrade::cluster::Clusters;
use crate::upgrade::cluster::procedure::{Procedure, Purpose};
use crate::upgrade::cluster::roster::BeforeRestore;
use crate::upgrade::report::RunReport;
use crate::upgrade::state::RunSupervisor;
use crate::vars::Manager;

/// A run of the built-in playbooks or of their copies.
pub(crate) struct ProcedureRun {
    pub supervisor: Arc<RunSupervisor>,
    pub variables: Arc<Manager>,
    /// Set if `upgrade --clusters` has started the run.
    pub fleet: Option<FleetPlan>,
    pub is_check: bool,
}

impl std::fmt::Debug for ProcedureRun {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProcedureRun").finish_non_exhaustive()
    }
}

impl Procedure for ProcedureRun {
    fn supervises(&self, file: &Path) -> bool {
        self.supervisor.supervises(file)
    }

    fn purpose(&self) -> Purpose {
        self.supervisor.purpose()
    }

    fn has_api(&self) -> bool {
        self.supervisor.has_api()
    }

    fn start(&self) -> Option<Health> {
        self.supervisor.start_health()
    }

    fn before_restore(&self) -> Option<Arc<BeforeRestore>> {
        self.supervisor.before_restore()
    }

    fn fleet(&self) -> Option<FleetPlan> {
        self.fleet.clone()
    }

    fn conclude<'a>(
        &'a self,
        session: &'a Session,
        code: u8,
        error: Option<&'a str>,
    ) -> BoxFuture<'a, Conclusion> {
        self.conclusion(session, code, error).boxed()
    }
}

impl ProcedureRun {
    async fn conclusion(&self, session: &Session, code: u8, error: Option<&str>) -> Conclusion {
        if self.is_check {
            return Conclusion::default();
        }
        let clusters = Clusters::from_session(session);
        let mut vanished = None;
        if code == 0 {
            clusters.membership.compare(session).await;
            vanished = clusters.membership.check_vanished().err().map(String::from);
        }
        let report = report(clusters, code, error).await;

        let role = self.role(clusters, report.as_ref(), code);
        let LastLook { look, failure } = Box::pin(last_look::take(self, session, role)).await;
        let failure = vanished.or(failure);
        let Some(report) = report else { return Conclusion { failure, result: None } };

        let mut result = report.derive_result(look);
        let mut public_cause = report.public_failure();
        if let Some(failure) = &failure {
            public_cause = failure.lines().next().unwrap_or_default().to_owned();
            result.end = End::Failed(public_cause.clone());
        }
        if let Some(activity) = &clusters.setup.activity {
            activity.conclude(result.clone().abridged(public_cause));
        }
        Conclusion { failure, result: Some(json!(result)) }
    }

    fn role(&self, clusters: &Clusters, report: Option<&RunReport>, code: u8) -> Role {
        let memory = clusters.baseline.memory();
        let work = report.map_or(Work::Other, RunReport::work);
        let installs = work.is_upgrade() || work == Work::Hosts;
        let has_planned = self.purpose().target().is_some();
        let demands_repairs = installs && has_planned || memory.has_verified;
        let has_touched =
            |report: &RunReport| report.has_touched_nodes() || !report.api_outages.is_empty();
        // A resumed run does not repeat its comparison with the baseline.
        let had_compared =
            self.start().is_some() && report.is_some_and(|report| report.has_listed_health);
        let has_disturbed = memory.has_compared
            || had_compared
            || self.supervisor.has_restored()
            || report.is_some_and(has_touched);
        Role {
            has_succeeded: code == 0,
            decides: code == 0 && (demands_repairs || has_disturbed),
            demands_repairs,
            has_disturbed,
            only_verifies: work == Work::Verification,
            has_rolled_back: report.is_some_and(|report| report.is_restored),
            stores: clusters.guard.holds_lock() || memory.has_verified,
        }
    }
}

/// Returns the report of the run so far.
async fn report(clusters: &Clusters, code: u8, error: Option<&str>) -> Option<RunReport> {
    let journal = clusters.guard.journal()?;
    journal.flush().await.ok()?;

    let run = Store::find().ok()?.run(journal.id().to_owned()).ok()?;
    let history = run.history.as_ref().ok()?;
    Some(RunReport::before_end(history, State::from_code(Some(code)), error))
}
