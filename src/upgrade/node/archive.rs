//! The files of a node in a backup, as an archive in memory.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tar::EntryType;

use super::profile::Profile;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::cannot;

/// Number of symbolic links that may lead to a file.
const LINKS: usize = 8;

/// Files, directories and symbolic links, by their absolute paths. They include private keys.
#[derive(Default)]
pub struct Archive(BTreeMap<PathBuf, Entry>);

#[derive(Clone, PartialEq)]
pub(crate) struct Entry {
    pub kind: Kind,
    pub mode: u32,
    pub owner: (u32, u32),
}

#[derive(Clone, PartialEq)]
pub(crate) enum Kind {
    File(Vec<u8>),
    Directory,
    Link(PathBuf),
}

impl Entry {
    /// Reads what is at a path, without following a link.
    pub(crate) fn read(path: &Path) -> io::Result<Self> {
        let metadata = fs::symlink_metadata(path)?;
        let kind = match metadata.file_type() {
            kind if kind.is_symlink() => Kind::Link(fs::read_link(path)?),
            kind if kind.is_dir() => Kind::Directory,
            kind if kind.is_file() => Kind::File(fs::read(path)?),
            _ => return Err(io::Error::other("it is neither a file nor a directory")),
        };
        Ok(Self { kind, mode: metadata.mode() & 0o7777, owner: (metadata.uid(), metadata.gid()) })
    }
}

impl Archive {
    /// Reads a `.tar.gz` file completely.
    pub fn open(path: &Path) -> Result<Self, Failure> {
        let archive = fs::File::open(path).and_then(Self::unpack);
        archive.map_err(|error| cannot("read", path, &error))
    }

    pub(crate) fn unpack(packed: impl Read) -> io::Result<Self> {
        let mut reader = tar::Archive::new(GzDecoder::new(packed));
        let mut entries = BTreeMap::new();
        for entry in reader.entries()? {
            let mut entry = entry?;
            let path = entry.path()?.into_owned();
            if path.components().any(|part| part == Component::ParentDir) {
                return Err(io::Error::other(format!("it has the path {}", path.display())));
            }

            let kind = match entry.link_name()? {
                Some(target) => Kind::Link(target.into_owned()),
                None if entry.header().entry_type().is_dir() => Kind::Directory,
                None => {
                    let mut content = Vec::new();
                    entry.read_to_end(&mut content)?;
                    Kind::File(content)
                }
            };
            let header = entry.header();
            let id = |id: u64| u32::try_from(id).map_err(io::Error::other);
            let owner = (id(header.uid()?)?, id(header.gid()?)?);
            let path = Path::new("/").join(path).components().collect();
            entries.insert(path, Entry { kind, mode: header.mode()? & 0o7777, owner });
        }

        // The checksum follows the last file.
        io::copy(&mut reader.into_inner(), &mut io::sink())?;
        Ok(Self(entries))
    }

    pub(crate) fn pack(&self) -> io::Result<Vec<u8>> {
        let mut builder = tar::Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        let now = jiff::Timestamp::now().as_second().try_into().unwrap_or(0);
        for (path, Entry { kind, mode, owner }) in &self.0 {
            let mut header = tar::Header::new_gnu();
            header.set_mode(*mode);
            header.set_uid(owner.0.into());
            header.set_gid(owner.1.into());
            header.set_mtime(now);
            header.set_size(0);

            let name = path.strip_prefix("/").unwrap_or(path);
            match kind {
                Kind::File(content) => {
                    header.set_size(content.len() as u64);
                    builder.append_data(&mut header, name, content.as_slice())?;
                }
                Kind::Directory => {
                    header.set_entry_type(EntryType::Directory);
                    builder.append_data(&mut header, name, io::empty())?;
                }
                Kind::Link(target) => {
                    header.set_entry_type(EntryType::Symlink);
                    builder.append_link(&mut header, name, target)?;
                }
            }
        }
        builder.into_inner()?.finish()
    }

    /// Adds a file of this host with its directories. Of a link, it adds the target too.
    pub(crate) fn add(&mut self, path: &Path) -> io::Result<()> {
        for directory in path.ancestors().skip(1).filter(|directory| directory.parent().is_some()) {
            // Another host need not have the same links to directories.
            let entry = Entry::read(&directory.canonicalize()?)?;
            self.0.insert(directory.to_owned(), entry);
        }

        let entry = Entry::read(path)?;
        let target = match &entry.kind {
            Kind::Link(target) if path.is_file() => Some(resolve(path, target)),
            _ => None,
        };
        self.0.insert(path.to_owned(), entry);
        target.map_or(Ok(()), |target| self.add(&target))
    }

    /// Returns the content of a file, also through links.
    pub fn file(&self, path: &Path) -> Option<&[u8]> {
        let mut path = path.to_owned();
        for _ in 0..LINKS {
            match &self.0.get(&path)?.kind {
                Kind::File(content) => return Some(content),
                Kind::Link(target) => path = resolve(&path, target),
                Kind::Directory => break,
            }
        }
        None
    }

    /// Returns all entries, each directory before its contents.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&Path, &Entry)> {
        self.0.iter().map(|(path, entry)| (path.as_path(), entry))
    }

    /// Returns the files and directories in a directory, sorted.
    pub fn list(&self, directory: &Path) -> Vec<&Path> {
        self.0
            .keys()
            .map(PathBuf::as_path)
            .filter(|path| path.parent() == Some(directory))
            .collect()
    }

    pub fn profile(&self) -> Profile {
        Profile::new(&|path| self.file(path).map(<[u8]>::to_vec))
    }
}

/// Returns the absolute path of a link's target.
fn resolve(link: &Path, target: &Path) -> PathBuf {
    let mut path = link.parent().unwrap_or(link).to_owned();
    for part in target.components() {
        match part {
            Component::ParentDir => drop(path.pop()),
            Component::CurDir => {}
            part => path.push(part),
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn archive_keeps_links_their_targets_and_modes() {
        let root = tempfile::tempdir().unwrap();
        let (link, target) = (root.path().join("pki/current.pem"), root.path().join("first.pem"));
        fs::create_dir(root.path().join("pki")).unwrap();
        fs::write(&target, "key").unwrap();
        fs::set_permissions(&target, fs::Permissions::from_mode(0o640)).unwrap();
        symlink("../first.pem", &link).unwrap();
        let mut archive = Archive::default();
        archive.add(&link).unwrap();

        let read = Archive::unpack(archive.pack().unwrap().as_slice()).unwrap();

        assert!(read.0 == archive.0);
        assert_eq!(read.file(&link), Some(b"key".as_slice()));
        assert_eq!(read.0[&target].mode, 0o640);
    }

    #[test]
    fn truncated_archive_is_an_error() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut archive = Archive::default();
        archive.add(file.path()).unwrap();
        let packed = archive.pack().unwrap();

        assert!(Archive::unpack(&packed[..packed.len() - 4]).is_err());
    }
}
