//! `kup-play inventory --list|--graph|--host`: hosts, groups and their variables.

mod document;
mod graph;
mod variables;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::{ArgAction, Parser};

use crate::cli::error::CommandResult;
use crate::cli::options::vault_options::VaultOptions;
use crate::cli::options::{common, extra_vars};
use crate::engine::{LoadError, Prepared, Settings};
use crate::exit_code;
use crate::inventory::Pattern;
use crate::report;
use crate::settings::Config;
use crate::source::Error;
use variables::{Form, Variables};

/// Shows the inventory, as `ansible-inventory` does.
#[derive(Debug, Parser)]
#[command(name = "kup-play inventory", version, args_override_self = false)]
pub(super) struct Options {
    /// Group to start from, with --graph
    #[arg(value_name = "GROUP")]
    pub group: Option<String>,

    /// Show all hosts and groups in the format of an inventory script
    #[arg(long)]
    pub list: bool,

    /// Show the variables of one host in the format of an inventory script
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,

    /// Show the groups as a tree; ignores --limit
    #[arg(long)]
    pub graph: bool,

    /// Use YAML instead of JSON
    #[arg(short, long)]
    pub yaml: bool,

    /// Use TOML instead of JSON
    #[arg(long, conflicts_with = "yaml")]
    pub toml: bool,

    /// Include variables in the tree, with --graph
    #[arg(long)]
    pub vars: bool,

    /// Show variables where they are defined, not merged for each host
    #[arg(long)]
    pub export: bool,

    /// Write the output to this file
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,

    /// Look for group_vars and host_vars in this directory instead of the current one
    #[arg(long, value_name = "DIR")]
    pub playbook_dir: Option<PathBuf>,

    /// Inventory: a file, a directory, an executable, a comma-separated list of hosts ('a,b,') or
    /// the nodes of a cluster (cluster:KUBECONFIG); may be repeated
    #[arg(short, long, value_name = "INVENTORY", visible_alias = "inventory-file")]
    pub inventory: Vec<String>,

    /// Limit the output to hosts that match this pattern
    #[arg(short, long, value_name = "PATTERN")]
    pub limit: Vec<String>,

    /// Extra variables: key=value, JSON, YAML, or @file; may be repeated
    #[arg(short, long, value_name = "VARS")]
    pub extra_vars: Vec<String>,

    /// Show the path of the configuration file
    #[arg(short, long, action = ArgAction::Count)]
    pub verbose: u8,

    #[command(flatten)]
    pub vault: VaultOptions,
}

pub(super) fn run(options: Options) -> CommandResult {
    check_action(&options)?;
    let config = Config::load().map_err(LoadError::from)?;
    if common::verbosity(options.verbose, &config) > 0 {
        config.tell_file();
    }

    let (text, warnings) = text(&options, &config)?;
    print_warnings(&config.warnings);
    print_warnings(&warnings);

    let Some(path) = &options.output else {
        // Output that already ends with a newline gets no second one.
        print!("{text}{}", if text.ends_with('\n') { "" } else { "\n" });
        return Ok(());
    };
    std::fs::write(path, text).map_err(|error| {
        let message = format!("Unable to write to destination file ({}): {error}", path.display());
        LoadError::from(Error::new(message)).into()
    })
}

/// Returns an error for options that conflict or are missing.
fn usage_error(message: &str) -> LoadError {
    LoadError::new(message).with_code(exit_code::OPTIONS)
}

/// Checks that exactly one action is selected.
fn check_action(options: &Options) -> Result<(), LoadError> {
    let wanted = [options.list, options.host.is_some(), options.graph];
    match wanted.into_iter().filter(|wanted| *wanted).count() {
        1 => Ok(()),
        0 => Err(usage_error(
            "No action selected, at least one of --host, --graph or --list needs to be specified.",
        )),
        _ => Err(usage_error(
            "Conflicting options used, only one of --host, --graph or --list can be used at the \
             same time.",
        )),
    }
}

fn print_warnings(warnings: &[String]) {
    for text in warnings {
        eprintln!("{}", report::warning(text, common::columns()));
    }
}

/// Returns the output and the warnings.
fn text(options: &Options, config: &Config) -> Result<(String, Vec<String>), LoadError> {
    options.vault.install(config, false)?;
    let extra = extra_vars::parse(&options.extra_vars)?;
    let directory = options.playbook_dir.clone().or_else(|| config.path("PLAYBOOK_DIR"));
    let here = directory.as_deref().unwrap_or(Path::new("."));
    let prepared = Prepared::load_inventory(here, settings(options, config)?, extra)?;
    let inventory = prepared.manager.inventory();
    let mut warnings = prepared.warnings;
    let form = match (options.graph, options.yaml, options.toml) {
        (true, _, _) => Form::Text,
        (false, true, _) => Form::Yaml,
        (false, false, true) => Form::Toml,
        (false, false, false) => Form::Json,
    };
    let export = options.export || config.flag("INVENTORY_EXPORT");
    let files = directory.is_some();
    let variables = Variables::new(prepared.manager.clone(), form, export, files);
    if let Some(pattern) = &options.host {
        let selected = Pattern::new(pattern).map(|pattern| inventory.select(&pattern));
        let (hosts, unmatched) = selected.transpose()?.unwrap_or_default();
        warnings.extend(unmatched);
        let [host] = hosts.as_slice() else {
            print_warnings(&warnings);
            let text = "You must pass a single valid host to --host parameter";
            return Err(usage_error(text));
        };
        return Ok((document::write(&variables.for_host(host)?, form, &mut warnings)?, warnings));
    }
    if options.graph {
        let group = options.group.as_deref().unwrap_or("all");
        if !inventory.contains_group(group) {
            print_warnings(&warnings);
            let text = "Pattern must be valid group name when using --graph";
            return Err(usage_error(text));
        }
        return Ok((graph::draw(&variables, group, options.vars)?, warnings));
    }
    let hosts = if options.limit.is_empty() {
        inventory.group_hosts("all")
    } else {
        let (hosts, unmatched) = inventory.select(&Pattern::limit(&options.limit.join(","))?)?;
        warnings.extend(unmatched);
        hosts
    };
    let listing = document::list(&variables, hosts.into_iter().collect())?;
    Ok((document::write(&listing, form, &mut warnings)?, warnings))
}

fn settings(options: &Options, config: &Config) -> Result<Settings, LoadError> {
    Ok(Settings {
        inventory: common::sources(&options.inventory, config),
        verbosity: common::verbosity(options.verbose, config),
        merge_hashes: config.text("DEFAULT_HASH_BEHAVIOUR").as_deref() == Some("merge"),
        inject_facts: config.flag("INJECT_FACTS_AS_VARS"),
        fact_cache: common::fact_cache(config)?,
        config: Arc::new(config.clone()),
        ..crate::engine_settings()
    })
}
