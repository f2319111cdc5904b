//! Removed API versions in manifests on disk.

use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

use serde_yaml::Value as Yaml;

use super::conversion;
use crate::upgrade::precheck::releases::apis::{self, Removal};

/// An object in a removed API version.
#[derive(Clone, Debug)]
pub(crate) struct Outdated {
    pub removal: &'static Removal,
    /// Line of its `apiVersion`, from 1.
    pub line: usize,
    /// API version that replaces it, and that the target serves.
    pub instead: Option<&'static str>,
    /// Reason why it cannot be converted automatically.
    pub obstacle: Option<&'static str>,
}

/// Returns the YAML and JSON files below a directory, templates of Helm charts included, sorted by path.
pub(crate) fn find_manifests(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let mut directories = vec![directory.to_owned()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory)? {
            let entry = entry?;
            let path = entry.path();
            let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
            let extension = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
            // Symbolic links to directories could form a loop.
            if entry.file_type()?.is_dir() {
                directories.extend((!is_hidden).then_some(path));
            } else if matches!(&*extension, "yml" | "yaml" | "json" | "tpl") && path.is_file() {
                files.push(path);
            }
        }
    }
    files.sort();
    Ok(files)
}

/// Top-level keys of a YAML document. Others are not read, so that templates can be checked too.
pub(super) struct Document<'a> {
    pub api_version: &'a str,
    pub kind: &'a str,
    /// Indices of its lines.
    lines: Range<usize>,
    /// Index of the line with `apiVersion`.
    line: usize,
}

/// Returns the documents that have an API version and a kind.
pub(super) fn documents(text: &str) -> Vec<Document<'_>> {
    let mut found = Vec::new();
    let mut first = 0;
    let (mut api_version, mut kind) = (None, None);
    let count = text.lines().count();
    for (index, line) in text.lines().chain(["---"]).enumerate() {
        if line.starts_with("---") {
            if let (Some((line, api_version)), Some(kind)) = (api_version.take(), kind.take()) {
                let lines = first..index.min(count);
                found.push(Document { api_version, kind, lines, line });
            }
            first = index + 1;
        } else if let Some(value) = line.strip_prefix("apiVersion:") {
            api_version = Some((index, plain(value)));
        } else if let Some(value) = line.strip_prefix("kind:") {
            kind = Some(plain(value));
        }
    }
    found
}

/// Returns a scalar without quotes and comments.
fn plain(value: &str) -> &str {
    let value = value.split(" #").next().unwrap_or_default();
    value.trim().trim_matches(['"', '\''])
}

/// Returns the objects in a manifest that the target no longer serves, and the manifest in which all that
/// can be converted are replaced.
pub(crate) fn check(text: &str, target: u32) -> (Vec<Outdated>, String) {
    let lines: Vec<_> = text.lines().collect();
    if text.trim_start().starts_with('{') {
        return (items(&lines, 0, target), text.to_owned());
    }
    let mut found = Vec::new();
    let mut converted = Vec::new();
    let mut next = 0;
    for document in documents(text) {
        let own = lines.get(document.lines.clone()).unwrap_or_default();
        if document.kind == "List" {
            found.extend(items(own, document.lines.start, target));
            continue;
        }
        let Some(mut outdated) = find(document.api_version, document.kind, target) else {
            continue;
        };
        outdated.line = document.line + 1;
        if let Some(instead) = outdated.instead {
            match conversion::convert(&own.join("\n"), document.api_version, instead) {
                Ok(text) => {
                    let before = lines.get(next..document.lines.start).unwrap_or_default();
                    converted.extend(before.iter().map(|line| (*line).to_owned()));
                    converted.extend(text.lines().map(str::to_owned));
                    next = document.lines.end;
                }
                Err(obstacle) => outdated.obstacle = Some(obstacle),
            }
        }
        found.push(outdated);
    }
    converted.extend(lines.iter().skip(next).map(|line| (*line).to_owned()));
    let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let mut converted = converted.join(end);
    if text.ends_with('\n') {
        converted.push_str(end);
    }
    (found, converted)
}

/// Returns the outdated objects in a list, or in a JSON file. They are not converted.
fn items(lines: &[&str], first: usize, target: u32) -> Vec<Outdated> {
    let Ok(object) = serde_yaml::from_str::<Yaml>(&lines.join("\n")) else { return Vec::new() };
    let items = object.get("items").and_then(Yaml::as_sequence);
    let items = items.map_or(std::slice::from_ref(&object), Vec::as_slice).iter();
    let mut place = lines.iter().enumerate();
    items
        .filter_map(|item| {
            let text = |key: &str| item.get(key).and_then(Yaml::as_str);
            let version = text("apiVersion")?;
            let line =
                place.find(|(_, line)| line.contains("apiVersion") && line.contains(version));
            let outdated = find(version, text("kind")?, target)?;
            let obstacle = Some("only YAML files without lists are converted");
            Some(Outdated {
                line: first + line.map_or(0, |(index, _)| index) + 1,
                obstacle,
                ..outdated
            })
        })
        .collect()
}

/// Returns the removal of a kind, if the target does not serve it, and the version that it serves.
fn find(api_version: &str, kind: &str, target: u32) -> Option<Outdated> {
    let gone = |version: &str| apis::find(version, kind).filter(|one| one.minor <= target);
    let removal = gone(api_version)?;
    let mut instead = removal.instead;
    // The replacement may have been removed too.
    while let Some(next) = instead.and_then(gone) {
        instead = next.instead;
    }
    Some(Outdated { removal, line: 0, instead, obstacle: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn api_version_is_replaced_and_the_rest_remains() {
        let text = "# Nightly import\r\napiVersion: batch/v1beta1 # old\r\nkind: CronJob\r\n---\r\napiVersion: v1\r\nkind: ConfigMap\r\n";
        let (found, converted) = check(text, 25);
        assert_eq!((found.len(), found[0].line, found[0].instead), (1, 2, Some("batch/v1")));
        assert_eq!(converted, text.replace("batch/v1beta1", "batch/v1"));
        assert!(check(text, 24).0.is_empty());
    }

    #[test]
    fn replacement_is_served_by_the_target() {
        let text = "apiVersion: flowcontrol.apiserver.k8s.io/v1beta1\nkind: FlowSchema\n";
        assert_eq!(check(text, 26).0[0].instead, Some("flowcontrol.apiserver.k8s.io/v1beta2"));
        assert_eq!(check(text, 36).0[0].instead, Some("flowcontrol.apiserver.k8s.io/v1"));
    }

    #[test]
    fn objects_in_lists_and_templates_are_found_but_not_converted() {
        let list = "kind: List\napiVersion: v1\nitems:\n- apiVersion: v1\n  kind: Pod\n- apiVersion: policy/v1beta1\n  kind: PodSecurityPolicy\n";
        let (found, converted) = check(list, 25);
        assert_eq!((found[0].line, found[0].instead, converted.as_str()), (6, None, list));
        let json = r#"{"apiVersion": "batch/v1beta1", "kind": "CronJob"}"#;
        assert_eq!(check(json, 25).0.len(), 1);
        let template = "apiVersion: extensions/v1beta1\nkind: Ingress\nspec:\n  backend: {serviceName: {{ .Release.Name }}}\n";
        let (found, converted) = check(template, 22);
        assert!(found[0].obstacle.is_some() && converted == template, "{converted}");
    }
}
