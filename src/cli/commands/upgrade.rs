//! `kup-play upgrade`: the playbook of that name, for people who do not use Ansible.

use clap::Parser;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::Format;
use crate::cli::options::common::Common;
use crate::cli::options::playbook::{LockOptions, TagOptions};
use crate::cli::options::repair::FormatOptions;
use crate::cli::options::target::{HostOptions, TargetOptions};
use crate::cli::runner::fleet::{self, FleetOptions};
use crate::cli::runner::procedure::{Assignment, Invocation};
use crate::upgrade::options::{ATTENDED, selects, selects_installation};
use crate::upgrade::path::TargetVersion;
use crate::upgrade::procedures::UPGRADE;

/// Upgrades a cluster: shows the plan, asks once, and starts.
#[derive(Debug, Parser)]
#[command(name = "kup-play upgrade", version, args_override_self = false)]
#[command(mut_arg("to", crate::cli::options::target::required))]
pub(super) struct Options {
    #[command(flatten)]
    pub target: TargetOptions,

    #[command(flatten)]
    pub hosts: HostOptions,

    /// Start without a prompt
    #[arg(short, long)]
    pub yes: bool,

    /// Ask before each control plane node and each batch of workers
    #[arg(long, conflicts_with = "clusters")]
    pub ask_before_batch: bool,

    #[command(flatten)]
    pub fleet: FleetOptions,

    #[command(flatten)]
    pub selection: TagOptions,

    #[command(flatten)]
    pub output: FormatOptions,

    #[command(flatten)]
    pub common: Common,

    #[command(flatten)]
    pub lock: LockOptions,
}

pub(super) fn run(options: Options) -> CommandResult {
    let Options { target, hosts, yes, ask_before_batch, fleet, selection, output, common, lock } =
        options;
    if let Some(directory) = &fleet.clusters {
        if common.is_listing() {
            return fleet::list(directory);
        }
        if output.format == Format::Json {
            return Err(CommandError::from_options("cannot use --format json with --clusters"));
        }
        let request = fleet::Request {
            target: target.to.as_deref().and_then(TargetVersion::parse),
            is_soak: target.soak,
            is_check: common.check,
            is_confirmed: yes,
            installs: selects_installation(&selection.tags, &selection.skip_tags),
            has_precheck: selects("precheck", &selection.tags, &selection.skip_tags),
            variables: common.extra_vars.clone(),
        };
        return fleet::upgrade(directory, &request);
    }
    if fleet.fleet_precheck {
        let report = super::precheck::report(&common, &target, Vec::from_iter(hosts.variable()))?;
        println!("{}", serde_json::json!(report));
        return Ok(());
    }
    if fleet.in_fleet {
        return fleet::print_position(&common, &target, fleet.fleet_plan.is_some());
    }

    let mut invocation =
        Invocation::from_procedure(&UPGRADE, target.to.as_deref(), yes, common, lock);
    invocation.options.selection = selection;
    invocation.options.fleet = fleet.fleet_plan;
    let attended =
        fleet.fleet_attended.then(|| Assignment::new("--fleet-attended", ATTENDED, true));
    let step = target.step().map(|(option, step)| Assignment::new(option, "upgrade_step", step));
    let updates =
        hosts.variable().map(|(name, value)| Assignment::new("--update-hosts", name, value));
    let asks =
        ask_before_batch.then(|| Assignment::new("--ask-before-batch", "ask_before_batch", true));
    invocation.assignments.extend([step, updates, asks, attended].into_iter().flatten());
    invocation.ignoring(&target.ignore).with_format(output.format, Some("plan")).run()
}
