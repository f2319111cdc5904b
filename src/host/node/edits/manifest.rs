//! Values in the manifest of a static pod, however it is formatted.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json};

use super::{document, flags};

/// A manifest that cannot be parsed has no values.
#[derive(Debug)]
pub struct Manifest {
    volumes: Json,
    container: Json,
    flags: Map<String, Json>,
}

impl Manifest {
    /// Reads the container with the name of the component, or else the first.
    pub fn parse(component: &str, text: &str) -> Self {
        let pod = document::read(text).unwrap_or_default();
        let container = pod["spec"]["containers"][Self::container_index(component, &pod)].clone();
        let flags = flags::parse(&document::command(&container)).1;
        Self { volumes: pod["spec"]["volumes"].clone(), container, flags }
    }

    /// Returns the position of the container with the name of the component, or else that of the first.
    pub(crate) fn container_index(component: &str, pod: &Json) -> usize {
        let mut containers = entries(&pod["spec"]["containers"]);
        containers.position(|container| container["name"] == component).unwrap_or(0)
    }

    pub fn image(&self) -> Option<&str> {
        self.container["image"].as_str()
    }

    pub fn command(&self) -> Vec<String> {
        document::command(&self.container)
    }

    pub fn flag_names(&self) -> impl Iterator<Item = &str> {
        self.flags.keys().map(String::as_str)
    }

    /// Returns the URL at which the kubelet asks whether the container is ready, or else whether it is alive.
    pub fn probe_url(&self) -> Option<String> {
        let get = ["readinessProbe", "livenessProbe"]
            .iter()
            .find_map(|it| self.container[it].get("httpGet"))?;
        let named = entries(&self.container["ports"]).find(|port| port["name"] == get["port"]);
        let port = named.map_or(&get["port"], |port| &port["containerPort"]).as_u64()?;
        let (scheme, host) =
            (get["scheme"].as_str().unwrap_or("http").to_lowercase(), get["host"].as_str());
        let host = match host.unwrap_or("127.0.0.1") {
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
    pub fn host_path(&self, flag: &str) -> Option<PathBuf> {
        let inside = Path::new(self.flag(flag)?);
        let mounted = entries(&self.container["volumeMounts"]).filter_map(|mount| {
            let rest = inside.strip_prefix(mount["mountPath"].as_str()?).ok()?;
            let volume = entries(&self.volumes).find(|volume| volume["name"] == mount["name"])?;
            let root = Path::new(volume["hostPath"]["path"].as_str()?)
                .join(mount["subPath"].as_str().unwrap_or(""));
            Some((rest.components().count(), root.join(rest).components().collect()))
        });
        Some(mounted.min().map_or_else(|| inside.to_owned(), |(_, path)| path))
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
