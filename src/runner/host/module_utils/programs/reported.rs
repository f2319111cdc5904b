//! The versions that kubeadm, kubelet and kubectl report. Each takes tenths of a second to start, and most steps of an
//! upgrade ask, so the agent remembers the answers.

use std::fs::{self, File};
use std::io::Read;
use std::path::Path;

use serde_json::Value as Json;

use crate::module_utils::Context;
use crate::module_utils::memo::{FileIdentity, Memo};
use crate::module_utils::process::{Output, Process};
use crate::version::Version;

/// Returns the identity of a binary; `None` for a script or a link to a launcher, which can start another version while it stays
/// the same.
fn identity(name: &str, path: &Path) -> Option<FileIdentity> {
    let mut file = File::open(path).ok()?;
    let mut magic = [0; 4];
    file.read_exact(&mut magic).ok()?;
    // A file that is open and deleted has no path.
    let is_launcher = fs::canonicalize(path).is_ok_and(|real| !real.ends_with(name));

    file.metadata().ok().filter(|_| magic == *b"\x7fELF" && !is_launcher).map(FileIdentity::from)
}

/// Returns the version that the program `name` at this path reports.
pub fn version(context: &Context, name: &str, path: &Path) -> Option<Version> {
    static KNOWN: Memo<FileIdentity, Version> = Memo::empty();
    KNOWN.get_or_ask(identity(name, path), || ask(context, name, path))
}

fn ask(context: &Context, name: &str, path: &Path) -> Option<Version> {
    let words: &[&str] = match name {
        "kubeadm" => &["version", "-o", "short"],
        "kubelet" => &["--version"],
        _ => &["version", "--client", "-o", "json"],
    };
    let asked = Process::new(path).args(words).in_context(context).with_query_timeout().run();
    let output = asked.ok().filter(Output::success)?.stdout;
    match serde_json::from_str::<Json>(&output) {
        Ok(json) => json.pointer("/clientVersion/gitVersion")?.as_str().and_then(Version::parse),
        Err(_) => output.split_whitespace().last().and_then(Version::parse),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_an_unchanged_binary_keeps_its_identity() {
        let directory = tempfile::tempdir().expect("a directory");
        let [kubelet, next, snap] =
            ["kubelet", "next", "snap"].map(|name| directory.path().join(name));
        let identity = || identity("kubelet", &kubelet);
        for path in [&kubelet, &next, &snap] {
            fs::write(path, b"\x7fELF").expect("a file");
        }

        let first = identity();
        assert!(first.is_some() && identity() == first);
        fs::rename(&next, &kubelet).expect("an installation");
        assert!(identity().is_some() && identity() != first);

        fs::write(&kubelet, "#!/bin/sh").expect("a script");
        assert!(identity().is_none());
        fs::remove_file(&kubelet).and_then(|()| symlink(&snap, &kubelet)).expect("a link");
        assert!(identity().is_none());
    }
}
