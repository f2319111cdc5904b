//! Programs of the next version.

use std::fs;
use std::path::{Path, PathBuf};

use super::Setup;
use super::isolation::{self, FILES};
use crate::kube_repository::KubeRepository;
use crate::kube_repository_key::KubeRepositoryKey;
use kup_host::module_utils::args::Text;
use kup_host::module_utils::packages::{self, Program};
use kup_host::module_utils::programs::Settings;
use kup_host::module_utils::{Context, Failure, Module};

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

    let (version, directory) = (&setup.package_version, &Path::new(FILES).join("packages"));
    let program = |name| Program { manager, name, version, directory };
    // In an upgrade, the downloads have come first.
    let present = names.map(|name| {
        let known = setup.kubeadm.as_deref().filter(|_| name == "kubeadm");
        known.and_then(copy).or_else(|| program(name).without_download(&context))
    });
    if present.contains(&None) && manager.has_repositories() {
        switch_repository(&context, setup)?;
    }

    let mut paths = names.map(PathBuf::from);
    for ((name, present), path) in names.into_iter().zip(present).zip(&mut paths) {
        *path = present.map_or_else(|| program(name).get(&context), Ok)?;
    }
    Ok(paths)
}

fn switch_repository(context: &Context, setup: &Setup) -> Result<(), Failure> {
    let repository = Some(Text(setup.repository.clone()));
    KubeRepositoryKey { repository, ..KubeRepositoryKey::default() }.run(context)?;
    KubeRepository::new(&setup.version, &setup.repository).run(context).map(drop)
}

/// Copies the agent's open file, which the trial no longer sees once it has its own processes.
fn copy(kubeadm: &Path) -> Option<PathBuf> {
    let path = Path::new(FILES).join("new-kubeadm");
    fs::copy(kubeadm, &path).ok().map(|_| path)
}
