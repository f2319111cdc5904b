//! Creates home directories that useradd does not create.

use std::fs;
use std::io;
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::Path;

use super::User;
use super::account::Account;
use crate::module_utils::files::{cannot, failed};
use crate::module_utils::{Context, Failure};

const LOGIN_DEFS: &str = "/etc/login.defs";

impl User {
    /// Creates the home directory if its parents are missing, which useradd does not support.
    pub(crate) fn create_home_parents(&self) -> Result<bool, Failure> {
        let Some(home) = self.home.as_ref().filter(|_| self.create_home.0) else {
            return Ok(false);
        };
        if home.parent().is_none_or(Path::is_dir) {
            return Ok(false);
        }
        self.make_home(home)?;
        Ok(true)
    }

    /// Creates the home directory of an account if it is missing.
    pub(crate) fn ensure_home(
        &self,
        account: &Account,
        context: &Context,
    ) -> Result<bool, Failure> {
        let home = self.home.as_deref().unwrap_or(&account.home);
        if home.exists() || !self.create_home.0 {
            return Ok(false);
        }
        if !context.check {
            self.make_home(home)?;
            give(home, account.uid, account.gid)?;
        }
        Ok(true)
    }

    fn make_home(&self, home: &Path) -> Result<(), Failure> {
        let skeleton = self.skeleton.as_ref().map_or("/etc/skel", |skeleton| &skeleton.0);
        let skeleton = Path::new(skeleton);
        let error = |error: io::Error| cannot("create", home, &error);
        fs::create_dir_all(home).map_err(error)?;
        if skeleton.is_dir() {
            copy_tree(skeleton, home).map_err(error)?;
        }
        if let Ok(text) = fs::read_to_string(LOGIN_DEFS) {
            let mode = fs::Permissions::from_mode(home_mode(&text));
            fs::set_permissions(home, mode).map_err(error)?;
        }
        Ok(())
    }
}

/// Returns the mode for home directories from `login.defs`.
fn home_mode(text: &str) -> u32 {
    let value = |name: &str| {
        let line = text.lines().rev().find_map(|line| line.strip_prefix(name))?;
        u32::from_str_radix(line.strip_prefix([' ', '\t'])?.trim(), 8).ok()
    };
    value("HOME_MODE").or_else(|| Some(0o777 & !value("UMASK")?)).unwrap_or(0o755)
}

fn copy_tree(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        let kind = entry.file_type()?;
        if kind.is_symlink() {
            symlink(fs::read_link(entry.path())?, target)?;
        } else if kind.is_dir() {
            fs::create_dir(&target)?;
            fs::set_permissions(&target, entry.metadata()?.permissions())?;
            copy_tree(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Sets the owner of a directory recursively. Does not follow symbolic links, which could lead
/// anywhere.
pub(super) fn give(path: &Path, uid: u32, gid: u32) -> Result<(), Failure> {
    let error = |error: io::Error| failed("chown failed", path, &error);
    lchown(path, Some(uid), Some(gid)).map_err(error)?;
    if !path.symlink_metadata().map_err(error)?.is_dir() {
        return Ok(());
    }
    for entry in fs::read_dir(path).map_err(error)? {
        give(&entry.map_err(error)?.path(), uid, gid)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn home_mode_takes_precedence_over_umask() {
        assert_eq!(home_mode("UMASK\t\t077\n"), 0o700);
        assert_eq!(home_mode("HOME_MODE\t0750\nUMASK 022\n"), 0o750);
        assert_eq!(home_mode("#HOME_MODE 0700\n"), 0o755);
    }
}
