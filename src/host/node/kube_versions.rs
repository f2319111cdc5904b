//! `kube_versions`: lists the versions of Kubernetes that can be installed.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Map;

use super::kube_repository::offered_versions;
use crate::module_utils::args::{Number, Text};
use crate::module_utils::programs::{Settings, Source};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};
use crate::version::Version;

/// Lists the versions of kubeadm that the package repositories of a host have, also in repositories of
/// other minor versions that are not configured. Changes nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubeVersions {
    /// Minor versions to look for, such as `34`.
    minors: Vec<Number>,
    /// Repositories of other minor versions, as `address` of `kube_repository`. Default: `switch`.
    #[serde(default = "switch")]
    repository: Text,
    /// Source of the programs on hosts without packages of Kubernetes, as in `kube_packages`.
    programs: Option<Source>,
}

fn switch() -> Text {
    Text("switch".to_owned())
}

impl Module for KubeVersions {
    const DECLARATION: Declaration =
        Declaration::new("kube_versions", Repeat::Reads, Locking::None, ClusterEffect::None);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let mut versions = BTreeSet::new();
        let mut errors = Map::new();
        for minor in self.minors.iter().filter_map(|minor| u32::try_from(minor.0).ok()) {
            let first = Version { major: 1, minor, patch: 0 };
            let programs = self.programs.clone();
            let context = Settings::in_context(context, programs, None, &first.to_string());
            match offered_versions(&context, &self.repository.0, first) {
                Ok(offered) => {
                    let offered = offered.iter().filter_map(|text| Version::parse(text));
                    versions.extend(offered.filter(|version| version.minor == minor));
                }
                Err(failure) => drop(errors.insert(format!("1.{minor}"), failure.msg.into())),
            }
        }
        let versions: Vec<_> = versions.iter().map(ToString::to_string).collect();
        Ok(Outcome::default().with("versions", versions).with("errors", errors))
    }
}
