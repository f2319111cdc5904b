//! Swap, disks and static pod manifests of a host.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde_json::Value as Json;

use super::facts::Manifest;
use crate::kubeconfig::Kubeconfig;
use crate::object::Object;
use crate::{kubelet, layout};
use kup_host::module_utils::{Context, commands};

/// Returns the server in the kubelet's kubeconfig.
pub(super) fn kubelet_server() -> Option<String> {
    Kubeconfig::server(Path::new(layout::KUBELET_CONF))
}

/// Returns whether the IDs for user namespaces include the last one. It asks for them as the kubelet does.
pub(super) fn maps_last_id(context: &Context) -> bool {
    let ranges = commands::query(context, "getsubids", [layout::KUBELET]);
    ranges.is_some_and(|ranges| includes_last_id(&ranges))
        && commands::query(context, "getent", ["passwd", layout::KUBELET]).is_some()
}

/// Reads a line such as `0: kubelet 65536 7208960`.
fn includes_last_id(range: &str) -> bool {
    let start_and_count = range.split_whitespace().skip(2).take(2).flat_map(str::parse::<u32>);
    start_and_count.map(u64::from).sum::<u64>() > u64::from(u32::MAX)
}

/// Returns whether a path is on a file system that is mounted read-only, or would be.
pub(super) fn is_read_only(path: &Path) -> bool {
    let stat = path.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
    stat.is_some_and(|stat| stat.f_flag.contains(rustix::fs::StatVfsMountFlags::RDONLY))
}

/// Returns the total size of the files in a directory in bytes. Ignores files that are removed
/// meanwhile.
pub(super) fn dir_size(dir: &Path) -> u64 {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries
        .map(|entry| match entry.metadata() {
            Ok(metadata) if metadata.is_dir() => dir_size(&entry.path()),
            Ok(metadata) => metadata.blocks() * 512,
            Err(_) => 0,
        })
        .sum()
}

/// Returns the files that the kubelet reads as static pod manifests: all whose names do not begin
/// with a dot.
pub(super) fn manifests() -> Vec<Manifest> {
    in_dir(Path::new(
        kubelet::configuration().static_pod_path.as_deref().unwrap_or(layout::MANIFESTS),
    ))
}

fn in_dir(dir: &Path) -> Vec<Manifest> {
    let mut found: Vec<_> = fs::read_dir(dir)
        .into_iter()
        .flatten()
        .flatten()
        .filter(|entry| entry.path().is_file())
        .filter_map(|entry| {
            let file = entry.file_name().into_string().ok()?;
            let text = fs::read_to_string(entry.path()).unwrap_or_default();
            (!file.starts_with('.')).then(|| Manifest {
                pod: pod_name(&text),
                refers_to_api: refers_to_api(&text),
                file,
            })
        })
        .collect();
    found.sort_by(|a, b| a.file.cmp(&b.file));
    found
}

fn refers_to_api(text: &str) -> bool {
    const KEYS: [&str; 10] = [
        "configMap",
        "configMapKeyRef",
        "configMapRef",
        "imagePullSecrets",
        "persistentVolumeClaim",
        "secret",
        "secretKeyRef",
        "secretRef",
        "serviceAccountName",
        "serviceAccountToken",
    ];
    fn has_key(value: &Json) -> bool {
        let is_set = |value: &Json| {
            !(value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty))
        };
        match value {
            Json::Object(fields) => fields.iter().any(|(key, value)| {
                key != "metadata"
                    && (KEYS.contains(&key.as_str()) && is_set(value) || has_key(value))
            }),
            Json::Array(entries) => entries.iter().any(has_key),
            _ => false,
        }
    }
    pod_name(text).is_some() && serde_yaml::from_str(text).is_ok_and(|pod| has_key(&pod))
}

fn pod_name(text: &str) -> Option<String> {
    let Object { kind, metadata, .. } = Object::from(&serde_yaml::from_str(text).ok()?);
    (kind == "Pod" && !metadata.name.is_empty()).then_some(metadata.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifests_exclude_hidden_files() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        let write = |name: &str, text: &str| {
            fs::write(dir.path().join(name), text).expect("write file");
        };
        write("etcd.yaml", "apiVersion: v1\nkind: Pod\nmetadata: {name: etcd}\n");
        write(".etcd.yaml.swp", "x");
        write("notes.txt", "not a pod");
        let found = in_dir(dir.path());
        let names: Vec<_> = found.iter().map(|m| (m.file.as_str(), m.pod.as_deref())).collect();
        assert_eq!(names, [("etcd.yaml", Some("etcd")), ("notes.txt", None)]);
    }

    #[test]
    fn size_of_a_directory_has_its_files() {
        let dir = tempfile::tempdir().expect("create temporary directory");
        fs::write(dir.path().join("file"), vec![1; 5000]).expect("write file");
        assert!(dir_size(dir.path()) >= 5000);
    }

    #[test]
    fn references_to_the_api_are_found_in_the_spec() {
        let refers = |spec: &str| {
            refers_to_api(&format!(
                "{{kind: Pod, metadata: {{name: a, labels: {{secret: b}}}}, spec: {spec}}}"
            ))
        };

        assert!(refers("{containers: [{env: [{valueFrom: {secretKeyRef: {name: a}}}]}]}"));
        assert!(!refers("{imagePullSecrets: [], volumes: [{name: secret, hostPath: {path: /a}}]}"));
    }

    #[test]
    fn range_includes_the_last_id_only_if_it_ends_there() {
        assert!(includes_last_id("0: kubelet 65536 4294901760\n"));
        assert!(!includes_last_id("0: kubelet 65536 4294836224\n"));
    }
}
