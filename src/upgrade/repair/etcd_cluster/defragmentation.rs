//! The plan for a defragmentation.

use super::Status;
use super::hosts::Hosts;

impl Hosts {
    pub(super) fn defragment(&self) -> Result<Status, String> {
        self.refuse_split()?;
        let mut status = self.status(None);
        if status.source.is_empty() {
            return Err(self.without_quorum("no member answers with a quorum", &status));
        }
        let mut voters: Vec<_> = status.members.iter().filter(|member| !member.learner).collect();
        voters.sort_by_key(|member| member.leader);
        for member in voters {
            let name = &member.name;
            if status.alarms.iter().any(|alarm| alarm.is_corrupt() && alarm.member == member.id) {
                return Err(format!("member {name} is corrupt\n{}", self.repair_of(member)));
            }
            if !member.responds {
                return Err(format!("member {name} does not respond\n{}", self.repair_of(member)));
            }
            let host = self
                .host_of(member)
                .ok_or(format!("member {name} is on no control plane node of the inventory"))?;
            status.order.push(host.to_owned());
        }
        if !status.alarms.is_empty() {
            status
                .lines
                .push("Earlier revisions are discarded first, and the alarm ends last.".to_owned());
        }
        Ok(status)
    }
}
