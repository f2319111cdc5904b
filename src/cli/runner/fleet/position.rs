//! Asks the process of a cluster for its wave, its versions and its health.

use std::io::Write;
use std::process::Stdio;

use anyhow::{Context, Result};
use serde_json::json;

use super::{Cluster, answer};
use crate::cli::error::CommandResult;
use crate::cli::options::common::Common;
use crate::cli::options::target::TargetOptions;
use crate::cli::runner::question::{self, Question};
use crate::upgrade::waves::Baseline;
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
  when: kup_baseline is none
  ignore_errors: true
  ignore_unreachable: true
- fleet_position:
    wave: '{{ omit if wave is none else wave }}'
    delay: '{{ wave_delay }}'
    target: '{{ kup.path.target if kup.path is not none else \"\" }}'
    baseline: '{{ kup_baseline or {\"at\": \"\", \"unhealthy\": []} }}'
    ignore: '{{ health_ignore }}'";

/// Asks a cluster. With a baseline, the answer compares the health with it, and has no target.
pub(super) fn read(cluster: &Cluster, baseline: Option<&Baseline>) -> Result<Position> {
    let mut command = cluster.command(&[])?;
    command.arg("--in-fleet").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    if let Some(mut input) = child.stdin.take() {
        // A process that does not read it has failed, and says why.
        let _ = input.write_all(json!(baseline).to_string().as_bytes());
    }
    answer(&child.wait_with_output()?)
}

/// Prints the answer for [`read`].
pub(crate) fn print(common: &Common, target: &TargetOptions) -> CommandResult {
    let baseline: Option<Baseline> =
        serde_json::from_reader(std::io::stdin()).context("cannot read the baseline")?;
    let mut variables = target.variables();
    variables.push(("kup_baseline", json!(baseline)));

    let whole = Common { limit: Vec::new(), ..common.clone() };
    let position: Position = question::ask(&QUESTION, &whole, variables)?;
    println!("{}", json!(position));
    Ok(())
}
