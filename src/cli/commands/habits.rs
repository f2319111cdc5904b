//! Hints for arguments that kubectl or kubeadm would understand.

use clap::error::{ContextKind, ErrorKind};

use crate::upgrade::path::TargetVersion;

pub(super) fn hint(command: &clap::Command, error: &clap::Error) -> Option<String> {
    let word = error
        .get(ContextKind::InvalidArg)
        .filter(|_| error.kind() == ErrorKind::UnknownArgument)?
        .to_string();
    let (option, value) = match word.as_str() {
        "--dry-run" => ("check", ""),
        "-o" | "--output" | "--json" => ("format", " json"),
        "--kubeconfig" => ("inventory", " cluster:KUBECONFIG"),
        "--context" => ("inventory", " 'cluster:?context=NAME'"),
        "--force" => ("yes", ", and --ignore ID for a finding"),
        "apply" | "--kubernetes-version" => ("to", " VERSION"),
        "plan" => ("check", ", or kup-play plan"),
        _ => TargetVersion::parse(&word).map(|_| ("to", " VERSION"))?,
    };
    let exists = command.get_arguments().any(|argument| argument.get_long() == Some(option));
    exists.then(|| format!("use --{option}{value}"))
}
