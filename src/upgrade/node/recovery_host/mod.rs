//! `recovery_host`: the hosts' part of a backup and of a recovery from it.

mod restore;
mod selection;
mod supplies;
mod survey;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::archive::Archive;
use super::etcd::data::{fail_if_running, require_free};
use super::etcd::{Contents, LocalMember};
use super::host_state::Now;
use super::kubelet;
use super::layout::{self, Root};
use crate::node_files::create_private_directory;
use kup_host::format::Format;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, packages,
};
use restore::Restore;
pub(super) use restore::extract;
pub use supplies::Supplies;
pub use survey::Survey;

/// Argument that is sent as a file.
pub const ARCHIVE: &str = "archive";
/// Format version of a [`Description`].
pub const FORMAT: Format = Format(1);

/// Packs the files of a node, examines a host, restores its files, or makes a snapshot of the data of a stopped member.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecoveryHost {
    /// Action to perform.
    state: State,
    /// Further files and directories, for `packed`.
    #[serde(default)]
    others: Vec<PathBuf>,
    /// Versions of the packages to install, for `checked`.
    #[serde(default)]
    packages: BTreeMap<String, String>,
    /// Their names, if the backup has them.
    package_names: Option<packages::Names>,
    /// The host's files in the backup, for `surveyed`, `checked`, `sources` and `restored`.
    archive: Option<PathBuf>,
    /// Directory for the files that are replaced, or the path of the snapshot.
    #[serde(default)]
    dest: PathBuf,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Packed,
    #[default]
    Surveyed,
    Checked,
    Sources,
    Restored,
    Copied,
}

/// A host at the time of a backup.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Description {
    pub format: Format,
    pub node: String,
    pub hostname: String,
    #[serde(flatten)]
    pub versions: Now,
}

/// The files of a node, with their private keys.
#[derive(Serialize, Deserialize)]
pub struct Packed {
    pub description: Description,
    /// A `.tar.gz` file in base64.
    pub archive: String,
}

impl RecoveryHost {
    pub fn pack(others: Vec<PathBuf>) -> Call<Packed> {
        Call::new(&Self { state: State::Packed, others, ..Self::default() })
    }

    pub fn survey() -> Call<Survey> {
        Call::new(&Self::default())
    }

    /// Checks whether the host can get these packages with the package sources in the backup.
    pub fn check(
        packages: BTreeMap<String, String>,
        package_names: Option<packages::Names>,
    ) -> Call<Supplies> {
        Call::new(&Self { state: State::Checked, packages, package_names, ..Self::default() })
    }

    /// Restores all files or only the package sources, and keeps those that it replaces in `aside`.
    pub fn restore(only_sources: bool, aside: PathBuf) -> Call {
        let state = if only_sources { State::Sources } else { State::Restored };
        Call::new(&Self { state, dest: aside, ..Self::default() })
    }

    /// Writes the data of the stopped member to a snapshot, unless that exists.
    pub fn copy_data(dest: PathBuf) -> Call {
        Call::new(&Self { state: State::Copied, dest, ..Self::default() })
    }
}

impl Module for RecoveryHost {
    const DECLARATION: Declaration =
        Declaration::new("recovery_host", Repeat::Converges, Locking::None, ClusterEffect::None)
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let archive = self.archive.as_deref().map(Archive::open).transpose()?;
        match self.state {
            State::Packed => Ok(Outcome::from_output(&pack(context, self.others)?)),
            State::Surveyed => Ok(Outcome::from_output(&Survey::read(context, archive.as_ref())?)),
            State::Checked => {
                let context = &packages::names::choose(context, self.package_names.as_ref());
                let supplies =
                    Supplies::read(context, &archive.unwrap_or_default(), &self.packages);
                Ok(Outcome::from_output(&supplies))
            }
            _ if context.check => Ok(Outcome::changed(true)),
            State::Sources | State::Restored => {
                let restore = Restore {
                    archive: &archive.unwrap_or_default(),
                    root: Root::HOST,
                    aside: &self.dest,
                    only_sources: matches!(self.state, State::Sources),
                };
                Ok(Outcome::changed(restore.run()? > 0))
            }
            State::Copied if self.dest.exists() => Ok(Outcome::default()),
            State::Copied => copy_data(&self.dest).map(|()| Outcome::changed(true)),
        }
    }
}

fn pack(context: &Context, mut others: Vec<PathBuf>) -> Result<Packed, Failure> {
    let Some(node) = kubelet::registered_name() else {
        return Err(Failure::new(format!(
            "cannot back up this host: it is not a node, because it has no {}",
            layout::KUBELET_CONF
        )));
    };
    let sources = packages::of_kubelet(context).map(|manager| manager.source_files(context));
    others.extend(sources.into_iter().flatten().map(|path| Path::new("/").join(path)));

    let mut archive = Archive::default();
    for path in selection::files(&others) {
        match archive.add(&path) {
            // A temporary file has been renamed.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            added => added.map_err(|error| cannot("read", &path, &error))?,
        }
    }
    let packed =
        archive.pack().map_err(|error| Failure::new(format!("cannot pack the files: {error}")))?;

    let versions = Now::read(context)?;
    let description =
        Description { format: FORMAT, node, hostname: kubelet::host_name(), versions };
    Ok(Packed { description, archive: STANDARD.encode(packed) })
}

/// A snapshot is the database, followed by its SHA-256.
fn copy_data(dest: &Path) -> Result<(), Failure> {
    let member = LocalMember::from_manifest(Root::HOST)
        .ok_or_else(|| Failure::new("cannot copy the data of etcd: this host has no member"))?;
    fail_if_running(&member.data_dir.join("member"), Path::new(layout::ETCD_MANIFEST))?;
    let database = member.database();
    Contents::read(&database)?;

    let unreadable = |error| cannot("read", &database, &error);
    let directory = dest.parent().unwrap_or(dest);
    require_free(directory, fs::metadata(&database).map_err(unreadable)?.len())?;
    create_private_directory(directory)?;

    let mut digest = Sha256::new();
    let mut file = File::open(&database).map_err(unreadable)?;
    let mut buffer = vec![0; 128 * 1024];
    while let length @ 1.. = file.read(&mut buffer).map_err(unreadable)? {
        digest.update(buffer.get(..length).unwrap_or_default());
    }
    let sum = digest.finalize();
    write_private(dest, &mut File::open(&database).map_err(unreadable)?.chain(sum.as_slice()))
}
