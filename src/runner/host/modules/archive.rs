//! `archive`: packs files with the host's tar or zip, or compresses a single file.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, HostPath, Text, TextList};
use crate::module_utils::files::{self, Attributes};
use crate::module_utils::glob::files_matching;
use crate::module_utils::mode::Mode;
use crate::module_utils::process::Process;
use crate::module_utils::shell_words::{expand_user, expand_variables};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, commands, glob,
};

/// Packs files and directories into an archive, or compresses a single file. Uses the host's GNU tar and zip.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Archive {
    /// Paths to pack on the managed host: files, directories or shell-style patterns.
    path: TextList,
    /// Path of the archive. Required for several files or a directory. Default: the path of the
    /// file with the extension of `format`.
    dest: Option<HostPath>,
    /// Compression or archive format. With `bz2`, `gz` and `xz`, several files are packed with tar
    /// first. Default: `gz`.
    #[serde(default)]
    format: Format,
    /// Paths or patterns to leave out of `path`.
    #[serde(default)]
    exclude_path: TextList,
    /// Shell-style patterns of files to leave out of the archive.
    exclusion_patterns: Option<TextList>,
    /// Create an archive even for a single file, instead of only compressing it. Default: `false`.
    #[serde(default)]
    force_archive: Flag,
    /// Remove the files after packing them. Default: `false`.
    #[serde(default)]
    remove: Flag,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file: quoted octal digits (`"0644"`) or symbolic (`u=rw,g=r,o=r`).
    mode: Option<Mode>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Format {
    Bz2,
    #[default]
    Gz,
    Tar,
    Xz,
    Zip,
}

impl Format {
    fn word(self) -> &'static str {
        match self {
            Self::Bz2 => "bz2",
            Self::Gz => "gz",
            Self::Tar => "tar",
            Self::Xz => "xz",
            Self::Zip => "zip",
        }
    }

    /// Returns the compression program, and tar's option for it.
    fn program(self) -> Option<(&'static str, &'static str)> {
        match self {
            Self::Bz2 => Some(("bzip2", "-j")),
            Self::Gz => Some(("gzip", "-z")),
            Self::Xz => Some(("xz", "-J")),
            Self::Tar | Self::Zip => None,
        }
    }
}

impl Module for Archive {
    const DECLARATION: Declaration =
        Declaration::new("archive", Repeat::Unsafe, Locking::None, ClusterEffect::None)
            .harmless_with("`remove: false`");
    const WRITES_FILES: bool = true;

    fn repeat(&self) -> Repeat {
        // After the files are removed, a second run would create an archive without them.
        if self.remove.0 { Self::DECLARATION.repeat } else { Repeat::Converges }
    }

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let job = Job::new(&self, context)?;
        let mut outcome = Outcome::default();
        let mut packed = Vec::new();
        let mut state = "absent";
        let there: Vec<&PathBuf> =
            job.paths.iter().filter(|path| path.symlink_metadata().is_ok()).collect();
        let missing: Vec<String> = job
            .paths
            .iter()
            .filter(|path| path.symlink_metadata().is_err())
            .map(|p| text(p))
            .collect();
        if there.is_empty() {
            if job.dest.exists() {
                state = if is_archive(&job.dest) { "archive" } else { "compress" };
            }
        } else if context.check {
            outcome.changed = job.pack || !job.dest.exists();
        } else {
            let new = context.scratch.join("archive");
            if job.pack || matches!(self.format, Format::Zip | Format::Tar) {
                let members = job.members(&there);
                job.build(&members, &new)?;
                packed = members;
                // In a zip archive, directories have other names than on disk.
                packed.retain(|path| self.format != Format::Zip || !path.is_dir());
                state = if missing.is_empty() || !job.pack { "archive" } else { "incomplete" };
                outcome.changed = job.listing(&new)? != job.listing(&job.dest)?;
            } else if let Some(path) = there.first() {
                outcome.changed = job.compress(path, &new)?;
                packed = vec![(*path).clone()];
                state = "compress";
            }
            if outcome.changed {
                let mut file =
                    fs::File::open(&new).map_err(|error| files::cannot("read", &new, &error))?;
                files::write(&job.dest, &mut file, None, context.unsafe_writes)?;
            }
            if self.remove.0 {
                job.remove(&packed)?;
            }
        }
        if job.dest.exists() {
            let (owner, group, mode) = (self.owner.clone(), self.group.clone(), self.mode.clone());
            let attributes = Attributes { owner, group, mode };
            outcome.changed |= attributes.apply(&job.dest, false, context.check)?;
        }
        let texts = |paths: &[PathBuf]| paths.iter().map(|path| text(path)).collect::<Vec<_>>();
        let outcome = outcome
            .with("archived", texts(&packed))
            .with("dest", text(&job.dest))
            .with("dest_state", state)
            .with("arcroot", job.root.clone())
            .with("missing", missing)
            .with("expanded_paths", texts(&job.expanded))
            .with("expanded_exclude_paths", texts(&job.excluded));
        Ok(files::describe_existing(outcome, &job.dest))
    }
}

impl Archive {
    /// Returns a failure with the paths, and with the properties of a single existing path.
    fn refusal(&self, msg: &str) -> Failure {
        let path = self.path.0.join(", ");
        let outcome = Outcome::default().with("path", path.clone());
        let described = files::describe_existing(outcome, Path::new(&path));
        Failure { result: described.result, ..Failure::new(msg) }
    }
}

/// The files to pack and their destination.
struct Job<'a> {
    task: &'a Archive,
    context: &'a Context,
    expanded: Vec<PathBuf>,
    excluded: Vec<PathBuf>,
    /// Files and directories to pack, sorted.
    paths: Vec<PathBuf>,
    dest: PathBuf,
    /// Common parent directory of all paths, with a trailing slash.
    root: String,
    /// Creates an archive instead of compressing a single file.
    pack: bool,
}

impl<'a> Job<'a> {
    fn new(task: &'a Archive, context: &'a Context) -> Result<Self, Failure> {
        let (expanded, magic) = expand(&task.path.0, context);
        let (excluded, _) = expand(&task.exclude_path.0, context);
        let paths: BTreeSet<PathBuf> =
            expanded.iter().filter(|path| !excluded.contains(path)).cloned().collect();
        let paths: Vec<PathBuf> = paths.into_iter().collect();
        let Some(first) = paths.first() else {
            let joined =
                |paths: &[PathBuf]| paths.iter().map(|p| text(p)).collect::<Vec<_>>().join(", ");
            return Err(task
                .refusal("Error, no source paths were found")
                .with("expanded_paths", joined(&expanded))
                .with("expanded_exclude_paths", joined(&excluded)));
        };
        let pack = task.force_archive.0 || magic || first.is_dir() || paths.len() > 1;
        let dest = match &task.dest {
            Some(dest) => dest.0.clone(),
            None if pack => {
                let msg = "Error, must specify \"dest\" when archiving multiple files or trees";
                return Err(task.refusal(msg).with("dest", "None"));
            }
            None => PathBuf::from(format!("{}.{}", first.display(), task.format.word())),
        };
        if task.remove.0 && paths.iter().any(|path| path.is_dir() && dest.starts_with(path)) {
            let msg =
                "Error, created archive can not be contained in source paths when remove=true";
            return Err(task.refusal(msg));
        }
        let root = common_dir(&paths);
        Ok(Self { task, context, expanded, excluded, paths, dest, root, pack })
    }

    /// Returns files and directories in the order in which they are packed.
    fn members(&self, targets: &[&PathBuf]) -> Vec<PathBuf> {
        let mut members = Vec::new();
        for target in targets {
            match target.is_dir() {
                true => below(target, &mut members),
                false => members.push((*target).clone()),
            }
        }
        let patterns = self.task.exclusion_patterns.as_ref().map(|list| list.0.as_slice());
        members.retain(|path| {
            let name = match self.task.format {
                Format::Zip => text(path),
                _ => self.name(path),
            };
            !patterns.unwrap_or_default().iter().any(|pattern| glob::matches(pattern, &name))
        });
        members
    }

    /// Returns the name of a file within the archive.
    fn name(&self, path: &Path) -> String {
        let path = text(path);
        path.strip_prefix(&self.root).unwrap_or(&path).to_owned()
    }

    fn build(&self, members: &[PathBuf], new: &Path) -> Result<(), Failure> {
        let names: Vec<String> = members.iter().map(|path| self.name(path)).collect();
        let dir = if self.root.is_empty() { "/" } else { self.root.as_str() };
        let command =
            match self.task.format {
                Format::Zip => {
                    let file = new.with_extension("zip");
                    let list = names.join("\n") + "\n";
                    let zip =
                        commands::command(self.context, "zip")?.args(["-q", "-X", "-@"]).arg(&file);
                    let output = zip.stdin(list.into_bytes()).cwd(dir).run()?;
                    return match output.success() {
                        true => fs::rename(&file, new)
                            .map_err(|error| files::cannot("write", new, &error)),
                        false => Err(self
                            .write_failure("zip", &format!("{}{}", output.stdout, output.stderr))),
                    };
                }
                format => {
                    let list: Vec<u8> = names.iter().flat_map(|n| n.bytes().chain([0])).collect();
                    let tar = commands::command(self.context, "tar")?;
                    let tar = tar.args(format.program().map(|(_, option)| option));
                    tar.args(["--create", "--no-recursion", "--null", "-T", "-", "-f"])
                        .arg(new)
                        .stdin(list)
                }
            };
        let output = command.cwd(dir).run()?;
        match output.success() {
            true => Ok(()),
            false => Err(self.write_failure(self.task.format.word(), &output.stderr)),
        }
    }

    fn write_failure(&self, format: &str, why: &str) -> Failure {
        let format = match format {
            "zip" | "tar" => format.to_owned(),
            other => format!("tar.{other}"),
        };
        let dest = self.dest.display();
        Failure::new(format!("Error when writing {format} archive at {dest}: {}", why.trim()))
    }

    /// Lists the entries with their metadata; archives with equal lists are considered equal.
    fn listing(&self, path: &Path) -> Result<BTreeSet<String>, Failure> {
        if !path.exists() {
            return Ok(BTreeSet::new());
        }
        let command = match self.task.format {
            Format::Zip => commands::command(self.context, "unzip")?.arg("-v"),
            format => {
                let tar = commands::command(self.context, "tar")?;
                let tar = tar.args(format.program().map(|(_, option)| option));
                tar.args(["--list", "-v", "--full-time", "--numeric-owner", "-f"])
            }
        };
        let output = command.arg(path).run()?;
        // Lines about the archive itself contain its path.
        let lines = output.stdout.lines().filter(|line| !line.starts_with("Archive:"));
        Ok(lines.map(str::to_owned).collect())
    }

    /// Compresses one file; returns whether the destination differs.
    fn compress(&self, path: &Path, new: &Path) -> Result<bool, Failure> {
        let failed = |why: &str| {
            Failure::new(format!("Unable to write to compressed file: {}", why.trim()))
                .with("path", text(path))
                .with("dest", text(&self.dest))
        };
        let Some((program, _)) = self.task.format.program() else {
            return Err(failed("no compression"));
        };
        let program = commands::program(self.context, program)?;
        let script = "exec \"$0\" -c < \"$1\" > \"$2\"";
        let output = Process::shell(script)
            .arg(&program)
            .arg(path)
            .arg(new)
            .in_context(self.context)
            .run()?;
        if !output.success() {
            return Err(failed(&output.stderr));
        }
        let compare = "\"$0\" -dc < \"$1\" | cmp -s - \"$2\"";
        let same = self.dest.exists()
            && Process::shell(compare).arg(&program).arg(&self.dest).arg(path).run()?.success();
        Ok(!same)
    }

    fn remove(&self, packed: &[PathBuf]) -> Result<(), Failure> {
        let mut left = Vec::new();
        for path in packed.iter().chain(&self.paths) {
            let Ok(metadata) = path.symlink_metadata() else { continue };
            let removed = match metadata.is_dir() {
                true => fs::remove_dir_all(path),
                false => fs::remove_file(path),
            };
            if removed.is_err() {
                left.push(text(path));
            }
        }
        match left.is_empty() {
            true => Ok(()),
            false => Err(Failure::new("Error deleting some source files: ")
                .with("dest", text(&self.dest))
                .with("files", left)),
        }
    }
}

fn text(path: &Path) -> String {
    path.to_string_lossy().into_owned()
}

/// Expands patterns to paths; also returns whether there was a pattern.
fn expand(paths: &[String], context: &Context) -> (Vec<PathBuf>, bool) {
    let mut magic = false;
    let mut expanded = Vec::new();
    for path in paths {
        let path = expand_variables(path, &context.environment);
        let path = PathBuf::from(expand_user(&path, &context.environment));
        match path.to_string_lossy().contains(['*', '?']) {
            true => {
                magic = true;
                expanded.extend(files_matching(&path));
            }
            false => expanded.push(path),
        }
    }
    (expanded, magic)
}

/// Returns the common parent directory of all paths, with a trailing slash.
fn common_dir(paths: &[PathBuf]) -> String {
    let dirs: Vec<String> = paths
        .iter()
        .map(|path| {
            path.parent().map(text).unwrap_or_default().trim_end_matches('/').to_owned() + "/"
        })
        .collect();
    let mut common = dirs.first().cloned().unwrap_or_default();
    for dir in &dirs {
        while !dir.starts_with(&common) {
            let shorter = common.trim_end_matches('/').rfind('/').map_or(0, |at| at + 1);
            common.truncate(shorter);
        }
    }
    common
}

fn below(dir: &Path, found: &mut Vec<PathBuf>) {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    let (dirs, files): (Vec<_>, Vec<_>) =
        paths.into_iter().partition(|path| path.symlink_metadata().is_ok_and(|m| m.is_dir()));
    found.extend(dirs.iter().cloned());
    found.extend(files);
    dirs.iter().for_each(|dir| below(dir, found));
}

fn is_archive(path: &Path) -> bool {
    let name = text(path).to_lowercase();
    [".tar", ".tar.gz", ".tar.bz2", ".tar.xz", ".tgz", ".tbz2", ".zip"]
        .iter()
        .any(|end| name.ends_with(end))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value as Json, json};

    fn archive(arguments: Json, scratch: &Path) -> Result<Outcome, Failure> {
        let context = Context { scratch: scratch.to_owned(), ..Context::default() };
        serde_json::from_value::<Archive>(arguments).expect("arguments").run(&context)
    }

    fn dir() -> tempfile::TempDir {
        let dir = tempfile::tempdir().expect("create temporary directory");
        fs::create_dir_all(dir.path().join("in/d")).expect("create directory");
        fs::write(dir.path().join("in/f"), "f").expect("write file");
        fs::write(dir.path().join("in/d/g h"), "g").expect("write file");
        dir
    }

    #[test]
    fn directory_is_packed_only_once() {
        let dir = dir();
        let base = dir.path();
        for format in ["gz", "tar", "zip"] {
            let arguments = json!({"path": base.join("in"), "dest": base.join("out").with_extension(format), "format": format});
            let done = archive(arguments.clone(), base).expect("pack");
            assert!(done.changed, "{format}");
            let archived = done.result["archived"].as_array().expect("list").len();
            assert_eq!(archived, if format == "zip" { 2 } else { 3 }, "{format}");
            assert_eq!(done.result["arcroot"], json!(format!("{}/", base.display())));
            assert!(!archive(arguments, base).expect("must exist").changed, "{format}");
        }
    }

    #[test]
    fn single_file_is_compressed_and_removed() {
        let dir = dir();
        let base = dir.path();
        let arguments = json!({"path": base.join("in/f"), "remove": true});
        let done = archive(arguments, base).expect("compress");
        assert_eq!(done.result["dest_state"], "compress");
        assert!(base.join("in/f.gz").exists() && !base.join("in/f").exists());
    }

    #[test]
    fn missing_paths_are_reported() {
        let dir = dir();
        let base = dir.path();
        let failure =
            archive(json!({"path": base.join("nosuch*")}), base).expect_err("must be rejected");
        assert_eq!(failure.msg, "Error, no source paths were found");
        let failure =
            archive(json!({"path": base.join("in")}), base).expect_err("must be rejected");
        assert!(failure.msg.starts_with("Error, must specify \"dest\""));
    }
}
