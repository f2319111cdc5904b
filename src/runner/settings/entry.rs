//! The type of a setting's entry in the table.

/// A setting.
#[derive(Debug)]
pub struct Entry {
    pub name: &'static str,
    /// Effect of the setting, with its unit and the meaning of an empty default.
    pub description: &'static str,
    /// Environment variables that set it. Later ones take precedence.
    pub environment: &'static [&'static str],
    /// Sections and keys of `ansible.cfg` that set it. Later ones take precedence.
    pub ini: &'static [(&'static str, &'static str)],
    pub kind: Kind,
    /// Default value as a string. Empty if there is none.
    pub default: &'static str,
}

impl Entry {
    /// Returns whether this environment variable, or this `section.key` of `ansible.cfg`, sets it.
    pub fn has_name(&self, name: &str) -> bool {
        self.environment.contains(&name)
            || name.split_once('.').is_some_and(|place| self.ini.contains(&place))
    }
}

/// Type of a setting's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Bool,
    Int,
    Text,
    Path,
    /// Paths separated by `:`.
    Paths,
    /// Paths separated by commas.
    PathList,
    /// Words separated by commas.
    List,
    /// A string that is never printed.
    Secret,
}

pub(super) const fn entry(
    name: &'static str,
    description: &'static str,
    environment: &'static [&'static str],
    ini: &'static [(&'static str, &'static str)],
    kind: Kind,
    default: &'static str,
) -> Entry {
    Entry { name, description, environment, ini, kind, default }
}

/// Defines the color of a part of the output.
pub(super) const fn color_entry(
    name: &'static str,
    description: &'static str,
    environment: &'static [&'static str],
    ini: &'static [(&'static str, &'static str)],
    default: &'static str,
) -> Entry {
    entry(name, description, environment, ini, Kind::Text, default)
}
