//! `kup-play rollback`: the playbook of that name, or its trial.

use clap::{Parser, ValueEnum};
use serde::Serialize;
use serde_json::json;

use super::trial;
use crate::cli::error::CommandResult;
use crate::cli::options::Format;
use crate::cli::options::common::Common;
use crate::cli::options::playbook::LockOptions;
use crate::cli::options::target::IgnoreOptions;
use crate::cli::runner::procedure::{Assignment, Invocation, number};
use crate::cli::runner::question::{self, Question};
use crate::upgrade::procedures::ROLLBACK;

/// Play of `--trial`.
const QUESTION: Question = Question {
    hosts: question::NODES,
    groups: &["kube_control_plane", "kube_node"],
    tasks: &[
        include_str!("../../../playbooks/tasks/rollback-plan.yml"),
        include_str!("../../../playbooks/tasks/rollback-trial.yml"),
    ],
    module: "rollback_trial",
    next: Some("rollback.yml"),
};

/// Rolls back the last upgrade: shows the plan, asks once, and starts.
///
/// Keeps later changes to objects and to files on the hosts, unless you agree to a restore of etcd.
#[derive(Debug, Parser)]
#[command(name = "kup-play rollback", version, args_override_self = false)]
pub(super) struct Options {
    /// Kubernetes version to roll back to [default: the newest saved one before the current]
    #[arg(long, value_name = "VERSION")]
    pub to: Option<String>,

    /// Start without a prompt; a restore of etcd also needs -e rollback_may_restore=true
    #[arg(short, long)]
    pub yes: bool,

    /// Value that wins where the upgrade and somebody else have changed a setting; with --yes, such a conflict is otherwise
    /// an error
    #[arg(long, value_enum, value_name = "SIDE")]
    pub prefer: Option<Side>,

    /// Change nothing: start the previous API server on a copy of the cluster, and list what a rollback would lose
    #[arg(long, conflicts_with_all = ["yes", "check"])]
    pub trial: bool,

    /// Output format; with json, standard output has only the report of the run or of the trial
    #[arg(long, value_enum, default_value_t = Format::Text)]
    pub format: Format,

    #[command(flatten)]
    pub ignore: IgnoreOptions,

    #[command(flatten)]
    pub common: Common,

    #[command(flatten)]
    pub lock: LockOptions,
}

#[derive(Clone, Copy, Debug, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(super) enum Side {
    /// The value from before the upgrade
    Previous,
    /// The value that is in effect
    Current,
}

pub(super) fn run(options: Options) -> CommandResult {
    let Options { to, yes, prefer, trial, format, ignore, common, lock } = options;
    if trial {
        let mut variables = Vec::from_iter(ignore.variable());
        variables.extend(to.map(|to| ("rollback_version", json!(number(&to)))));
        variables.extend(prefer.map(|side| ("rollback_prefer", json!(side))));
        return trial::answer(&QUESTION, &common, variables, format);
    }
    let mut invocation = Invocation::from_procedure(&ROLLBACK, to.as_deref(), yes, common, lock);
    invocation
        .assignments
        .extend(prefer.map(|side| Assignment::new("--prefer", "rollback_prefer", side)));
    invocation
        .assignments
        .extend(ignore.variable().map(|(name, value)| Assignment::new("--ignore", name, value)));
    invocation.with_format(format, Some("rollback")).run()
}
