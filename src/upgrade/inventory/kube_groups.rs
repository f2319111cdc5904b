//! The variable `kube_groups`: the groups with the nodes of the cluster, if they have other names than in the
//! playbooks.

use super::{CONTROL_PLANES, WORKERS};
use crate::inventory::Inventory;
use crate::source::{Error, Node, suggest};
use crate::template::{Layer, Variable};

const NAME: &str = "kube_groups";
/// Keys of the variable, and the groups of the playbooks that they stand for.
const KEYS: [(&str, &str); 2] = [("control_plane", CONTROL_PLANES), ("workers", WORKERS)];

/// Adds the hosts of the groups in `kube_groups` to those that the playbooks use. The variable applies to the
/// whole inventory, so that only extra variables and those of the group `all` count.
pub(super) fn add(inventory: &mut Inventory, extra: &Layer) -> Result<(), Error> {
    // A host without a name has only the variables of `all`.
    let all = inventory.layers("");
    let layers = std::iter::once(extra).chain(all.iter().rev().map(|(_, layer)| &**layer));
    let Some(Variable::Source(map)) = layers.into_iter().find_map(|layer| layer.get(NAME)) else {
        return Ok(());
    };
    let example = "write it as {control_plane: masters, workers: workers}";
    let Some(entries) = map.as_map() else {
        let text = format!("'{NAME}' must be a mapping, not {}", map.kind());
        return Err(map.span.error(text).with_help(example));
    };
    for (key, value) in entries {
        let name = key.as_str().unwrap_or_default();
        let Some((_, group)) = KEYS.into_iter().find(|(known, _)| *known == name) else {
            let error = key.span.error(format!("'{NAME}' has no key '{name}'"));
            return Err(error.with_help(match suggest(name, KEYS.map(|(known, _)| known)) {
                Some(nearest) => format!("did you mean '{nearest}'?"),
                None => example.to_owned(),
            }));
        };
        add_group(inventory, group, value)?;
    }
    Ok(())
}

/// Adds the hosts of the groups that `names` lists to one of the playbooks' groups.
fn add_group(inventory: &mut Inventory, group: &str, names: &Node) -> Result<(), Error> {
    let mut hosts = Vec::new();
    for node in names.as_seq().unwrap_or(std::slice::from_ref(names)) {
        let Some(name) = node.as_str() else {
            let text = format!("'{NAME}' must name groups, not {}", node.kind());
            return Err(node.span.error(text));
        };
        if !inventory.contains_group(name) {
            let error = node.span.error(format!("the inventory has no group '{name}'"));
            let known = inventory.declared_groups();
            let known = known.filter(|name| !matches!(*name, "all" | "ungrouped"));
            return Err(error.with_help(match suggest(name, known.clone()) {
                Some(nearest) => format!("did you mean '{nearest}'?"),
                None => format!("it has {}", known.collect::<Vec<_>>().join(", ")),
            }));
        }
        hosts.extend(inventory.group_hosts(name));
    }
    if let Some(host) = inventory.group_hosts(group).iter().find(|host| !hosts.contains(host)) {
        let text = format!("the group {group} already exists, with the host {host}");
        let help = format!("remove the group or its entry in '{NAME}'");
        return Err(names.span.error(text).with_help(help));
    }
    for host in &hosts {
        inventory.declare_host(host, group, None);
    }
    inventory.complete(&[group.to_owned()], &hosts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::Reading;
    use crate::settings::Config;

    const HOSTS: &str = "masters: {hosts: {a: }}\nworkers: {hosts: {b: }}\ngpu: {hosts: {c: }}\n";

    fn load(text: &str) -> Result<Inventory, Error> {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("hosts.yml");
        std::fs::write(&path, format!("{HOSTS}{text}\n")).expect("written");
        let mut reading = Reading::from_config(&Config::default()).expect("the options");
        reading.cluster_source = Some(&super::super::Nodes);
        reading.has_settings = true;
        let loaded = Inventory::load(&[path.display().to_string()], &reading);
        loaded.map(|(inventory, _)| inventory)
    }

    #[test]
    fn hosts_of_other_groups_are_those_of_the_playbooks() {
        let map = "{control_plane: masters, workers: [workers, gpu]}";
        let inventory = load(&format!("all: {{vars: {{kube_groups: {map}}}}}")).expect("valid");
        assert_eq!(inventory.group_hosts(CONTROL_PLANES), ["a"]);
        assert_eq!(inventory.group_hosts(WORKERS), ["b", "c"]);
        assert_eq!(inventory.group_names("b"), ["kube_node", "workers"]);
    }

    #[test]
    fn mistyped_map_is_an_error_with_its_place() {
        let unknown = "it has masters, workers, gpu";
        for (map, message, help) in [
            ("masters", "must be a mapping, not a string", "write it as"),
            ("{control_planes: masters}", "has no key 'control_planes'", "'control_plane'?"),
            ("{workers: worker}", "has no group 'worker'", "did you mean 'workers'?"),
            ("{workers: servers}", "has no group 'servers'", unknown),
            ("{workers: {a: b}}", "must name groups, not a mapping", ""),
        ] {
            let error = load(&format!("all:\n  vars:\n    kube_groups: {map}")).expect_err(map);
            assert!(error.message.contains(message), "{error}");
            assert!(error.help.as_deref().unwrap_or_default().contains(help), "{error}");
            assert_eq!(error.span.map(|span| span.line), Some(6));
        }
        let both = "kube_node: {hosts: {d: }}\nall: {vars: {kube_groups: {workers: workers}}}";
        assert!(load(both).expect_err("two groups").message.contains("with the host d"));
    }
}
