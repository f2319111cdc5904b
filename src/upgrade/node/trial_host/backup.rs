//! A trial with the snapshot and the files of a backup, instead of those of the host.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};

use super::isolation::FILES;
use super::manifest::Component;
use super::preparation::Preparation;
use super::{Setup, Started, memory};
use crate::archive::Archive;
use crate::layout::{self, API_SERVER, ETCD, Root};
use crate::recovery_host::extract;
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::{Context, Failure, commands};

/// Name of the only etcd member.
const MEMBER: &str = "trial";

/// The files that the agent has received. They are opened before the trial's own `/tmp` can hide them.
pub(super) struct Backup {
    snapshot: File,
    archive: Archive,
}

impl Backup {
    pub(super) fn open(setup: &Setup) -> Result<Option<Self>, Failure> {
        let (Some(snapshot), Some(archive)) = (&setup.snapshot, &setup.archive) else {
            return Ok(None);
        };
        let file = File::open(snapshot).map_err(|error| cannot("read", snapshot, &error))?;
        Ok(Some(Self { snapshot: file, archive: Archive::open(archive)? }))
    }

    /// Copies the backup to the memory of the trial. Returns the result of the trial if it ends here.
    pub(super) fn prepare(
        mut self,
        context: &Context,
        setup: Setup,
    ) -> Result<Result<Preparation, Started>, Failure> {
        let snapshot = Path::new(FILES).join("snapshot.db");
        let unwritable = |error| cannot("write", &snapshot, &error);
        let memory = match memory::limit(self.snapshot.metadata().map_err(unwritable)?.len()) {
            Ok(limit) => limit,
            Err(reason) => return Ok(Err(Started { skipped: Some(reason), ..Started::default() })),
        };
        setup.group.enter(memory)?;

        let copied =
            File::create(&snapshot).and_then(|mut copy| io::copy(&mut self.snapshot, &mut copy));
        copied.map_err(unwritable)?;
        let directory = Path::new(FILES).join("backup");
        extract(&self.archive, Root::new(&directory))?;

        let mut components = Vec::new();
        for name in [ETCD, API_SERVER] {
            let Some(text) = self.archive.file(Path::new(&layout::manifest(name))) else {
                continue;
            };
            let mut component = Component::parse(name, &String::from_utf8_lossy(text))?;
            for mount in component.mounts.iter_mut().filter(|mount| !has_socket(&mount.from)) {
                mount.from = Root::new(&directory).path(&mount.from.display().to_string());
            }
            components.push(component);
        }

        let etcd = components.iter().find(|component| component.name == ETCD);
        Ok(Ok(Preparation {
            setup,
            etcd: etcd.map(|etcd| etcd.image.clone()).unwrap_or_default(),
            node: MEMBER.to_owned(),
            snapshot,
            kubeadm: commands::find(context, "kubeadm").unwrap_or_else(|| "kubeadm".into()),
            kubelet: PathBuf::new(),
            components,
            previous_etcd: None,
            memory,
        }))
    }
}

/// Returns whether a mount leads to a KMS plugin of the host, whose keys are in no backup.
fn has_socket(path: &Path) -> bool {
    let is_socket = |path: &Path| fs::metadata(path).is_ok_and(|file| file.file_type().is_socket());
    is_socket(path)
        || fs::read_dir(path).into_iter().flatten().flatten().any(|entry| is_socket(&entry.path()))
}
