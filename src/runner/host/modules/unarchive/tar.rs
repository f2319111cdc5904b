//! Archives handled by GNU tar.

use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use super::comparisons::{Comparisons, Key};
use super::{Difference, Job, gzip, text};
use crate::module_utils::process::{Input, Output, Process};
use crate::module_utils::tasks::stop_requested;
use crate::module_utils::{Context, Failure, commands, glob};

/// Lets tar read as much from a pipe at a time, instead of 10 KiB.
const LARGE_READS: &str = "--record-size=262144";
/// Options with which tar compares and lists the files.
const COMPARE: &[&str] = &["--diff", "--verbose"];

static COMPARISONS: Comparisons = Comparisons::new();

/// Compression of an archive.
#[derive(Debug)]
pub(super) struct Kind {
    /// Ansible's name of its handler.
    pub name: &'static str,
    option: Option<&'static str>,
}

/// In the order in which they are tried.
pub(super) const KINDS: &[Kind] = &[
    Kind { name: "TgzArchive", option: Some("-z") },
    Kind { name: "TarArchive", option: None },
    Kind { name: "TarBzipArchive", option: Some("-j") },
    Kind { name: "TarXzArchive", option: Some("-J") },
    Kind { name: "TarZstdArchive", option: Some("--use-compress-program=zstd") },
];

pub(super) struct Tar {
    pub kind: &'static Kind,
    program: String,
    pub files: Vec<String>,
    /// Comparison with the files in the directory.
    comparison: Output,
}

impl Tar {
    /// Opens the archive, or returns the reason why it is not of this kind.
    pub(super) fn open(job: &Job, kind: &'static Kind) -> Result<Result<Self, String>, Failure> {
        let context = job.context;
        let Some(program) = ["gtar", "tar"].iter().find_map(|name| commands::find(context, name))
        else {
            return Ok(
                Err("Unable to find required 'gtar' or 'tar' binary in the path".to_owned()),
            );
        };
        let mut tar = Self {
            kind,
            program: text(&program),
            files: Vec::new(),
            comparison: Output::default(),
        };
        let version = Process::new(&program).arg("--version").in_context(context).run()?.stdout;
        if !(version.starts_with("tar") && version.contains("GNU")) {
            let found = if version.starts_with("bsdtar") { "bsd" } else { "None" };
            return Ok(Err(format!(
                "Command \"{}\" detected as tar type {found}. GNU tar required.",
                tar.program
            )));
        }
        // This also lists the files, so that the archive is decompressed only once.
        tar.comparison = tar.compare(job)?;
        let names = match tar.comparison.rc {
            0 | 1 => compared(&tar.comparison.stdout),
            _ => {
                let (_, output) = tar.run(job, &["--list"], false, None)?;
                if !output.success() {
                    return Ok(Err(format!(
                        "Command \"{}\" could not handle archive: Unable to list files in the archive: {}",
                        tar.program, output.stderr
                    )));
                }
                output.stdout.lines().map(unquote).collect()
            }
        };
        let excluded = |name: &String| {
            job.task
                .exclude
                .0
                .iter()
                .any(|pattern| glob::matches(pattern.trim_end_matches('/'), name))
        };
        // tar extracts absolute names relative to the directory.
        let names =
            names.into_iter().map(|name| name.strip_prefix('/').unwrap_or(&name).to_owned());
        tar.files = names.filter(|name| !excluded(name)).collect();
        if tar.files.is_empty() {
            return Ok(Err(format!(
                "Command \"{}\" found no files in archive. Empty archive files are not supported.",
                tar.program
            )));
        }
        Ok(Ok(tar))
    }

    pub(super) fn difference(&self, job: &Job) -> Result<Difference, Failure> {
        let root = rustix::process::geteuid().is_root();
        let lines = self.comparison.stdout.lines().chain(self.comparison.stderr.lines());
        let differs = lines
            .filter(|line| !line.ends_with(": : Warning: Cannot stat: No such file or directory"))
            .any(|line| {
                let ends = |end: &str| line.ends_with(end);
                root && job.task.owner.is_none() && ends(": Uid differs")
                    || root && job.task.group.is_none() && ends(": Gid differs")
                    || job.task.mode.is_none() && ends(": Mode differs")
                    || ends(": Mod time differs")
                    || ends(": Warning: Cannot stat: No such file or directory")
                    || line.contains(": Invalid owner")
                    || line.contains(": Invalid group")
                    || ends(": Symlink differs")
                    || ends(": Contents differ")
                    || ends(": Size differs")
            });
        Ok(Difference { differs, ..Difference::default() })
    }

    pub(super) fn unpack(&self, job: &Job) -> Result<(Vec<String>, Output), Failure> {
        let extract = &["--extract"];
        // After a failure, tar runs again with gzip, which has the message. Other options may not allow that.
        if let Some((plain, verdict)) = self.decompressed(job).filter(|_| !has_options(job)) {
            let (_, output) = self.run(job, extract, true, Some(plain))?;
            if output.success() && verdict.is_intact() {
                return Ok((self.command(job, extract, true, false), output));
            }
            if stop_requested() {
                return Err(Failure::new(format!(
                    "cannot unpack {}: the task was stopped",
                    job.src.display()
                )));
            }
        }
        self.run(job, extract, true, None)
    }

    fn decompressed(&self, job: &Job) -> Option<(Input, gzip::Verdict)> {
        (self.kind.option == Some("-z")).then(|| gzip::open(&job.src))?
    }

    /// Compares the archive with the directory, unless neither has changed since they were last compared.
    fn compare(&self, job: &Job) -> Result<Output, Failure> {
        let archive = std::fs::canonicalize(&job.src).unwrap_or_else(|_| job.src.clone());
        // Neither the wanted owner nor a slash after the directory changes what tar compares.
        let mut command = self.command(job, COMPARE, false, false);
        if let Some(dest) = command.iter_mut().find(|word| **word == text(&job.dest)) {
            *dest = text(job.dest.components().as_path());
        }
        command.push(text(&archive));
        let key = Key { command, environment: job.context.environment.clone() };
        if let Some(output) = COMPARISONS.get(&key) {
            return Ok(output);
        }
        let began = SystemTime::now();
        let output = self.compare_files(job)?;
        if let Some(mut paths) = compared_paths(job, &output) {
            // tar looks up the names of owners.
            paths.extend([archive, "/etc/passwd".into(), "/etc/group".into()]);
            COMPARISONS.insert(key, paths, began, &output);
        }
        Ok(output)
    }

    fn compare_files(&self, job: &Job) -> Result<Output, Failure> {
        let run = |input| Ok(self.run(job, COMPARE, true, input)?.1);
        if let Some((plain, _)) = self.decompressed(job) {
            let output: Output = run(Some(plain))?;
            if matches!(output.rc, 0 | 1) {
                return Ok(output);
            }
        }
        run(None)
    }

    /// Runs tar with the given operation; `as_wanted` adds the owner and mode of the task. `plain` is the archive
    /// without its compression.
    fn run(
        &self,
        job: &Job,
        to: &[&str],
        as_wanted: bool,
        plain: Option<Input>,
    ) -> Result<(Vec<String>, Output), Failure> {
        let command = self.command(job, to, as_wanted, plain.is_some());
        let output = process(job.context, &command)?.cwd(&job.dest).run_with(plain)?;
        Ok((command, output))
    }

    /// Returns the command line for [`Self::run`].
    fn command(&self, job: &Job, to: &[&str], as_wanted: bool, is_plain: bool) -> Vec<String> {
        let task = &job.task;
        let mut command = vec![self.program.clone()];
        command.extend(to.iter().map(|&option| option.to_owned()));
        command.extend(["-C".to_owned(), text(&job.dest)]);
        command
            .extend(if is_plain { Some(LARGE_READS) } else { self.kind.option }.map(str::to_owned));
        if !task.extra_opts.0.is_empty() {
            command.push("--show-transformed-names".to_owned());
            command.extend(task.extra_opts.0.clone());
        }
        if as_wanted {
            let owner = task.owner.as_ref().map(|owner| format!("--owner={}", owner.0));
            let group = task.group.as_ref().map(|group| format!("--group={}", group.0));
            command.extend(owner.into_iter().chain(group));
            command.extend(task.keep_newer.0.then(|| "--keep-newer-files".to_owned()));
        }
        let excluded = task.exclude.0.iter();
        command.extend(excluded.map(|path| format!("--exclude={}", path.trim_end_matches('/'))));
        command.extend(["-f".to_owned(), if is_plain { "-".to_owned() } else { text(&job.src) }]);
        command.extend(task.include.0.clone());
        command
    }
}

/// Creates a process with messages in English.
pub(super) fn process(context: &Context, command: &[String]) -> Result<Process, Failure> {
    let (program, arguments) = command.split_first().ok_or_else(|| Failure::new("no command"))?;
    Ok(commands::command(context, program)?.args(arguments).env("LANG", "C.UTF-8"))
}

/// Returns whether tar gets options whose effect is not known here.
fn has_options(job: &Job) -> bool {
    job.task.extra_opts.0.iter().any(|option| !option.starts_with("--strip"))
        || job.context.environment.contains_key("TAR_OPTIONS")
}

/// Returns the files that a comparison has read in the directory, or `None` if it may have read others.
fn compared_paths(job: &Job, output: &Output) -> Option<Vec<PathBuf>> {
    if has_options(job) || !matches!(output.rc, 0 | 1) || !output.stderr.is_empty() {
        return None;
    }
    let path = |name: String| {
        let is_below = |part| matches!(part, Component::Normal(_) | Component::CurDir);
        Path::new(&name).components().all(is_below).then(|| job.dest.join(name))
    };
    compared(&output.stdout).into_iter().map(path).collect()
}

/// Returns the names in the output of `tar --diff --verbose`. After each name, lines of the form `NAME: Size differs` tell its
/// differences, with `\:` for each colon in the name
/// and without the slash of a directory.
fn compared(output: &str) -> Vec<String> {
    let mut names: Vec<&str> = Vec::new();
    for line in output.lines() {
        let difference = names
            .last()
            .map(|name| format!("{}: ", name.trim_end_matches('/').replace(':', "\\:")));
        if !difference.is_some_and(|start| line.starts_with(&start)) {
            names.push(line);
        }
    }
    names.into_iter().map(unquote).collect()
}

/// Unquotes a name in tar's listing: `\n`, `\\`, `\303\244`.
fn unquote(name: &str) -> String {
    let mut bytes = Vec::new();
    let mut rest = name.as_bytes();
    while let Some((first, more)) = rest.split_first() {
        rest = more;
        if *first != b'\\' {
            bytes.push(*first);
            continue;
        }
        let octal = more.get(..3).and_then(|digits| std::str::from_utf8(digits).ok());
        if let Some(byte) = octal.and_then(|digits| u8::from_str_radix(digits, 8).ok()) {
            bytes.push(byte);
            rest = more.get(3..).unwrap_or_default();
            continue;
        }
        let (escaped, length) = match more.first() {
            Some(b'n') => (b'\n', 1),
            Some(b't') => (b'\t', 1),
            Some(b'\\') => (b'\\', 1),
            _ => (b'\\', 0),
        };
        bytes.push(escaped);
        rest = more.get(length..).unwrap_or_default();
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn comparison_lists_each_name_once() {
        let output = "a/\na: Mode differs\na/x\na/x: Size differs\na/x: Mod time differs\na/y: z\na/y\\: z: Mode differs\nb\n";
        assert_eq!(super::compared(output), ["a/", "a/x", "a/y: z", "b"]);
    }

    #[test]
    fn names_are_unquoted() {
        assert_eq!(super::unquote(r"a\303\244\\b\nc"), "aä\\b\nc");
        assert_eq!(super::unquote(r"a\q"), r"a\q");
    }
}
