//! `kup-play etcd`: the state of etcd, and the playbooks that repair it.

use clap::{Parser, Subcommand};
use serde_json::json;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::Format;
use crate::cli::options::common::Common;
use crate::cli::options::repair::RepairOptions;
use crate::cli::runner::procedure::Assignment;
use crate::cli::runner::question::{self, Question};
use crate::upgrade::procedures::{DEFRAGMENT, REPLACE_MEMBER};
use crate::upgrade::repair::etcd_cluster::Status;

/// Play of `status`. The task asks all control plane nodes, whichever of them runs it.
const QUESTION: Question = Question {
    hosts: "kube_control_plane[0]",
    groups: &["kube_control_plane"],
    tasks: &["- etcd_cluster:"],
    module: "etcd_cluster",
    next: None,
};

/// Shows the state of etcd, defragments it, or replaces a member.
#[derive(Debug, Parser)]
#[command(name = "kup-play etcd", version)]
pub(super) struct Options {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the members, the sizes of their databases, and alarms; exits with status 2 unless all is healthy
    Status {
        /// Output format
        #[arg(long, value_enum, default_value_t = Format::Text)]
        format: Format,

        #[command(flatten)]
        common: Common,
    },
    /// Take a snapshot, defragment one member after the other, and end the alarm NOSPACE
    Defragment(RepairOptions),
    /// Give a control plane node a new member, or join one that was installed anew
    ReplaceMember {
        /// Name of the control plane node in the inventory
        #[arg(value_name = "HOST")]
        host: String,

        #[command(flatten)]
        repair: RepairOptions,
    },
}

pub(super) fn run(options: Options) -> CommandResult {
    match options.command {
        Command::Status { format, common } => status(format, &common),
        Command::Defragment(repair) => {
            repair.invocation(&DEFRAGMENT).with_words("etcd defragment").run()
        }
        Command::ReplaceMember { host, repair } => {
            let mut invocation = repair
                .invocation(&REPLACE_MEMBER)
                .with_words(format!("etcd replace-member {host}"));
            invocation.assignments.push(Assignment::new("HOST", "etcd_replace_host", host));
            invocation.run()
        }
    }
}

fn status(format: Format, common: &Common) -> CommandResult {
    let Status { is_healthy, members, alarms, quota, lines, .. } =
        question::ask(&QUESTION, common, Vec::new())?;
    match format {
        Format::Text => println!("{}", lines.join("\n")),
        Format::Json => println!(
            "{:#}",
            json!({"healthy": is_healthy, "members": members, "alarms": alarms, "quota": quota})
        ),
    }
    if is_healthy { Ok(()) } else { Err(CommandError::FINDINGS) }
}
