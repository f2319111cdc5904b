//! `kube_repository_key`: renews the key of the package repository of Kubernetes.

use std::fs;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::module_utils::files::{cannot, write};
use crate::module_utils::packages::{self, Apt, Expiry, PackageManager};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat, SchemaOf,
    schema_of,
};

/// Renews the key of apt's repository of Kubernetes if it has expired, or does so within a month. Downloads `Release.key`
/// from the repository's own address, takes only the key with the same fingerprint, and changes only the keyring in
/// `signed-by`. Does nothing if the repository has no later copy, or with other package managers.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubeRepositoryKey {}

#[derive(Serialize, JsonSchema)]
struct Renewed {
    /// Files whose key was renewed.
    files: Vec<String>,
}

impl Module for KubeRepositoryKey {
    const DECLARATION: Declaration = Declaration::new(
        "kube_repository_key",
        Repeat::Converges,
        Locking::Takes,
        ClusterEffect::None,
    )
    .with_part(Part::Packages)
    .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Renewed>];

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let mut files = Vec::new();
        for Expiry { keyring, renewed, .. } in packages::expiring_keys(context)? {
            let (path, Some(renewed)) = (&keyring.path, renewed) else { continue };
            files.push(path.display().to_string());
            if context.check {
                continue;
            }
            let before = fs::read(path).map_err(|error| cannot("read", path, &error))?;
            write(path, &mut renewed.as_slice(), None, false)?;
            // apt has the last word on whether the key has signed its own extension.
            let sources = packages::Source::read_all("/".as_ref(), &Apt.source_files(context))?;
            if let Err(failure) = Apt.available_from(context, &sources, &[]) {
                write(path, &mut before.as_slice(), None, false)?;
                return Err(Failure::new(format!(
                    "cannot renew the key in {}: {}",
                    path.display(),
                    failure.msg
                )));
            }
        }
        Ok(Outcome::changed(!files.is_empty()).with_output(&Renewed { files }))
    }
}
