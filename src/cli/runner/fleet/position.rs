//! Asks the process of a cluster for its wave, its versions and its health.

use serde_json::json;

use super::Cluster;
use crate::cli::error::{CommandResult, Reason};
use crate::cli::options::common::Common;
use crate::cli::options::target::TargetOptions;
use crate::cli::runner::question::{self, Question};
use crate::kubernetes::health::FleetPlan;
use crate::upgrade::waves::position::Position;

/// An inventory without the usual groups has a wave too. Its upgrade reports the groups.
const QUESTION: Question = Question {
    hosts: "kube_control_plane:kube_node:all",
    groups: &[],
    tasks: &[TASKS],
    module: "fleet_position",
    next: None,
};

const TASKS: &str = "
- upgrade_path: {direct: true}
  when: not kup_is_planned
  ignore_errors: true
  ignore_unreachable: true
- fleet_position:
    wave: '{{ omit if wave is none else wave }}'
    delay: '{{ wave_delay }}'
    target: '{{ kup.path.target if kup.path is not none else \"\" }}'
    ignore: '{{ health_ignore }}'";

/// Asks a cluster. Once the fleet has a plan, the answer has no target.
pub(super) fn read(cluster: &Cluster, plan: Option<&FleetPlan>) -> Result<Position, Reason> {
    let plan = plan.map(super::plan_option);
    let arguments: Vec<_> = ["--in-fleet"].into_iter().chain(plan.as_deref()).collect();
    cluster.ask(&[], &arguments)
}

/// Prints the answer for [`read`].
pub(crate) fn print(common: &Common, target: &TargetOptions, is_planned: bool) -> CommandResult {
    let mut variables = target.variables();
    variables.push(("kup_is_planned", json!(is_planned)));

    let whole = Common { limit: Vec::new(), ..common.clone() };
    let position: Position = question::ask(&QUESTION, &whole, variables)?;
    println!("{}", json!(position));
    Ok(())
}
