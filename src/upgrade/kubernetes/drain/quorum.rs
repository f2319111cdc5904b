//! Keeps a majority of a StatefulSet ready. Its members may vote, as those of etcd or ZooKeeper do, and no object says so. A
//! PodDisruptionBudget states what they need, so this applies only to pods without one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::allowance::Allowance;
use super::peers::{self, Peers, Wait};
use super::stateful_set::StatefulSet;
use super::successor::{self, Failure};
use crate::service::{Service, Services};
use crate::{Api, ApiError, Pod};

/// Labels by which a Service selects a member for its name, and not for its role.
const IDENTITIES: [&str; 2] =
    ["statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index"];

/// Returns the number of members that have to stay ready; None if a set of this size cannot spare one.
pub fn majority(replicas: usize) -> Option<usize> {
    (replicas >= 3).then_some(replicas / 2 + 1)
}

/// Returns the only member that a Service leads to for its role.
pub fn primary<'a>(services: &Services, members: &[&'a Pod]) -> Option<&'a Pod> {
    let of_role = |service: &&Service| !IDENTITIES.iter().any(|label| service.selects_by(label));
    let leading = |member: &Pod| -> BTreeSet<_> {
        services.leading_to(member).into_iter().filter(of_role).map(Service::name).collect()
    };
    let all: Vec<_> = members.iter().map(|member| leading(member)).collect();

    let is_exclusive =
        |service: &String| all.iter().filter(|own| own.contains(service)).count() == 1;
    let mut found = members.iter().zip(&all).filter(|(_, own)| own.iter().any(is_exclusive));
    found.next().filter(|_| found.next().is_none()).map(|(member, _)| *member)
}

/// The other members, as far as they matter to the eviction of one.
#[derive(Debug, Default, PartialEq)]
struct Others {
    /// Names of the members that are ready, and of those among them that have been for `minReadySeconds`.
    ready: BTreeSet<String>,
    settled: usize,
    /// Awaited members that are on their way.
    coming: Vec<String>,
    /// Awaited members that are missing or fail, which can pass, each with the time to give it and the reason.
    doubtful: Vec<(Duration, String)>,
}

impl Others {
    /// Sorts the states of the pods that exist. Only the `awaited` members can count as coming.
    fn new(states: &[(String, Peers)], awaited: &BTreeSet<String>, min_ready: u64) -> Self {
        let mut others = Self::default();
        for (name, state) in states {
            if let Peers::Ready(seconds) = state {
                others.ready.insert(name.clone());
                others.settled += usize::from(*seconds >= min_ready);
            }
        }

        for name in awaited {
            let state = states.iter().find(|(own, _)| own == name).map(|(_, state)| state);
            match state.map(|state| (state, Failure::from_peers(state))) {
                Some((Peers::Ready(seconds), _)) if *seconds >= min_ready => {}
                Some((_, Some(failure))) => {
                    let reason = format!("{name} {}", failure.reason);
                    others.doubtful.push((successor::doubt(failure.is_lasting()), reason));
                }
                // Its controller can be waiting for a member that is down.
                None | Some((Peers::None, _)) => {
                    others
                        .doubtful
                        .push((successor::doubt(true), format!("{name} does not return")));
                }
                Some(_) => others.coming.push(name.clone()),
            }
        }
        others
    }
}

/// The decision about the eviction of a member.
pub(super) enum Verdict {
    /// The majority does not depend on it.
    Evict,
    /// It waits for a peer, as this status says.
    Wait(String),
    /// Its eviction ends the majority, as this sentence says, and waiting does not help.
    Minority(String),
}

/// The time of a drain.
pub(super) struct Time {
    /// Time for a wait that begins now.
    pub allowance: Allowance,
    pub elapsed: Duration,
    /// Whether a hard time limit leaves no time for waits that the drain can do without.
    pub is_up: bool,
}

/// The wait of a member until a majority is ready without it.
pub(super) struct Majority<'a> {
    set: &'a StatefulSet,
    pod: &'a Pod,
    needed: usize,
    /// Its time for the next peer.
    allowance: Option<Allowance>,
    /// Peers that were ready at the last look.
    ready: BTreeSet<String>,
    /// Last time at which a peer was coming, or else the time of the first look.
    coming: Option<Instant>,
}

impl<'a> Majority<'a> {
    pub(super) fn new(set: &'a StatefulSet, pod: &'a Pod) -> Option<Self> {
        let needed = majority(set.replicas)?;
        Some(Self { set, pod, needed, allowance: None, ready: BTreeSet::new(), coming: None })
    }

    /// Looks at the other members, of which the `awaited` ones can return.
    pub(super) async fn judge(
        &mut self,
        api: &Api,
        mut awaited: BTreeSet<String>,
        Time { allowance, elapsed, is_up }: Time,
    ) -> Result<Verdict, ApiError> {
        let StatefulSet { name, query, replicas, min_ready, .. } = self.set;
        let limit = self.allowance.as_ref().unwrap_or(&allowance).limit();
        let (is_ready, states) =
            peers::members(api, self.pod, query, Wait { limit, elapsed }).await?;
        awaited.remove(&self.pod.metadata.name);
        let others = Others::new(&states, &awaited, *min_ready);
        if !is_ready || others.settled >= self.needed {
            (self.allowance, self.coming) = (None, None);
            return Ok(Verdict::Evict);
        }

        // Several members can move before this one, and each has the whole time.
        if !others.ready.is_subset(&self.ready) {
            self.allowance = None;
        }
        self.ready = others.ready.clone();
        let allowance = self.allowance.get_or_insert(allowance);
        allowance.update(api, query).await?;

        if !others.coming.is_empty() {
            self.coming = Some(Instant::now());
        }
        let since_coming = self.coming.get_or_insert_with(Instant::now).elapsed();
        let doubtful = others.doubtful.iter().filter(|(doubt, _)| since_coming < *doubt).count();
        if others.coming.len() + doubtful > 0 && !allowance.has_expired() && !is_up {
            let status =
                format!("is needed for a majority of StatefulSet {name}, and waits for a peer");
            return Ok(Verdict::Wait(allowance.explain(&status)));
        }

        let ready = others.ready.len();
        if ready + 1 != self.needed {
            return Ok(Verdict::Evict);
        }
        let reason = match (others.coming.first(), others.doubtful.first()) {
            (Some(peer), _) => format!("{peer} was not ready in time (drain_replacement_timeout)"),
            (None, Some((_, reason))) => reason.clone(),
            (None, None) => "the others were down before, or cannot move".to_owned(),
        };
        Ok(Verdict::Minority(format!(
            "StatefulSet {name} fell to {ready} of {replicas} ready pods: {reason}"
        )))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;

    #[test]
    fn only_awaited_members_count_as_coming() {
        let states = [
            ("ready", Peers::Ready(60)),
            ("fresh", Peers::Ready(1)),
            ("moving", Peers::Starting),
            ("down", Peers::Coming),
            ("homeless", Peers::Unschedulable("finds no node".to_owned())),
        ];
        let states = states.map(|(name, state)| (name.to_owned(), state));
        let awaited = ["ready", "fresh", "moving", "homeless", "missing"].map(str::to_owned).into();

        let others = Others::new(&states, &awaited, 10);

        assert_eq!((others.ready.len(), others.settled), (2, 1));
        assert_eq!(others.coming, ["fresh", "moving"]);
        let reasons: Vec<_> = others.doubtful.iter().map(|(_, reason)| reason.as_str()).collect();
        assert_eq!(reasons, ["homeless finds no node", "missing does not return"]);
    }

    #[test]
    fn primary_is_the_only_member_with_a_service_for_its_role() {
        let member = |(ordinal, role): (usize, &str)| {
            let name = format!("db-{ordinal}");
            let labels = json!({"app": "db", "role": role, "id": name, IDENTITIES[0]: name});
            Pod::read(&json!({"metadata": {"name": name, "labels": labels}})).expect("a pod")
        };
        let members: Vec<_> =
            ["replica", "master", "replica"].into_iter().enumerate().map(member).collect();
        let found = |selectors: &[Json]| {
            let service = |selector: &Json| json!({"metadata": {"name": selector.to_string()}, "spec": {"selector": selector}});
            let services = serde_json::from_value(selectors.iter().map(service).collect());
            let services = Services::new(services.expect("Services"));
            primary(&services, &members.iter().collect::<Vec<_>>())
                .map(|pod| pod.metadata.name.as_str())
        };

        let by_name = json!({IDENTITIES[0]: "db-0"});
        let of_all = [json!({"app": "db"}), json!({"role": "replica"}), by_name];
        assert_eq!(found(&of_all), None);
        assert_eq!(found(&[&of_all[..], &[json!({"role": "master"})]].concat()), Some("db-1"));
        assert_eq!(found(&[json!({"id": "db-0"}), json!({"id": "db-1"})]), None);
    }
}
