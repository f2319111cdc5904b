//! Downloads the binaries of a release, verifies them, and stores them until they are installed.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;

use crate::layout::Root;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::programs::{architecture, download};
use kup_host::module_utils::{Context, Failure, hinted};
use kup_host::version::Version;

const DOWNLOADS: &str = "/var/cache/kup-play/binaries";
/// File with the version and the checksum of a complete download.
const MARK: &str = "downloaded";
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// A released `.tar.gz` archive with binaries, or a single binary.
pub(crate) struct Release<'a> {
    /// Name of the main binary.
    pub name: &'static str,
    /// Names of the other binaries that are taken from an archive.
    pub others: &'static [&'static str],
    pub version: Version,
    /// URL with the placeholders `{version}` and `{arch}`.
    pub url: &'a str,
    /// SHA-256 checksums by keys such as `etcd-3.5.26-amd64`. If there are none, `published` applies.
    pub checksums: &'a BTreeMap<String, String>,
    pub published: Checksums,
    pub root: Root<'a>,
}

/// The location at which a project publishes its checksums.
#[derive(Clone, Copy)]
pub(crate) enum Checksums {
    /// The URL of the download with this suffix.
    Suffix(&'static str),
    /// A file with this name next to the download.
    File(&'static str),
}

impl Release<'_> {
    fn url(&self) -> String {
        self.url.replace("{version}", &self.version.to_string()).replace("{arch}", architecture())
    }

    fn directory(&self) -> PathBuf {
        self.root.path(DOWNLOADS).join(self.name)
    }

    /// Returns the path of the downloaded main binary.
    pub(crate) fn program(&self) -> PathBuf {
        self.directory().join(self.name)
    }

    /// Returns the paths of the other downloaded binaries.
    pub(crate) fn other_programs(&self) -> impl Iterator<Item = PathBuf> {
        self.others.iter().map(|name| self.directory().join(name)).filter(|path| path.exists())
    }

    /// Returns the SHA-256 that the setting or the server has.
    pub(crate) fn checksum(&self, context: &Context) -> Result<String, Failure> {
        let Self { name, version, .. } = self;
        let key = format!("{name}-{version}-{}", architecture());
        if !self.checksums.is_empty() {
            let checksum = self.checksums.get(&key).and_then(|text| download::parse_checksum(text));
            return checksum.ok_or_else(|| {
                Failure::new(format!(
                    "cannot verify {name} {version}: the checksums have no SHA-256 for {key}"
                ))
            });
        }

        let url = self.url();
        let (directory, file) = url.rsplit_once('/').unwrap_or_default();
        let list = match self.published {
            Checksums::Suffix(suffix) => format!("{url}{suffix}"),
            Checksums::File(name) => format!("{directory}/{name}"),
        };
        listed_checksum(&download::read(&list, context)?, file).ok_or_else(|| {
            hinted!(
                "cannot verify {name} {version}: {list} has no SHA-256 for {file}";
                hint: "add {key} to the checksums"
            )
        })
    }

    /// Downloads the binaries, unless the stored ones have the same checksum. Returns whether they had not.
    pub(crate) fn download(&self, context: &Context) -> Result<bool, Failure> {
        let checksum = self.checksum(context)?;
        let mark = format!("{} {checksum}", self.version);
        if self.mark() == mark {
            return Ok(false);
        }
        if context.check {
            return Ok(true);
        }

        super::create_empty(&self.directory())?;
        let stored = self.store(context, &checksum);
        let marked =
            stored.and_then(|()| write_private(&self.directory().join(MARK), &mut mark.as_bytes()));
        marked.map(|()| true).inspect_err(|_| drop(self.delete()))
    }

    /// Downloads the binaries unless they are stored, so that a drained node does not depend on the server.
    pub(crate) fn require(&self, context: &Context) -> Result<(), Failure> {
        if self.mark().starts_with(&format!("{} ", self.version)) {
            return Ok(());
        }
        self.download(context).map(drop)
    }

    pub(crate) fn delete(&self) -> Result<(), Failure> {
        super::delete(&self.directory())
    }

    fn mark(&self) -> String {
        fs::read_to_string(self.directory().join(MARK)).unwrap_or_default()
    }

    fn store(&self, context: &Context, checksum: &str) -> Result<(), Failure> {
        let (url, file) = (self.url(), self.directory().join("download"));
        download::verified(context, &url, checksum, &file)?;
        self.unpack(&file)
            .map_err(|error| Failure::new(format!("cannot unpack {url}: {error}")))?;
        fs::remove_file(&file).map_err(|error| cannot("delete", &file, &error))?;

        let Self { name, version, .. } = self;
        if !self.program().exists() {
            return Err(Failure::new(format!("cannot use {url}: it does not contain {name}")));
        }
        match super::version(context, &self.program())? {
            found if found == *version => Ok(()),
            found => Err(Failure::new(format!(
                "cannot use {url}: it contains {name} {found}, not {version}"
            ))),
        }
    }

    /// Takes the binaries from any directory of the archive. Its paths and links are never followed.
    fn unpack(&self, file: &Path) -> io::Result<()> {
        let mut reader = io::BufReader::new(fs::File::open(file)?);
        if !io::BufRead::fill_buf(&mut reader)?.starts_with(&GZIP) {
            return write_program(&mut reader, &self.program());
        }

        for entry in tar::Archive::new(GzDecoder::new(reader)).entries()? {
            let mut entry = entry?;
            let path = entry.path()?.into_owned();
            let name = self.others.iter().chain([&self.name]).find(|name| path.ends_with(name));
            if let Some(name) = name.filter(|_| entry.header().entry_type().is_file()) {
                write_program(&mut entry, &self.directory().join(name))?;
            }
        }
        Ok(())
    }
}

fn write_program(contents: &mut dyn io::Read, path: &Path) -> io::Result<()> {
    let mut file =
        fs::File::options().write(true).create(true).truncate(true).mode(0o755).open(path)?;
    io::copy(contents, &mut file)?;
    file.sync_all()
}

/// Finds the checksum of a file in the output of `sha256sum`, which may be signed. A single line may have any name.
fn listed_checksum(list: &str, file: &str) -> Option<String> {
    let lines: Vec<_> = list.trim().lines().collect();
    let is_about_file = |line: &&&str| line.trim().rsplit([' ', '*', '/']).next() == Some(file);
    let line = lines.iter().find(is_about_file).or(lines.first().filter(|_| lines.len() == 1))?;
    download::parse_checksum(line)
}

#[cfg(test)]
mod tests {
    use sha2::Sha256;

    use super::*;
    use kup_host::module_utils::files::digest_of;
    use kup_host::module_utils::process::Process;

    const VERSION: Version = Version { major: 3, minor: 5, patch: 26 };

    /// Publishes an archive whose etcd runs a script, as the project does.
    fn publish(directory: &Path, script: &str) {
        let commands = format!(
            "mkdir -p etcd-v3.5.26 && cd etcd-v3.5.26 && printf '#!/bin/sh\\n{script}\\n' >etcd && cp etcd etcdctl && \
             touch README.md && cd .. && tar -czf etcd-3.5.26.tar.gz etcd-v3.5.26 && \
             sha256sum etcd-v3.5.26/README.md etcd-3.5.26.tar.gz >SHA256SUMS"
        );
        assert!(Process::shell(commands).cwd(directory).run().expect("a shell").success());
    }

    fn release<'a>(
        root: &'a Path,
        url: &'a str,
        checksums: &'a BTreeMap<String, String>,
    ) -> Release<'a> {
        Release {
            name: "etcd",
            others: &["etcdctl", "etcdutl"],
            version: VERSION,
            url,
            checksums,
            published: Checksums::File("SHA256SUMS"),
            root: Root::new(root),
        }
    }

    #[test]
    fn archive_is_downloaded_again_only_when_its_checksum_changes() {
        let (directory, context) = (tempfile::tempdir().expect("a directory"), Context::default());
        let url = format!("file://{}/etcd-{{version}}.tar.gz", directory.path().display());
        let checksums = BTreeMap::new();
        let release = release(directory.path(), &url, &checksums);
        publish(directory.path(), "echo etcd Version: 3.5.26");

        assert_eq!(release.download(&context), Ok(true));
        assert_eq!(release.download(&context), Ok(false));
        assert_eq!(release.other_programs().count(), 1);
        assert!(!release.directory().join("README.md").exists());

        publish(directory.path(), "echo etcd Version: 3.5.26 corrected");
        assert_eq!(release.download(&context), Ok(true));
        fs::remove_file(directory.path().join("SHA256SUMS")).expect("deleted");
        assert_eq!(release.require(&context), Ok(()));
    }

    #[test]
    fn wrong_archive_leaves_nothing() {
        let (directory, context) = (tempfile::tempdir().expect("a directory"), Context::default());
        let archive = directory.path().join("etcd-3.5.26.tar.gz");
        let url = format!("file://{}", archive.display());
        publish(directory.path(), "echo etcd Version: 3.5.25");
        let own = digest_of::<Sha256>(&archive).expect("a checksum");
        let key = format!("etcd-3.5.26-{}", architecture());

        for (key, checksum, reason) in [
            (key.as_str(), "0".repeat(64), "checksum mismatch"),
            ("etcd-3.5.26", own.clone(), "the checksums have no SHA-256 for etcd-3.5.26-"),
            (key.as_str(), own, "it contains etcd 3.5.25, not 3.5.26"),
        ] {
            let checksums = BTreeMap::from([(key.to_owned(), checksum)]);
            let release = release(directory.path(), &url, &checksums);

            let failure = release.download(&context).expect_err(reason);

            assert!(failure.msg.contains(reason), "{failure}");
            assert!(!release.directory().exists());
        }
    }

    #[test]
    fn checksum_is_found_in_signed_list() {
        let (own, other) = ("a".repeat(64), "b".repeat(64));
        let list = format!(
            "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n{other}  runc.arm64\r\n{own} *runc.amd64\r\n"
        );

        assert_eq!(listed_checksum(&list, "runc.amd64"), Some(own.clone()));
        assert_eq!(listed_checksum(&list, "runc.s390x"), None);
        assert_eq!(listed_checksum(&format!("{own}  renamed\n"), "runc.amd64"), Some(own));
    }
}
