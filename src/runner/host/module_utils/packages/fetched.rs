//! Kubernetes' packages on a host where the user's own tasks fetch and install them. Modules then read only these files
//! and the installed versions.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use super::{
    Available, Change, Installed, MANAGERS, Manual, Names, Order, Package, PackageManager, Source,
    cache, owner_of_kubelet, programs,
};
use crate::module_utils::files::cannot;
use crate::module_utils::programs::Programs;
use crate::module_utils::{Context, Failure, commands};
use crate::version::Version;

/// Name of this way to install programs, next to those of package managers.
pub const NAME: &str = "fetched";
/// Environment variable that all tasks of such a run have.
pub const VARIABLE: &str = "KUP_PLAY_OWN_PACKAGES";
/// Directory with the files, below the name of their version.
pub const DIRECTORY: &str = "/var/cache/kup-play/packages";

pub struct Fetched;

pub fn is_used(context: &Context) -> bool {
    context.environment.contains_key(VARIABLE)
}

impl PackageManager for Fetched {
    fn name(&self) -> &'static str {
        NAME
    }

    fn manual(&self) -> Manual {
        Manual::default()
    }

    fn is_present(&self, _: &Context) -> bool {
        false
    }

    fn owner(&self, _: &Context, _: &Path) -> Option<String> {
        None
    }

    fn names(&self, context: &Context) -> Result<Names, Failure> {
        owner_of_kubelet(context).map_or(Ok(Names::new()), |owner| owner.names(context))
    }

    /// The programs outrank the record of the package manager: the tasks may have copied others over its files.
    fn installed(&self, context: &Context, names: &[String]) -> Result<Installed, Failure> {
        let recorded = owner_of_kubelet(context).map(|owner| owner.installed(context, names));
        let mut installed = recorded.transpose()?.unwrap_or_default();
        for (name, version) in
            Programs::find(context).into_iter().flat_map(|found| found.versions(context))
        {
            if names.contains(&name)
                && installed.get(&name).and_then(|text| Version::parse(text)) != Some(version)
            {
                installed.insert(name, programs::text(version));
            }
        }
        Ok(installed)
    }

    /// Offers nothing but what is `cached`.
    fn available(&self, context: &Context, names: &[String]) -> Result<Available, Failure> {
        if let Some(version) = context.programs.wanted
            && let Some(name) =
                names.iter().find(|name| self.cached(context, name, &version.to_string()).is_none())
        {
            return Err(Failure::new(format!(
                "your tasks for the packages have not fetched {name} to {DIRECTORY}/{version}"
            )));
        }
        Ok(Available::new())
    }

    /// Finds a package or a plain program, also one that the tasks have let a package manager download.
    fn cached(&self, context: &Context, program: &str, version: &str) -> Option<PathBuf> {
        let name = &match owner_of_kubelet(context) {
            Some(owner) => owner.name_at(context, program, version).ok()?,
            None => program.to_owned(),
        };
        let version = Version::parse(version)?;
        let own = format!("{DIRECTORY}/{version}");
        let caches: Vec<_> = MANAGERS.iter().map(|manager| manager.manual().cache).collect();

        Some(Path::new(&own).join(program))
            .filter(|program| program.is_file())
            .or_else(|| cache::find(&[&own], &format!("{name}-{version}-"), ".rpm"))
            .or_else(|| [".deb", ".rpm"].iter().find_map(|end| cache::find(&[&own], name, end)))
            .or_else(|| cache::find(&caches, &format!("{name}_{version}-"), ".deb"))
            .or_else(|| cache::find(&caches, &format!("{name}-{version}-"), ".rpm"))
    }

    fn unpack(
        &self,
        context: &Context,
        package: &Package,
        program: &str,
        directory: &Path,
    ) -> Result<PathBuf, Failure> {
        let file = cache::file(context, self, package)?;
        match file.extension().and_then(|extension| extension.to_str()) {
            Some("deb") => {
                let unpack =
                    commands::command(context, "dpkg-deb")?.arg("-x").arg(&file).arg(directory);
                cache::unpacked(&unpack.run()?, package, program, directory)
            }
            Some("rpm") => super::rpm::unpack(context, &file, package, program, directory),
            _ => {
                let program = directory.join(program);
                fs::copy(&file, &program)
                    .and_then(|_| fs::set_permissions(&program, fs::Permissions::from_mode(0o755)))
                    .map_err(|error| cannot("copy", &file, &error))?;
                Ok(program)
            }
        }
    }

    fn has_repositories(&self) -> bool {
        false
    }

    fn held(&self, context: &Context, names: &[String]) -> Result<Vec<String>, Failure> {
        owner_of_kubelet(context).map_or(Ok(Vec::new()), |owner| owner.held(context, names))
    }

    fn set_held(&self, _: &Context, _: &[String], _: bool) -> Result<(), Failure> {
        Err(left_to_tasks())
    }

    fn refresh(&self, _: &Context, _: &[Source], _: u64) -> Result<(), Failure> {
        Ok(())
    }

    fn download(&self, _: &Context, _: &Order) -> Result<Option<Change>, Failure> {
        Ok(None)
    }

    fn install(&self, _: &Context, _: &Order) -> Result<Change, Failure> {
        Err(left_to_tasks())
    }
}

fn left_to_tasks() -> Failure {
    Failure::new("cannot change the packages of Kubernetes: your own tasks do that")
}
