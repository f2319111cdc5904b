//! The plan of an upgrade as a table.

use kup_host::module_utils::Plan;

use super::layout::{few, wrap};

/// Number of nodes in the table.
const SHOWN: usize = 15;

/// Formats the plan: a line with versions and time, then the nodes in their order and the pods that move.
pub(super) fn table(plan: &Plan, columns: usize) -> String {
    let mut text = plan.lines.first().map(|line| capitalized(line)).unwrap_or_default();
    text.push('\n');
    text.extend(plan.first.iter().map(|step| format!("{step}\n")));
    let nodes = || {
        let steps = plan.steps.iter().chain(&plan.later).enumerate();
        steps.flat_map(|(index, step)| step.nodes.iter().map(move |node| (index + 1, step, node)))
    };
    if nodes().next().is_none() {
        return text;
    }
    let names = nodes().map(|(_, _, node)| node.chars().count());
    let width = names.max().unwrap_or(0).max("Node".len());
    text += &format!("\n  Step  {:width$}  Role           Pods that move\n", "Node");
    for (step, planned, node) in nodes().take(SHOWN) {
        let role = if planned.is_control_plane { "control plane" } else { "worker" };
        let pods = match planned.pods.get(node).map_or(&[][..], Vec::as_slice) {
            [] => "none".to_owned(),
            [pod] => pod.clone(),
            pods => format!("{}: {}", pods.len(), few(pods)),
        };
        text += &wrap(&pods, &format!("  {step:<4}  {node:width$}  {role:13}  "), columns);
        text.push('\n');
    }
    let more = nodes().count().saturating_sub(SHOWN);
    if more > 0 {
        text += &format!("  and {more} more nodes; 'kup-play plan' lists all\n");
    }
    for (index, note) in plan.notes.iter().enumerate() {
        text += &format!("{}{}\n", if index == 0 { "\n" } else { "" }, wrap(note, "  ", columns));
    }
    text
}

fn capitalized(text: &str) -> String {
    let mut characters = text.chars();
    characters
        .next()
        .map_or_else(String::new, |first| first.to_uppercase().chain(characters).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use kup_host::module_utils::PlannedStep;

    #[test]
    fn table_has_a_row_for_each_node_and_fits() {
        let step = |name: &str, pods: usize| PlannedStep {
            nodes: vec![name.to_owned()],
            is_control_plane: name.starts_with("cp"),
            pods: BTreeMap::from([(
                name.to_owned(),
                (0..pods).map(|pod| format!("kube-system/coredns-7d764666f9-{pod:05}")).collect(),
            )]),
            ..PlannedStep::default()
        };
        let plan = Plan {
            steps: vec![step("cp1", 5), step("worker-1", 0)],
            lines: vec!["from v1.35.6 to v1.36.3: 2 nodes, about 4 minutes".to_owned()],
            ..Plan::default()
        };
        let space = " ".repeat(35);
        assert_eq!(
            table(&plan, 79),
            format!(
                "From v1.35.6 to v1.36.3: 2 nodes, about 4 minutes\n\n  \
                 Step  Node      Role           Pods that move\n  \
                 1     cp1       control plane  5: kube-system/coredns-7d764666f9-00000,\n\
                 {space}kube-system/coredns-7d764666f9-00001,\n\
                 {space}kube-system/coredns-7d764666f9-00002 and 2\n\
                 {space}more\n  \
                 2     worker-1  worker         none\n"
            )
        );
    }
}
