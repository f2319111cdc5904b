//! Queries git for commits, branches and tags, locally and on the remote.

use std::fs;
use std::path::{Path, PathBuf};

use super::{Git, git_dir};
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, Failure, commands};

/// A repository, its working tree and the task.
pub(super) struct Repository<'a> {
    pub task: &'a Git,
    pub context: &'a Context,
    /// URL of the repository; a local path has the prefix `file://`.
    pub repo: String,
    pub dest: Option<PathBuf>,
    pub program: String,
}

impl<'a> Repository<'a> {
    pub(super) fn new(
        task: &'a Git,
        repo: String,
        dest: Option<PathBuf>,
        context: &'a Context,
    ) -> Result<Self, Failure> {
        let program = match &task.executable {
            Some(path) => path.display().to_string(),
            None => commands::program(context, "git")?.display().to_string(),
        };
        Ok(Self { task, context, repo, dest, program })
    }

    pub(super) fn version(&self) -> &str {
        &self.task.version.0
    }

    pub(super) fn remote(&self) -> &str {
        &self.task.remote.0
    }

    pub(super) fn dir(&self) -> &Path {
        self.dest.as_deref().unwrap_or(Path::new("/"))
    }

    /// Runs git in a directory.
    pub(super) fn run_in(&self, dir: Option<&Path>, arguments: &[&str]) -> Result<Output, Failure> {
        let mut command = match &self.task.umask {
            // Only a shell can set the umask of a single command.
            Some(serde_json::Value::String(mask)) => Process::shell("umask \"$0\"; exec \"$@\"")
                .arg(mask)
                .arg(&self.program)
                .args(arguments),
            _ => Process::new(&self.program).args(arguments),
        };
        command = command.in_context(self.context).env("LC_ALL", "C.UTF-8").env("LANGUAGE", "C");
        command = command.env("GIT_TERMINAL_PROMPT", "0");
        command = command.env("GIT_SSH_COMMAND", self.task.ssh_command(self.context));
        if let Some(dir) = dir {
            command = command.cwd(dir);
        }
        command.run()
    }

    /// Runs git in the working copy.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<Output, Failure> {
        self.run_in(Some(self.dir()), arguments)
    }

    /// Runs git in a directory; fails if git does.
    pub(super) fn must_in(
        &self,
        dir: Option<&Path>,
        arguments: &[&str],
    ) -> Result<Output, Failure> {
        let output = self.run_in(dir, arguments)?;
        if output.success() {
            return Ok(output);
        }
        let words = std::iter::once(self.program.as_str()).chain(arguments.iter().copied());
        let command = shlex::try_join(words).unwrap_or_default();
        Err(failed(output.stderr.trim_end(), &output).with("cmd", command))
    }

    pub(super) fn must(&self, arguments: &[&str]) -> Result<Output, Failure> {
        self.must_in(Some(self.dir()), arguments)
    }

    /// Returns the commit that is checked out.
    pub(super) fn commit(&self) -> Result<String, Failure> {
        Ok(self.run(&["rev-parse", "HEAD"])?.stdout.trim_end_matches('\n').to_owned())
    }

    /// Returns whether tracked files have uncommitted changes.
    pub(super) fn has_local_changes(&self) -> Result<bool, Failure> {
        if self.task.bare.0 {
            return Ok(false);
        }
        let status = self.run(&["status", "--porcelain"])?.stdout;
        Ok(status.lines().any(|line| !line.starts_with("??")))
    }

    /// Returns the directory in which the name of a remote is resolved; a URL needs none.
    fn lookup_dir(&self) -> Option<&Path> {
        self.dest.as_deref().filter(|dest| dest.exists())
    }

    fn remote_has(&self, remote: &str, kind: &str, name: &str) -> Result<bool, Failure> {
        let option = if kind == "tags" { "-t" } else { "-h" };
        let reference = format!("refs/{kind}/{name}");
        let output = self.must_in(self.lookup_dir(), &["ls-remote", remote, option, &reference])?;
        Ok(output.stdout.contains(name))
    }

    pub(super) fn is_remote_branch(&self, remote: &str, name: &str) -> Result<bool, Failure> {
        self.remote_has(remote, "heads", name)
    }

    pub(super) fn is_remote_tag(&self, remote: &str, name: &str) -> Result<bool, Failure> {
        self.remote_has(remote, "tags", name)
    }

    fn branches(&self) -> Result<Vec<String>, Failure> {
        let output = self.run(&["branch", "--no-color", "-a"])?;
        if !output.success() {
            let msg = format!("Could not determine branch data - received {}", output.stdout);
            return Err(failed(&msg, &output));
        }
        Ok(output.stdout.lines().map(|line| line.trim().to_owned()).collect())
    }

    pub(super) fn is_local_branch(&self, name: &str) -> Result<bool, Failure> {
        let names = self.branches()?;
        Ok(names.iter().any(|branch| branch.strip_prefix("* ").unwrap_or(branch) == name))
    }

    /// Returns the current branch, or the branch of the remote's HEAD if none is checked out.
    pub(super) fn head_branch(&self) -> Result<String, Failure> {
        let dir = git_dir(self.dir(), self.task.bare.0)?;
        let detached = self.branches()?.iter().any(|branch| {
            let own = branch.strip_prefix("* ").unwrap_or_default();
            ["no branch", "detached from", "detached at"].iter().any(|mark| own.contains(mark))
        });
        let remote = self.remote();
        let file = match detached {
            true => dir.join("refs/remotes").join(remote).join("HEAD"),
            false => dir.join("HEAD"),
        };
        let text = fs::read_to_string(&file)
            .map_err(|_| Failure::new(format!("Unable to read {}", file.display())))?;
        let reference = text.lines().next().unwrap_or_default();
        let reference = reference.strip_prefix("ref: ").unwrap_or(reference);
        let of_remote = reference.strip_prefix(&format!("refs/remotes/{remote}/"));
        let name = of_remote.or_else(|| reference.strip_prefix("refs/heads/"));
        Ok(name.unwrap_or(reference).to_owned())
    }

    /// Returns the commit of the version on `remote` (a name or a URL).
    pub(super) fn remote_commit(&self, remote: &str) -> Result<String, Failure> {
        let version = self.version();
        let by_name = remote == self.remote();
        let output = if version == "HEAD" {
            let reference = match by_name {
                true => format!("refs/heads/{}", self.head_branch()?),
                false => "HEAD".to_owned(),
            };
            let option = if by_name { "-h" } else { "--" };
            let arguments: &[&str] = match by_name {
                true => &["ls-remote", remote, option, &reference],
                false => &["ls-remote", remote, &reference],
            };
            self.must_in(self.lookup_dir(), arguments)?
        } else if self.is_remote_branch(remote, version)? {
            let reference = format!("refs/heads/{version}");
            self.must_in(self.lookup_dir(), &["ls-remote", remote, "-h", &reference])?
        } else if self.is_remote_tag(remote, version)? {
            let reference = format!("refs/tags/{version}*");
            self.must_in(self.lookup_dir(), &["ls-remote", remote, "-t", &reference])?
        } else {
            return Ok(version.to_owned());
        };
        // The commit of an annotated tag is listed with the suffix `^{}`.
        let ends = |end: String| output.stdout.lines().find(move |line| line.ends_with(&end));
        let line = ends(format!("{version}^{{}}"))
            .or_else(|| ends(format!("/{version}")))
            .or_else(|| output.stdout.lines().next());
        let commit = line.and_then(|line| line.split_whitespace().next());
        commit.map(str::to_owned).ok_or_else(|| {
            failed(&format!("Could not determine remote revision for {version}"), &output)
        })
    }

    pub(super) fn remote_url(&self) -> Result<Option<String>, Failure> {
        let output = self.run(&["ls-remote", "--get-url", self.remote()])?;
        Ok(output.success().then(|| output.stdout.trim_end_matches('\n').to_owned()))
    }

    /// Returns whether the URL of a remote differs from the task's. Different spellings of a path
    /// are equal.
    pub(super) fn is_other_url(&self, url: &str) -> bool {
        let plain = |url: &str| {
            let path = url.strip_prefix("file://").unwrap_or(url);
            fs::canonicalize(path).unwrap_or_else(|_| PathBuf::from(path))
        };
        url != self.repo && plain(url) != plain(&self.repo)
    }

    pub(super) fn is_annotated_tag(&self, name: &str) -> Result<bool, Failure> {
        let format = "%(objecttype):%(refname:short)";
        let output = self.run(&["for-each-ref", "refs/tags/", "--format", format])?;
        Ok(output.stdout.lines().any(|line| line.strip_prefix("tag:") == Some(name)))
    }
}

/// Returns a failure with the output of git.
pub(super) fn failed(msg: &str, output: &Output) -> Failure {
    Failure::new(msg)
        .with("rc", output.rc)
        .with("stdout", output.stdout.clone())
        .with("stderr", output.stderr.clone())
}
