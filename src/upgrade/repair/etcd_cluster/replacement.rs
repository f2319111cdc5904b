//! The plan for the replacement of a member.

use super::Status;
use super::hosts::Hosts;
use crate::source::suggest;
use crate::upgrade::cluster::diagnosis::Fault;
use kup_host::version::Version;
use kup_node::etcd_status::{LocalMember, Member};

/// First version of etcd that adds a member while another one is down.
const ADDS_WHILE_DOWN: &str = "3.6.11";

impl Hosts {
    pub(super) fn replace(&self, host: &str) -> Result<Status, String> {
        let Some(answer) = self.all.get(host) else {
            return Err(self.unknown_host(host));
        };
        let options = &self.options;
        let answer = answer.as_ref().map_err(|why| {
            format!(
                "it cannot be asked: {why}\n\
                 hint: start the host, or install it anew; if it is gone for good: kup-play etcd remove-member {host}{options}"
            )
        })?;
        if self.is_external() {
            return Err("etcd is external, so kubeadm does not manage its members".to_owned());
        }
        if let Some(fault @ Fault::Expired(_)) = self.diagnosis.fault(host) {
            return Err(format!("it {fault}\n{}", self.diagnosis.hint(options)));
        }
        // Naming the only host of a cluster chooses the other one.
        let split = self.split().filter(|split| split.is_only(host));
        if split.is_none() {
            self.refuse_split()?;
        }

        let mut status = self.status(Some(host));
        let is_own = |member: &&Member| {
            member.name == host || answer.member.as_ref().is_some_and(|own| own.is(member))
        };
        let (own, others): (Vec<_>, Vec<_>) = status.members.iter().partition(is_own);
        let quorum = status.members.iter().filter(|member| !member.learner).count() / 2 + 1;
        let (working, down): (Vec<&Member>, Vec<_>) =
            others.iter().filter(|it| !it.learner).partition(|it| it.responds);
        let is_member = |local: &LocalMember| others.iter().any(|member| local.is(member));
        let outsider = self
            .answers()
            .find(|(name, it)| *name != host && it.local().is_some_and(|it| !is_member(it)));
        // A single member next to others that do not answer can be one that has lost its data.
        let is_alone = status.members.len() == 1 && (answer.member.is_some() || outsider.is_some());
        if working.len() < quorum || is_alone {
            let reason = if self.all.len() == 1 {
                "it is the only member"
            } else {
                "the other members have no quorum"
            };
            return Err(self.without_quorum(reason, &status));
        }
        let adds = working
            .iter()
            .all(|member| Version::parse(&member.version) >= Version::parse(ADDS_WHILE_DOWN));
        if let Some(member) = down.first().filter(|_| !adds) {
            return Err(format!(
                "etcd before {ADDS_WHILE_DOWN} adds no member while {} is down too\n\
                 hint: start that member, or remove it first: kup-play etcd remove-member {0}{options}",
                member.name
            ));
        }
        let unstarted = others.iter().filter(|member| member.learner && member.name.is_empty());
        let removed: Vec<_> = own.iter().chain(unstarted).collect();
        status.removed = removed.iter().map(|member| member.id.clone()).collect();
        let lines = removed.iter().map(|member| match member {
            _ if member.name.is_empty() => {
                format!("The learner {}, which never started, is removed.", member.id)
            }
            _ if member.healthy => {
                format!("The member {} is removed, although it is healthy.", member.name)
            }
            _ => format!("The member {} is removed.", member.name),
        });
        status.lines.extend(lines.collect::<Vec<_>>());
        status.ends_split = split.is_some();
        status.lines.extend(split.map(|split| {
            format!("Now {split}. The cluster on {host} is discarded with everything that was written to it, and the kubelets, kube-proxy and CoreDNS restart.")
        }));
        status.joins = answer.member.is_none();
        (status.name, status.peer_url) = match &answer.member {
            Some(local) => (local.name.clone(), local.peer_url.clone()),
            None => (
                host.to_owned(),
                own.iter().find_map(|it| it.peer_urls.first()).cloned().unwrap_or_default(),
            ),
        };
        status.lines.push(match status.joins {
            true => format!(
                "{host} joins the cluster as a control plane node, with the files of {}.",
                status.source
            ),
            false => {
                format!("{host} keeps its old data, and gets the cluster's from the other members.")
            }
        });
        Ok(status)
    }

    fn unknown_host(&self, host: &str) -> String {
        let reason = "it is not a control plane node of the inventory";
        if self.status(None).members.iter().any(|member| member.name == host) {
            let options = &self.options;
            return format!(
                "{reason}\nhint: add it, or if it is gone for good: kup-play etcd remove-member {host}{options}"
            );
        }
        match suggest(host, self.all.keys().map(String::as_str)) {
            Some(name) => format!("{reason}: did you mean '{name}'?"),
            None => reason.to_owned(),
        }
    }
}
