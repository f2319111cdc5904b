//! `rpm_hold`: packages installed at a version with dnf or zypper, in spite of excludes and locks.

use schemars::JsonSchema;
use serde::Deserialize;

use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::packages::{self, Dnf, LOCK_TIMEOUT, PackageManager, Request, Zypper};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Part, Repeat,
};

/// Installs packages at a version, or downloads them. Excludes and version locks do not prevent that;
/// afterwards, the locks of these packages apply to the new version.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct RpmHold {
    /// Names of the packages.
    #[serde(alias = "name", alias = "package")]
    packages: TextList,
    /// Version to install: exact (`1.34.9-150500.1.1`) or with a wildcard (`1.34.*`, which selects the
    /// newest match). An exact version that no repository has is installed from the package manager's cache.
    version: Text,
    /// Desired state: `installed` installs `version`, `downloaded` only makes it available for a later
    /// installation. Default: `installed`.
    #[serde(default)]
    state: State,
    /// Install an older version than the installed one. Default: `false`.
    #[serde(default)]
    allow_downgrade: Flag,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    #[default]
    Installed,
    /// In the cache of the package manager, unless the version is installed.
    Downloaded,
}

impl Module for RpmHold {
    const DECLARATION: Declaration =
        Declaration::new("rpm_hold", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let managers: [&dyn PackageManager; 3] = [&Dnf::V5, &Dnf::V4, &Zypper];
        let manager = managers.into_iter().find(|manager| manager.is_present(context));
        let manager = manager.ok_or_else(|| {
            Failure::new("cannot install packages: neither dnf nor zypper is installed")
        })?;
        let request = Request {
            names: &self.packages.0,
            version: Some(&self.version.0),
            state: match self.state {
                State::Installed => packages::State::Installed,
                State::Downloaded => packages::State::Downloaded,
            },
            hold: false,
            update_cache: false,
            allow_downgrade: self.allow_downgrade.0,
            lock_timeout: LOCK_TIMEOUT,
        };
        super::kube_repository::request(context, manager, &request)
    }
}
