//! The user's conditions in `wait_for_objects`, checked before the first node needs them.

use super::finding::{Finding, Id};
use crate::actions::{Context, Error, cluster};
use crate::kubernetes::catalog::Catalog;
use crate::kubernetes::conditions::{Condition, ConditionError, Evaluator, Review};

/// The lines and findings about the conditions, for the plan.
#[derive(Default)]
pub(super) struct Reviewed {
    /// A sentence for each condition.
    pub lines: Vec<String>,
    pub findings: Vec<Finding>,
}

/// Evaluates each condition once; fails for one that cannot be evaluated.
pub(super) async fn review(context: &Context, conditions: &[Condition]) -> Result<Reviewed, Error> {
    let mut reviewed = Reviewed::default();
    if conditions.is_empty() {
        return Ok(reviewed);
    }

    let api = cluster::api(context).await?;
    let mut evaluator = Evaluator::new(Catalog::new(&api), &context.templar);
    for (index, condition) in conditions.iter().enumerate() {
        let name = format!("wait_for_objects[{index}]");
        let Review { selected, unmet, doubts } = match evaluator.review(condition).await {
            Ok(review) => review,
            // The gate waits until it can read them.
            Err(ConditionError::Api(error)) => {
                reviewed.lines.push(format!("The objects of {name} cannot be read: {error}."));
                continue;
            }
            Err(error) => {
                return Err(Error::failed(format!("cannot use wait_for_objects: {error}")));
            }
        };
        let state = match (selected, unmet) {
            (0, _) => "selects no object now".to_owned(),
            (_, 0) => format!("selects {selected}, and holds"),
            _ => format!("selects {selected}, and does not hold for {unmet}"),
        };
        reviewed.lines.push(format!("The condition {name} on {} {state}.", condition.kind));
        let finding = |doubt| Finding::warning(Id::ConditionDoubtful, &name, doubt);
        reviewed.findings.extend(doubts.into_iter().map(finding));
    }
    Ok(reviewed)
}
