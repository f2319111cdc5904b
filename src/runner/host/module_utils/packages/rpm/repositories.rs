//! The files with the repositories of dnf and zypper.

use std::fs;
use std::path::{Path, PathBuf};

use crate::module_utils::packages::sources::{files_in, with_minor};
use crate::module_utils::packages::{Address, Source};
use crate::module_utils::{Context, Failure};

/// A section of a file, with its title and the ends of its lines.
#[derive(Clone, Debug)]
pub(crate) struct Section(String);

impl Section {
    /// Splits a file. The first section has what precedes the first title.
    pub(crate) fn all(text: &str) -> Vec<Self> {
        let mut sections = vec![Self(String::new())];
        for line in text.split_inclusive('\n') {
            match sections.last_mut() {
                Some(section) if !line.trim_start().starts_with('[') => section.0.push_str(line),
                _ => sections.push(Self(line.to_owned())),
            }
        }
        sections
    }

    pub(crate) fn into_text(self) -> String {
        self.0
    }

    fn id(&self) -> Option<&str> {
        self.0.lines().next()?.trim().strip_prefix('[')?.strip_suffix(']')
    }

    pub(super) fn value(&self, name: &str) -> Option<&str> {
        self.0.lines().find_map(|line| value(line, name))
    }

    /// Returns whether its name or its address is that of Kubernetes' packages.
    fn looks_like_kubernetes(&self) -> bool {
        let Some((id, url)) = self.id().zip(self.value("baseurl")) else { return false };
        let text = format!("{id} {url}").to_lowercase();
        let has = |words: &[&str]| words.iter().any(|word| text.contains(word));
        has(&["kubernetes", "k8s", "/core:/stable:/"]) && !has(&["cri-o", "crio"])
    }

    fn is_disabled(&self) -> bool {
        self.value("enabled").is_some_and(|value| crate::boolean::parse(value) == Some(false))
    }

    /// Returns its text with another address, also of its key.
    fn switched(&self, address: Address<'_>) -> String {
        let replace = |line: &str| {
            let is_base = value(line, "baseurl").is_some();
            match address {
                Address::Url(new) => is_base.then(|| format!("baseurl={new}\n")),
                Address::Minor(minor) if is_base || value(line, "gpgkey").is_some() => {
                    with_minor(line, minor)
                }
                Address::Minor(_) => None,
            }
        };
        self.0
            .split_inclusive('\n')
            .map(|line| replace(line).unwrap_or_else(|| line.to_owned()))
            .collect()
    }
}

fn value<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    let (key, value) = line.split_once('=')?;
    (key.trim() == name).then(|| value.trim())
}

/// The repositories of Kubernetes: those that offer kubeadm. If none does, as when it is disabled or does not answer, they
/// are told by their names and addresses.
#[derive(Debug, Default)]
pub(crate) struct Repositories {
    /// IDs of those that offer kubeadm.
    pub offering: Vec<String>,
}

impl Repositories {
    /// Returns the files in a directory that may define them.
    pub(crate) fn files(&self, root: &Path, directory: &str) -> Vec<PathBuf> {
        let mut files = files_in(root, directory, &["repo"]);
        files.retain(|file| {
            let text = fs::read_to_string(root.join(file)).unwrap_or_default();
            text.contains("kubernetes")
                || text.contains("k8s")
                || Section::all(&text).iter().any(|section| self.offers(section))
        });
        files
    }

    /// Returns their sections in these files.
    pub(crate) fn sections(&self, sources: &[Source]) -> Vec<Section> {
        let all = sources.iter().flat_map(|source| Section::all(&source.text));
        let (offering, mut others): (Vec<_>, Vec<_>) =
            all.partition(|section| self.offers(section));
        others.retain(Section::looks_like_kubernetes);
        if offering.is_empty() { others } else { offering }
    }

    pub(crate) fn ids(&self, sources: &[Source]) -> Vec<String> {
        self.sections(sources).iter().filter_map(Section::id).map(str::to_owned).collect()
    }

    /// Returns the files with other addresses of these repositories.
    pub(crate) fn switched(&self, sources: &[Source], address: Address<'_>) -> Vec<Source> {
        let ids = self.ids(sources);
        let switch = |section: Section| match ids.iter().any(|id| section.id() == Some(id)) {
            true => section.switched(address),
            false => section.0,
        };
        let switched = sources.iter().map(|Source { path, text }| Source {
            path: path.clone(),
            text: Section::all(text).into_iter().map(switch).collect(),
        });
        switched.collect()
    }

    /// Returns the reason why the files in a directory have none that can be used.
    pub(crate) fn unusable(&self, root: &Path, directory: &str) -> Option<String> {
        let sections = self.sections(&Source::read_all(root, &self.files(root, directory)).ok()?);
        match sections.first() {
            None => Some(format!("no file in /{directory} has a repository of Kubernetes")),
            Some(first) if sections.iter().all(Section::is_disabled) => Some(format!(
                "the repository {} in /{directory} is disabled: set enabled=1, and exclude=kubeadm kubelet kubectl",
                first.id()?
            )),
            Some(_) => None,
        }
    }

    fn offers(&self, section: &Section) -> bool {
        self.offering.iter().any(|id| section.id() == Some(id))
    }
}

/// Writes the files to a directory of their own, for the option that names the one with repositories.
pub(crate) fn write_all(context: &Context, sources: &[Source]) -> Result<PathBuf, Failure> {
    let directory = context.scratch.join("repositories");
    let _ = fs::remove_dir_all(&directory);
    for source in sources {
        source.write_to(&directory)?;
    }
    Ok(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DIRECTORY: &str = "etc/yum.repos.d";

    fn switched(repositories: &Repositories, text: &str, address: Address<'_>) -> String {
        let source = Source { path: "k.repo".into(), text: text.to_owned() };
        repositories.switched(&[source], address).remove(0).text
    }

    fn root(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().expect("create temporary directory");
        fs::create_dir_all(root.path().join(DIRECTORY)).expect("create");
        for (name, text) in files {
            fs::write(root.path().join(DIRECTORY).join(name), text).expect("write file");
        }
        root
    }

    #[test]
    fn repository_is_replaced_with_its_key() {
        let text = "\
[base]
baseurl=https://mirror.example/v1.33/os
[kubernetes]
name=Kubernetes
baseurl=https://mirror.example/k8s/stable/v1.33/rpm/
gpgkey=https://mirror.example/k8s/stable/v1.33/rpm/repodata/repomd.xml.key
[cri-o]
baseurl=https://mirror.example/kubernetes/cri-o/v1.33/rpm/
";
        let switched = |address| switched(&Repositories::default(), text, address);

        assert_eq!(switched(Address::Minor(34)), text.replace("stable/v1.33", "stable/v1.34"));
        let own = "baseurl=https://mirror.example/k8s/stable/v1.33/rpm/\n";
        assert_eq!(switched(Address::Url("file:/k")), text.replace(own, "baseurl=file:/k\n"));
    }

    #[test]
    fn repository_that_offers_kubeadm_is_chosen_whatever_its_name() {
        let repositories = Repositories { offering: vec!["platform".to_owned()] };
        let [own, other] =
            ["[platform]\nbaseurl=file:/a/v1.33/\n", "[k8s-tools]\nbaseurl=file:/b/v1.33/\n"];

        let text = switched(&repositories, &format!("{own}{other}"), Address::Minor(34));

        assert_eq!(text, format!("{}{other}", own.replace("33", "34")));
        let root = root(&[("base.repo", "[base]\n"), ("own.repo", own)]);
        assert_eq!(
            repositories.files(root.path(), DIRECTORY),
            [Path::new(DIRECTORY).join("own.repo")]
        );
    }

    #[test]
    fn disabled_and_missing_repositories_are_reported() {
        let reason =
            |text| Repositories::default().unusable(root(&[("k.repo", text)]).path(), DIRECTORY);

        assert_eq!(reason("[kubernetes]\nbaseurl=file:/a\n"), None);
        let disabled = reason("[kubernetes]\nbaseurl=file:/a\nenabled = 0\n").expect("a reason");
        assert!(disabled.contains("kubernetes in /etc/yum.repos.d is disabled"), "{disabled}");
        assert!(reason("[base]\n").is_some_and(|reason| reason.starts_with("no file")));
    }
}
