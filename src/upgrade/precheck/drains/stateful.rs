//! Objects of operators because of which a drain would hang, or endanger data.

use std::collections::BTreeSet;

use super::evicted::drained;
use super::standby;
use crate::actions::Context;
use crate::kubernetes::Api;
use crate::kubernetes::catalog::Catalog;
use crate::kubernetes::conditions::Evaluator;
use crate::kubernetes::drain::policy::BudgetAction;
use crate::kubernetes::operators::{Answer, Operators, Question};
use crate::upgrade::precheck::finding::{Finding, Id};
use crate::upgrade::precheck::input::{Cluster, World};
use kup_host::module_utils::glob;

/// Evaluates the conditions of the operators, and adds the findings to the cluster's data.
pub(super) async fn collect(
    context: &Context,
    api: &Api,
    operators: &Operators,
    tolerated: &[String],
    cluster: &mut Cluster,
) {
    let mut evaluator = Evaluator::new(Catalog::new(api), &context.templar);
    for question in [Question::Hangs, Question::Warnings, Question::WaitFor] {
        let (answers, errors) = operators.ask(&mut evaluator, question).await;
        cluster.unread.extend(errors);
        for Answer { operator, verdict, .. } in answers {
            let Some(reason) = verdict.reason else { continue };
            let (object, evidence) = (verdict.object, format!("{operator}: {reason}"));
            let finding = match question {
                Question::Hangs => Finding::error(Id::OperatorBlocksDrain, object, evidence),
                Question::Warnings => Finding::warning(Id::OperatorRisk, object, evidence),
                Question::WaitFor => {
                    let is_tolerated =
                        tolerated.iter().any(|pattern| glob::matches(pattern, &object));
                    let evidence = format!("{evidence}; no node is drained until that has passed");
                    Finding::error(Id::DataDegraded, object, evidence)
                        .error_if(!is_tolerated)
                        .may_heal_if(true)
                }
            };
            cluster.found.push(finding.fix(verdict.fix));
        }
    }
}

/// Returns the collected findings, which matter only if a node is drained.
pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let drains = world.plan.batches.iter().any(|batch| !drained(world, cluster, batch).is_empty());
    let found =
        cluster.found.iter().filter(|_| drains).cloned().chain(standby::check(world, cluster));
    let with_policy = |finding: Finding| {
        let namespace = finding.object.split('/').next().unwrap_or_default();
        let skips = world.plan.drain.policies.for_namespace(namespace).then == BudgetAction::Skip;
        if finding.id == Id::OperatorBlocksDrain { finding.error_if(!skips) } else { finding }
    };
    found.map(with_policy).collect()
}

/// Warns about storage that a drain leaves running, and whose recovery from a reboot no object shows.
pub(crate) fn manual_checks(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let operators = cluster
        .pods
        .iter()
        .filter_map(|pod| world.plan.drain.operators.managing(&pod.metadata.labels));
    let checks: BTreeSet<_> =
        operators.filter_map(|(name, it)| Some((name, it.manual_check.as_ref()?))).collect();
    let finding = |(name, check): (&str, &String)| {
        let evidence = "no object tells whether its volumes have recovered from a reboot, so the next node may go too early";
        Finding::warning(Id::OperatorRisk, name, evidence)
            .fix(format!("wait in the hook before_node until {check}"))
    };
    checks.into_iter().map(finding).collect()
}
