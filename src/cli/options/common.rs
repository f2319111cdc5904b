//! Options shared by the commands that run tasks, and their precedence over the settings.

use std::io::IsTerminal;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{ArgAction, Args, ValueEnum, ValueHint};
use clap_complete::ArgValueCompleter;
use serde::{Deserialize, Serialize};

use super::completers;
use super::passwords::{PasswordOptions, Passwords};
use super::vault_options::VaultOptions;
use crate::engine::{Gathering, LoadError, Settings};
use crate::inventory::Pattern;
use crate::settings::Config;
use crate::vars::FactCache;

/// Headings of the help.
const CONNECTION: &str = "Connection";
const PRIVILEGES: &str = "Privilege escalation";
pub(crate) const LISTINGS: &str = "List or check, and run nothing";

#[derive(Clone, Debug, Args, Serialize, Deserialize)]
pub(crate) struct Common {
    /// Inventory: a file, a directory, an executable, a comma-separated list of hosts ('a,b,') or
    /// the nodes of a cluster (cluster:KUBECONFIG); may be repeated
    #[arg(short, long, value_name = "INVENTORY", visible_alias = "inventory-file", value_hint = ValueHint::AnyPath)]
    pub inventory: Vec<String>,

    /// Limit the run to the selected hosts that match this pattern
    #[arg(short, long, value_name = "PATTERN", add = ArgValueCompleter::new(completers::hosts))]
    pub limit: Vec<String>,

    /// Extra variables: key=value, JSON, YAML, or @file; may be repeated
    #[arg(short, long, value_name = "VARS")]
    pub extra_vars: Vec<String>,

    /// Change nothing; report the changes that would be made
    #[arg(short = 'C', long)]
    pub check: bool,

    /// Show the differences in changed files
    #[arg(short = 'D', long)]
    pub diff: bool,

    /// Maximum number of hosts to work on in parallel [default: 5, or a whole batch of workers]
    #[arg(short, long, value_name = "N", value_parser = parse_positive)]
    pub forks: Option<usize>,

    /// Show results (-v), task paths (-vv), arguments (-vvv) or connection details (-vvvv)
    #[arg(short, long, action = ArgAction::Count)]
    pub verbose: u8,

    /// Print a time profile at the end: by module, by host, and outside of tasks
    #[arg(long)]
    #[serde(default)]
    pub timing: bool,

    /// List the matching hosts and exit
    #[arg(help_heading = LISTINGS, long)]
    pub list_hosts: bool,

    /// Check the syntax and exit
    #[arg(help_heading = LISTINGS, long)]
    pub syntax_check: bool,

    /// Clear the fact cache
    #[arg(long)]
    pub flush_cache: bool,

    /// Directories with your own modules, separated by ':'
    #[arg(short = 'M', long, value_name = "PATHS")]
    pub module_path: Vec<String>,

    /// Whether plugins and modules of Ansible may use the Python of this machine: auto, never, or first to let
    /// your own modules, filters and tests override built-in ones
    #[arg(long, value_name = "WHEN")]
    #[serde(default)]
    pub python_plugins: Option<PythonPlugins>,

    /// Connect as this user
    #[arg(help_heading = CONNECTION, short, long, value_name = "USER")]
    pub user: Option<String>,

    /// Use this private key for SSH
    #[arg(help_heading = CONNECTION, long, value_name = "FILE", visible_alias = "key-file")]
    pub private_key: Option<PathBuf>,

    /// Connection type: ssh or local
    #[arg(help_heading = CONNECTION, short, long, value_name = "CONNECTION")]
    pub connection: Option<String>,

    /// Connection timeout in seconds [default: 10]
    #[arg(help_heading = CONNECTION, short = 'T', long, value_name = "SECONDS")]
    pub timeout: Option<u64>,

    /// Additional arguments for ssh
    #[arg(help_heading = CONNECTION, long, value_name = "ARGS", allow_hyphen_values = true)]
    pub ssh_common_args: Option<String>,

    /// Additional arguments for ssh, placed after --ssh-common-args
    #[arg(help_heading = CONNECTION, long, value_name = "ARGS", allow_hyphen_values = true)]
    pub ssh_extra_args: Option<String>,

    /// Accepted for compatibility: files are transferred over the same connection
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, hide = true)]
    pub scp_extra_args: Option<String>,

    /// Accepted for compatibility: files are transferred over the same connection
    #[arg(long, value_name = "ARGS", allow_hyphen_values = true, hide = true)]
    pub sftp_extra_args: Option<String>,

    /// Run every task as another user (root unless --become-user is given)
    #[arg(help_heading = PRIVILEGES, short = 'b', long = "become")]
    pub become_: bool,

    /// Privilege escalation method: sudo or su
    #[arg(help_heading = PRIVILEGES, long, value_name = "METHOD")]
    pub become_method: Option<String>,

    /// User to become
    #[arg(help_heading = PRIVILEGES, long, value_name = "USER")]
    pub become_user: Option<String>,

    #[command(flatten)]
    pub passwords: PasswordOptions,

    #[command(flatten)]
    pub vault: VaultOptions,

    /// The command asks a question, and contacts no host for it.
    #[arg(skip)]
    #[serde(skip)]
    pub is_api_only: bool,

    /// The command would use a kubeconfig instead of an inventory.
    #[arg(skip)]
    #[serde(skip)]
    pub accepts_kubeconfig: bool,
}

/// Use of Python for plugins that are not built in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum PythonPlugins {
    Auto,
    First,
    Never,
}

fn parse_positive(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) | Err(_) => Err("expected a positive integer".to_owned()),
        Ok(number) => Ok(number),
    }
}

impl Common {
    /// Returns the engine's settings: options on the command line take precedence over the
    /// configuration.
    pub(crate) fn settings(
        &self,
        config: &Config,
        passwords: Passwords,
    ) -> Result<Settings, LoadError> {
        let text = |typed: &Option<String>, name: &str| typed.clone().or_else(|| config.text(name));
        let mut module_path: Vec<PathBuf> =
            self.module_path.iter().flat_map(|paths| std::env::split_paths(paths)).collect();
        module_path.extend(config.paths("DEFAULT_MODULE_PATH"));
        let number = |name: &str| config.number(name).and_then(|n| u64::try_from(n).ok());
        Ok(Settings {
            inventory: sources(&self.inventory, config),
            // As with every option that is not a list, the last one counts.
            limit: self.limit()?,
            check: self.check,
            diff: self.diff || config.flag("DIFF_ALWAYS"),
            diff_limit: number("MAX_FILE_SIZE_FOR_DIFF").unwrap_or(u64::MAX),
            forks: self
                .forks
                .unwrap_or_else(|| number("DEFAULT_FORKS").unwrap_or(5).max(1) as usize),
            verbosity: self.verbosity(config),
            user: text(&self.user, "DEFAULT_REMOTE_USER"),
            private_key: self
                .private_key
                .clone()
                .or_else(|| config.path("DEFAULT_PRIVATE_KEY_FILE")),
            port: config.number("DEFAULT_REMOTE_PORT").and_then(|port| u16::try_from(port).ok()),
            connection: text(&self.connection, "DEFAULT_TRANSPORT"),
            timeout: self.timeout.or_else(|| number("DEFAULT_TIMEOUT")).unwrap_or(10),
            password: passwords.connection,
            ssh_executable: config.text("SSH_EXECUTABLE"),
            ssh_args: config.text("SSH_ARGS"),
            ssh_common_args: text(&self.ssh_common_args, "SSH_COMMON_ARGS"),
            ssh_extra_args: text(&self.ssh_extra_args, "SSH_EXTRA_ARGS"),
            ssh_retries: number("SSH_RETRIES").unwrap_or(0),
            host_key_checking: config.flag("HOST_KEY_CHECKING"),
            become_: self.become_ || config.flag("DEFAULT_BECOME"),
            become_method: Some(self.become_method(config)),
            become_user: self.become_user.clone(),
            become_password: passwords.become_,
            force_handlers: config.flag("DEFAULT_FORCE_HANDLERS"),
            strategy: config.text("DEFAULT_STRATEGY"),
            any_errors_fatal: config.flag("ANY_ERRORS_FATAL"),
            no_log: config.flag("DEFAULT_NO_LOG"),
            poll_interval: number("DEFAULT_POLL_INTERVAL").unwrap_or(15) as f64,
            task_timeout: number("TASK_TIMEOUT").filter(|seconds| *seconds > 0),
            debugger: config.flag("ENABLE_TASK_DEBUGGER"),
            debugger_ignores_errors: config.flag("TASK_DEBUGGER_IGNORE_ERRORS"),
            logs_on_hosts: !config.flag("DEFAULT_NO_TARGET_SYSLOG"),
            show_arguments: config.flag("DISPLAY_ARGS_TO_STDOUT"),
            merge_hashes: config.text("DEFAULT_HASH_BEHAVIOUR").as_deref() == Some("merge"),
            inject_facts: config.flag("INJECT_FACTS_AS_VARS"),
            private_role_vars: config
                .is_set("DEFAULT_PRIVATE_ROLE_VARS")
                .then(|| config.flag("DEFAULT_PRIVATE_ROLE_VARS")),
            error_on_missing_handler: config.flag("ERROR_ON_MISSING_HANDLER"),
            roles_path: config.paths("DEFAULT_ROLES_PATH"),
            module_path,
            no_python_plugins: self.python_plugins(config)? == PythonPlugins::Never,
            prefers_python: self.python_plugins(config)? == PythonPlugins::First,
            gathering: gathering(config)?,
            facts_modules: config.list("FACTS_MODULES"),
            fact_cache: fact_cache(config)?,
            flush_cache: self.flush_cache,
            retry_files: config
                .flag("RETRY_FILES_ENABLED")
                .then(|| config.path("RETRY_FILES_SAVE_PATH")),
            config_file: config.file().map(PathBuf::from),
            repeated_options: crate::upgrade::options::repeated_options(&serde_json::json!(self)),
            config: Arc::new(config.clone()),
            is_ansible: super::is_ansible(),
            ..crate::engine_settings()
        })
    }

    fn python_plugins(&self, config: &Config) -> Result<PythonPlugins, LoadError> {
        let word = config.text("PYTHON_PLUGINS").unwrap_or_default();
        let configured = PythonPlugins::from_str(&word, false).map_err(|_| {
            LoadError::new(format!(
                "Invalid value '{word}' for PYTHON_PLUGINS: expected auto, first or never"
            ))
        });
        self.python_plugins.map_or(configured, Ok)
    }

    /// Returns the value of `--limit`. An empty one is an error, because a variable that is not set must not select
    /// all hosts, but Ansible's programs ignore it.
    fn limit(&self) -> Result<Option<Pattern>, LoadError> {
        let limit = self.limit.last().filter(|limit| !(limit.is_empty() && super::is_ansible()));
        Ok(limit.map(|limit| Pattern::limit(limit)).transpose()?)
    }

    /// Reads the passwords from prompts or files, before anything else is loaded.
    pub(crate) fn passwords(&self, config: &Config) -> Result<Passwords, LoadError> {
        self.passwords.load(config, &self.become_method(config))
    }

    fn become_method(&self, config: &Config) -> String {
        let typed = self.become_method.clone();
        typed.or_else(|| config.text("DEFAULT_BECOME_METHOD")).unwrap_or_else(|| "sudo".to_owned())
    }

    /// Returns true if the options only ask for a listing or a check, and nothing is run.
    pub(crate) fn is_listing(&self) -> bool {
        self.list_hosts || self.syntax_check
    }

    /// Returns the width of an output line in characters.
    pub(crate) fn columns(&self) -> usize {
        columns()
    }

    /// Prints the path of the configuration file with `-v`, preceded by the program's version with
    /// `-vv`.
    pub(crate) fn print_config(&self, config: &Config) {
        if self.verbosity(config) > 1 {
            print!("{}", version_header(config));
        }
        if self.verbosity(config) > 0 {
            config.tell_file();
        }
    }

    pub(crate) fn verbosity(&self, config: &Config) -> u8 {
        verbosity(self.verbose, config)
    }
}

/// Returns the version header that `ansible-playbook -vv` begins with.
fn version_header(config: &Config) -> String {
    let file = config.file().map_or_else(|| "None".to_owned(), |path| path.display().to_string());
    let program = std::env::current_exe().unwrap_or_default();
    format!(
        "kup-play [{}]\n  config file = {file}\n  executable location = {}\n",
        env!("CARGO_PKG_VERSION"),
        program.display()
    )
}

/// Returns the width of an output line in characters.
pub(crate) fn columns() -> usize {
    let width = usize::from(console::Term::stdout().size().1);
    if std::io::stdout().is_terminal() { width.saturating_sub(1) } else { 79 }
}

/// Returns the number of `-v`, or the configured verbosity if that is higher.
pub(crate) fn verbosity(typed: u8, config: &Config) -> u8 {
    let wished = config.number("DEFAULT_VERBOSITY").unwrap_or(0);
    typed.max(u8::try_from(wished).unwrap_or(0))
}

/// Returns the inventory sources: those on the command line, or else the configured ones. Ansible's
/// default path counts only if it exists.
pub(crate) fn sources(typed: &[String], config: &Config) -> Vec<String> {
    if !typed.is_empty() {
        return typed.to_vec();
    }
    let named = config.text("DEFAULT_HOST_LIST").unwrap_or_default();
    if named == "/etc/ansible/hosts" && !std::path::Path::new(&named).exists() {
        return Vec::new();
    }
    if named.ends_with(',') {
        return vec![named];
    }
    let paths = config.paths("DEFAULT_HOST_LIST").into_iter();
    let words = config.list("DEFAULT_HOST_LIST").into_iter().zip(paths);
    words
        .map(|(word, path)| match word.starts_with("cluster:") {
            true => word,
            false => path.display().to_string(),
        })
        .collect()
}

fn gathering(config: &Config) -> Result<Gathering, LoadError> {
    match config.text("DEFAULT_GATHERING").as_deref() {
        None | Some("implicit") => Ok(Gathering::Implicit),
        Some("explicit") => Ok(Gathering::Explicit),
        Some("smart") => Ok(Gathering::Smart),
        Some(other) => Err(LoadError::new(format!(
            "Invalid value '{other}' for DEFAULT_GATHERING: expected implicit, explicit or smart"
        ))),
    }
}

pub(crate) fn fact_cache(config: &Config) -> Result<Option<FactCache>, LoadError> {
    let name = config.text("CACHE_PLUGIN").unwrap_or_default();
    match name.strip_prefix("ansible.builtin.").unwrap_or(&name) {
        "" | "memory" => Ok(None),
        "jsonfile" | "community.general.jsonfile" => {
            let directory = config.path("CACHE_PLUGIN_CONNECTION").ok_or_else(|| {
                LoadError::new("the jsonfile fact cache needs a directory").with_help(
                    "set fact_caching_connection in ansible.cfg, or ANSIBLE_CACHE_PLUGIN_CONNECTION",
                )
            })?;
            let timeout = config.number("CACHE_PLUGIN_TIMEOUT").unwrap_or(86400);
            let timeout = u64::try_from(timeout).ok().filter(|seconds| *seconds > 0);
            // File names have a prefix only if one is configured.
            let prefix = config.text("CACHE_PLUGIN_PREFIX").unwrap_or_default();
            let prefix = if prefix == "ansible_facts" { String::new() } else { prefix };
            let cache = FactCache { directory, prefix, timeout };
            cache.check().map_err(|newer| LoadError::new(newer.to_string()))?;
            Ok(Some(cache))
        }
        other => Err(LoadError::new(format!("unknown fact cache '{other}'"))
            .with_help("use memory or jsonfile")),
    }
}
