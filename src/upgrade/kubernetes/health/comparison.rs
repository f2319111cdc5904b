//! The verdict on a cluster's health: a function of what is demanded, and of one look at the cluster.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use super::crashes::crash_since;
use super::{Baseline, Health, Reach, Survey, Unhealthy};
use crate::{Api, ApiError, pod};
use kup_host::version::Version;

/// Number of pods above which they are read only when nothing else is missing.
const MANY_PODS: i64 = 5000;

/// All that a look at a cluster is compared with.
#[derive(Clone, Debug, Default)]
pub struct Demands {
    /// The health at the start of this run.
    pub start: Option<Health>,
    /// The baseline in the cluster.
    pub stored: Option<Baseline>,
    /// Version that the run installs. It can show that the stored baseline belongs to an earlier upgrade.
    pub target: Option<Version>,
    /// Patterns of objects whose health does not matter.
    pub ignored: Vec<String>,
    /// Patterns of objects that may stay broken from an earlier run.
    pub accepted: Vec<String>,
    /// The nodes that the run has changed, each with the time at which it was back in service.
    pub changed: BTreeMap<String, Timestamp>,
}

/// The unhealthy objects that matter.
#[derive(Clone, Debug, Default)]
pub struct Comparison {
    /// Objects that worked at the start of this run.
    pub broken: Vec<Unhealthy>,
    /// Other objects that the stored baseline demands.
    pub still_broken: Vec<Unhealthy>,
    /// Objects that worked before the upgrade, but whose failure has probably another cause, which is in their reasons.
    pub suspect: Vec<Unhealthy>,
}

/// The reason why an unhealthy object is not demanded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Excuse {
    Ignored,
    /// It was created later.
    New,
    /// It cannot recover, as a Job that has failed.
    Final,
    /// Its pods cannot come back after their eviction, and the user has accepted that.
    Lost,
    /// Somebody has deleted or scaled a workload, or a job has succeeded.
    Intended,
    /// It was no better before.
    OldFault,
    /// It worked when the last run ended, and has got another pod template since.
    Redeployed,
    /// The upgrade of the baseline was complete, and no run has seen the object break.
    Outdated,
    /// That upgrade was verified, or there was none.
    Closed,
}

impl Demands {
    /// Looks at the cluster. Its pods tell which ready ones are between two crashes, and which Services have only lost finished jobs.
    pub async fn survey(&self, api: &Api) -> Result<Survey, ApiError> {
        let mut survey = Survey::read(api).await?;
        let Some(since) = self.since() else { return Ok(survey) };
        let lacks_pods = |survey| self.compare(survey).broken.iter().any(|one| one.pods.is_some());
        if survey.wanted_pods() > MANY_PODS && lacks_pods(&survey) {
            return Ok(survey);
        }

        let pods = pod::all_briefly(api).await?;
        let now = Timestamp::now();
        survey.add_crashes(&pods, since, &self.changed, now);
        survey.add_crashes_of_others(&pods, since, &self.changed, now);
        survey.add_finished_jobs(&pods);
        survey.add_obstacles(&pods);

        let broken: Vec<_> =
            self.compare(&survey).broken.iter().map(Unhealthy::short_name).collect();
        let crashed =
            pods.iter().filter(|pod| crash_since(pod, since, &self.changed, now).is_some());
        survey.add_last_lines(api, &broken, crashed).await;
        Ok(survey)
    }

    /// Returns the time of the first change whose effects are demanded.
    pub fn since(&self) -> Option<Timestamp> {
        let start = self.start.as_ref().and_then(|start| start.at.parse().ok());
        let earlier =
            self.stored.as_ref().filter(|stored| stored.has_demands()).and_then(Baseline::since);
        start.into_iter().chain(earlier).min()
    }

    /// Returns the lookups, connections and kubelets that worked at the start, or before an upgrade that is still open.
    pub fn reach(&self) -> Reach {
        let stored = self.stored.as_ref().filter(|stored| stored.open_upgrade().is_some());
        let mut reach = Reach::new();
        for (node, targets) in self
            .start
            .iter()
            .chain(stored.map(|stored| &stored.health))
            .flat_map(|health| &health.reach)
        {
            reach.entry(node.clone()).or_default().extend(targets.iter().cloned());
        }
        reach
    }

    pub fn ignores(&self, one: &Unhealthy) -> bool {
        one.matches(&self.ignored) || one.matches(&self.accepted)
    }

    pub fn compare(&self, now: &Survey) -> Comparison {
        let broken = self.broken_since_start(now);
        let known: BTreeSet<_> = broken.iter().map(|one| one.object.clone()).collect();
        let mut comparison = Comparison { broken, ..Comparison::default() };

        for (mut one, excuse) in self.judge_by_stored(now) {
            let cause = match excuse {
                _ if known.contains(&one.object) => continue,
                None => {
                    comparison.still_broken.push(one);
                    continue;
                }
                Some(Excuse::Redeployed) => "its pod template has changed since the last run",
                Some(Excuse::Outdated) => "it worked before an upgrade that was never verified",
                Some(_) => continue,
            };
            one.reason = format!("{}; {cause}", one.reason);
            comparison.suspect.push(one);
        }
        comparison
    }

    pub(super) fn broken_since_start(&self, now: &Survey) -> Vec<Unhealthy> {
        let Some(start) = &self.start else { return Vec::new() };
        let judge = Judge::new(start);

        let mut unhealthy = now.unhealthy_since(start);
        unhealthy.retain(|one| {
            let ignored = one.matches(&self.ignored).then_some(Excuse::Ignored);
            logged(one, "start", ignored.or_else(|| judge.excuse(one))).is_none()
        });
        for one in &mut unhealthy {
            if start.census.as_ref().is_some_and(|census| census.is_redeployed(one)) {
                one.causes.insert(0, "it was changed during the run".to_owned());
            }
        }
        unhealthy
    }

    pub(super) fn broken_since_stored(&self, now: &Survey) -> Vec<Unhealthy> {
        let judged = self.judge_by_stored(now).into_iter();
        judged.filter_map(|(one, excuse)| excuse.is_none().then_some(one)).collect()
    }

    fn judge_by_stored(&self, now: &Survey) -> Vec<(Unhealthy, Option<Excuse>)> {
        let Some(stored) = &self.stored else { return Vec::new() };
        let judge = Judge::new(&stored.health);
        let lost = self.start.as_ref().map(|start| &start.lost);
        let lapse = match stored.open_upgrade() {
            None => Some(Excuse::Closed),
            Some(upgrade) => {
                upgrade.is_outdated(&now.nodes, self.target).then_some(Excuse::Outdated)
            }
        };

        let excuse = |one: &Unhealthy| {
            if self.ignores(one) {
                return Some(Excuse::Ignored);
            }
            if lost.is_some_and(|lost| is_lost(lost, one)) {
                return Some(Excuse::Lost);
            }

            let lapse = lapse.filter(|_| !stored.seen_broken.contains(&one.object));
            let redeployed = stored.is_redeployed(one).then_some(Excuse::Redeployed);
            judge.excuse(one).or(lapse).or(redeployed)
        };
        let judged = now.unhealthy_since(&stored.health).into_iter().map(|one| {
            let excuse = logged(&one, "stored", excuse(&one));
            (one, excuse)
        });
        judged.collect()
    }
}

fn logged(one: &Unhealthy, baseline: &str, excuse: Option<Excuse>) -> Option<Excuse> {
    tracing::debug!(object = one.object, baseline, ?excuse, "judged an unhealthy object");
    excuse
}

fn is_lost(lost: &BTreeSet<String>, one: &Unhealthy) -> bool {
    lost.contains(&one.short_name())
        || !one.workloads.is_empty() && one.workloads.keys().all(|name| lost.contains(name))
}

impl Health {
    /// Returns the objects that existed at an earlier time, work worse than they did then, and could recover.
    pub fn broken_since(&self, before: &Self) -> Vec<Unhealthy> {
        let judge = Judge::new(before);
        self.unhealthy.iter().filter(|one| judge.excuse(one).is_none()).cloned().collect()
    }
}

/// Compares objects with one earlier health.
struct Judge<'a> {
    before: &'a Health,
    at: Option<Timestamp>,
    unhealthy: BTreeMap<&'a str, &'a Unhealthy>,
}

impl<'a> Judge<'a> {
    fn new(before: &'a Health) -> Self {
        let unhealthy = before.unhealthy.iter().map(|one| (one.object.as_str(), one)).collect();
        Self { before, at: before.at.parse().ok(), unhealthy }
    }

    fn excuse(&self, now: &Unhealthy) -> Option<Excuse> {
        let Health { lost, census, .. } = self.before;
        if now.has_lost_nodes {
            None
        } else if now.created.zip(self.at).is_some_and(|(created, at)| created > at) {
            Some(Excuse::New)
        } else if now.is_final {
            Some(Excuse::Final)
        } else if is_lost(lost, now) {
            Some(Excuse::Lost)
        } else if census.as_ref().is_some_and(|census| census.explains(now)) {
            Some(Excuse::Intended)
        } else {
            self.was_no_better(now).then_some(Excuse::OldFault)
        }
    }

    fn was_no_better(&self, now: &Unhealthy) -> bool {
        let Health { lost, unstable, census, .. } = self.before;
        if now.is_other_controller {
            let then = census.as_ref().map_or(0, |census| census.stable_pods(&now.object));
            return now.pods.is_some_and(|pods| pods.ready >= then);
        }

        let had_no_basis = !now.workloads.is_empty()
            && now.workloads.iter().all(|(workload, wanted)| {
                lost.contains(workload) || unstable.get(workload) >= Some(wanted)
            });
        let then = self.unhealthy.get(now.object.as_str());
        let Some(pods) = now.pods else { return then.is_some() || had_no_basis };

        let unstable = unstable.get(&now.short_name()).copied().unwrap_or(0);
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
