//! SELinux labels of files.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::XattrFlags;

use super::{Context, commands};

/// Extended attribute that has the label.
const ATTRIBUTE: &str = "security.selinux";

pub fn is_enabled() -> bool {
    Path::new("/sys/fs/selinux/enforce").exists()
}

/// Returns the label of a file, or of a link itself.
pub fn label(path: &Path) -> io::Result<String> {
    let mut value = vec![0; 1024];
    let length = rustix::fs::lgetxattr(path, ATTRIBUTE, &mut value)?;
    value.truncate(length);
    Ok(String::from_utf8_lossy(&value).trim_end_matches('\0').to_owned())
}

pub fn set_label(path: &Path, label: &str) -> io::Result<()> {
    Ok(rustix::fs::lsetxattr(path, ATTRIBUTE, label.as_bytes(), XattrFlags::empty())?)
}

/// Returns the label that the policy has for a path, if the host has SELinux and its program `matchpathcon`.
pub fn policy_label(path: &Path) -> Option<String> {
    let path = std::path::absolute(path).ok().filter(|_| is_enabled())?;
    let process = commands::command(&Context::default(), "matchpathcon").ok()?;
    let output = process.args(["-n", "-N"]).arg(path).run().ok()?;
    // A path without a rule gives `<<none>>`.
    Some(output.stdout.trim().to_owned()).filter(|label| output.success() && label.contains(':'))
}

/// Gives a file that will be renamed to a new path the label for that path. It would otherwise have that of its directory.
pub fn label_new_file(file: &File, path: &Path) {
    if let Some(label) = policy_label(path) {
        // Some file systems, such as NFS, have one label for all files.
        let _ = rustix::fs::fsetxattr(file, ATTRIBUTE, label.as_bytes(), XattrFlags::empty());
    }
}
