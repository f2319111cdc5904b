//! Installs packages that are held: releases them, installs, and holds them again.
//!
//! A single script runs all three steps, and continues if the task is stopped, the connection is lost or the agent is
//! killed. If the host itself goes down, a marker file names the packages to hold again.

use std::fs;
use std::path::{Path, PathBuf};

use super::PackageManager;
use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, Failure};

/// Marker file with the packages to hold again. It survives a reboot of the host. Its name is from the time when only
/// apt had one.
const MARKER: &str = "/var/lib/kup-play/apt-hold-in-progress";

/// Arguments: the marker, seconds to wait for the package manager, the commands that hold and release packages, the
/// packages to hold after a success and after a failure, those to release, and the command that installs. Each list is
/// one argument. zypper ends with a code above 100 if it has a remark about a success.
const SCRIPT: &str = r#"
trap '' HUP INT TERM
marker=$1 seconds=$2 hold=$3 release=$4 wanted=$5 held=$6
shift 6
try() {
    [ "$2" ] || return 0
    left=$seconds
    until eval "$1 \$2" >&2; do
        [ "$left" -gt 0 ] || return 1
        left=$((left - 1)); sleep 1
    done
}
try "$release" "$held"; rc=$?
if [ "$rc" -eq 0 ]; then
    "$@"; rc=$?
fi
case $rc in
0 | 102 | 103 | 106 | 107) installed=1 again=$wanted ;;
*) installed='' again=$held ;;
esac
if try "$hold" "$again"; then rm -f "$marker"; elif [ "$installed" ]; then rc=100; fi
exit "$rc"
"#;

pub(super) struct Transaction<'a> {
    /// Shell commands that hold packages, and that release them. The names of the packages are appended.
    pub hold: &'a str,
    pub release: &'a str,
    /// Packages to release for the installation, and to hold again.
    pub held: &'a [String],
    /// Packages to hold after a success, in addition.
    pub new: &'a [String],
    /// Held packages that the installation removes.
    pub removed: &'a [String],
    pub lock_timeout: u64,
    pub environment: &'a [(&'a str, &'a str)],
}

impl Transaction<'_> {
    /// Runs the command that installs.
    pub(super) fn run(&self, context: &Context, command: &[String]) -> Result<Output, Failure> {
        let marker = marker(context);
        if !self.held.is_empty() {
            write_marker(&marker, self.held)?;
        }
        let mut wanted = [self.held, self.new].concat();
        wanted.retain(|name| !self.removed.contains(name));
        let mut script = Process::shell(SCRIPT)
            .in_context(context)
            .uninterrupted()
            .args(["install-held", &marker.to_string_lossy(), &self.lock_timeout.to_string()])
            .args([self.hold, self.release])
            .args([wanted.join(" "), self.held.join(" ")])
            .args(command);
        for (name, value) in self.environment {
            script = script.env(*name, *value);
        }
        script.run()
    }
}

/// Returns the path of the marker file. Tests have their own, because they run at the same time.
fn marker(context: &Context) -> PathBuf {
    if cfg!(test) { context.scratch.join("marker") } else { PathBuf::from(MARKER) }
}

/// Holds the packages that an interrupted installation left released when the host went down.
pub(super) fn recover(context: &Context, manager: &dyn PackageManager) -> Result<(), Failure> {
    let marker = marker(context);
    let Ok(text) = fs::read_to_string(&marker) else {
        return Ok(());
    };
    let names: Vec<String> = text.lines().map(str::to_owned).collect();
    let present: Vec<_> = manager.installed(context, &names)?.into_keys().collect();
    manager.set_held(context, &present, true)?;
    match fs::remove_file(&marker) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(Failure::new(format!("cannot remove {}: {error}", marker.display())))
        }
        _ => Ok(()),
    }
}

fn write_marker(marker: &Path, names: &[String]) -> Result<(), Failure> {
    let error =
        |error: std::io::Error| Failure::new(format!("cannot write {}: {error}", marker.display()));
    let dir = marker.parent().map(PathBuf::from).unwrap_or_default();
    fs::create_dir_all(&dir).map_err(error)?;
    fs::write(marker, names.join("\n")).map_err(error)?;
    // Written to disk before the first package is released.
    fs::File::open(marker).and_then(|file| file.sync_all()).map_err(error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::packages::Apt;
    use crate::module_utils::testing::FakeHost;

    fn host(apt_get: &str) -> FakeHost {
        FakeHost::new().program("apt-get", apt_get).program("apt-mark", "")
    }

    fn install(host: &FakeHost) -> Output {
        let transaction = Transaction {
            hold: "apt-mark hold",
            release: "apt-mark unhold",
            held: &["kubelet".to_owned()],
            new: &["kubeadm".to_owned()],
            removed: &[],
            lock_timeout: 0,
            environment: &[],
        };
        let command = ["apt-get", "install", "kubeadm=1.21.2-00"].map(str::to_owned);
        transaction.run(&host.context, &command).expect("run")
    }

    #[test]
    fn packages_are_held_after_an_installation() {
        for (end, code) in [("", 0), ("exit 102", 102)] {
            let host = host(&format!("echo done; {end}"));
            let output = install(&host);
            assert_eq!((output.rc, output.stdout.as_str()), (code, "done\n"));
            let expected = [
                "apt-mark unhold kubelet",
                "apt-get install kubeadm=1.21.2-00",
                "apt-mark hold kubelet kubeadm",
            ];
            assert_eq!(host.log(), expected);
            assert!(!marker(&host.context).exists());
        }
    }

    #[test]
    fn held_packages_are_held_again_after_a_failure() {
        let host = host("exit 100");
        assert_eq!(install(&host).rc, 100);
        assert_eq!(host.log().last().map(String::as_str), Some("apt-mark hold kubelet"));
        assert!(!marker(&host.context).exists());
    }

    #[test]
    fn installation_fails_when_packages_cannot_be_held() {
        let host = host("").program("apt-mark", "[ $1 != hold ]");
        assert_eq!(install(&host).rc, 100);
        assert!(marker(&host.context).exists());
    }

    #[test]
    fn packages_are_held_when_the_script_is_terminated() {
        let host = host("kill -TERM $PPID; kill -HUP $PPID; sleep 0.2");
        assert_eq!(install(&host).rc, 0);
        assert_eq!(host.log().last().map(String::as_str), Some("apt-mark hold kubelet kubeadm"));
    }

    #[test]
    fn packages_are_held_again_after_the_host_went_down() {
        let host = host("kill -KILL $PPID").program("dpkg-query", "echo kubelet ii 1.20.2-00");
        assert!(!install(&host).success());
        assert_eq!(fs::read_to_string(marker(&host.context)).expect("marker"), "kubelet");
        recover(&host.context, &Apt).expect("recover");
        assert_eq!(host.log().last().map(String::as_str), Some("apt-mark hold kubelet"));
        assert!(!marker(&host.context).exists());
    }
}
