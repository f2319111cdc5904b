//! The name by which people know the cluster of an inventory.

use std::path::Path;

use super::cluster;
use crate::inventory::is_host_list;

/// Names that inventories and kubeconfigs have everywhere.
const GENERIC: &[&str] = &[
    "admin",
    "all",
    "ansible",
    "cluster",
    "clusters",
    "config",
    "etc",
    "hosts",
    "inventories",
    "inventory",
    "k8s",
    "kube",
    "kubeconfig",
    "kubernetes",
    "nodes",
    "static",
];

/// Returns the name of the cluster that has these inventory sources: that of the file or directory, or of the first
/// directory above it that is not called `inventory` or the like. For `cluster:KUBECONFIG`, it can also be the name
/// of the context or the address of the API. Lists of hosts have no name.
pub(crate) fn cluster_name(sources: &[String]) -> Option<String> {
    sources.iter().find_map(|source| match cluster::from_source(source) {
        Some(cluster) => cluster.name(),
        None if is_host_list(source) => None,
        None => path_name(Path::new(source)),
    })
}

/// Returns the first name on the way from a path to the root that tells something.
pub(super) fn path_name(path: &Path) -> Option<String> {
    let path = std::path::absolute(path).ok()?;
    let Some(named) =
        path.ancestors().find(|part| stem(part).is_some_and(|name| !is_generic(&name)))
    else {
        return stem(&path);
    };
    // That is the name of the user.
    stem(named).filter(|_| std::env::var_os("HOME").is_none_or(|home| named != Path::new(&home)))
}

/// Returns the name of a directory, or that of a file without its extension.
pub(super) fn stem(path: &Path) -> Option<String> {
    let name = if path.is_dir() { path.file_name() } else { path.file_stem() };
    name.map(|name| name.to_string_lossy().into_owned())
}

pub(super) fn is_generic(name: &str) -> bool {
    GENERIC.contains(&name.trim_start_matches('.').to_lowercase().as_str())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn name_is_that_of_the_file_or_its_directory() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = |name: &str| directory.path().join(name);
        fs::create_dir_all(path("berlin/inventory")).expect("made");
        fs::create_dir_all(path("prod.eu")).expect("made");
        let kubeconfig = "{apiVersion: v1, kind: Config, current-context: kubernetes-admin@kubernetes, \
            clusters: [{name: kubernetes, cluster: {server: 'https://api.oslo.example:6443'}}]}";
        fs::write(path("admin.conf"), kubeconfig).expect("written");
        let name = |source: &str| {
            cluster_name(&[source.replace("DIR", &directory.path().display().to_string())])
        };
        for (source, expected) in [
            ("DIR/test.yml", "test"),
            ("DIR/prod.eu", "prod.eu"),
            ("DIR/berlin/hosts.yml", "berlin"),
            ("DIR/berlin/inventory/hosts.ini", "berlin"),
            ("/etc/ansible/hosts", "hosts"),
            ("cluster:DIR/admin.conf", "api.oslo.example"),
            ("cluster:DIR/oslo.conf", "oslo"),
            ("cluster:DIR/admin.conf?context=rome", "rome"),
        ] {
            assert_eq!(name(source).as_deref(), Some(expected), "{source}");
        }
        assert_eq!(name("a,b,"), None);
        assert_eq!(
            cluster_name(&["a,".to_owned(), "x/rome.yml".to_owned()]).as_deref(),
            Some("rome")
        );
    }
}
