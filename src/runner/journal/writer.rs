//! Writer of a journal: a single thread writes the records in order, and one fsync covers all
//! records that are waited for.

use std::fs::File;
use std::io::Write;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::thread::JoinHandle;

use tokio::sync::oneshot;

use super::record::Record;

type Written = Result<(), String>;

struct Job {
    line: Vec<u8>,
    /// Notified when the record is on disk.
    waits: Option<oneshot::Sender<Written>>,
}

/// Open journal of the current run.
pub struct Journal {
    id: String,
    sender: Mutex<Option<Sender<Job>>>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Journal {
    /// Starts the writer thread, which appends to `file`. No other process may write to it.
    pub fn start(id: String, file: File) -> Self {
        let (sender, receiver) = channel();
        let thread = std::thread::spawn(move || write_all(file, &receiver));
        Self { id, sender: Mutex::new(Some(sender)), thread: Mutex::new(Some(thread)) }
    }

    pub fn id(&self) -> &str {
        &self.id
    }

    /// Queues a record. It reaches the disk with the next record that is waited for.
    pub fn put(&self, record: &Record) {
        // Records are plain data, whose serialization cannot fail.
        let Ok(mut line) = serde_json::to_vec(record) else { return };
        line.push(b'\n');
        self.send(Job { line, waits: None });
    }

    /// Writes a record and waits until it is on disk.
    pub async fn keep(&self, record: &Record) -> Written {
        self.put(record);
        self.flush().await
    }

    /// Waits until all queued records are on disk.
    pub async fn flush(&self) -> Written {
        let (waits, written) = oneshot::channel();
        self.send(Job { line: Vec::new(), waits: Some(waits) });
        match written.await {
            Ok(written) => written,
            Err(_) => Err("the journal writer has stopped".to_owned()),
        }
    }

    fn send(&self, job: Job) {
        let sender = self.sender.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(sender) = &*sender {
            // If the writer has stopped, callers that wait for a record receive an error.
            let _ = sender.send(job);
        }
    }

    /// Stops the writer after all records are on disk.
    pub fn finish(&self) {
        drop(self.sender.lock().unwrap_or_else(PoisonError::into_inner).take());
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(thread) = thread {
            let _ = thread.join();
        }
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.finish();
    }
}

fn write_all(mut file: File, receiver: &Receiver<Job>) {
    // Nothing is written after an error, because records after an incomplete line would be
    // misleading.
    let mut state: Written = Ok(());
    while let Ok(first) = receiver.recv() {
        let mut bytes = first.line;
        let mut waiting: Vec<_> = first.waits.into_iter().collect();
        while let Ok(next) = receiver.try_recv() {
            bytes.extend_from_slice(&next.line);
            waiting.extend(next.waits);
        }
        if state.is_ok() {
            state = file.write_all(&bytes).map_err(|error| error.to_string());
        }
        if state.is_ok() && !waiting.is_empty() {
            state = file.sync_data().map_err(|error| error.to_string());
        }
        for waits in waiting {
            let _ = waits.send(state.clone());
        }
    }
    let _ = file.sync_data();
}

/// Syncs the entries of a directory to disk.
pub(crate) fn sync_directory(directory: &Path) -> std::io::Result<()> {
    File::open(directory)?.sync_all()
}
