//! The program that the kubelet's systemd unit starts.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::module_utils::process::{Output, Process};
use crate::module_utils::{Context, commands};

const NAME: &str = "kubelet";
/// Number of scripts that may start each other.
const DEPTH: usize = 4;
/// Number of bytes of a script that are searched.
const SCRIPT: u64 = 64 * 1024;

/// Returns the path of the kubelet that the host's unit starts, also from a drop-in or through a script. Links are
/// not resolved.
pub fn kubelet(context: &Context) -> Option<PathBuf> {
    let show = Process::new("systemctl").args(["show", "-p", "ExecStart", NAME]);
    let shown = show.in_context(context).run().ok().filter(Output::success)?.stdout;
    from_command(context, &shown, DEPTH)
}

/// Finds the kubelet in a command line or a script.
fn from_command(context: &Context, text: &str, depth: usize) -> Option<PathBuf> {
    let words = text.split(|c: char| c.is_whitespace() || "\"'=;(){}`".contains(c));
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    let is_kubelet = |word: &&&str| Path::new(word).file_name().is_some_and(|name| name == NAME);
    for word in words.iter().filter(is_kubelet) {
        // A path that begins with a variable is not known, but its program may be in PATH.
        let path = if word.starts_with('/') { word } else { NAME };
        if let Some(path) = commands::find(context, path) {
            return through_script(context, path, depth);
        }
    }
    // The command is a script with another name.
    let programs = words.iter().filter(|word| word.starts_with('/'));
    let mut scripts = programs.filter_map(|word| commands::find(context, word));
    let depth = depth.checked_sub(1)?;
    scripts.find_map(|path| from_command(context, &script(&path)?, depth))
}

/// Returns the program that a script with the name of the kubelet starts, or the program itself.
fn through_script(context: &Context, path: PathBuf, depth: usize) -> Option<PathBuf> {
    match script(&path) {
        Some(text) if text.contains(NAME) => {
            from_command(context, &text, depth.checked_sub(1)?).filter(|found| *found != path)
        }
        _ => Some(path),
    }
}

/// Returns the text of a script without its first line and comments; `None` for other programs.
fn script(path: &Path) -> Option<String> {
    let mut bytes = Vec::new();
    fs::File::open(path).ok()?.take(SCRIPT).read_to_end(&mut bytes).ok()?;
    let text = String::from_utf8_lossy(bytes.strip_prefix(b"#!")?).into_owned();
    let lines = text.lines().skip(1).filter(|line| !line.trim_start().starts_with('#'));
    Some(lines.collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::programs::testing::Host;

    /// Returns what the unit of a host starts, with `ROOT` as its root.
    fn found(host: &Host, command: &str) -> Option<String> {
        host.program("bin/systemctl", &format!("echo '{}'", command.replace("ROOT", &host.root())));
        let path = kubelet(&host.context())?.display().to_string();
        Some(path.replace(&host.root(), ""))
    }

    #[test]
    fn kubelet_is_found_in_every_kind_of_command() {
        let host = Host::new();
        host.binary("opt/bin/kubelet");
        host.binary("bin/kubelet");
        host.program(
            "usr/start-kube",
            &format!("# not /bin/false\nexec {}/opt/bin/kubelet \"$@\"", host.root()),
        );
        host.program("usr/kubelet", &format!("exec {}/opt/bin/kubelet \"$@\"", host.root()));
        host.program("usr/loop", &format!("exec {}/usr/loop", host.root()));
        let systemd =
            "ExecStart={ path=PATH ; argv[]=PATH $KUBELET_ARGS ; ignore_errors=no ; pid=0 }";
        for (command, expected) in [
            (systemd.replace("PATH", "ROOT/opt/bin/kubelet"), Some("/opt/bin/kubelet")),
            (
                "argv[]=/bin/sh -c \"exec ROOT/opt/bin/kubelet $ARGS\" ;".to_owned(),
                Some("/opt/bin/kubelet"),
            ),
            ("argv[]=/usr/bin/env kubelet --v=2 ;".to_owned(), Some("/bin/kubelet")),
            (systemd.replace("PATH", "ROOT/usr/start-kube"), Some("/opt/bin/kubelet")),
            (systemd.replace("PATH", "ROOT/usr/kubelet"), Some("/opt/bin/kubelet")),
            (systemd.replace("PATH", "ROOT/usr/loop"), None),
            ("ExecStart=".to_owned(), None),
        ] {
            assert_eq!(found(&host, &command).as_deref(), expected, "{command}");
        }
    }
}
