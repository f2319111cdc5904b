//! `kup-play operator`: the controller for upgrades that are described as objects in a cluster.

use std::ffi::OsString;
use std::io;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use serde_json::Value as Json;

use crate::cli::error::CommandResult;
use crate::journal::{State, Store, Summary};
use crate::operator::{self, Settings, manifests};

/// Runs in a cluster and upgrades clusters as ClusterUpgrade objects describe it.
#[derive(Debug, Parser)]
#[command(name = "kup-play operator", version, args_conflicts_with_subcommands = true)]
pub(super) struct Options {
    #[command(subcommand)]
    command: Option<Task>,

    /// Address for /metrics and /healthz
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:8080")]
    listen: SocketAddr,

    /// Namespace of the ClusterUpgrade objects and their Jobs
    #[arg(long, env = "KUP_PLAY_NAMESPACE", default_value = "kup-play")]
    namespace: String,

    /// Image of kup-play for the Jobs
    #[arg(long, env = "KUP_PLAY_IMAGE", default_value = IMAGE)]
    image: String,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Print the manifests that install the operator, for kubectl apply
    Manifests {
        /// Namespace to install it in
        #[arg(long, default_value = "kup-play")]
        namespace: String,
        /// Image of kup-play
        #[arg(long, default_value = IMAGE)]
        image: String,
    },
    /// Start the run of a Job, or resume it
    #[command(hide = true)]
    Start {
        #[arg(last = true, required = true)]
        arguments: Vec<OsString>,
    },
}

/// Time between two looks at the run of an earlier pod.
const PAUSE: Duration = Duration::from_secs(2);
const IMAGE: &str = concat!("kup-play:", env!("CARGO_PKG_VERSION"));

pub(super) fn run(options: Options) -> CommandResult {
    let done = match options.command {
        None => serve(Settings {
            namespace: options.namespace,
            image: options.image,
            listen: options.listen,
        }),
        Some(Task::Manifests { namespace, image }) => {
            manifests::all(&namespace, &image).map(|text| print!("{text}"))
        }
        Some(Task::Start { arguments }) => start(arguments),
    };
    Ok(done?)
}

fn serve(settings: Settings) -> Result<()> {
    let runtime = tokio::runtime::Runtime::new().context("cannot start the operator")?;
    runtime.block_on(operator::run(settings))
}

/// Replaces this process by the run: a new one, or the one that an earlier pod of the same run has left.
fn start(mut arguments: Vec<OsString>) -> Result<()> {
    let run = std::env::var("KUP_PLAY_RUN").unwrap_or_default();
    let store = Store::find()?;
    let mut is_told = false;
    let last = loop {
        let is_own = |known: &io::Result<Summary>| {
            known.as_ref().map_or(true, |known| belongs_to(known, &run))
        };
        let last = store.runs()?.rfind(is_own).transpose()?;
        match &last {
            Some(last) if last.state == State::Running => {
                if !is_told {
                    println!("waiting for the end of an earlier pod with run {}", last.id);
                    is_told = true;
                }
                std::thread::sleep(PAUSE);
            }
            _ => break last,
        }
    };
    match last {
        // The pod ended before the operator could see its result.
        Some(last) if last.state == State::Finished && operator::is_marked(&run) => {
            println!("run {} has finished", last.id);
            return Ok(());
        }
        Some(last) if last.state != State::Finished => {
            println!("resuming run {}", last.id);
            arguments = vec!["resume".into(), last.id.into()];
        }
        _ => {}
    }
    // The lock of a pod that was killed expires.
    arguments.push("--break-lock".into());
    let program = std::env::current_exe().context("cannot find kup-play's own binary")?;
    Err(Command::new(program).args(arguments).exec()).context("cannot start the run")
}

/// Returns whether a journal is that of a run of the operator.
fn belongs_to(known: &Summary, run: &str) -> bool {
    if !operator::is_marked(run) {
        // IDs begin with the time of the start, as those of the operator do.
        return known.id.as_str() > run;
    }
    let start = known.history.as_ref().ok().and_then(|history| history.start.as_ref());
    start.is_some_and(|start| {
        start.extra_vars.iter().any(|text| {
            let variables: Json = serde_json::from_str(text).unwrap_or_default();
            variables[operator::RUN_VARIABLE] == run
        })
    })
}
