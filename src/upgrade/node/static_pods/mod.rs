//! `static_pods`: stops static pods of the control plane on this host by moving their manifests
//! away from the kubelet's directory, and starts them by moving the manifests back.

mod kubelet_fallback;
mod new_image;

use std::time::Instant;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::static_pod::{self, restore_mark};
use crate::layout::Root;
use kubelet_fallback::Fallback;
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Needs, Outcome, Part, Repeat,
    SchemaOf, hinted, needs_nothing, schema_of,
};
use new_image::NewImage;

/// Stops or starts static pods, and waits until they have stopped or started. It terminates a pod that the kubelet does not stop,
/// restarts a kubelet that has no API and does not follow, and starts a stopped kubelet to start a pod.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct StaticPods {
    /// Names of the manifests without extension, such as `kube-apiserver` or `etcd`.
    #[serde(alias = "name")]
    names: TextList,
    /// Desired state: `stopped` or `started`.
    state: State,
    /// Image that the pod is to run, for `started` with one name. If it has another one, waits until the new
    /// process is healthy. Otherwise it restores the previous image, unless etcd has converted its data. Default: the image in its manifest.
    image: Option<String>,
    /// Seconds to wait for each pod. Default: `180`.
    #[serde(default = "three_minutes")]
    timeout: Number,
    /// Shorten the outage of the API server while the image changes. Default: `true`.
    #[serde(default = "Flag::yes")]
    shorten_outages: Flag,
    /// SHA-256 of the snapshot of etcd for whose restore the control plane is stopped. The host keeps it until all components are
    /// started again, so that a rollback can complete an interrupted restore. Default: none.
    snapshot: Option<String>,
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

#[derive(Serialize, JsonSchema)]
struct Moved {
    /// Pods that this task has stopped or started.
    moved: Vec<String>,
}

impl Module for StaticPods {
    const DECLARATION: Declaration =
        Declaration::new("static_pods", Repeat::Converges, Locking::Takes, ClusterEffect::Changes)
            .with_part(Part::Kubernetes);
    const NEEDS: Needs<Self> = needs_nothing();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Moved>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if let Some(name) = self.names.0.iter().find(|name| name.contains('/') || name.is_empty()) {
            return Err(Failure::new(format!("invalid static pod name '{name}'")));
        }

        if self.image.is_some() && (self.state != State::Started || self.names.0.len() != 1) {
            return Err(Failure::new("image requires state started and one name"));
        }

        let idle: Vec<_> =
            self.names.0.iter().filter(|name| !static_pod::is_running(name)).collect();
        let mut moved = Vec::new();
        for name in &self.names.0 {
            let is_moved = match self.state {
                State::Stopped => static_pod::stop(Root::HOST, name, context.check)?,
                State::Started => static_pod::start(Root::HOST, name, context.check)?,
            };
            if is_moved {
                moved.push(name.clone());
            }
        }

        if !context.check {
            restore_mark::update(Root::HOST, self.snapshot.as_deref())
                .map_err(|failure| Failure { changed: !moved.is_empty(), ..failure })?;
        }

        // The pod need not run with the image that is replaced.
        if let Some((image, name)) = self.image.as_ref().zip(self.names.0.first())
            && static_pod::set_image(Root::HOST, name, image, true)?
        {
            let change = NewImage {
                name,
                image,
                time: self.timeout.seconds(),
                shorten: self.shorten_outages.0,
            };
            let outage = if context.check { None } else { change.apply(context)? };
            return Ok(Outcome::changed(true)
                .with_output(&Moved { moved })
                .with_milestones(outage));
        }

        if !context.check {
            let fallback = Fallback::new(Instant::now(), self.timeout.seconds());
            // The kubelet may be about to start a pod that crash-loops.
            if self.state == State::Stopped && idle.iter().any(|name| moved.contains(name)) {
                fallback.reset_kubelet();
            }
            for name in &self.names.0 {
                self.wait(name, &fallback, context)
                    .map_err(|failure| Failure { changed: !moved.is_empty(), ..failure })?;
            }
        }
        Ok(Outcome::changed(!moved.is_empty()).with_output(&Moved { moved }))
    }
}

impl StaticPods {
    /// Waits for the process, since containers are processes of the host with any container
    /// runtime.
    fn wait(&self, name: &str, fallback: &Fallback, context: &Context) -> Result<(), Failure> {
        let timeout = self.timeout.seconds();
        let has_arrived = match self.state {
            State::Stopped => fallback.wait_for_stop(name),
            State::Started => fallback.wait_for_start(name),
        };
        match has_arrived {
            true => Ok(()),
            false => Err(timeout_failure(name, self.state, timeout.as_secs(), context)),
        }
    }
}

fn timeout_failure(name: &str, state: State, seconds: u64, context: &Context) -> Failure {
    let asked = Process::new("systemctl")
        .args(["is-active", "kubelet"])
        .in_context(context)
        .with_query_timeout()
        .run();
    let kubelet = asked.map(|output| output.stdout.trim().to_owned()).unwrap_or_default();
    let what = match state {
        State::Stopped => "is still running",
        State::Started => "is not running",
    };
    hinted!(
        "{name} {what} {seconds} seconds after its manifest was moved (kubelet is {kubelet})";
        hint: "check 'journalctl -u kubelet' and 'crictl ps -a'"
    )
}
