//! The data of the new etcd.

use std::fs;
use std::path::{Path, PathBuf};

use super::images;
use super::root::must;
use crate::etcd::tool::can_restore;
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::{Context, Failure, commands};

/// Creates the data of the new etcd from a snapshot.
pub(super) struct Restore<'a> {
    pub snapshot: &'a Path,
    pub data: &'a Path,
    /// Name and URL of the member.
    pub name: &'a str,
    pub peer: &'a str,
}

impl Restore<'_> {
    /// Uses the first program that can restore snapshots, in these images or on the host. Data of the current version is
    /// what the upgrade brings to the new one.
    pub(super) fn run(&self, context: &Context, images: [&str; 2]) -> Result<(), Failure> {
        let program = self.program(context, images)?.ok_or_else(|| {
            Failure::new("cannot find a program that restores snapshots of etcd")
                .with_hint("copy etcdutl to /usr/local/bin of the control plane")
        })?;
        let cluster = format!("{}={}", self.name, self.peer);
        let process = crate::etcd::tool::on_host(context, program)
            .args(["snapshot", "restore"])
            .arg(self.snapshot);
        let process = process.args(["--name", self.name, "--initial-cluster", &cluster]);
        let process = process.args(["--initial-advertise-peer-urls", self.peer]);
        let process = process.arg("--data-dir").arg(self.data);
        must(process.run()?, "cannot restore the snapshot for the trial")?;
        fs::remove_file(self.snapshot).map_err(|error| cannot("remove", self.snapshot, &error))
    }

    fn program(&self, context: &Context, images: [&str; 2]) -> Result<Option<PathBuf>, Failure> {
        let [current, next] = images;
        // Reading an image takes several requests to the runtime, so the search ends at the first match.
        for image in [Some(current), None, Some(next)] {
            for name in ["etcdutl", "etcdctl"] {
                let program = match image {
                    // The service of a host has no image.
                    Some(image) if !image.contains('/') => None,
                    Some(image) => images::program(context, image, name)?,
                    None => commands::find(context, name),
                };
                if program.as_ref().is_some_and(|program| restores(context, program)) {
                    return Ok(program);
                }
            }
        }
        Ok(None)
    }
}

fn restores(context: &Context, program: &Path) -> bool {
    let help = crate::etcd::tool::on_host(context, program).args(["snapshot", "restore", "--help"]);
    let help = help.with_query_timeout().run();
    help.is_ok_and(|output| can_restore(&(output.stdout + &output.stderr)))
}
