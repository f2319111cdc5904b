//! `kup-play operator`: the controller for upgrades that are described as objects in a cluster.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};

use crate::cli::error::{CommandResult, exit_with};
use crate::operator::{self, Settings, manifests, pod};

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
        /// Image of kup-play [default: the image in the chart's values]
        #[arg(long)]
        image: Option<String>,
        /// File with values of the Helm chart
        #[arg(long, value_name = "FILE")]
        values: Option<PathBuf>,
    },
    /// Start the run of a Job, or resume it
    #[command(hide = true)]
    Start {
        #[arg(last = true, required = true)]
        arguments: Vec<OsString>,
    },
}

const IMAGE: &str = concat!("kup-play:", env!("CARGO_PKG_VERSION"));

pub(super) fn run(options: Options) -> CommandResult {
    let done = match options.command {
        None => serve(Settings {
            namespace: options.namespace,
            image: options.image,
            listen: options.listen,
        }),
        Some(Task::Manifests { namespace, image, values }) => {
            manifests::all(&namespace, image, values.as_deref()).map(|text| print!("{text}"))
        }
        Some(Task::Start { arguments }) => return exit_with(pod::run(arguments)?),
    };
    Ok(done?)
}

fn serve(settings: Settings) -> Result<()> {
    let runtime = tokio::runtime::Runtime::new().context("cannot start the operator")?;
    runtime.block_on(operator::run(settings))
}
