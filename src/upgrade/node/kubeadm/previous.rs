//! The files of a host before kubeadm runs: stores them, and restores them if its result does not work.

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::components;
use crate::edits::record::{self, FORMAT, PREVIOUS, Record};
use crate::edits::render::{self, Texts};
use crate::edits::{Edit, file};
use crate::kubelet::flags_file;
use crate::layout::{API_SERVER, ETCD, Root};
use crate::static_pod::{Manifest, outage};
use kup_host::format::Format;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::write_private;
use kup_host::version::Version;

/// Time for which the files from before an interrupted run are restored. Later, the cluster has lived on with the new ones.
pub(super) const RESUMABLE: SignedDuration = SignedDuration::from_hours(1);

/// The host before kubeadm runs. It is stored, so that the checks also follow a run that was interrupted.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Previous {
    format: Format,
    version: String,
    pub began: Timestamp,
    pub files: Texts,
    /// Content of kubeadm-flags.env.
    pub kubelet_flags: String,
    #[serde(deserialize_with = "Edit::read_all")]
    pub expected: Vec<Edit>,
    /// Value of the mark, if one could be written.
    pub mark: Option<String>,
    /// Components that worked.
    #[serde(default)]
    pub working: Vec<String>,
}

/// The changes of kubeadm that the previous files do not undo.
pub(super) struct Difference {
    /// The previous and the new directory of etcd's data, if they differ.
    pub directories: Option<(String, String)>,
    /// Whether etcd has a later minor version, which has converted the data that it has opened.
    pub keeps_etcd: bool,
}

impl Previous {
    pub(super) fn store(
        root: Root,
        target: Version,
        files: Texts,
        expected: Vec<Edit>,
        mark: Option<String>,
    ) -> Result<Self, Failure> {
        let previous = Self {
            format: FORMAT,
            version: target.to_string(),
            began: Timestamp::now(),
            files,
            kubelet_flags: flags_file::read(root),
            expected,
            mark,
            working: components::working(root),
        };
        record::write(root, PREVIOUS, &previous)?;
        Ok(previous)
    }

    /// Reads the state before a recent run of kubeadm that has replaced a component, but was not checked.
    pub(super) fn from_interrupted_run(
        root: Root,
        target: Version,
        record: Option<&Record>,
    ) -> Result<Option<Self>, Failure> {
        let live = render::live(root);
        let is_interrupted = |previous: &Self| {
            let is_new =
                |name: &String| render::image(&previous.files, name) != render::image(&live, name);
            previous.version == target.to_string()
                && Timestamp::now().duration_since(previous.began) < RESUMABLE
                && previous.files.keys().any(is_new)
        };

        let mut previous = record::read(root, PREVIOUS)?.filter(is_interrupted);
        if let (Some(previous), Some(record)) = (&mut previous, record)
            && record.files != previous.files
        {
            // A later run has compared the files again.
            previous.expected = record.expected_in(&live)?;
        }
        Ok(previous)
    }

    /// Returns whether kubeadm has run for this version without the checks after it, even too long ago to be undone.
    pub(super) fn is_stored(root: Root, target: Version) -> Result<bool, Failure> {
        let stored = record::read::<Self>(root, PREVIOUS)?;
        Ok(stored.is_some_and(|stored| stored.version == target.to_string()))
    }

    pub(super) fn difference(&self, root: Root) -> Difference {
        let live = render::live(root);
        let [before, after] = [&self.files, &live].map(data_directory);
        let minor = |files| render::version(files, ETCD).map(|etcd| (etcd.major, etcd.minor));

        let keeps_etcd = before == after && minor(&self.files) != minor(&live);
        Difference { directories: (before != after).then_some((before, after)), keeps_etcd }
    }

    /// Writes the previous files, and restarts a control plane.
    pub(super) fn restore(
        &self,
        root: Root,
        restart_kubelet: &dyn Fn(),
        difference: &Difference,
    ) -> Result<(), Failure> {
        let write = || {
            let mut files =
                self.files.iter().filter(|(name, _)| !(difference.keeps_etcd && *name == ETCD));
            files.try_for_each(|(name, text)| {
                write_private(&root.path(&file(name)), &mut text.as_bytes())
            })
        };

        match self.files.contains_key(API_SERVER) {
            true => outage::restart_control_plane(root, restart_kubelet, write),
            false => write(),
        }
    }
}

impl fmt::Display for Difference {
    /// Writes further lines for a message.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some((before, after)) = &self.directories {
            write!(
                f,
                "\nkubeadm has changed the directory of etcd from {before} to {after}; both are kept"
            )?;
        }
        if self.keeps_etcd {
            f.write_str(
                "\nonly etcd keeps its new version, because it may have converted its data",
            )?;
        }
        Ok(())
    }
}

fn data_directory(files: &Texts) -> String {
    let path = files.get(ETCD).and_then(|text| Manifest::parse(ETCD, text).host_path("data-dir"));
    path.unwrap_or_default().display().to_string()
}
