//! Options for reading the inventory, taken from Ansible's settings.

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use fancy_regex::Regex;

use crate::settings::Config;
use crate::source::{Error, suggest};
use crate::template::{Layer, Settings as TemplateSettings, Templar};
use kup_host::python_regex::{self, Flags};

/// Function that returns the cached facts of a host.
pub type KnownFacts = Arc<dyn Fn(&str) -> Option<Layer> + Send + Sync>;

/// Inventory plugins that can read a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Plugin {
    HostList,
    Script,
    Auto,
    Yaml,
    Ini,
    Toml,
    Constructed,
    Generator,
}

const PLUGINS: &[(&str, Plugin)] = &[
    // `advanced_host_list` is an alias. It comes first because messages use it.
    ("advanced_host_list", Plugin::HostList),
    ("host_list", Plugin::HostList),
    ("script", Plugin::Script),
    ("auto", Plugin::Auto),
    ("yaml", Plugin::Yaml),
    ("ini", Plugin::Ini),
    ("toml", Plugin::Toml),
    ("constructed", Plugin::Constructed),
    ("generator", Plugin::Generator),
];

impl Plugin {
    /// Returns the plugin with this name, with or without the prefix of a built-in collection.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let short = name.strip_prefix("ansible.builtin.").or(name.strip_prefix("ansible.legacy."));
        let short = short.unwrap_or(name);
        PLUGINS.iter().find(|(known, _)| *known == short).map(|(_, plugin)| *plugin)
    }

    pub(crate) fn name(self) -> &'static str {
        PLUGINS.iter().find(|(_, plugin)| *plugin == self).map_or("", |(name, _)| name)
    }
}

/// Treatment of group names that are not valid variable names.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum GroupNames {
    /// Keeps them and warns.
    #[default]
    Kept,
    KeptSilently,
    /// Replaces invalid characters with `_` and warns.
    Replaced,
    ReplacedSilently,
}

impl GroupNames {
    /// Returns the name under which a group is stored.
    pub(crate) fn name(self, name: &str) -> Cow<'_, str> {
        match self {
            Self::Kept | Self::KeptSilently => Cow::Borrowed(name),
            Self::Replaced | Self::ReplacedSilently => plain(name),
        }
    }
}

/// Replaces the characters that are invalid in variable names with `_`.
pub fn plain(name: &str) -> Cow<'_, str> {
    let right =
        |(at, c): (usize, char)| c == '_' || (c.is_alphanumeric() && !(at == 0 && c.is_numeric()));
    if name.char_indices().all(right) {
        return Cow::Borrowed(name);
    }
    let characters = name.char_indices();
    Cow::Owned(characters.map(|(at, c)| if right((at, c)) { c } else { '_' }).collect())
}

/// Treatment of host patterns that match nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Mismatch {
    #[default]
    Warning,
    Error,
    Ignore,
}

/// Options for reading the inventory, and the context for expressions in its sources.
#[derive(Clone)]
pub struct Reading {
    /// Directory that is also searched for group_vars/ and host_vars/.
    pub playbook_dir: Option<PathBuf>,
    /// Makes the variables next to the playbook defaults.
    pub playbook_is_built_in: bool,
    /// Directory whose variables apply unless the inventory has its own.
    pub working_dir: Option<PathBuf>,
    /// The run uses the settings of the built-in playbooks, so it is an error if their groups cannot be added.
    pub has_settings: bool,
    pub cluster_source: Option<&'static dyn super::ClusterSource>,
    /// Enabled plugins. The first one that can read a source is used.
    pub(crate) plugins: Vec<Plugin>,
    /// Enabled plugins that do not exist.
    pub(crate) unknown_plugins: Vec<String>,
    /// Makes every source that cannot be parsed an error (`true`) or a warning (`false`). If unset,
    /// a missing source is a warning and an invalid one is an error.
    pub(crate) any_unparsed_fails: Option<bool>,
    /// Fails if no source can be parsed.
    pub(crate) all_unparsed_fails: bool,
    /// Warns if no source can be parsed.
    pub(crate) unparsed_warning: bool,
    pub(crate) group_names: GroupNames,
    pub(crate) mismatch: Mismatch,
    /// Endings of file names that are skipped in a directory of sources.
    ignored_ends: Vec<String>,
    /// Patterns of file names that are skipped in a directory of sources.
    ignored: Vec<Regex>,
    /// Default of `use_extra_vars` in constructed inventories.
    pub(crate) use_extra_vars: bool,
    pub(crate) merge_hashes: bool,
    pub templar: Templar,
    /// Extra variables (`-e`).
    pub extra: Arc<Layer>,
    pub facts: Option<KnownFacts>,
}

impl Reading {
    /// Reads the options from the settings. Fails if a value is invalid.
    pub fn from_config(config: &Config) -> Result<Self, Error> {
        let (mut plugins, mut unknown_plugins) = (Vec::new(), Vec::new());
        for name in config.list("INVENTORY_ENABLED") {
            match Plugin::from_name(&name) {
                Some(plugin) => plugins.push(plugin),
                None => unknown_plugins.push(name),
            }
        }
        let any_unparsed = "INVENTORY_ANY_UNPARSED_IS_FAILED";
        Ok(Self {
            playbook_dir: None,
            playbook_is_built_in: false,
            working_dir: None,
            has_settings: false,
            cluster_source: None,
            plugins,
            unknown_plugins,
            any_unparsed_fails: config.is_set(any_unparsed).then(|| config.flag(any_unparsed)),
            all_unparsed_fails: config.flag("INVENTORY_UNPARSED_IS_FAILED"),
            unparsed_warning: config.flag("INVENTORY_UNPARSED_WARNING"),
            group_names: choice(
                config,
                "TRANSFORM_INVALID_GROUP_CHARS",
                &[
                    ("never", GroupNames::Kept),
                    ("ignore", GroupNames::KeptSilently),
                    ("always", GroupNames::Replaced),
                    ("silently", GroupNames::ReplacedSilently),
                ],
            )?,
            mismatch: choice(
                config,
                "HOST_PATTERN_MISMATCH",
                &[
                    ("warning", Mismatch::Warning),
                    ("error", Mismatch::Error),
                    ("ignore", Mismatch::Ignore),
                ],
            )?,
            ignored_ends: config.list("INVENTORY_IGNORE_EXTS"),
            ignored: config
                .list("INVENTORY_IGNORE_PATTERNS")
                .iter()
                .map(|pattern| python_regex::compile(pattern, Flags::default()))
                .collect::<Result<_, _>>()
                .map_err(|error| Error::new(format!("INVENTORY_IGNORE_PATTERNS: {error}")))?,
            use_extra_vars: config.flag("INVENTORY_USE_EXTRA_VARS"),
            merge_hashes: config.text("DEFAULT_HASH_BEHAVIOUR").as_deref() == Some("merge"),
            templar: Templar::new(TemplateSettings::default()),
            extra: Arc::default(),
            facts: None,
        })
    }

    /// Returns whether an entry in a directory of sources is skipped.
    pub fn ignores(&self, path: &Path) -> bool {
        let name = &*path.file_name().unwrap_or_default().to_string_lossy();
        name.starts_with('.')
            || matches!(name, "group_vars" | "host_vars" | "vars_plugins")
            || self.ignored_ends.iter().any(|end| name.ends_with(end.as_str()))
            || self.ignored.iter().any(|pattern| pattern.is_match(name).unwrap_or(false))
    }
}

impl std::fmt::Debug for Reading {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Extra variables can be secret.
        f.debug_struct("Reading").field("plugins", &self.plugins).finish_non_exhaustive()
    }
}

fn choice<T: Copy>(config: &Config, name: &str, choices: &[(&str, T)]) -> Result<T, Error> {
    let wanted = config.text(name).unwrap_or_default();
    if let Some((_, value)) = choices.iter().find(|(known, _)| *known == wanted) {
        return Ok(*value);
    }
    let names: Vec<&str> = choices.iter().map(|(known, _)| *known).collect();
    let error = Error::new(format!("Invalid value '{wanted}' for {name}"));
    Err(error.with_help(match suggest(&wanted, names.iter().copied()) {
        Some(nearest) => format!("did you mean '{nearest}'?"),
        None => format!("use one of {}", names.join(", ")),
    }))
}
