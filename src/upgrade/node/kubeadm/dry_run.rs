//! Parser for the output of `--dry-run`.

use std::collections::BTreeMap;

/// Returns the files of a dry run with their contents.
pub(super) fn files(stdout: &str) -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    let mut current: Option<(String, String)> = None;
    for line in stdout.lines() {
        if let Some(path) = parse_path(line) {
            files.extend(current.replace((path.to_owned(), String::new())));
        } else if let Some((_, contents)) = &mut current {
            match line.strip_prefix('\t') {
                Some(line) => {
                    contents.push_str(line);
                    contents.push('\n');
                }
                None => files.extend(current.take()),
            }
        }
    }
    files.extend(current);
    files
}

/// Returns the path of a file. Some messages of kubeadm have no line end, so that it does not always
/// begin the line.
fn parse_path(line: &str) -> Option<&str> {
    line.split_once("[dryrun] Would write file \"")?.1.strip_suffix("\" with content:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_parsed_from_the_output() {
        let files = files(include_str!("../../../../tests/data/kubeadm/1.21.2-apply-dry-run.txt"));
        let manifest = &files["/etc/kubernetes/manifests/kube-scheduler.yaml"];
        assert!(manifest.starts_with("apiVersion: v1\n"));
        assert!(manifest.contains("image: k8s.gcr.io/kube-scheduler:v1.21.2\n"));
        assert_eq!(files.len(), 4);
    }

    #[test]
    fn files_are_found_behind_other_messages() {
        let files = files(include_str!("../../../../tests/data/kubeadm/1.34.9-apply-dry-run.txt"));
        let expected = [
            "/etc/kubernetes/manifests/kube-apiserver.yaml",
            "/etc/kubernetes/manifests/kube-controller-manager.yaml",
            "/etc/kubernetes/manifests/kube-scheduler.yaml",
            "/var/lib/kubelet/config.yaml",
            "/var/lib/kubelet/instance-config.yaml",
        ];
        assert!(files.keys().eq(expected), "{:?}", files.keys());
    }
}
