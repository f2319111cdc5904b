//! `kup-play watch`: a live view of a cluster.

use std::io::{IsTerminal, Write};

use clap::Parser;
use serde_json::json;

use crate::cli::error::CommandResult;
use crate::cli::options::cluster::ClusterOptions;
use crate::cli::options::common::Common;
use crate::cli::runner::question::{self, Question};
use crate::terminal::on_one_line;

/// Play that the command runs.
const QUESTION: Question = Question {
    hosts: question::NODES,
    groups: &["kube_control_plane"],
    tasks: &["- k8s_watch: {interval: '{{ watch_interval }}', once: '{{ watch_once }}'}"],
    module: "k8s_watch",
    next: None,
};

/// Shows nodes, moving pods, blocking budgets, events and the kubelet's log, until Ctrl-C.
#[derive(Debug, Parser)]
#[command(name = "kup-play watch", version, args_override_self = false)]
pub(super) struct Options {
    /// Seconds between two views
    #[arg(long, value_name = "SECONDS", default_value_t = 2)]
    pub interval: u32,

    /// Print one view and end
    #[arg(long)]
    pub once: bool,

    #[command(flatten)]
    pub cluster: ClusterOptions,

    #[command(flatten)]
    pub common: Common,
}

pub(super) fn run(options: Options) -> CommandResult {
    let variables =
        vec![("watch_interval", json!(options.interval)), ("watch_once", json!(options.once))];
    let clears = std::io::stdout().is_terminal() && !options.once;
    let columns = options.common.columns();
    let print = move |text: &str| {
        let mut out = std::io::stdout().lock();
        // A terminal that was closed ends the program by a signal.
        let _ = match clears {
            // Each line is cut, so that the view keeps its place.
            true => {
                let lines = text
                    .lines()
                    .map(|line| on_one_line(line).chars().take(columns).collect::<String>());
                let lines = lines.collect::<Vec<_>>().join("\x1b[K\r\n");
                write!(out, "\x1b[H{lines}\x1b[J\r\n")
            }
            false => writeln!(out, "{text}"),
        };
        let _ = out.flush();
    };
    question::watch(
        &QUESTION,
        &options.cluster.apply(&options.common, true),
        variables,
        Box::new(print),
    )
    .map(drop)
}
