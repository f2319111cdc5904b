//! The repositories of Kubernetes from before pkgs.k8s.io. One of them had all versions up to 1.28. They were closed in March
//! 2024, but mirrors of them still work.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::PackageManager;
use super::rpm::repositories::Section;
use super::sources::{Source, files_in};
use crate::module_utils::Context;

/// The suite of apt, and the directories of rpm for each architecture.
const MARKS: [&str; 2] = ["kubernetes-xenial", "/kubernetes-el7-"];
const CLOSED: [&str; 3] = ["apt.kubernetes.io", "yum.kubernetes.io", "packages.cloud.google.com"];
const DIRECTORIES: [&str; 3] = ["etc/apt/sources.list.d", "etc/yum.repos.d", "etc/zypp/repos.d"];

/// A file that defines such a repository.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Former {
    /// Without a leading slash.
    pub file: PathBuf,
    /// False for a mirror.
    pub is_closed: bool,
}

impl Former {
    /// First minor version that has a repository on pkgs.k8s.io.
    pub const REPLACED_SINCE: u32 = 24;

    /// Finds it on this host, unless the host also has a new repository. All packages of the former ones have the revision 0.
    pub fn in_use(context: &Context, manager: &dyn PackageManager) -> Option<Self> {
        let former = Self::find(Path::new("/"))?;
        let offered = manager.available(context, &["kubeadm".to_owned()]).unwrap_or_default();
        let mut versions = offered.values().flatten();
        versions
            .all(|version| version.ends_with("-00") || version.ends_with("-0"))
            .then_some(former)
    }

    /// Finds the first such file below `root`.
    fn find(root: &Path) -> Option<Self> {
        Self::sources(root).iter().find_map(|source| {
            let entry = entries(source).into_iter().find(|entry| is_former(entry))?;
            let is_closed = CLOSED.iter().any(|host| entry.contains(&format!("//{host}")));
            Some(Self { file: source.path.clone(), is_closed })
        })
    }

    /// Returns all such files below `root`.
    pub fn sources(root: &Path) -> Vec<Source> {
        let files = DIRECTORIES
            .iter()
            .flat_map(|directory| files_in(root, directory, &["list", "sources", "repo"]));
        let files = files.chain([PathBuf::from("etc/apt/sources.list")]);
        let sources = files.filter_map(|file| Source::read_all(root, &[file]).ok()?.pop());
        sources.filter(|source| entries(source).iter().any(|entry| is_former(entry))).collect()
    }

    /// Returns a file with the repository at `address` in the place of the former one. apt finds its key in `keyring`.
    pub fn replace(source: &Source, address: &str, keyring: &Path) -> Source {
        let (address, keyring) = (address.trim_end_matches('/'), keyring.display());
        let replace = |entry: String| match extension(source) {
            _ if !is_former(&entry) => entry,
            "repo" => {
                entry.split_inclusive('\n').filter_map(|line| in_section(line, address)).collect()
            }
            "sources" => {
                format!("Types: deb\nURIs: {address}/\nSuites: /\nSigned-By: {keyring}\n\n")
            }
            // The new repositories have no source packages.
            _ if entry.trim_start().starts_with("deb-src") => String::new(),
            _ => format!("deb [signed-by={keyring}] {address}/ /\n"),
        };
        Source {
            path: source.path.clone(),
            text: entries(source).into_iter().map(replace).collect(),
        }
    }
}

fn extension(source: &Source) -> &str {
    source.path.extension().and_then(|extension| extension.to_str()).unwrap_or_default()
}

/// Splits a file into its lines, stanzas or sections, with their line ends.
fn entries(source: &Source) -> Vec<String> {
    let text = source.text.replace("\r\n", "\n");
    match extension(source) {
        "repo" => Section::all(&text).into_iter().map(Section::into_text).collect(),
        "sources" => text.split_inclusive("\n\n").map(str::to_owned).collect(),
        _ => text.split_inclusive('\n').map(str::to_owned).collect(),
    }
}

fn is_former(entry: &str) -> bool {
    let mut code = entry.lines().map(|line| line.split('#').next().unwrap_or_default());
    let is_off =
        |line: &str| matches!(&*line.replace(' ', "").to_lowercase(), "enabled=0" | "enabled:no");
    !code.clone().any(is_off) && code.any(|line| MARKS.iter().any(|mark| line.contains(mark)))
}

/// Returns a line of a section for another address. The former `gpgkey` has two addresses, also on two lines.
fn in_section(line: &str, address: &str) -> Option<String> {
    match line.split('=').next().unwrap_or_default().trim() {
        "baseurl" => {
            Some(format!("baseurl={address}/\ngpgkey={address}/repodata/repomd.xml.key\n"))
        }
        name if name == "gpgkey" || name.contains("://") && !name.starts_with('#') => None,
        _ => Some(line.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Returns whether a file has a closed repository, and its text with the new one.
    fn replaced(file: &str, text: &str) -> Option<(bool, String)> {
        let root = tempfile::tempdir().expect("a directory");
        let path = root.path().join(file);
        fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        fs::write(path, text).expect("written");

        let former = Former::find(root.path())?;
        let source = Former::sources(root.path()).pop()?;
        Some((former.is_closed, Former::replace(&source, "https://new/", Path::new("/key")).text))
    }

    #[test]
    fn only_the_former_entry_is_replaced() {
        let (debian, new) =
            ("deb http://deb.example stable main\n", "deb [signed-by=/key] https://new/ /\n");
        let closed = format!("{debian}deb https://apt.kubernetes.io/ kubernetes-xenial main\r\n");
        assert_eq!(
            replaced("etc/apt/sources.list", &closed),
            Some((true, format!("{debian}{new}")))
        );

        let stanza = "Types: deb\nURIs: https://mirror.example/apt\nSuites: kubernetes-xenial\n";
        let expected = "Types: deb\nURIs: https://new/\nSuites: /\nSigned-By: /key\n\n";
        assert_eq!(
            replaced("etc/apt/sources.list.d/k.sources", stanza),
            Some((false, expected.into()))
        );

        let section = "[kubernetes]\nbaseurl=https://packages.cloud.google.com/yum/repos/kubernetes-el7-$basearch\n\
            gpgkey=https://a.example/yum-key.gpg\n  https://a.example/rpm-key.gpg\nexclude=kubelet\n";
        let expected = "[kubernetes]\nbaseurl=https://new/\ngpgkey=https://new/repodata/repomd.xml.key\nexclude=kubelet\n";
        assert_eq!(replaced("etc/yum.repos.d/k.repo", section), Some((true, expected.into())));
    }

    #[test]
    fn disabled_entries_and_other_repositories_of_google_are_left_alone() {
        let list = "# deb https://apt.kubernetes.io/ kubernetes-xenial main\n\
            deb https://packages.cloud.google.com/apt cloud-sdk main\n";
        let section =
            "[k]\nbaseurl=https://yum.kubernetes.io/repos/kubernetes-el7-x86_64\nenabled = 0\n";

        assert_eq!(replaced("etc/apt/sources.list", list), None);
        assert_eq!(replaced("etc/yum.repos.d/k.repo", section), None);
    }
}
