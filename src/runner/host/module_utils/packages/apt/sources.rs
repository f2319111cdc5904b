//! Repositories of apt: their files, and the packages in repositories that are not configured.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use super::{Apt, keys};
use crate::module_utils::files::cannot;
use crate::module_utils::packages::sources::{files_in, with_minor};
use crate::module_utils::packages::{Address, Available, KUBERNETES, KeyQuery, Source, names};
use crate::module_utils::{Context, Failure, commands, dpkg};

/// Returns the files with repositories of Kubernetes' packages, the keys that they refer to, and the priorities of
/// these packages.
pub(super) fn files(root: &Path, addresses: &BTreeSet<String>) -> Vec<PathBuf> {
    let mut found = BTreeSet::new();
    let mut files = vec![PathBuf::from("etc/apt/sources.list")];
    files.extend(files_in(root, "etc/apt/sources.list.d", &["list", "sources"]));
    for file in files {
        let text = fs::read_to_string(root.join(&file)).unwrap_or_default();
        if addresses.iter().any(|address| text.contains(address.as_str())) {
            found.extend(keys(&text));
            found.insert(file);
        }
    }
    for file in files_in(root, "etc/apt/preferences.d", &["", "pref"]) {
        let text = fs::read_to_string(root.join(&file)).unwrap_or_default();
        if KUBERNETES.iter().any(|name| text.contains(name)) {
            found.insert(file);
        }
    }
    found.into_iter().filter(|path| root.join(path).is_file()).collect()
}

/// Returns the keys below `/etc/apt` that a file refers to.
fn keys(text: &str) -> Vec<PathBuf> {
    let words = text.split(|c: char| c.is_whitespace() || matches!(c, '=' | '[' | ']' | ','));
    let words = words.filter_map(|word| word.strip_prefix('/'));
    words.filter(|word| word.starts_with("etc/apt/")).map(PathBuf::from).collect()
}

/// Returns the addresses of the repositories from which apt installs Kubernetes' packages.
pub(super) fn addresses(context: &Context) -> BTreeSet<String> {
    let names = names::candidates(context, &Apt, &KUBERNETES);
    let policy = commands::command(context, "apt-cache")
        .and_then(|apt_cache| apt_cache.arg("policy").args(names).run());
    parse_policy(&policy.map(|output| output.stdout).unwrap_or_default())
}

/// Parses the output of `apt-cache policy`: `        500
/// https://pkgs.k8s.io/core:/stable:/v1.30/deb  Packages`.
fn parse_policy(text: &str) -> BTreeSet<String> {
    let addresses = text.lines().filter_map(|line| {
        let mut words = line.split_whitespace();
        words.next()?.parse::<i32>().ok()?;
        words.next().filter(|word| word.contains(":/")).map(|word| word.trim_end_matches('/'))
    });
    addresses.map(str::to_owned).collect()
}

/// Replaces these addresses in the text of a file.
pub(super) fn replace(text: &str, addresses: &BTreeSet<String>, address: Address<'_>) -> String {
    let mut text = text.to_owned();
    for old in addresses {
        let new = match address {
            Address::Minor(minor) => with_minor(old, minor),
            Address::Url(new) => Some(new.trim_end_matches('/').to_owned()),
        };
        if let Some(new) = new.filter(|new| new != old) {
            text = replace_whole(&text, old, &new);
        }
    }
    text
}

/// Replaces an address where it is not the beginning of a longer one.
fn replace_whole(text: &str, old: &str, new: &str) -> String {
    let mut replaced = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(old) {
        let is_whole = after.chars().next().is_none_or(|next| next == '/' || next.is_whitespace());
        replaced.push_str(before);
        replaced.push_str(if is_whole { new } else { old });
        rest = after;
    }
    replaced + rest
}

/// Returns the options with which apt uses only one file of sources and keeps the lists of others.
pub(super) fn only(file: &Path) -> [String; 6] {
    let file = format!("Dir::Etc::SourceList={}", file.display());
    let options = [&file, "Dir::Etc::SourceParts=-", "APT::Get::List-Cleanup=0"];
    let [file, parts, cleanup] = options.map(str::to_owned);
    ["-o".to_owned(), file, "-o".to_owned(), parts, "-o".to_owned(), cleanup]
}

/// Reads the lists of repositories that are not configured, in a directory of their own.
pub(super) fn available(
    context: &Context,
    names: &[String],
    sources: &[Source],
) -> Result<Available, Failure> {
    let configured = addresses(context);
    let mut found = Available::new();
    let mut unreached = None;
    for (index, source) in sources.iter().enumerate() {
        let directory = context.scratch.join(format!("sources-{index}"));
        let text = only_kubernetes(source, &configured);
        let mut copy = Source { path: source.path.clone(), text };
        let keyrings = keys::named_keyrings(&copy);
        // The upgrade renews such a key before it uses the repository.
        for keyring in &keyrings {
            let renewed =
                keyring.read(context, KeyQuery::default()).and_then(|keys| keys.expiry()?.renewed);
            let Some((renewed, name)) = renewed.zip(keyring.path.file_name()) else { continue };
            let path = directory.join(name);
            let written = fs::create_dir_all(&directory).and_then(|()| fs::write(&path, renewed));
            written.map_err(|error| cannot("write", &path, &error))?;
            copy.text =
                copy.text.replace(&*keyring.path.to_string_lossy(), &path.to_string_lossy());
        }
        let file = copy.write_to(&directory)?;
        let lists = directory.join("lists");
        let partial = lists.join("partial");
        fs::create_dir_all(&partial).map_err(|error| cannot("create", &partial, &error))?;
        let mut options = only(&file).to_vec();
        for option in [
            format!("Dir::State::Lists={}", lists.display()),
            // The directory is not accessible to apt's own user.
            "APT::Sandbox::User=root".to_owned(),
            "Dir::Cache::PkgCache=".to_owned(),
            "Dir::Cache::SrcPkgCache=".to_owned(),
        ] {
            options.extend(["-o".to_owned(), option]);
        }
        let updated = dpkg::apt_get(context).args(&options).arg("update").run()?;
        let what = format!("cannot read the repositories in /{}", source.path.display());
        if !updated.success() {
            return Err(dpkg::explain(&what, &updated));
        }
        for (name, versions) in dpkg::available_with(context, &options, names)? {
            found.entry(name).or_default().extend(versions);
        }
        let _ = fs::remove_dir_all(&directory);
        // apt only warns of a server that does not answer.
        let warning = updated.stderr.lines().find(|line| line.starts_with("W: Failed to fetch"));
        unreached = unreached.or(warning.map(|line| format!("{what}: {}", &line["W: ".len()..])));
    }
    match unreached.filter(|_| found.values().all(Vec::is_empty)) {
        Some(message) => Err(Failure::new(message)),
        None => Ok(found),
    }
}

/// Leaves out the other lines of a file such as `/etc/apt/sources.list`, whose package lists are large.
fn only_kubernetes(source: &Source, configured: &BTreeSet<String>) -> String {
    // A line may have another minor version than the configured repository.
    let any_minor = |text: &str| with_minor(text, 0).unwrap_or_else(|| text.to_owned());
    let configured: Vec<_> = configured.iter().map(|address| any_minor(address)).collect();
    let is_kubernetes = |line: &&str| {
        let line = any_minor(line);
        configured.iter().any(|address| line.contains(address))
    };
    let lines: String = source.text.split_inclusive('\n').filter(is_kubernetes).collect();
    let has_lines = source.path.extension().is_some_and(|end| end == "list");
    if has_lines && !lines.is_empty() { lines } else { source.text.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "https://pkgs.k8s.io/core:/stable:/v1.33/deb";
    const POLICY: &str = "kubeadm:\n  Installed: 1.30.2-1.1\n  Version table:\n *** 1.30.2-1.1 500\n        500 https://pkgs.k8s.io/core:/stable:/v1.30/deb  Packages\n        100 /var/lib/dpkg/status\n";

    fn replaced(text: &str, old: &str, address: Address<'_>) -> String {
        replace(text, &[old.to_owned()].into(), address)
    }

    #[test]
    fn repository_is_found_with_its_key() {
        let root = tempfile::tempdir().expect("create temporary directory");
        let write = |path: &str, text: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().expect("parent")).expect("create");
            fs::write(path, text).expect("write file");
        };
        write("etc/apt/sources.list", "deb http://deb.example.org/debian bookworm main\n");
        write(
            "etc/apt/sources.list.d/kubernetes.list",
            "deb [signed-by=/etc/apt/keyrings/kubernetes.gpg] \
             https://pkgs.k8s.io/core:/stable:/v1.30/deb/ /\n",
        );
        write("etc/apt/keyrings/kubernetes.gpg", "a key");
        let addresses = parse_policy(POLICY);
        assert_eq!(addresses.len(), 1);
        let expected =
            ["etc/apt/keyrings/kubernetes.gpg", "etc/apt/sources.list.d/kubernetes.list"];
        assert_eq!(files(root.path(), &addresses), expected.map(PathBuf::from));
    }

    #[test]
    fn only_the_minor_version_is_replaced() {
        let minor = Address::Minor(34);
        let line = format!("deb [signed-by=/etc/apt/keyrings/kubernetes.gpg] {OLD}/ /\n");
        assert_eq!(replaced(&line, OLD, minor), line.replace("v1.33", "v1.34"));
        let stanza = format!("Types: deb\nURIs: {OLD}\nSuites: /\n");
        assert_eq!(replaced(&stanza, OLD, minor), stanza.replace("v1.33", "v1.34"));
        let mirror = "http://mirror.example/k8s/v1.33";
        let lines = format!("deb {mirror} /\ndeb {mirror}-tests /\n# since v1.33\n");
        let expected = "deb http://mirror.example/k8s/v1.34 /\ndeb http://mirror.example/k8s/v1.33-tests /\n# since v1.33\n";
        assert_eq!(replaced(&lines, mirror, minor), expected);
        // One repository for all versions.
        let all = "deb http://mirror.example/kubernetes /\n";
        assert_eq!(replaced(all, "http://mirror.example/kubernetes", minor), all);
    }

    #[test]
    fn address_is_replaced_as_a_whole() {
        let text = format!("deb {OLD}/ /\n");
        let new = Address::Url("http://mirror.example/v1.34/");
        assert_eq!(replaced(&text, OLD, new), "deb http://mirror.example/v1.34/ /\n");
    }

    #[test]
    fn only_lines_of_kubernetes_are_read() {
        let line = format!("deb {OLD}/ /\n");
        let text = format!("deb http://deb.example.org/debian bookworm main\n{line}");
        let list = Source { path: "etc/apt/sources.list".into(), text: text.clone() };
        let configured = parse_policy(POLICY);
        assert_eq!(only_kubernetes(&list, &configured), line);
        assert_eq!(only_kubernetes(&list, &BTreeSet::new()), text);
    }
}
