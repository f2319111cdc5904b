//! Causes on the control plane nodes for an API or an etcd that does not answer.

use std::fmt::{self, Display};

use jiff::Timestamp;

use crate::actions::Context;
use crate::actions::call::on_hosts;
use crate::upgrade::cluster::ClusterContext;
use kup_node::certificate;
use kup_node::etcd_status::EtcdStatus;
use kup_node::kubelet_status::KubeletStatus;
use kup_node::node_certificates::{Entry, NodeCertificates, OF_SERVERS};

/// A reason why the control plane of a host does not work.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Fault {
    Unreachable,
    /// It has no certificate of an API server, as after a new installation.
    Empty,
    Expired(Timestamp),
}

/// The control plane nodes, each with its fault if it has one.
#[derive(Debug, Default)]
pub(crate) struct Diagnosis(pub Vec<(String, Option<Fault>)>);

/// Returns the advice for a control plane node that does not answer, while the others have a quorum.
pub(crate) fn start_or_remove(host: &str, options: &str) -> String {
    format!("start {host}, or if it is gone for good: kup-play etcd remove-member {host}{options}")
}

/// Returns that advice if exactly one of three or more control plane nodes does not answer.
pub(crate) fn advice_for_lost_node(
    context: &Context,
    is_lost: impl Fn(&str) -> bool,
) -> Option<String> {
    let planes = super::control_plane_names(context);
    match planes.iter().filter(|host| is_lost(host)).collect::<Vec<_>>()[..] {
        [host] if planes.len() >= 3 => Some(start_or_remove(host, &context.repeated_options())),
        _ => None,
    }
}

impl Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable => write!(formatter, "cannot be reached"),
            Self::Empty => write!(formatter, "has lost the files of its control plane"),
            Self::Expired(end) => {
                write!(
                    formatter,
                    "has certificates that have expired at {}",
                    certificate::minute(*end)
                )
            }
        }
    }
}

impl Fault {
    fn from_certificates(certificates: &[Entry]) -> Option<Self> {
        let mut of_servers = certificates
            .iter()
            .filter(|entry| OF_SERVERS.contains(&entry.name.as_str()))
            .peekable();
        if of_servers.peek().is_none() {
            return Some(Self::Empty);
        }
        let end = of_servers.filter_map(|entry| entry.expires).min()?;
        (end <= Timestamp::now()).then_some(Self::Expired(end))
    }
}

impl Diagnosis {
    /// Reads the certificates of the hosts. Those that have not answered before are not asked again.
    pub(crate) async fn new(context: &Context, hosts: Vec<String>) -> Self {
        let silent = &context.clusters().silent_hosts;
        let examine = |host: String| async move {
            let mut fault = None;
            if !silent.contains(&host) {
                let listed = context.call(&host, NodeCertificates::list(None)).await;
                silent.record(&host, &listed);
                fault =
                    listed.ok().and_then(|listed| Fault::from_certificates(&listed.certificates));
            }
            let fault = silent.contains(&host).then_some(Fault::Unreachable).or(fault);
            (host, fault)
        };
        Self(on_hosts(hosts.into_iter().map(examine).collect()).await)
    }

    pub(crate) fn fault(&self, host: &str) -> Option<Fault> {
        self.0.iter().find(|(name, _)| name == host)?.1
    }

    pub(crate) fn has_expired(&self) -> bool {
        self.0.iter().any(|(_, fault)| matches!(fault, Some(Fault::Expired(_))))
    }

    /// Returns the command that brings back a control plane without a quorum.
    pub(crate) fn hint(&self, options: &str) -> String {
        if !self.0.is_empty() && self.0.iter().all(|(_, fault)| *fault == Some(Fault::Unreachable))
        {
            return "hint: their state is unknown: check the addresses, the user and the key for ssh".to_owned();
        }
        match self.has_expired() {
            true => format!("hint: renew them: kup-play renew-certificates{options}"),
            false => format!(
                "hint: start the members again; if that is not possible, bring the cluster back with a backup: kup-play \
                 recover DIR{options}"
            ),
        }
    }

    /// Returns a sentence about the hosts that answer and have no API server.
    pub(super) async fn absent_servers(&self, context: &Context) -> Option<String> {
        let hosts = self.0.iter().filter(|(_, fault)| *fault != Some(Fault::Unreachable));
        let mut answers = context
            .call_all(hosts.map(|(host, _)| (host.clone(), KubeletStatus::call())).collect())
            .await;
        answers.retain(|(_, answer)| answer.as_ref().is_ok_and(|status| status.lacks_api_server));

        let hosts: Vec<_> = answers.into_iter().map(|(host, _)| host).collect();
        (!hosts.is_empty()).then(|| format!("no API server runs on {}", hosts.join(", ")))
    }

    /// Returns the faults with a hint, if they keep the API down until somebody acts.
    pub(super) async fn lasting_cause(&self, context: &Context) -> Option<String> {
        let faults =
            self.0.iter().filter_map(|(host, fault)| Some(format!("{host} {}", (*fault)?)));
        let faults: Vec<_> = faults.collect();
        if faults.is_empty() {
            return None;
        }

        // Hosts of the inventory need not be etcd members, or not yet.
        let working: Vec<_> = self.0.iter().filter(|(_, fault)| fault.is_none()).collect();
        if let Some((host, _)) = working.first() {
            let members = context.call(host, EtcdStatus::call()).await.ok()?.stored_members.len();
            if working.len() > members / 2 {
                return None;
            }
        } else if self.0.iter().all(|(_, fault)| *fault == Some(Fault::Empty)) {
            // Its admin.conf can be that of a cluster that kubeadm has not created.
            return None;
        }
        Some(format!("{}\n{}", faults.join("; "), self.hint(&context.repeated_options())))
    }
}
