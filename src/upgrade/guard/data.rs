//! Databases and storage that do not have all their copies, and the user's conditions on objects.

use std::collections::HashMap;
use std::time::Duration;

use jiff::Timestamp;

use super::reason::{Kind, Reason};
use crate::actions::{Context, Error};
use crate::kubernetes::Api;
use crate::kubernetes::catalog::Catalog;
use crate::kubernetes::conditions::{Condition, ConditionError, Evaluator, Verdict};
use crate::kubernetes::operators::{Answer, Operators, Question};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::precheck::Tolerated;

/// Time for which a request is retried; the next look follows soon.
const PATIENCE: Duration = Duration::from_secs(15);

/// Observes the data of a cluster during one wait.
pub(super) struct Data {
    evaluator: Evaluator,
    operators: Operators,
    tolerated: Tolerated,
    statuses: Statuses,
}

/// Knows which statuses can still be from before a node came back.
#[derive(Default)]
struct Statuses {
    uncordoned: Option<Timestamp>,
    /// Time of each object's status at the first look.
    first: HashMap<String, String>,
}

impl Data {
    pub(super) fn new(
        context: &Context,
        api: &Api,
        operators: Operators,
        tolerated: Tolerated,
    ) -> Self {
        let api = api.clone().with_patience(PATIENCE);
        let evaluator = Evaluator::new(Catalog::new(&api), &context.templar);
        let statuses = Statuses {
            uncordoned: context.clusters().guard.last_uncordon(),
            ..Statuses::default()
        };
        Self { evaluator, operators, tolerated, statuses }
    }

    /// Returns the reasons of the operators and of the user's conditions.
    pub(super) async fn reasons(&mut self, conditions: &[Condition]) -> Result<Vec<Reason>, Error> {
        let (mut reasons, errors) = self.of_operators().await;
        reasons.extend(errors.into_iter().map(Reason::safety));
        for condition in conditions {
            match self.evaluator.judge(condition).await {
                Ok(verdicts) => {
                    let verdicts = verdicts.iter().filter(|it| !self.tolerated.names(&it.object));
                    reasons.extend(
                        verdicts.filter_map(|it| self.statuses.reason(it, "wait_for_objects", 0)),
                    );
                }
                Err(ConditionError::Api(error)) => {
                    reasons
                        .push(Reason::safety(format!("cannot read {}: {error}", condition.kind)));
                }
                Err(error) => {
                    return Err(Error::failed(format!("cannot use wait_for_objects: {error}")));
                }
            }
        }
        Ok(reasons)
    }

    /// Returns the reasons of the operators, and why some are unknown.
    pub(super) async fn of_operators(&mut self) -> (Vec<Reason>, Vec<String>) {
        let (answers, errors) = self.operators.ask(&mut self.evaluator, Question::WaitFor).await;
        let answers = answers.iter().filter(|answer| !self.tolerated.has(&answer.verdict.object));
        let reasons = answers.filter_map(|Answer { operator, lag, verdict }| {
            self.statuses.reason(verdict, operator, *lag)
        });
        let mut reasons: Vec<_> = reasons.collect();
        reasons.dedup_by(|a, b| a.text == b.text);
        (reasons, errors.iter().map(|error| format!("cannot read {error}")).collect())
    }
}

impl Statuses {
    /// Returns the reason to wait for an object whose status can lag by this many seconds.
    fn reason(&mut self, verdict: &Verdict, source: &str, lag: u64) -> Option<Reason> {
        let Verdict { object, reason, progress, checked_at, .. } = verdict;
        let first = checked_at
            .as_ref()
            .map(|at| &*self.first.entry(object.clone()).or_insert_with(|| at.clone()));
        if let Some(reason) = reason {
            let text = format!("{object} ({source}): {reason}");
            return Some(Reason {
                kind: Kind::Data,
                state: Some(format!("{text} {progress}")),
                text,
            });
        }
        let uncordoned = self.uncordoned?;
        let text = match checked_at.as_ref().and_then(|at| at.parse::<Timestamp>().ok()) {
            // A change counts too, because the clocks may differ.
            Some(at) if at > uncordoned || first != checked_at.as_ref() => return None,
            Some(_) => {
                format!("{object} ({source}): its status is from before the last node came back")
            }
            None if Timestamp::now().duration_since(uncordoned).unsigned_abs().as_secs() >= lag => {
                return None;
            }
            None => format!("{source} may not have noticed the last drain yet"),
        };
        Some(Reason::new(Kind::Data, text))
    }
}

#[cfg(test)]
mod tests {
    use jiff::SignedDuration;

    use super::*;

    fn healthy(checked_at: Option<Timestamp>) -> Verdict {
        let checked_at = checked_at.map(|at| at.to_string());
        let (fix, progress) = Default::default();
        Verdict { object: "a".to_owned(), reason: None, fix, progress, checked_at }
    }

    #[test]
    fn healthy_status_is_believed_only_if_it_is_new() {
        let now = Timestamp::now();
        let at = |seconds| Some(now + SignedDuration::from_secs(seconds));
        let waits =
            |statuses: &mut Statuses, at, lag| statuses.reason(&healthy(at), "Rook", lag).is_some();
        assert!(!waits(&mut Statuses::default(), at(-50), 600), "no node was drained");
        let after_drain = || Statuses { uncordoned: Some(now), ..Statuses::default() };
        assert!(!waits(&mut after_drain(), at(1), 600));
        let mut statuses = after_drain();
        assert!(waits(&mut statuses, at(-50), 0) && waits(&mut statuses, at(-50), 0));
        assert!(!waits(&mut statuses, at(-20), 0), "the cluster's clock is behind");
        assert!(waits(&mut after_drain(), None, 600) && !waits(&mut after_drain(), None, 0));
    }
}
