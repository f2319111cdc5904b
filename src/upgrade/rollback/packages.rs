//! The packages that a rollback or a recovery installs.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::version::Version;

/// Packages of one version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Packages {
    /// Names of the packages.
    pub names: Vec<String>,
    /// Version of Kubernetes.
    pub version: String,
    /// Version for the package manager.
    package_version: String,
}

impl Packages {
    /// Groups names and versions of packages by their version, the oldest first.
    pub(crate) fn group<'a>(
        packages: impl IntoIterator<Item = (&'a String, &'a String)>,
    ) -> Vec<Self> {
        let mut by_version: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for (name, exact) in packages {
            let without_epoch = exact.rsplit(':').next().unwrap_or(exact);
            by_version
                .entry((Version::parse(without_epoch), exact))
                .or_default()
                .push(name.clone());
        }
        let groups = by_version.into_iter().map(|((version, exact), names)| Self {
            names,
            version: version.map_or_else(|| exact.clone(), |version| version.to_string()),
            package_version: exact.clone(),
        });
        groups.collect()
    }

    /// Returns the packages of a node for a version.
    pub(crate) fn new(names: Vec<String>, version: Version) -> Self {
        Self { names, version: version.to_string(), package_version: format!("{version}-*") }
    }
}
