//! `start_host`: finds out whether the programs of a node could start again. A process can run for months on files, names and
//! addresses that have changed under it.

mod containerd;
mod control_plane;
mod kubelet;
mod request;
mod sshd;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::images::availability::{self, PullPolicy, Use};
use crate::layout::Root;
use crate::unit_file::UnitFile;
use kup_host::credentials;
use kup_host::module_utils::files::is_same_file;
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, tasks,
};

/// Inaccuracy of the time at which a process has started.
const TOLERANCE: Duration = Duration::from_secs(1);

/// Finds the reasons why programs that run now would not work after a restart. Changes nothing.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StartHost {
    /// The programs that restart.
    programs: Vec<Program>,
    /// URLs at which the host has to reach the API.
    servers: Vec<String>,
}

/// Something that a procedure restarts.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Program {
    Containerd,
    Kubelet,
    /// The member of etcd, if it is a static pod.
    Etcd,
    /// The API server, the controller manager and the scheduler.
    ControlPlane,
    /// The host, with all of these.
    Host,
}

/// The kind of thing that keeps a program from starting.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    Setting,
    /// A certificate, its key, or a kubeconfig that the API server refuses.
    Credentials,
    /// The data of etcd.
    Data,
    /// The image of the runtime's sandboxes, which a container that restarts in its pod does not need.
    Sandbox,
    /// A state file of the kubelet.
    Checkpoint,
    Swap,
}

/// A reason why a program would not work after a restart.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Obstacle {
    pub cause: Cause,
    /// Whether the program works now, and certainly would not afterwards.
    pub is_certain: bool,
    pub evidence: String,
    pub fix: String,
    /// A command for the host, which follows the fix.
    pub command: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Obstacles {
    pub obstacles: Vec<Obstacle>,
    /// The reason for each of the `servers` that the host cannot use.
    pub failing_servers: BTreeMap<String, String>,
}

impl StartHost {
    pub fn call(programs: &[Program], servers: &[String]) -> Call<Obstacles> {
        Call::new(&Self { programs: programs.to_vec(), servers: servers.to_vec() })
    }

    fn restarts(&self, program: Program) -> bool {
        self.programs.contains(&program) || self.programs.contains(&Program::Host)
    }

    fn check(&self, context: &Context, program: Program) -> Vec<Obstacle> {
        match program {
            Program::Containerd => containerd::check(context),
            Program::Kubelet => kubelet::check(context, self.restarts(Program::Host)),
            Program::Etcd | Program::ControlPlane => control_plane::check(context, program),
            Program::Host => Vec::from_iter(sshd::check(context)),
        }
    }
}

impl Module for StartHost {
    const DECLARATION: Declaration =
        Declaration::new("start_host", Repeat::Reads, Locking::None, ClusterEffect::None)
            .probe()
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        use Program::{Containerd, ControlPlane, Etcd, Host, Kubelet};

        let mut programs = vec![Containerd, Kubelet, Etcd, ControlPlane, Host];
        programs.retain(|program| self.restarts(*program));
        let ((found, images), failing_servers) = tasks::join(
            || {
                tasks::join(
                    || tasks::in_parallel(&programs, |program| self.check(context, *program)),
                    || control_plane::images(context, &programs),
                )
            },
            || request::failing_servers(context, &self.servers),
        );

        let obstacles = [found.concat(), images].concat();
        Ok(Outcome::from_output(&Obstacles { obstacles, failing_servers }))
    }
}

impl Obstacle {
    fn new(program: &str, reason: &str, fix: &str) -> Self {
        Self {
            cause: Cause::Setting,
            is_certain: true,
            evidence: format!("{program} would not start again: {}", credentials::hide(reason)),
            fix: fix.to_owned(),
            command: None,
        }
    }

    /// Creates the warning for a start that could not be tried.
    fn unknown(program: &str, reason: &str) -> Self {
        Self {
            is_certain: false,
            evidence: format!("cannot check whether {program} would start again: {reason}"),
            ..Self::new(program, reason, "restart it on one drained node, to see that it does")
        }
    }

    fn with_cause(self, cause: Cause) -> Self {
        Self { cause, ..self }
    }

    fn with_command(self, command: String) -> Self {
        Self { command: Some(command), ..self }
    }

    fn certain_if(self, condition: bool) -> Self {
        Self { is_certain: self.is_certain && condition, ..self }
    }
}

/// Returns the obstacle in the unit of a service.
fn unit_defect(program: &str, name: &str, unit: &UnitFile) -> Option<Obstacle> {
    let reason = format!("its unit {}", unit.defect(Root::HOST)?);
    Some(Obstacle::new(program, &reason, &format!("correct the unit: systemctl cat {name}")))
}

/// Returns the obstacle for an image that the host neither has nor can pull.
fn missing_image(context: &Context, program: &str, role: &str, image: &str) -> Option<Obstacle> {
    let wanted =
        Use { image: image.to_owned(), policy: PullPolicy::IfNotPresent, has_credentials: false };
    let (_, lack) = availability::unavailable(context, vec![wanted]).pop()?;

    let reason = format!("the host lacks {role} {image}, and cannot pull it: {}", lack.reason);
    let fix =
        "load the image with ctr -n k8s.io images import FILE, or make its registry reachable";
    Some(Obstacle::new(program, &reason, fix).certain_if(lack.is_certain))
}

/// Returns whether a file was written, replaced or deleted after a process has started. Copies can keep the time of their
/// content, so the change times of the inode and of its directory count.
fn has_changed(path: &Path, started: SystemTime) -> bool {
    let changed = |path: &Path| {
        let seconds = u64::try_from(fs::metadata(path).ok()?.ctime()).ok()?;
        Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds))
    };
    let times = [Some(path), path.parent()].into_iter().flatten().filter_map(changed);
    times.max().is_some_and(|time| time + 2 * TOLERANCE > started)
}

/// Returns whether two paths lead to the same file.
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_has_changed_only_for_an_earlier_process() {
        let directory = tempfile::tempdir().expect("a directory");
        let (file, deleted) = (directory.path().join("file"), directory.path().join("deleted"));
        fs::write(&file, "").expect("a file");
        let hour = Duration::from_hours(1);

        assert!([&file, &deleted].iter().all(|path| has_changed(path, SystemTime::now() - hour)));
        assert!(![&file, &deleted].iter().any(|path| has_changed(path, SystemTime::now() + hour)));
    }
}
