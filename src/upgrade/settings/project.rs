//! The settings within a project that was written for Ansible, or for another installer.

use std::path::{Path, PathBuf};

use serde_json::{Map, json};

use super::{Settings, UserSetting};
use crate::engine::UsedSettings;
use crate::inventory::Reading;
use crate::source::{Error, Yaml};
use crate::upgrade::declarations;
use crate::upgrade::inventory::own_files::{BACKUPS, EXPORTS, hidden};
use crate::upgrade::precheck::few;
use crate::vars::node_of;
use kup_host::paths;

/// Group that Kubespray adds during its runs, and in whose variables its users keep the cluster's settings.
const KUBESPRAY_GROUP: &str = "k8s_cluster";
const PATCHES: &str = "kubeadm_patches";
/// Variable from which the defaults take the hidden names of directories.
const HIDDEN: &str = "kup_play_hidden";

/// Returns whether a value has the meaning of Kubespray's variable of the same name: the patches themselves.
pub(super) fn is_foreign(setting: &UserSetting) -> bool {
    setting.name == PATCHES && matches!(setting.value.value, Yaml::Seq(_) | Yaml::Map(_))
}

impl Settings<'_> {
    /// Replaces Kubespray's patches by the directory that it writes them to.
    pub(super) fn replace_foreign(&self, used: &UsedSettings) {
        let given =
            self.given_settings(&used.iter().copied().filter(|name| *name == PATCHES).collect());
        let Some(foreign) = given.iter().find(|setting| is_foreign(setting)) else { return };

        // Its sample derives the directory from a variable of its roles.
        let own = self.path("kubeadm_patches_dir", &foreign.host).map(|path| json!(path));
        let default = declarations::get().setting(PATCHES).map(|setting| setting.default.clone());
        let directory = own.or(default).map(|directory| (PATCHES.to_owned(), directory));
        self.prepared.manager.impose(&Map::from_iter(directory));
    }

    /// Returns a warning about settings for Kubespray's group, if the inventory does not have it.
    pub(super) fn unapplied(&self, used: &UsedSettings) -> Option<String> {
        let layers = self.prepared.manager.inventory().variables_of_absent(KUBESPRAY_GROUP);
        let variables = layers.iter().flat_map(|layer| layer.iter());
        let settings = variables.filter_map(|(name, value)| {
            let (name, value) = (*used.get(name.as_str())?, node_of(value)?);
            let is_default = declarations::get().setting(name)?.default == value.to_json();
            let setting = UserSetting { name, host: String::new(), value };
            (!is_default && !is_foreign(&setting)).then_some(name)
        });
        let names: Vec<_> = settings.collect();

        let text = format!(
            "the settings of group_vars/{KUBESPRAY_GROUP} apply to no host, because the inventory has no such group: {}",
            few(&names)
        );
        let help = format!(
            "give them to the group all, or add {KUBESPRAY_GROUP} with the children kube_control_plane and kube_node"
        );
        (!names.is_empty()).then(|| Error::new(text).with_help(help).to_string())
    }

    /// Gives the defaults of `backup_root` and `bluegreen_dir` names that Ansible skips, if it would read the usual ones.
    pub(super) fn hide_directories(&self) {
        let Some(host) = self.hosts.first() else { return };
        let read = [BACKUPS, EXPORTS]
            .into_iter()
            .filter(|name| self.entry_in_inventory(&self.next_to_inventory(name, host)).is_some());

        let names: Map<_, _> = read.map(|name| (name.to_owned(), json!(hidden(name)))).collect();
        if !names.is_empty() {
            self.prepared.manager.impose(&Map::from_iter([(HIDDEN.to_owned(), names.into())]));
        }
    }

    /// Returns the entry through which Ansible would read a path as a part of the run's inventory, or of that in `ansible.cfg`.
    pub(super) fn entry_in_inventory(&self, path: &Path) -> Option<String> {
        let path = std::path::absolute(path).ok()?;
        let config = &self.prepared.settings.config;
        let reading = Reading::from_config(config).ok()?;

        let given = self.prepared.settings.inventory.iter().filter_map(|source| absolute(source));
        given.chain(config.paths("DEFAULT_HOST_LIST")).find_map(|directory| {
            let below = path.strip_prefix(directory).ok()?;
            let is_read = !below.iter().any(|name| reading.ignores(Path::new(name)));
            below.iter().next().filter(|_| is_read).map(|name| name.to_string_lossy().into_owned())
        })
    }

    /// Returns a warning if the user has chosen a place for the run's backup that Ansible would read as a part of the inventory.
    pub(super) fn backup_in_inventory(&self, used: &UsedSettings) -> Option<String> {
        let host = self.hosts.first().filter(|_| used.contains("backup_keep"))?;
        let backups = self.path("backup_dir", host).or_else(|| self.path("backup_root", host))?;
        let backups = absolute(&backups)?;

        let name = self.entry_in_inventory(&backups)?;
        let text = format!(
            "Ansible will read the backups in {} as inventories; kup-play skips them",
            backups.display()
        );
        let help = format!(
            "add to [defaults] in ansible.cfg: inventory_ignore_patterns = ^{}$",
            regex::escape(&name)
        );
        Some(Error::new(text).with_help(help).to_string())
    }
}

fn absolute(path: &str) -> Option<PathBuf> {
    std::path::absolute(paths::expand_home(path)).ok()
}
