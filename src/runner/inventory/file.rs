//! Files as inventory sources, and the selection of the plugin that reads them.

use std::cell::OnceCell;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use super::load::Reader;
use super::settings::Plugin;
use super::{constructed, generator, ini, script, toml, yaml};
use crate::source::{self, Error, Node, SourceFile, Yaml};

/// A file that is read and parsed once for all plugins.
struct File<'a> {
    path: &'a Path,
    /// In lowercase: hosts.YML is also YAML.
    extension: String,
    text: OnceCell<Result<String, Error>>,
    document: OnceCell<Result<Node, Error>>,
}

impl File<'_> {
    fn text(&self) -> Result<&str, Error> {
        let text = self.text.get_or_init(|| source::read(self.path));
        text.as_deref().map_err(Clone::clone)
    }

    fn document(&self) -> Result<&Node, Error> {
        let document = self.document.get_or_init(|| source::load_str(self.text()?, self.path));
        document.as_ref().map_err(Clone::clone)
    }

    fn may_be_yaml(&self) -> bool {
        matches!(self.extension.as_str(), "" | "yml" | "yaml" | "json")
    }

    /// Returns whether a file without an extension is YAML or JSON rather than INI, which a YAML
    /// parser reads as a string, a list or nothing.
    fn holds_groups(&self) -> bool {
        let groups = self.document().ok().and_then(Node::as_map).unwrap_or_default();
        let is_group = |node: &Node| matches!(node.value, Yaml::Map(_) | Yaml::Null);
        !groups.is_empty() && groups.iter().all(|(_, group)| is_group(group))
    }

    /// Returns the name of the plugin that the file configures.
    fn plugin(&self) -> Option<&Node> {
        self.document().ok()?.get("plugin").filter(|name| name.as_str().is_some())
    }

    /// Returns whether the file is what kubectl writes.
    fn is_kubeconfig(&self) -> bool {
        self.text().is_ok_and(|text| text.lines().any(|line| line.trim_end() == "kind: Config"))
    }

    /// Returns whether the file is YAML rather than INI, even if it is invalid.
    fn is_yaml(&self) -> bool {
        match self.extension.as_str() {
            "" => self.holds_groups(),
            "json" => true,
            _ => self.may_be_yaml() && self.document().is_ok_and(|all| all.as_map().is_some()),
        }
    }
}

/// Tries the plugins in order until one can read the file. Returns the result of each attempt.
pub(super) fn read(reader: &mut Reader<'_>, path: &Path) -> Vec<(&'static str, Result<(), Error>)> {
    let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    let (text, document) = Default::default();
    let file = File { path, extension, text, document };
    let reading = reader.reading;
    for name in &reading.unknown_plugins {
        reader.warnings.push(format!("Failed to load inventory plugin, skipping {name}"));
    }
    let plugins = &reading.plugins;
    if plugins.is_empty() {
        let text = "No inventory plugins available to generate inventory, make sure you have at \
                    least one enabled.";
        return vec![("", Err(Error::new(text)))];
    }
    // If an executable fails, no other plugin tries to read it.
    if plugins.contains(&Plugin::Script) && is_script(path) {
        return vec![(Plugin::Script.name(), script::read(reader, path))];
    }
    if file.is_kubeconfig() {
        let error = Error::new(format!("{} is a kubeconfig, not an inventory", path.display()))
            .with_help("write cluster: before its path, as in -i cluster:admin.conf");
        return vec![("cluster", Err(error))];
    }
    let mut attempts = Vec::new();
    for plugin in plugins {
        if let Some(attempt) = attempt(reader, *plugin, &file) {
            let read = attempt.is_ok();
            attempts.push((plugin.name(), attempt));
            if read {
                break;
            }
        }
    }
    attempts
}

/// Reads the file with one plugin. Returns `None` if the plugin does not handle files of this kind.
fn attempt(reader: &mut Reader<'_>, plugin: Plugin, file: &File<'_>) -> Option<Result<(), Error>> {
    match plugin {
        Plugin::HostList | Plugin::Script => None,
        Plugin::Auto => {
            let wanted =
                file.plugin().filter(|_| matches!(file.extension.as_str(), "yml" | "yaml"))?;
            Some(read_configured(reader, wanted, file))
        }
        Plugin::Constructed | Plugin::Generator => {
            let fits = file.may_be_yaml() || file.extension == "config";
            let wanted = file.plugin().filter(|_| fits)?;
            let named = Plugin::from_name(wanted.as_str()?) == Some(plugin);
            named.then(|| read_configured(reader, wanted, file))
        }
        Plugin::Yaml if file.extension.is_empty() && !file.holds_groups() => None,
        Plugin::Yaml if file.may_be_yaml() => {
            Some(file.document().and_then(|document| yaml::read(reader, document)))
        }
        Plugin::Yaml => None,
        Plugin::Toml if file.extension == "toml" => {
            Some(file.text().and_then(|text| toml::read(reader, text, file.path)))
        }
        Plugin::Toml => None,
        // A file with a YAML extension can still contain INI, but invalid YAML is not read as INI.
        Plugin::Ini if file.extension == "toml" || file.is_yaml() => None,
        Plugin::Ini => {
            let text = file.text().map(|text| SourceFile::new(file.path, text));
            Some(text.and_then(|text| ini::read(reader, &text)))
        }
    }
}

/// Reads a file that configures a plugin.
fn read_configured(reader: &mut Reader<'_>, wanted: &Node, file: &File<'_>) -> Result<(), Error> {
    let document = file.document()?;
    let name = wanted.as_str().unwrap_or_default();
    match Plugin::from_name(name) {
        Some(Plugin::Constructed) => constructed::read(reader, document),
        Some(Plugin::Generator) => generator::read(reader, document),
        _ => {
            let error = wanted.span.error(format!(
                "inventory config '{}' specifies unknown plugin '{name}'",
                file.path.display()
            ));
            Err(error.with_help(
                "use constructed or generator, or replace another plugin with an executable \
                 that supports --list",
            ))
        }
    }
}

/// Returns whether the file is an executable program. Also checks how it starts, because some file
/// systems make every file executable.
pub(super) fn is_script(path: &Path) -> bool {
    let executable = path
        .metadata()
        .is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0);
    executable && {
        let mut start = [0; 4];
        let read = std::fs::File::open(path)
            .and_then(|mut file| std::io::Read::read(&mut file, &mut start))
            .unwrap_or(0);
        let start = start.get(..read).unwrap_or_default();
        start.starts_with(b"#!") || start == b"\x7fELF"
    }
}
