//! Pools of workers, which are upgraded one after another, each in its own batches.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{Context, Error};
use crate::upgrade::cluster::NodeNames;
use kup_host::module_utils::args::TextList;

/// An entry of the setting `worker_pools`.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a pattern of hosts, or a mapping with hosts and serial")]
pub(crate) enum PoolSetting {
    Pattern(String),
    Detailed(Detailed),
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Detailed {
    /// Pattern of the inventory.
    hosts: String,
    /// Sizes of its batches, as in the play keyword `serial`. Default: those of all workers.
    #[serde(default)]
    serial: TextList,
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
