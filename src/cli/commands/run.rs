//! `kup-play run PATTERN -m MODULE -a ARGS`: a single task, without a playbook.

use std::path::PathBuf;

use clap::Parser;
use clap_complete::ArgValueCompleter;
use serde_json::{Map, Value as Json, json};

use crate::cli::error::{CommandError, CommandResult, exit_with};
use crate::cli::options::common::Common;
use crate::cli::options::completers;
use crate::cli::options::extra_vars;
use crate::cli::runner::list;
use crate::cli::runner::start;
use crate::engine::{self, LoadError, Prepared};
use crate::report::{Callback, OutputOptions};
use crate::settings::Config;
use crate::upgrade::cluster::Setup;

/// Runs one task on the hosts of a pattern, as `ansible` does.
#[derive(Debug, Parser)]
#[command(name = "kup-play run", version, args_override_self = false)]
pub(super) struct Options {
    /// Pattern that selects the hosts
    #[arg(value_name = "PATTERN", add = ArgValueCompleter::new(completers::hosts))]
    pub pattern: String,

    /// Module to run [default: command]
    #[arg(short, long, value_name = "MODULE",
          add = ArgValueCompleter::new(completers::module_names))]
    pub module_name: Option<String>,

    /// Arguments of the module: key=value, JSON, or a command line
    #[arg(short, long, value_name = "ARGS")]
    pub args: Option<String>,

    /// Print one line per host
    #[arg(short, long)]
    pub one_line: bool,

    /// Run the task in the background, for at most this many seconds
    #[arg(short = 'B', long, value_name = "SECONDS")]
    pub background: Option<u64>,

    /// Seconds between polls of a background task [default: 15]
    #[arg(short = 'P', long, value_name = "SECONDS")]
    pub poll: Option<u64>,

    /// Timeout of the task in seconds
    #[arg(long, value_name = "SECONDS")]
    pub task_timeout: Option<u64>,

    /// Look for group_vars, files and modules in this directory instead of the current one (or the
    /// one that the setting `playbook_dir` names)
    #[arg(long, value_name = "DIR")]
    pub playbook_dir: Option<PathBuf>,

    #[command(flatten)]
    pub common: Common,
}

impl Options {
    /// Returns the module and its arguments, from the command line or the settings.
    fn task(&self, config: &Config) -> (String, String) {
        let or = |typed: &Option<String>, name| {
            typed.clone().or_else(|| config.text(name)).unwrap_or_default()
        };
        (or(&self.module_name, "DEFAULT_MODULE_NAME"), or(&self.args, "DEFAULT_MODULE_ARGS"))
    }
}

/// Runs the task.
pub(super) fn run(options: Options) -> CommandResult {
    let config = Config::load().map_err(LoadError::from_settings)?;
    let (module, arguments) = options.task(&config);
    let name = module.trim_start_matches("ansible.builtin.");
    let listing = options.common.list_hosts;
    if arguments.is_empty() && !listing && crate::upgrade::MODULES.declaration(name).is_command() {
        let hint = match options.pattern.ends_with(".yml") {
            true => " (to run a playbook, omit 'run')",
            false => "",
        };
        let message = format!("No argument passed to {module} module{hint}");
        return Err(CommandError::from_options(message));
    }

    let prepared = prepare(&options, &config)?;
    options.common.print_config(&config);
    list::print_hosts(&prepared, &options.common)?;

    let nobody = list::first_hosts(&prepared).is_ok_and(|(hosts, _)| hosts.is_empty());
    let output = OutputOptions::from_config(&config).map_err(CommandError::new)?;
    let output = OutputOptions { callback: callback(&options, &config, output.callback), ..output };
    let code =
        start::run(prepared, &config, &options.common, output, None, false, Setup::default())?;
    if nobody {
        eprintln!("[WARNING]: No hosts matched, nothing to do");
    }
    exit_with(code)
}

/// Returns the callback for the output: minimal, unless `bin_ansible_callbacks` enables the
/// callback of playbooks.
fn callback(options: &Options, config: &Config, chosen: Callback) -> Callback {
    if options.one_line {
        Callback::Oneline
    } else if config.flag("DEFAULT_LOAD_CALLBACK_PLUGINS") {
        chosen
    } else {
        Callback::Minimal
    }
}

fn prepare(options: &Options, config: &Config) -> Result<Prepared, LoadError> {
    let passwords = options.common.passwords(config)?;
    options.common.vault.install(config, options.common.list_hosts)?;
    engine::begin_loading();
    let mut settings = options.common.settings(config, passwords)?;
    settings.task_timeout = options.task_timeout.or(settings.task_timeout);
    let extra = extra_vars::parse(&options.common.extra_vars)?;
    let directory = options.playbook_dir.clone().or_else(|| config.path("PLAYBOOK_DIR"));
    let directory = directory.unwrap_or_else(|| PathBuf::from("."));
    Prepared::load_ad_hoc(&playbook(options, config).to_string(), &directory, settings, extra)
}

/// Returns the play with the task, as JSON, which is valid YAML.
fn playbook(options: &Options, config: &Config) -> Json {
    let (module, text) = options.task(config);
    let action = match serde_json::from_str::<Map<String, Json>>(&text) {
        Ok(mut arguments) => {
            arguments.insert("module".to_owned(), json!(module));
            Json::Object(arguments)
        }
        Err(_) => json!(format!("{module} {text}")),
    };
    let mut task = Map::from_iter([("action".to_owned(), action)]);
    if let Some(seconds) = options.background {
        task.insert("async".to_owned(), json!(seconds));
        if let Some(poll) = options.poll {
            task.insert("poll".to_owned(), json!(poll));
        }
    }
    json!([{
        "name": "Ansible Ad-Hoc",
        "hosts": options.pattern,
        "gather_facts": false,
        "tasks": [task],
    }])
}
