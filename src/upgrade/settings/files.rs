//! Files that settings name: they exist and are valid.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use kube::config::KubeconfigError;
use serde_json::json;

use super::Settings;
use crate::engine::UsedSettings;
use crate::kubernetes::read_kubeconfig;
use crate::source::{self, Error, suggest};
use crate::template::Variable;
use crate::upgrade::inventory::own_files::MOMENTS;
use crate::upgrade::repair::reconfigure;
use crate::vars::error_at;
use kup_host::paths;

impl Settings<'_> {
    /// Checks the files of all hosts, each file once. Returns those with tasks.
    pub(super) fn check_files(
        &self,
        used: &UsedSettings,
        warnings: &mut Vec<String>,
    ) -> Result<Vec<PathBuf>, Error> {
        let mut files = BTreeSet::new();
        for host in &self.hosts {
            for name in ["node_tasks", "bluegreen_switch"] {
                if !used.contains(name) {
                    continue;
                }
                let Some(path) = self.path(name, host) else { continue };
                let path = match name {
                    "node_tasks" => self.next_to_inventory(&path, host),
                    _ => self.next_to_playbook(&path, host),
                };
                if files.insert(path.clone()) {
                    self.check_tasks(&path).map_err(|error| self.of_setting(name, host, error))?;
                }
            }
        }
        if used.contains("hooks_dir") {
            for directory in self.hook_directories() {
                self.check_hooks(&directory, warnings)?;
            }
            files.extend(self.hooks().into_iter().map(|(_, path)| path));
        }

        let host = self.hosts.first().filter(|_| used.contains("reconfigure_file"));
        if let Some((host, path)) =
            host.and_then(|host| Some((host, self.path("reconfigure_file", host)?)))
        {
            reconfigure::file::read(Path::new(&path))
                .map_err(|error| self.of_setting("reconfigure_file", host, error))?;
        }

        self.check_commands(used)?;
        check_kubeconfig()?;
        Ok(files.into_iter().collect())
    }

    fn hook_directories(&self) -> BTreeSet<PathBuf> {
        let directories = self.hosts.iter().filter_map(|host| self.path("hooks_dir", host));
        directories.map(PathBuf::from).collect()
    }

    /// Returns the hooks of all hosts, each with its moment.
    pub(super) fn hooks(&self) -> Vec<(&'static str, PathBuf)> {
        let mut hooks = Vec::new();
        for directory in self.hook_directories() {
            for moment in MOMENTS {
                let files =
                    ["yml", "yaml"].map(|ending| directory.join(format!("{moment}.{ending}")));
                hooks.extend(
                    files.into_iter().filter(|file| file.is_file()).map(|file| (moment, file)),
                );
            }
        }
        hooks
    }

    /// Adds the place of the setting to the error about a file that cannot be read.
    fn of_setting(&self, name: &str, host: &str, error: Error) -> Error {
        let set = self.layers(host).into_iter().find_map(|(_, layer)| layer.get(name).cloned());
        match set {
            Some(Variable::Source(node)) if error.span.is_none() => {
                let message = format!("cannot use '{name}': {}", error.message);
                Error { help: error.help, ..error_at(&node.span, message) }
            }
            _ => error,
        }
    }

    pub(super) fn next_to_inventory(&self, path: &str, host: &str) -> PathBuf {
        let inventory = self.prepared.manager.inventory();
        let directory = inventory.source_dir(host).map(PathBuf::from);
        directory.unwrap_or_else(|| self.own_directory(host)).join(path)
    }

    /// Returns the directory with the user's files, apart from that of the inventory.
    fn own_directory(&self, host: &str) -> PathBuf {
        self.path("kup_play_dir", host).unwrap_or_default().into()
    }

    /// Returns the path of a file that a task of the playbook includes.
    fn next_to_playbook(&self, path: &str, host: &str) -> PathBuf {
        let directory = self.own_directory(host);
        let tasks = directory.join("tasks").join(path);
        if tasks.is_file() { tasks } else { directory.join(path) }
    }

    /// Loads a file of tasks as a playbook would.
    fn check_tasks(&self, path: &Path) -> Result<(), Error> {
        if !path.is_file() {
            return Err(Error::new(format!("{} does not exist", path.display())));
        }
        let play = json!([{
            "hosts": "all",
            "tasks": [{"import_tasks": path, "vars": {"moment": "", "active": ""}}],
        }]);
        let place = self.play.directory().join("settings");
        self.prepared.check_ad_hoc(&source::load_str(&play.to_string(), &place)?)
    }

    /// Checks the hooks in a directory. Warns about files that never run.
    fn check_hooks(&self, directory: &Path, warnings: &mut Vec<String>) -> Result<(), Error> {
        let entries = fs::read_dir(directory).inspect_err(|error| {
            if error.kind() == std::io::ErrorKind::PermissionDenied {
                warnings.push(format!("cannot read the hooks in {}: {error}", directory.display()));
            }
        });
        let entries = entries.into_iter().flatten().flatten();
        let mut files: Vec<_> = entries.map(|entry| entry.path()).collect();
        files.sort();
        files.retain(|path| {
            let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
            path.is_file() && matches!(&*extension, "yml" | "yaml")
        });
        let moment = |path: &Path| {
            let extension = path.extension().unwrap_or_default();
            let name = path.file_stem().unwrap_or_default().to_string_lossy();
            let is_exact = extension == "yml" || extension == "yaml";
            MOMENTS.into_iter().find(|moment| is_exact && *moment == name)
        };
        let mut texts = String::new();
        for name in MOMENTS {
            let found: Vec<_> = files.iter().filter(|path| moment(path) == Some(name)).collect();
            if let [first, second, ..] = found.as_slice() {
                return Err(Error::new(format!(
                    "cannot choose the hook {name}: {} and {} exist",
                    first.display(),
                    second.display()
                ))
                .with_help("delete one of them"));
            }
            for path in found {
                self.check_tasks(path)?;
                texts += &source::read(path)?;
            }
        }
        for path in files.iter().filter(|path| moment(path).is_none()) {
            let file = path.file_name().unwrap_or_default().to_string_lossy();
            // Hooks may include other files of their directory.
            if texts.contains(&*file) {
                continue;
            }
            let name = path.file_stem().unwrap_or_default().to_string_lossy();
            let name = name.to_lowercase().replace(['-', ' '], "_");
            let meant = MOMENTS.into_iter().find(|moment| *moment == name);
            let help = match meant.or_else(|| suggest(&name, MOMENTS)) {
                Some(name) => format!("did you mean {name}.yml?"),
                None => format!("hooks are named {}", MOMENTS.join(", ")),
            };
            let text = format!("the hook {} never runs: its name is not a moment", path.display());
            warnings.push(Error::new(text).with_help(help).to_string());
        }
        Ok(())
    }

    /// Checks that the programs of application checks exist on this machine, unless another host runs
    /// them.
    fn check_commands(&self, used: &UsedSettings) -> Result<(), Error> {
        for name in
            ["app_checks", "bluegreen_checks"].into_iter().filter(|name| used.contains(name))
        {
            let user_settings = self.user_settings(&UsedSettings::from([name]));
            for user_setting in &user_settings {
                let Some(checks) = self.rendered(&user_setting.value, &user_setting.host) else {
                    continue;
                };
                for check in checks.as_seq().unwrap_or_default() {
                    let command = check.get("command").and_then(|node| node.as_str());
                    let program = command.and_then(|text| text.split_whitespace().next());
                    let is_here = check.get("from").is_none();
                    if let Some(path) = program.filter(|path| is_here && path.starts_with('/'))
                        && !Path::new(path).exists()
                    {
                        let text = format!("cannot use '{name}': {path} does not exist");
                        return Err(error_at(&user_setting.value.span, text)
                            .with_help("'from' names the host that runs the check"));
                    }
                }
            }
        }
        Ok(())
    }
}

/// Checks the kubeconfig that the environment names.
fn check_kubeconfig() -> Result<(), Error> {
    const VARIABLE: &str = "K8S_AUTH_KUBECONFIG";
    let path = match std::env::var(VARIABLE) {
        Ok(path) if !path.starts_with("group:") => paths::expand_home(&path),
        _ => return Ok(()),
    };
    let reason = match read_kubeconfig(&path) {
        Ok(_) => return Ok(()),
        Err(KubeconfigError::ReadConfig(error, _)) => error.to_string(),
        // The error may quote a part of the file, which contains keys.
        Err(_) => "invalid kubeconfig".to_owned(),
    };
    Err(Error::new(format!("cannot read {}: {reason}", path.display()))
        .with_help(format!("correct {VARIABLE}, or unset it")))
}
