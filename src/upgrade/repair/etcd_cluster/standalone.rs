//! Members that are services of hosts without a control plane.

use super::hosts::{Answers, Hosts, view};
use crate::actions::{Context, Error};
use crate::upgrade::cluster::diagnosis::Fault;
use crate::upgrade::inventory::ETCD_HOSTS;
use kup_node::etcd_status::{EtcdStatus, Status as Answer};

impl Hosts {
    /// Also asks the hosts of the group `etcd` that are not control plane nodes.
    pub(super) async fn ask_standalone(self, context: &Context) -> Self {
        let group = context.session.hosts.group(ETCD_HOSTS);
        let others = group.iter().filter(|host| !self.all.contains_key(*host));

        let calls = others.map(|host| (host.clone(), EtcdStatus::standalone()));
        let answers = context.call_all(calls.collect()).await.into_iter();
        self.with_standalone(
            &group,
            answers.map(|(host, answer)| (host, answer.map_err(Error::message))).collect(),
        )
    }

    /// Adds the hosts whose service belongs to this cluster, and those that do not answer. If there are any, the control plane nodes
    /// without a member no longer count.
    pub(super) fn with_standalone(mut self, group: &[String], mut others: Answers) -> Self {
        others
            .retain(|_, answer| answer.as_ref().ok().is_none_or(|answer| self.has_service(answer)));
        if others.is_empty() {
            return self;
        }

        self.all.retain(|host, answer| match answer {
            Ok(answer) => answer.local().is_some(),
            Err(_) => group.contains(host),
        });
        self.diagnosis.0.retain(|(host, _)| self.all.contains_key(host));
        let silent = others.iter().filter(|(_, answer)| answer.is_err());
        self.diagnosis.0.extend(silent.map(|(host, _)| (host.clone(), Some(Fault::Unreachable))));
        self.all.extend(others);
        self
    }

    /// Returns whether the service of another host belongs to the etcd that the API servers use. Its name proves nothing:
    /// every cluster of Kubespray has an `etcd1`.
    fn has_service(&self, other: &Answer) -> bool {
        let Some(service) = &other.service else { return false };
        let is_used = |url: &String| {
            let mut used = self
                .answers()
                .flat_map(|(_, plane)| plane.endpoints.iter().chain(client_urls(plane)));
            used.any(|own| own.trim_end_matches('/') == url)
        };
        is_used(&service.endpoint) || client_urls(other).any(is_used)
    }
}

/// Returns the client URLs of the members that a host sees.
fn client_urls(answer: &Answer) -> impl Iterator<Item = &String> {
    let members = view(answer).into_iter().flat_map(|etcd| &etcd.members);
    members.map(|member| &member.endpoint).filter(|url| !url.is_empty())
}
