//! `kup-play bluegreen`: the playbook of that name, in either direction.

use clap::Parser;

use crate::cli::error::CommandResult;
use crate::cli::options::repair::RepairOptions;
use crate::upgrade::procedures::BLUEGREEN;

/// Copies the applications to another cluster, and switches the traffic.
///
/// Shows the plan with all that the new cluster will lack, asks once, and switches when that cluster is complete and works.
#[derive(Debug, Parser)]
#[command(name = "kup-play bluegreen", version, args_override_self = false)]
pub(super) struct Options {
    /// Switch the traffic and the CronJobs back, without a prompt, even if the new cluster is down
    #[arg(long)]
    back: bool,

    #[command(flatten)]
    procedure: RepairOptions,
}

pub(super) fn run(Options { back, procedure }: Options) -> CommandResult {
    let mut invocation = procedure.invocation(&BLUEGREEN);
    if back {
        invocation.options.selection.tags = vec!["switch-back".to_owned()];
        invocation = invocation.with_words("bluegreen --back");
    }
    invocation.run()
}
