//! Writes files atomically, with owner, group and mode.

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::fs::OFlags;
use rustix::io::Errno;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};
use sha1::{Digest, Sha1};

use super::args::Text;
use super::changes::Changes;
use super::mode::Mode;
use super::users::{Database, lookup_id, name_of};
use super::{Failure, Outcome, selinux};

/// Bytes that are read at a time.
const CHUNK: usize = 128 * 1024;

/// Owner, group and mode of a file, as all file modules accept them.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
pub struct Attributes {
    /// Name or ID of the owner.
    pub owner: Option<Text>,
    /// Name or ID of the group.
    pub group: Option<Text>,
    /// Octal string or symbolic mode.
    pub mode: Option<Mode>,
}

impl Attributes {
    /// Applies the attributes that differ; returns whether any did.
    pub fn apply(&self, path: &Path, follow: bool, check: bool) -> Result<bool, Failure> {
        self.apply_and_record(path, follow, check, &mut Changes::default())
    }

    /// Applies the attributes that differ and records them in `changes`.
    pub fn apply_and_record(
        &self,
        path: &Path,
        follow: bool,
        check: bool,
        changes: &mut Changes,
    ) -> Result<bool, Failure> {
        let metadata = match if follow { fs::metadata(path) } else { fs::symlink_metadata(path) } {
            Ok(metadata) => metadata,
            // Check mode did not create the file.
            Err(_) if check => return Ok(false),
            Err(error) => return Err(cannot("read", path, &error)),
        };
        let mut changed = false;
        let uid =
            self.owner.as_ref().map(|name| lookup_id(Database::Users, &name.0)).transpose()?;
        let gid =
            self.group.as_ref().map(|name| lookup_id(Database::Groups, &name.0)).transpose()?;
        let uid = uid.filter(|uid| *uid != metadata.uid());
        let gid = gid.filter(|gid| *gid != metadata.gid());
        if uid.is_some() || gid.is_some() {
            changed = true;
            if let Some(uid) = uid {
                changes.note("owner", metadata.uid(), uid);
            }
            if let Some(gid) = gid {
                changes.note("group", metadata.gid(), gid);
            }
            if !check {
                let set = if follow { std::os::unix::fs::chown } else { std::os::unix::fs::lchown };
                set(path, uid, gid).map_err(|error| failed("chown failed", path, &error))?;
            }
        }
        // A symbolic link has no mode of its own.
        if let Some(mode) = self.mode.as_ref().filter(|_| !metadata.is_symlink()) {
            let old = metadata.mode() & 0o7777;
            let new = mode.apply(old, metadata.is_dir()).unwrap_or(old);
            if new != old {
                changed = true;
                changes.note("mode", format!("0{old:03o}"), format!("0{new:03o}"));
            }
            if changed && !check {
                // A new owner has cleared the setuid and setgid bits.
                let now = fs::metadata(path).map_or(old, |now| now.mode() & 0o7777);
                let new = mode.apply(now, metadata.is_dir()).unwrap_or(now);
                fs::set_permissions(path, fs::Permissions::from_mode(new))
                    .map_err(|error| failed("chmod failed", path, &error))?;
            }
        }
        Ok(changed)
    }
}

/// Decides whether a new file may replace the existing one.
pub type Validate<'a> = dyn Fn(&Path) -> Result<(), Failure> + 'a;

/// Writes `contents` to `path` atomically: to a temporary file next to it, which is synced and
/// renamed, so that a full disk or a lost connection leaves the existing file intact. Keeps the
/// owner, mode and extended attributes of the existing file. `validate` is a command that must
/// accept the new file (`%s`). A file that cannot be replaced (it is a mount point, or its
/// directory is not writable) is overwritten if `in_place` allows it.
pub fn write(
    path: &Path,
    contents: &mut dyn Read,
    validate: Option<&Validate<'_>>,
    in_place: bool,
) -> Result<(), Failure> {
    write_with(path, contents, &Writing { validate, in_place, ..Writing::default() })
}

/// Writes a file as [`write()`] does; a new file is accessible to its owner only.
pub fn write_private(path: &Path, contents: &mut dyn Read) -> Result<(), Failure> {
    let is_new = fs::symlink_metadata(path).is_err();
    let private = is_new.then(|| Mode::from_bits(0o600));
    write_with(path, contents, &Writing { mode: private.as_ref(), ..Writing::default() })
}

/// Beginning of the names of files that are being written.
pub const TEMPORARY: &str = ".kup-play.";

/// Options for writing a file.
#[derive(Default)]
pub struct Writing<'a> {
    pub validate: Option<&'a Validate<'a>>,
    pub in_place: bool,
    /// Mode that the file has from the moment it is created.
    pub mode: Option<&'a Mode>,
    pub inherit: Inherit,
    /// Time of the last modification. Default: now.
    pub modified: Option<SystemTime>,
}

/// The file whose owner, mode and extended attributes a new file gets.
#[derive(Clone, Copy, Debug, Default)]
pub enum Inherit {
    /// The replaced file, or the target of a replaced symbolic link.
    #[default]
    Target,
    /// The replaced file, unless it is a symbolic link.
    File,
    Nothing,
}

/// Writes a file as [`write()`] does, with options.
pub fn write_with(
    path: &Path,
    contents: &mut dyn Read,
    writing: &Writing<'_>,
) -> Result<(), Failure> {
    let in_place = writing.in_place;
    let error = |error: io::Error| cannot("write", path, &error);
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    let mut file = match new_file(dir.unwrap_or(Path::new("."))) {
        Err(refused) if in_place && is_refusal(&refused) => new_file(&std::env::temp_dir()),
        made => made,
    }
    .map_err(error)?;
    io::copy(contents, file.as_file_mut()).map_err(error)?;
    file.flush().map_err(error)?;
    if let Some(time) = writing.modified {
        file.as_file().set_modified(time).map_err(error)?;
    }
    let old = match writing.inherit {
        Inherit::Target => fs::metadata(path).ok(),
        Inherit::File => fs::symlink_metadata(path).ok(),
        Inherit::Nothing => None,
    };
    let mode = match old {
        Some(old) if !old.is_symlink() => {
            // Uses the open file: the owner of the directory could replace the path.
            let given = fchown(file.as_file(), Some(old.uid()), Some(old.gid()));
            copy_xattrs(path, file.as_file());
            match given {
                Ok(()) => old.mode() & 0o7777,
                // An unprivileged user keeps the file, without setuid and setgid bits.
                Err(refused) if refused.kind() == io::ErrorKind::PermissionDenied => {
                    old.mode() & 0o777
                }
                Err(other) => return Err(error(other)),
            }
        }
        _ => {
            selinux::label_new_file(file.as_file(), path);
            0o666 & !crate::system::umask()
        }
    };
    // Set after the owner, since changing the owner clears some bits.
    let mode = match writing.mode.and_then(|wanted| wanted.apply(mode, false)) {
        Some(wanted) => wanted & 0o777,
        None => mode,
    };
    file.as_file().set_permissions(fs::Permissions::from_mode(mode)).map_err(error)?;
    if let Some(validate) = writing.validate {
        validate(file.path())?;
    }
    file.as_file().sync_all().map_err(error)?;
    match file.persist(path) {
        Ok(_) => Ok(()),
        Err(refused) if in_place && is_refusal(&refused.error) => {
            fs::copy(refused.file.path(), path).map(drop).map_err(error)
        }
        Err(refused) => Err(error(refused.error)),
    }
}

/// Reads a text file; returns an empty string if it does not exist. Fails if it is not UTF-8, since
/// that content would be lost when the file is rewritten.
pub fn read_text_or_empty(path: &Path) -> Result<String, Failure> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
        read => read.map_err(|error| cannot("read", path, &error)),
    }
}

/// Sets the owner and mode of a file or directory. Leaves symbolic links and their targets
/// unchanged.
pub fn give(path: &Path, owner: Option<(u32, u32)>, mode: u32) -> io::Result<()> {
    let flags = OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let flags = i32::try_from(flags.bits()).map_err(io::Error::other)?;
    let file = match fs::OpenOptions::new().read(true).custom_flags(flags).open(path) {
        Err(error) if error.raw_os_error() == Some(Errno::LOOP.raw_os_error()) => return Ok(()),
        opened => opened?,
    };
    if let Some((uid, gid)) = owner {
        fchown(&file, Some(uid), Some(gid))?;
    }
    file.set_permissions(fs::Permissions::from_mode(mode))
}

fn new_file(dir: &Path) -> io::Result<tempfile::NamedTempFile> {
    tempfile::Builder::new()
        .prefix(TEMPORARY)
        .permissions(fs::Permissions::from_mode(0o600))
        .tempfile_in(dir)
}

/// Returns whether a rename failed with an error that still permits writing in place.
fn is_refusal(error: &io::Error) -> bool {
    use io::ErrorKind::{
        CrossesDevices, ExecutableFileBusy, PermissionDenied, ReadOnlyFilesystem, ResourceBusy,
    };
    matches!(
        error.kind(),
        PermissionDenied | CrossesDevices | ResourceBusy | ExecutableFileBusy | ReadOnlyFilesystem
    )
}

/// Copies the extended attributes (SELinux label, ACL) of the old file to the new one, if the file
/// system supports them.
fn copy_xattrs(old: &Path, new: &fs::File) {
    let mut names = vec![0; 64 * 1024];
    let mut value = vec![0; 64 * 1024];
    let Ok(length) = rustix::fs::listxattr(old, &mut names) else { return };
    for name in names.get(..length).unwrap_or_default().split(|byte| *byte == 0) {
        if name.is_empty() {
            continue;
        }
        let Ok(length) = rustix::fs::getxattr(old, name, &mut value) else { continue };
        let value = value.get(..length).unwrap_or_default();
        // An unprivileged user cannot set every attribute that it can read.
        let _ = rustix::fs::fsetxattr(new, name, value, rustix::fs::XattrFlags::empty());
    }
}

/// Maximum number of backups of one file within a second.
const BACKUPS: u32 = 1000;

/// Copies a file to a backup with a timestamp in its name; returns the path.
pub fn back_up(path: &Path) -> Result<PathBuf, Failure> {
    let stamp = jiff::ZonedDateTime::now().strftime("%Y-%m-%d@%H:%M:%S").to_string();
    let name = |number| PathBuf::from(format!("{}.{number}.{stamp}~", path.display()));
    // One process serves many tasks, some of them within the same second.
    let own = std::process::id();
    let copy = (own..own.saturating_add(BACKUPS)).map(name).find(|copy| !copy.exists());
    let copy = copy.unwrap_or_else(|| name(own));
    // Never overwrites an existing file.
    let copied = fs::File::open(path).and_then(|mut from| {
        let old = from.metadata()?;
        let mut to = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&copy)?;
        io::copy(&mut from, &mut to)?;
        // Keeping the owner is optional.
        let _ = fchown(&to, Some(old.uid()), Some(old.gid()));
        to.set_modified(old.modified()?)?;
        to.set_permissions(fs::Permissions::from_mode(old.mode() & 0o777))
    });
    copied.map_err(|error| cannot("back up", path, &error))?;
    Ok(copy)
}

/// Returns the SHA-1 of a file in hexadecimal, which is Ansible's `checksum`.
pub fn checksum(path: &Path) -> io::Result<String> {
    digest_of::<Sha1>(path)
}

/// Computes a digest of a file in chunks; returns it in hexadecimal.
pub fn digest_of<D: Digest>(path: &Path) -> io::Result<String> {
    let mut file = open_regular(path)?;
    let mut digest = D::new();
    let mut buffer = vec![0; CHUNK];
    loop {
        let read = file.read(&mut buffer)?;
        if read == 0 {
            return Ok(hex(&digest.finalize()));
        }
        digest.update(buffer.get(..read).unwrap_or_default());
    }
}

/// Returns the [`checksum`] of a file, and whether `other` has the same content, or `None` if that cannot be read.
///
/// Both files are read once. Comparing is several times faster than a second digest, and sizes prove nothing in `/proc`.
pub fn checksum_and_compare(path: &Path, other: &Path) -> io::Result<(String, Option<bool>)> {
    let (mut file, mut other) = (open_regular(path)?, open_regular(other).ok());
    let mut is_same = other.is_some();
    let mut digest = Sha1::new();
    let (mut buffer, mut others) = (vec![0; CHUNK], vec![0; CHUNK]);
    loop {
        let read = file.read(&mut buffer)?;
        let part = buffer.get(..read).unwrap_or_default();
        digest.update(part);
        if let Some(other) = other.as_mut().filter(|_| is_same) {
            let counterpart = others.get_mut(..read).unwrap_or_default();
            is_same = match read {
                0 => matches!(other.read(&mut [0]), Ok(0)),
                _ => other.read_exact(counterpart).is_ok() && counterpart == part,
            };
        }
        if read == 0 {
            return Ok((hex(&digest.finalize()), other.map(|_| is_same)));
        }
    }
}

fn open_regular(path: &Path) -> io::Result<fs::File> {
    // Reading a pipe would block.
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a regular file"));
    }
    fs::File::open(path)
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Adds the common result keys of file modules for a path.
pub fn describe(outcome: Outcome, path: &Path) -> Outcome {
    let Ok(metadata) = fs::symlink_metadata(path) else {
        return outcome.with("state", "absent");
    };
    let state = if metadata.is_symlink() {
        "link"
    } else if metadata.is_dir() {
        "directory"
    } else if metadata.nlink() > 1 {
        "hard"
    } else {
        "file"
    };
    let (uid, gid) = (metadata.uid(), metadata.gid());
    let mut fields = Map::from_iter([
        ("state".to_owned(), json!(state)),
        ("mode".to_owned(), json!(format!("0{:03o}", metadata.mode() & 0o7777))),
        ("uid".to_owned(), json!(uid)),
        ("gid".to_owned(), json!(gid)),
        ("size".to_owned(), json!(metadata.len())),
    ]);
    fields.insert("owner".to_owned(), owner(name_of(Database::Users, uid), uid));
    fields.insert("group".to_owned(), owner(name_of(Database::Groups, gid), gid));
    if selinux::is_enabled() {
        fields
            .extend(selinux::label(path).ok().map(|label| ("secontext".to_owned(), label.into())));
    }
    let mut outcome = outcome;
    outcome.result.extend(fields);
    outcome
}

/// Adds the common result keys if the path exists.
pub fn describe_existing(outcome: Outcome, path: &Path) -> Outcome {
    if path.exists() { describe(outcome, path) } else { outcome }
}

fn owner(name: Option<String>, id: u32) -> Json {
    json!(name.unwrap_or_else(|| id.to_string()))
}

/// Builds a failure about a path: `cannot VERB PATH: ERROR`.
pub fn cannot(verb: &str, path: &Path, error: &io::Error) -> Failure {
    Failure::new(format!("cannot {verb} {}: {error}", path.display()))
        .with("path", path.display().to_string())
}

/// Builds a failure about a path with Ansible's wording: `PATH: MESSAGE: ERROR`.
pub fn failed(what: &str, path: &Path, error: &io::Error) -> Failure {
    Failure::new(format!("{}: {what}: {error}", path.display()))
        .with("path", path.display().to_string())
}

/// Returns whether two paths lead to one existing file.
pub fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path| fs::metadata(path).map(|file| (file.dev(), file.ino())).ok();
    identity(one).is_some_and(|one| Some(one) == identity(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contents_differ_by_last_byte_and_by_length() {
        let dir = tempfile::tempdir().expect("a directory");
        let (first, second) = (dir.path().join("first"), dir.path().join("second"));
        let start = "x".repeat(CHUNK);
        fs::write(&first, format!("{start}a")).expect("a file");
        let digest = checksum(&first).expect("a digest");
        let compare = || checksum_and_compare(&first, &second).expect("readable");
        assert_eq!(compare(), (digest.clone(), None));
        for (end, is_same) in [("a", true), ("b", false), ("", false), ("aa", false)] {
            fs::write(&second, format!("{start}{end}")).expect("a file");
            assert_eq!(compare(), (digest.clone(), Some(is_same)), "{end}");
        }
    }

    #[test]
    fn write_keeps_the_old_file_when_validation_fails() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let path = dir.path().join("f");
        fs::write(&path, "old").expect("write file");
        let refuse = |_: &Path| Err(Failure::new("no"));
        assert!(write(&path, &mut "new".as_bytes(), Some(&refuse), false).is_err());
        assert_eq!(fs::read_to_string(&path).expect("read"), "old");
        assert_eq!(fs::read_dir(dir.path()).expect("list").count(), 1);
    }

    #[test]
    fn write_keeps_the_mode_of_the_old_file() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let path = dir.path().join("f");
        fs::write(&path, "old").expect("write file");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("mode");
        write(&path, &mut "new".as_bytes(), None, false).expect("write file");
        assert_eq!(fs::metadata(&path).expect("must exist").mode() & 0o7777, 0o640);
    }
}
