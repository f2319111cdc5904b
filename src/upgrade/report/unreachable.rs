//! Hosts that a run could not reach, described without repeating a cause or its advice.

use std::collections::BTreeSet;

use indexmap::IndexMap;

use crate::upgrade::lists::few;

/// Beginning of each cause if the hosts are the reason why the run has ended.
pub(super) const ERROR: &str = "ERROR! ";

/// The hosts, by the advice in the last line of their message, and by the cause above it.
#[derive(Default)]
pub(super) struct Unreachable(IndexMap<Option<String>, IndexMap<String, BTreeSet<String>>>);

impl Unreachable {
    pub(super) fn add(&mut self, host: &str, message: &str) {
        let (cause, advice) = match message.rsplit_once('\n') {
            Some((cause, advice)) => (cause, Some(advice.to_owned())),
            None => (message, None),
        };
        let causes = self.0.entry(advice).or_default();
        causes.entry(cause.to_owned()).or_default().insert(host.to_owned());
    }

    pub(super) fn count_causes(&self) -> usize {
        self.0.values().map(IndexMap::len).sum()
    }

    /// Returns each cause after the prefix and its hosts. Advice follows the last cause that it is for.
    pub(super) fn describe(&self, prefix: &str) -> Vec<String> {
        let mut texts = Vec::new();
        for (advice, causes) in &self.0 {
            let with_hosts = |(cause, hosts)| format!("{prefix}{}: {cause}", few(hosts));
            texts.extend(causes.iter().map(with_hosts));
            texts.extend(advice.clone());
        }
        texts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_share_their_cause_and_causes_their_advice() {
        let mut hosts = Unreachable::default();
        hosts.add("cp1", "10.0.0.1: refused\nCheck sshd.");
        hosts.add("w1", "bastion: denied\nCheck the key.");
        hosts.add("w2", "10.0.0.2: refused\nCheck sshd.");
        hosts.add("w3", "bastion: denied\nCheck the key.");
        hosts.add("w4", "closed");

        let expected = [
            "! cp1: 10.0.0.1: refused",
            "! w2: 10.0.0.2: refused",
            "Check sshd.",
            "! w1, w3: bastion: denied",
            "Check the key.",
            "! w4: closed",
        ];
        assert_eq!(hosts.describe("! "), expected);
        assert_eq!(hosts.count_causes(), 4);
    }
}
