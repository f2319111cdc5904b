//! Tells from the words of a test's step whether it can disturb a cluster.

use std::path::Path;

/// Beginnings of the names of the commands and playbooks that the witness follows.
const WATCHED: [&str; 4] = ["upgrade", "rollback", "restore", "recover"];
/// Commands and playbooks that stop nothing.
const HARMLESS: [&str; 8] =
    ["backup", "init", "plan", "precheck", "report", "status", "verify", "versions"];
/// Programs and subcommands with which scripts change or stop something that runs.
const DISTURBING: &str = "apply cordon delete drain edit label patch replace scale set taint \
    disable reboot restart stop kill pkill join renew reset \
    apt-get cp dd ip iptables mount mv rm sed tag tee";

/// Effect of a command of kup-play on a cluster.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Effect {
    /// It can run during a watch.
    Harmless,
    /// It can disturb the cluster, or is unknown.
    Disturbs,
    /// It upgrades, rolls back, restores or recovers the cluster.
    Watched,
    /// It has the effect of the run that it continues.
    Resumes,
}

impl Effect {
    pub(super) fn from_command(line: &str) -> Self {
        // A shell or another program may start kup-play, and `etcd` has subcommands.
        let is_prefix = |word: &&str| ["-c", "etcd"].contains(word) || word.ends_with("kup-play");
        let words: Vec<_> = line.split_whitespace().skip_while(is_prefix).collect();
        let name = words.first().and_then(|word| Path::new(word).file_stem()?.to_str());
        let name = name.unwrap_or_default();

        if HARMLESS.contains(&name) || words.contains(&"--check") || words.contains(&"-C") {
            Self::Harmless
        } else if name == "resume" {
            Self::Resumes
        } else if WATCHED.iter().any(|start| name.starts_with(start)) && !words.contains(&"--trial")
        {
            Self::Watched
        } else {
            Self::Disturbs
        }
    }
}

/// Returns whether a script for a host, which may call kubectl, can disturb the cluster.
pub(super) fn can_disturb(script: &str) -> bool {
    let mut words =
        script.split(|letter: char| letter.is_whitespace() || ";&|()'\"".contains(letter));
    words.any(|word| DISTURBING.split_whitespace().any(|disturbing| disturbing == word))
}
