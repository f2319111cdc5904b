//! The test of a node, as far as it uses the API: its checks, the measurement from before a drain, and the test pod.

pub mod equipment;
mod judge;
pub mod kubelet;
pub mod plugin;
pub mod pod;
pub mod targets;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

pub use self::judge::{Judge, sample};
use crate::availability::API_SERVICE;
use crate::daemon_sets::Assignment;
use kup_host::format::Format;

/// Something that has to work for a node, in its test or in the verification of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Check {
    Ready,
    /// The node's status is not from before a reboot.
    Boot,
    /// The node has a ready pod of this DaemonSet, given as `NAMESPACE/NAME`.
    DaemonSet(String),
    /// It offers at least this many thousandths of an extended resource, or of huge pages.
    Resource {
        name: String,
        amount: i64,
    },
    CsiDriver(String),
    /// This driver publishes its devices in ResourceSlices.
    DeviceDriver(String),
    /// The API server reaches the kubelet.
    Kubelet,
    /// The kernel forwards packets before the test pod starts, for which some network plugins switch that on.
    Forwarding,
    Pod,
    ApiService,
    Lookup,
    Peer,
    /// The host connects to this Service, given as `NAMESPACE/NAME`.
    Service(String),
}

impl Check {
    /// The checks from the network of the test pod.
    pub const PROBES: [Self; 3] = [Self::ApiService, Self::Lookup, Self::Peer];

    pub fn is_of_network(&self) -> bool {
        matches!(self, Self::Forwarding | Self::Pod) || Self::PROBES.contains(self)
    }

    /// Returns whether a NetworkPolicy or the place of a pod can decide which nodes pass it.
    pub fn is_of_application(&self) -> bool {
        matches!(self, Self::Service(name) if name != API_SERVICE)
    }

    /// Describes a node that does not pass it.
    pub fn failure(&self) -> String {
        match self {
            Self::Lookup => "lookups fail".to_owned(),
            Self::Kubelet => "the API server cannot reach its kubelet".to_owned(),
            Self::Service(name) => format!("connections to Service {name} fail"),
            check => format!("{check} fails"),
        }
    }
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ready => f.write_str("the condition Ready"),
            Self::Boot => f.write_str("the kubelet's report"),
            Self::DaemonSet(name) => write!(f, "the pod of DaemonSet {name}"),
            Self::Resource { name, .. } => write!(f, "the resource {name}"),
            Self::CsiDriver(name) => write!(f, "the CSI driver {name}"),
            Self::DeviceDriver(name) => write!(f, "the devices of {name}"),
            Self::Kubelet => f.write_str("the connection from the API server to the kubelet"),
            Self::Forwarding => f.write_str("IP forwarding"),
            Self::Pod => f.write_str("the start of a pod"),
            Self::ApiService => f.write_str("the connection to the API's Service"),
            Self::Lookup => f.write_str("DNS"),
            Self::Peer => f.write_str("the connection to a pod on another node"),
            Self::Service(name) => write!(f, "the connection to Service {name}"),
        }
    }
}

/// The result of a check, with its reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    Works,
    Fails(String),
    /// The first of several tries in a row has worked, and a later one has failed.
    Unsteady(String),
    /// Something forbids the check, or a means for it is missing.
    NotChecked(String),
    /// The cluster has nothing to check it with, such as a pod on another node.
    Absent(String),
}

impl Verdict {
    pub fn from_result(result: Result<(), String>) -> Self {
        result.map_or_else(Self::Fails, |()| Self::Works)
    }

    /// Formats it as the result of a check.
    pub fn line(&self, check: &impl fmt::Display) -> String {
        match self {
            Self::Works => format!("{check}: works"),
            Self::Fails(reason) | Self::Unsteady(reason) => format!("{check}: {reason}"),
            Self::NotChecked(reason) | Self::Absent(reason) => {
                format!("{check}: not checked: {reason}")
            }
        }
    }
}

/// The results of checks.
#[derive(Clone, Debug, Default)]
pub struct Verdicts(pub BTreeMap<Check, Verdict>);

impl Verdicts {
    pub fn set(&mut self, check: Check, verdict: Verdict) {
        self.0.insert(check, verdict);
    }

    pub fn works(&self, check: &Check) -> bool {
        self.0.get(check) == Some(&Verdict::Works)
    }

    pub fn working(&self) -> impl Iterator<Item = &Check> {
        self.0.keys().filter(|check| self.works(check))
    }

    /// Returns the checks that have failed, each with the reason.
    pub fn failed(&self) -> impl Iterator<Item = (&Check, &str)> {
        self.0.iter().filter_map(|(check, verdict)| match verdict {
            Verdict::Fails(reason) | Verdict::Unsteady(reason) => Some((check, reason.as_str())),
            _ => None,
        })
    }

    /// Returns the checks that were not made, each with the reason.
    pub fn unchecked(&self) -> impl Iterator<Item = (&Check, &str)> {
        self.0.iter().filter_map(|(check, verdict)| match verdict {
            Verdict::NotChecked(reason) | Verdict::Absent(reason) => Some((check, reason.as_str())),
            _ => None,
        })
    }

    /// Formats the failures, one line each.
    pub fn failures(&self) -> Vec<String> {
        self.failed().map(|(check, reason)| format!("{check}: {reason}")).collect()
    }
}

/// The checks that a node has passed before a change. The test after it demands only these.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Measurement {
    pub format: Format,
    /// All but [`Check::Kubelet`], which format 1 cannot have in this list.
    pub checks: BTreeSet<Check>,
    pub reaches_kubelet: bool,
    /// Image of the test pod.
    pub image: Option<String>,
    /// Services whose pods were reached, as `NAMESPACE/NAME`. A policy can forbid connections to others.
    pub peers: BTreeSet<String>,
    pub boot_id: String,
    /// Time of the measurement by the host's clock. Older errors say nothing about the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub at: Option<Timestamp>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub daemon_sets: Assignment,
}
