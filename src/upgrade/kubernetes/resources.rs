//! Amounts of resources, such as the requests of a container.

use std::collections::BTreeMap;

use kup_host::quantity::thousandths;
use serde::Deserialize;
use serde_json::Value as Json;

/// Amounts of resources, in thousandths of their unit.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "BTreeMap<String, Json>")]
pub struct Amounts {
    pub cpu: i64,
    pub memory: i64,
    pub pods: i64,
    /// Others, such as `nvidia.com/gpu`.
    pub others: BTreeMap<String, i64>,
}

impl From<BTreeMap<String, Json>> for Amounts {
    fn from(all: BTreeMap<String, Json>) -> Self {
        let mut found = Self::default();
        for (resource, amount) in all {
            let amount = amount.as_str().and_then(thousandths).unwrap_or_default();
            match resource.as_str() {
                "cpu" => found.cpu = amount,
                "memory" => found.memory = amount,
                "pods" => found.pods = amount,
                _ if amount > 0 => drop(found.others.insert(resource, amount)),
                _ => {}
            }
        }
        found
    }
}

impl Amounts {
    /// Combines the amounts of each resource.
    pub fn merge(&mut self, more: &Self, combine: fn(i64, i64) -> i64) {
        self.cpu = combine(self.cpu, more.cpu);
        self.memory = combine(self.memory, more.memory);
        self.pods = combine(self.pods, more.pods);
        for (resource, amount) in &more.others {
            let own = self.others.entry(resource.clone()).or_default();
            *own = combine(*own, *amount);
        }
    }

    pub fn add(&mut self, more: &Self) {
        self.merge(more, i64::saturating_add);
    }

    /// Returns whether a node with this capacity and use has room for more.
    pub fn has_room(&self, used: &Self, more: &Self) -> bool {
        let other =
            |amounts: &Self, resource| amounts.others.get(resource).copied().unwrap_or_default();
        used.cpu + more.cpu <= self.cpu
            && used.memory + more.memory <= self.memory
            && used.pods + more.pods <= self.pods
            && more.others.iter().all(|(resource, amount)| {
                other(used, resource).saturating_add(*amount) <= other(self, resource)
            })
    }

    /// Returns whether an amount is above its limit, if there is one.
    pub fn exceeds(&self, limits: &Self) -> bool {
        let others = self
            .others
            .iter()
            .filter_map(|(resource, amount)| Some((*amount, *limits.others.get(resource)?)));
        let mut all =
            [(self.cpu, limits.cpu), (self.memory, limits.memory)].into_iter().chain(others);
        all.any(|(amount, limit)| limit > 0 && amount > limit)
    }

    /// Describes the requests of a pod.
    pub fn describe(&self) -> Vec<String> {
        let mut all = Vec::new();
        if self.cpu > 0 {
            all.push(format!("cpu {}", self.cpu as f64 / 1e3));
        }
        if self.memory > 0 {
            all.push(format!("memory {} MiB", (self.memory / 1000) >> 20));
        }
        all.extend(
            self.others.iter().map(|(resource, amount)| format!("{resource} {}", amount / 1000)),
        );
        if all.is_empty() {
            vec!["nothing but one of the node's pod slots".to_owned()]
        } else {
            all
        }
    }
}
