//! The inventory of commands that work on a cluster: where it comes from, and the error if there is none.

use std::path::{Path, PathBuf};

use serde_json::json;

use crate::cli::error::{CommandError, CommandResult};
use crate::cli::options::common::{self, Common};
use crate::engine::{LoadError, Prepared, check_hosts};
use crate::exit_code;
use crate::report;
use crate::settings::Config;
use crate::source::suggest;
use crate::upgrade::options::{FROM_KUBECONFIG, quoted};

/// Variable with the kubeconfigs that kubectl uses.
const KUBECONFIG: &str = "KUBECONFIG";
const WAYS: &str = "name one with -i, such as '-i cluster:admin.conf' for the nodes of a cluster, or write one with \
                    'kup-play init --from cluster:admin.conf'";

/// Uses the cluster of `$KUBECONFIG`, as kubectl does, if no inventory is set.
pub(crate) fn use_kubeconfig(common: &mut Common) {
    // Invalid settings are reported when the playbook is loaded.
    let Ok(config) = Config::load() else { return };
    let paths = std::env::var(KUBECONFIG).unwrap_or_default();
    if paths.is_empty() || !common::sources(&common.inventory, &config).is_empty() {
        return;
    }
    eprintln!("Using the nodes of the cluster in ${KUBECONFIG} ({paths}) as the inventory");
    // The path is recorded, so that a run is resumed on the same cluster. Several files are merged by the client.
    let path = if paths.contains(':') { "" } else { &paths };
    common.inventory.push(format!("cluster:{path}"));
    common.extra_vars.push(json!({FROM_KUBECONFIG: true}).to_string());
}

/// Checks that the playbook has hosts, if it needs some.
pub(crate) fn check(prepared: &Prepared, common: &Common) -> CommandResult {
    let Err(error) = check_hosts(prepared) else { return Ok(()) };
    let sources = &prepared.settings.inventory;
    let is_missing = |source: &&String| !source.contains([',', ':']) && !Path::new(source).exists();
    let missing: Vec<_> = sources.iter().filter(is_missing).collect();

    let (cause, hint) = if !prepared.manager.inventory().host_names().is_empty() {
        return Err(LoadError::from(error).with_code(exit_code::ERROR).into());
    } else if let Some(path) = missing.first() {
        let hint = similar_file(Path::new(path)).map(|name| format!("did you mean '{name}'?"));
        let hint = hint.unwrap_or_else(|| WAYS.to_owned());
        (format!("cannot read the inventory {path}: it does not exist"), hint)
    } else if let Some(file) = skipped_ini_file(prepared) {
        let cause =
            "cannot read the inventory: as in Ansible, .ini files in a directory are skipped";
        let hint = format!("name the file itself: -i {}", quoted(&file.display().to_string()));
        return Err(CommandError::new(cause).with_hint(hint));
    } else if sources.is_empty() && common.accepts_kubeconfig {
        let cause = "no kubeconfig and no inventory: $KUBECONFIG is not set, and ~/.kube/config does not exist";
        let hint = "name a kubeconfig with --kubeconfig, or an inventory with -i";
        return Err(CommandError::new(cause).with_hint(hint));
    } else if sources.is_empty() {
        ("no inventory".to_owned(), WAYS.to_owned())
    } else {
        // They say why the sources have no hosts.
        for text in &prepared.warnings {
            eprintln!("{}", report::warning(text, common.columns()));
        }
        return Err(LoadError::from(error).with_code(exit_code::ERROR).into());
    };
    Err(CommandError::new(format!("{cause}: {hint}")).with_reason(cause, Some(hint)))
}

/// Returns a file in a directory of the inventory that was not read because its name ends with `.ini`.
fn skipped_ini_file(prepared: &Prepared) -> Option<PathBuf> {
    let settings = &prepared.settings;
    if !settings.config.list("INVENTORY_IGNORE_EXTS").iter().any(|end| end == ".ini") {
        return None;
    }

    let directories = settings.inventory.iter().filter_map(|path| std::fs::read_dir(path).ok());
    let files = directories.flatten().flatten().map(|entry| entry.path());
    files.filter(|file| file.extension().is_some_and(|extension| extension == "ini")).min()
}

/// Returns the file that the user may have meant with another name.
fn similar_file(path: &Path) -> Option<String> {
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let entries = std::fs::read_dir(directory.unwrap_or(Path::new("."))).ok()?;
    let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let names: Vec<_> = names.collect();
    let nearest = suggest(path.file_name()?.to_str()?, names.iter().map(String::as_str))?;
    Some(path.with_file_name(nearest).display().to_string())
}
