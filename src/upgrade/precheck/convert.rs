//! Module `k8s_convert`: converts exported objects for another version of Kubernetes.

use std::fs;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{check_manifest, find_manifests};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::export;
use crate::source;
use crate::upgrade::cluster::object_patterns::ObjectPatterns;
use kup_host::module_utils::args::TextList;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::paths;
use kup_host::version::Version;

/// Converts YAML files whose API versions a Kubernetes version does not serve, in place. The result lists
/// the converted files, and those that have to be changed by hand, with the reasons.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct K8sConvert {
    /// Directory on this machine, such as an export of `k8s_export`.
    path: String,
    /// Kubernetes version that has to serve the objects, with or without a leading `v`.
    version: Version,
    /// Patterns for objects to leave as they are, matched against `NAMESPACE/KIND.GROUP/NAME`. Default: none.
    #[serde(default)]
    exclude: TextList,
    /// Patterns for the objects to convert. Default: all.
    #[serde(default)]
    include: TextList,
    /// Patterns for objects that are converted only if a pattern in `include` has their own name. Default: none.
    #[serde(default)]
    unless_named: TextList,
}

#[derive(Serialize, JsonSchema)]
struct Converted {
    /// Objects that were converted, each with its file.
    converted: Vec<String>,
    /// Objects that need a manual change, each with the reason.
    left: Vec<String>,
}

impl Action for K8sConvert {
    const DECLARATION: Declaration =
        Declaration::new("k8s_convert", Repeat::Converges, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Converted>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let target = self.version;
        let directory = paths::expand_home(&self.path);
        let files = find_manifests(&directory).map_err(|error| {
            Error::failed(format!("cannot read {}: {error}", directory.display()))
        })?;
        let patterns = ObjectPatterns {
            include: &self.include.0,
            exclude: &self.exclude.0,
            unless_named: &self.unless_named.0,
        };
        let (mut converted, mut left) = (Vec::new(), Vec::new());
        for file in files {
            let failed = |error: &dyn std::fmt::Display| {
                Error::failed(format!("cannot convert {}: {error}", file.display()))
            };
            let text = source::read_text(&file).map_err(|error| failed(&error))?;
            let name = export::name_in(&directory, &file, &text);
            if !patterns.selects(&name) {
                continue;
            }
            let checked = check_manifest(&text, target.minor);
            let unread = checked.unread.iter();
            left.extend(
                unread.map(|it| format!("{name}: cannot read line {}: {}", it.line, it.reason)),
            );
            for outdated in &checked.outdated {
                let removal = outdated.removal;
                let what = format!("{name}: {} in {}", removal.kind, removal.api_version);
                match (outdated.instead, outdated.obstacle) {
                    (Some(instead), None) => converted.push(format!("{what} to {instead}")),
                    (Some(_), Some(why)) => left.push(format!("{what}: {why}")),
                    (None, _) => left.push(format!("{what}: the kind no longer exists")),
                }
            }
            if checked.converted != text && !context.check {
                fs::write(&file, checked.converted).map_err(|error| failed(&error))?;
            }
        }
        let changed = !converted.is_empty();
        Ok(Outcome::changed(changed).with_output(&Converted { converted, left }))
    }
}
