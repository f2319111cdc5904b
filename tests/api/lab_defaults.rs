//! The lab's configuration differs from kubeadm's defaults only in what its README lists.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::Value as Json;

use crate::cluster::binary;
use crate::support::test::Test;
use crate::support::versions::{new, number, old};

const README: &str = include_str!("../lab/README.md");
/// Lines of shell that make each kind of lab, and each kind of machine.
const KINDS: [&str; 8] = [
    ":",
    "SYSTEM=ubuntu",
    "echo cp2 >>hosts.list",
    "echo keepalived >traits",
    "echo network-plugin >traits",
    "echo yes >programs",
    "has_swap() { true; }",
    "has_cgroup_v2() { false; }; VERSIONS+=(1.35.0)",
];

/// Returns the values of all documents by their kind and path.
fn values(documents: &str) -> BTreeMap<(String, String), Json> {
    let mut values = BTreeMap::new();
    for document in serde_yaml::Deserializer::from_str(documents) {
        let document = Json::deserialize(document).expect("YAML");
        let mut open = vec![(Vec::new(), &document)];
        while let Some((path, value)) = open.pop() {
            match value.as_object() {
                Some(fields) => open.extend(
                    fields
                        .iter()
                        .map(|(name, value)| ([&path[..], &[name.as_str()]].concat(), value)),
                ),
                None => {
                    values
                        .extend([((document["kind"].to_string(), path.join(".")), value.clone())]);
                }
            }
        }
    }
    values
}

fn configuration(kind: &str) -> String {
    let script = format!(
        r#"for part in {}/tests/lab/lib/*.sh; do . "$part"; done
        LAB=. SYSTEM= VERSIONS=({} {}); {kind}; kubeadm_configuration"#,
        env!("CARGO_MANIFEST_DIR"),
        number(old()),
        number(new()),
    );
    let lab = Test::new().file("hosts.list", "cp1\n").file("index", "1\n");
    lab.program("bash").arg("-euc").arg(script).run().stdout
}

#[test]
fn each_override_of_the_lab_is_listed() {
    let print = "config print init-defaults --component-configs KubeletConfiguration,KubeProxyConfiguration";
    let defaults = values(&Test::new().program(binary("kubeadm")).args(print).run().stdout);
    let section = README
        .split("### kubeadm's configuration")
        .nth(1)
        .and_then(|rest| rest.split("\n#").next());
    let cells = section.expect("the list").lines().filter_map(|row| row.split('|').nth(1));
    let listed: BTreeSet<_> = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();

    let mut used = BTreeSet::new();
    for kind in KINDS {
        for (key, value) in values(&configuration(kind)) {
            if defaults.get(&key) != Some(&value) {
                let (_, path) = key;
                let entry = listed
                    .iter()
                    .find(|entry| format!("{path}.").starts_with(&format!("{entry}.")));
                used.insert(*entry.unwrap_or_else(|| {
                    panic!("tests/lab/README.md does not list {path}: {value}")
                }));
            }
        }
    }
    assert_eq!(used, listed, "tests/lab/README.md lists an override that the lab does not have");
}
