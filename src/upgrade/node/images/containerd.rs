//! The version and the configuration of containerd.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::proxy;
use kup_host::module_utils::process::{Output, Process};
use kup_host::module_utils::{Context, Failure, commands, packages, processes};

pub(crate) const CONFIGURATION: &str = "/etc/containerd/config.toml";
/// Settings that containerd 2 does not have.
const REMOVED: [(&str, &str); 4] = [
    ("runtime_type", "io.containerd.runtime.v1.linux"),
    ("runtime_type", "io.containerd.runc.v1"),
    ("snapshotter", "aufs"),
    ("systemd_cgroup", "true"),
];
const TIMEOUT: Duration = Duration::from_secs(20);
/// Default directory of containerd 2 for its mirrors.
const HOSTS: &str = "/etc/containerd/certs.d";

/// The features in use that other versions of containerd lack, or get wrong.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Usage {
    /// None on a host without containerd.
    pub version: Option<String>,
    /// Its own warnings.
    pub deprecations: Vec<String>,
    /// Settings that version 2 does not have.
    pub removed: Vec<String>,
    /// Whether mirrors are in the configuration itself.
    pub has_inline_mirrors: bool,
    /// Whether `config_path` has several directories.
    pub has_several_directories: bool,
    /// Whether it has mirrors, and the host lacks the crictl that would test them.
    #[serde(default)]
    pub has_untested_mirrors: bool,
    /// Whether no package has installed it.
    #[serde(default)]
    pub is_unpackaged: bool,
}

impl Usage {
    pub(crate) fn read(context: &Context) -> Self {
        // A dump also has the defaults, which change with the version.
        let own = Containerd(fs::read_to_string(CONFIGURATION).unwrap_or_default());
        let program = commands::find(context, "containerd").zip(packages::of_host(context));
        Self {
            is_unpackaged: program.is_some_and(|(path, manager)| !manager.owns(context, &path)),
            version: version(context),
            deprecations: deprecations(context),
            has_untested_mirrors: own.has_mirrors() && commands::find(context, "crictl").is_none(),
            ..own.usage()
        }
    }
}

/// Returns the version of the installed program.
pub(crate) fn version(context: &Context) -> Option<String> {
    let output = commands::query(context, "containerd", ["--version"])?;
    Some(output.split_whitespace().nth(2)?.trim_start_matches('v').to_owned())
}

/// Returns what containerd says about the host's use of features that later versions lack. Versions before 1.6.27 and 1.7.12
/// do not tell.
pub(crate) fn deprecations(context: &Context) -> Vec<String> {
    let ctr = commands::command(context, "ctr");
    let words = ["deprecations", "list", "--format", "json"];
    let output = ctr.and_then(|ctr| ctr.args(words).timeout(TIMEOUT).run());
    output.map(|output| messages(&output.stdout)).unwrap_or_default()
}

fn messages(text: &str) -> Vec<String> {
    #[derive(Deserialize)]
    struct Warning {
        message: String,
    }

    let warnings: Vec<Warning> = serde_json::from_str(text).unwrap_or_default();
    warnings.into_iter().map(|warning| warning.message).collect()
}

/// All that the configuration of a running containerd depends on. Imported files take effect only with a restart.
#[derive(PartialEq)]
struct Source {
    program: PathBuf,
    processes: Vec<u32>,
    file: Option<Vec<u8>>,
}

/// The output of `containerd config dump`.
pub(crate) struct Containerd(String);

impl Containerd {
    /// Returns None on a host without containerd. Many steps ask, so the answer counts until containerd is edited or restarted.
    pub(crate) fn read(context: &Context) -> Option<Self> {
        static LAST: Mutex<Option<(Source, String)>> = Mutex::new(None);
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        let source = Source {
            program: commands::find(context, "containerd")?,
            processes: processes::by_program("containerd"),
            file: fs::read(CONFIGURATION).ok(),
        };
        if let Some((_, dump)) = last.as_ref().filter(|(known, _)| *known == source) {
            return Some(Self(dump.clone()));
        }

        let dump = Self::dump(commands::command(context, "containerd").ok()?).ok()?;
        *last =
            (dump.success() && !source.processes.is_empty()).then(|| (source, dump.stdout.clone()));
        Some(Self(dump.stdout))
    }

    /// Lets a containerd read its configuration, and print it with the defaults.
    pub(crate) fn dump(containerd: Process) -> Result<Output, Failure> {
        containerd.args(["config", "dump"]).with_query_timeout().run()
    }

    /// Returns the values of a key, in any section.
    fn values<'a>(&'a self, key: &'a str) -> impl Iterator<Item = &'a str> {
        let pairs = self.0.lines().filter_map(|line| line.trim().split_once(" = "));
        pairs.filter(move |(own, _)| *own == key).map(|(_, value)| value.trim_matches(['"', '\'']))
    }

    /// Returns the directory of its data. The key comes before those of all sections.
    pub(super) fn root(&self) -> Option<&str> {
        self.values("root").next().filter(|path| path.starts_with('/'))
    }

    /// Returns the image of its sandboxes. Version 2 has another key.
    pub(super) fn sandbox_image(&self) -> Option<&str> {
        self.values("sandbox_image").chain(self.values("sandbox")).find(|image| !image.is_empty())
    }

    /// Returns the path of runc, if it is not taken from `PATH`.
    pub(crate) fn runc(&self) -> Option<PathBuf> {
        let mut paths = self.values("BinaryName").chain(self.values("binaryName")).map(Path::new);
        paths.find(|path| path.is_absolute() && path.ends_with("runc")).map(Path::to_owned)
    }

    /// Returns the directory in which it has its mirrors.
    pub(super) fn hosts_directory(&self) -> Option<&str> {
        let paths = self.values("config_path").flat_map(|value| value.split(':'));
        paths.chain([HOSTS]).find(|path| Path::new(path).is_dir())
    }

    fn has_inline_mirrors(&self) -> bool {
        self.0.lines().any(|line| line.trim_start().starts_with('[') && line.contains(".mirrors."))
    }

    pub(crate) fn has_mirrors(&self) -> bool {
        self.has_inline_mirrors() || self.hosts_directory().is_some()
    }

    fn usage(&self) -> Usage {
        let removed =
            REMOVED.iter().filter(|(key, value)| self.values(key).any(|own| own == *value));
        Usage {
            removed: removed.map(|(key, value)| format!("{key} = {value}")).collect(),
            has_inline_mirrors: self.has_inline_mirrors(),
            has_several_directories: self.values("config_path").any(|value| value.contains(':')),
            ..Usage::default()
        }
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

        runs_without_proxy() && !has_section && !has_hosts
    }

    /// Returns whether it runs, and has no settings for registries that ctr would lack.
    pub(super) fn is_like_ctr(&self) -> bool {
        let has_own_settings = self.0.lines().any(|line| line.contains(".registry.configs."));
        runs_without_proxy() && !has_own_settings && !self.has_inline_mirrors() && !self.has_login()
    }
}

fn runs_without_proxy() -> bool {
    let process = processes::outside_of_containers("containerd").next();
    process.is_some_and(|process| {
        processes::environment(process).keys().all(|name| !proxy::is_of_proxy(name))
    })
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

    #[test]
    fn usage_is_read_from_settings_and_warnings() {
        let text = "[plugins.cri.registry.mirrors.\"docker.io\"]\n  snapshotter = \"aufs\"\n  # systemd_cgroup = true";
        let usage = Containerd(text.to_owned()).usage();
        assert!(usage.has_inline_mirrors && !usage.has_several_directories);
        assert_eq!(usage.removed, ["snapshotter = aufs"]);

        assert_eq!(messages(r#"[{"id": "a", "message": "The property"}]"#), ["The property"]);
        assert!(messages("").is_empty());
    }
}
