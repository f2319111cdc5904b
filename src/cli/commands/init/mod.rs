//! `kup-play init`: copies of the built-in playbooks, for editing.

mod replacements;
mod schemas;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use clap::Parser;
use serde_yaml::{Mapping, Value as Yaml};
use similar::TextDiff;

use super::schema;
use crate::cli::error::CommandResult;
use crate::cli::options::common;
use crate::encoding;
use crate::engine::{Prepared, Settings};
use crate::report;
use crate::settings::Config;
use crate::source;
use crate::template::{self, Layer, Variable};
use crate::upgrade::declarations;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::options::quoted;
use crate::upgrade::playbooks::builtin::{FILES, File};
use crate::upgrade::playbooks::replacements::Replacements;
use crate::upgrade::playbooks::{copies, variables_file};
use crate::upgrade::procedures::{ROLLBACK, UPGRADE};
use crate::vars::node_of;
use kup_host::hinted;
use kup_host::yaml;

const INVENTORY: &str = "inventory.yml";
const README: &str = include_str!("../../../../playbooks/README.md");
const EXAMPLE: &str = include_str!("../../../../inventory/example.yml");

/// Writes the playbooks of the upgrade and its rollback, and an inventory, to a directory for editing.
#[derive(Debug, Parser)]
#[command(name = "kup-play init", version)]
pub(super) struct Options {
    /// Directory to write to
    #[arg(value_name = "DIR", default_value = ".")]
    pub directory: PathBuf,

    /// Write only an inventory, with the nodes of this cluster (cluster:KUBECONFIG)
    #[arg(long, value_name = "INVENTORY")]
    pub from: Option<String>,

    /// Write only this file, such as kubeadm/packages.yml; in a full copy, add a procedure, such as maintenance.yml (may be repeated)
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from", "diff"])]
    pub only: Vec<PathBuf>,

    /// Show how the files in the directory differ from this version's, and write nothing
    #[arg(long, conflicts_with = "from")]
    pub diff: bool,
}

pub(super) fn run(options: Options) -> CommandResult {
    let done = match (&options.from, options.diff) {
        (Some(source), _) => write_inventory(&options.directory, source),
        (None, true) => diff(&options.directory),
        (None, false) if !options.only.is_empty() => {
            replacements::write(&options.directory, &options.only)
        }
        (None, false) => return Ok(write_copy(&options.directory)?),
    };
    print!("{}", done?);
    Ok(())
}

/// Writes an inventory with the nodes of a cluster. The built-in playbooks need no copies.
fn write_inventory(directory: &Path, source: &str) -> Result<String> {
    let path = directory.join(INVENTORY);
    if path.exists() {
        bail!("cannot write the inventory: {} already exists", path.display());
    }
    let text = schemas::attach(directory, INVENTORY, schema::File::Inventory, &hosts_of(source)?)?;
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;

    let name = quoted(&path.display().to_string());
    eprintln!(
        "hint: set the ssh user in this file if necessary, then run: kup-play precheck --to minor -i {name}"
    );
    Ok(format!("{}\n", path.display()))
}

/// Writes the upgrade and its rollback, and prints their paths and the next step.
fn write_copy(directory: &Path) -> Result<()> {
    let inventory = directory.join(INVENTORY);
    let had_inventory = inventory.exists();
    let files = copied_files();
    refuse_edited(directory, &files)?;

    let variables = schemas::attach(
        directory,
        variables_file::PATH,
        schema::File::Vars,
        &variables_file::template(),
    )?;
    let example = schemas::attach(directory, INVENTORY, schema::File::Inventory, EXAMPLE)?;
    let files = files.iter().map(|file| (&*file.path, &*file.text));
    // These belong to the user, so other contents are not a reason to stop.
    let own = [("README.md", README), (variables_file::PATH, &*variables), (INVENTORY, &*example)];
    print!("{}", write_missing(directory, files.chain(own))?);

    let place = if directory == Path::new(".") { "" } else { " in that directory" };
    let first = if had_inventory { "check the hosts in" } else { "replace the example hosts in" };
    eprintln!(
        "hint: {first} {}, then run{place}: kup-play precheck --to minor -i {INVENTORY}",
        inventory.display()
    );
    Ok(())
}

/// Returns the files of a new copy. The other procedures stay built in.
fn copied_files() -> Vec<&'static File> {
    copies::needed_by([UPGRADE.playbook().as_str(), ROLLBACK.playbook().as_str()])
}

/// Fails if one of the files exists with other contents.
fn refuse_edited(directory: &Path, files: &[&File]) -> Result<()> {
    let mut edited = Vec::new();
    for file in files {
        let path = directory.join(&*file.path);
        if path.exists() && read(&path)? != file.text {
            edited.push(&*file.path);
        }
    }
    if !edited.is_empty() {
        bail!(hinted!(
            "cannot write the playbooks: these files in {} have other contents: {}",
            directory.display(), edited.join(", ");
            hint: "choose another directory, or compare them with 'kup-play init --diff'"
        ));
    }
    Ok(())
}

/// Writes those files that do not exist, and returns their paths.
fn write_missing<'a>(
    directory: &Path,
    files: impl Iterator<Item = (&'a str, &'a str)>,
) -> Result<String> {
    let mut text = String::new();
    for (name, content) in files {
        let path = directory.join(name);
        if path.exists() {
            continue;
        }
        path.parent()
            .map_or(Ok(()), fs::create_dir_all)
            .and_then(|()| fs::write(&path, content))
            .with_context(|| format!("cannot write {}", path.display()))?;
        text += &format!("{}\n", path.display());
    }
    Ok(text)
}

/// Reads a file without its byte-order mark and with Unix line endings.
fn read(path: &Path) -> Result<String> {
    let text = source::read_text(path);
    let text = text.with_context(|| format!("cannot read {}", path.display()))?;
    Ok(encoding::plain(&text).into_owned())
}

/// Returns an inventory with the nodes of a cluster.
fn hosts_of(source: &str) -> Result<String> {
    let config = Config::load()?;
    let settings = Settings {
        inventory: vec![source.to_owned()],
        config: config.into(),
        ..crate::engine_settings()
    };
    let prepared = Prepared::load_inventory(Path::new("."), settings, Layer::default())?;
    for text in &prepared.warnings {
        eprintln!("{}", report::warning(text, common::columns()));
    }
    let inventory = prepared.manager.inventory();
    let mut groups = Mapping::new();
    for group in [CONTROL_PLANES, WORKERS] {
        let mut hosts = Mapping::new();
        for host in inventory.group_hosts(group) {
            let layers = inventory.layers(&host);
            let address = layers.iter().rev().find_map(|(_, layer)| layer.get("ansible_host"));
            let address = match address {
                Some(Variable::Data(value)) => template::to_json(value).ok(),
                Some(Variable::Source(node)) => Some(node.to_json()),
                None => None,
            };
            let variables = address.map(|address| ("ansible_host".to_owned(), address));
            let variables: serde_json::Map<_, _> = variables.into_iter().collect();
            hosts.insert(host.into(), serde_yaml::to_value(variables)?);
        }
        groups
            .insert(group.into(), Mapping::from_iter([("hosts".into(), Yaml::from(hosts))]).into());
    }
    if inventory.host_names().is_empty() {
        bail!("cannot write the inventory: '{source}' has no hosts");
    }
    // The example begins with variables for all hosts.
    let (head, _) = EXAMPLE.split_once("  children:\n").context("the example has no groups")?;
    let variables = head.split_once("all:").map_or(head, |(_, rest)| rest);
    // Without them, ssh's own configuration applies.
    let login = "# ansible_user: NAME\n    \
                 # ansible_ssh_private_key_file: ~/.ssh/KEY\n    \
                 # ansible_ssh_common_args: -o ProxyJump=BASTION";
    let variables = variables.replace("ansible_user: ops", login);
    let mut text = format!(
        "# Host names are the names of the nodes; ansible_host is where ssh finds them.\nall:{variables}  \
         children:\n"
    );
    for line in yaml::to_string(&groups)?.lines() {
        text += &format!("    {line}\n");
    }
    Ok(text)
}

/// Returns the differences between this version's files and those of the directory.
fn diff(directory: &Path) -> Result<String> {
    let own = Replacements::read(directory)?;
    if !own.files.is_empty() {
        return Ok(own.files.iter().map(replacements::diff).collect());
    }

    let mut text = String::new();
    let copied = copied_files();
    for file in &*FILES {
        let path = directory.join(&*file.path);
        if !path.exists() {
            if copied.iter().any(|needed| needed.path == file.path) {
                text += &format!("{} does not exist\n", path.display());
            }
            continue;
        }
        let edited = read(&path)?;
        text += &TextDiff::from_lines(&*file.text, &edited)
            .unified_diff()
            .header(&format!("built-in {}", file.path), &path.display().to_string())
            .to_string();
    }
    // Edits in such files have to be moved by hand.
    let tasks = fs::read_dir(directory.join("tasks")).into_iter().flatten().flatten();
    let others = tasks
        .map(|entry| entry.path())
        .filter(|path| !FILES.iter().any(|file| *path == directory.join(&*file.path)));
    for path in others.collect::<BTreeSet<_>>() {
        text += &format!("{} is not one of this version's files\n", path.display());
    }
    text += &variable_changes(&directory.join(variables_file::PATH))?;
    if text.is_empty() {
        text = "no differences\n".to_owned();
    }
    Ok(text)
}

/// Returns the settings that a copy's file of variables sets.
fn variable_changes(path: &Path) -> Result<String> {
    if !path.exists() {
        return Ok(String::new());
    }
    let mut text = String::new();
    let set = template::layer_of(&source::load(path)?);
    for (name, setting) in declarations::get().settings() {
        let Some(node) = set.get(name).and_then(node_of) else { continue };
        match node.to_json() {
            _ if setting.is_secret => text += &format!("{}: {name} is set\n", path.display()),
            value => {
                text += &format!(
                    "{}: {name}: {value} (default: {})\n",
                    path.display(),
                    setting.default
                );
            }
        }
    }
    Ok(text)
}
