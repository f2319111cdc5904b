//! The part of the status that needs ssh.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::ClusterStatus;
use crate::actions::Context;
use crate::upgrade::cluster::{self, ClusterContext, diagnosis};
use kup_host::module_utils::args::Text;
use kup_host::module_utils::packages::fetched;
use kup_host::version::Version;
use kup_node::host_state::HostState;
use kup_node::kube_versions::KubeVersions;
use kup_node::node_certificates::NodeCertificates;

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Hosts {
    /// Versions of the installed kubelets, by host.
    pub kubelets: BTreeMap<String, Option<Version>>,
    /// Hosts that have not answered, with the reasons.
    pub unknown: BTreeMap<String, String>,
    /// Time at which the first certificate of a control plane node expires.
    pub certificates_expire: Option<Timestamp>,
    /// Newest patch versions of this minor version and of the next one in the repositories.
    pub offered: Vec<Version>,
    /// Earlier version for which a host has a saved state.
    pub saved: Option<Version>,
    /// Hosts with a later version that lack this state.
    pub without_state: Vec<String>,
    /// Advice for a control plane node that does not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_node: Option<String>,
}

impl Hosts {
    pub(super) async fn read(context: &Context, task: &ClusterStatus) -> Option<Self> {
        if context.clusters().setup.is_api_only {
            return None;
        }
        let mut hosts = Self::default();
        let installed = hosts.read_states(context, &task.folder).await;
        hosts.lost_node = diagnosis::advice_for_lost_node(context, |host| {
            context.clusters().silent_hosts.contains(host)
        });

        let mut planes = cluster::control_plane_names(context);
        planes.retain(|host| hosts.kubelets.contains_key(host));
        let calls = planes.iter().map(|host| (host.clone(), NodeCertificates::list(None)));
        for (host, answer) in context.call_all(calls.collect()).await {
            match answer {
                Ok(listed) => {
                    let ends = listed.certificates.iter().filter_map(|entry| entry.expires);
                    hosts.certificates_expire = ends.chain(hosts.certificates_expire).min();
                }
                Err(error) => {
                    hosts.unknown.insert(host, error.message());
                }
            }
        }

        if let Some((host, Version { minor, .. })) = planes.first().zip(installed)
            && !context.environment.contains_key(fetched::VARIABLE)
        {
            let call = KubeVersions::call(
                minor..=minor + 1,
                Text(task.repository.clone()),
                task.programs.clone(),
            );
            let found =
                context.call(host, call).await.map(|found| found.versions).unwrap_or_default();
            let newest = |minor| {
                found
                    .iter()
                    .filter_map(|text| Version::parse(text))
                    .filter(|version| version.minor == minor)
                    .max()
            };
            hosts.offered = (minor..=minor + 1).filter_map(newest).collect();
        }
        Some(hosts)
    }

    /// Returns the newest version of kubeadm.
    async fn read_states(&mut self, context: &Context, folder: &str) -> Option<Version> {
        let names = cluster::hosts_in(context, "ansible_play_hosts_all").into_iter();
        let mut states = Vec::new();
        for (host, answer) in context
            .call_all(names.map(|host| (host, HostState::list(Some(folder)))).collect())
            .await
        {
            context.clusters().silent_hosts.record(&host, &answer);
            match answer.map(|listed| listed.versions) {
                Ok(versions) => {
                    let parse = |text: &Option<String>| text.as_deref().and_then(Version::parse);
                    let saved: Vec<_> =
                        versions.saved.iter().filter_map(|text| Version::parse(text)).collect();
                    self.kubelets.insert(host.clone(), parse(&versions.now.kubelet));
                    states.push((host, parse(&versions.now.kubeadm), saved));
                }
                Err(error) => {
                    self.unknown.insert(host, error.message());
                }
            }
        }

        let newest = states.iter().filter_map(|(_, installed, _)| *installed).max()?;
        self.saved = states
            .iter()
            .flat_map(|(.., saved)| saved)
            .copied()
            .filter(|saved| *saved < newest)
            .max();
        states.retain(|(_, installed, saved)| {
            self.saved.is_some_and(|previous| *installed > self.saved && !saved.contains(&previous))
        });
        self.without_state = states.into_iter().map(|(host, ..)| host).collect();
        Some(newest)
    }
}
