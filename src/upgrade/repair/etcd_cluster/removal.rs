//! The plan for the removal of a member whose host is gone.

use super::Status;
use super::hosts::Hosts;
use kup_node::etcd_status::Member;

impl Hosts {
    /// `name` is that of a host, of a member, or the ID of a member.
    pub(super) fn remove(&self, name: &str) -> Result<Status, String> {
        self.refuse_split()?;
        if self.is_external() {
            return Err("etcd is external, so kubeadm does not manage its members".to_owned());
        }
        let mut status = self.status(None);
        if status.source.is_empty() {
            return Err(self.without_quorum("no member answers with a quorum", &status));
        }

        let host = self.all.get(name);
        let local = host.and_then(|answer| answer.as_ref().ok()?.local());
        let is_named = |member: &&Member| {
            [&member.name, &member.id].contains(&&name.to_owned())
                || local.is_some_and(|own| own.is(member))
        };
        let member = status.members.iter().find(is_named).cloned();
        if local.is_some()
            || member
                .as_ref()
                .is_some_and(|member| member.responds || self.host_of(member).is_some())
        {
            return Err(format!(
                "its host is not gone\n\
                 hint: to repair the member, run kup-play etcd replace-member {name}{}; to retire a host that works, drain it \
                 and run kubeadm reset on it",
                self.options
            ));
        }

        let is_orphan = |member: &&Member| !member.responds && self.host_of(member).is_none();
        let orphans: Vec<_> =
            status.members.iter().filter(is_orphan).map(|member| member.name.as_str()).collect();
        let Some(member) = member else {
            // The member of a host can have another name, which only the host knows.
            if host.is_none() || !orphans.is_empty() {
                let known = if orphans.is_empty() { "none".to_owned() } else { orphans.join(", ") };
                return Err(format!(
                    "etcd has no member of this name; members without a host: {known}"
                ));
            }
            status.lines.push(format!("{name} has no member. Its Node is deleted if it exists."));
            name.clone_into(&mut status.name);
            return Ok(status);
        };

        let left =
            status.members.iter().filter(|other| !other.learner && other.id != member.id).count();
        status.lines.push(format!(
            "The member {name} is removed, and its Node is deleted. Its host must not start again."
        ));
        if left < 3 {
            status.lines.push(format!(
                "With {left} members, etcd does not survive the loss of another one."
            ));
        }
        (status.removed, status.name) = (vec![member.id], member.name);
        Ok(status)
    }
}
