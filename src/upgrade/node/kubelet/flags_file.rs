//! The kubelet's flags in kubeadm-flags.env. Some upgrades write the file anew to remove a flag, and keep only what they
//! can parse.

use std::fs;
use std::sync::LazyLock;

use regex::{Captures, Regex};

use crate::layout::Root;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::write_private;

pub const FILE: &str = "/var/lib/kubelet/kubeadm-flags.env";
const VARIABLE: &str = "KUBELET_KUBEADM_ARGS=\"";

/// The content of the file.
#[derive(Debug, PartialEq)]
pub struct FlagsFile {
    /// The kubelet's flags.
    pub words: Vec<String>,
    /// The text without them.
    pub frame: String,
}

impl FlagsFile {
    /// Returns `None` unless the text has kubeadm's variable once, with a value in quotes.
    pub fn parse(text: &str) -> Option<Self> {
        let [before, rest] = text.split(VARIABLE).collect::<Vec<_>>()[..] else { return None };
        let (value, after) = rest.split_once('"')?;
        let words = value.split_whitespace().map(str::to_owned).collect();
        Some(Self { words, frame: format!("{before}{VARIABLE}\"{after}") })
    }

    pub fn text(&self) -> String {
        self.frame.replacen(VARIABLE, &format!("{VARIABLE}{}", self.words.join(" ")), 1)
    }
}

pub(crate) fn read(root: Root) -> String {
    fs::read_to_string(root.path(FILE)).unwrap_or_default()
}

/// Restores everything but the flags that kubeadm has removed on purpose.
pub(crate) fn restore(root: Root, before: &str) -> Result<(), Failure> {
    match restored(before, &read(root)) {
        Some(text) => write_private(&root.path(FILE), &mut text.as_bytes()),
        None => Ok(()),
    }
}

fn restored(before: &str, after: &str) -> Option<String> {
    static OBSOLETE: LazyLock<Regex> = LazyLock::new(|| {
        let names =
            "container-runtime|container-runtime-endpoint|network-plugin|pod-infra-container-image";
        Regex::new(&format!(r#"(--(?:{names})=)[^\s"']* ?"#)).expect("a valid pattern")
    });
    let kept = OBSOLETE.replace_all(before, |found: &Captures| {
        let now = OBSOLETE.captures_iter(after).find(|now| now[1] == found[1]);
        now.map_or_else(String::new, |now| format!("{} ", now[0].trim_end()))
    });
    let words = |text: &str| {
        let words = text.split(|c: char| c.is_whitespace() || c == '"' || c == '\'');
        words.filter(|word| !word.is_empty()).map(str::to_owned).collect::<Vec<_>>()
    };
    let now = words(after);
    words(&kept).iter().any(|word| !now.contains(word)).then(|| kept.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_obsolete_flags_may_disappear() {
        let before =
            "KUBELET_KUBEADM_ARGS=\"--pod-infra-container-image=pause:3.10 --node-labels=a=b\"\n";
        let after = "KUBELET_KUBEADM_ARGS=\"--node-labels=a=b\"\n";
        assert_eq!((restored(before, before), restored(before, after)), (None, None));
        let with_proxy = format!("{before}HTTPS_PROXY=http://proxy:3128\n");
        assert_eq!(
            restored(&with_proxy, after),
            Some(format!("{after}HTTPS_PROXY=http://proxy:3128\n"))
        );
    }
}
