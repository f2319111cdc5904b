//! `setup`: facts about the host with Ansible's names, read from files where possible.

mod chroot;
mod devices;
mod distribution;
mod dns;
pub(super) mod fqdn;
mod local;
mod lvm;
mod machine;
mod network;
mod platform;
mod python;
mod resources;
mod routes;
mod storage_names;
mod subset;
mod systemd;
mod user;
mod virtualization;

use std::thread::ScopedJoinHandle;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value as Json};

use crate::module_utils::args::{Number, TextList};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Quirks, Repeat, glob,
    mounts,
};
use subset::Subset;

/// Prefix of the variables with facts.
pub const FACT_PREFIX: &str = "ansible_";

/// A function that adds facts.
type Collector = fn(&mut Map<String, Json>);

/// Functions that add the facts of small groups.
const OTHERS: [(&str, Collector); 4] = [
    ("chroot", chroot::gather),
    ("fibre_channel_wwn", storage_names::fibre_channel),
    ("iscsi", storage_names::iscsi),
    ("nvme", storage_names::nvme),
];

/// Collects facts about the managed host.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Setup {
    /// Groups of facts to collect: `all`, `min`, `hardware`, `network`, `virtual`, or their parts.
    /// `!NAME` excludes a group. Default: `all`.
    #[serde(default)]
    gather_subset: TextList,
    /// Shell-style patterns of fact names to return. Default: all.
    #[serde(default)]
    filter: TextList,
    /// Seconds for which a mount or LVM may not answer. Their facts are then left out. Default: `10`.
    gather_timeout: Option<Number>,
    /// Directory with local facts (`*.fact`). Default: `/etc/ansible/facts.d`.
    #[serde(default = "facts_d")]
    fact_path: String,
}

fn facts_d() -> String {
    "/etc/ansible/facts.d".to_owned()
}

impl Module for Setup {
    const DECLARATION: Declaration =
        Declaration::new("setup", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { gathers_facts: true, ..Quirks::NONE });

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let subset = Subset::parse(&self.gather_subset.0)?;
        let minimum = subset.wants_minimum();
        let timeout = self.gather_timeout.filter(|seconds| seconds.0 > 0);
        let timeout = timeout.map_or(mounts::TIMEOUT, Number::seconds);
        let mut facts = Map::new();
        std::thread::scope(|scope| {
            // These wait for other programs in parallel.
            let python = minimum.then(|| scope.spawn(|| gathered(python::gather)));
            let fqdn = subset
                .wants_fact("fqdn")
                .then(|| scope.spawn(|| gathered(|facts| fqdn::gather(facts, context))));
            let network =
                subset.wants("network").then(|| scope.spawn(|| gathered(network::gather)));
            let systemd =
                subset.wants("systemd").then(|| scope.spawn(|| gathered(systemd::gather)));
            let take = |from: Option<ScopedJoinHandle<Map<String, Json>>>| {
                from.and_then(|thread| thread.join().ok()).unwrap_or_default()
            };
            if minimum {
                platform::gather(&mut facts, &self.fact_path, context);
            }
            let of_virtual = subset.wants("virtual").then(|| gathered(virtualization::gather));
            let hardware = subset.wants("hardware").then(|| {
                gathered(|facts| {
                    resources::gather(facts, timeout);
                    machine::gather(facts);
                    lvm::gather(facts, context, timeout);
                })
            });
            facts.extend(take(python));
            facts.extend(take(fqdn));
            subset.reduce(&mut facts);
            facts.extend(of_virtual.unwrap_or_default());
            facts.extend(take(network));
            facts.extend(take(systemd));
            facts.extend(hardware.unwrap_or_default());
        });
        for (name, gather) in OTHERS {
            if subset.wants(name) {
                gather(&mut facts);
            }
        }
        facts.insert(
            "gather_subset".to_owned(),
            if self.gather_subset.0.is_empty() {
                Json::from(vec!["all"])
            } else {
                Json::from(self.gather_subset.0.clone())
            },
        );
        facts.insert("module_setup".to_owned(), Json::Bool(true));
        let facts: Map<_, _> = facts
            .into_iter()
            .map(|(name, value)| match name.as_str() {
                "module_setup" | "gather_subset" => (name, value),
                _ => (format!("{FACT_PREFIX}{name}"), value),
            })
            .filter(|(name, _)| self.passes(name))
            .collect();
        Ok(Outcome::default().with("ansible_facts", facts))
    }
}

impl Setup {
    fn passes(&self, name: &str) -> bool {
        self.filter.0.is_empty()
            || self.filter.0.iter().any(|pattern| {
                let short = name.strip_prefix(FACT_PREFIX).unwrap_or(name);
                glob::matches(pattern, name) || glob::matches(pattern, short)
            })
    }
}

fn gathered(gather: impl FnOnce(&mut Map<String, Json>)) -> Map<String, Json> {
    let mut facts = Map::new();
    gather(&mut facts);
    facts
}

/// Returns the contents of a file without the last newline; empty if it cannot be read.
fn text(path: &str) -> String {
    std::fs::read_to_string(path).unwrap_or_default().trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn gather(arguments: Json) -> Json {
        let setup: Setup = serde_json::from_value(arguments).expect("arguments");
        setup.run(&Context::default()).expect("facts").result["ansible_facts"].clone()
    }

    #[test]
    fn facts_have_ansible_names() {
        let facts = gather(json!({}));
        for name in [
            "ansible_distribution",
            "ansible_os_family",
            "ansible_hostname",
            "ansible_kernel",
            "ansible_architecture",
            "ansible_pkg_mgr",
            "ansible_memtotal_mb",
            "ansible_processor_vcpus",
            "ansible_date_time",
            "ansible_user_id",
            "ansible_mounts",
        ] {
            assert!(facts.get(name).is_some(), "{name} is missing");
        }
    }

    #[test]
    fn subset_selects_facts_and_rejects_unknown_names() {
        let facts = gather(json!({"gather_subset": "!all,!min,network"}));
        assert!(facts.get("ansible_interfaces").is_some());
        assert!(facts.get("ansible_user_id").is_none() && facts.get("ansible_mounts").is_none());
        let facts = gather(json!({"gather_subset": ["!all", "!min", "distribution"]}));
        assert!(facts.get("ansible_distribution").is_some());
        let setup: Setup =
            serde_json::from_value(json!({"gather_subset": "nosuch"})).expect("arguments");
        let failure = setup.run(&Context::default()).expect_err("must be rejected");
        assert!(failure.msg.starts_with("Bad subset 'nosuch' given to Ansible."));
    }

    #[test]
    fn subset_and_filter_exclude_facts() {
        let facts = gather(json!({"gather_subset": ["!all"]}));
        assert!(facts.get("ansible_distribution").is_some());
        assert!(facts.get("ansible_memtotal_mb").is_none());
        let facts = gather(json!({"filter": "ansible_mem*"}));
        assert!(facts.get("ansible_memtotal_mb").is_some());
        assert!(facts.get("ansible_kernel").is_none());
    }
}
