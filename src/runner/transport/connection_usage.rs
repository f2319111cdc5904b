//! Usage of connections, which decides on the ones to close.

use std::collections::HashMap;

use super::Endpoint;

/// Open endpoints, each with the sequence number of its last use.
#[derive(Debug, Default)]
pub(super) struct ConnectionUsage {
    used: HashMap<Endpoint, u64>,
    uses: u64,
    /// Maximum number of connections; None disables the limit.
    limit: Option<usize>,
    /// Number of uses when the limit was set, which happens at the start of a batch.
    before: u64,
}

impl ConnectionUsage {
    pub(super) fn limit(&mut self, limit: usize) {
        self.limit = Some(limit);
        self.before = self.uses;
    }

    /// Records a use. Returns candidates to close, in order, and the number of connections over the
    /// limit.
    ///
    /// Candidates that have not been used since the limit was set come first, least recently used
    /// first. The others follow in reverse order, most recently used first: tasks iterate over the
    /// hosts of a batch, so the host that was just used is needed again last.
    pub(super) fn note(&mut self, endpoint: &Endpoint) -> (Vec<Endpoint>, usize) {
        self.uses += 1;
        if let Some(used) = self.used.get_mut(endpoint) {
            *used = self.uses;
            return (Vec::new(), 0);
        }
        self.used.insert(endpoint.clone(), self.uses);
        let surplus = self.limit.map_or(0, |limit| self.used.len().saturating_sub(limit.max(1)));
        if surplus == 0 {
            return (Vec::new(), 0);
        }
        let mut others: Vec<_> = self.used.iter().filter(|(other, _)| *other != endpoint).collect();
        others.sort_unstable_by_key(|(_, used)| match **used {
            old if old <= self.before => (0, old),
            used => (1, u64::MAX - used),
        });
        (others.into_iter().map(|(endpoint, _)| endpoint.clone()).collect(), surplus)
    }

    /// Removes a closed connection.
    pub(super) fn forget(&mut self, endpoint: &Endpoint) {
        self.used.remove(endpoint);
    }

    pub(super) fn clear(&mut self) {
        self.used.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;
    use std::time::Duration;

    use super::*;
    use crate::transport::ConnectionKind;

    fn host(name: &str) -> Endpoint {
        Endpoint {
            connection: ConnectionKind::Ssh,
            address: name.to_owned(),
            port: None,
            user: None,
            private_key: None,
            password: None,
            ssh: PathBuf::from("ssh"),
            ssh_args: Vec::new(),
            timeout: Duration::from_secs(10),
            retries: 0,
            host_key_checking: true,
            directory: None,
        }
    }

    /// Simulates the use of these hosts; returns the number of connections that were opened.
    fn opened(recent: &mut ConnectionUsage, names: &[&str]) -> usize {
        let mut opened = 0;
        for name in names {
            opened += usize::from(!recent.used.contains_key(&host(name)));
            let (candidates, surplus) = recent.note(&host(name));
            candidates.iter().take(surplus).for_each(|old| recent.forget(old));
        }
        opened
    }

    #[test]
    fn connections_of_previous_batch_are_closed_first() {
        let mut recent = ConnectionUsage::default();
        recent.limit(3);
        opened(&mut recent, &["a", "b", "c"]);
        recent.limit(3);
        assert_eq!(opened(&mut recent, &["d", "e", "d", "e"]), 2);
        assert_eq!(opened(&mut recent, &["c"]), 0, "a and b were unused for longer");
    }

    #[test]
    fn most_connections_are_reused_when_batch_exceeds_limit() {
        let mut recent = ConnectionUsage::default();
        recent.limit(4);
        let batch = ["a", "b", "c", "d", "e"];
        assert_eq!(opened(&mut recent, &batch), 5);
        assert!(opened(&mut recent, &batch) <= 2);
        assert!(opened(&mut recent, &batch) <= 2);
        assert_eq!(recent.used.len(), 4);
    }
}
