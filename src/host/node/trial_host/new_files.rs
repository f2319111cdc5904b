//! Programs of the next version.

use std::path::{Path, PathBuf};

use super::Setup;
use super::isolation::{self, FILES};
use crate::module_utils::args::Text;
use crate::module_utils::packages;
use crate::module_utils::programs::Settings;
use crate::module_utils::{Context, Failure, Module};
use crate::node::kube_repository::KubeRepository;
use crate::node::kube_repository_key::KubeRepositoryKey;

/// Fetches programs of the next version. Repositories and package lists change only in the trial.
pub(super) fn programs<const N: usize>(
    context: &Context,
    setup: &Setup,
    names: [&str; N],
) -> Result<[PathBuf; N], Failure> {
    let manager = packages::of_kubelet(context)
        .ok_or_else(|| Failure::new("the host has no known package manager"))?;
    let folder = setup.folder.as_deref();
    let context =
        Settings::in_context(context, setup.programs.clone(), folder, &setup.package_version);
    manager.directories(&context).iter().try_for_each(|path| isolation::copy_on_write(path))?;
    let repository = Some(Text(setup.repository.clone()));
    KubeRepositoryKey { repository, ..KubeRepositoryKey::default() }.run(&context)?;
    KubeRepository::new(&setup.version, &setup.repository).run(&context)?;
    let directory = Path::new(FILES).join("packages");
    let mut programs = names.map(PathBuf::from);
    for (name, program) in names.into_iter().zip(&mut programs) {
        *program = packages::program(&context, manager, name, &setup.package_version, &directory)?;
    }
    Ok(programs)
}
