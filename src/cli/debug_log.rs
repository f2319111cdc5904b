//! The file of the debug log.

use std::fs::{File, OpenOptions};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

use anyhow::Context;

const VARIABLE: &str = "KUP_PLAY_DEBUG_LOG";

/// Starts the debug log if the environment names its file.
pub(super) fn start() -> anyhow::Result<()> {
    let Some(path) = std::env::var_os(VARIABLE).filter(|path| !path.is_empty()) else {
        return Ok(());
    };
    let path = Path::new(&path);

    let file = open(path)
        .with_context(|| format!("cannot open {}, which {VARIABLE} names", path.display()))?;
    kup_host::debug_log::start(file);
    tracing::debug!(version = env!("CARGO_PKG_VERSION"), pid = std::process::id(), "started");
    Ok(())
}

/// Opens the file for appending, because the runs of `--clusters` share it.
fn open(path: &Path) -> std::io::Result<File> {
    OpenOptions::new().create(true).append(true).mode(0o600).open(path)
}
