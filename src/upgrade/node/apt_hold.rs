//! `apt_hold`: packages installed at a version with apt, and held there.

use schemars::JsonSchema;
use serde::Deserialize;

use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::packages::{self, Apt, Request, State};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat,
};

/// Installs packages at a version and holds them, downloads them, or holds and unholds installed
/// packages.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct AptHold {
    /// Names of the packages.
    #[serde(alias = "name", alias = "package")]
    packages: TextList,
    /// Version to install: exact (`1.31.2-1.1`) or with a wildcard (`1.31.*`, which selects the
    /// newest match). An exact version that no repository has is installed from apt's cache.
    version: Option<Text>,
    /// Desired state: `installed` installs `version` and holds the packages, `downloaded` only makes
    /// it available for a later installation, `prepared` also decompresses it, `held` and `unheld` only set or remove
    /// the hold. Default: `installed`.
    #[serde(default)]
    state: State,
    /// Hold the packages after their installation. With `false`, only those that were held are held again.
    /// Default: `true`.
    #[serde(default = "Flag::yes")]
    hold: Flag,
    /// Update the package lists first (`apt-get update`). Default: `false`.
    #[serde(default, alias = "update-cache")]
    update_cache: Flag,
    /// Install an older version than the installed one. Default: `false`.
    #[serde(default, alias = "allow-downgrade", alias = "allow_downgrades")]
    allow_downgrade: Flag,
    /// Seconds to wait for the dpkg lock. Default: `120`.
    #[serde(default = "packages::lock_timeout")]
    lock_timeout: Number,
}

impl Module for AptHold {
    const DECLARATION: Declaration =
        Declaration::new("apt_hold", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let request = Request {
            names: &self.packages.0,
            version: self.version.as_ref().map(|version| version.0.as_str()),
            state: self.state,
            hold: self.hold.0,
            update_cache: self.update_cache.0,
            allow_downgrade: self.allow_downgrade.0,
            lock_timeout: u64::try_from(self.lock_timeout.0).unwrap_or(0),
        };
        super::kube_repository::request(context, &Apt, &request)
    }
}
