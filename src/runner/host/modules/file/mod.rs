//! `file`: properties of files, directories and links.

mod links;

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::changes::Changes;
use crate::module_utils::files::{self, Attributes, cannot};
use crate::module_utils::times::{self, Time};
use crate::module_utils::users::{self, Database};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, file_args,
};
use crate::paths::real_path;

/// Sets the attributes of files, creates directories and links, and removes files.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct File {
    /// Path of the file.
    #[serde(alias = "dest", alias = "name")]
    path: HostPath,
    /// Desired state: `file` only changes an existing file, `directory` creates a directory with
    /// its parents, `link` a symbolic link and `hard` a hard link, `touch` creates an empty file or
    /// updates its timestamps, and `absent` removes the path recursively. Default: the current
    /// state of the path, or `file`.
    state: Option<State>,
    /// Target of the link, for states `link` and `hard`.
    src: Option<HostPath>,
    /// Apply owner, group, mode and SELinux context to all contents of a directory. Default: `false`.
    #[serde(default)]
    recurse: Flag,
    /// Create a symbolic link even if its target does not exist, and replace existing files with
    /// links. Default: `false`.
    #[serde(default)]
    force: Flag,
    /// Apply the changes to the target of a symbolic link instead of the link itself. Default:
    /// `true`.
    #[serde(default = "Flag::yes")]
    follow: Flag,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file: quoted octal digits (`"0644"`) or symbolic (`u=rw,g=r,o=r`).
    mode: Option<crate::module_utils::mode::Mode>,
    /// Access time to set: `preserve`, `now`, or a time in `access_time_format`. Default: `now` for
    /// state `touch`, otherwise `preserve`.
    access_time: Option<Text>,
    /// Format of `access_time`, as in `strftime`. Default: `%Y%m%d%H%M.%S`.
    #[serde(default = "time_format")]
    access_time_format: String,
    /// Modification time to set: `preserve`, `now`, or a time in `modification_time_format`.
    /// Default: `now` for state `touch`, otherwise `preserve`.
    modification_time: Option<Text>,
    /// Format of `modification_time`, as in `strftime`. Default: `%Y%m%d%H%M.%S`.
    #[serde(default = "time_format")]
    modification_time_format: String,
    /// Only report whether the file appears to be binary; used for diffs.
    #[serde(default, rename = "_diff_peek")]
    diff_peek: Flag,
}

fn time_format() -> String {
    times::FORMAT.to_owned()
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    File,
    Directory,
    Link,
    Hard,
    Touch,
    Absent,
}

impl Module for File {
    const DECLARATION: Declaration =
        Declaration::new("file", Repeat::Converges, Locking::None, ClusterEffect::None);
    const WRITES_FILES: bool = true;

    fn run(mut self, context: &Context) -> Result<Outcome, Failure> {
        self.src = self.src.filter(|src| !src.as_os_str().is_empty());
        if self.state == Some(State::Hard)
            && self.path.is_dir()
            && let Some(name) = self.src.as_ref().and_then(|src| src.file_name())
        {
            self.path.0.push(name);
        }
        if self.follow.0 && matches!(self.state, Some(State::File | State::Directory)) {
            self.path.0 = resolve_links(self.path.0);
        }
        let path = self.path.0.clone();
        if self.diff_peek.0 {
            let outcome = Outcome::default().with("path", path.display().to_string());
            let outcome = outcome.with("appears_binary", appears_binary(&path));
            return Ok(files::describe(outcome, &path));
        }
        let warnings = if context.check { self.unknown_owners() } else { Vec::new() };
        let add_details = |result: &mut Map<String, Json>| {
            if !warnings.is_empty() {
                result.insert("warnings".to_owned(), json!(warnings));
            }
        };
        let ensured = self.ensure(context).map(|mut outcome| {
            add_details(&mut outcome.result);
            outcome
        });
        ensured.map_err(|mut failure| {
            add_details(&mut failure.result);
            // The properties of the existing path explain the failure.
            if path.symlink_metadata().is_ok() {
                failure.result.insert("path".to_owned(), path.display().to_string().into());
                let there = files::describe_existing(Outcome::default(), &path);
                failure.result.extend(there.result);
            }
            failure
        })
    }
}

impl File {
    /// Returns a warning for each unknown user or group, because in check mode an earlier task has
    /// not created it.
    fn unknown_owners(&self) -> Vec<String> {
        let wanted = [
            ("user", "uid", Database::Users, &self.owner),
            ("group", "gid", Database::Groups, &self.group),
        ];
        let unknown = wanted.into_iter().filter_map(|(kind, id, database, name)| {
            let name = &name.as_ref()?.0;
            let (known, label) = match name.parse() {
                Ok(number) => {
                    (users::entry_by_id(database, number).is_some(), format!("{kind} with {id}"))
                }
                Err(_) => (users::named(database, name).is_some(), kind.to_owned()),
            };
            (!known && self.state != Some(State::Absent)).then(|| {
                format!(
                    "failed to look up {label} {name}. Create {kind} up to this point in real play"
                )
            })
        });
        unknown.collect()
    }

    fn ensure(self, context: &Context) -> Result<Outcome, Failure> {
        let path = self.path.0.clone();
        let missing = if self.recurse.0 { State::Directory } else { State::File };
        let hard = (kind(&path) == word(Some(State::Hard))).then_some(State::Hard);
        let state = self.state.or(hard).or_else(|| current(&path)).unwrap_or(missing);
        if self.recurse.0 && state != State::Directory {
            return Err(Failure::new("recurse option requires state to be 'directory'"));
        }
        if self.src.is_some() && !matches!(state, State::Link | State::Hard) {
            let msg = "src option requires state to be 'link' or 'hard'";
            return Err(Failure::new(msg).with("path", path.display().to_string()));
        }
        let mut changes = Changes::default();
        changes.note("path", path.display().to_string(), path.display().to_string());
        let before = kind(&path);
        if before != word(Some(state)) {
            changes.note("state", before, word(Some(state)));
        }
        let changed = match state {
            State::Absent => self.remove(context, &mut changes)?,
            State::Directory => self.directory(context, &mut changes)?,
            State::Link => self.link(context, &mut changes)?,
            State::Hard => self.hard_link(context, &mut changes)?,
            State::Touch => self.touch(context, &mut changes)?,
            State::File => self.check_existing(context, &mut changes)?,
        };
        let changed = match state {
            State::Absent | State::Touch => changed,
            State::Link if self.follow.0 && !path.exists() => changed,
            _ => self.times(&path, context, Time::Preserve, &mut changes)? | changed,
        };
        let mut outcome = Outcome::changed(changed);
        let key = if matches!(state, State::Absent | State::Directory | State::File) {
            "path"
        } else {
            "dest"
        };
        outcome = outcome.with(key, path.display().to_string());
        if matches!(state, State::Link | State::Hard) {
            outcome = outcome.with("src", self.link_target());
            if state == State::Link && self.follow.0 && !context.check && !path.exists() {
                let warning = "Cannot set fs attributes on a non-existent symlink target. follow \
                               should be set to False to avoid this.";
                outcome = outcome.with("warnings", json!([warning]));
            }
        }
        if state == State::Absent {
            outcome = outcome.with("state", "absent");
        }
        outcome = files::describe_existing(outcome, &path);
        if state == State::Absent && !changed {
            return Ok(outcome);
        }
        Ok(outcome.with_diff(changes.into_diff()))
    }
}

/// Resolves symbolic links, even if the target does not exist.
fn resolve_links(path: PathBuf) -> PathBuf {
    if path.is_symlink() { real_path(&path) } else { path }
}

/// Returns whether the beginning of the file contains a NUL byte.
fn appears_binary(path: &Path) -> bool {
    let mut head = Vec::new();
    let read = fs::File::open(path).and_then(|file| file.take(8192).read_to_end(&mut head));
    read.is_ok() && head.contains(&0)
}

/// Lists all files and directories below a directory with their full paths.
fn content(dir: &Path) -> Json {
    let (mut directories, mut files) = (Vec::new(), Vec::new());
    let mut dirs = vec![dir.to_owned()];
    while let Some(dir) = dirs.pop() {
        for entry in fs::read_dir(&dir).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir()) {
                directories.push(path.display().to_string());
                dirs.push(path);
            } else {
                files.push(path.display().to_string());
            }
        }
    }
    json!({"directories": directories, "files": files})
}

fn current(path: &Path) -> Option<State> {
    let metadata = path.symlink_metadata().ok()?;
    Some(if metadata.is_symlink() {
        State::Link
    } else if metadata.is_dir() {
        State::Directory
    } else {
        State::File
    })
}

/// Returns the kind of a path as a value of `state`. A file with several names is `hard`.
fn kind(path: &Path) -> &'static str {
    match path.symlink_metadata() {
        Ok(found) if found.is_file() && found.nlink() > 1 => word(Some(State::Hard)),
        _ => word(current(path)),
    }
}

fn word(state: Option<State>) -> &'static str {
    match state {
        None | Some(State::Absent) => "absent",
        Some(State::File) => "file",
        Some(State::Directory) => "directory",
        Some(State::Link) => "link",
        Some(State::Hard) => "hard",
        Some(State::Touch) => "touch",
    }
}

impl File {
    fn attributes(&self) -> Attributes {
        Attributes { owner: self.owner.clone(), group: self.group.clone(), mode: self.mode.clone() }
    }

    fn remove(&self, context: &Context, changes: &mut Changes) -> Result<bool, Failure> {
        let Ok(metadata) = self.path.symlink_metadata() else {
            return Ok(false);
        };
        if metadata.is_dir() {
            changes.record_removal("path_content", content(&self.path));
        }
        if context.check {
            return Ok(true);
        }
        let removed = if metadata.is_dir() {
            fs::remove_dir_all(&self.path)
        } else {
            fs::remove_file(&self.path)
        };
        match removed {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(cannot("remove", &self.path, &error))
            }
            _ => Ok(true),
        }
    }

    fn directory(&self, context: &Context, changes: &mut Changes) -> Result<bool, Failure> {
        let mut changed = false;
        match current(&self.path) {
            Some(State::Directory) => {}
            Some(_) => {
                return Err(Failure::new(format!(
                    "{} already exists as a {}",
                    self.path.display(),
                    kind(&self.path)
                )));
            }
            None => {
                changed = true;
                if !context.check {
                    // Missing parent directories get the same attributes.
                    let missing: Vec<_> =
                        self.path.ancestors().take_while(|path| is_missing(path)).collect();
                    for path in missing.into_iter().rev() {
                        fs::create_dir(path).map_err(|error| cannot("create", path, &error))?;
                        self.attributes().apply_and_record(path, true, false, changes)?;
                        file_args::apply_to(&context.file_args, path, false)?;
                    }
                }
            }
        }
        changed |= self.attributes().apply_and_record(
            &self.path,
            self.follow.0,
            context.check,
            changes,
        )?;
        if self.recurse.0 {
            changed |= self.apply_below(&self.path, context)?;
        }
        Ok(changed)
    }

    fn apply_below(&self, dir: &Path, context: &Context) -> Result<bool, Failure> {
        self.apply_in(dir, context, &mut BTreeSet::new())
    }

    /// Applies the attributes recursively. `seen` has the visited directories, since links may lead
    /// back to one.
    fn apply_in(
        &self,
        dir: &Path,
        context: &Context,
        seen: &mut BTreeSet<(u64, u64)>,
    ) -> Result<bool, Failure> {
        let mut changed = false;
        if fs::metadata(dir).is_ok_and(|found| !seen.insert((found.dev(), found.ino()))) {
            return Ok(false);
        }
        let entries = match fs::read_dir(dir) {
            Ok(entries) => entries,
            Err(_) if context.check => return Ok(false),
            Err(error) => return Err(cannot("read", dir, &error)),
        };
        for entry in entries {
            let path = entry.map_err(|error| cannot("read", dir, &error))?.path();
            changed |= self.attributes().apply(&path, false, context.check)?;
            changed |= self.times(&path, context, Time::Preserve, &mut Changes::default())?;
            let is_link = path.is_symlink();
            if self.follow.0 || !is_link {
                changed |= file_args::apply_to(&context.file_args, &path, context.check)?;
            }
            if path.is_dir() && (self.follow.0 || !is_link) {
                changed |= self.apply_in(&path, context, seen)?;
            }
            if is_link && self.follow.0 && path.exists() {
                changed |= self.attributes().apply(&path, true, context.check)?;
            }
        }
        Ok(changed)
    }

    fn touch(&self, context: &Context, changes: &mut Changes) -> Result<bool, Failure> {
        let existed =
            if self.follow.0 { self.path.exists() } else { self.path.symlink_metadata().is_ok() };
        if context.check && !existed {
            return Ok(true);
        }
        if !existed {
            fs::OpenOptions::new()
                .create(true)
                .append(true)
                .open(&*self.path)
                .map_err(|error| cannot("touch", &self.path, &error))?;
        }
        let mut set = || {
            let times = self.times(&self.path, context, Time::Now, changes)?;
            let follow = self.follow.0;
            let owned =
                self.attributes().apply_and_record(&self.path, follow, context.check, changes)?;
            Ok(times || owned)
        };
        set().map(|changed| changed || !existed).inspect_err(|_| {
            // Does not leave an incomplete file.
            if !existed {
                let _ = fs::remove_file(&*self.path);
            }
        })
    }

    /// Sets the timestamps; `default` applies to those that are not given.
    fn times(
        &self,
        path: &Path,
        context: &Context,
        default: Time,
        changes: &mut Changes,
    ) -> Result<bool, Failure> {
        let wanted = |text: &Option<Text>, format: &str| match text {
            Some(text) => Time::parse(&text.0, format),
            None => Ok(default),
        };
        let access = wanted(&self.access_time, &self.access_time_format)?;
        let modification = wanted(&self.modification_time, &self.modification_time_format)?;
        let follow = self.follow.0 && path.exists();
        times::apply(path, follow, access, modification, context.check, changes)
            .map_err(|error| cannot("set the times of", path, &error))
    }

    fn check_existing(&self, context: &Context, changes: &mut Changes) -> Result<bool, Failure> {
        let Some(there) = current(&self.path) else {
            return Err(Failure::new(format!(
                "file ({}) is absent, cannot continue",
                self.path.display()
            ))
            .with("path", self.path.display().to_string())
            .with("state", "absent"));
        };
        if there != State::File {
            return Err(Failure::new(format!(
                "file ({}) is {}, cannot continue",
                self.path.display(),
                word(Some(there))
            )));
        }
        self.attributes().apply_and_record(&self.path, self.follow.0, context.check, changes)
    }
}

/// Returns whether the path does not exist. The parent of a plain file name is the empty path,
/// which is the working directory.
fn is_missing(path: &Path) -> bool {
    !path.as_os_str().is_empty() && !path.exists()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn file(arguments: serde_json::Value, check: bool) -> Result<Outcome, Failure> {
        let context = Context { check, ..Context::default() };
        serde_json::from_value::<File>(arguments).expect("arguments").run(&context)
    }

    #[test]
    fn directory_is_created_with_parents_and_removed_once() {
        let base = tempfile::tempdir().expect("create temporary directory");
        let path = base.path().join("a/b");
        let make = json!({"path": path, "state": "directory", "mode": "0700"});
        assert!(file(make.clone(), true).expect("run in check mode").changed);
        assert!(!path.exists());
        assert!(file(make.clone(), false).expect("create").changed);
        assert!(!file(make, false).expect("must exist").changed);
        let remove = json!({"path": path, "state": "absent"});
        assert!(file(remove.clone(), false).expect("remove").changed);
        assert!(!file(remove, false).expect("must be gone").changed);
    }

    #[test]
    fn links_are_created_concurrently_in_one_directory() {
        let base = tempfile::tempdir().expect("create temporary directory");
        std::thread::scope(|scope| {
            for number in 0..64 {
                let link = json!({"path": base.path().join(number.to_string()), "src": "/", "state": "link"});
                scope.spawn(|| file(link, false).expect("create link"));
            }
        });
        assert_eq!(fs::read_dir(base.path()).expect("list").count(), 64);
    }

    #[test]
    fn link_replaces_a_file_only_with_force() {
        let base = tempfile::tempdir().expect("create temporary directory");
        let (one, two, link) =
            (base.path().join("1"), base.path().join("2"), base.path().join("l"));
        fs::write(&one, "1").expect("write file");
        fs::write(&two, "2").expect("write file");
        let to = |src: &Path| json!({"path": link, "src": src, "state": "link"});
        assert!(file(to(&one), false).expect("create link").changed);
        assert!(!file(to(&one), false).expect("create link").changed);
        assert!(file(to(&two), false).expect("create link").changed);
        assert_eq!(fs::read_to_string(&link).expect("read"), "2");
        let over = json!({"path": one, "src": two, "state": "link"});
        assert!(
            file(over, false).expect_err("must be rejected").msg.contains("refusing to convert")
        );
    }

    #[test]
    fn missing_file_is_a_failure() {
        let failure = file(json!({"path": "/nonexistent/x", "state": "file"}), false);
        assert_eq!(
            failure.expect_err("must be missing").msg,
            "file (/nonexistent/x) is absent, cannot continue"
        );
    }
}
