//! `git`: clones and updates repositories with the host's git.

mod archive;
mod repository;
mod submodules;
mod update;

use std::fs;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::module_utils::args::{Flag, HostPath, Number, Text, TextList};
use crate::module_utils::shell_words::expand_user;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
use repository::Repository;

/// Clones a repository, or updates an existing clone to the given version. Uses the host's git.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Git {
    /// URL or path of the repository.
    #[serde(alias = "name")]
    repo: Text,
    /// Directory to clone into. Required unless `clone` is `false`.
    dest: Option<HostPath>,
    /// Branch, tag or commit to check out. Default: `HEAD`.
    #[serde(default = "head")]
    version: Text,
    /// Name of the remote. Default: `origin`.
    #[serde(default = "origin")]
    remote: Text,
    /// Additional refspec to fetch.
    refspec: Option<Text>,
    /// Path of a local repository whose objects are reused.
    reference: Option<Text>,
    /// Discard local changes. Default: `false`.
    #[serde(default)]
    force: Flag,
    /// Create a shallow clone with this number of commits.
    depth: Option<Number>,
    /// Clone the repository if it does not exist. Default: `true`.
    #[serde(default = "Flag::yes")]
    clone: Flag,
    /// Fetch new commits of an existing clone. Default: `true`.
    #[serde(default = "Flag::yes")]
    update: Flag,
    /// Verify the GPG signature of the commit or tag. Default: `false`.
    #[serde(default)]
    verify_commit: Flag,
    /// Fingerprints of the GPG keys that are accepted for the signature.
    #[serde(default, alias = "gpg_whitelist")]
    gpg_allowlist: TextList,
    /// Accept any host key of the SSH server. Default: `false`.
    #[serde(default)]
    accept_hostkey: Flag,
    /// Accept the host key of an unknown SSH server, but not a changed one. Default: `false`.
    #[serde(default)]
    accept_newhostkey: Flag,
    /// Path of the SSH private key.
    key_file: Option<HostPath>,
    /// Options for SSH.
    ssh_opts: Option<Text>,
    /// Path of the git program.
    executable: Option<HostPath>,
    /// Create a bare repository. Default: `false`.
    #[serde(default)]
    bare: Flag,
    /// Clone submodules as well. Default: `true`.
    #[serde(default = "Flag::yes")]
    recursive: Flag,
    /// Clone only the history of one branch. Default: `false`.
    #[serde(default)]
    single_branch: Flag,
    /// Update submodules to the latest commit of their branches. Default: `false`.
    #[serde(default)]
    track_submodules: Flag,
    /// Umask for the files that git creates, as a quoted octal number.
    umask: Option<Json>,
    /// Path of an archive of the version to create; its extension determines the format.
    archive: Option<HostPath>,
    /// Prefix for the paths in the archive.
    archive_prefix: Option<Text>,
    /// Path for the repository itself, outside of the working tree.
    separate_git_dir: Option<HostPath>,
}

fn head() -> Text {
    Text("HEAD".to_owned())
}

fn origin() -> Text {
    Text("origin".to_owned())
}

impl Module for Git {
    const DECLARATION: Declaration =
        Declaration::new("git", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        self.validate()?;
        let dest = self.dest.as_ref().filter(|dest| !dest.as_os_str().is_empty());
        let dest = dest.map(|dest| std::path::absolute(dest).unwrap_or_else(|_| dest.0.clone()));
        let repo = expand_user(&self.repo.0, &context.environment);
        let repo =
            if repo.starts_with('/') { format!("file://{repo}") } else { self.repo.0.clone() };
        let repository = Repository::new(&self, repo, dest, context)?;
        let mut outcome = Outcome::default().with("warnings", json!([])).with("before", Json::Null);
        repository.run_task(&mut outcome)?;
        Ok(outcome)
    }
}

impl Git {
    fn validate(&self) -> Result<(), Failure> {
        let refuse = |msg: &str| Err(Failure::new(msg));
        if self.separate_git_dir.is_some() && self.bare.0 {
            return refuse("parameters are mutually exclusive: separate_git_dir|bare");
        }
        if self.accept_hostkey.0 && self.accept_newhostkey.0 {
            return refuse("parameters are mutually exclusive: accept_hostkey|accept_newhostkey");
        }
        if self.archive_prefix.is_some() && self.archive.is_none() {
            return refuse("missing parameter(s) required by 'archive_prefix': archive");
        }
        if self.dest.is_none() && self.clone.0 {
            return refuse("the destination directory must be specified unless clone=no");
        }
        match &self.umask {
            None | Some(Json::Null) => Ok(()),
            Some(Json::String(text)) if u32::from_str_radix(text, 8).is_ok() => Ok(()),
            Some(Json::String(_)) => refuse("umask must be an octal integer"),
            Some(_) => refuse("umask must be defined as a quoted octal integer"),
        }
    }

    /// Returns the ssh command for git, which asks no questions and uses the task's key and
    /// options.
    fn ssh_command(&self, context: &Context) -> String {
        let mut options = self.ssh_opts.as_ref().map(|text| text.0.clone()).unwrap_or_default();
        let strict = options.contains("-o StrictHostKeyChecking=no")
            || options.contains("-o StrictHostKeyChecking=accept-new");
        match (strict, self.accept_hostkey.0, self.accept_newhostkey.0) {
            (false, true, _) => options += " -o StrictHostKeyChecking=no",
            (false, _, true) => options += " -o StrictHostKeyChecking=accept-new",
            _ => {}
        }
        if !options.contains("BatchMode=yes") {
            options = format!("-o BatchMode=yes {options}");
        }
        if let Some(key) = &self.key_file {
            let key = key.display().to_string();
            let key = shlex::try_quote(&key).map(std::borrow::Cow::into_owned).unwrap_or(key);
            options += &format!(" -i {key} -o IdentitiesOnly=yes");
        }
        let own = context.environment.get("GIT_SSH_COMMAND").cloned();
        let own = own.or_else(|| context.environment.get("GIT_SSH").cloned());
        format!("{} {}", own.unwrap_or_else(|| "ssh".to_owned()), options.trim())
    }
}

/// Returns the repository's directory: `.git`, or the target of a `.git` file.
fn git_dir(dest: &Path, bare: bool) -> Result<PathBuf, Failure> {
    let path = if bare { dest.to_owned() } else { dest.join(".git") };
    if !path.is_file() {
        return Ok(path);
    }
    let wrong = |details: String| {
        Failure::new(
            "Current repo does not have a valid reference to a separate Git dir or it refers to \
             the invalid path",
        )
        .with("details", details)
    };
    let text = fs::read_to_string(&path).map_err(|error| wrong(error.to_string()))?;
    let dir = text.trim_end().strip_prefix("gitdir: ");
    let dir =
        dir.ok_or_else(|| wrong(".git file has invalid git dir reference format".to_owned()))?;
    let dir = dest.join(dir);
    match dir.is_dir() {
        true => Ok(dir),
        false => Err(wrong(format!("{} is not a directory", dir.display()))),
    }
}

#[cfg(test)]
mod tests;
