//! The debug log: requests, commands and signals, on this machine and on hosts.
//!
//! Events name what is done, never its data: arguments, bodies and output can contain secrets.

use std::ffi::{OsStr, OsString};
use std::path::Path;

use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt::{self, MakeWriter};
use tracing_subscriber::layer::SubscriberExt;

/// Programs whose first words are subcommands, not data.
const WITH_SUBCOMMANDS: [&str; 11] = [
    "apt-get",
    "apt-mark",
    "crictl",
    "ctr",
    "dnf",
    "etcdctl",
    "etcdutl",
    "kubeadm",
    "kubectl",
    "systemctl",
    "zypper",
];

/// Writes the events of this process, each as a line with its time. Does nothing the second time.
pub fn start(writer: impl for<'a> MakeWriter<'a> + Send + Sync + 'static) {
    let lines = fmt::layer().with_writer(writer).with_level(false).with_target(false);
    // Libraries log headers and bodies.
    let own = Targets::new().with_target("kup_", Level::DEBUG);

    let subscriber = tracing_subscriber::registry().with(lines.log_internal_errors(false));
    tracing::subscriber::set_global_default(subscriber.with(own)).ok();
}

/// Returns the name of a program with its subcommands, such as `kubeadm upgrade apply`.
pub fn command_name(program: &OsStr, arguments: &[OsString]) -> String {
    let name = Path::new(program).file_name().unwrap_or(program).to_string_lossy();
    let count = if WITH_SUBCOMMANDS.contains(&&*name) { 2 } else { 0 };

    let words = arguments.iter().map_while(|word| word.to_str());
    let subcommands = words.take_while(|word| is_subcommand(word)).take(count);
    std::iter::once(&*name).chain(subcommands).collect::<Vec<_>>().join(" ")
}

fn is_subcommand(word: &str) -> bool {
    !word.starts_with('-') && word.chars().all(|c| c.is_ascii_lowercase() || c == '-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn command_name_has_no_data() {
        for (command, expected) in [
            ("/usr/bin/kubeadm upgrade apply v1.33.4", "kubeadm upgrade apply"),
            ("kubeadm join --token abcdef", "kubeadm join"),
            ("etcdctl user add secret", "etcdctl user add"),
            ("etcdctl --password secret get", "etcdctl"),
            ("echo secret", "echo"),
        ] {
            let words: Vec<_> = command.split(' ').map(OsString::from).collect();
            assert_eq!(command_name(&words[0], &words[1..]), expected);
        }
    }
}
