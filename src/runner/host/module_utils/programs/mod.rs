//! kubeadm, kubelet and kubectl as programs that no package owns, as Kubespray, Flatcar and manual installations have
//! them.
//!
//! The programs of a version are stored in `DIRECTORY/VERSION/programs`, next to the host's saved state of the version:
//! those that were downloaded for an upgrade, and those that it replaces.

pub mod download;
mod reported;
mod source;
#[cfg(test)]
pub(super) mod testing;
mod unit;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{DirBuilderExt, PermissionsExt};
use std::path::{Path, PathBuf};

use sha2::Sha256;

use super::files::{Writing, cannot, digest_of, write_with};
use super::mode::Mode;
use super::{Context, Failure, commands};
use crate::version::Version;
pub use reported::version;
pub use source::{Source, architecture};
pub use unit::kubelet as kubelet_of_unit;

/// Name of this way to install programs, next to those of package managers.
pub const NAME: &str = "programs";
pub const NAMES: [&str; 3] = ["kubeadm", "kubelet", "kubectl"];
/// Directory of the programs in that of a version.
pub const DIRECTORY: &str = "programs";
/// Number of versions whose programs are stored. A rollback returns by up to three versions.
const KEPT: usize = 4;

/// The programs of a host.
#[derive(Clone, Debug, PartialEq)]
pub struct Programs {
    /// Path of each program, which may not exist yet. Links are resolved.
    paths: BTreeMap<&'static str, PathBuf>,
}

impl Programs {
    /// Returns the programs, or `None` if the host has no kubelet.
    pub fn find(context: &Context) -> Option<Self> {
        let kubelet = unit::kubelet(context)?;
        let beside = |name: &str| kubelet.with_file_name(name);
        let path = |name: &'static str| {
            let path = match name {
                "kubelet" => kubelet.clone(),
                _ if beside(name).exists() => beside(name),
                _ => commands::find(context, name).unwrap_or_else(|| beside(name)),
            };
            (name, path.canonicalize().unwrap_or(path))
        };
        Some(Self { paths: NAMES.map(path).into() })
    }

    pub fn path(&self, name: &str) -> Result<&Path, Failure> {
        self.paths.get(name).map(PathBuf::as_path).ok_or_else(|| {
            Failure::new(format!("cannot install {name}: expected one of {}", NAMES.join(", ")))
        })
    }

    /// Returns the versions of the programs that exist.
    pub fn versions(&self, context: &Context) -> BTreeMap<String, Version> {
        let version = |(name, path): (&&str, &PathBuf)| {
            Some(((*name).to_owned(), version(context, name, path)?))
        };
        self.paths.iter().filter_map(version).collect()
    }

    /// Copies the programs of the host to `directory`, for a rollback. Returns whether one was missing.
    pub fn keep(&self, context: &Context, directory: &Path) -> Result<bool, Failure> {
        let mut changed = false;
        for (name, path) in &self.paths {
            let Some(version) = version(context, name, path) else { continue };
            let stored = stored(directory, version, name);
            let digest = digest_of::<Sha256>(path).map_err(|error| cannot("read", path, &error))?;
            if digest_of::<Sha256>(&stored).ok() == Some(digest) {
                continue;
            }
            changed = true;
            if context.check {
                continue;
            }
            create_directory(&stored)?;
            let partial = stored.with_extension("part");
            let copied = fs::copy(path, &partial).and_then(|_| {
                fs::File::open(&partial)?.sync_all()?;
                fs::rename(&partial, &stored)
            });
            copied.map_err(|error| {
                let _ = fs::remove_file(&partial);
                cannot("write", &stored, &error)
            })?;
        }
        if !context.check
            && let Some(kubelet) = self.versions(context).get("kubelet")
        {
            forget(directory, *kubelet);
        }
        Ok(changed)
    }

    /// Installs a program that is stored.
    pub fn install(&self, directory: &Path, name: &str, wanted: Version) -> Result<(), Failure> {
        let (path, stored) = (self.path(name)?, stored(directory, wanted, name));
        let mut file = fs::File::open(&stored).map_err(|error| cannot("read", &stored, &error))?;
        let mode = (!path.exists()).then(|| Mode::from_bits(0o755));
        write_with(path, &mut file, &Writing { mode: mode.as_ref(), ..Writing::default() })
    }
}

/// Directory with the saved states of a host.
pub const SAVED_STATES: &str = "/var/lib/kup-play/backup";

/// Source of the programs, and where a host stores them.
#[derive(Clone, Debug, PartialEq)]
pub struct Settings {
    pub source: Source,
    /// Directory of the saved states.
    pub directory: PathBuf,
    /// Version that the source is asked for.
    pub wanted: Option<Version>,
}

impl Default for Settings {
    fn default() -> Self {
        let directory = PathBuf::from(SAVED_STATES);
        Self { source: Source::default(), directory, wanted: None }
    }
}

impl Settings {
    /// Returns the context with the settings that a module was given. `version` can be a pattern.
    pub fn in_context(
        context: &Context,
        source: Option<Source>,
        directory: Option<&Path>,
        version: &str,
    ) -> Context {
        let settings = Self::default();
        // Without wildcards, and what follows the version of a package.
        let exact =
            version.trim_start_matches('v').split(|c: char| c != '.' && !c.is_ascii_digit());
        let programs = Self {
            source: source.unwrap_or_default(),
            directory: directory.map_or(settings.directory, Path::to_owned),
            wanted: exact.map(Version::parse).next().flatten(),
        };
        Context { programs, ..context.clone() }
    }

    /// Returns the path of a program that is stored.
    pub fn path(&self, name: &str, version: Version) -> PathBuf {
        stored(&self.directory, version, name)
    }

    /// Returns the stored versions of a program.
    pub fn stored(&self, name: &str) -> Vec<Version> {
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let versions = entries.filter_map(|entry| Version::parse(entry.file_name().to_str()?));
        let mut versions: Vec<_> =
            versions.filter(|version| stored(&self.directory, *version, name).is_file()).collect();
        versions.sort_by_key(|version| Reverse(*version));
        versions
    }

    /// Downloads a program, unless it is stored. Returns whether it was not.
    pub fn download(
        &self,
        context: &Context,
        name: &str,
        wanted: Version,
    ) -> Result<bool, Failure> {
        let path = stored(&self.directory, wanted, name);
        if version(context, name, &path) == Some(wanted) {
            return Ok(false);
        }
        if context.check {
            return self.source.checksum(context, name, wanted).map(|_| true);
        }
        create_directory(&path)?;
        self.source.download(context, name, wanted, &path)?;
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755))
            .map_err(|error| cannot("set the mode of", &path, &error))?;
        match version(context, name, &path) {
            Some(found) if found == wanted => Ok(true),
            found => {
                let _ = fs::remove_file(&path);
                let found = found.map_or("no version".to_owned(), |it| format!("version {it}"));
                Err(Failure::new(format!(
                    "cannot use {}: it is not {name} {wanted}, but reports {found}; nothing was \
                     installed",
                    self.source.url(name, wanted)?
                )))
            }
        }
    }
}

/// Returns the versions that the source has of the minor version of `wanted`, newest first: `wanted` itself and the
/// newest patch version.
pub fn offered(
    context: &Context,
    source: &Source,
    wanted: Version,
) -> Result<Vec<Version>, Failure> {
    let mut versions: Vec<_> = source.newest(context, wanted)?.into_iter().collect();
    if !versions.contains(&wanted) && source.has(context, wanted)? {
        versions.push(wanted);
    }
    versions.sort_by_key(|version| Reverse(*version));
    Ok(versions)
}

fn stored(directory: &Path, version: Version, name: &str) -> PathBuf {
    directory.join(version.to_string()).join(DIRECTORY).join(name)
}

fn create_directory(file: &Path) -> Result<(), Failure> {
    let directory = file.parent().unwrap_or(file);
    let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
    created.map_err(|error| cannot("create", directory, &error))
}

/// Deletes the programs of old versions.
fn forget(directory: &Path, current: Version) {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let versions = entries.filter_map(|entry| Version::parse(entry.file_name().to_str()?));
    let mut versions: Vec<_> = versions.filter(|version| *version < current).collect();
    versions.sort_by_key(|version| Reverse(*version));
    for version in versions.into_iter().skip(KEPT - 1) {
        for name in NAMES {
            let _ = fs::remove_file(stored(directory, version, name));
        }
        let _ = fs::remove_dir(directory.join(version.to_string()).join(DIRECTORY));
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

    use super::testing::Host;
    use super::*;

    const OLD: Version = Version { major: 1, minor: 20, patch: 2 };
    const NEW: Version = Version { major: 1, minor: 21, patch: 2 };

    /// A host with its programs in `opt/bin`, and kubectl only in PATH.
    fn host() -> Host {
        let host = Host::new();
        host.programs("opt/bin", "1.20.2", "old");
        fs::rename(host.path("opt/bin/kubectl"), host.path("kubectl")).expect("move");
        fs::create_dir_all(host.path("bin")).expect("create");
        symlink(host.path("kubectl"), host.path("bin/kubectl")).expect("link");
        let unit = format!(
            "echo 'ExecStart={{ path={0} ; argv[]={0} }}'",
            host.path("opt/bin/kubelet").display()
        );
        host.program("bin/systemctl", &unit);
        host
    }

    fn versions(programs: &Programs, context: &Context) -> Vec<String> {
        programs.versions(context).values().map(Version::to_string).collect()
    }

    #[test]
    fn upgrade_and_rollback_replace_programs_in_place() {
        let host = host();
        let (context, states) = (host.context(), host.path("states"));
        let programs = Programs::find(&context).expect("programs");
        assert_eq!(versions(&programs, &context), ["1.20.2"; 3]);
        fs::set_permissions(host.path("opt/bin/kubelet"), fs::Permissions::from_mode(0o750))
            .expect("mode");

        assert_eq!(programs.keep(&context, &states), Ok(true));
        assert_eq!(programs.keep(&context, &states), Ok(false), "nothing has changed");
        let source = host.mirror("1.21.2", "new");
        let settings = Settings { source, directory: states.clone(), wanted: None };
        for name in NAMES {
            assert_eq!(settings.download(&context, name, NEW), Ok(true));
            assert_eq!(settings.download(&context, name, NEW), Ok(false));
            programs.install(&states, name, NEW).expect("install");
        }
        assert_eq!(versions(&programs, &context), ["1.21.2"; 3]);
        assert!(host.path("bin/kubectl").is_symlink(), "the link is kept");
        let mode = fs::metadata(host.path("opt/bin/kubelet")).expect("must exist").mode();
        assert_eq!(mode & 0o777, 0o750);

        // A rollback needs no server.
        for name in NAMES {
            assert_eq!(settings.stored(name), [NEW, OLD]);
            programs.install(&states, name, OLD).expect("install");
        }
        assert_eq!(versions(&programs, &context), ["1.20.2"; 3]);
    }

    #[test]
    fn download_of_another_version_is_refused() {
        let host = host();
        let source = host.mirror("1.21.2", "new");
        fs::rename(host.path("mirror/1.21.2"), host.path("mirror/1.22.0")).expect("move");
        let wanted = Version { major: 1, minor: 22, patch: 0 };
        let settings = Settings { source, directory: host.path("states"), wanted: None };
        let failure = settings.download(&host.context(), "kubelet", wanted).expect_err("must fail");
        assert!(
            failure.msg.contains("it is not kubelet 1.22.0, but reports version 1.21.2"),
            "{}",
            failure.msg
        );
        assert!(settings.stored("kubelet").is_empty());
    }

    #[test]
    fn programs_of_old_versions_are_deleted() {
        let host = Host::new();
        for minor in 18..23 {
            host.programs(&format!("states/1.{minor}.0/programs"), &format!("1.{minor}.0"), "");
        }
        fs::write(host.path("states/1.18.0/state.json"), "{}").expect("write file");
        forget(&host.path("states"), Version { major: 1, minor: 22, patch: 0 });
        let exists = |minor: u32| host.path(&format!("states/1.{minor}.0/programs")).exists();
        assert_eq!([18, 19, 20, 21, 22].map(exists), [false, true, true, true, true]);
        assert!(host.path("states/1.18.0/state.json").exists());
    }
}
