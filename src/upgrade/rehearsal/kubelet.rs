//! The settings that a kubelet of the rehearsal gets from that of the original.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value as Json};

use super::LeftOut;
use super::flags::{self, OF_HOSTS, ON_REQUEST, OUTSIDE, Verdict};
use super::original::{Original, OriginalNode};
use kup_node::flags::{occurrences, without};
use kup_node::layout::{self, KUBELET};
use kup_node::{FlagsFile, KUBELET_FLAGS_FILE};

/// Fields that each host has its own values for.
const OWN: [&str; 7] = [
    "apiVersion",
    "kind",
    "cgroupDriver",
    "containerRuntimeEndpoint",
    "imageServiceEndpoint",
    "resolvConf",
    "staticPodPath",
];
const UNITS: [&str; 2] =
    ["/usr/lib/systemd/system/kubelet.service.d", "/etc/systemd/system/kubelet.service.d"];
const VARIABLES: [&str; 3] = [KUBELET_FLAGS_FILE, "/etc/default/kubelet", "/etc/sysconfig/kubelet"];

/// Removes the fields of a `KubeletConfiguration` that a rehearsal must not have.
pub(super) fn filter(
    original: &Original,
    settings: &mut Map<String, Json>,
    left_out: &mut LeftOut,
) {
    settings.retain(|key, value| {
        let reason = match key.as_str() {
            _ if original.drops(KUBELET, key) => ON_REQUEST,
            "providerID" | "tracing" | "staticPodURL" | "staticPodURLHeader" => OUTSIDE,
            "tlsCertFile" | "tlsPrivateKeyFile" | "podCIDR" => OF_HOSTS,
            "address" | "healthzBindAddress"
                if !["0.0.0.0", "::", "127.0.0.1"].iter().any(|any| value == any) =>
            {
                OF_HOSTS
            }
            _ => return true,
        };
        left_out.add(reason, format!("{KUBELET}:{key}"));
        false
    });
}

/// The kubelet of one of the original's nodes.
#[derive(Default)]
pub(super) struct Kubelet {
    /// Its configuration, with the files of its `--config-dir`.
    settings: Map<String, Json>,
    flags: Vec<(String, String)>,
    pub left_out: LeftOut,
}

impl Kubelet {
    pub(super) fn new(original: &Original, node: &OriginalNode) -> Self {
        let mut new = Self::default();
        let units: Vec<_> =
            UNITS.iter().flat_map(|directory| node.files.list(Path::new(directory))).collect();
        let files = units.iter().map(PathBuf::from).chain(VARIABLES.map(PathBuf::from));
        let all: Vec<_> =
            files.filter_map(|path| node.text(path)).flat_map(|text| flags_in(&text)).collect();
        for (name, value) in &all {
            let reason = match flags::judge(original, KUBELET, name, value, &[]) {
                Verdict::Own => continue,
                Verdict::Kept | Verdict::Output => {
                    new.flags.push((name.clone(), value.clone()));
                    continue;
                }
                Verdict::File => OF_HOSTS,
                Verdict::LeftOut(reason) => reason,
            };
            new.left_out.add(reason, format!("{KUBELET}:--{name}"));
        }

        let directory =
            all.iter().rfind(|(name, _)| name == "config-dir").map(|(_, path)| Path::new(path));
        let parts = directory.into_iter().flat_map(|directory| node.files.list(directory));
        let parts = parts.filter(|path| path.extension().is_some_and(|end| end == "conf"));
        let mut settings = Json::Object(Map::new());
        for part in [Path::new(layout::KUBELET_CONFIGURATION)]
            .into_iter()
            .chain(parts)
            .filter_map(|path| node.document(path))
        {
            merge(&mut settings, part);
        }
        new.settings = settings.as_object().cloned().unwrap_or_default();
        new.settings.retain(|key, _| !OWN.contains(&key.as_str()));
        filter(original, &mut new.settings, &mut new.left_out);

        if units.iter().filter_map(|path| node.text(path)).any(|text| has_own_variables(&text)) {
            new.left_out.add(OUTSIDE, format!("the variables in the unit of the {KUBELET}"));
        }
        new
    }

    /// Returns the configuration and the flags, for a comparison with those of another node.
    pub(super) fn settings(&self) -> Json {
        serde_json::json!([self.settings, self.flags])
    }

    /// Edits the configuration that kubeadm has written.
    pub(super) fn apply(&self, written: &mut Json) {
        for (key, value) in &self.settings {
            written[key] = value.clone();
        }
    }

    /// Returns kubeadm's file of flags with those of the original; `None` if there are none to add.
    pub(super) fn with_flags(&self, written: &str) -> Option<String> {
        let mut file = FlagsFile::parse(written).filter(|_| !self.flags.is_empty())?;
        file.words = without(&file.words, |name| self.flags.iter().any(|(own, _)| own == name));
        file.words.extend(self.flags.iter().map(|(name, value)| format!("--{name}={value}")));
        Some(file.text())
    }
}

fn code(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']))
}

/// Returns the flags in a file for systemd, where the name of a variable can precede them.
fn flags_in(text: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for line in code(&text.replace("\\\n", " ")) {
        let rest = line.find("--").and_then(|start| line.get(start..)).unwrap_or_default();
        let words = rest.split_whitespace().filter(|word| !word.starts_with('$'));
        let words: Vec<_> = words.map(|word| word.replace(['"', '\''], "")).collect();
        found.extend(
            occurrences(&words).iter().map(|flag| (flag.name.to_owned(), flag.value.to_owned())),
        );
    }
    found
}

fn has_own_variables(unit: &str) -> bool {
    code(unit).any(|line| line.starts_with("Environment=") && !line.contains("KUBELET_"))
}

/// Lays a drop-in over a configuration.
fn merge(base: &mut Json, part: Json) {
    match (base, part) {
        (Json::Object(base), Json::Object(part)) => {
            for (key, value) in part {
                merge(base.entry(key).or_insert(Json::Null), value);
            }
        }
        (base, part) => *base = part,
    }
}
