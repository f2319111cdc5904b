//! The minor versions of an upgrade over several of them, with their times and the stops between them.

use serde::{Deserialize, Serialize};

use super::addons;
use super::drains::steps::{self, Step};
use super::finding::Id;
use super::ignore::Ignore;
use super::input::World;
use crate::kubernetes::Node;
use kup_host::version::Version;

/// The upgrade to one minor version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Leg {
    /// Such as `v1.34.9`, or `1.34` while the patch version is not chosen.
    pub version: String,
    pub drains: bool,
    pub minutes: usize,
    /// The reasons for a stop before it.
    pub stops: Vec<String>,
}

/// Returns the minor versions if there are several. `steps` are the drains for one of them.
pub(super) fn from_world(world: &World, steps: &[Step], ignore: &[Ignore]) -> Vec<Leg> {
    let (Ok(cluster), minors) = (&world.cluster, world.minors()) else { return Vec::new() };
    if minors.clone().count() < 2 || world.plan.step.emulated(world.target).is_some() {
        return Vec::new();
    }

    let path: Vec<_> = minors.clone().map(|minor| Version { major: 1, minor, patch: 0 }).collect();
    let drained = world
        .plan
        .kubelet_steps
        .versions(&path, cluster.nodes.iter().filter_map(Node::kubelet).min());
    // The precheck judges the first version.
    let later = minors.start() + 1..=*minors.end();
    let stops = world.plan.stops.into_iter();
    let stops = stops
        .flat_map(|tolerance| addons::stops(&world.plan.addons, &cluster.pods, &later, tolerance));
    let stops: Vec<_> = stops
        .filter(|stop| {
            !ignore.iter().any(|ignore| ignore.covers(Id::AddonUnsupported, &stop.addon))
        })
        .collect();

    let legs = path.iter().map(|version| {
        let chosen =
            [world.target, world.last()].into_iter().find(|chosen| chosen.minor == version.minor);
        let own = stops.iter().filter(|stop| stop.minor == version.minor);
        let drains = drained.contains(version);
        Leg {
            version: chosen
                .map_or_else(|| format!("1.{}", version.minor), |chosen| format!("v{chosen}")),
            drains,
            minutes: steps::minutes(steps, drains),
            stops: own.map(|stop| format!("{} supports it", stop.addon)).collect(),
        }
    });
    legs.collect()
}

/// Formats the first line of the plan, if it has several minor versions.
pub(super) fn heading(from: &str, legs: &[Leg]) -> Option<String> {
    let minutes: usize = legs.iter().map(|leg| leg.minutes).sum();
    Some(format!(
        "from {from} to {}: {} minor versions, about {minutes} minutes in all",
        legs.last()?.version,
        legs.len()
    ))
}

/// Formats each version and each stop as a sentence.
pub(super) fn lines(legs: &[Leg]) -> Vec<String> {
    let lines = legs.iter().flat_map(|Leg { version, drains, minutes, stops }| {
        let stops = stops
            .iter()
            .map(move |reason| format!("Before {version}: the run stops until {reason}."));
        let work = if *drains {
            "the control plane, and a drain of each node"
        } else {
            "only the control plane"
        };
        stops.chain([format!("To {version}: {work}, about {minutes} minutes.")])
    });
    lines.collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::upgrade::plan::Kubelets;
    use crate::upgrade::precheck::input::Cluster;
    use crate::upgrade::precheck::testing::{node, typed, world};

    fn legs(from: &str, next: &str, last: &str, is_attended: bool, ignore: &[Ignore]) -> Vec<Leg> {
        let mut world = world(next, &["cp1"], &["w1"]);
        let cilium = typed(&json!({"spec": {"containers": [{"image": "cilium/cilium:v1.18.2"}]}}));
        let nodes = vec![node("cp1", from), node("w1", from)];
        world.cluster = Ok(Cluster {
            version: from.to_owned(),
            nodes,
            pods: vec![cilium],
            ..Cluster::default()
        });
        (world.plan.last, world.plan.stops, world.plan.kubelet_steps) =
            (Version::parse(last), Some(addons::Tolerance::new(!is_attended)), Kubelets::Last);
        from_world(&world, &steps::from_world(&world), ignore)
    }

    #[test]
    fn plan_has_each_version_its_stops_and_the_total() {
        let legs = legs("v1.32.3", "1.33.4", "1.35.6", true, &[]);

        assert_eq!(
            heading("v1.32.3", &legs).expect("a line"),
            "from v1.32.3 to v1.35.6: 3 minor versions, about 10 minutes in all"
        );
        assert_eq!(
            lines(&legs),
            [
                "To v1.33.4: only the control plane, about 3 minutes.",
                "Before 1.34: the run stops until Cilium supports it.",
                "To 1.34: only the control plane, about 3 minutes.",
                "To v1.35.6: the control plane, and a drain of each node, about 4 minutes.",
            ]
        );
    }

    #[test]
    fn old_versions_each_have_a_drain() {
        assert!(legs("v1.22.4", "1.23.6", "1.25.3", true, &[]).iter().all(|leg| leg.drains));
        assert_eq!(legs("v1.22.4", "1.23.6", "", true, &[]), []);
    }

    #[test]
    fn stop_comes_a_version_later_if_nobody_is_asked_and_never_if_it_is_ignored() {
        let stops = |is_attended: bool, ignore: &[Ignore]| {
            let legs = legs("v1.32.3", "1.33.4", "1.35.6", is_attended, ignore).into_iter();
            legs.filter(|leg| !leg.stops.is_empty()).map(|leg| leg.version).collect::<Vec<_>>()
        };

        assert_eq!(stops(false, &[]), ["v1.35.6"]);
        assert_eq!(stops(true, &[Id::AddonUnsupported.into()]), [""; 0]);
    }
}
