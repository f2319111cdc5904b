//! The configuration of containerd, as far as it concerns images.

use std::fs;
use std::path::Path;

use crate::module_utils::{Context, commands, processes};

/// Default directory of containerd 2 for its mirrors.
const HOSTS: &str = "/etc/containerd/certs.d";

/// The output of `containerd config dump`.
pub(crate) struct Containerd(String);

impl Containerd {
    /// Returns None on a host without containerd.
    pub(crate) fn read(context: &Context) -> Option<Self> {
        let dump = commands::command(context, "containerd").ok()?.args(["config", "dump"]);
        Some(Self(dump.run().ok()?.stdout))
    }

    /// Returns the values of a key, in any section.
    fn values<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let pairs = self.0.lines().filter_map(|line| line.trim().split_once(" = "));
        pairs.filter(move |(own, _)| *own == key).map(|(_, value)| value.trim_matches(['"', '\'']))
    }

    /// Returns the image of its sandboxes. Version 2 has another key.
    pub(super) fn sandbox_image(&self) -> Option<&str> {
        self.values("sandbox_image").chain(self.values("sandbox")).find(|image| !image.is_empty())
    }

    /// Returns the directory in which it has its mirrors.
    pub(super) fn hosts_directory(&self) -> Option<&str> {
        let paths = self.values("config_path").flat_map(|value| value.split(':'));
        paths.chain([HOSTS]).find(|path| Path::new(path).is_dir())
    }

    /// Returns whether it has credentials of its own for any registry.
    pub(crate) fn has_login(&self) -> bool {
        self.0.lines().any(|line| line.ends_with(".auth]") || line.contains(".auths."))
    }

    /// Returns whether it runs, and connects to a registry without a mirror or a proxy.
    pub(crate) fn pulls_directly(&self, registry: &str) -> bool {
        let has_section = self.0.lines().any(|line| {
            line.contains(".mirrors.") && (line.contains(registry) || line.contains('*'))
        });
        let with_port = registry.split_once(':').map(|(host, port)| format!("{host}_{port}_"));
        let has_hosts = self.hosts_directory().is_some_and(|directory| {
            let mut names = [registry, "_default"].into_iter().chain(with_port.as_deref());
            names.any(|name| Path::new(directory).join(name).exists())
        });

        let process = processes::outside_of_containers("containerd").next();
        let environment = process.and_then(|id| fs::read(format!("/proc/{id}/environ")).ok());
        let has_no_proxy = environment.is_some_and(|variables| {
            !String::from_utf8_lossy(&variables).to_lowercase().contains("_proxy=")
        });
        has_no_proxy && !has_section && !has_hosts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sandbox_image_is_read_from_both_versions() {
        for dump in ["  sandbox_image = \"pause:3\"\n", "sandboxer = 'a'\n  sandbox = 'pause:3'\n"]
        {
            assert_eq!(Containerd(dump.to_owned()).sandbox_image(), Some("pause:3"), "{dump}");
        }
    }
}
