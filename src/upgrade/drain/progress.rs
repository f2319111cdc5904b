//! The messages of a drain about the pods that remain.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::actions::Context;
use crate::kubernetes::drain::PodStatus;
use kup_host::lists::first_clauses;

/// Number of pods that a message names.
const NAMED: usize = 3;
/// Time between two messages about many pods, unless one has a new reason.
const INTERVAL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Reporter(Mutex<Last>);

/// The last message.
#[derive(Default)]
struct Last {
    text: String,
    time: Option<Instant>,
    /// Reasons that a message has had.
    reasons: BTreeSet<String>,
}

impl Reporter {
    pub(super) fn report(&self, context: &Context, node: &str, left: &BTreeMap<String, PodStatus>) {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Some(text) = last.next(node, left, Instant::now()) else { return };

        // The reason for a blocked drain must be visible without -v.
        match left.values().any(is_held) {
            true => context.urgent(text),
            false => context.progress(text),
        }
    }
}

/// Returns whether a pod waits for more than its turn or its own end.
fn is_held(status: &PodStatus) -> bool {
    !matches!(
        status,
        PodStatus::Due | PodStatus::Terminating | PodStatus::Queued | PodStatus::Deferred
    )
}

impl Last {
    /// Returns the next message, if one is due.
    fn next(
        &mut self,
        node: &str,
        left: &BTreeMap<String, PodStatus>,
        now: Instant,
    ) -> Option<String> {
        let is_new = |status: &PodStatus| !self.reasons.contains(&status.to_string());
        let has_news = left.values().any(is_new)
            || left.len() <= NAMED
            || self.time.is_none_or(|time| now.duration_since(time) >= INTERVAL);
        if !has_news {
            return None;
        }

        let mut pods: Vec<_> = left.iter().collect();
        // Among few pods, the order stays, so that an unchanged state is the same message.
        pods.sort_by_key(|(_, status)| (left.len() > NAMED && !is_new(status), !is_held(status)));
        let named = pods.iter().map(|(pod, status)| format!("{pod} {status}"));
        let named = first_clauses(named, NAMED);
        let text = match left.len() {
            0 => format!("drained node {node}"),
            1 => format!("1 pod remaining on node {node}: {named}"),
            count => format!("{count} pods remaining on node {node}: {named}"),
        };

        self.reasons.extend(pods.iter().take(NAMED).map(|(_, status)| status.to_string()));
        self.time = Some(now);
        (std::mem::replace(&mut self.text, text.clone()) != text).then_some(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_pods_are_reported_for_a_new_reason_or_after_a_time() {
        let (mut last, start) = (Last::default(), Instant::now());
        let mut left: BTreeMap<_, _> =
            (10..60).map(|number| (format!("p{number}"), PodStatus::Terminating)).collect();
        assert!(last.next("w1", &left, start).is_some_and(|text| text.ends_with("; and 47 more")));

        left.pop_first();
        assert_eq!(last.next("w1", &left, start), None);
        assert!(
            last.next("w1", &left, start + INTERVAL)
                .is_some_and(|text| text.starts_with("49 pods"))
        );

        left.insert("p59".to_owned(), PodStatus::Blocked("is blocked".to_owned()));
        let text = last.next("w1", &left, start + INTERVAL).expect("a message");
        assert!(text.starts_with("49 pods remaining on node w1: p59 is blocked; p11 is"), "{text}");
    }
}
