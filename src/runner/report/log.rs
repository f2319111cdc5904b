//! Log file with a copy of the output (DEFAULT_LOG_PATH), in Ansible's format.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::ZonedDateTime;

use crate::secret::{self, Search};

/// An open log file. Each message starts with the time, the process id and the user.
#[derive(Clone, Debug)]
pub struct Log {
    file: Arc<Mutex<File>>,
    user: String,
    /// Level of the details that it has, even if they are not printed.
    pub verbosity: u8,
}

#[derive(Clone, Copy, Debug)]
pub enum Level {
    Info,
    Warning,
    Error,
}

impl Level {
    fn name(self) -> &'static str {
        match self {
            Self::Info => "INFO",
            Self::Warning => "WARNING",
            Self::Error => "ERROR",
        }
    }
}

impl Log {
    /// Opens a log file to append to it. A new file is readable only by the user, because it
    /// contains results of tasks.
    pub fn open(path: &Path, verbosity: u8) -> io::Result<Self> {
        let file = OpenOptions::new().append(true).create(true).mode(0o600).open(path)?;
        let user = ["LOGNAME", "USER"].iter().find_map(|name| std::env::var(name).ok());
        let user = user.unwrap_or_else(|| rustix::process::getuid().as_raw().to_string());
        Ok(Self { file: Arc::new(Mutex::new(file)), user, verbosity })
    }

    /// Writes a message without colours and secrets. Errors such as a full disk are ignored.
    pub fn write(&self, level: Level, text: &str) {
        let text = console::strip_ansi_codes(text);
        let text = secret::mask(text.trim_matches('\n'), Search::Probable);
        if text.is_empty() {
            return;
        }
        let time = ZonedDateTime::now().strftime("%Y-%m-%d %H:%M:%S,%3f").to_string();
        let line = format!(
            "{time} p={} u={} n=ansible {}| {text}\n",
            std::process::id(),
            self.user,
            level.name()
        );
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let _ = file.write_all(line.as_bytes());
    }
}
