//! Values in the manifest of a static pod, however it is formatted.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

use crate::{flags, tree};

/// A manifest that cannot be parsed has no values.
#[derive(Debug, Default)]
pub struct Manifest {
    volumes: Json,
    container: Json,
    flags: Map<String, Json>,
    annotations: Json,
}

/// A file or directory of the host in the container.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Mount {
    pub from: PathBuf,
    pub to: PathBuf,
}

impl Manifest {
    /// Reads the container with the name of the component, or else the first.
    pub(crate) fn parse(component: &str, text: &str) -> Self {
        Self::new(component, &tree::read(text).unwrap_or_default())
    }

    pub fn new(component: &str, pod: &Json) -> Self {
        let container = pod["spec"]["containers"][Self::container_index(component, pod)].clone();
        let flags = flags::parse(&flags::command_line(&container)).1;
        let annotations = pod["metadata"]["annotations"].clone();
        Self { volumes: pod["spec"]["volumes"].clone(), container, flags, annotations }
    }

    /// Returns the position of the container with the name of the component, or else that of the first.
    pub fn container_index(component: &str, pod: &Json) -> usize {
        let mut containers = entries(&pod["spec"]["containers"]);
        containers.position(|container| container["name"] == component).unwrap_or(0)
    }

    pub(crate) fn has_container(&self) -> bool {
        !self.container.is_null()
    }

    pub(crate) fn container_name(&self) -> Option<&str> {
        self.container["name"].as_str()
    }

    pub(crate) fn image(&self) -> Option<&str> {
        self.container["image"].as_str()
    }

    pub(crate) fn annotation(&self, name: &str) -> Option<&str> {
        self.annotations[name].as_str()
    }

    pub(crate) fn command(&self) -> Vec<String> {
        flags::command_line(&self.container)
    }

    /// Returns the variables of the container. Those that the kubelet takes from elsewhere are empty.
    pub(crate) fn environment(&self) -> BTreeMap<String, String> {
        let variables = entries(&self.container["env"]).filter_map(|variable| {
            let value = variable["value"].as_str().unwrap_or_default();
            Some((variable["name"].as_str()?.to_owned(), value.to_owned()))
        });
        variables.collect()
    }

    /// Returns the files and directories of the host that the container mounts.
    pub(crate) fn mounts(&self) -> impl Iterator<Item = Mount> {
        entries(&self.container["volumeMounts"]).filter_map(|mount| {
            let volume = entries(&self.volumes).find(|volume| volume["name"] == mount["name"])?;
            let mut from = PathBuf::from(volume["hostPath"]["path"].as_str()?);
            from.extend(mount["subPath"].as_str().filter(|path| !path.is_empty()));
            Some(Mount { from, to: mount["mountPath"].as_str()?.into() })
        })
    }

    pub(crate) fn flag_names(&self) -> impl Iterator<Item = &str> {
        self.flags.keys().map(String::as_str)
    }

    /// Returns the URL at which the kubelet asks whether the container is ready, or else whether it is alive.
    pub(crate) fn probe_url(&self) -> Option<String> {
        let get = ["readinessProbe", "livenessProbe"]
            .iter()
            .find_map(|probe| self.container[probe].get("httpGet"))?;
        let named = entries(&self.container["ports"]).find(|port| port["name"] == get["port"]);
        let port = named.map_or(&get["port"], |port| &port["containerPort"]).as_u64()?;

        let scheme = get["scheme"].as_str().unwrap_or("http").to_lowercase();
        let host = match get["host"].as_str().unwrap_or("127.0.0.1") {
            host if host.contains(':') => format!("[{host}]"),
            host => host.to_owned(),
        };
        Some(format!("{scheme}://{host}:{port}{}", get["path"].as_str().unwrap_or("/")))
    }

    /// Returns the last value of a flag, which is the one in effect.
    pub fn flag(&self, name: &str) -> Option<&str> {
        flags::values(self.flags.get(name)?).last()
    }

    /// Returns the path on the host of the file or directory in a flag.
    pub(crate) fn host_path(&self, flag: &str) -> Option<PathBuf> {
        Some(self.locate(Path::new(self.flag(flag)?)))
    }

    /// Returns the path on the host for one in the container.
    pub fn locate(&self, inside: &Path) -> PathBuf {
        let mounted = self.mounts().filter_map(|mount| {
            let rest = inside.strip_prefix(&mount.to).ok()?;
            Some((rest.components().count(), mount.from.join(rest).components().collect()))
        });
        mounted.min().map_or_else(|| inside.to_owned(), |(_, path)| path)
    }
}

fn entries(list: &Json) -> impl Iterator<Item = &Json> {
    list.as_array().into_iter().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_from_json_with_a_sidecar_and_a_moved_volume() {
        let text = r#"{"spec": {"volumes": [{"name": "data", "hostPath": {"path": "/restored"}}], "containers": [
            {"name": "side", "image": "side:1"},
            {"name": "etcd", "image": "etcd:3.5.16-0", "volumeMounts": [{"name": "data", "mountPath": "/var/lib/etcd"}],
             "command": ["etcd", "--name=a", "--data-dir", "/var/lib/etcd", "--wal-dir=/var/lib/etcd-wal", "--name=b"]}]}}"#;
        let manifest = Manifest::parse("etcd", text);
        assert_eq!((manifest.image(), manifest.flag("name")), (Some("etcd:3.5.16-0"), Some("b")));
        assert_eq!(
            manifest.host_path("data-dir").map(PathBuf::into_os_string),
            Some("/restored".into())
        );
        assert_eq!(manifest.host_path("wal-dir"), Some("/var/lib/etcd-wal".into()));
        assert_eq!(Manifest::parse("etcd", "{").image(), None);
    }
}
