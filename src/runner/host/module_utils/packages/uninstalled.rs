//! Programs of Kubernetes that have to run before their package is installed.

use std::fs;
use std::path::{Path, PathBuf};

use super::{LOCK_TIMEOUT, Package, PackageManager, Request, State, cache};
use crate::module_utils::files::cannot;
use crate::module_utils::{Context, Failure, commands};

/// A program of Kubernetes at a version, which can be a pattern. It is unpacked, but never installed.
pub struct Program<'a> {
    pub manager: &'a dyn PackageManager,
    pub name: &'a str,
    pub version: &'a str,
    /// Directory below which the package is unpacked.
    pub directory: &'a Path,
}

impl Program<'_> {
    /// Returns its path, after a download if the host has neither the version nor its package.
    pub fn get(&self, context: &Context) -> Result<PathBuf, Failure> {
        let Some(package) = self.package(context)? else {
            return commands::program(context, self.name);
        };
        self.unpack_cached(context, &package).or_else(|_| {
            self.request(&[self.name.to_owned()]).run(context, self.manager)?;
            self.unpack(context, &package)
        })
    }

    /// Returns its path if that needs no download.
    pub fn without_download(&self, context: &Context) -> Option<PathBuf> {
        match self.package(context).ok()? {
            Some(package) => self.unpack_cached(context, &package).ok(),
            None => commands::program(context, self.name).ok(),
        }
    }

    /// Returns the package with the version, unless that is installed.
    fn package(&self, context: &Context) -> Result<Option<Package>, Failure> {
        let names = [self.name.to_owned()];
        let installed = self.manager.installed(context, &names)?;
        Ok(self.request(&names).new_packages(context, self.manager, &installed)?.pop())
    }

    fn request<'a>(&'a self, names: &'a [String]) -> Request<'a> {
        Request {
            names,
            version: Some(self.version),
            state: State::Downloaded,
            hold: false,
            update_cache: false,
            allow_downgrade: true,
            lock_timeout: LOCK_TIMEOUT,
        }
    }

    /// Also fails for the rest of an interrupted download.
    fn unpack_cached(&self, context: &Context, package: &Package) -> Result<PathBuf, Failure> {
        cache::file(context, self.manager, package)?;
        self.unpack(context, package)
    }

    fn unpack(&self, context: &Context, package: &Package) -> Result<PathBuf, Failure> {
        let directory = self.directory.join(self.name);
        fs::create_dir_all(&directory).map_err(|error| cannot("create", &directory, &error))?;
        self.manager.unpack(context, package, self.name, &directory)
    }
}
