//! `static_pods`: stops static pods of the control plane on this host by moving their manifests
//! away from the kubelet's directory, and starts them by moving the manifests back.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Deserialize;

use crate::deadline;
use crate::module_utils::args::{Number, TextList};
use crate::module_utils::files::cannot;
use crate::module_utils::process::{Process, stop_requested};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat, processes,
};
use crate::node::layout::{self, Root};

/// Stops or starts static pods, and waits until they have stopped or started.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct StaticPods {
    /// Names of the manifests without extension, such as `kube-apiserver` or `etcd`.
    #[serde(alias = "name")]
    names: TextList,
    /// Desired state: `stopped` or `started`.
    state: State,
    /// Seconds to wait for each pod. Default: `180`.
    #[serde(default = "three_minutes")]
    timeout: Number,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    Stopped,
    Started,
}

fn three_minutes() -> Number {
    Number(180)
}

impl Module for StaticPods {
    const DECLARATION: Declaration =
        Declaration::new("static_pods", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .with_part(Part::Kubernetes);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if let Some(name) = self.names.0.iter().find(|name| name.contains('/') || name.is_empty()) {
            return Err(Failure::new(format!("invalid static pod name '{name}'")));
        }
        let dirs = Dirs::new(Root::HOST);
        let mut moved = Vec::new();
        for name in &self.names.0 {
            if dirs.set(name, self.state, context.check)? {
                moved.push(name.clone());
            }
        }
        if !context.check {
            for name in &self.names.0 {
                self.wait(name, context)
                    .map_err(|failure| Failure { changed: !moved.is_empty(), ..failure })?;
            }
        }
        Ok(Outcome::changed(!moved.is_empty()).with("moved", moved))
    }
}

impl StaticPods {
    /// Waits for the process, since containers are processes of the host with any container
    /// runtime.
    fn wait(&self, name: &str, context: &Context) -> Result<(), Failure> {
        let seconds = u64::try_from(self.timeout.0).unwrap_or(0);
        let deadline = deadline::after(Duration::from_secs(seconds));
        let wanted = self.state == State::Started;
        while is_running(name) != wanted {
            if Instant::now() >= deadline || stop_requested() {
                return Err(timeout_failure(name, self.state, seconds, context));
            }
            thread::sleep(Duration::from_millis(250));
        }
        Ok(())
    }
}

/// Returns whether the component is running. Static pods of the control plane use the host's
/// network; a process of that name in another network namespace is unrelated (a virtual cluster, an
/// application's etcd).
fn is_running(name: &str) -> bool {
    let network = |process: &str| fs::read_link(format!("/proc/{process}/ns/net")).ok();
    let own = network("self");
    processes::by_program(name).iter().any(|process| network(&process.to_string()) == own)
}

fn timeout_failure(name: &str, state: State, seconds: u64, context: &Context) -> Failure {
    let asked = Process::new("systemctl").args(["is-active", "kubelet"]).in_context(context).run();
    let kubelet = asked.map(|output| output.stdout.trim().to_owned()).unwrap_or_default();
    let what = match state {
        State::Stopped => "is still running",
        State::Started => "is not running",
    };
    Failure::new(format!(
        "{name} {what} {seconds} seconds after its manifest was moved (kubelet is {kubelet})\n\
         hint: check 'journalctl -u kubelet' and 'crictl ps -a'"
    ))
}

/// Returns the path of a component's manifest, even if its pod is stopped.
pub(super) fn manifest(root: Root, name: &str) -> Option<PathBuf> {
    let dirs = Dirs::new(root);
    [dirs.running(name), dirs.stopped(name)].into_iter().find(|path| path.exists())
}

/// Returns the names of the stopped components.
pub(super) fn stopped(root: Root) -> Vec<String> {
    let entries =
        fs::read_dir(root.path(layout::STOPPED_MANIFESTS)).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let names = names.filter_map(|name| name.strip_suffix(".yaml").map(str::to_owned));
    let mut names: Vec<_> =
        names.filter(|name| !root.path(&layout::manifest(name)).exists()).collect();
    names.sort();
    names
}

struct Dirs {
    manifests: PathBuf,
    stopped: PathBuf,
}

impl Dirs {
    fn new(root: Root) -> Self {
        Self {
            manifests: root.path(layout::MANIFESTS),
            stopped: root.path(layout::STOPPED_MANIFESTS),
        }
    }

    fn running(&self, name: &str) -> PathBuf {
        self.manifests.join(format!("{name}.yaml"))
    }

    fn stopped(&self, name: &str) -> PathBuf {
        self.stopped.join(format!("{name}.yaml"))
    }

    /// Moves the manifest if necessary; returns whether it was moved.
    fn set(&self, name: &str, state: State, check: bool) -> Result<bool, Failure> {
        let (running, stopped) = (self.running(name), self.stopped(name));
        let (from, to) = match state {
            // The manifest in the kubelet's directory is newer, and overwrites an earlier copy.
            State::Stopped => (running, stopped),
            State::Started if running.exists() => return Ok(false),
            State::Started => (stopped, running),
        };
        if !from.exists() {
            if to.exists() || state == State::Stopped {
                return Ok(false);
            }
            return Err(Failure::new(format!(
                "cannot start {name}: neither {} nor {} exists",
                to.display(),
                from.display()
            )));
        }
        if !check {
            move_synced(&from, &to)?;
        }
        Ok(true)
    }
}

/// Moves a file, and syncs the directories so that later steps can rely on it.
fn move_synced(from: &Path, to: &Path) -> Result<(), Failure> {
    let dir = to.parent().unwrap_or(Path::new("/"));
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(dir)
        .map_err(|error| cannot("create", dir, &error))?;
    fs::rename(from, to).map_err(|error| cannot("move", from, &error))?;
    for dir in [from.parent(), to.parent()].into_iter().flatten() {
        fs::File::open(dir)
            .and_then(|dir| dir.sync_all())
            .map_err(|error| cannot("sync", dir, &error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dirs() -> (tempfile::TempDir, Dirs) {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let (manifests, stopped) = (dir.path().join("manifests"), dir.path().join("stopped"));
        fs::create_dir(&manifests).expect("create");
        fs::write(manifests.join("etcd.yaml"), "the pod").expect("write file");
        (dir, Dirs { manifests, stopped })
    }

    #[test]
    fn manifest_is_moved_only_once() {
        let (_dir, dirs) = dirs();
        let set = |state, check| dirs.set("etcd", state, check).expect("set");
        assert!(set(State::Stopped, true) && dirs.running("etcd").exists());
        assert!(set(State::Stopped, false) && !dirs.running("etcd").exists());
        assert!(!set(State::Stopped, false));
        assert!(set(State::Started, false) && !set(State::Started, false));
        assert_eq!(fs::read_to_string(dirs.running("etcd")).expect("read"), "the pod");
    }

    #[test]
    fn missing_component_is_stopped_and_cannot_start() {
        let (_dir, dirs) = dirs();
        assert_eq!(dirs.set("kube-apiserver", State::Stopped, false), Ok(false));
        let failure = dirs.set("kube-apiserver", State::Started, false).expect_err("must fail");
        assert!(failure.msg.contains("cannot start kube-apiserver"), "{}", failure.msg);
    }
}
