//! Directory with the journals of all runs.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use rustix::fs::FlockOperation;
use serde::Serialize;
use sha2::{Digest, Sha256};

use kup_host::private_directory::{self, Own};

use super::record::{FileHash, Record, Start};
use super::writer::sync_directory;
use super::{History, Journal, Progress, Recording};
use kup_host::format::Newer;
use kup_host::module_utils::users::{self, Database};

const FILE: &str = "journal.jsonl";

/// Store of journals, by default `~/.local/state/kup-play/runs`; KUP_PLAY_STATE_DIR and
/// XDG_STATE_HOME override the location.
#[derive(Clone, Debug)]
pub struct Store {
    directory: PathBuf,
}

/// State of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    Running,
    Finished,
    Failed,
    Interrupted,
    /// The process was killed, or the machine went down.
    Dead,
    /// The run is not active, and its journal has a newer format.
    #[default]
    Unknown,
}

impl State {
    /// Returns the state of a run that is not active, from its exit code.
    pub fn from_code(code: Option<u8>) -> Self {
        match code {
            None => Self::Dead,
            Some(0) => Self::Finished,
            Some(crate::exit_code::INTERRUPTED) => Self::Interrupted,
            Some(_) => Self::Failed,
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Finished => "finished",
            Self::Failed => "failed",
            Self::Interrupted => "interrupted",
            Self::Dead => "dead",
            Self::Unknown => "unknown",
        }
    }
}

/// An entry in the list of runs.
pub struct Summary {
    pub id: String,
    pub state: State,
    /// Overview of the journal; an error if it has a newer format.
    pub history: Result<History, Newer>,
}

/// Returns the directory in which all versions store their built-in playbooks.
pub fn playbooks_directory() -> io::Result<PathBuf> {
    Ok(state_directory()?.join("playbooks"))
}

/// Returns the directory for data that kup-play keeps between runs.
pub fn state_directory() -> io::Result<PathBuf> {
    let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
    let directory = variable("KUP_PLAY_STATE_DIR")
        .map(PathBuf::from)
        .or_else(|| Some(PathBuf::from(variable("XDG_STATE_HOME")?).join("kup-play")))
        .or_else(|| Some(PathBuf::from(variable("HOME")?).join(".local/state/kup-play")))
        .ok_or_else(|| {
            io::Error::other(
                "cannot find the directory for journals: set HOME or KUP_PLAY_STATE_DIR",
            )
        })?;
    std::path::absolute(directory)
}

impl Store {
    /// Locates the store. Fails if no environment variable defines its directory.
    pub fn find() -> io::Result<Self> {
        Ok(Self { directory: state_directory()?.join("runs") })
    }

    /// Creates a store that other commands do not read.
    pub fn in_directory(directory: &Path) -> Self {
        Self { directory: directory.to_owned() }
    }

    pub fn path(&self, id: &str) -> PathBuf {
        self.directory.join(id).join(FILE)
    }

    /// Creates the journal of a new run.
    pub fn create(&self, mut start: Start) -> io::Result<Recording> {
        let id = new_id();
        let directory = self.directory.join(&id);
        private_directory::create(&directory, Own::Files(&[&format!("/{FILE}*")]))
            .map_err(|error| unwritable(&directory, &error))?;
        // The journal gets its final name only after the first record, so that a run killed before
        // that leaves no journal.
        let new = directory.join(format!("{FILE}.new"));
        let mut file = OpenOptions::new().append(true).create_new(true).mode(0o600).open(&new)?;
        hold(&file)?;
        start.id = id.clone();
        let mut line = serde_json::to_vec(&Record::Run(start))?;
        line.push(b'\n');
        file.write_all(&line)?;
        file.sync_all()?;
        fs::rename(&new, directory.join(FILE))?;
        sync_directory(&directory)?;
        sync_directory(&self.directory)?;
        let (history, progress) = (History::default(), Progress::default());
        Ok(Recording { journal: Journal::start(id, file), history, progress })
    }

    /// Opens the journal of an inactive run to continue it.
    pub fn reopen(&self, id: &str) -> io::Result<Recording> {
        let path = self.path(id);
        let file = OpenOptions::new().append(true).open(&path)?;
        hold(&file)?;
        let history = History::read(&path)?.map_err(io::Error::other)?;
        // Remove an incomplete last line, which would corrupt the next record.
        file.set_len(history.size())?;
        let journal = Journal::start(id.to_owned(), file);
        Ok(Recording { journal, history, progress: Progress::default() })
    }

    /// Returns the IDs of all runs, oldest first.
    pub fn ids(&self) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.directory) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => {
                let text = format!("cannot read {}: {error}", self.directory.display());
                return Err(io::Error::new(error.kind(), text));
            }
        };
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let mut ids: Vec<_> = names.filter(|id| self.path(id).is_file()).collect();
        ids.sort_unstable();
        // IDs have a resolution of seconds only.
        let second = |id: &str| id.split('-').next().unwrap_or_default().to_owned();
        for same in ids.chunk_by_mut(|a, b| second(a) == second(b)).filter(|same| same.len() > 1) {
            same.sort_by_cached_key(|id| {
                let history = History::read(&self.path(id)).ok().and_then(Result::ok);
                history.and_then(|history| history.begun_at())
            });
        }
        Ok(ids)
    }

    /// Returns all runs, oldest first. Each one is read when it is taken.
    pub fn runs(&self) -> io::Result<impl DoubleEndedIterator<Item = io::Result<Summary>> + use<>> {
        let store = self.clone();
        Ok(self.ids()?.into_iter().map(move |id| store.run(id)))
    }

    /// Deletes the journal of a run.
    pub fn delete(&self, id: &str) -> io::Result<()> {
        let directory = self.directory.join(id);
        let entries = match std::fs::read_dir(&directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            entries => entries?,
        };
        for entry in entries {
            let entry = entry?;
            let name = entry.file_name();
            if (name == private_directory::IGNORE || name.to_string_lossy().starts_with(FILE))
                && !entry.file_type()?.is_dir()
            {
                std::fs::remove_file(entry.path())?;
            }
        }
        // It may have files of the user.
        let _ = std::fs::remove_dir(directory);
        Ok(())
    }

    /// Reads the journal of a run.
    pub fn run(&self, id: String) -> io::Result<Summary> {
        let path = self.path(&id);
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("cannot read {}: {error}", path.display()))
        };
        let file = File::open(&path).map_err(named)?;
        let running = lock(&file, FlockOperation::NonBlockingLockShared).is_err();
        let history = History::read(&path).map_err(named)?;
        let state = match history.as_ref().map(|history| history.code) {
            _ if running => State::Running,
            Err(_) => State::Unknown,
            Ok(code) => State::from_code(code),
        };
        Ok(Summary { id, state, history })
    }
}

/// Adds the path and a remedy to the error about a directory that cannot be written.
pub fn unwritable(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!(
        "cannot write to {}: {error}\nhint: KUP_PLAY_STATE_DIR names another directory",
        path.display()
    ))
}

/// Locks the journal. The kernel releases the lock when the process ends, so a journal that can be
/// locked belongs to no active run.
fn hold(file: &File) -> io::Result<()> {
    lock(file, FlockOperation::NonBlockingLockExclusive)
}

fn lock(file: &File, operation: FlockOperation) -> io::Result<()> {
    rustix::fs::flock(file, operation).map_err(|error| match error {
        rustix::io::Errno::WOULDBLOCK => io::Error::other("the run is still active"),
        other => other.into(),
    })
}

fn new_id() -> String {
    let now = jiff::Timestamp::now().strftime("%Y%m%dT%H%M%SZ");
    format!("{now}-{:04x}", rand::random::<u16>())
}

/// Returns the hash of a file, or None if it cannot be read.
pub fn hash_of(path: &Path) -> Option<FileHash> {
    let digest = Sha256::digest(fs::read(path).ok()?);
    let sha256 = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    Some(FileHash { path: path.to_owned(), sha256 })
}

/// Returns the user who runs the program, as `user@machine`.
pub fn operator() -> String {
    let user = std::env::var("SUDO_USER").or_else(|_| std::env::var("USER"));
    let user = user.unwrap_or_else(|_| {
        let id = rustix::process::getuid().as_raw();
        users::name_of(Database::Users, id).unwrap_or_else(|| id.to_string())
    });
    let machine = rustix::system::uname();
    format!("{user}@{}", machine.nodename().to_string_lossy())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_sorted_when_started_in_same_second() {
        let directory = tempfile::tempdir().expect("a directory");
        let store = Store { directory: directory.path().join("runs") };
        // Timestamps without milliseconds are valid too.
        for at in ["2026-01-01T00:00:01Z", "2026-01-01T00:00:01.25Z", "2026-01-01T00:00:01.5Z"] {
            let start = serde_json::json!({"version": 1, "id": "", "at": at, "operator": "",
                "folder": "", "options": {}, "playbooks": [], "files": [], "extra_vars": [],
                "withheld": []});
            store.create(serde_json::from_value(start).expect("a start")).expect("a journal");
        }
        let runs = store.runs().expect("runs").map(|run| run.expect("a run"));
        let began: Vec<_> = runs.map(|run| run.history.expect("a history").begun_at()).collect();
        assert!(began.is_sorted() && began.iter().all(Option::is_some), "{began:?}");
    }
}
