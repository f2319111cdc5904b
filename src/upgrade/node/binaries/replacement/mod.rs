//! Replaces the files of a service, and restores the previous ones if it does not work with the new ones.
//!
//! The previous files are kept on the host until the service works, so that a later run can finish an interrupted
//! replacement.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use sha2::Sha256;

use super::{Service, last_words};
use crate::layout::Root;
use kup_host::format::Format;
use kup_host::module_utils::files::{Writing, cannot, digest_of, write_private, write_with};
use kup_host::module_utils::mode::Mode;
use kup_host::module_utils::tasks::stop_requested;
use kup_host::module_utils::{Failure, hinted};

const PREVIOUS: &str = "/var/lib/kup-play/previous";
const RECORD: &str = "files.json";
const FORMAT: Format = Format(1);

/// The checks of a service.
pub(crate) trait Health {
    /// Fails unless the running process does its work.
    fn check(&self) -> Result<(), Failure>;

    /// Fails if the previous binary could not run any more. The service is stopped.
    fn check_return(&self, _previous: &Path) -> Result<(), Failure> {
        Ok(())
    }
}

/// A file to install.
pub(crate) struct File {
    pub source: PathBuf,
    pub target: PathBuf,
}

impl File {
    /// Returns a binary that is installed next to another one. A link with its name is followed.
    pub(crate) fn next_to(program: &Path, source: PathBuf) -> Self {
        let target = program.with_file_name(source.file_name().unwrap_or_default());
        Self { source, target: target.canonicalize().unwrap_or(target) }
    }
}

pub(crate) struct Replacement<'a> {
    pub service: Service<'a>,
    pub health: &'a dyn Health,
    /// Time for the service to work after a start.
    pub time: Duration,
    pub root: Root<'a>,
}

/// The files that are being replaced. Their copies have their positions as names.
#[derive(Serialize, Deserialize)]
struct Record {
    format: Format,
    /// The binary of the service is the last.
    files: Vec<PathBuf>,
}

impl Replacement<'_> {
    /// Waits for the task of a killed run, which may still be replacing files. The lock ends with the returned file.
    pub(crate) fn lock(&self) -> Result<Option<fs::File>, Failure> {
        if self.service.context.check {
            return Ok(None);
        }
        let directory = self.root.path(PREVIOUS);
        let file = fs::create_dir_all(&directory).and_then(|()| fs::File::open(&directory));
        let locked = file.and_then(|file| file.lock().map(|()| Some(file)));
        locked.map_err(|error| cannot("lock", &directory, &error))
    }

    /// Installs the files, and restarts the service. Its own binary is installed last: if that is new, all files are.
    pub(crate) fn apply(&self, others: Vec<File>, program: File) -> Result<(), Failure> {
        let files: Vec<_> = others.into_iter().chain([program]).collect();
        let record = self.keep(&files)?;

        let since = SystemTime::now();
        if let Err(failure) = files.iter().try_for_each(|file| install(&file.source, &file.target))
        {
            self.restore(&record)?;
            return self.forget().and(Err(failure));
        }

        let name = self.service.name;
        self.service.context.progress.report(&format!("waiting for the new {name} to work"));
        let Err(failure) = self.start() else { return self.forget() };
        let reason = last_words::read(name, since).map(|text| format!(": {text}"));
        let state = match self.undo(&record) {
            Ok(()) => format!("The previous {name} runs again"),
            Err(failure) => failure.to_string(),
        };
        let msg =
            format!("cannot run the new {name}: {failure}{}\n{state}", reason.unwrap_or_default());
        Err(Failure { changed: true, ..Failure::from_message(&msg) })
    }

    /// Finishes an interrupted replacement: keeps the new files if the service works with them, or else restores the
    /// previous ones. Returns whether there was one.
    pub(crate) fn settle(&self) -> Result<bool, Failure> {
        let record = FORMAT.read_whole::<Record>(&self.directory().join(RECORD));
        let record = record.map_err(|newer| Failure::new(newer.to_string()))?;
        let Some((record, program)) =
            record.as_ref().and_then(|own| Some((own, own.files.last()?)))
        else {
            return Ok(false);
        };
        if self.service.context.check {
            return Ok(true);
        }

        let is_installed = !is_same(program, &self.previous_program(record));
        match self.service.running() {
            Some(running) if running == *program && is_installed => {
                if self.service.wait(self.time, || self.health.check()).is_err() {
                    return self.undo(record).map(|()| true);
                }
            }
            // The previous process still runs.
            Some(_) => self.restore(record)?,
            None => return self.undo(record).map(|()| true),
        }
        self.forget().map(|()| true)
    }

    fn start(&self) -> Result<(), Failure> {
        self.service.restart()?;
        self.service.wait(self.time, || self.health.check())
    }

    fn undo(&self, record: &Record) -> Result<(), Failure> {
        let name = self.service.name;
        if stop_requested() {
            return Err(Failure::new(format!("interrupted: the next run checks the new {name}")));
        }

        self.service.stop()?;
        let restored = self.health.check_return(&self.previous_program(record));
        if let Err(reason) = restored.and_then(|()| self.restore(record)) {
            self.service.restart()?;
            return Err(hinted!(
                "cannot restore the previous {name}: {reason}";
                hint: "repair the new one; 'journalctl -u {name}' shows its errors, and {} has the previous files", self.directory().display()
            ));
        }

        self.start().map_err(|reason| {
            hinted!(
                "cannot run the previous {name} either: {reason}";
                hint: "read 'journalctl -u {name}' on the host"
            )
        })?;
        self.forget()
    }

    fn keep(&self, files: &[File]) -> Result<Record, Failure> {
        super::create_empty(&self.directory())?;
        for (index, file) in files.iter().enumerate().filter(|(_, file)| file.target.exists()) {
            install(&file.target, &self.copy(index))?;
        }

        let files = files.iter().map(|file| file.target.clone()).collect();
        let record = Record { format: FORMAT, files };
        let text = serde_json::json!(record).to_string();
        write_private(&self.directory().join(RECORD), &mut text.as_bytes())?;
        Ok(record)
    }

    /// A file without a copy did not exist.
    fn restore(&self, record: &Record) -> Result<(), Failure> {
        for (index, path) in record.files.iter().enumerate().rev() {
            if self.copy(index).exists() {
                install(&self.copy(index), path)?;
            } else if path.exists() {
                fs::remove_file(path).map_err(|error| cannot("delete", path, &error))?;
            }
        }
        Ok(())
    }

    /// The record goes first: without the copies, it would mean that the files did not exist.
    fn forget(&self) -> Result<(), Failure> {
        let path = self.directory().join(RECORD);
        fs::remove_file(&path).map_err(|error| cannot("delete", &path, &error))?;
        super::delete(&self.directory())
    }

    fn directory(&self) -> PathBuf {
        self.root.path(PREVIOUS).join(self.service.name)
    }

    fn copy(&self, index: usize) -> PathBuf {
        self.directory().join(index.to_string())
    }

    fn previous_program(&self, record: &Record) -> PathBuf {
        self.copy(record.files.len().saturating_sub(1))
    }
}

/// Replaces a file atomically, with its owner, mode and label. A new one is executable.
fn install(source: &Path, target: &Path) -> Result<(), Failure> {
    if is_same(source, target) {
        return Ok(());
    }
    let mut file = fs::File::open(source).map_err(|error| cannot("read", source, &error))?;
    let mode = (!target.exists()).then(|| Mode::from_bits(0o755));
    write_with(target, &mut file, &Writing { mode: mode.as_ref(), ..Writing::default() })
}

fn is_same(one: &Path, other: &Path) -> bool {
    let size = |path: &Path| fs::metadata(path).map(|metadata| metadata.len()).ok();
    let digest = |path: &Path| digest_of::<Sha256>(path).ok();
    size(one) == size(other) && digest(one).is_some_and(|own| Some(own) == digest(other))
}

#[cfg(test)]
mod tests;
