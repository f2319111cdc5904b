//! Edits in the kubelet's unit. Its files belong to the packages, which replace them without asking. systemd prefers a
//! file of the same name in /etc.

use std::fs;
use std::path::{Path, PathBuf};

use kup_host::module_utils::files::{cannot, write_private};
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, Failure, dpkg, packages};

const PROGRAMS: [&str; 2] = ["kubeadm", "kubelet"];
const OF_PACKAGES: [&str; 2] = ["/usr/lib/systemd/system", "/lib/systemd/system"];
const OF_USER: &str = "/etc/systemd/system";

/// Returns the edited files that are in effect.
pub(super) fn edited(context: &Context) -> Vec<PathBuf> {
    let is_unit = |file: &Path| copy_of(file).is_some();
    // The precheck reports a package manager that does not answer.
    let names = packages::installed_names(context).unwrap_or_default();
    let packages = PROGRAMS.map(|program| names.get(program).map_or(program, String::as_str));

    let mut files: Vec<_> =
        packages.iter().flat_map(|name| dpkg::modified(context, name, is_unit)).collect();
    let rpm = Process::new("rpm").args(["--verify", "--nodeps", "--noscripts"]).args(packages);
    files.extend(changed_files(&rpm.in_context(context).run().unwrap_or_default().stdout));

    files.retain(|file| copy_of(file).is_some_and(|copy| fs::symlink_metadata(copy).is_err()));
    files
}

/// Returns the files for which rpm reports another checksum.
fn changed_files(report: &str) -> Vec<PathBuf> {
    let changed = report.lines().filter(|line| line.as_bytes().get(2) == Some(&b'5'));
    changed.filter_map(|line| line.split_whitespace().last().map(PathBuf::from)).collect()
}

/// Returns the path of the copy that overrides a file of a package.
pub fn copy_of(file: &Path) -> Option<PathBuf> {
    let name = OF_PACKAGES.iter().find_map(|directory| file.strip_prefix(directory).ok())?;
    Some(Path::new(OF_USER).join(name))
}

pub(super) fn keep(file: &Path) -> Result<(), Failure> {
    let Some(copy) = copy_of(file) else { return Ok(()) };
    let directory = copy.parent().unwrap_or(&copy);
    fs::create_dir_all(directory).map_err(|error| cannot("create", directory, &error))?;
    let unreadable = |error| cannot("read", file, &error);
    let mode = fs::metadata(file).map_err(unreadable)?.permissions();
    write_private(&copy, &mut fs::read(file).map_err(unreadable)?.as_slice())?;
    fs::set_permissions(&copy, mode).map_err(|error| cannot("set the mode of", &copy, &error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_units_of_packages_get_a_copy() {
        let report = "??5?????? c /etc/default/kubelet\n\
            S.5....T.    /usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf\n\
            .M.......    /usr/lib/systemd/system/kubelet.service\nmissing     /usr/share/doc/kubelet\n";
        let copies: Vec<_> = changed_files(report).iter().filter_map(|it| copy_of(it)).collect();
        assert_eq!(copies, [Path::new("/etc/systemd/system/kubelet.service.d/10-kubeadm.conf")]);
    }
}
