//! Module `copy`: copies files, directories or text to the host.

mod bundle;

use std::path::{Path, PathBuf};

use futures::stream::{self, StreamExt, TryStreamExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json, json};
use sha1::{Digest, Sha1};

use super::{Action, Context, Declaration, Error, HostCall, Outcome, files};
use crate::template::{self, JsonStyle};
use crate::transport::FileSource;
use crate::{binary, vault};
use kup_host::module_utils::Module;
use kup_host::module_utils::dir_entries::{self, Entry, Kind};
use kup_host::module_utils::files::{checksum, hex};
use kup_host::modules;

/// Maximum size in bytes of files that are sent before it is known whether they are needed, which
/// is cheaper than a separate request.
const SEND_AT_ONCE: usize = 64 * 1024;
/// Argument of the host module that refers to the transferred file.
const SOURCE: &str = "src";
/// Number of files or bundles of a directory that are transferred in parallel.
const AT_ONCE: usize = 16;

/// Destination of a file on the host: arguments shared by `copy`, `template` and `assemble`.
#[derive(Clone, Debug, Default, Deserialize, Serialize, JsonSchema)]
pub(super) struct Placement {
    /// Absolute path on the host. A path that ends with `/` is a directory.
    pub dest: String,
    /// File mode: octal (`'0644'`), symbolic (`u=rw,go=r`), or `preserve` to use the mode of the
    /// source. Default: the mode of an existing file, or the umask of the host for a new one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mode: Option<Json>,
    /// Name of the user that owns the file. Default: unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<Json>,
    /// Name of the group that owns the file. Default: unchanged.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Json>,
    /// Keep a backup of the previous file, with a timestamp in its name. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub backup: Option<Json>,
    /// Replace an existing file that differs. If false, only missing files are created. Default:
    /// true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub force: Option<Json>,
    /// Command that validates the new file before it replaces the old one; `%s` is the path of the
    /// new file. Default: none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub validate: Option<Json>,
    /// Follow a symbolic link at the destination. Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub follow: Option<Json>,
    /// User part of the SELinux context. Default: that of the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seuser: Option<Json>,
    /// Role part of the SELinux context. Default: that of the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serole: Option<Json>,
    /// Type part of the SELinux context. Default: that of the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setype: Option<Json>,
    /// Level part of the SELinux context. Default: that of the policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selevel: Option<Json>,
    /// Write directly to the destination if it cannot be replaced atomically, as with some mounts.
    /// Default: false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unsafe_writes: Option<Json>,
    /// File attributes in the format of chattr. Default: unchanged.
    #[serde(alias = "attr", skip_serializing_if = "Option::is_none")]
    pub attributes: Option<Json>,
}

impl Placement {
    /// Replaces the mode `preserve` with the mode of the source.
    pub(super) fn with_mode_of(&self, source: &Path) -> Result<Self, Error> {
        let mut placement = self.clone();
        if placement.preserves_mode() {
            placement.mode = Some(json!(mode_of(source)?));
        }
        Ok(placement)
    }

    fn preserves_mode(&self) -> bool {
        self.mode.as_ref().is_some_and(|mode| mode == "preserve")
    }
}

/// Copies a file, a directory or text to the host. Unlike in Ansible, `src` of a result is a temporary file, or
/// missing, and `dest` is always the file. A link to a directory as `dest` is that directory. A failed `validate`
/// changes neither a link at `dest` nor the source. A directory on the host is copied with all its times and links,
/// and its missing parents are created. `--check` finds a wrong `checksum`. `--diff` shows every file of a directory.
#[derive(Debug, Deserialize, JsonSchema)]
pub(super) struct Copy {
    /// File or directory on this machine, or on the host with `remote_src`. A trailing `/` copies
    /// only the contents of a directory.
    src: Option<String>,
    /// Text to write to the file, instead of `src`.
    content: Option<Json>,
    /// Mode of directories that are created. Default: the umask of the host.
    #[serde(default)]
    directory_mode: Option<Json>,
    /// Read `src` on the host instead of this machine. Default: false.
    #[serde(default)]
    remote_src: kup_host::module_utils::args::Flag,
    /// Decrypt vault-encrypted sources. Default: true.
    decrypt: Option<kup_host::module_utils::args::Flag>,
    /// Copy the targets of symbolic links in a directory instead of the links. Default: true, and
    /// false with `remote_src`.
    local_follow: Option<kup_host::module_utils::args::Flag>,
    /// Expected SHA-1 checksum of the file; the task fails if it differs. Default: not checked.
    checksum: Option<String>,
    #[serde(flatten)]
    placement: Placement,
}

impl Action for Copy {
    const DECLARATION: Declaration = modules::copy::Copy::DECLARATION;
    const GOES_AHEAD: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        match self.work(context)? {
            Work::OnHost(arguments) => context.module("copy", arguments, Vec::new()).await,
            Work::Put(put) => put.place(context).await,
            Work::Directory { path, contents_only } => {
                self.copy_directory(context, &path, contents_only).await
            }
        }
    }

    fn ahead(&self, context: &Context) -> Result<Option<HostCall>, Error> {
        match self.work(context)? {
            Work::OnHost(arguments) => {
                Ok(Some(HostCall { module: "copy", arguments, files: Vec::new() }))
            }
            Work::Put(put) => put.ask(context),
            Work::Directory { .. } => Ok(None),
        }
    }
}

/// Operation that the arguments describe.
enum Work {
    /// Source and destination are both on the host.
    OnHost(Map<String, Json>),
    Put(Box<Put>),
    Directory {
        path: PathBuf,
        contents_only: bool,
    },
}

impl Copy {
    fn work(&self, context: &Context) -> Result<Work, Error> {
        match (self.src.as_ref().filter(|src| !src.is_empty()), &self.content) {
            (Some(_), Some(_)) => Err(Error::failed("src and content are mutually exclusive")),
            (None, None) => Err(Error::failed("src (or content) is required")),
            (Some(src), None) if self.remote_src.0 => {
                let mut arguments = arguments_of(&self.placement);
                arguments.insert("src".to_owned(), json!(src));
                arguments.insert("remote_src".to_owned(), json!(true));
                if let Some(follow) = self.local_follow {
                    arguments.insert("local_follow".to_owned(), json!(follow.0));
                }
                self.add_common(&mut arguments);
                Ok(Work::OnHost(arguments))
            }
            (None, Some(content)) => {
                let source = binary::to_bytes(text_of(content)?).into();
                let mut extra = Map::new();
                self.add_common(&mut extra);
                let mut placement = self.placement.clone();
                if placement.preserves_mode() {
                    // Ansible's source is a private temporary file.
                    placement.mode = Some(json!("0600"));
                }
                let put = Put { placement, source, extra };
                Ok(Work::Put(Box::new(put)))
            }
            (Some(src), None) => {
                let path = files::find(context, "files", src)?;
                Ok(match path.is_dir() {
                    true => Work::Directory { path, contents_only: src.ends_with('/') },
                    false => Work::Put(Box::new(self.put_file(&path, &self.placement)?)),
                })
            }
        }
    }

    fn add_common(&self, arguments: &mut Map<String, Json>) {
        if let Some(mode) = &self.directory_mode {
            arguments.insert("directory_mode".to_owned(), mode.clone());
        }
        if let Some(checksum) = &self.checksum {
            arguments.insert("checksum".to_owned(), json!(checksum));
        }
    }

    fn put_file(&self, path: &Path, placement: &Placement) -> Result<Put, Error> {
        let mut extra = Map::new();
        self.add_common(&mut extra);
        if let Some(name) = path.file_name().and_then(|name| name.to_str()) {
            extra.insert("original_basename".to_owned(), json!(name));
        }
        extra.insert("diff_header".to_owned(), json!(path.display().to_string()));
        let placement = placement.with_mode_of(path)?;
        Ok(Put { placement, source: self.source(path)?, extra })
    }

    /// Returns the file itself, or its decrypted contents if it is encrypted.
    fn source(&self, path: &Path) -> Result<Source, Error> {
        let encrypted = self.decrypt.is_none_or(|flag| flag.0)
            && vault::is_encrypted_file(path).map_err(|e| unreadable(path, &e))?;
        if !encrypted {
            return Ok(Source::File(path.to_owned()));
        }
        let content = std::fs::read(path).map_err(|e| unreadable(path, &e))?;
        let bytes = vault::opened(content).map_err(|error| match error {
            vault::Error::NoSecrets => Error::failed(format!(
                "A vault password or secret must be specified to decrypt {}",
                path.display()
            )),
            other => Error::failed(other.with_path(path)),
        })?;
        Ok(Source::Bytes(bytes))
    }

    async fn copy_directory(
        &self,
        context: &Context,
        directory: &Path,
        contents_only: bool,
    ) -> Result<Outcome, Error> {
        let base = if contents_only { None } else { directory.file_name() };
        let base = Path::new(&self.placement.dest).join(base.unwrap_or_default());
        let follow = self.local_follow.is_none_or(|flag| flag.0);
        let entries =
            dir_entries::entries(directory, follow).map_err(|e| unreadable(directory, &e))?;
        let mut outcomes = Vec::with_capacity(entries.len());
        // The directory itself gets owner and mode only if it is created for one of its entries.
        let within = entries.iter().enumerate().skip(1);
        let (directories, others): (Vec<_>, Vec<_>) =
            within.partition(|(_, entry)| entry.kind == Kind::Directory);
        let are_links = others.iter().all(|(_, entry)| matches!(entry.kind, Kind::Link(_)));
        if directories.is_empty() && !others.is_empty() && are_links {
            let arguments = json!({"path": base, "state": "directory"});
            let arguments = arguments.as_object().cloned().unwrap_or_default();
            outcomes.push((0, context.module("file", arguments, Vec::new()).await?));
        }
        // Create directories first, because their contents depend on them.
        for (index, entry) in directories {
            outcomes.push((index, self.copy_entry(context, entry, &base).await?));
        }
        let parts = bundle::split(&others).into_iter();
        let others: Vec<_> = parts.map(|part| self.copy_part(context, part, &base)).collect();
        let others = stream::iter(others).buffered(AT_ONCE).try_collect::<Vec<_>>();
        outcomes.extend(others.await?);
        // Report the results in the order of the source directory.
        outcomes.sort_by_key(|(index, _)| *index);
        if let ([_, Entry { kind: Kind::File(_), .. }], [(_, only)]) = (&*entries, &*outcomes) {
            return Ok(only.clone());
        }
        let mut whole = Outcome::default();
        for (_, outcome) in outcomes {
            whole.changed |= outcome.changed;
            whole.diff.extend(outcome.diff);
        }
        let src = if contents_only { directory.join("") } else { directory.to_owned() };
        Ok(whole
            .with("src", src.display().to_string())
            .with("dest", Path::new(&self.placement.dest).join("").display().to_string()))
    }

    /// Copies a result of [`bundle::split`]. Also returns the position of its first entry.
    async fn copy_part(
        &self,
        context: &Context,
        part: &bundle::Entries<'_>,
        base: &Path,
    ) -> Result<(usize, Outcome), Error> {
        let outcome = match part {
            [(_, entry)] => self.copy_entry(context, entry, base).await?,
            _ => self.copy_bundle(context, part, base).await?,
        };
        Ok((part.first().map_or(0, |(index, _)| *index), outcome))
    }

    /// Copies one entry of a directory to the corresponding path below `base`.
    async fn copy_entry(
        &self,
        context: &Context,
        entry: &Entry,
        base: &Path,
    ) -> Result<Outcome, Error> {
        let dest = base.join(&entry.below).display().to_string();
        let placement = Placement { dest, ..self.placement.clone() };
        match &entry.kind {
            Kind::Directory => {
                let mut arguments = owned("directory", placement);
                if let Some(mode) = &self.directory_mode {
                    arguments.insert("mode".to_owned(), mode.clone());
                }
                context.module("file", arguments, Vec::new()).await
            }
            Kind::Link(target) => {
                let mut arguments = owned("link", placement);
                arguments.insert("src".to_owned(), json!(target));
                arguments.insert("force".to_owned(), json!(true));
                arguments.insert("follow".to_owned(), json!(false));
                context.module("file", arguments, Vec::new()).await
            }
            Kind::File(path) => {
                let dest = parent_of(Path::new(&placement.dest));
                let placement = Placement { dest, ..placement };
                self.put_file(path, &placement)?.place(context).await
            }
        }
    }
}

/// Returns the directory of a file with a final slash, which makes the host create it.
fn parent_of(file: &Path) -> String {
    file.with_file_name("").join("").display().to_string()
}

/// Contents to transfer.
pub(super) enum Source {
    File(PathBuf),
    Bytes(Vec<u8>),
}

impl From<Vec<u8>> for Source {
    fn from(bytes: Vec<u8>) -> Self {
        Self::Bytes(bytes)
    }
}

/// Formats `content` as text. Data is formatted like Python does, so that existing files stay
/// unchanged after a migration from Ansible.
fn text_of(content: &Json) -> Result<String, Error> {
    match content {
        Json::String(text) => Ok(text.clone()),
        Json::Array(_) | Json::Object(_) => {
            let style = JsonStyle { indent: None, sorted: false, ascii: true, separators: None };
            template::write_json(&template::from_json(content), &style)
                .map_err(|error| Error::failed(error.to_string()))
        }
        other => Ok(template::python_text(&template::from_json(other))),
    }
}

/// A file to be written by the host's `copy` module. It is transferred only if the contents differ.
pub(super) struct Put {
    pub placement: Placement,
    pub source: Source,
    /// Additional arguments for the module.
    pub extra: Map<String, Json>,
}

impl Put {
    pub(super) async fn place(self, context: &Context) -> Result<Outcome, Error> {
        let (arguments, size) = self.arguments(context)?;
        let file = match self.source {
            Source::Bytes(bytes) => FileSource::Bytes(bytes),
            Source::File(path) => FileSource::Path(path),
        };
        if size > SEND_AT_ONCE {
            let answer = context.module("copy", arguments.clone(), Vec::new()).await?;
            if answer.result.get("needs_source").is_none() {
                return Ok(answer);
            }
        }
        context.module("copy", arguments, vec![(SOURCE.to_owned(), file)]).await
    }

    /// Returns the complete request if the file is small enough to be sent without asking whether
    /// it is needed.
    pub(super) fn ask(self, context: &Context) -> Result<Option<HostCall>, Error> {
        let (arguments, size) = self.arguments(context)?;
        if size > SEND_AT_ONCE {
            return Ok(None);
        }
        let bytes = match self.source {
            Source::Bytes(bytes) => bytes,
            Source::File(path) => std::fs::read(&path).map_err(|e| unreadable(&path, &e))?,
        };
        Ok(Some(HostCall { module: "copy", arguments, files: vec![(SOURCE.to_owned(), bytes)] }))
    }

    /// Returns the module's arguments and the size of the file.
    fn arguments(&self, context: &Context) -> Result<(Map<String, Json>, usize), Error> {
        let (checksum, size) = match &self.source {
            Source::Bytes(bytes) => (hex(&Sha1::digest(bytes)), bytes.len()),
            Source::File(path) => checksum(path)
                .and_then(|sum| Ok((sum, std::fs::metadata(path)?.len() as usize)))
                .map_err(|e| unreadable(path, &e))?,
        };
        let mut arguments = arguments_of(&self.placement);
        arguments.insert("source_checksum".to_owned(), json!(checksum));
        arguments.insert("diff_limit".to_owned(), json!(context.session.diff_limit));
        arguments.extend(self.extra.clone());
        Ok((arguments, size))
    }
}

pub(super) fn arguments_of(placement: &Placement) -> Map<String, Json> {
    match serde_json::to_value(placement) {
        Ok(Json::Object(map)) => map,
        _ => Map::new(),
    }
}

/// Returns the arguments for the module `file`, which creates directories and links.
fn owned(state: &str, placement: Placement) -> Map<String, Json> {
    let mut arguments = arguments_of(&Placement { mode: None, ..placement });
    arguments.retain(|name, _| matches!(name.as_str(), "dest" | "owner" | "group"));
    arguments.insert("state".to_owned(), json!(state));
    arguments
}

fn mode_of(path: &Path) -> Result<String, Error> {
    use std::os::unix::fs::PermissionsExt;
    let metadata = std::fs::metadata(path).map_err(|e| unreadable(path, &e))?;
    Ok(format!("{:04o}", metadata.permissions().mode() & 0o7777))
}

fn unreadable(path: &Path, error: &std::io::Error) -> Error {
    Error::failed(format!("cannot read {} on this machine: {error}", path.display()))
}
