//! containerd's next start. It parses its configuration itself, but is not started: a second containerd would delete the
//! snapshots that it shares with the first. Files that the running process has read are proven, and are not examined.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::json;

use super::{Cause, Obstacle, has_changed, is_same_file, missing_image, unit_defect};
use crate::images::containerd::{CONFIGURATION, Containerd, version};
use crate::kubelet::runtime;
use crate::layout::Root;
use crate::unit_file::UnitFile;
use crate::{exit_reason, flags, partial};
use kup_host::module_utils::process::Process;
use kup_host::module_utils::{Context, commands, glob, processes};

const NAME: &str = "containerd";
/// The database of its images and containers, below its root.
const DATABASE: &str = "io.containerd.metadata.v1.bolt/meta.db";
/// Sections of the plugin for the kubelet: one in version 1, and two in version 2.
const CRI: [&str; 3] =
    ["io.containerd.grpc.v1.cri", "io.containerd.cri.v1.runtime", "io.containerd.cri.v1.images"];

/// The output of `containerd config dump`.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Dump {
    root: PathBuf,
    imports: Vec<PathBuf>,
    disabled_plugins: Vec<String>,
    grpc: Grpc,
    plugins: BTreeMap<String, toml::Table>,
    proxy_plugins: toml::Table,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Grpc {
    address: String,
}

/// A section of the plugin for the kubelet. Version 2 spreads these settings over two.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Cri {
    sandbox_image: String,
    pinned_images: PinnedImages,
    snapshotter: String,
    containerd: Runtimes,
    cni: Cni,
    registry: Registry,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PinnedImages {
    sandbox: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Runtimes {
    snapshotter: String,
    default_runtime_name: String,
    runtimes: BTreeMap<String, Runtime>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Runtime {
    options: Options,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Options {
    binary_name: String,
    systemd_cgroup: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Cni {
    bin_dir: String,
    bin_dirs: Vec<String>,
    conf_dir: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Registry {
    config_path: String,
    mirrors: toml::Table,
}

partial::structs! {
    /// A file for the network plugins, with either one or a list of them.
    struct Network {
        r#type: Option<String>,
        plugins: Vec<Network>,
    }
}

pub(super) fn check(context: &Context) -> Vec<Obstacle> {
    let process = processes::outside_of_containers(NAME).next().filter(|_| serves_kubelet());
    let Some((process, unit)) = process.zip(UnitFile::read(context, NAME)) else {
        return Vec::new();
    };
    if let Some(defect) = unit_defect(NAME, NAME, &unit) {
        return vec![defect];
    }
    let Some((program, arguments)) = unit.command(NAME, Root::HOST) else { return Vec::new() };

    let file = ["config", "c"].iter().find_map(|flag| flags::last_value(&arguments, flag));
    let file = file.unwrap_or(CONFIGURATION);
    let fix = format!("correct {file}, or restore the previous one");
    let dump = match Dump::read(Process::new(&program).args(&arguments), &fix) {
        Ok(dump) => dump.with_flags(&arguments),
        Err(obstacle) => return vec![obstacle],
    };

    // A pattern's directory shows a file that was added or deleted.
    let imported = dump.imports.iter().flat_map(|pattern| glob::files_matching(pattern));
    let mut files = imported.chain(dump.imports.clone()).chain([file.into()]);
    let started = processes::started(process);
    if arguments == processes::arguments(process)
        && started.is_some_and(|started| !files.any(|file| has_changed(&file, started)))
    {
        return Vec::new();
    }

    let reasons = [
        dump.disabled_plugin(),
        dump.moved_root(process),
        dump.moved_socket(&runtime::endpoint_or_default()),
        dump.missing_snapshotter(context),
        dump.missing_runtime(context),
        dump.conflicting_mirrors(),
        dump.missing_network_plugin(),
    ];
    let found = reasons.into_iter().flatten().map(|reason| Obstacle::new(NAME, &reason, &fix));
    let sandbox = dump.text(|cri| cri.sandbox_image).or(dump.text(|cri| cri.pinned_images.sandbox));
    let sandbox =
        sandbox.and_then(|image| missing_image(context, NAME, "its sandbox image", &image));
    let sandbox = sandbox.map(|obstacle| obstacle.with_cause(Cause::Sandbox));
    found.chain(sandbox).chain(dump.other_driver(context, &fix)).collect()
}

/// Returns whether it is the kubelet's runtime, and not only a part of Docker.
fn serves_kubelet() -> bool {
    runtime::endpoint_or_default().contains(NAME)
}

/// Returns whether the kubelet's runtime is containerd 1, which does not tell the kubelet its driver of control groups.
pub(super) fn is_version_1(context: &Context) -> bool {
    serves_kubelet() && version(context).is_some_and(|version| version.starts_with("1."))
}

/// Returns the driver of control groups with which the pods run, if there are any.
pub(super) fn driver_in_use() -> Option<&'static str> {
    processes::by_program("pause").into_iter().find_map(|process| {
        let groups = fs::read_to_string(format!("/proc/{process}/cgroup")).ok()?;
        let of_systemd = groups.contains("/cri-containerd-").then_some("systemd");
        of_systemd.or(groups.contains("/kubepods/").then_some("cgroupfs"))
    })
}

/// Returns the driver of control groups in its files.
pub(super) fn next_driver(context: &Context) -> Option<&'static str> {
    Dump::read(commands::command(context, NAME).ok()?, "").ok()?.driver()
}

/// Returns whether the running process has read its present configuration.
pub(super) fn is_current() -> bool {
    let started = processes::outside_of_containers(NAME).find_map(processes::started);
    started.is_none_or(|started| !has_changed(Path::new(CONFIGURATION), started))
}

impl Dump {
    fn read(containerd: Process, fix: &str) -> Result<Self, Obstacle> {
        let output = Containerd::dump(containerd)
            .map_err(|failure| Obstacle::new(NAME, &failure.msg, fix))?;
        if output.timed_out {
            return Err(Obstacle::unknown(NAME, "it has not read its configuration in time"));
        }
        if !output.success() {
            let reason = exit_reason::find(&output.stderr);
            return Err(Obstacle::new(NAME, reason.trim_start_matches("containerd: "), fix));
        }

        // The error would quote the text, which can have the passwords of registries.
        toml::from_str(&output.stdout).map_err(|error| Obstacle::unknown(NAME, error.message()))
    }

    /// Applies the flags that override the files.
    fn with_flags(mut self, arguments: &[String]) -> Self {
        let flag =
            |names: &[&str]| names.iter().find_map(|name| flags::last_value(arguments, name));
        self.root = flag(&["root"]).map_or(self.root, PathBuf::from);
        self.grpc.address = flag(&["address", "a"]).map_or(self.grpc.address, str::to_owned);
        self
    }

    fn section(&self, name: &str) -> Option<Cri> {
        partial::try_from_json(&json!(self.plugins.get(name)?))
    }

    fn sections(&self) -> impl Iterator<Item = Cri> {
        CRI.iter().filter_map(|name| self.section(name))
    }

    /// Returns a setting of the plugin for the kubelet, unless it is empty.
    fn text(&self, field: fn(Cri) -> String) -> Option<String> {
        self.sections().map(field).find(|text| !text.is_empty())
    }

    fn disabled_plugin(&self) -> Option<String> {
        let plugin = self
            .disabled_plugins
            .iter()
            .find(|name| *name == "cri" || CRI.contains(&name.as_str()))?;
        Some(format!("disabled_plugins has {plugin}, which the kubelet needs"))
    }

    /// Compares the next database with the one that a process has open.
    fn moved_root(&self, process: u32) -> Option<String> {
        let files = fs::read_dir(format!("/proc/{process}/fd")).ok()?.flatten();
        let mut open = files.filter_map(|file| fs::read_link(file.path()).ok());
        let database = open.find(|file| file.ends_with(DATABASE))?;

        // Somebody can have copied its data.
        (!self.root.join(DATABASE).exists()).then(|| {
            let now = database.ancestors().nth(2).unwrap_or(&database).display();
            format!(
                "its root would be {}, but its images and containers are in {now}",
                self.root.display()
            )
        })
    }

    fn moved_socket(&self, endpoint: &str) -> Option<String> {
        let address = &self.grpc.address;
        let [own, used] =
            [address, endpoint].map(|url| Path::new(url.trim_start_matches("unix://")));
        (!is_same_file(own, used))
            .then(|| format!("it would listen at {address}, but the kubelet uses {endpoint}"))
    }

    fn missing_snapshotter(&self, context: &Context) -> Option<String> {
        let name =
            self.text(|cri| cri.containerd.snapshotter).or(self.text(|cri| cri.snapshotter))?;
        // Its own settings can be new too.
        let section = self.plugins.get(&format!("io.containerd.snapshotter.v1.{name}"));
        let is_set = |value: &toml::Value| value.as_str().is_some_and(|text| !text.is_empty());
        if self.proxy_plugins.contains_key(&name)
            || section.is_some_and(|own| own.values().any(is_set))
        {
            return None;
        }

        let plugins = commands::query(context, "ctr", ["plugins", "list"])?;
        let works = plugins.lines().any(|line| {
            let words: Vec<_> = line.split_whitespace().collect();
            matches!(words[..], [kind, id, .., "ok"] if kind.contains("snapshotter") && id == name)
        });
        (!works).then(|| format!("its snapshotter {name} is not available on this host"))
    }

    fn default_runtime(&self) -> Option<(String, Option<Runtime>)> {
        let name = self.text(|cri| cri.containerd.default_runtime_name)?;
        let runtime = self.sections().find_map(|mut cri| cri.containerd.runtimes.remove(&name));
        Some((name, runtime))
    }

    fn missing_runtime(&self, context: &Context) -> Option<String> {
        let (name, runtime) = self.default_runtime()?;
        let Some(runtime) = runtime else {
            return Some(format!("its default_runtime_name is {name}, but it has no such runtime"));
        };

        let binary = &runtime.options.binary_name;
        let is_missing = !binary.is_empty() && commands::find(context, binary).is_none();
        is_missing
            .then(|| format!("its default runtime {name} needs {binary}, which does not exist"))
    }

    fn conflicting_mirrors(&self) -> Option<String> {
        // Version 2 has a default for the path, and ignores it next to mirrors.
        let Registry { config_path, mirrors } = self.section(CRI[0])?.registry;
        (!config_path.is_empty() && !mirrors.is_empty())
            .then(|| "its registry has both mirrors and config_path".to_owned())
    }

    /// Looks for the plugins of the first network, which is the one that pods get.
    fn missing_network_plugin(&self) -> Option<String> {
        let listed = self.sections().flat_map(|cri| cri.cni.bin_dirs);
        let directories: Vec<_> =
            self.text(|cri| cri.cni.bin_dir).into_iter().chain(listed).collect();

        let mut files =
            glob::files_matching(&Path::new(&self.text(|cri| cri.cni.conf_dir)?).join("*"));
        files.retain(|file| {
            file.extension().is_some_and(|end| end == "conf" || end == "conflist" || end == "json")
        });
        let network: Network = partial::read(files.iter().min()?)?;

        let mut plugins =
            network.plugins.iter().chain([&network]).filter_map(|plugin| plugin.r#type.as_ref());
        let missing = plugins.find(|plugin| {
            !directories.iter().any(|directory| Path::new(directory).join(plugin).exists())
        })?;
        Some(format!(
            "it would not find the network plugin {missing} in {}",
            directories.join(", ")
        ))
    }

    fn driver(&self) -> Option<&'static str> {
        let (_, runtime) = self.default_runtime()?;
        Some(if runtime?.options.systemd_cgroup { "systemd" } else { "cgroupfs" })
    }

    /// With version 2 of control groups, systemd then removes the pods' groups, and the pods restart for ever.
    fn other_driver(&self, context: &Context, fix: &str) -> Option<Obstacle> {
        let settings = crate::kubelet::Settings::next(context);
        let of_kubelet = settings.cgroup_driver();
        let is_lost = driver_in_use()? == "systemd" && self.driver()? == "cgroupfs";
        let is_fatal =
            Path::new("/sys/fs/cgroup/cgroup.controllers").exists() && is_version_1(context);

        let reason =
            "it would lose SystemdCgroup = true, while the kubelet has cgroupDriver: systemd";
        (is_lost && of_kubelet? == "systemd")
            .then(|| Obstacle::new(NAME, reason, fix).certain_if(is_fatal))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::FakeNode;

    fn dump(section: &str, text: &str) -> Dump {
        toml::from_str(&text.replace("CRI", &format!("plugins.'{section}'"))).expect("a dump")
    }

    #[test]
    fn settings_are_read_from_the_sections_of_both_versions() {
        let node = FakeNode::new();
        for section in &CRI[..2] {
            let runtime = |name: &str, options: &str| {
                let text = format!(
                    "[CRI.containerd]\ndefault_runtime_name = '{name}'\nruntimes.runc.options = {{{options}}}"
                );
                dump(section, &text)
            };
            let is_missing =
                |name, options| runtime(name, options).missing_runtime(node.context()).is_some();

            assert!(is_missing("nvidia", "") && is_missing("runc", "BinaryName = '/gone'"));
            assert!(!is_missing("runc", "BinaryName = ''"));
            assert_eq!(runtime("runc", "SystemdCgroup = true").driver(), Some("systemd"));
            assert_eq!(runtime("runc", "").driver(), Some("cgroupfs"));
        }
    }

    #[test]
    fn only_the_first_network_needs_its_plugins() {
        let node = FakeNode::new();
        node.write("/bin/bridge", "");
        node.write("/net/10-own.conflist", r#"{"plugins": [{"type": "bridge"}]}"#);
        node.write("/net/99-old.conf", r#"{"type": "weave"}"#);
        node.write("/net/00-notes.txt", r#"{"type": "weave"}"#);
        let missing = |key: &str| {
            let text = format!("[CRI.cni]\n{key}\nconf_dir = 'ROOT/net'");
            dump(CRI[1], &text.replace("ROOT/", &node.path("/").display().to_string()))
                .missing_network_plugin()
        };

        assert_eq!(missing("bin_dirs = ['/gone', 'ROOT/bin']"), None);
        let reason = missing("bin_dir = '/gone'");
        assert_eq!(reason.as_deref(), Some("it would not find the network plugin bridge in /gone"));
    }
}
