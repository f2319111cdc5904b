//! `authorized_key`: SSH keys that are allowed to log in as a user.

mod keys;

use std::fs;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::http::{self, Request};
use crate::module_utils::users::{Database, named};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Diff, Failure, Locking, Module, Outcome, Repeat, files,
};
use keys::{Key, Keys};

/// Adds SSH keys to a user's `authorized_keys` file, or removes them.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AuthorizedKey {
    /// User on the managed host whose keys are changed.
    user: Text,
    /// Public keys, one per line, or a URL from which they are downloaded.
    key: Text,
    /// Desired state: `present` adds the keys, `absent` removes them. Default: `present`.
    #[serde(default)]
    state: State,
    /// Path of another file than `~/.ssh/authorized_keys` of the user.
    path: Option<HostPath>,
    /// Create the directory of the file, and set its owner and permissions. Set this to `false` for
    /// a shared directory. Default: `true`.
    #[serde(default = "Flag::yes")]
    manage_dir: Flag,
    /// Comma-separated options of the keys, such as `no-pty,from="10.0.0.0/8"`.
    key_options: Option<Text>,
    /// Remove all other keys from the file. Default: `false`.
    #[serde(default)]
    exclusive: Flag,
    /// Comment of the keys, replacing the existing one.
    comment: Option<Text>,
    /// Verify TLS certificates when downloading keys. Default: `true`.
    #[serde(default = "Flag::yes")]
    validate_certs: Flag,
    /// Write to the target of `path` if it is a symbolic link. Default: `false`.
    #[serde(default)]
    follow: Flag,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Present,
    Absent,
}

/// Location and owner of an `authorized_keys` file.
struct KeyFile {
    file: PathBuf,
    dir: PathBuf,
    owner: Option<(u32, u32)>,
}

impl Module for AuthorizedKey {
    const DECLARATION: Declaration =
        Declaration::new("authorized_key", Repeat::Converges, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let given = self.fetch_keys(context)?;
        let place = self.place(context)?;
        let before = match place.file.is_file() {
            true => fs::read_to_string(&place.file)
                .map_err(|error| files::cannot("read", &place.file, &error))?,
            false => String::new(),
        };
        let mut keys = Keys::read(&before);
        let changed = self.update_keys(&mut keys, &given)?;
        let mut outcome = Outcome { changed, ..self.arguments_as_result() }
            .with("keyfile", place.file.display().to_string())
            .with("key", given.clone());
        if changed {
            let after = keys.render();
            let target = match self.follow.0 {
                true => fs::canonicalize(&place.file).unwrap_or_else(|_| place.file.clone()),
                false => place.file.clone(),
            };
            if !context.check {
                place.prepare(self.manage_dir.0, &target)?;
                files::write(&target, &mut after.as_bytes(), None, false)?;
                // A link has been replaced with a new file.
                place.prepare(false, &target)?;
            }
            if context.diff {
                outcome = outcome.with_diff(Diff {
                    before_header: place.file.display().to_string(),
                    after_header: target.display().to_string(),
                    before: before.into(),
                    after: after.into(),
                    ..Diff::default()
                });
            }
        }
        Ok(match &self.path {
            Some(path) => {
                let mut outcome = outcome.with("path", path.display().to_string());
                outcome = files::describe_existing(outcome, path);
                outcome
            }
            None => outcome,
        })
    }
}

impl AuthorizedKey {
    /// Returns the arguments, which Ansible repeats in its result.
    fn arguments_as_result(&self) -> Outcome {
        let text = |text: &Option<Text>| text.as_ref().map_or(Json::Null, |text| json!(text.0));
        Outcome::default()
            .with("user", self.user.0.clone())
            .with("state", if self.state == State::Present { "present" } else { "absent" })
            .with("path", Json::Null)
            .with("manage_dir", self.manage_dir.0)
            .with("key_options", text(&self.key_options))
            .with("exclusive", self.exclusive.0)
            .with("comment", text(&self.comment))
            .with("validate_certs", self.validate_certs.0)
            .with("follow", self.follow.0)
    }

    /// Returns the keys of the task, downloading them if it gives a URL.
    fn fetch_keys(&self, context: &Context) -> Result<String, Failure> {
        if !self.key.0.starts_with("http") {
            return Ok(self.key.0.clone());
        }
        let request =
            Request { validate_certs: self.validate_certs.0, ..Request::get(&self.key.0) };
        let mut answer = http::fetch(&request, context);
        let read = if answer.status == Some(200) { answer.read().ok() } else { None };
        let text = read.and_then(|bytes| String::from_utf8(bytes).ok());
        text.ok_or_else(|| Failure::new(format!("Error getting key from: {}", self.key.0)))
    }

    fn place(&self, context: &Context) -> Result<KeyFile, Failure> {
        if context.check
            && let Some(path) = &self.path
        {
            return Ok(KeyFile { file: path.0.clone(), dir: PathBuf::new(), owner: None });
        }
        let entry = named(Database::Users, &self.user.0).ok_or_else(|| {
            Failure::new(match context.check {
                true => {
                    "Either user must exist or you must provide full path to key file in check mode"
                        .to_owned()
                }
                false => format!(
                    "Failed to lookup user {}: \"getpwnam(): name not found: '{}'\"",
                    self.user.0, self.user.0
                ),
            })
        })?;
        let fields: Vec<&str> = entry.split(':').collect();
        let number = |at: usize| fields.get(at).and_then(|text| text.parse().ok());
        let dir = Path::new(fields.get(5).copied().unwrap_or("/")).join(".ssh");
        let (file, dir) = match &self.path {
            Some(path) => (path.0.clone(), path.parent().map(Path::to_owned).unwrap_or_default()),
            None => (dir.join("authorized_keys"), dir),
        };
        Ok(KeyFile { file, dir, owner: number(2).zip(number(3)) })
    }

    /// Adds the given keys to the file, or removes them.
    fn update_keys(&self, keys: &mut Keys, given: &str) -> Result<bool, Failure> {
        let mut changed = false;
        let mut wanted = Vec::new();
        let lines = given.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        for line in lines {
            let mut key = Key::read(line)
                .ok_or_else(|| Failure::new(format!("invalid key specified: {line}")))?;
            if let Some(options) = &self.key_options {
                key.options = keys::options(&options.0);
            }
            if let Some(comment) = &self.comment {
                key.comment.clone_from(&comment.0);
            }
            wanted.push(key.data.clone());
            changed |= match self.state {
                State::Present => keys.add(key),
                State::Absent => keys.remove(&key.data),
            };
        }
        if self.state == State::Present && self.exclusive.0 {
            changed |= keys.keep_only(&wanted);
        }
        Ok(changed)
    }
}

impl KeyFile {
    /// Creates the directory and the file with access for the user only.
    fn prepare(&self, manage_dir: bool, file: &Path) -> Result<(), Failure> {
        if manage_dir {
            if !self.dir.exists() {
                fs::DirBuilder::new().mode(0o700).create(&self.dir).map_err(|error| {
                    Failure::new(format!(
                        "Failed to create directory {} : {}",
                        self.dir.display(),
                        http::python_error(&error)
                    ))
                })?;
            }
            files::give(&self.dir, self.owner, 0o700)
                .map_err(|error| files::failed("chmod failed", &self.dir, &error))?;
        }
        if fs::symlink_metadata(file).is_err() {
            if let Some(dir) = file.parent() {
                fs::create_dir_all(dir).map_err(|error| files::cannot("create", dir, &error))?;
            }
            fs::OpenOptions::new()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(file)
                .map_err(|error| files::cannot("write", file, &error))?;
        }
        // An unprivileged user cannot change the owner, but can write the file.
        let _ = files::give(file, self.owner, 0o600);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "ssh-ed25519 AAAAC3Nz me@here";

    fn run(path: &Path, arguments: Json) -> Result<Outcome, Failure> {
        let mut arguments = arguments;
        arguments["user"] = json!("root");
        arguments["path"] = json!(path);
        arguments["manage_dir"] = json!(false);
        let module: AuthorizedKey = serde_json::from_value(arguments).expect("arguments");
        module.run(&Context::default())
    }

    #[test]
    fn key_is_added_once_and_removed() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let path = dir.path().join("keys");
        fs::write(&path, "# mine\nssh-rsa BBB other\n").expect("write file");
        let key = json!({"key": KEY, "key_options": "no-pty,from=\"10.0.0.0/8,::1\""});
        assert!(run(&path, key.clone()).expect("add").changed);
        assert!(!run(&path, key).expect("must exist").changed);
        let text = fs::read_to_string(&path).expect("read");
        let line = format!("no-pty,from=\"10.0.0.0/8,::1\" {KEY}\n");
        assert_eq!(text, format!("# mine\nssh-rsa BBB other\n{line}"));
        assert!(
            run(&path, json!({"key": KEY, "comment": "new", "exclusive": true}))
                .expect("change")
                .changed
        );
        assert_eq!(fs::read_to_string(&path).expect("read"), "ssh-ed25519 AAAAC3Nz new\n");
        assert!(run(&path, json!({"key": KEY, "state": "absent"})).expect("remove").changed);
        assert_eq!(fs::read_to_string(&path).expect("read"), "");
    }

    #[test]
    fn invalid_key_is_rejected() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let failure =
            run(&dir.path().join("k"), json!({"key": "nonsense"})).expect_err("must be rejected");
        assert_eq!(failure.msg, "invalid key specified: nonsense");
    }
}
