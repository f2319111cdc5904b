//! Separates a rehearsal from the settings that it would share with the original cluster.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json, json};

use super::Settings;
use crate::engine::Prepared;
use crate::inventory::DirectoryEntry;
use crate::upgrade::declarations;
use crate::upgrade::inventory::own_files::{BACKUPS, hidden};
use crate::vars::node_of;
use kup_host::paths;

/// Settings with the user's own tasks and commands, which `rehearse_hooks` brings back.
const HOOKS: [&str; 3] = ["hooks_dir", "node_tasks", "app_checks"];
/// Settings that would let the rehearsal wait for the original.
const GATES: [&str; 2] = ["maintenance_window", "prometheus_url"];
/// Settings that name a file or a directory.
const PATHS: [&str; 4] = ["hooks_dir", "node_tasks", "backup_root", "backup_dir"];
const WORD: &str = "rehearsal";

/// Replaces those settings for the whole run. Returns a line that lists them.
pub(crate) fn isolate(prepared: &Prepared) -> Option<String> {
    let settings = Settings::new(prepared)?;
    let host = settings.hosts.first()?;
    let home = settings.own_home(host);
    let is_shared = |name: &str| {
        settings.hosts.iter().any(|host| !settings.is_own(name, host, home.as_deref()))
    };
    let directory = settings.path("rehearse_dir", host).map(|path| paths::expand_home(&path))?;

    let mut imposed = Map::new();
    let mut left_out = Vec::new();
    let hooks = HOOKS.into_iter().filter(|_| !settings.is_true("rehearse_hooks", host));
    for name in hooks.chain(GATES).filter(|name| is_shared(name)) {
        let (value, is_in_use) = match name {
            "hooks_dir" => (json!(directory.join("hooks")), !settings.hooks().is_empty()),
            _ => (declarations::get().setting(name)?.default.clone(), settings.is_set(name)),
        };
        imposed.insert(name.to_owned(), value);
        left_out.extend(is_in_use.then_some(if name == "hooks_dir" { "hooks" } else { name }));
    }
    left_out.extend(settings.is_set("notifications").then_some("notifications"));

    let mut backups = directory.join(BACKUPS);
    if settings.entry_in_inventory(&backups).is_some() {
        backups.set_file_name(hidden(BACKUPS));
    }
    if is_shared("backup_root") {
        imposed.insert("backup_root".to_owned(), json!(backups));
    }
    if settings.is_set("backup_dir") && is_shared("backup_dir") {
        let name = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ").to_string();
        imposed.insert("backup_dir".to_owned(), json!(backups.join(name)));
    }
    imposed.insert("cluster_name".to_owned(), name_of(settings.path("kup_play_cluster", host)));

    prepared.manager.impose(&imposed);
    (!left_out.is_empty()).then(|| {
        format!(
            "This rehearsal runs without what it could share with the original cluster: {}. \
             See rehearse_hooks and rehearse_notifications.",
            left_out.join(", ")
        )
    })
}

/// Returns a name of the cluster that says what it is.
fn name_of(usual: Option<String>) -> Json {
    json!(match usual {
        Some(name) if name.to_lowercase().contains(WORD) => name,
        Some(name) => format!("{WORD}-of-{name}"),
        None => WORD.to_owned(),
    })
}

impl Settings<'_> {
    /// Returns the directory of the inventory, if nothing in it suggests another cluster.
    fn own_home(&self, host: &str) -> Option<PathBuf> {
        let inventory = self.prepared.manager.inventory();
        let file = fs::canonicalize(inventory.source_file(host)?).ok()?;
        let home = file.parent()?;
        let backup = self
            .path("rehearse_backup", host)
            .and_then(|path| paths::expand_home(&path).canonicalize().ok());

        let is_inventory = |path: &PathBuf| {
            matches!(
                DirectoryEntry::from_path(path),
                DirectoryEntry::Inventory | DirectoryEntry::DottedInventory
            )
        };
        let mut others = fs::read_dir(home)
            .ok()?
            .flatten()
            .map(|entry| entry.path())
            .filter(|path| *path != file);
        let is_shared = others.any(|path| {
            is_inventory(&path) || path.ends_with(BACKUPS) || path.ends_with(hidden(BACKUPS))
        }) || backup.is_none_or(|backup| backup.starts_with(home));
        (!is_shared).then(|| home.to_owned())
    }

    /// Returns whether a setting was typed for this run, or belongs to a directory that only the rehearsal uses.
    fn is_own(&self, name: &str, host: &str, home: Option<&Path>) -> bool {
        let set = self
            .layers(host)
            .into_iter()
            .find_map(|(level, layer)| Some((level, node_of(layer.get(name)?)?)));
        if set.as_ref().is_some_and(|(level, value)| level.is_none() && !value.span.path().exists())
        {
            return true;
        }

        let place = match set {
            // Backups have a directory of their own in any case.
            None if name == "backup_root" => None,
            _ if PATHS.contains(&name) => {
                self.path(name, host).map(|path| self.next_to_inventory(&path, host))
            }
            set => set.map(|(_, value)| value.span.path().to_owned()),
        };
        let place = place.and_then(|place| place.canonicalize().ok());
        home.zip(place).is_some_and(|(home, place)| place.starts_with(home))
    }

    /// Returns whether the user has given a setting another value than its default, for any host.
    fn is_set(&self, name: &'static str) -> bool {
        let default = declarations::get().setting(name).map(|setting| &setting.default);
        self.user_settings(&[name].into())
            .iter()
            .any(|setting| Some(&setting.value.to_json()) != default)
    }

    fn is_true(&self, name: &str, host: &str) -> bool {
        let value = self.templar.evaluate(&format!("{name} | bool"), None, &self.scope(host));
        value.is_ok_and(|value| value.is_true())
    }
}
