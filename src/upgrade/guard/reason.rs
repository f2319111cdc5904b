//! Reasons why a node cannot be taken down yet, and how long they are waited for.

use std::time::{Duration, Instant};

use crate::kubernetes::health::recovery::PROBATION;
use crate::kubernetes::patience::Patience;

/// Time without progress for which an add-on is waited for that did not work before the run either.
const OLD_FAULT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// The control plane, the number of nodes, or an alert.
    Safety,
    /// An object that was healthy.
    Health,
    /// One whose pods are ready, and have to stay up after a crash.
    Probation,
    /// The pull or the startup probe of one of its pods.
    Startup,
    /// An add-on that was not, and may never be.
    OldFault,
    /// A database, storage, or a condition of the user.
    Data,
}

/// A reason for waiting.
#[derive(Clone, Debug)]
pub(super) struct Reason {
    pub kind: Kind,
    pub text: String,
    /// String that changes with progress. Messages of errors have none, because they can differ each time.
    pub state: Option<String>,
}

impl Reason {
    pub(super) fn safety(text: String) -> Self {
        Self { kind: Kind::Safety, text, state: None }
    }

    /// Creates a reason whose text shows its progress.
    pub(super) fn new(kind: Kind, text: String) -> Self {
        Self { kind, state: Some(text.clone()), text }
    }
}

/// The time limits of a gate.
pub(super) struct Limits {
    all: Patience,
    /// Whether `all` is a limit of the user, which ends every wait.
    is_hard: bool,
    /// Limit of the user for objects that were healthy.
    health: Option<Patience>,
    old_faults: Patience,
    probation: Patience,
}

impl Limits {
    pub(super) fn new(limit: Duration, extends: bool, health: Option<Duration>) -> Self {
        Self {
            all: Patience::new(limit, extends),
            is_hard: !extends,
            health: health.map(|limit| Patience::new(limit, false)),
            old_faults: Patience::new(OLD_FAULT, true),
            probation: Patience::new(PROBATION, false),
        }
    }

    /// Returns the time after which no reason is waited for.
    pub(super) fn deadline(&self) -> Instant {
        let own = self.health.as_ref().filter(|_| !self.is_hard).map(Patience::deadline);
        self.all.deadline().max(own.unwrap_or_else(Instant::now))
    }

    /// Records progress, and turns old faults that make none into warnings.
    pub(super) fn record(&mut self, reasons: &mut Vec<Reason>, warnings: &mut Vec<String>) {
        let is_old = |reason: &Reason| reason.kind == Kind::OldFault;
        let count = |kind: Kind| reasons.iter().filter(|reason| reason.kind == kind).count();
        let counts = format!("{:?}", [Kind::Safety, Kind::Health, Kind::Data].map(count));
        if count(Kind::Startup) > 0 {
            self.all.prolong();
        }
        self.all.set_slow(count(Kind::Data) > 0);
        self.all.observe(reasons.iter().filter_map(|reason| reason.state.clone()).chain([counts]));
        self.old_faults.observe(reasons.iter().filter(|it| is_old(it)).map(|it| it.text.clone()));
        if self.old_faults.has_expired() || self.all.has_expired() {
            warnings.extend(reasons.extract_if(.., |it| is_old(it)).map(|reason| reason.text));
        }
    }

    /// Describes the limit that has expired for one of these reasons.
    pub(super) fn expired(&self, reasons: &[Reason]) -> Option<String> {
        let limit = |reason: &Reason| match &self.health {
            Some(own)
                if matches!(reason.kind, Kind::Health | Kind::Probation | Kind::Startup)
                    && !(self.is_hard && self.all.has_expired()) =>
            {
                own
            }
            _ => &self.all,
        };
        // A healthy container needs its whole probation, unless the user has limited the gate itself.
        let counts = |reason: &&Reason| {
            reason.kind != Kind::Probation || self.is_hard || self.probation.has_expired()
        };
        reasons
            .iter()
            .filter(counts)
            .map(limit)
            .find(|limit| limit.has_expired())
            .map(Patience::describe)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expired(limits: &mut Limits, kind: Kind) -> (Option<String>, usize) {
        let (mut reasons, mut warnings) = (vec![Reason::new(kind, "a".to_owned())], Vec::new());
        limits.record(&mut reasons, &mut warnings);
        (limits.expired(&reasons), warnings.len())
    }

    #[test]
    fn limit_of_the_user_is_hard_also_for_data() {
        let limit = Some("0 seconds".to_owned());
        assert_eq!(expired(&mut Limits::new(Duration::ZERO, false, None), Kind::Data), (limit, 0));
        assert_eq!(expired(&mut Limits::new(Duration::ZERO, true, None), Kind::Data), (None, 0));
    }

    #[test]
    fn limit_for_health_applies_only_to_health() {
        let mut limits = Limits::new(Duration::MAX, true, Some(Duration::ZERO));
        assert_eq!(expired(&mut limits, Kind::Safety).0, None);
        assert!(expired(&mut limits, Kind::Health).0.is_some());
    }

    #[test]
    fn limit_of_the_user_also_ends_the_wait_for_health() {
        let mut limits = Limits::new(Duration::ZERO, false, Some(Duration::from_secs(300)));
        assert_eq!(expired(&mut limits, Kind::Health).0.as_deref(), Some("0 seconds"));
    }

    #[test]
    fn old_fault_ends_as_a_warning() {
        assert_eq!(
            expired(&mut Limits::new(Duration::ZERO, false, None), Kind::OldFault),
            (None, 1)
        );
    }
}
