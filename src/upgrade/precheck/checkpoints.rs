//! State files that would keep a kubelet from starting with the configuration that it gets.

use super::finding::{Finding, Id};
use super::input::World;
use crate::terminal::AS_ROOT;
use kup_host::version::Version;
use kup_node::layout::KUBELET_CONFIGURATION;
use kup_node::precheck_host::Checkpoint;

pub(super) fn check(world: &World) -> Vec<Finding> {
    let findings = world.facts().flat_map(|(node, facts)| {
        facts.checkpoints.iter().filter_map(move |checkpoint| finding(world, node, checkpoint))
    });
    findings.collect()
}

fn finding(world: &World, node: &str, checkpoint: &Checkpoint) -> Option<Finding> {
    let field = checkpoint.manager.field();
    let edits = world.edits.as_ref().and_then(|plan| plan.as_ref().ok());
    let change = edits.and_then(|plan| plan.kubelet_change(world.plan.names.host(node), field));
    let change = change.filter(|_| checkpoint.overriding.is_none() && checkpoint.policy.is_some());
    let configured = match change {
        Some(change) => change.written.as_ref().and_then(|value| value.as_str()),
        None => checkpoint.configured.as_deref(),
    };
    let mut evidence = checkpoint.conflict(configured)?;

    // A kubelet that starts with its present configuration would write the same file again.
    let mut steps = "drain the node".to_owned();
    if change.is_some() {
        evidence += "; the upgrade writes that setting, because of the ConfigMap kubelet-config, a patch or a discarded edit";
        steps += &format!(", put the new settings into {KUBELET_CONFIGURATION}");
    }
    let keep = checkpoint.policy.as_ref().map(|policy| format!("keep {field}: {policy}; or "));
    let fix =
        format!("{}{steps}, and {AS_ROOT}\n{}", keep.unwrap_or_default(), checkpoint.removal());
    Some(
        Finding::error(Id::KubeletCheckpoint, node, evidence)
            .error_if(is_restarted(world, node))
            .fix(fix),
    )
}

/// Returns whether the run may restart the kubelet of a node.
pub(super) fn is_restarted(world: &World, name: &str) -> bool {
    let mut nodes = world.cluster.iter().flat_map(|cluster| &cluster.nodes);
    let version = nodes
        .find(|node| node.name() == name)
        .and_then(|node| Version::parse(node.kubelet_version()));
    let is_drained = world.plan.drained.as_ref().is_some_and(|drained| drained.contains(name));
    let is_due = version != Some(world.last()) || is_drained;
    is_due && !world.plan.unselected.contains(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::edits::{Maps, Plan, Settings};
    use crate::upgrade::precheck::testing::{node, world_with};
    use kup_node::edits::survey::{Difference, Origin, Survey};
    use kup_node::edits::{Edit, KUBELET};
    use kup_node::precheck_host::{Facts, Manager};

    /// Returns a node with the policy `stored` in its state, `live` in its configuration, and `written` in the cluster's.
    fn world(stored: &str, live: &str, written: &str, origin: Origin, drop: &str) -> World {
        let checkpoint = Checkpoint {
            manager: Manager::Cpu,
            path: "/var/lib/kubelet/cpu_manager_state".into(),
            policy: Some(stored.to_owned()),
            configured: Some(live.to_owned()),
            overriding: None,
        };
        let facts = Facts { checkpoints: vec![checkpoint], ..Facts::default() };
        let mut world = world_with("1.33.4", vec![("w1", facts)]);

        let path = vec![Manager::Cpu.field().to_owned()];
        let edit = Edit { component: KUBELET.to_owned(), path, value: Some(live.into()) };
        let differences = vec![Difference { edit, written: Some(written.into()), origin }];
        let surveys = [("w1".to_owned(), Survey { differences, ..Survey::default() })].into();
        let settings = Settings { keep: true, drop: vec![drop.to_owned()], ..Settings::default() };
        let mut plan = Plan::new(world.target, settings, Maps::default(), Vec::new());
        plan.add_surveys(&surveys, &[("w1".to_owned(), false)].into());
        world.edits = Some(Ok(plan));
        world
    }

    #[test]
    fn state_is_compared_with_the_configuration_after_the_upgrade() {
        for (stored, live, written, origin, drop, stops) in [
            ("none", "static", "none", Origin::Edit, "", true),
            ("static", "static", "none", Origin::Edit, "", false),
            ("static", "static", "none", Origin::Edit, "kubelet:*", true),
            ("none", "static", "none", Origin::Edit, "kubelet:*", false),
            ("none", "none", "static", Origin::Pending, "", true),
        ] {
            let found = check(&world(stored, live, written, origin, drop));

            let found: Vec<_> = found.iter().map(Finding::stops).collect();
            assert_eq!(
                found,
                Vec::from_iter(stops.then_some(true)),
                "{stored} {live} {written} {drop}"
            );
        }
    }

    #[test]
    fn node_that_is_upgraded_already_gets_a_warning() {
        let mut world = world("none", "static", "none", Origin::Edit, "");
        world.cluster.as_mut().expect("a cluster").nodes = vec![node("w1", "v1.33.4")];

        assert!(!check(&world)[0].stops());
    }
}
