//! `own_packages`: the checks around the user's own tasks for Kubernetes' packages.

use std::fs;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::args::TextList;
use kup_host::module_utils::files::cannot;
use kup_host::module_utils::packages::fetched::{DIRECTORY, Fetched};
use kup_host::module_utils::packages::{Installed, PackageManager};
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Milestone, Module, Needs, Outcome, Part,
    Repeat, SchemaOf, schema_of,
};
use kup_host::version::Version;

/// Number of other versions whose files stay. A host can have three, one for each package.
const KEPT: usize = 2;

/// Runs before and after a step of your own `kubeadm/packages.yml`. It creates the directory for the packages, and fails
/// if an installation has not brought their version.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct OwnPackages {
    /// The step of the file.
    step: Step,
    /// Names of the packages.
    packages: TextList,
    /// Their version of Kubernetes.
    version: Version,
    /// After the step: `installed` from before it.
    before: Option<Installed>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Step {
    Fetch,
    Install,
    Restore,
}

#[derive(Serialize, JsonSchema)]
struct Found {
    /// Directory for the files of the version.
    directory: PathBuf,
    /// Versions of the packages.
    installed: Installed,
    /// The packages whose version is neither installed nor fetched.
    missing: Vec<String>,
}

impl Module for OwnPackages {
    const DECLARATION: Declaration =
        Declaration::new("own_packages", Repeat::Converges, Locking::Takes, ClusterEffect::None)
            .with_part(Part::Packages)
            .step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Found>];
    const NEEDS: Needs<Self> = Some(|task, situation| match task.step {
        Step::Fetch => Vec::new(),
        _ => situation.installation(&task.packages.0),
    });

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let version = self.version.to_string();
        let directory = Path::new(DIRECTORY).join(&version);
        if self.step == Step::Fetch && self.before.is_none() && !context.check {
            create(&directory)?;
        }

        let installed = Fetched.installed(context, &self.packages.0)?;
        let mut missing = self.packages.0;
        missing.retain(|name| {
            installed.get(name).and_then(|text| Version::parse(text)) != Some(self.version)
        });

        let mut outcome = Outcome::default();
        if let Some(before) = self.before.filter(|_| self.step != Step::Fetch) {
            outcome.changed = context.check && !missing.is_empty();
            if !context.check && !missing.is_empty() {
                let text = format!(
                    "cannot continue: kubeadm/packages.yml has not installed {} {version}",
                    missing.join(", ")
                );
                return Err(
                    Failure::new(text).with_milestones(Milestone::packages(&before, &installed))
                );
            }
            outcome.milestones = Milestone::packages(&before, &installed);
        }

        missing.retain(|name| Fetched.cached(context, name, &version).is_none());
        Ok(outcome.with_output(&Found { directory, installed, missing }))
    }
}

/// Creates the directory of a version, and deletes those that were fetched longest ago.
fn create(directory: &Path) -> Result<(), Failure> {
    fs::create_dir_all(directory)
        .and_then(|()| fs::File::open(directory)?.set_modified(std::time::SystemTime::now()))
        .map_err(|error| cannot("create", directory, &error))?;

    let mut others: Vec<_> = fs::read_dir(DIRECTORY).into_iter().flatten().flatten().collect();
    others.retain(|entry| {
        entry.path() != directory && Version::parse(&entry.file_name().to_string_lossy()).is_some()
    });
    others.sort_by_key(|entry| entry.metadata().and_then(|metadata| metadata.modified()).ok());
    for entry in others.iter().rev().skip(KEPT) {
        // They only take space.
        let _ = fs::remove_dir_all(entry.path());
    }
    Ok(())
}
