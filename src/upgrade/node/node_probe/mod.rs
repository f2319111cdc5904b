//! `node_probe`: the parts of the checks of a node that only its host can answer.

mod network;
mod resolver;

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use self::network::{Answers, Streak, Streaks, Targets};
pub use self::resolver::Resolver;
use super::kubelet::dns::ClusterDns;
use super::layout::{API_SERVER, ETCD, Root};
use super::room::{Disk, Watched};
use super::static_pod::{self, endpoint};
pub use super::unit_log::is_same_message;
use super::{images, unit_log};
use kup_host::module_utils::{
    Call, ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat, kernels,
    processes,
};

const FORWARDING: [&str; 2] =
    ["/proc/sys/net/ipv4/ip_forward", "/proc/sys/net/ipv6/conf/all/forwarding"];

/// Answers a question about a node. Changes nothing.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeProbe {
    /// The question, with its parameters.
    question: Question,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Question {
    PauseImage,
    Kernel,
    Network(Targets),
    /// With the time of the oldest error.
    Errors(#[schemars(with = "Option<String>")] Option<Timestamp>),
    /// With the time of the oldest exit.
    CrashLoop(#[schemars(with = "String")] Timestamp),
    Pressure,
    ApiServer,
    /// From the network of the host.
    Connection(SocketAddr),
    /// Several connections and lookups in a row, from the network of the host.
    Reach {
        addresses: Vec<SocketAddr>,
        resolves: bool,
    },
    /// One lookup from there.
    Lookup,
    /// With the UIDs of CoreDNS's pods on the node.
    Resolver(Vec<String>),
    /// Whether one of these name servers answers the host.
    NameServers(Vec<IpAddr>),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct PauseImage {
    /// None if the runtime lists no such image.
    pub image: Option<String>,
    /// The image of the runtime's sandboxes, if the host is known to lack it.
    pub missing_sandbox: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Kernel {
    /// Changes with each boot; kubelets report it as `bootID`.
    pub boot_id: String,
    /// Whether the kernel forwards packets of IPv4 or IPv6.
    pub forwards: bool,
    /// Time by the host's clock.
    pub now: Timestamp,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ControlPlane {
    /// None if the host does not run one as a static pod.
    pub api_server: Option<ApiServer>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ApiServer {
    /// Time since it or the host's etcd has last started.
    pub age: Duration,
    /// Whether the host's admin.conf leads directly to it, and not to a load balancer.
    pub is_endpoint: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Lookup {
    /// None if the kubelet has no name server for its pods.
    pub is_resolved: Option<bool>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Connection {
    pub is_connected: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Errors {
    /// The last errors of the kubelet and of the runtime, each after the name of its unit.
    pub lines: Vec<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct CrashLoop {
    /// The error with which the kubelet keeps exiting, if it does.
    pub error: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Pressure {
    /// A file system that is below the kubelet's threshold.
    pub full: Option<Disk>,
}

impl NodeProbe {
    pub fn pressure() -> Call<Pressure> {
        Call::new(&Self { question: Question::Pressure })
    }

    pub fn pause_image() -> Call<PauseImage> {
        Call::new(&Self { question: Question::PauseImage })
    }

    pub fn kernel() -> Call<Kernel> {
        Call::new(&Self { question: Question::Kernel })
    }

    pub fn network(targets: Targets) -> Call<Answers> {
        Call::new(&Self { question: Question::Network(targets) })
    }

    pub fn errors(since: Option<Timestamp>) -> Call<Errors> {
        Call::new(&Self { question: Question::Errors(since) })
    }

    pub fn crash_loop(since: Timestamp) -> Call<CrashLoop> {
        Call::new(&Self { question: Question::CrashLoop(since) })
    }

    pub fn api_server() -> Call<ControlPlane> {
        Call::new(&Self { question: Question::ApiServer })
    }

    pub fn reach(addresses: Vec<SocketAddr>, resolves: bool) -> Call<Streaks> {
        Call::new(&Self { question: Question::Reach { addresses, resolves } })
    }

    pub fn lookup() -> Call<Lookup> {
        Call::new(&Self { question: Question::Lookup })
    }

    pub fn resolver(pod_uids: Vec<String>) -> Call<Resolver> {
        Call::new(&Self { question: Question::Resolver(pod_uids) })
    }

    pub fn name_servers(servers: Vec<IpAddr>) -> Call<Connection> {
        Call::new(&Self { question: Question::NameServers(servers) })
    }

    pub fn connection(address: SocketAddr) -> Call<Connection> {
        Call::new(&Self { question: Question::Connection(address) })
    }
}

impl Module for NodeProbe {
    const DECLARATION: Declaration =
        Declaration::new("node_probe", Repeat::Reads, Locking::None, ClusterEffect::None)
            .probe()
            .internal();

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        Ok(match self.question {
            Question::PauseImage => Outcome::from_output(&PauseImage {
                image: images::pause(context),
                missing_sandbox: images::missing_sandbox(context),
            }),
            Question::Kernel => {
                let is_on = |path| fs::read_to_string(path).is_ok_and(|value| value.trim() != "0");
                let forwards = FORWARDING.into_iter().any(is_on);
                Outcome::from_output(&Kernel {
                    boot_id: kernels::boot_id()?,
                    forwards,
                    now: Timestamp::now(),
                })
            }
            Question::Network(targets) => Outcome::from_output(&network::probe(&targets)?),
            Question::Pressure => {
                Outcome::from_output(&Pressure { full: Watched::read(context).into_full() })
            }
            Question::Errors(since) => {
                Outcome::from_output(&Errors { lines: unit_log::node_errors(since) })
            }
            Question::CrashLoop(since) => {
                Outcome::from_output(&CrashLoop { error: unit_log::repeated_exit(since) })
            }
            Question::ApiServer => Outcome::from_output(&ControlPlane { api_server: api_server() }),
            Question::Reach { addresses, resolves } => Outcome::from_output(&network::streaks(
                &addresses,
                resolves.then(ClusterDns::read).flatten(),
            )),
            Question::Lookup => Outcome::from_output(&Lookup {
                is_resolved: ClusterDns::read().map(|dns| network::resolves(&dns)),
            }),
            Question::Resolver(pod_uids) => {
                Outcome::from_output(&resolver::read(context, &pod_uids))
            }
            Question::NameServers(servers) => Outcome::from_output(&Connection {
                is_connected: servers.into_iter().any(network::answers),
            }),
            Question::Connection(address) => {
                Outcome::from_output(&Connection { is_connected: network::connects(address) })
            }
        })
    }
}

fn api_server() -> Option<ApiServer> {
    static_pod::path(Root::HOST, API_SERVER)?;
    let age = |component| {
        let ages = static_pod::running(component).into_iter().filter_map(processes::age);
        ages.map(|seconds| Duration::try_from_secs_f64(seconds).unwrap_or_default()).min()
    };

    // An API server ends all watches when it loses its etcd.
    let age = age(API_SERVER)?.min(age(ETCD).unwrap_or(Duration::MAX));
    Some(ApiServer { age, is_endpoint: endpoint::probe(Root::HOST).is_none() })
}
