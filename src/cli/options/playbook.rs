//! The options of ansible-playbook, which a journal stores.

use std::path::PathBuf;

use clap::builder::StringValueParser;
use clap::{Args, Parser, ValueEnum};
use clap_complete::ArgValueCompleter;
use serde::{Deserialize, Serialize};

use super::common::{Common, LISTINGS};
use super::completers;
use super::trimmed_parser::TrimmedParser;
use crate::kubernetes::health::FleetPlan;
use crate::playbook::Overlay;
use crate::upgrade::cluster::lock::Resumption;

/// Heading of the help.
const TASKS: &str = "Tasks";

/// Upgrades kubeadm clusters over SSH, and runs Ansible playbooks.
#[derive(Clone, Debug, Parser, Serialize, Deserialize)]
#[command(name = "kup-play", version, args_override_self = false)]
pub(crate) struct Options {
    /// Playbooks to run, in this order
    #[arg(required = true, value_name = "PLAYBOOK", add = ArgValueCompleter::new(completers::playbooks))]
    pub playbooks: Vec<PathBuf>,

    #[command(flatten)]
    pub common: Common,

    #[command(flatten)]
    #[serde(flatten)]
    pub selection: TagOptions,

    /// List the tasks that would run and exit
    #[arg(help_heading = LISTINGS, long)]
    pub list_tasks: bool,

    /// List the available tags and exit
    #[arg(help_heading = LISTINGS, long)]
    pub list_tags: bool,

    /// Run notified handlers even on hosts that failed
    #[arg(help_heading = TASKS, long)]
    pub force_handlers: bool,

    /// Start at the task with this name; '*' matches any characters
    #[arg(help_heading = TASKS, long, value_name = "NAME")]
    pub start_at_task: Option<String>,

    /// Ask for confirmation before each task
    #[arg(help_heading = TASKS, long)]
    pub step: bool,

    /// Keep a journal for `kup-play resume`; runs that change a cluster always keep one
    #[arg(long)]
    pub journal: bool,

    /// Print phases and nodes instead of tasks, as the commands do
    #[arg(long, hide = true)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub short_output: bool,

    #[command(flatten)]
    #[serde(flatten)]
    pub lock: LockOptions,

    /// A command of kup-play names the playbook, not the user.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub of_command: bool,

    /// The program was called by Ansible's name. A resumed run keeps the rules of that name.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_ansible: bool,

    /// The earlier run that `resume` continues with these options.
    #[arg(skip)]
    #[serde(skip)]
    pub resumption: Option<Resumption>,

    /// Name of the run in reports, if the command is that of a procedure.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub noun: Option<String>,

    /// The command for reports, if it is not the name of its playbook.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub words: Option<String>,

    /// Value of the procedure's option `--to`.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,

    /// The upgrade of a fleet that this run is a part of.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fleet: Option<FleetPlan>,

    /// The files that replace built-in ones. A resumed run uses the same.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlay: Option<Overlay>,

    /// Directory whose variables a built-in playbook reads. A resumed run reads the same, or none.
    #[arg(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub working_dir: Option<PathBuf>,

    /// Names of the commands, one of which the user may have meant with a playbook that does not exist.
    #[arg(skip)]
    #[serde(skip)]
    pub commands: Vec<&'static str>,
}

#[derive(Clone, Debug, Default, clap::Args, Serialize, Deserialize)]
pub(crate) struct TagOptions {
    /// Run only plays and tasks with these tags (comma-separated; may be repeated)
    #[arg(help_heading = TASKS, short, long, value_name = "TAGS", value_delimiter = ',', value_parser = TrimmedParser(StringValueParser::new()),
          add = ArgValueCompleter::new(completers::tags))]
    pub tags: Vec<String>,

    /// Skip plays and tasks with these tags (comma-separated; may be repeated)
    #[arg(help_heading = TASKS, long, value_name = "TAGS", value_delimiter = ',', value_parser = TrimmedParser(StringValueParser::new()),
          add = ArgValueCompleter::new(completers::tags))]
    pub skip_tags: Vec<String>,
}

impl Options {
    /// Returns the options with which a command runs the built-in playbook of this name, or a copy of it.
    pub(crate) fn new(playbook: PathBuf, common: Common, lock: LockOptions) -> Self {
        Self {
            of_command: true,
            is_ansible: false,
            resumption: None,
            noun: None,
            words: None,
            to: None,
            fleet: None,
            overlay: None,
            working_dir: None,
            commands: Vec::new(),
            playbooks: vec![playbook],
            common,
            selection: TagOptions::default(),
            list_tasks: false,
            list_tags: false,
            force_handlers: false,
            start_at_task: None,
            step: false,
            journal: false,
            short_output: false,
            lock,
        }
    }

    /// Returns true if the options only ask for a listing or a check, and nothing is run.
    pub(crate) fn is_listing(&self) -> bool {
        self.common.is_listing() || self.list_tasks || self.list_tags
    }
}

/// Handling of a cluster that another run has locked.
#[derive(Clone, Debug, Default, Args, Serialize, Deserialize)]
pub(crate) struct LockOptions {
    /// Take over the cluster lock from another run: only if that run is unresponsive, or always
    #[arg(help_heading = "Cluster lock", long, value_enum, num_args = 0..=1, require_equals = true, default_missing_value = "dead", value_name = "WHEN")]
    pub break_lock: Option<BreakWhen>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub(crate) enum BreakWhen {
    /// If the heartbeat of its holder has expired
    Dead,
    /// Also if its holder is still running
    Always,
}
