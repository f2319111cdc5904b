//! `acl`: access control lists of files, with `getfacl` and `setfacl`.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, commands,
};

/// Sets, removes or reads entries in the access control list of a file. NFSv4 lists (`use_nfsv4_acls`) are not
/// supported. `recursive` also sets the entry if some files have it already; Ansible then changes none.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Acl {
    /// Path of the file or directory.
    #[serde(alias = "name")]
    path: HostPath,
    /// State of the entry: `present`, `absent`, or `query` to only read the list. Default: `query`.
    #[serde(default)]
    state: State,
    /// Whole entry as `type:name:permissions`, instead of the following arguments.
    entry: Option<Text>,
    /// Type of the entry: `user`, `group`, `mask` or `other`.
    etype: Option<EntryType>,
    /// User or group of the entry.
    #[serde(default)]
    entity: Text,
    /// Permissions, such as `rwx`.
    permissions: Option<Text>,
    /// Changes the target of a link instead of the link. Default: `true`.
    #[serde(default = "Flag::yes")]
    follow: Flag,
    /// Changes the entries that new files in a directory get.
    #[serde(default)]
    default: Flag,
    /// Changes all files in a directory.
    #[serde(default, alias = "recurse")]
    recursive: Flag,
    /// Recalculation of the mask: `default`, `mask` or `no_mask`. Default: `default`.
    #[serde(default)]
    recalculate_mask: Mask,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Present,
    Absent,
    #[default]
    Query,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum EntryType {
    User,
    Group,
    Mask,
    Other,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Mask {
    #[default]
    Default,
    #[serde(rename = "mask")]
    Always,
    #[serde(rename = "no_mask")]
    Never,
}

/// An entry without its permissions, and whether it is one for new files.
struct Entry {
    name: String,
    permissions: Option<String>,
    default: bool,
}

impl Module for Acl {
    const DECLARATION: Declaration =
        Declaration::new("acl", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if !self.path.exists() {
            return Err(Failure::new("Path not found or not accessible."));
        }
        let entry = self.entry()?;
        let diff = entry.as_ref().filter(|_| context.diff).map(|entry| self.diff(entry, context));
        let diff = diff.transpose()?;
        let (changed, msg, default) = match (&entry, self.state) {
            (Some(entry), State::Present) => {
                let permissions = entry.permissions.iter().filter(|text| !text.is_empty());
                let whole: String =
                    permissions.fold(entry.name.clone(), |whole, text| whole + ":" + text);
                let changed = self.change("-m", &whole, entry, context)?;
                (changed, format!("{whole} is present"), entry.default)
            }
            (Some(entry), _) => {
                let changed = self.change("-x", &entry.name, entry, context)?;
                (changed, format!("{} is absent", entry.name), entry.default)
            }
            (None, _) => (false, "current acl".to_owned(), self.default.0),
        };
        let mut words = vec!["--absolute-names", "--omit-header"];
        words.extend(self.recursive.0.then_some("--recursive"));
        let listed = commands::must(context, "getfacl", self.words(words, default))?;
        Ok(Outcome::changed(changed)
            .with("msg", msg)
            .with("acl", lines(&listed))
            .with_shown_diff(context, || diff.unwrap_or_default()))
    }
}

impl Acl {
    /// Returns the entry to set or remove.
    fn entry(&self) -> Result<Option<Entry>, Failure> {
        let error = |text: &str| Err(Failure::new(text));
        let is_set =
            self.etype.is_some() || !self.entity.0.is_empty() || self.permissions.is_some();
        let state = if self.state == State::Present { "present" } else { "absent" };
        match (&self.entry, self.state) {
            (_, State::Query) if self.recursive.0 => {
                error("'recursive' MUST NOT be set when 'state=query'.")
            }
            (_, State::Query) if self.recalculate_mask != Mask::Default => error(
                "'recalculate_mask' MUST NOT be set to 'mask' or 'no_mask' when 'state=query'.",
            ),
            (Some(_), _) if is_set => {
                error("'entry' MUST NOT be set when 'entity', 'etype' or 'permissions' are set.")
            }
            (Some(_), State::Query) => error("'entry' MUST NOT be set when 'state=query'."),
            (None, State::Query) => Ok(None),
            (Some(entry), _) => self.parsed(&entry.0).map(Some),
            (None, State::Absent) if self.permissions.is_some() => {
                error("'permissions' MUST NOT be set when 'state=absent'.")
            }
            (None, State::Absent) if self.entity.0.is_empty() => {
                error("'entity' MUST be set when 'state=absent'.")
            }
            (None, _) => match self.etype {
                None => error(&format!("'etype' MUST be set when 'state={state}'.")),
                Some(etype) => Ok(Some(Entry {
                    name: format!("{}:{}", etype.name(), self.entity.0),
                    permissions: self.permissions.as_ref().map(|text| text.0.clone()),
                    default: self.default.0,
                })),
            },
        }
    }

    fn parsed(&self, entry: &str) -> Result<Entry, Failure> {
        let colons = entry.matches(':').count();
        if self.state == State::Present && !matches!(colons, 2 | 3) {
            return Err(Failure::new(
                "'entry' MUST have 3 or 4 sections divided by ':' when 'state=present'.",
            ));
        }
        if self.state == State::Absent && !matches!(colons, 1 | 2) {
            return Err(Failure::new(
                "'entry' MUST have 2 or 3 sections divided by ':' when 'state=absent'.",
            ));
        }
        let mut parts: Vec<&str> = entry.split(':').collect();
        let default = entry.to_lowercase().starts_with('d');
        if default {
            parts.remove(0);
        }
        let (etype, entity) = (parts.first().copied(), parts.get(1).copied());
        let etype = etype.and_then(EntryType::from_start).ok_or_else(|| {
            Failure::new(format!("'{entry}' is not an entry of an access control list"))
        })?;
        Ok(Entry {
            name: format!("{}:{}", etype.name(), entity.unwrap_or_default()),
            permissions: parts.get(2).map(|&text| text.to_owned()),
            default: default || self.default.0,
        })
    }

    /// Returns the permissions that the path itself has in the entry, and those that it gets.
    fn diff(&self, entry: &Entry, context: &Context) -> Result<Diff, Failure> {
        let words = self.words(vec!["--absolute-names", "--omit-header"], entry.default);
        let listed = commands::must(context, "getfacl", words)?;
        let name = &entry.name;
        let before =
            listed.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':')?.get(..3));
        let after = entry.permissions.as_ref().filter(|_| self.state == State::Present);
        Ok(Diff::of(self.path.display().to_string(), json!({name: before}), json!({name: after})))
    }

    /// Changes the list unless that has no effect, and returns whether it has one.
    fn change(
        &self,
        option: &str,
        text: &str,
        entry: &Entry,
        context: &Context,
    ) -> Result<bool, Failure> {
        let mut words = vec![option, text];
        words.extend(self.recursive.0.then_some("--recursive"));
        words.extend(match self.recalculate_mask {
            Mask::Default => None,
            Mask::Always => Some("--mask"),
            Mask::Never => Some("--no-mask"),
        });
        let words = self.words(words, entry.default);
        let test = std::iter::once("--test").chain(words.iter().map(String::as_str));
        let tested = commands::must(context, "setfacl", test)?;
        // A line ends with this if neither its list nor the one for new files changes.
        if lines(&tested).iter().all(|line| line.ends_with("*,*")) {
            return Ok(false);
        }
        if !context.check {
            commands::must(context, "setfacl", words)?;
        }
        Ok(true)
    }

    fn words(&self, options: Vec<&str>, default: bool) -> Vec<String> {
        let mut words: Vec<String> = default.then(|| "-d".to_owned()).into_iter().collect();
        words.extend(options.into_iter().map(str::to_owned));
        words.extend((!self.follow.0).then(|| "--physical".to_owned()));
        words.push(self.path.display().to_string());
        words
    }
}

impl EntryType {
    fn name(self) -> &'static str {
        match self {
            Self::User => "user",
            Self::Group => "group",
            Self::Mask => "mask",
            Self::Other => "other",
        }
    }

    fn from_start(text: &str) -> Option<Self> {
        match text.chars().next()?.to_ascii_lowercase() {
            'u' => Some(Self::User),
            'g' => Some(Self::Group),
            'm' => Some(Self::Mask),
            'o' => Some(Self::Other),
            _ => None,
        }
    }
}

/// Returns the lines without comments and the empty last one.
fn lines(text: &str) -> Vec<String> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let mut lines: Vec<String> = lines.map(|line| line.trim().to_owned()).collect();
    if lines.last().is_some_and(String::is_empty) {
        lines.pop();
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing::FakeHost;

    #[test]
    fn entry_is_set_when_only_some_files_have_it() {
        let tested = "case $1 in --test) echo 'd: *,*'; echo 'd/f: u::rw-,u:joe:r--,*';; esac";
        let host = FakeHost::new().program("setfacl", tested).program("getfacl", "");
        let arguments = json!({"path": host.path(""), "entry": "u:joe:r", "state": "present", "recursive": true});
        let module: Acl = serde_json::from_value(arguments).expect("arguments");
        assert!(module.run(&host.context).expect("run").changed);
        assert!(
            host.log().iter().any(|line| line.starts_with("setfacl -m user:joe:r --recursive"))
        );
    }
}
