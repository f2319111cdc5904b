//! Saves the state of a host.

use std::fs;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use super::previous::{has_minor, source_files};
use super::record::{FORMAT, Now, Record, left};
use super::{RECORD, archive, backups, files, read_record, saved};
use crate::changes::Store;
use crate::layout::KUBELET;
use crate::node_files::create_private_directory;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::packages;
use kup_host::module_utils::{Context, Failure, Milestone, Outcome};
use kup_host::version::Version;

/// Saves the state of the host. What an upgrade has already changed is taken from the state that was saved
/// before it: everything, once kubeadm or a component has another version, and until then the package sources.
/// `control_plane` is the version of the control plane if the kubelets may have another one.
pub(super) fn save(
    dir: &Path,
    control_plane: Option<Version>,
    backup: Option<&str>,
    context: &Context,
) -> Result<Outcome, Failure> {
    let now = Now::read(context)?;
    let mixed = control_plane
        .filter(|version| now.has_older_kubelet(*version) || now.has_newer_kubelet(*version));
    let version = match now.whole().or(mixed) {
        Some(version) => version,
        None => match left(&saved(dir)?, &now) {
            Some(record) => return Ok(keep_saved(record)),
            // Somebody has begun the upgrade by hand.
            None => now.as_found().ok_or_else(|| cannot_save(&now))?,
        },
    };

    let has_package = now.packages.contains_key(KUBELET);
    let sources = (has_minor(context, version) == Some(true)).then(|| source_files(context));
    let staged = context.scratch.join("state");
    let host = Host { root: Path::new("/"), dir, staged: &staged, context };
    let saved = host.save(now, version, sources.as_deref());
    // It contains private keys.
    let _ = fs::remove_dir_all(&staged);
    let mut saved = saved?;
    if !context.check {
        // They are left from an upgrade that was rolled back.
        [Store::FILES, Store::OBJECTS].into_iter().try_for_each(|store| store.forget(version))?;
        backup.map_or(Ok(()), |backup| backups::add(&dir.join(version.to_string()), backup))?;
    }
    if let Some(manager) = packages::of_kubelet(context) {
        saved.changed |= manager.keep(context, dir)?;
    }
    if !has_package {
        let text = "this host cannot be rolled back to the backup: kup-play does not know how its kubelet was installed";
        saved = saved.with("warnings", vec![text]);
    }
    Ok(saved)
}

struct Host<'a> {
    root: &'a Path,
    /// Directory of the saved states.
    dir: &'a Path,
    /// Directory for a copy of the files, if they are not all from the host.
    staged: &'a Path,
    context: &'a Context,
}

impl Host<'_> {
    /// `sources` has the files with package sources; `None` if they are no longer those of the version.
    fn save(
        &self,
        now: Now,
        version: Version,
        sources: Option<&[PathBuf]>,
    ) -> Result<Outcome, Failure> {
        let state = self.dir.join(version.to_string());
        let before = read_record(&state)?.filter(|_| archive(&state).exists());
        let merged = before.is_some() && sources.is_none() && self.merge(&archive(&state))?;
        let (root, paths) = match (merged, sources) {
            (true, _) => (self.staged, files::unpacked(self.staged)),
            (false, Some(sources)) => (self.root, files::all(self.root, sources)),
            // There is no earlier state, or it is damaged.
            (false, None) => (self.root, files::all(self.root, &source_files(self.context))),
        };
        let record = Record {
            format: FORMAT,
            at: jiff::Timestamp::now().to_string(),
            version: version.to_string(),
            digest: files::digest(root, &paths)?,
            host: now,
            certificates: files::certificates(self.root),
            path: state.display().to_string(),
            backups: Vec::new(),
        };
        if let Some(before) = before
            && (&before.digest, &before.host, &before.certificates)
                == (&record.digest, &record.host, &record.certificates)
        {
            return Ok(outcome(false, &before, merged));
        }
        if !self.context.check {
            self.write(root, &paths, &record)?;
        }
        Ok(outcome(true, &record, merged))
    }

    /// Copies the files of the host to a directory, with the package sources of a saved state. Returns `false` if
    /// its archive is damaged.
    fn merge(&self, archive: &Path) -> Result<bool, Failure> {
        let _ = fs::remove_dir_all(self.staged);
        if files::unpack(archive, self.staged).is_err() {
            return Ok(false);
        }
        for path in files::unpacked(self.staged) {
            if files::classify(&path) != Some(super::Part::Sources) {
                let path = self.staged.join(path);
                fs::remove_file(&path).map_err(|error| cannot("delete", &path, &error))?;
            }
        }
        for path in files::all(self.root, &[]) {
            files::copy(&self.root.join(&path), &self.staged.join(&path))?;
        }
        Ok(true)
    }

    fn write(&self, root: &Path, paths: &[PathBuf], record: &Record) -> Result<(), Failure> {
        let state = Path::new(&record.path);
        create_private_directory(state)?;
        // The record is written after the archive, so that both always belong to the same state.
        let (whole, partial) = (archive(state), archive(state).with_extension("part"));
        files::pack(root, paths, &partial).inspect_err(|_| drop(fs::remove_file(&partial)))?;
        let _ = fs::remove_file(state.join(RECORD));
        fs::rename(&partial, &whole).map_err(|error| cannot("create", &whole, &error))?;
        write(&state.join(RECORD), record)
    }
}

fn keep_saved(record: &Record) -> Outcome {
    let msg = format!("an upgrade is in progress: keeping the state saved at {}", record.at);
    outcome(false, record, false).with("msg", msg)
}

fn cannot_save(now: &Now) -> Failure {
    Failure::new(match now.stopped.as_slice() {
        [] => "cannot save the state of this host: it has no kubelet".to_owned(),
        stopped => format!(
            "cannot save the state of this host: a restore or a repair has stopped {}\n\
             hint: complete it with kup-play resume",
            stopped.join(", ")
        ),
    })
}

fn write(path: &Path, record: &Record) -> Result<(), Failure> {
    let text = serde_json::to_vec_pretty(record).map_err(|e| Failure::new(e.to_string()))?;
    write_private(path, &mut text.as_slice())
}

#[derive(Serialize, JsonSchema)]
pub(super) struct SavedState<'a> {
    /// Directory of the saved state on the host.
    pub path: &'a str,
    /// For `saved`: the path of its archive.
    pub archive: String,
    /// Version to which a rollback returns.
    pub version: &'a str,
    /// For `saved`: the versions of the packages.
    pub packages: &'a std::collections::BTreeMap<String, String>,
    /// For `saved`: the time at which the state was saved.
    pub saved_at: &'a str,
}

fn outcome(changed: bool, record: &Record, is_repository_switched: bool) -> Outcome {
    let state = Path::new(&record.path);
    // A rollback returns to the version of the kubelet.
    let version = record.host.kubelet.clone().unwrap_or_else(|| record.version.clone());
    let at = record.at.clone();
    let outcome = Outcome::changed(changed)
        .with_milestones([Milestone::Saved {
            version: version.clone(),
            at,
            is_repository_switched,
        }])
        .with_output(&SavedState {
            path: &record.path,
            archive: archive(state).display().to_string(),
            version: &version,
            packages: &record.host.packages,
            saved_at: &record.at,
        });
    match is_repository_switched {
        true => outcome.with("repository_switched", true).with(
            "msg",
            "an upgrade has switched the package repositories: keeping the saved ones",
        ),
        false => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIST: &str = "etc/apt/sources.list.d/kubernetes.list";

    /// A host with the version 1.20.2, and its saved states.
    struct Saved {
        temporary: tempfile::TempDir,
        context: Context,
    }

    impl Saved {
        fn new() -> Self {
            let temporary = tempfile::tempdir().expect("create temporary directory");
            Self { temporary, context: Context::default() }
        }

        fn path(&self, name: &str) -> PathBuf {
            self.temporary.path().join(name)
        }

        fn write(&self, path: &str, text: &str) {
            let path = self.path("root").join(path);
            fs::create_dir_all(path.parent().expect("parent")).expect("create");
            fs::write(path, text).expect("write file");
        }

        /// Saves the state; returns whether it has changed.
        fn save(&self, is_switched: bool) -> bool {
            let (root, dir, staged) = (self.path("root"), self.path("states"), self.path("staged"));
            let host = Host { root: &root, dir: &dir, staged: &staged, context: &self.context };
            let sources = [PathBuf::from(LIST)];
            let sources = (!is_switched).then_some(&sources[..]);
            let version = Version::parse("1.20.2").expect("a version");
            host.save(Now::default(), version, sources).expect("save").changed
        }

        /// Returns the content of a saved file.
        fn saved(&self, path: &str) -> String {
            let unpacked = self.path("unpacked");
            let _ = fs::remove_dir_all(&unpacked);
            let archive = archive(&self.path("states/1.20.2"));
            files::unpack(&archive, &unpacked).expect("unpack");
            fs::read_to_string(unpacked.join(path)).expect("read")
        }
    }

    #[test]
    fn saved_sources_are_kept_when_repository_was_switched() {
        let host = Saved::new();
        host.write(LIST, "deb http://mirror.example/v1.20 /");
        host.write("etc/kubernetes/admin.conf", "first");
        assert!(host.save(false));
        host.write(LIST, "deb http://mirror.example/v1.21 /");
        assert!(!host.save(true), "nothing else has changed");
        assert_eq!(host.saved(LIST), "deb http://mirror.example/v1.20 /");

        // Renewed certificates and configuration are saved also then.
        host.write("etc/kubernetes/admin.conf", "renewed");
        assert!(host.save(true));
        assert!(!host.save(true));
        assert_eq!(host.saved(LIST), "deb http://mirror.example/v1.20 /");
        assert_eq!(host.saved("etc/kubernetes/admin.conf"), "renewed");
    }

    #[test]
    fn state_is_saved_again_when_host_was_changed_by_user() {
        let host = Saved::new();
        host.write(LIST, "deb http://old.example/v1.20 /");
        host.write("etc/kubernetes/admin.conf", "first");
        assert!(host.save(false));
        host.write(LIST, "deb http://new.example/v1.20 /");
        assert!(host.save(false));
        assert_eq!(host.saved(LIST), "deb http://new.example/v1.20 /");
        host.write("etc/kubernetes/admin.conf", "renewed");
        assert!(host.save(false));
        assert_eq!(host.saved("etc/kubernetes/admin.conf"), "renewed");
        assert!(!host.save(false));
    }
}
