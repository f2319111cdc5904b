//! `copy`, the part that runs on the host: installs a file that the controller sent or that is
//! already on the host.

mod bundle;
mod tree;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::changes::Changes;
use crate::module_utils::files::{self, Attributes, Inherit};
use crate::module_utils::mode::Mode;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Quirks, Repeat,
    file_diff, validation,
};

/// Copies a file to the managed host if its contents differ.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Copy {
    /// Path of the source file on the managed host; for a file from this machine, its location in
    /// the agent's scratch directory.
    src: Option<HostPath>,
    /// SHA-1 of the source file. If the destination already has it, the file is not transferred; if
    /// it has not and `src` is missing, the result is `needs_source`.
    source_checksum: Option<String>,
    /// Destination path on the managed host; a path with a trailing `/` is a directory.
    dest: HostPath,
    /// Name of the file on this machine, used if `dest` is a directory.
    original_basename: Option<String>,
    /// Name of the new file in a diff.
    diff_header: Option<String>,
    /// Maximum size in bytes of a file shown in a diff (`MAX_FILE_SIZE_FOR_DIFF`).
    #[serde(default = "no_limit")]
    diff_limit: u64,
    /// Create a backup of the file, with a timestamp in its name, before changing it. Default:
    /// `false`.
    #[serde(default)]
    backup: Flag,
    /// Replace the file if its contents differ. With `false`, it is only copied if `dest` does not
    /// exist. Default: `true`.
    #[serde(default = "Flag::yes")]
    force: Flag,
    /// Follow a symbolic link at `dest`. Default: `false`.
    #[serde(default)]
    follow: Flag,
    /// Command that checks the new file before it replaces the existing one; `%s` stands for its
    /// path.
    validate: Option<Text>,
    /// Permissions of directories that are created for `dest`.
    directory_mode: Option<Mode>,
    /// Copy from the managed host instead of this machine. Default: `false`.
    #[serde(default)]
    remote_src: Flag,
    /// Copy the targets of symbolic links in a source directory on the host, not the links.
    /// Default: `false`.
    #[serde(default)]
    local_follow: Flag,
    /// SHA-1 that the source must have.
    checksum: Option<String>,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file: quoted octal digits (`"0644"`), symbolic (`u=rw,g=r,o=r`), or
    /// `preserve` for those of the source file.
    mode: Option<CopyMode>,
    /// Files of a directory on this machine, whose contents are in `src`, one after the other.
    #[serde(default)]
    bundle: Vec<bundle::Member>,
    /// Contents of a file in a bundle.
    #[serde(skip)]
    content: Option<Vec<u8>>,
}

/// A mode, or `preserve`.
#[derive(Clone, Debug, PartialEq, JsonSchema)]
#[schemars(with = "String")]
enum CopyMode {
    Preserve,
    Explicit(Mode),
}

impl<'de> Deserialize<'de> for CopyMode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Json::deserialize(deserializer)?;
        if value == "preserve" {
            return Ok(Self::Preserve);
        }
        Mode::deserialize(value).map(Self::Explicit).map_err(D::Error::custom)
    }
}

impl Module for Copy {
    const DECLARATION: Declaration =
        Declaration::new("copy", Repeat::Converges, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { binary: Some("content"), lists_diffs: true, ..Quirks::NONE });
    const WRITES_FILES: bool = true;

    fn run(mut self, context: &Context) -> Result<Outcome, Failure> {
        let members = std::mem::take(&mut self.bundle);
        if let Some(source) = self.src.as_ref().filter(|_| !members.is_empty()) {
            return bundle::install(&self, &members, source, context);
        }
        self.copy_file(context).map_err(|mut failure| {
            if let Some(checksum) = &self.source_checksum {
                failure.result.insert("checksum".to_owned(), checksum.clone().into());
            }
            failure
        })
    }
}

impl Copy {
    fn copy_file(&self, context: &Context) -> Result<Outcome, Failure> {
        let dest = self.destination();
        let compared = dest.as_deref().unwrap_or(&self.dest);
        if let Some(kept) = dest.as_deref().ok().and_then(|dest| self.kept(dest)) {
            return Ok(kept);
        }
        let (wanted, is_same) = match (&self.source_checksum, &self.src) {
            (Some(checksum), _) => {
                (checksum.clone(), files::checksum(compared).ok().map(|old| old == *checksum))
            }
            (None, Some(src)) if !src.exists() => {
                return Err(Failure::new(format!("Source {} not found", src.display())));
            }
            (None, Some(src)) if src.is_dir() => return tree::copy(self, src, context),
            (None, Some(src)) if !src.is_file() => {
                let src = src.display();
                return Err(Failure::new(format!(
                    "Cannot copy invalid source '{src}': not a file"
                )));
            }
            (None, Some(src)) => files::checksum_and_compare(src, compared)
                .map_err(|error| files::cannot("read", src, &error))?,
            (None, None) => return Err(Failure::new("src (or content) is required")),
        };
        if self.checksum.as_ref().is_some_and(|checksum| *checksum != wanted) {
            return Err(Failure::new(
                "Copied file does not match the expected checksum. Transfer failed.",
            )
            .with("checksum", wanted)
            .with("expected_checksum", self.checksum.clone()));
        }
        let dest = dest?;
        if dest.is_dir() {
            return Err(Failure::new(format!("{} is a directory", dest.display())));
        }
        // A link that is not followed is replaced by a file, whatever its target contains.
        let replace = is_same != Some(true) || dest.is_symlink();
        let mut outcome = Outcome::changed(replace);
        let mut md5 = None;
        if replace {
            let Some(src) = &self.src else {
                return Ok(Outcome::default().with("needs_source", true));
            };
            if context.diff {
                outcome = outcome.with_diff(self.diff(src, &dest));
            }
            // For a large file, the digest takes as long as writing it.
            (outcome, md5) = std::thread::scope(|scope| {
                let digest = || files::digest_of::<md5::Md5>(src).ok();
                let digest =
                    (!context.check && self.content.is_none()).then(|| scope.spawn(digest));
                let placed = self.place(src, &dest, outcome, is_same.is_some(), context);
                placed.map(|placed| (placed, digest.and_then(|digest| digest.join().ok()?)))
            })?;
            if context.check && !self.remote_src.0 {
                // Ansible does not describe a file that would be transferred from the controller.
                return Ok(outcome);
            }
        }
        let mut changes = Changes::default();
        changes.note("path", dest.display().to_string(), dest.display().to_string());
        let attributes = self.attributes()?;
        if attributes.apply_and_record(&dest, false, context.check, &mut changes)? {
            outcome.changed = true;
            if context.diff && !replace && !self.remote_src.0 {
                outcome = outcome.with_diff(changes.into_diff());
            }
        }
        outcome = outcome.with("dest", dest.display().to_string()).with("checksum", wanted);
        // The result of a directory does not describe its files.
        if self.content.is_some() {
            return Ok(outcome);
        }
        if !replace {
            outcome = outcome.with("path", dest.display().to_string());
        }
        if let Some(src) = self.src.as_ref().filter(|_| self.remote_src.0 && md5.is_none()) {
            md5 = files::digest_of::<md5::Md5>(src).ok();
        }
        if let Some(digest) = md5 {
            outcome = outcome.with("md5sum", digest);
            outcome = outcome.with("src", self.src.as_ref().map(|src| src.display().to_string()));
        }
        Ok(if context.check && !dest.exists() { outcome } else { files::describe(outcome, &dest) })
    }
}

impl Copy {
    /// Returns the result for a file that `force: false` protects, with its owner and mode.
    fn kept(&self, dest: &Path) -> Option<Outcome> {
        let source = self.src.as_ref().filter(|_| self.remote_src.0);
        let exists = match source {
            Some(source) => source.exists() && dest.exists(),
            None => dest.exists() || (dest.is_symlink() && !self.follow.0),
        };
        if self.force.0 || !exists {
            return None;
        }
        let outcome = Outcome::default().with("dest", dest.display().to_string());
        let outcome = match source {
            Some(source) => {
                outcome.with("msg", "file already exists").with("src", source.display().to_string())
            }
            None => outcome,
        };
        Some(files::describe(outcome, dest))
    }

    fn attributes(&self) -> Result<Attributes, Failure> {
        let mode = match (&self.mode, &self.src) {
            (Some(CopyMode::Explicit(mode)), _) => Some(mode.clone()),
            (Some(CopyMode::Preserve), Some(src)) if self.remote_src.0 => {
                let metadata =
                    fs::metadata(src).map_err(|error| files::cannot("read", src, &error))?;
                Some(Mode::from_bits(metadata.permissions().mode()))
            }
            _ => None,
        };
        Ok(Attributes { owner: self.owner.clone(), group: self.group.clone(), mode })
    }

    /// Returns whether `dest` has a trailing slash, which `Path` ignores.
    fn is_dir(&self) -> bool {
        self.dest.as_os_str().as_encoded_bytes().ends_with(b"/")
    }

    /// Returns the path of the file itself, with its name appended if `dest` is a directory.
    fn destination(&self) -> Result<PathBuf, Failure> {
        let mut dest = self.dest.0.clone();
        if self.follow.0
            && dest.is_symlink()
            && !dest.is_dir()
            && let Ok(target) = fs::canonicalize(&dest)
        {
            dest = target;
        }
        if self.is_dir() || dest.is_dir() {
            let name = match (&self.original_basename, &self.src) {
                (Some(name), _) => Path::new(name).file_name(),
                (None, Some(src)) if self.remote_src.0 && tree::is_contents(src) => {
                    Some("".as_ref())
                }
                (None, Some(src)) if self.remote_src.0 => src.file_name(),
                _ => None,
            };
            let Some(name) = name else {
                return Err(Failure::new(format!(
                    "can not use content with a dir as dest: {}",
                    self.dest.display()
                )));
            };
            dest.push(name);
        }
        Ok(dest)
    }

    fn place(
        &self,
        src: &Path,
        dest: &Path,
        mut outcome: Outcome,
        existed: bool,
        context: &Context,
    ) -> Result<Outcome, Failure> {
        // In check mode, a file of the controller may go to a directory that an earlier task would have created.
        if !context.check || self.remote_src.0 {
            self.create_dir(dest, context)?;
        }
        if context.check {
            return Ok(outcome);
        }
        if self.backup.0 && existed {
            outcome = outcome.with("backup_file", files::back_up(dest)?.display().to_string());
        }
        let validate = |path: &Path| self.validated(path, context);
        let mut mode = self.attributes()?.mode;
        let mut writing = files::Writing {
            validate: Some(&validate),
            in_place: context.unsafe_writes,
            inherit: Inherit::File,
            ..files::Writing::default()
        };
        if let Some(content) = &self.content {
            writing.mode = mode.as_ref();
            return files::write_with(dest, &mut content.as_slice(), &writing).map(|()| outcome);
        }

        let mut file = fs::File::open(src).map_err(|error| files::cannot("read", src, &error))?;
        if self.remote_src.0 {
            // As in Ansible, only a file that replaces another one gets the mode of its source.
            let source = file.metadata().map_err(|error| files::cannot("read", src, &error))?;
            if dest.symlink_metadata().is_ok() {
                let bits = source.permissions().mode();
                let bits = mode.and_then(|mode| mode.apply(bits, false)).unwrap_or(bits);
                mode = Some(Mode::from_bits(bits));
            }
            writing.inherit = Inherit::Nothing;
            writing.modified = source.modified().ok();
        }
        writing.mode = mode.as_ref();
        files::write_with(dest, &mut file, &writing)?;
        Ok(outcome)
    }

    /// Creates the directories of `dest: /a/b/`. The directory of a file must already exist.
    fn create_dir(&self, dest: &Path, context: &Context) -> Result<(), Failure> {
        let above = dest.parent().filter(|dir| !dir.as_os_str().is_empty());
        let Some(dir) = above.filter(|dir| !dir.exists()) else {
            return Ok(());
        };
        if !self.is_dir() {
            return Err(Failure::new(format!(
                "Destination directory {} does not exist",
                dir.display()
            )));
        }
        if context.check { Ok(()) } else { self.create_with_parents(dir) }
    }

    /// Creates the missing directories of a path, each with the owner and `directory_mode`.
    fn create_with_parents(&self, dir: &Path) -> Result<(), Failure> {
        let is_missing = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
        let missing: Vec<_> = dir.ancestors().take_while(is_missing).collect();
        fs::create_dir_all(dir).map_err(|error| files::cannot("create", dir, &error))?;
        let attributes = Attributes { mode: self.directory_mode.clone(), ..self.attributes()? };
        missing.into_iter().try_for_each(|dir| attributes.apply(dir, true, false).map(drop))
    }

    fn validated(&self, path: &Path, context: &Context) -> Result<(), Failure> {
        match validation::run(self.validate.as_ref(), path, context)? {
            Some(output) if !output.success() => Err(Failure::new("failed to validate")
                .with("exit_status", output.rc)
                .with("stdout", output.stdout)
                .with("stderr", output.stderr)),
            _ => Ok(()),
        }
    }

    fn diff(&self, src: &Path, dest: &Path) -> Diff {
        let beginning = |path| file_diff::beginning(path, self.diff_limit);
        let before = beginning(dest);
        let after = self.content.clone().unwrap_or_else(|| beginning(src));
        let name = dest.display().to_string();
        Diff {
            before_header: if dest.exists() { name.clone() } else { String::new() },
            after_header: self.diff_header.clone().unwrap_or(name),
            ..file_diff::between(&before, &after, self.diff_limit)
        }
    }
}

fn no_limit() -> u64 {
    u64::MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn copy(arguments: serde_json::Value, context: &Context) -> Result<Outcome, Failure> {
        serde_json::from_value::<Copy>(arguments).expect("arguments").run(context)
    }

    #[test]
    fn file_is_replaced_only_when_contents_differ() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let (src, dest) = (dir.path().join("src"), dir.path().join("dest"));
        fs::write(&src, "new").expect("write file");
        let arguments = json!({"src": src, "dest": dest, "mode": "0600"});
        let context = Context::default();
        let first = copy(arguments.clone(), &context).expect("copy");
        assert!(first.changed);
        assert_eq!(first.result["md5sum"], "22af645d1859cb5ca6da0c484f1f37ea");
        assert!(!copy(arguments.clone(), &context).expect("copy").changed);
        fs::write(&dest, "other").expect("write file");
        let check = Context { check: true, diff: true, ..Context::default() };
        let outcome = copy(arguments, &check).expect("run in check mode");
        assert!(outcome.changed && outcome.diff[0].after == "new");
        assert_eq!(fs::read_to_string(&dest).expect("read"), "other");
    }

    #[test]
    fn source_is_requested_only_when_contents_differ() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let dest = dir.path().join("dest");
        fs::write(&dest, "same").expect("write file");
        let copy = |checksum: &str| {
            copy(json!({"source_checksum": checksum, "dest": dest}), &Context::default())
                .expect("response")
        };
        let same = files::checksum(&dest).expect("checksum");
        assert!(copy(&same).result.get("needs_source").is_none());
        assert_eq!(copy("0000").result["needs_source"], true);
    }

    #[test]
    fn directory_is_copied_once_with_its_modes() {
        let base = tempfile::tempdir().expect("create temporary directory");
        let (src, dest) = (base.path().join("src"), base.path().join("dest"));
        fs::create_dir_all(src.join("sub")).expect("create");
        fs::write(src.join("sub/f"), "x").expect("write file");
        fs::set_permissions(src.join("sub/f"), fs::Permissions::from_mode(0o604)).expect("mode");
        let arguments = json!({
            "src": format!("{}/", src.display()), "dest": dest, "remote_src": true,
            "mode": "preserve",
        });
        let context = Context::default();
        assert!(copy(arguments.clone(), &context).expect("copy").changed);
        let metadata = fs::metadata(dest.join("sub/f")).expect("must exist");
        assert_eq!(metadata.permissions().mode() & 0o7777, 0o604);
        assert!(!copy(arguments, &context).expect("copy").changed);
    }

    #[test]
    fn remote_source_gives_its_mode_only_to_replacements() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let (src, dest) = (dir.path().join("src"), dir.path().join("dest"));
        let mode_after = |text: &str| {
            fs::write(&src, text).expect("write file");
            fs::set_permissions(&src, fs::Permissions::from_mode(0o701)).expect("mode");
            let arguments = json!({"src": src, "dest": dest, "remote_src": true});
            copy(arguments, &Context::default()).expect("copy");
            fs::metadata(&dest).expect("must exist").permissions().mode() & 0o7777
        };
        assert_eq!(mode_after("first"), 0o666 & !crate::system::umask());
        assert_eq!(mode_after("second"), 0o701);
    }

    #[test]
    fn file_is_not_installed_when_validation_fails() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let (src, dest) = (dir.path().join("src"), dir.path().join("dest"));
        fs::write(&src, "new").expect("write file");
        let arguments = json!({"src": src, "dest": dest, "validate": "grep -q old %s"});
        let failure = copy(arguments, &Context::default()).expect_err("must be rejected");
        assert_eq!(failure.msg, "failed to validate");
        assert!(!dest.exists());
    }
}
