//! Pools of workers, which are upgraded one after another, each in its own batches.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de};
use serde_json::Value as Json;

use crate::actions::{Context, Error};
use crate::upgrade::cluster::NodeNames;
use kup_host::module_utils::args::TextList;

/// An entry of the setting `worker_pools`.
#[derive(Clone, Debug, JsonSchema)]
#[serde(untagged)]
pub(crate) enum PoolSetting {
    Pattern(String),
    Detailed(Detailed),
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Detailed {
    /// Pattern of the inventory, or a list of them.
    #[serde(deserialize_with = "joined")]
    #[schemars(with = "TextList")]
    hosts: String,
    /// Sizes of its batches, as in the play keyword `serial`. Default: those of all workers.
    #[serde(default)]
    serial: TextList,
}

// The derived code would not say which key is wrong.
impl<'de> Deserialize<'de> for PoolSetting {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match Json::deserialize(deserializer)? {
            Json::String(pattern) => Ok(Self::Pattern(pattern)),
            mapping @ Json::Object(_) => {
                Detailed::deserialize(mapping).map(Self::Detailed).map_err(de::Error::custom)
            }
            _ => Err(de::Error::custom(
                "expected a pattern of hosts, or a mapping with hosts and serial",
            )),
        }
    }
}

fn joined<'de, D: Deserializer<'de>>(deserializer: D) -> Result<String, D::Error> {
    match Json::deserialize(deserializer)? {
        Json::String(pattern) => Ok(pattern),
        list => Ok(TextList::deserialize(list).map_err(de::Error::custom)?.0.join(",")),
    }
}

impl PoolSetting {
    pub(crate) fn pattern(&self) -> &str {
        match self {
            Self::Pattern(hosts) | Self::Detailed(Detailed { hosts, .. }) => hosts,
        }
    }

    pub(crate) fn serial(&self) -> &[String] {
        match self {
            Self::Pattern(_) => &[],
            Self::Detailed(detailed) => &detailed.serial.0,
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Pool {
    pub nodes: BTreeSet<String>,
    /// Sizes of its batches; empty for those of all workers.
    pub sizes: Vec<String>,
}

/// Finds the nodes of each pool.
pub(crate) fn resolve(
    context: &Context,
    names: &NodeNames,
    settings: &[PoolSetting],
) -> Result<Vec<Pool>, Error> {
    let pools = settings.iter().map(|setting| {
        let hosts = context.session.hosts.matching(setting.pattern())?;
        Ok(Pool { nodes: names.nodes(&hosts), sizes: setting.serial().to_vec() })
    });
    pools.collect()
}

/// Returns the workers of each pool with the sizes of its batches, and then those of no pool. A worker belongs to the first
/// pool that has it.
pub(super) fn split<'a>(
    pools: &'a [Pool],
    mut workers: Vec<String>,
    sizes: &'a [String],
) -> Vec<(Vec<String>, &'a [String])> {
    let mut parts = Vec::new();
    for pool in pools {
        let own = workers.extract_if(.., |worker| pool.nodes.contains(worker)).collect();
        parts.push((own, if pool.sizes.is_empty() { sizes } else { &pool.sizes }));
    }
    parts.push((workers, sizes));
    parts
}
