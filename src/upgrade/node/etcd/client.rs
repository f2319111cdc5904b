//! Runs etcdctl: the host's own, or that of etcd's image.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value as Json;

use super::Endpoint;
use super::member::LocalMember;
use super::tool::parse_version;
use crate::images::{self, crio::Storage};
use crate::layout::{self, ETCD, Root};
use crate::static_pod::Manifest;
use crate::{kubelet, partial};
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure, commands, processes};

const ETCDCTL: &str = "etcdctl";
/// Time limit of a request, in case the container runtime hangs.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Commands that go through the whole database, and their time limit.
const SLOW: [&str; 3] = ["compact", "defrag", "save"];
const SLOW_TIMEOUT: Duration = Duration::from_secs(1800);

/// An etcdctl with the flags for a member.
pub(crate) struct Client {
    place: Location,
    flags: Vec<String>,
    /// The only directory visible to both the host and the static pod.
    shared: PathBuf,
    /// Its path in the pod.
    mounted: PathBuf,
}

/// Location of the programs.
enum Location {
    /// A program of the host, or a file in an image.
    Host(PathBuf),
    /// A container in containerd, by its ID.
    Ctr(String),
    /// A container in another runtime, by its ID.
    Crictl(String),
}

impl Client {
    pub(crate) fn find(context: &Context, member: &LocalMember) -> Result<Self, Failure> {
        // The host's etcdctl may be too old for JSON output; the one in the pod always matches
        // etcd.
        let place = match has_etcdctl(context) {
            true => Location::Host(ETCDCTL.into()),
            false => of_image(context, Root::HOST, member)?,
        };
        Self::new(place, member)
    }

    /// Returns the etcdctl in the static pod, which always has the version of etcd.
    pub(crate) fn in_pod(context: &Context, member: &LocalMember) -> Result<Self, Failure> {
        Self::new(of_image(context, Root::HOST, member)?, member)
    }

    fn new(place: Location, member: &LocalMember) -> Result<Self, Failure> {
        let (shared, mounted) = (member.data_dir.clone(), member.mounted_dir.clone());
        Ok(Self { place, flags: member.flags()?, shared, mounted })
    }

    /// Replaces etcdctl's time limit for a request.
    pub(super) fn with_limit(mut self, limit: Option<Duration>) -> Self {
        self.flags.extend(limit.map(|limit| format!("--command-timeout={}s", limit.as_secs())));
        self
    }

    /// Returns the directory shared with the static pod, if snapshots pass through it.
    pub(crate) fn shared_dir(&self) -> Option<&Path> {
        (!matches!(self.place, Location::Host(_))).then_some(self.shared.as_path())
    }

    fn exec(&self, context: &Context, words: &[&str]) -> Result<Output, Failure> {
        let process = match (&self.place, words) {
            (Location::Host(program), [_, words @ ..]) => {
                super::tool::on_host(context, program).args(words)
            }
            (Location::Host(_), []) => return Err(Failure::new("no command given")),
            (Location::Ctr(id), words) => {
                let name = format!("kup-play-{:x}", rand::random::<u64>());
                // Without the dashes, containerd 2.4.0 takes the flags of etcdctl for its own.
                Process::new("ctr")
                    .in_context(context)
                    .args(["-n", "k8s.io", "tasks", "exec", "--exec-id", &name, "--", id])
                    .args(words)
            }
            (Location::Crictl(id), words) => {
                Process::new("crictl").in_context(context).args(["exec", id]).args(words)
            }
        };
        if words.iter().any(|word| SLOW.contains(word)) {
            let own = format!("--command-timeout={}s", SLOW_TIMEOUT.as_secs());
            return process.arg(own).timeout(SLOW_TIMEOUT).run();
        }
        process.timeout(TIMEOUT).run()
    }

    pub(crate) fn run(&self, context: &Context, words: &[&str]) -> Result<Output, Failure> {
        let mut all = vec!["etcdctl"];
        all.extend(self.flags.iter().map(String::as_str));
        all.extend(words);
        let output = self.exec(context, &all)?;
        if output.success() {
            return Ok(output);
        }
        Err(Failure::new(format!("etcdctl {} failed: {}", words.join(" "), output.stderr.trim()))
            .with("rc", output.rc)
            .with("stderr", output.stderr.clone()))
    }

    /// Returns the JSON output of etcdctl, even if it exits with an error, as it does for an
    /// unhealthy cluster.
    pub(crate) fn json(&self, context: &Context, words: &[&str]) -> Result<Json, Failure> {
        let mut all = vec!["etcdctl"];
        all.extend(self.flags.iter().map(String::as_str));
        all.extend(words);
        all.extend(["-w", "json"]);
        let output = self.exec(context, &all)?;
        // Errors about single members may precede the JSON.
        let answers = output.stdout.lines().rev().map(serde_json::from_str::<Json>);
        answers.flatten().next().ok_or_else(|| {
            let why = output.stderr.trim();
            Failure::new(format!("etcdctl {} failed: {why}", words.join(" ")))
        })
    }

    /// Begins to convert the data of all members to a previous minor version.
    pub(crate) fn downgrade(&self, context: &Context, version: &str) -> Result<(), Failure> {
        self.run(context, &["downgrade", "enable", version]).map(drop)
    }

    /// Returns the size of the member's database in bytes.
    pub(crate) fn database_size(&self, context: &Context) -> Result<u64, Failure> {
        let output = self.run(context, &["endpoint", "status", "-w", "json"])?;
        let status: Json = serde_json::from_str(output.stdout.trim())
            .map_err(|error| Failure::new(format!("etcdctl endpoint status: {error}")))?;
        let size =
            partial::from_json::<Vec<Endpoint>>(&status).first().and_then(|own| own.status.db_size);
        size.ok_or_else(|| Failure::new("etcdctl endpoint status: no dbSize in its output"))
    }

    pub(crate) fn save(&self, context: &Context, path: &Path) -> Result<(), Failure> {
        let (Some(shared), Some(name)) = (self.shared_dir(), path.file_name()) else {
            return self.run(context, &["snapshot", "save", &path.display().to_string()]).map(drop);
        };
        let saved = self
            .run(context, &["snapshot", "save", &self.mounted.join(name).display().to_string()]);
        let written = shared.join(name);
        if written == path {
            return saved.map(drop);
        }
        let moved = saved.and_then(|_| {
            fs::copy(&written, path)
                .and_then(|_| fs::File::open(path)?.sync_all())
                .map_err(|error| cannot("write", path, &error))
        });
        // Nothing must be left in etcd's data directory.
        let _ = fs::remove_file(&written);
        let _ = fs::remove_file(format!("{}.part", written.display()));
        moved
    }
}

/// Returns whether the host has etcdctl 3.4 or later.
fn has_etcdctl(context: &Context) -> bool {
    let asked = super::tool::on_host(context, ETCDCTL).arg("version").timeout(TIMEOUT).run();
    let version =
        asked.ok().filter(Output::success).and_then(|output| parse_version(&output.stdout));
    version.is_some_and(|version| (version.major, version.minor) >= (3, 4))
}

/// Finds the etcdctl of etcd's image: in its container, or else as a file.
fn of_image(context: &Context, root: Root, member: &LocalMember) -> Result<Location, Failure> {
    let file = || Storage::find(root).program(&member.image, ETCDCTL).or_else(|| of_process(root));
    container(context, member).or_else(|| file().map(Location::Host)).ok_or_else(|| {
        Failure::new(match can_list_containers(context) {
            true => {
                "cannot find etcdctl: it is not installed on this host, and neither ctr nor crictl \
                     lists a running etcd container\n\
                     hint: run this task on a control plane with a local etcd member"
            }
            false => {
                "cannot find etcdctl: it is not installed on this host, and etcd's image cannot be \
                      read without crictl\n\
                      hint: install the package cri-tools"
            }
        })
    })
}

/// Returns whether the host has a program that asks its runtime.
pub(super) fn can_list_containers(context: &Context) -> bool {
    images::has_ctr(context) || commands::find(context, "crictl").is_some()
}

/// Returns the etcdctl among the files that the running etcd sees.
fn of_process(root: Root) -> Option<PathBuf> {
    let manifest =
        Manifest::parse(ETCD, &fs::read_to_string(root.path(layout::ETCD_MANIFEST)).ok()?);
    let process = processes::by_command(&manifest.command())?;
    images::find_program(&[format!("/proc/{process}/root").into()], ETCDCTL)
}

/// Finds the container of etcd's static pod through containerd, or through crictl for other
/// runtimes.
fn container(context: &Context, member: &LocalMember) -> Option<Location> {
    let ask = |program: &str, words: &[&str]| -> Vec<String> {
        let text = images::ask(context, program, words);
        text.unwrap_or_default().lines().map(|line| line.trim().to_owned()).collect()
    };
    // Applications have containers of this name too.
    let name = Some(member.name.as_str()).filter(|name| !name.is_empty());
    let pod = format!("etcd-{}", kubelet::node_name(name));
    let labels = [("container.name", "etcd"), ("pod.namespace", "kube-system"), ("pod.name", &pod)];
    let filter =
        labels.map(|(key, value)| format!("labels.\"io.kubernetes.{key}\"=={value}")).join(",");
    let list = || ask("ctr", &["-n", "k8s.io", "containers", "list", "-q", &filter]);
    let named = if images::has_ctr(context) { list() } else { Vec::new() };
    if !named.is_empty() {
        let running = ask("ctr", &["-n", "k8s.io", "tasks", "list", "-q"]);
        if let Some(id) = named.into_iter().find(|id| running.contains(id)) {
            return Some(Location::Ctr(id));
        }
    }
    let [a, b, c] = labels.map(|(key, value)| format!("--label=io.kubernetes.{key}={value}"));
    let listed = ask("crictl", &["ps", "-q", &a, &b, &c, "--state", "Running"]);
    let running = listed.into_iter().find(|id| !id.is_empty() && !id.contains(char::is_whitespace));
    running.map(Location::Crictl)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{FakeNode, SKOPEO_IMAGE};

    #[test]
    fn host_with_only_crio_runs_the_etcdctl_of_the_image() {
        let node = FakeNode::new();
        let member = LocalMember { image: SKOPEO_IMAGE.to_owned(), ..LocalMember::default() };
        let find = || of_image(node.context(), node.root(), &member);
        assert!(
            find().is_err_and(|failure| failure.msg.ends_with("install the package cri-tools"))
        );

        node.unpack_storage("overlay", "/var/lib/containers/storage");
        let (shared, mounted) = Default::default();
        let client =
            Client { place: find().expect("a program"), flags: Vec::new(), shared, mounted };

        assert_eq!(
            client.run(node.context(), &["version"]).expect("its output").stdout.trim(),
            "layer 2"
        );
        assert_eq!(client.shared_dir(), None);
    }
}
