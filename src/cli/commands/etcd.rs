//! `kup-play etcd`: the state of etcd, and the playbooks that repair it.

use std::path::PathBuf;

use clap::{Parser, Subcommand, ValueHint};
use serde_json::json;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::Format;
use crate::cli::options::common::Common;
use crate::cli::options::repair::RepairOptions;
use crate::cli::options::target::IgnoreOptions;
use crate::cli::runner::procedure::Assignment;
use crate::cli::runner::question::{self, Question};
use crate::upgrade::options::quoted;
use crate::upgrade::procedures::{DEFRAGMENT, REMOVE_MEMBER, REPLACE_MEMBER, RESTORE_ETCD};
use crate::upgrade::repair::etcd_cluster::Status;

/// Play of `status`. The task asks all control plane nodes, whichever of them runs it.
const QUESTION: Question = Question {
    hosts: "kube_control_plane",
    groups: &["kube_control_plane"],
    tasks: &["- etcd_cluster:"],
    module: "etcd_cluster",
    next: None,
};

/// Shows the state of etcd, defragments it, replaces or removes a member, or restores a snapshot.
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
    /// Take a snapshot, defragment one member after the other, and disarm the alarm NOSPACE
    Defragment(RepairOptions),
    /// Give a control plane node a new member, or join one that was reinstalled
    ReplaceMember {
        /// Name of the control plane node in the inventory
        #[arg(value_name = "HOST")]
        host: String,

        #[command(flatten)]
        repair: RepairOptions,
    },
    /// Remove the member and the Node of a host that is gone for good
    RemoveMember {
        /// Name of the control plane node or of its member, or the ID of the member
        #[arg(value_name = "HOST")]
        host: String,

        #[command(flatten)]
        repair: RepairOptions,
    },
    /// Restore a snapshot on all members; everything that was written since is lost
    Restore {
        /// The snapshot on this machine, or the directory of its backup
        #[arg(value_name = "FILE", value_hint = ValueHint::AnyPath)]
        snapshot: PathBuf,

        #[command(flatten)]
        ignore: IgnoreOptions,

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
        Command::RemoveMember { host, repair } => {
            let mut invocation =
                repair.invocation(&REMOVE_MEMBER).with_words(format!("etcd remove-member {host}"));
            invocation.assignments.push(Assignment::new("HOST", "etcd_remove_host", host));
            invocation.run()
        }
        Command::Restore { snapshot, ignore, repair } => {
            let words = format!("etcd restore {}", quoted(&snapshot.display().to_string()));
            let invocation = repair.invocation(&RESTORE_ETCD).with_words(words).ignoring(&ignore);
            invocation.with_input("FILE", "restore_snapshot", snapshot).run()
        }
    }
}

fn status(format: Format, common: &Common) -> CommandResult {
    let Status { is_healthy, members, alarms, quota, lines, hints, .. } =
        question::ask(&QUESTION, common, Vec::new())?;
    match format {
        Format::Text => println!("{}", [lines, hints].concat().join("\n")),
        Format::Json => println!(
            "{:#}",
            json!({"healthy": is_healthy, "members": members, "alarms": alarms, "quota": quota, "hints": hints})
        ),
    }
    if is_healthy { Ok(()) } else { Err(CommandError::FINDINGS) }
}
