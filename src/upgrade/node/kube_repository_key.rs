//! `kube_repository_key`: renews the key of the package repository of Kubernetes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::args::{Flag, Text};
use kup_host::module_utils::packages::{self, KeyQuery};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat, SchemaOf,
    schema_of,
};

/// Renews the key of the repository of Kubernetes for apt or dnf if it has expired, or does so within a month. Downloads it
/// from the repository's own address and from those of the next three minor versions, takes only the key with the same
/// fingerprint, and changes only the keyring in `signed-by`, or that key in the database of rpm. Does nothing if no
/// repository has a later copy.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct KubeRepositoryKey {
    /// Another repository to ask, as `address` of `kube_repository`. Default: none.
    pub repository: Option<Text>,
    /// With apt, also trust keys with other fingerprints that these repositories offer, as at the first installation. dnf
    /// does that by itself. Default: `false`.
    #[serde(default)]
    pub add_new: Flag,
}

#[derive(Serialize, JsonSchema)]
struct Renewed {
    /// Files, or keys of rpm, that were renewed.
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
        let Some(manager) = packages::owner_of_kubelet(context) else {
            return Ok(Outcome::from_output(&Renewed { files }));
        };
        let repository = self.repository.as_ref().map(|address| address.0.as_str());

        for keyring in manager.keyrings(context, KeyQuery::new(repository, self.add_new.0))? {
            let renewed = match self.add_new.0 {
                true => keyring.with_all_offered(),
                false => keyring.expiry().and_then(|expiry| expiry.renewed),
            };
            let Some(file) = renewed else { continue };
            if !context.check {
                manager.store_keys(context, &keyring, &file)?;
            }
            files.push(keyring.name);
        }
        Ok(Outcome::changed(!files.is_empty()).with_output(&Renewed { files }))
    }
}
