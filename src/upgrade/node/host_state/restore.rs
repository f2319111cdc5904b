//! Restores the files of a saved state that differ, each atomically.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use serde_json::json;

use super::record::Record;
use super::undo::{self, Undo};
use super::{HostState, Part, Undone, archive, encryption, files, previous};
use crate::changes::{self, Store};
use crate::layout::{self, Root, STOPPED_MANIFESTS};
use crate::node_files::create_private_directory;
use crate::static_pod::{self, outage, overdue};
use kup_host::module_utils::args::{self, HostPath};
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::{Context, Diff, Failure, Outcome, packages};
use kup_host::version::Version;

/// Order of the parts: files that a pod needs are restored before its manifest.
const ORDER: [Part; 5] = [Part::Sources, Part::Pki, Part::Config, Part::Kubelet, Part::Manifests];

impl HostState {
    pub(super) fn restore(&self, context: &Context) -> Result<Outcome, Failure> {
        self.with_files(context, |from, record, undo| {
            let restore = Restore {
                from,
                to: Path::new("/"),
                keep: &self.keep,
                is_undo: undo.is_some(),
                is_stopped: self.snapshot.0,
                context,
            };
            let run = || restore.run(record, &self.parts);
            let outcome = match self.parts.contains(&Part::Manifests) && !context.check {
                true => {
                    let replace = || outage::replace_manifests(self.shorten_outages.0, run);
                    let (restored, outage) = overdue::follow(&context.progress, replace);
                    restored?.with_milestones(outage)
                }
                false => run()?,
            };
            let Some(undo) = undo else { return Ok(outcome) };
            if !context.check {
                Store::FILES.settle(version(record)?, &undo.undone.state)?;
            }
            Ok(outcome.with_output(&Undone {
                restored_images: undo.images(),
                recorded: undo.is_recorded,
                kept: undo.undone.kept,
                conflicts: undo.undone.conflicts,
            }))
        })
    }

    /// Returns the texts that a restore would give to kubeadm's files, by path.
    pub(crate) fn restored_texts(
        &self,
        context: &Context,
    ) -> Result<BTreeMap<String, String>, Failure> {
        self.with_files(context, |from, _, _| {
            let files = changes::files::read(from);
            Ok(files
                .iter()
                .map(|(path, file)| (path.clone(), changes::files::text(file).to_owned()))
                .collect())
        })
    }

    /// Provides a directory with the files to restore, for the time of the call.
    fn with_files<T>(
        &self,
        context: &Context,
        call: impl FnOnce(&Path, &Record, Option<Undo>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let (record, from) = (self.record()?, context.scratch.join("state"));
        let _ = fs::remove_dir_all(&from);
        let result = self.prepare(&record, &from).and_then(|undo| call(&from, &record, undo));
        // It contains private keys.
        let _ = fs::remove_dir_all(&from);
        result
    }

    fn prepare(&self, record: &Record, from: &Path) -> Result<Option<Undo>, Failure> {
        match self.path.as_ref().map(|state| archive(state)) {
            Some(packed) if !packed.exists() => {
                return Err(Failure::new(format!(
                    "cannot restore: {} does not exist",
                    packed.display()
                )));
            }
            Some(packed) => {
                files::unpack(&packed, from).and_then(|()| verify(from, record))?;
            }
            None => create_private_directory(from)?,
        }
        let Some(side) = self.prefer else { return Ok(None) };
        let mut undo = Undo::new(from, version(record)?, &self.components, side)?;
        undo.restrict(&self.parts);
        let mut state = undo.undone.state.clone();
        if self.snapshot.0 {
            encryption::add_previous_keys(from, &mut state)?;
        }
        undo::stage(&state, from)?;
        Ok(Some(undo))
    }
}

fn version(record: &Record) -> Result<Version, Failure> {
    args::version(&record.version)
}

/// Checks the files of an unpacked archive.
fn verify(from: &Path, record: &Record) -> Result<(), Failure> {
    if files::digest(from, &files::unpacked(from))? == record.digest {
        return Ok(());
    }
    Err(Failure::new(format!(
        "damaged archive {}: its files do not match the recorded checksum",
        archive(Path::new(&record.path)).display()
    )))
}

struct Restore<'a> {
    from: &'a Path,
    to: &'a Path,
    keep: &'a [HostPath],
    /// Whether the files are the result of an [`Undo`].
    is_undo: bool,
    /// Whether a restore of etcd has stopped the control plane.
    is_stopped: bool,
    context: &'a Context,
}

impl Restore<'_> {
    fn run(&self, record: &Record, parts: &[Part]) -> Result<Outcome, Failure> {
        let paths = files::unpacked(self.from);
        let mut outcome = Outcome::default();
        let mut changed = Vec::new();
        for part in ORDER.iter().filter(|part| parts.contains(part)) {
            // A repository that is gone would break each update of the host's package lists.
            if *part == Part::Sources
                && (self.is_available(record) || previous::are_only_cached(record, self.context))
            {
                continue;
            }
            let of_part = paths.iter().filter(|path| match self.is_undo {
                true => files::is_undone_with(path, *part),
                false => files::classify(path) == Some(*part),
            });
            for path in of_part.filter(|path| !self.is_kept(path)) {
                if let Some(diff) = self.restore_file(path, *part)? {
                    changed.push(format!("/{}", path.display()));
                    outcome = if self.context.diff { outcome.with_diff(diff) } else { outcome };
                }
            }
        }
        outcome.changed = !changed.is_empty();
        Ok(outcome
            .with("files", changed)
            .with("packages_cached", previous::are_cached(self.context, &record.host))
            .with("images", json!(static_pod::images(Root::HOST)))
            .with("version", record.version.clone())
            .with("path", record.path.clone()))
    }

    fn is_kept(&self, path: &Path) -> bool {
        self.keep.iter().any(|kept| kept.strip_prefix("/").is_ok_and(|kept| kept == path))
    }

    /// Returns whether the configured repositories offer the saved versions.
    fn is_available(&self, record: &Record) -> bool {
        let saved = &record.host.packages;
        let names: Vec<_> = saved.keys().cloned().collect();
        let context = &record.host.choose_names(self.context);
        let available = packages::of_kubelet(context)
            .and_then(|manager| manager.available(context, &names).ok());
        available.is_some_and(|available| {
            saved.iter().all(|(name, version)| {
                available.get(name).is_some_and(|versions| versions.contains(version))
            })
        })
    }

    /// Restores a file; returns `None` if it is unchanged.
    fn restore_file(&self, path: &Path, part: Part) -> Result<Option<Diff>, Failure> {
        let (saved, place) = (self.from.join(path), self.place(path, part));
        let unreadable = |error| cannot("read", &saved, &error);
        let wanted = fs::read(&saved).map_err(unreadable)?;
        let metadata = fs::metadata(&saved).map_err(unreadable)?;
        let now = fs::read(&place).ok();
        let same = now.as_ref() == Some(&wanted)
            && fs::metadata(&place).is_ok_and(|now| {
                (now.mode(), now.uid(), now.gid())
                    == (metadata.mode(), metadata.uid(), metadata.gid())
            });
        if same {
            return Ok(None);
        }
        if !self.context.check {
            let dir = place.parent().unwrap_or(self.to);
            fs::create_dir_all(dir).map_err(|e| cannot("create", dir, &e))?;
            write_private(&place, &mut wanted.as_slice())?;
            let owned =
                std::os::unix::fs::chown(&place, Some(metadata.uid()), Some(metadata.gid()))
                    .and_then(|()| {
                        let mode = fs::Permissions::from_mode(metadata.mode() & 0o7777);
                        fs::set_permissions(&place, mode)
                    });
            owned.map_err(|error| cannot("set the owner and mode of", &place, &error))?;
        }
        Ok(Some(self.diff(path, now.as_deref().unwrap_or_default(), &wanted)))
    }

    /// Returns the path to restore a file to. The manifest of a stopped pod stays with the stopped
    /// ones. During a restore of etcd, so does a component's manifest that was lost.
    fn place(&self, path: &Path, part: Part) -> PathBuf {
        let place = self.to.join(path);
        let Some(name) = path.file_name().filter(|_| part == Part::Manifests) else {
            return place;
        };
        let below = |dir: &str| self.to.join(dir.trim_start_matches('/')).join(name);
        let (running, stopped) = (below(layout::MANIFESTS), below(STOPPED_MANIFESTS));
        let is_component = changes::files::component(&format!("/{}", path.display())).is_some();
        let is_stopped = stopped.exists() || self.is_stopped && is_component;
        if is_stopped && !running.exists() { stopped } else { place }
    }

    /// Returns the diff of a file, without the contents of keys.
    fn diff(&self, path: &Path, before: &[u8], after: &[u8]) -> Diff {
        let shown = format!("/{}", path.display());
        let text = |bytes: &[u8]| match files::classify(path) {
            Some(Part::Manifests | Part::Kubelet | Part::Sources) => {
                String::from_utf8_lossy(bytes).into_owned()
            }
            _ if bytes.is_empty() => String::new(),
            _ => "(not shown)\n".to_owned(),
        };
        Diff::of(shown, text(before), text(after))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Host {
        from: tempfile::TempDir,
        to: tempfile::TempDir,
        context: Context,
        is_stopped: bool,
    }

    impl Host {
        fn new() -> Self {
            let dir = || tempfile::tempdir().expect("create temporary directory");
            Self { from: dir(), to: dir(), context: Context::default(), is_stopped: false }
        }

        fn write(&self, root: &Path, path: &str, text: &str) {
            let path = root.join(path);
            fs::create_dir_all(path.parent().expect("parent")).expect("create");
            fs::write(path, text).expect("write file");
        }

        fn read(&self, path: &str) -> String {
            fs::read_to_string(self.to.path().join(path)).expect("read")
        }

        fn restore(&self, parts: &[Part]) -> Result<Vec<String>, Failure> {
            let (from, to) = (self.from.path(), self.to.path());
            let record = Record::default();
            let keep = [HostPath("/etc/kubernetes/pki/kept.crt".into())];
            let restore = Restore {
                from,
                to,
                keep: &keep,
                is_undo: false,
                is_stopped: self.is_stopped,
                context: &self.context,
            };
            let outcome = restore.run(&record, parts)?;
            let files = outcome.result.get("files").cloned().unwrap_or_default();
            Ok(serde_json::from_value(files).expect("files"))
        }
    }

    #[test]
    fn restore_writes_only_files_that_differ() {
        let host = Host::new();
        let (from, to) = (host.from.path(), host.to.path());
        for (path, saved, now) in [
            ("etc/kubernetes/admin.conf", "old", "new"),
            ("etc/kubernetes/pki/ca.crt", "same", "same"),
            ("etc/kubernetes/pki/kept.crt", "over", "renewed"),
            ("etc/kubernetes/manifests/etcd.yaml", "old", "new"),
        ] {
            host.write(from, path, saved);
            host.write(to, path, now);
        }
        let files = host.restore(&[Part::Config, Part::Pki]).expect("restore");
        assert_eq!(files, ["/etc/kubernetes/admin.conf"]);
        assert_eq!(host.read("etc/kubernetes/admin.conf"), "old");
        assert_eq!(host.read("etc/kubernetes/manifests/etcd.yaml"), "new");
        assert_eq!(host.read("etc/kubernetes/pki/kept.crt"), "renewed");
        assert!(host.restore(&[Part::Config]).expect("restore").is_empty());
    }

    #[test]
    fn restore_keeps_stopped_pods_stopped() {
        let host = Host::new();
        host.write(host.from.path(), "etc/kubernetes/manifests/etcd.yaml", "old");
        host.write(host.to.path(), "etc/kubernetes/manifests.stopped/etcd.yaml", "new");
        assert_eq!(host.restore(&[Part::Manifests]).expect("restore").len(), 1);
        assert_eq!(host.read("etc/kubernetes/manifests.stopped/etcd.yaml"), "old");
        assert!(!host.to.path().join("etc/kubernetes/manifests/etcd.yaml").exists());
    }

    #[test]
    fn lost_manifest_starts_no_pod_during_a_restore_of_etcd() {
        let host = Host { is_stopped: true, ..Host::new() };
        for name in ["kube-apiserver", "kube-vip"] {
            host.write(host.from.path(), &format!("etc/kubernetes/manifests/{name}.yaml"), "old");
        }

        host.restore(&[Part::Manifests]).expect("restore");

        assert_eq!(host.read("etc/kubernetes/manifests.stopped/kube-apiserver.yaml"), "old");
        assert_eq!(host.read("etc/kubernetes/manifests/kube-vip.yaml"), "old");
    }

    #[test]
    fn restore_rejects_a_modified_archive() {
        let host = Host::new();
        host.write(host.from.path(), "etc/kubernetes/admin.conf", "old");
        let record = Record { digest: "another".to_owned(), ..Record::default() };
        assert!(verify(host.from.path(), &record).is_err());
    }
}
