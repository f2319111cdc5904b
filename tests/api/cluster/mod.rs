//! A cluster for one test: a real control plane on loopback, and fake kubelets that the test controls.

mod app;
mod breakpoint;
mod certificates;
mod client;
mod containers;
mod control_plane;
mod etcd_hosts;
mod history;
mod holds;
mod hosts;
mod kind;
pub(crate) mod kubeadm_node;
mod kubelets;
mod nodes;
mod objects;
mod observer;
mod pods;
mod port;
mod process;
mod proxy;
mod replication;
mod servers;
mod store;
mod user;
pub(crate) mod wait;
mod webhook;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;

pub(crate) use app::{App, BREAK_APP};
pub(crate) use breakpoint::Breakpoint;
use client::Client;
use control_plane::ControlPlane;
pub(crate) use holds::Hold;
use holds::Holds;
pub(crate) use hosts::{Call, Fault, Hosts, Moment, Restart, number};
pub(crate) use kind::Kind;
pub(crate) use nodes::{CORDONED_BEFORE, LOCK};
pub(crate) use observer::Observations;
pub(crate) use pods::Pod;
pub(crate) use process::binary;
pub(crate) use proxy::{Mode, Proxy};

/// A cluster with the control plane node cp1 and the workers w1 and w2. It has no pods at first.
pub(crate) struct Cluster {
    client: Client,
    /// The control plane nodes, and the workers.
    nodes: Vec<String>,
    holds: watch::Sender<Holds>,
    has_lost_writes: Arc<AtomicBool>,
    /// Runs the kubelets and the servers of the test. It is dropped before the control plane.
    runtime: Runtime,
    control_plane: ControlPlane,
}

impl Cluster {
    pub(crate) fn start() -> Self {
        Self::with_workers(&["w1", "w2"].map(str::to_owned))
    }

    pub(crate) fn with_workers(workers: &[String]) -> Self {
        Self::with_nodes(&[&["cp1".to_owned()], workers].concat())
    }

    /// Starts a cluster in which the names of control plane nodes begin with `cp`.
    pub(crate) fn with_nodes(nodes: &[String]) -> Self {
        let nodes = nodes.to_vec();
        let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build();
        let runtime = runtime.expect("cannot start a runtime");
        let control_plane = ControlPlane::start();
        let client = Client::new(&control_plane.kubeconfig, runtime.handle());

        let mut cluster = Self {
            client,
            nodes,
            holds: watch::Sender::default(),
            has_lost_writes: Arc::default(),
            runtime,
            control_plane,
        };
        cluster.register_nodes();
        kubelets::start(&cluster.client, cluster.nodes.clone(), cluster.holds.subscribe());
        cluster.control_plane.start_controllers();
        cluster
    }
}
