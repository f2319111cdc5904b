//! Compares the health of a cluster with an earlier one.

use jiff::Timestamp;

use super::{Health, Unhealthy};

impl Health {
    /// Returns the objects that existed at an earlier time, work worse than they did then, and could recover.
    pub fn broken_since(&self, before: &Self) -> Vec<Unhealthy> {
        let began = before.at.parse::<Timestamp>().ok();
        let is_broken = |one: &&Unhealthy| {
            let existed = one.created.zip(began).is_none_or(|(created, began)| created <= began);
            one.has_lost_nodes || existed && !one.is_final && !before.excuses(one)
        };
        self.unhealthy.iter().filter(is_broken).cloned().collect()
    }

    /// Returns whether an object that is unhealthy now was no better at this time.
    fn excuses(&self, now: &Unhealthy) -> bool {
        let name = now.short_name();
        let has_no_basis = !now.workloads.is_empty()
            && now.workloads.iter().all(|(workload, wanted)| {
                self.lost.contains(workload) || self.unstable.get(workload) >= Some(wanted)
            });
        let is_intended = self.census.as_ref().is_some_and(|census| census.explains(now));
        if self.lost.contains(&name) || has_no_basis || is_intended {
            return true;
        }

        let then = self.unhealthy.iter().find(|one| one.object == now.object);
        let Some(pods) = now.pods else { return then.is_some() };
        let unstable = self.unstable.get(&name).copied().unwrap_or(0);
        match then.map(|then| then.pods) {
            None => unstable > 0 && pods.missing() <= unstable,
            // An earlier release has recorded no numbers.
            Some(None) => true,
            // With another number of replicas, one of both still tells.
            Some(Some(then)) => {
                pods.ready >= then.ready - unstable || pods.missing() <= then.missing() + unstable
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::Pods;

    /// Returns the health with a workload that has these numbers of ready and wanted pods.
    fn health(ready: i64, wanted: i64) -> Health {
        let object = "net/daemonsets.apps/cni".to_owned();
        let one = Unhealthy { object, pods: Some(Pods { ready, wanted }), ..Unhealthy::default() };
        Health { unhealthy: Vec::from_iter((ready < wanted).then_some(one)), ..Health::default() }
    }

    fn is_broken(before: &Health, ready: i64, wanted: i64) -> bool {
        !health(ready, wanted).broken_since(before).is_empty()
    }

    #[test]
    fn workload_with_an_unready_pod_is_broken_by_another() {
        let before = health(99, 100);

        assert!(is_broken(&before, 98, 100) && is_broken(&before, 0, 100));
        assert!(!is_broken(&before, 99, 100));
        assert!(!is_broken(&before, 49, 50) && !is_broken(&before, 99, 120), "it was scaled");
    }

    #[test]
    fn unstable_pods_may_be_missing() {
        let before = Health { unstable: [("net/cni".to_owned(), 1)].into(), ..health(3, 3) };

        assert!(!is_broken(&before, 2, 3) && is_broken(&before, 1, 3));
    }

    #[test]
    fn record_without_numbers_exempts_the_workload() {
        let stored = r#"{"at": "", "checked": 1,
            "unhealthy": [{"object": "net/daemonsets.apps/cni", "reason": "2 of 3 pods are ready"}]}"#;

        assert!(!is_broken(&serde_json::from_str(stored).expect("a record"), 0, 3));
    }
}
