//! The packages that a rollback or a recovery installs.

use std::collections::BTreeMap;

use indexmap::{IndexMap, IndexSet};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Plan;
use crate::actions::{Context, Error};
use crate::upgrade::precheck::{Id, Ignore, few};
use kup_host::module_utils::packages::Names;
use kup_host::version::Version;
use kup_node::host_state::{Checked, HostState};

/// Packages of one version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Packages {
    /// Names of their programs.
    pub names: Vec<String>,
    /// Version of Kubernetes.
    pub version: String,
    /// Version for the package manager.
    package_version: String,
    /// The package of each program, if the saved state has that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub package_names: Option<Names>,
}

impl Packages {
    /// Groups names and versions of packages by their version, the oldest first.
    pub(crate) fn group<'a>(
        packages: impl IntoIterator<Item = (&'a String, &'a String)>,
        package_names: Option<&Names>,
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
            package_names: package_names.cloned(),
        });
        groups.collect()
    }

    /// Returns the packages of a node for a version.
    pub(crate) fn new(names: Vec<String>, version: Version) -> Self {
        Self {
            names,
            version: version.to_string(),
            package_version: format!("{version}-*"),
            package_names: None,
        }
    }
}

/// Returns the reason to stop if a host cannot get the packages of a rollback. Changes nothing.
pub(super) async fn missing(
    context: &Context,
    plan: &Plan,
    ignore: &[Ignore],
) -> Result<Option<String>, Error> {
    let is_ignored =
        |host: &str| ignore.iter().any(|ignore| ignore.covers(Id::RollbackPackageMissing, host));
    // A node that has joined has no saved package sources.
    let hosts = plan.hosts.iter().filter(|(host, back)| {
        !back.changes.is_empty() && !back.kubelet_state.is_empty() && !is_ignored(host)
    });
    let calls = hosts.map(|(host, back)| (host.clone(), HostState::check(&back.kubelet_state)));

    let mut answers = Vec::new();
    for (host, checked) in context.call_all(calls.collect()).await {
        answers.push((host, checked?));
    }
    Ok(describe_missing(&answers))
}

/// Describes the packages that hosts cannot get, and how to supply them. Returns `None` if there are none.
pub(crate) fn describe_missing(answers: &[(String, Checked)]) -> Option<String> {
    let mut hosts: IndexMap<_, Vec<_>> = IndexMap::new();
    let (mut reasons, mut caches) = (IndexSet::new(), IndexSet::new());
    for (host, checked) in answers.iter().filter(|(_, checked)| !checked.missing.is_empty()) {
        hosts.entry(&checked.missing).or_default().push(host);
        reasons.extend(checked.reason.iter().map(|reason| format!("\n  {reason}")));
        caches.insert(&checked.cache);
    }

    let lists = hosts.iter().map(|(names, hosts)| format!("{} on {}", few(*names), few(hosts)));
    let lists: Vec<_> = lists.collect();
    (!lists.is_empty()).then(|| {
        format!(
            "{}: cannot install {}: neither a package repository nor the cache on the host has them{}\n\
             hint: add them to the repository of their minor version, or copy the packages to {}; then repeat this command",
            Id::RollbackPackageMissing,
            lists.join("; "),
            String::from_iter(reasons),
            few(caches)
        )
    })
}
