//! The settings of a run. Environment variables take precedence over `ansible.cfg`, and
//! `ansible.cfg` over the defaults.

mod entries;
mod entry;
mod ini;
mod procedures;
pub mod unused;

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use entries::ENTRIES;
pub use entry::{Entry, Kind};
use serde_json::{Value as Json, json};

use crate::source::{self, Error};
use ini::{IniValue, Sections};
use kup_host::boolean;

/// Start of the default paths that the setting `ANSIBLE_HOME` moves.
const HOME: &str = "~/.ansible/";

/// The settings of a run and their origins.
#[derive(Clone, Debug, Default)]
pub struct Config {
    /// Path of the `ansible.cfg` in use.
    file: Option<PathBuf>,
    sections: Sections,
    pub warnings: Vec<String>,
}

/// Origin of a setting's value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    Default,
    Environment(&'static str),
    File(PathBuf),
}

impl std::fmt::Display for Origin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Default => f.write_str("default"),
            Self::Environment(name) => write!(f, "env: {name}"),
            Self::File(path) => write!(f, "{}", path.display()),
        }
    }
}

impl Config {
    /// Reads the first `ansible.cfg` found: `$ANSIBLE_CONFIG`, in the working directory, in the
    /// home directory, in `/etc/ansible`. Also sets the policy for duplicate keys in YAML files,
    /// which applies to all files read afterwards.
    pub fn load() -> Result<Self, Error> {
        let mut config = Self::default();
        let here = std::env::current_dir().unwrap_or_default();
        match config.find(&here) {
            None => config.check_all()?,
            Some(path) => config = Self { warnings: config.warnings, ..Self::from_file(&path)? },
        }
        config.warnings.extend(config.ignored());
        if let Some(directory) = config.path("DEFAULT_LOCAL_TMP") {
            // Only a command that needs the directory fails without it.
            let _ = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
        }
        if let Some(word) = config.text("DUPLICATE_YAML_DICT_KEY") {
            source::set_duplicates(word.parse().map_err(Error::new)?);
        }
        Ok(config)
    }

    /// Reads the given file, then validates its settings and those of the environment.
    pub fn from_file(path: &Path) -> Result<Self, Error> {
        let sections = ini::parse(&source::read(path)?, path)?;
        let config = Self { file: Some(path.to_owned()), sections, warnings: Vec::new() };
        config.check_all()?;
        Ok(config)
    }

    /// Returns warnings about the settings that would change what a run does in Ansible, and have no effect here.
    fn ignored(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for ignored in unused::IGNORED {
            for name in ignored.names() {
                let (shown, text) = match name.split_once('.') {
                    Some((section, key)) => {
                        let written = self.sections.get(section).and_then(|keys| keys.get(key));
                        let Some(written) = written else { continue };
                        (format!("{key} in {}", written.span), written.unquoted().to_owned())
                    }
                    None if name.starts_with("ansible_") => continue,
                    None => (name.to_owned(), std::env::var(name).unwrap_or_default()),
                };
                let items = words(&text);
                let is_default =
                    |entry: &Entry| entry.has_name(name) && words(entry.default) == items;
                if !ignored.is_usual(&items) && !ENTRIES.iter().any(is_default) {
                    warnings.push(format!("{shown} has no effect: {}", ignored.instead));
                }
            }
        }
        warnings
    }

    fn check_all(&self) -> Result<(), Error> {
        ENTRIES.iter().try_for_each(|entry| self.check(entry))
    }

    fn find(&mut self, here: &Path) -> Option<PathBuf> {
        let home = std::env::var_os("HOME").map(PathBuf::from);
        if let Some(named) = std::env::var_os("ANSIBLE_CONFIG").filter(|name| !name.is_empty()) {
            let named = here.join(expand(&named.to_string_lossy(), here));
            let path = if named.is_dir() { named.join("ansible.cfg") } else { named };
            if path.is_file() {
                return Some(path);
            }
        }
        let local = here.join("ansible.cfg");
        if local.is_file() {
            if !is_world_writable(here) {
                return Some(local);
            }
            self.warnings.push(format!(
                "Ansible is being run in a world writable directory ({}), ignoring it as an \
                 ansible.cfg source.",
                here.display()
            ));
        }
        let others =
            [home.map(|home| home.join(".ansible.cfg")), Some("/etc/ansible/ansible.cfg".into())];
        others.into_iter().flatten().find(|path| path.is_file())
    }

    pub fn file(&self) -> Option<&Path> {
        self.file.as_deref()
    }

    /// Prints the path of the configuration file in use.
    pub fn tell_file(&self) {
        match &self.file {
            Some(path) => println!("Using {} as config file", path.display()),
            None => println!("No config file found; using defaults"),
        }
    }

    pub fn entries() -> &'static [Entry] {
        ENTRIES
    }

    /// Validates a setting before anything uses it.
    fn check(&self, entry: &Entry) -> Result<(), Error> {
        let (text, origin) = self.text_of(entry);
        let right = match entry.kind {
            Kind::Bool => text.is_empty() || boolean::parse(&text).is_some(),
            Kind::Int => text.is_empty() || text.trim().parse::<i64>().is_ok(),
            _ => true,
        };
        if right {
            return Ok(());
        }
        let wanted = if entry.kind == Kind::Int { "a whole number" } else { "a boolean" };
        let error = Error::new(format!(
            "Invalid type for configuration option setting: {} (from {origin}): '{text}' is not {wanted}",
            entry.name
        ));
        let written = matches!(origin, Origin::File(_)).then(|| self.ini_value(entry)).flatten();
        Err(Error { span: written.map(|written| written.span.clone()), ..error })
    }

    /// Returns the value that the configuration file sets.
    fn ini_value(&self, entry: &Entry) -> Option<&IniValue> {
        let mut places = entry.ini.iter().rev();
        places.find_map(|(section, key)| self.sections.get(*section)?.get(*key))
    }

    /// Returns the unparsed value and its origin.
    pub fn text_of(&self, entry: &Entry) -> (String, Origin) {
        for name in entry.environment.iter().rev() {
            // An empty environment variable only sets strings. For other types it counts as unset.
            if let Ok(value) = std::env::var(name)
                && (!value.is_empty() || entry.kind == Kind::Text)
            {
                return (value, Origin::Environment(name));
            }
        }
        if let Some(written) = self.ini_value(entry) {
            let value = written.unquoted().to_owned();
            return (value, Origin::File(self.file.clone().unwrap_or_default()));
        }
        (entry.default.to_owned(), Origin::Default)
    }

    /// Returns the typed value, or `None` if the setting does not exist.
    pub fn value(&self, name: &str) -> Option<Json> {
        let entry = Self::entry(name)?;
        let (text, _) = self.text_of(entry);
        Some(match entry.kind {
            Kind::Bool => json!(boolean::parse(&text).unwrap_or(false)),
            Kind::Int => text.trim().parse::<i64>().map_or(Json::Null, Json::from),
            Kind::Paths | Kind::PathList => {
                let paths = self.paths(entry.name);
                json!(paths.iter().map(|path| path.display().to_string()).collect::<Vec<_>>())
            }
            Kind::List => json!(self.list(entry.name)),
            Kind::Text | Kind::Path | Kind::Secret if text.is_empty() => Json::Null,
            Kind::Secret => json!("********"),
            Kind::Text | Kind::Path => json!(text),
        })
    }

    fn entry(name: &str) -> Option<&'static Entry> {
        ENTRIES.iter().find(|entry| entry.name == name)
    }

    /// Returns the value as a string, or `None` if it is empty.
    pub fn text(&self, name: &str) -> Option<String> {
        let (text, _) = self.text_of(Self::entry(name)?);
        Some(text).filter(|text| !text.is_empty())
    }

    pub fn flag(&self, name: &str) -> bool {
        self.text(name).and_then(|text| boolean::parse(&text)).unwrap_or(false)
    }

    /// Returns the origin of the value, or `None` if the setting does not exist.
    pub fn origin(&self, name: &str) -> Option<Origin> {
        Some(self.text_of(Self::entry(name)?).1)
    }

    /// Returns whether the setting has been set explicitly.
    pub fn is_set(&self, name: &str) -> bool {
        self.origin(name).is_some_and(|origin| origin != Origin::Default)
    }

    pub fn number(&self, name: &str) -> Option<i64> {
        self.text(name)?.trim().parse().ok()
    }

    /// Returns the value as a path. Relative paths start at the directory of the configuration
    /// file.
    pub fn path(&self, name: &str) -> Option<PathBuf> {
        self.paths(name).into_iter().next()
    }

    /// Returns the value as a list of paths.
    pub fn paths(&self, name: &str) -> Vec<PathBuf> {
        let Some(entry) = Self::entry(name) else {
            return Vec::new();
        };
        let (text, origin) = self.text_of(entry);
        let home = (origin == Origin::Default && text.starts_with(HOME))
            .then(|| self.path("ANSIBLE_HOME"));
        let text = match home.flatten() {
            Some(home) => text.replacen(HOME, &format!("{}/", home.display()), 1),
            None => text,
        };
        let base = match origin {
            Origin::File(path) => path.parent().map(PathBuf::from).unwrap_or_default(),
            _ => std::env::current_dir().unwrap_or_default(),
        };
        let separator = match entry.kind {
            Kind::Paths => ':',
            Kind::PathList | Kind::List => ',',
            _ => '\0',
        };
        let parts = text.split(separator).map(str::trim).filter(|part| !part.is_empty());
        parts.map(|part| expand(part, &base)).collect()
    }

    /// Returns the value as a list, split at commas.
    pub fn list(&self, name: &str) -> Vec<String> {
        words(&self.text(name).unwrap_or_default())
    }
}

fn words(text: &str) -> Vec<String> {
    let words = text.split([',', '\n']).map(str::trim).filter(|word| !word.is_empty());
    words.map(str::to_owned).collect()
}

/// Expands `~`, `$NAME` and `{{CWD}}` in a path, as Ansible does.
fn expand(path: &str, base: &Path) -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    let path = path.replace("{{CWD}}", &here.to_string_lossy());
    let path = match path.strip_prefix('$').and_then(|rest| rest.split_once('/')) {
        Some((name, rest)) => match std::env::var(name.trim_matches(['{', '}'])) {
            Ok(value) => format!("{value}/{rest}"),
            Err(_) => path,
        },
        None => path,
    };
    base.join(kup_host::paths::expand_home(&path))
        .components()
        .filter(|part| *part != std::path::Component::CurDir)
        .collect()
}

fn is_world_writable(directory: &Path) -> bool {
    use std::os::unix::fs::PermissionsExt;
    directory.metadata().is_ok_and(|metadata| metadata.permissions().mode() & 0o002 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config(text: &str) -> Config {
        let path = Path::new("/etc/x/ansible.cfg");
        let sections = ini::parse(text, path).unwrap();
        Config { file: Some(path.to_owned()), sections, warnings: Vec::new() }
    }

    #[test]
    fn configuration_file_takes_precedence_over_defaults() {
        let config =
            config("[defaults]\ninventory_ignore_patterns = a, b\nany_errors_fatal = yes\n");
        assert!(config.flag("ANY_ERRORS_FATAL"));
        assert_eq!(config.number("CACHE_PLUGIN_TIMEOUT"), Some(86400));
        assert_eq!(config.list("INVENTORY_IGNORE_PATTERNS"), ["a", "b"]);
    }

    #[test]
    fn only_quotes_around_a_whole_value_are_removed() {
        let proxy = r#"-o ProxyCommand="ssh -W %h:%p bastion""#;
        let config =
            config(&format!("[ssh_connection]\nssh_common_args = {proxy}\nssh_args = \"-C\"\n"));
        assert_eq!(config.text("SSH_COMMON_ARGS").as_deref(), Some(proxy));
        assert_eq!(config.text("SSH_ARGS").as_deref(), Some("-C"));
    }

    #[test]
    fn relative_paths_start_at_the_configuration_file() {
        let config = config("[defaults]\nroles_path = ./r:/abs\n");
        let paths = [PathBuf::from("/etc/x/r"), PathBuf::from("/abs")];
        assert_eq!(config.paths("DEFAULT_ROLES_PATH"), paths);
    }

    #[test]
    fn setting_is_rejected_when_its_value_has_the_wrong_type() {
        let config = config("[defaults]\npoll_interval = soon\n");
        let entry = Config::entry("DEFAULT_POLL_INTERVAL").unwrap();
        let message = config.check(entry).unwrap_err().to_string();
        assert!(message.contains("DEFAULT_POLL_INTERVAL"), "{message}");
    }
}
