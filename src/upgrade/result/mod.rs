//! The end of a procedure: one last look at the cluster, and the result that follows from it and from the journal.

mod last_look;

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use serde_json::json;

use self::last_look::{LastLook, Role};
use crate::actions::{Conclusion, Session};
use crate::events::Event;
use crate::journal::{State, Store};
use crate::kubernetes::run_result::{End, Work};
use crate::upgrade::cluster::{Clusters, Ending};
use crate::upgrade::report::RunReport;
use crate::vars::Manager;

/// The end of a run of the built-in playbooks or of their copies.
#[derive(Debug)]
pub(crate) struct ProcedureEnd {
    pub variables: Arc<Manager>,
}

impl Ending for ProcedureEnd {
    fn conclude<'a>(
        &'a self,
        session: &'a Session,
        code: u8,
        error: Option<&'a str>,
    ) -> BoxFuture<'a, Conclusion> {
        conclude(&self.variables, session, code, error).boxed()
    }
}

async fn conclude(
    variables: &Arc<Manager>,
    session: &Session,
    code: u8,
    error: Option<&str>,
) -> Conclusion {
    let clusters = Clusters::from_session(session);
    let mut vanished = None;
    if code == 0 {
        clusters.membership.compare(session).await;
        vanished = clusters.membership.check_vanished().err().map(String::from);
    }
    let report = report(clusters, code, error).await;

    if let Err(error) = &report {
        let text = format!("cannot read the journal for the result of the run: {error}");
        session.events.emit(Event::Warning { text });
    }

    let role = role(clusters, &report, code);
    let LastLook { look, failure } = Box::pin(last_look::take(variables, session, role)).await;
    let failure = vanished.or(failure);
    let Ok(Some(report)) = report else { return Conclusion { failure, result: None } };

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

/// A run whose journal cannot be read counts as one that has done all its work.
fn role(clusters: &Clusters, report: &anyhow::Result<Option<RunReport>>, code: u8) -> Role {
    let run = clusters.run();
    let is_unknown = report.is_err();
    let report = report.iter().flatten().next();
    let work = report.map_or(Work::Other, RunReport::work);
    let installs = is_unknown || work.is_upgrade() || work == Work::Hosts;
    let demands_repairs = installs && run.procedure.target().is_some() || run.has_verified;
    let has_touched =
        report.is_some_and(|report| report.has_touched_nodes() || !report.api_outages.is_empty());
    let has_disturbed = run.has_compared || run.is_restored || has_touched || is_unknown;
    Role {
        has_succeeded: code == 0,
        decides: code == 0 && (demands_repairs || has_disturbed),
        demands_repairs,
        has_disturbed,
        only_verifies: work == Work::Verification,
        has_only_looked: !has_touched
            && !run.is_restored
            && (work == Work::Verification || work.is_upgrade()),
        has_rolled_back: report.is_some_and(|report| report.is_restored),
        stores: clusters.guard.holds_lock() || run.has_verified,
    }
}

/// Returns the report of the run so far; `None` if the run has no journal.
async fn report(
    clusters: &Clusters,
    code: u8,
    error: Option<&str>,
) -> anyhow::Result<Option<RunReport>> {
    let Some(journal) = clusters.guard.journal() else { return Ok(None) };
    journal.flush().await.map_err(anyhow::Error::msg)?;

    let history = Store::find()?.run(journal.id().to_owned())?.history?;
    Ok(Some(RunReport::before_end(&history, State::from_code(Some(code)), error)))
}
