//! The upgrade of a fleet that is not complete. Until it is, `--to minor` means its versions.

use std::collections::BTreeMap;

use super::Request;
use crate::kubernetes::health::{FleetPlan, Upgrade};
use crate::upgrade::waves::position::State;
use kup_host::version::Version;

/// Returns the versions of the last upgrade, by cluster, if a cluster has not completed it. A cluster without a state has not answered.
pub(super) fn versions(
    clusters: &[(&str, Option<&State>)],
    request: &Request,
) -> BTreeMap<String, Version> {
    let plans = clusters.iter().filter_map(|(_, state)| upgrade(*state)?.fleet.as_ref());
    let Some(last) = plans.max_by_key(|plan| plan.began) else { return BTreeMap::new() };

    let members = || clusters.iter().filter(|(name, _)| last.versions.contains_key(*name));
    let is_complete = |(name, state): &(&str, Option<&State>)| {
        let Some((state, version)) = state.zip(version(last, name, *state)) else { return false };
        let is_open =
            state.upgrade.as_ref().is_some_and(|own| own.closed.is_none() && own.to == version);
        request.reached(state.versions) >= version && (request.is_soak || !is_open)
    };
    if members().all(is_complete) {
        return BTreeMap::new();
    }
    members()
        .filter_map(|(name, state)| Some(((*name).to_owned(), version(last, name, *state)?)))
        .collect()
}

fn upgrade(state: Option<&State>) -> Option<&Upgrade> {
    state?.upgrade.as_ref()
}

/// Returns the version of a cluster in a plan, or the one that it has chosen itself in the same run.
fn version(plan: &FleetPlan, name: &str, state: Option<&State>) -> Option<Version> {
    let own = upgrade(state).filter(|own| own.fleet.as_ref() == Some(plan));
    plan.versions.get(name).copied().flatten().or(own.map(|own| own.to))
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;
    use crate::upgrade::waves::Versions;

    fn minor(minor: u32) -> Version {
        Version { major: 1, minor, patch: 4 }
    }

    /// Returns a cluster that runs a minor version. With a plan, it has got that version in the plan's run.
    fn state(runs: u32, plan: Option<&FleetPlan>, is_verified: bool) -> State {
        let (version, now) = (minor(runs), Timestamp::UNIX_EPOCH);
        let upgrade = plan.map(|plan| Upgrade {
            from: minor(runs - 1),
            to: version,
            opened: now,
            followed: BTreeMap::new(),
            closed: is_verified.then_some(now),
            fleet: Some(plan.clone()),
        });
        let versions = Versions { oldest: version, control_plane: version, newest: version };
        State { versions, since: None, upgrade, problems: Vec::new(), holder: None }
    }

    #[test]
    fn versions_stay_until_each_cluster_is_upgraded_and_verified() {
        // The test cluster is always one version ahead.
        let planned = [("test".to_owned(), minor(34)), ("prod".to_owned(), minor(33))];
        let plan = FleetPlan {
            began: Timestamp::UNIX_EPOCH,
            versions: planned.clone().map(|(name, version)| (name, Some(version))).into(),
        };
        let of = |test: State, prod: Option<State>| {
            versions(&[("test", Some(&test)), ("prod", prod.as_ref())], &Request::default())
        };
        let (done, unfinished) = (|runs| state(runs, Some(&plan), true), BTreeMap::from(planned));

        assert_eq!(of(done(34), Some(state(32, None, false))), unfinished);
        assert_eq!(of(done(34), Some(state(33, Some(&plan), false))), unfinished);
        assert_eq!(of(done(34), None), unfinished);
        assert!(of(done(34), Some(done(33))).is_empty());
        assert!(of(done(34), Some(state(33, None, false))).is_empty(), "finished by hand");
        assert!(
            of(state(33, None, false), Some(state(32, None, false))).is_empty(),
            "none has begun"
        );
    }
}
