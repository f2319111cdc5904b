//! Module `backup_check`: checks that a backup on this machine can be read.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use flate2::read::GzDecoder;
use kup_host::module_utils::files::digest_of;
use kup_host::paths;
use kup_node::deletion::BACKUP_BEGUN;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use tar::Archive;

use super::directory::Backup;
use super::{HOST_FILES, NO_CONTROL_PLANE, SNAPSHOT, SNAPSHOT_SUM, STATE, missing_hosts};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::events::Event;
use crate::kubernetes::restore;
use crate::upgrade::cluster::Roles;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use kup_host::module_utils::args::Flag;
use kup_host::module_utils::{Protection, Provider, SchemaOf, schema_of};

/// Reads everything in a backup: the states of the hosts, the exported objects, and the snapshot of etcd,
/// whose checksum is compared. Fails if anything is damaged. A backup that `backup_directory` has begun counts as
/// complete afterwards. It records the nodes of the inventory that it lacks.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupCheck {
    /// Directory of the backup on this machine.
    path: String,
    /// Fail unless the backup has the state of each host with which it has begun. Default: true.
    #[serde(default = "Flag::yes")]
    all_hosts: Flag,
}

/// Content of a backup.
struct Content {
    objects: usize,
    hosts: Vec<String>,
    /// SHA-256 of the snapshot.
    snapshot: Option<String>,
}

#[derive(Serialize, JsonSchema)]
struct Readable {
    /// Number of exported objects.
    objects: usize,
    /// Hosts whose state is in the backup.
    hosts: Vec<String>,
    /// Nodes of the inventory that the backup lacks.
    missing: Vec<String>,
    /// Nodes among them whose files for a recovery it lacks too.
    without_files: Vec<String>,
    /// Reason why the backup cannot recover the cluster, if there is one.
    no_recovery: Option<&'static str>,
    /// SHA-256 of the snapshot of etcd, if there is one.
    snapshot_sha256: Option<String>,
}

impl Action for BackupCheck {
    const DECLARATION: Declaration =
        Declaration::new("backup_check", Repeat::Converges, Locking::None, ClusterEffect::None)
            .providing(Protection::CheckedBackup, Provider::Always);
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Readable>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let path = paths::expand_home(&self.path);
        let shown = path.display().to_string();
        let check = context.check;
        let Roles { control_planes, workers } =
            Roles::from_groups(context, CONTROL_PLANES, WORKERS);
        let planes = control_planes.clone();
        let read = tokio::task::spawn_blocking(move || {
            let content = read(&path)?;
            let mut missing = [control_planes, workers].concat();
            // A copy of the playbooks can lack the step that stores them.
            let has_files = |host: &String| path.join(host).join(HOST_FILES).exists();
            let needs_files = content.hosts.iter().any(has_files);
            missing.retain(|host| !content.hosts.contains(host) || needs_files && !has_files(host));
            if !check {
                complete(
                    &path,
                    Some(content.hosts.as_slice()).filter(|_| self.all_hosts.0),
                    &missing,
                )?;
            }
            Ok((content, missing))
        });
        let read = read.await;
        let content = read.map_err(|error| error.to_string()).flatten();
        let (Content { objects, hosts, snapshot }, missing) = content
            .map_err(|why| Error::failed(format!("cannot read the backup {shown}: {why}")))?;
        let mut without_files = missing.clone();
        without_files.retain(|host| !Path::new(&shown).join(host).join(HOST_FILES).exists());
        let no_recovery = match snapshot {
            None => Some("it has no snapshot of etcd"),
            Some(_) => {
                planes.iter().all(|host| without_files.contains(host)).then_some(NO_CONTROL_PLANE)
            }
        };
        if let Some(reason) = no_recovery.filter(|_| !planes.is_empty()) {
            context.session.events.emit(Event::Warning {
                text: format!("the backup {shown} cannot recover the cluster: {reason}"),
            });
        }

        let msg = format!(
            "{objects} objects, the states of {} hosts and {} are readable",
            hosts.len(),
            if snapshot.is_some() { "the snapshot of etcd" } else { "no snapshot" }
        );
        Ok(Outcome::from_output(&Readable {
            objects,
            hosts,
            missing,
            without_files,
            no_recovery,
            snapshot_sha256: snapshot,
        })
        .with("msg", msg)
        .proving(Protection::CheckedBackup.done()))
    }
}

/// Removes the mark of an incomplete backup. With `hosts`, it fails unless they are all with which the backup has begun.
fn complete(directory: &Path, hosts: Option<&[String]>, lacking: &[String]) -> Result<(), String> {
    let Backup::Incomplete(begun) = Backup::read(directory).map_err(|newer| newer.to_string())?
    else {
        return Ok(());
    };
    let missing: Vec<_> = begun
        .hosts
        .iter()
        .filter(|host| hosts.is_some_and(|hosts| !hosts.contains(host)))
        .cloned()
        .collect();
    if !missing.is_empty() {
        return Err(format!(
            "it has no state of {}\nhint: make another backup",
            missing.join(", ")
        ));
    }
    missing_hosts::write(directory, lacking).map_err(|error| error.to_string())?;
    let mark = directory.join(BACKUP_BEGUN);
    fs::remove_file(&mark).map_err(|error| format!("{}: {error}", mark.display()))
}

/// Reads everything in a backup.
pub(super) fn verify(directory: &Path) -> Result<(), String> {
    read(directory).map(drop)
}

fn read(directory: &Path) -> Result<Content, String> {
    let failed = |path: &Path, error: &io::Error| format!("{}: {error}", path.display());
    let objects =
        restore::count(&directory.join("resources")).map_err(|error| error.to_string())?;
    let mut hosts = Vec::new();
    for entry in fs::read_dir(directory).map_err(|error| failed(directory, &error))? {
        let path = entry.map_err(|error| failed(directory, &error))?.path();
        let state = path.join(STATE);
        if state.exists() {
            read_archive(&state).map_err(|error| failed(&state, &error))?;
            hosts.extend(path.file_name().map(|name| name.to_string_lossy().into_owned()));
        }
        let files = path.join(HOST_FILES);
        if files.exists() {
            read_archive(&files).map_err(|error| failed(&files, &error))?;
        }
    }
    hosts.sort();
    let snapshot = directory.join(SNAPSHOT);
    let sum = match snapshot.exists() {
        false => None,
        true => {
            let sum = digest_of::<Sha256>(&snapshot).map_err(|error| failed(&snapshot, &error))?;
            let noted = fs::read_to_string(directory.join(SNAPSHOT_SUM)).unwrap_or_default();
            if noted.split_whitespace().next() != Some(sum.as_str()) {
                return Err(format!("{SNAPSHOT} does not match the checksum in {SNAPSHOT_SUM}"));
            }
            Some(sum)
        }
    };
    Ok(Content { objects, hosts, snapshot: sum })
}

fn read_archive(path: &Path) -> io::Result<()> {
    let mut files = 0;
    for entry in Archive::new(GzDecoder::new(File::open(path)?)).entries()? {
        io::copy(&mut entry?, &mut io::sink())?;
        files += 1;
    }
    if files == 0 { Err(io::Error::other("the archive is empty")) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damaged_backup_is_rejected_with_the_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        let error = || read(directory.path()).err().unwrap_or_default();
        assert!(error().contains("resources"), "{}", error());
        fs::create_dir_all(path("resources/default/configmaps")).expect("made");
        fs::write(
            path("resources/cluster.json"),
            r#"{"at": "", "uid": "", "version": "", "nodes": [], "served": []}"#,
        )
        .expect("written");
        let object = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}";
        fs::write(path("resources/default/configmaps/a.yaml"), object).expect("written");
        assert_eq!(read(directory.path()).map(|content| content.objects), Ok(1));
        fs::write(path(SNAPSHOT), "data").expect("written");
        fs::write(path(SNAPSHOT_SUM), "0123  etcd-snapshot.db\n").expect("written");
        assert!(error().contains("does not match the checksum"), "{}", error());
        fs::remove_file(path(SNAPSHOT)).expect("removed");
        fs::create_dir(path("w1")).expect("made");
        fs::write(path("w1/state.tar.gz"), "damaged").expect("written");
        assert!(error().contains("w1/state.tar.gz"), "{}", error());
    }

    #[test]
    fn backup_is_complete_only_with_the_states_of_its_hosts() {
        let directory = tempfile::tempdir().expect("a directory");
        let mark = directory.path().join(BACKUP_BEGUN);
        fs::write(&mark, r#"{"at": "", "uid": "a", "name": "", "hosts": ["cp1", "w1"]}"#)
            .expect("written");
        let complete =
            |hosts: [&str; 2]| complete(directory.path(), Some(&hosts.map(str::to_owned)), &[]);
        let error = complete(["cp1", "w2"]).expect_err("an incomplete backup");
        assert!(error.starts_with("it has no state of w1\n") && mark.exists(), "{error}");
        assert_eq!((complete(["cp1", "w1"]), mark.exists()), (Ok(()), false));
        assert_eq!(complete(["", ""]), Ok(()));
    }
}
