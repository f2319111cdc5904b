//! Pods that are ready between two crashes. They count as missing until they have stayed up.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::join_all;
use jiff::Timestamp;

use super::{Pods, Survey, Unhealthy, checks};
use crate::objects::workload::Kind;
use crate::pod::Crash;
use crate::{Api, Pod};

/// Number of workloads whose logs are read.
const QUOTED: usize = 3;

/// Returns the crash of a pod, if the change that began at `since` can have caused it. `changed` has the times at which changed
/// nodes were back in service.
pub(super) fn crash_since<'a>(
    pod: &'a Pod,
    since: Timestamp,
    changed: &BTreeMap<String, Timestamp>,
    now: Timestamp,
) -> Option<&'a Crash> {
    let crash = pod.recent_crash(now)?;
    let counts = match changed.get(&pod.spec.node_name) {
        // A new kubelet restarts containers itself.
        Some(back) => crash.finished >= *back,
        // A controller exits once when it loses the API, which ends a run that is older than the change.
        None => crash.started.as_second() >= since.as_second(),
    };
    counts.then_some(crash)
}

fn describe(crash: &Crash) -> String {
    let Crash { container, exit_code, .. } = crash;
    format!(
        "container {container} has crashed with exit code {exit_code}, and has not stayed up since"
    )
}

/// Returns `NAMESPACE/KIND.GROUP/NAME` of a pod's controller. The pod has only the singular of the kind.
fn controller_name(pod: &Pod) -> Option<String> {
    let owner = pod.metadata.controller()?;
    let group = owner.api_version.split_once('/').map(|(group, _)| format!(".{group}"));
    let kind = owner.kind.to_lowercase() + &group.unwrap_or_default();
    Some(pod.workload()?.replacen('/', &format!("/{kind}/"), 1))
}

impl Survey {
    /// Groups the long-lived pods whose controller is not among the workloads, such as an operator's pods, by that controller.
    pub(super) fn of_other_controllers<'a>(
        &self,
        pods: &'a [Pod],
    ) -> BTreeMap<String, Vec<&'a Pod>> {
        let workloads = self.objects.workloads.iter();
        let known: BTreeSet<_> = workloads.map(|workload| workload.metadata.short_name()).collect();
        let is_known = |pod: &Pod| {
            pod.metadata.controller().is_some_and(|owner| owner.api_version == "apps/v1")
                && pod.workload().is_some_and(|workload| known.contains(&workload))
        };

        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for pod in
            pods.iter().filter(|pod| pod.is_long_lived() && !pod.is_finished() && !is_known(pod))
        {
            if let Some(controller) = controller_name(pod) {
                groups.entry(controller).or_default().push(pod);
            }
        }
        groups
    }

    /// Adds the other controllers that have a pod which has crashed since a time.
    pub(super) fn add_crashes_of_others(
        &mut self,
        pods: &[Pod],
        since: Timestamp,
        changed: &BTreeMap<String, Timestamp>,
        now: Timestamp,
    ) {
        for (object, pods) in self.of_other_controllers(pods) {
            let (mut first, mut counts) = (None, Pods { ready: 0, wanted: 0 });
            for pod in &pods {
                let crash = crash_since(pod, since, changed, now);
                first = first.or(crash.map(|crash| (pod, crash)));
                counts.ready += i64::from(crash.is_none() && pod.is_available());
                counts.wanted += 1;
            }

            let Some((pod, crash)) = first else { continue };
            self.health.unhealthy.push(Unhealthy {
                pods: Some(counts),
                is_other_controller: true,
                is_on_probation: pods.iter().all(|pod| pod.is_available()),
                ..Unhealthy::new(object, format!("in pod {}, {}", pod.name(), describe(crash)))
            });
        }
    }

    /// Quotes the last line of a crashed pod for the first few of these workloads.
    pub(super) async fn add_last_lines(
        &mut self,
        api: &Api,
        workloads: &[String],
        crashed: impl Iterator<Item = &Pod>,
    ) {
        let mut pods: BTreeMap<_, _> =
            crashed.filter_map(|pod| Some((pod.workload()?, pod))).collect();
        pods.retain(|workload, _| workloads.contains(workload));
        let lines = join_all(pods.values().take(QUOTED).map(|pod| pod.last_line(api))).await;

        for (workload, line) in pods.keys().zip(lines) {
            let mut unhealthy = self.health.unhealthy.iter_mut();
            if let Some(one) =
                unhealthy.find(|one| one.pods.is_some() && one.short_name() == *workload)
            {
                one.causes.extend(line.map(|line| format!("its last line was: {line}")));
            }
        }
    }

    /// Counts the pods that have crashed since a time as not ready, and names the crash as the reason.
    pub(super) fn add_crashes(
        &mut self,
        pods: &[Pod],
        since: Timestamp,
        changed: &BTreeMap<String, Timestamp>,
        now: Timestamp,
    ) {
        // For each workload, one crash and the number of pods that are ready in spite of theirs.
        let mut crashes = BTreeMap::new();
        for pod in pods {
            if let Some((workload, crash)) =
                pod.workload().zip(crash_since(pod, since, changed, now))
            {
                crashes.entry(workload).or_insert((crash, 0)).1 += i64::from(pod.is_available());
            }
        }

        for workload in self.objects.workloads.iter().filter(|workload| workload.kind != Kind::Job)
        {
            let Some(&(crash, seem_ready)) = crashes.get(&workload.metadata.short_name()) else {
                continue;
            };

            let object = checks::object_name(&workload.kind.resource(), &workload.metadata);
            let unhealthy = &mut self.health.unhealthy;

            let cause = describe(crash);
            let ready = (workload.ready_pods() - seem_ready).max(0);
            let pods = (seem_ready > 0).then(|| Pods { ready, wanted: workload.wanted_pods() });
            match unhealthy.iter_mut().find(|one| one.object == object) {
                Some(one) => {
                    one.reason = format!("{}, and {cause}", one.reason);
                    one.pods = pods.or(one.pods);
                }
                None if seem_ready == 0 => {}
                None => unhealthy.push(Unhealthy {
                    pods,
                    created: workload.metadata.creation_timestamp,
                    revisions: checks::revisions([workload]),
                    is_on_probation: true,
                    ..Unhealthy::new(object, cause)
                }),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns whether a pod counts as crashing at second 1000 of a run that began at 500. Its container ran for a span, and has run since.
    fn counts(run: std::ops::Range<i64>, node_back: Option<i64>) -> bool {
        let time = |second| Timestamp::from_second(second).expect("a time");
        let container = json!({"state": {"running": {"startedAt": time(run.end)}},
            "lastState": {"terminated": {"startedAt": time(run.start), "finishedAt": time(run.end)}}});
        let status = json!({"conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [container]});
        let pod = Pod::read(&json!({"spec": {"nodeName": "w1"}, "status": status})).expect("a pod");

        let changed = node_back.map(|second| ("w1".to_owned(), time(second))).into_iter().collect();
        crash_since(&pod, time(500), &changed, time(1000)).is_some()
    }

    #[test]
    fn container_has_to_stay_up_twice_as_long_as_it_lasted() {
        assert!(counts(941..961, None) && !counts(940..960, None));
        assert!(counts(600..881, None) && !counts(600..880, None), "two minutes at most");
    }

    #[test]
    fn only_crashes_that_follow_a_change_count() {
        assert!(!counts(0..990, None), "a controller has lost the API once");
        assert!(!counts(900..990, Some(995)), "the new kubelet has restarted it");
        assert!(counts(0..990, Some(980)), "it has crashed on a changed node");
    }
}
