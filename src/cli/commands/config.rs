//! `kup-play config dump|list|view|init`: the settings, their values and origins.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::{ArgAction, Parser, ValueEnum};
use serde_json::json;

use crate::cli::error::{CommandError, CommandResult};
use crate::engine::LoadError;
use crate::exit_code;
use crate::settings::{Config, Entry, Origin};
use crate::{source, template};

/// Shows the configuration from ansible.cfg and the environment, as `ansible-config` does.
#[derive(Debug, Parser)]
#[command(name = "kup-play config", version)]
pub(super) struct Options {
    #[arg(value_enum)]
    action: Action,

    /// Show only settings that differ from their defaults
    #[arg(long, visible_alias = "changed-only")]
    only_changed: bool,

    /// Comment out every line (only for init)
    #[arg(long)]
    disabled: bool,

    /// Use this file instead of the ansible.cfg that would be found
    #[arg(short, long = "config", value_name = "FILE")]
    config_file: Option<PathBuf>,

    /// Show the path of the configuration file
    #[arg(short, long, action = ArgAction::Count)]
    verbose: u8,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Action {
    /// Show every setting with its value and origin
    Dump,
    /// Show every setting with its names, type and default
    List,
    /// Print the ansible.cfg in use
    View,
    /// Print an ansible.cfg with every setting at its default
    Init,
}

pub(super) fn run(options: Options) -> CommandResult {
    let config = load(options.config_file.as_deref())?;
    if options.verbose > 0 {
        config.tell_file();
    }
    match options.action {
        Action::Dump => dump(&config, options.only_changed),
        Action::List => list(),
        Action::View => view(&config)?,
        Action::Init => init(options.disabled),
    }
    Ok(())
}

/// Loads the settings from the given file, or from the one that is found.
fn load(named: Option<&Path>) -> Result<Config, LoadError> {
    let Some(path) = named else {
        return Config::load().map_err(LoadError::from_settings);
    };
    let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    if std::fs::File::open(&path).is_err() {
        return Err(LoadError::new(format!(
            "The provided configuration file is missing or not accessible: {}",
            path.display()
        ))
        .with_code(exit_code::OPTIONS));
    }
    let extension = path.extension().unwrap_or_default();
    if extension != "cfg" && extension != "ini" {
        return Err(LoadError::new(format!(
            "Unsupported configuration file extension for {}: {}",
            path.display(),
            extension.display()
        ))
        .with_code(exit_code::OPTIONS));
    }
    Config::from_file(&path).map_err(LoadError::from_settings)
}

fn dump(config: &Config, only_changed: bool) {
    let mut lines = Vec::new();
    match config.file() {
        Some(path) => lines.push(format!("CONFIG_FILE() = {}", path.display())),
        None if !only_changed => lines.push("CONFIG_FILE() = None".to_owned()),
        None => {}
    }
    for entry in Config::entries() {
        let (_, origin) = config.text_of(entry);
        if !only_changed || origin != Origin::Default {
            lines.push(format!("{}({origin}) = {}", entry.name, value(config, entry)));
        }
    }
    if !only_changed {
        lines.push(format!("KUP_PLAY_TEXT_STYLE(built in) = {TEXT_STYLE}"));
    }
    lines.sort();
    println!("{}", lines.join("\n"));
}

/// Version of Ansible whose output format and messages are reproduced.
const TEXT_STYLE: &str = "ansible-core 2.18";

/// Formats the value as Python prints it.
fn value(config: &Config, entry: &Entry) -> String {
    template::python_text(&template::from_json(&config.value(entry.name).unwrap_or_default()))
}

fn list() {
    for entry in Config::entries() {
        println!("{}:", entry.name);
        println!("  default: {}", json!(entry.default));
        println!("  env: {}", json!(entry.environment));
        let keys: Vec<_> =
            entry.ini.iter().map(|(section, key)| format!("[{section}] {key}")).collect();
        println!("  ini: {}", json!(keys));
        println!("  type: {:?}", entry.kind);
    }
}

/// Prints each setting under the first of its names.
fn init(disabled: bool) {
    let mut sections: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    let mark = if disabled { ";" } else { "" };
    for entry in Config::entries() {
        if let Some((section, key)) = entry.ini.first() {
            let about = format!("# {} ({:?})", entry.name, entry.kind);
            let line = format!("{mark}{key}={}", entry.default);
            sections.entry(section).or_default().extend([about, line, String::new()]);
        }
    }
    for (section, lines) in sections {
        println!("[{section}]\n{}", lines.join("\n"));
    }
}

fn view(config: &Config) -> CommandResult {
    let path = config.file().ok_or(CommandError::new("Invalid or no config file was supplied"))?;
    print!("{}", source::read(path).map_err(CommandError::new)?);
    Ok(())
}
