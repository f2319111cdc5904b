//! Patches for kubeadm: those of the user, and those that keep edits.
//!
//! A patch has only the edited values. It appends flags and names the entries of lists, so that it still fits when a
//! later kubeadm writes other flags and another image.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::time::SystemTime;

use serde_json::{Value as Json, json};

use super::document::{self, Documents};
use super::ports::{PORTS, PROBES, Port};
use super::render::Texts;
use super::{Edit, KUBELET, flags, section};
use crate::static_pod::Manifest;
use crate::tree;
use kup_host::module_utils::Failure;
use kup_host::module_utils::files::{cannot, write_private};
use kup_host::yaml;

/// Texts of patches, by the names of their files.
pub type Patches = BTreeMap<String, String>;

/// Suffix of kup-play's patches. kubeadm applies patches in the order of their names, so these are the last.
const OWN: &str = "~kup-play+";
const HEADER: &str = "\
# Keeps manual edits when kubeadm writes this component anew: kubeadm upgrade … --patches DIRECTORY.
# Each upgrade with kup-play replaces this file. Change the component itself, or add a patch of another name.
";
pub(super) const COREDNS: &str = "deployment/coredns";
/// The first ports of CoreDNS, in kubeadm's order.
const COREDNS_PORTS: [&str; 3] = ["53/UDP", "53/TCP", "9153/TCP"];

/// The patches in a directory.
#[derive(Debug, Default)]
pub struct Directory {
    pub of_user: Patches,
    pub own: Patches,
    /// Time of the last change to a patch of the user.
    pub modified: Option<SystemTime>,
}

impl Directory {
    /// Reads a directory, which need not exist.
    pub fn read(path: &Path) -> Result<Self, Failure> {
        let mut found = Self::default();
        let entries = match fs::read_dir(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(found),
            entries => entries.map_err(|error| cannot("read", path, &error))?,
        };
        for entry in entries.flatten() {
            let (file, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            if !file.is_file() || !(name.ends_with(".yaml") || name.ends_with(".json")) {
                continue;
            }
            let text = fs::read_to_string(&file).map_err(|error| cannot("read", &file, &error))?;
            if name.contains(OWN) {
                found.own.insert(name, text);
            } else {
                found.of_user.insert(name, text);
                found.modified =
                    found.modified.max(file.metadata().and_then(|it| it.modified()).ok());
            }
        }
        Ok(found)
    }

    /// Returns the user's patches together with these.
    pub fn with(&self, own: &Patches) -> Patches {
        self.of_user.clone().into_iter().chain(own.clone()).collect()
    }
}

/// Replaces kup-play's patches in a directory.
pub(super) fn store(path: &Path, own: &Patches) -> Result<(), Failure> {
    let before = Directory::read(path)?.own;
    for (name, text) in own.iter().filter(|(name, text)| before.get(*name) != Some(text)) {
        fs::create_dir_all(path).map_err(|error| cannot("create", path, &error))?;
        write_private(&path.join(name), &mut text.as_bytes())?;
    }
    for name in before.keys().filter(|name| !own.contains_key(*name)) {
        let file = path.join(name);
        fs::remove_file(&file).map_err(|error| cannot("remove", &file, &error))?;
    }
    Ok(())
}

/// Returns the operations and top-level fields that are in kup-play's patches on all of these hosts. A single host does not
/// show which of them are only its own.
pub fn common(hosts: &[Patches]) -> Patches {
    let [first, others @ ..] = hosts else { return Patches::new() };
    let reduce = |(name, text): (&String, &String)| {
        let mut patch = tree::read(text).ok()?;
        for other in others {
            match (&mut patch, tree::read(other.get(name)?).ok()?) {
                (Json::Array(own), Json::Array(other)) => own.retain(|it| other.contains(it)),
                (Json::Object(own), other) => own.retain(|key, it| other.get(key) == Some(it)),
                _ => return None,
            }
        }
        let text =
            yaml::to_string(&patch).ok().filter(|_| patch != json!([]) && patch != json!({}))?;
        Some((name.clone(), format!("{HEADER}{text}")))
    };
    first.iter().filter(|_| !others.is_empty()).filter_map(reduce).collect()
}

/// Returns whether a patch for an edit would pin what the next version has to change.
pub fn would_pin(edit: &Edit) -> bool {
    matches!(edit.in_container().as_deref(), Some([] | ["image" | "command" | "args"]))
}

/// Returns the patches that add edits to what kubeadm has written, as texts and as documents.
pub(super) fn create(
    edits: &[&Edit],
    texts: &Texts,
    written: &Documents,
) -> Result<Patches, Failure> {
    let mut by_file: BTreeMap<String, Json> = BTreeMap::new();
    for edit in edits.iter().filter(|edit| !would_pin(edit)) {
        let component = edit.component.as_str();
        let target = match component {
            KUBELET => "kubeletconfiguration",
            COREDNS => "corednsdeployment",
            _ if section(component).is_some() => component,
            _ => continue,
        };
        let file = |kind: &str| format!("{target}{OWN}{kind}.yaml");
        match (edit.flag(), &edit.value) {
            (Some(name), Some(wanted)) => {
                let path =
                    format!("/spec/containers/{}/command/-", container_index(texts, component));
                for value in flags::missing(name, wanted, edit.found_in(written)) {
                    let append =
                        json!({"op": "add", "path": path, "value": format!("--{name}={value}")});
                    add_operation(by_file.entry(file("json")).or_default(), append);
                }
            }
            // It would need the flag's position.
            (Some(_), None) => {}
            (None, _) if component == KUBELET => {
                let patch = by_file.entry(file("merge")).or_default();
                document::set(patch, &edit.path, Some(&edit.value.clone().unwrap_or_default()));
            }
            (None, _) => match edit.port() {
                Some(port) if component == COREDNS => {
                    if let Some(entry) = &edit.value {
                        let patch = by_file.entry(file("json")).or_default();
                        add_operation(patch, coredns_port(port, entry));
                    }
                }
                Some(port) => {
                    add_port(by_file.entry(file("strategic")).or_default(), edit, port, written);
                }
                None => add_to_strategic(by_file.entry(file("strategic")).or_default(), edit),
            },
        }
    }
    let format = |(name, patch): (String, Json)| match yaml::to_string(&patch) {
        Ok(text) => Ok((name, format!("{HEADER}{text}"))),
        Err(error) => Err(Failure::new(format!("cannot write the patch {name}: {error}"))),
    };
    by_file.into_iter().map(format).collect()
}

/// The component's container is the first, unless a patch of the user puts another one before it.
fn container_index(texts: &Texts, component: &str) -> usize {
    let pod = texts.get(component).and_then(|text| tree::read(text).ok()).unwrap_or_default();
    Manifest::container_index(component, &pod)
}

fn add_operation(patch: &mut Json, operation: Json) {
    match patch {
        Json::Array(operations) => operations.push(operation),
        _ => *patch = json!([operation]),
    }
}

/// Returns the operation for a port of CoreDNS. A strategic patch identifies ports by their number, and CoreDNS has 53 twice.
fn coredns_port(port: Port, entry: &Json) -> Json {
    let list = format!("/spec/template/spec/containers/0/{PORTS}");
    match COREDNS_PORTS.iter().position(|key| Port::parse(key) == Some(port)) {
        Some(index) => json!({"op": "replace", "path": format!("{list}/{index}"), "value": entry}),
        None => json!({"op": "add", "path": format!("{list}/-"), "value": entry}),
    }
}

/// Adds a port of a static pod. It takes the place of kubeadm's port with that number, so the probes must not use the name.
fn add_port(patch: &mut Json, edit: &Edit, port: Port, written: &Documents) {
    let removal = || json!({"containerPort": port.number, "$patch": "delete"});
    document::set(patch, &edit.path, Some(&edit.value.clone().unwrap_or_else(removal)));

    let container = &edit.path[..edit.path.len() - 2];
    for probe in PROBES {
        let path = [container, &[probe, "httpGet", "port"].map(str::to_owned)].concat();
        let probed = written.get(&edit.component).and_then(|pod| document::get(pod, &path));
        if probed == Some(&json!(port.number)) {
            document::set(patch, &path, probed);
        }
    }
}

fn add_to_strategic(patch: &mut Json, edit: &Edit) {
    let (list, name) = match edit.path.as_slice() {
        [.., list, name] => (list.as_str(), name.as_str()),
        _ => ("", ""),
    };
    if list == "containers" {
        // Named first, the component's container stays the first.
        let own = edit.component.rsplit('/').next().unwrap_or_default();
        let path =
            [&edit.path[..edit.path.len() - 1], &[own.to_owned(), "name".to_owned()]].concat();
        document::set(patch, &path, Some(&json!(own)));
    }
    let value = edit.value.clone().unwrap_or_else(|| match tree::key_of(list) {
        Some(field) => json!({field: name, "$patch": "delete"}),
        None => Json::Null,
    });
    document::set(patch, &edit.path, Some(&value));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patches_have_only_the_edited_values() {
        let component = "kube-scheduler";
        let written = "spec: {volumes: [{name: old}], containers: [{name: kube-scheduler, image: 'a/s:1', \
            command: [kube-scheduler, --a=1, --gone=1], resources: {requests: {cpu: 100m}}}]}";
        let live = "spec: {containers: [{name: side, image: side}, {name: kube-scheduler, image: 'b/s:1', \
            command: [kube-scheduler, --a=2], resources: {requests: {cpu: 200m}}}]}";
        let texts = Texts::from([(component.to_owned(), written.to_owned())]);
        let written = super::super::render::documents(&texts).expect("documents");
        let live = document::parse(component, live).expect("a document");
        let edits = Edit::all(component, &live, &written[component]);
        let patches = create(&edits.iter().collect::<Vec<_>>(), &texts, &written).expect("patches");
        let patch =
            |kind| tree::read(&patches[&format!("{component}{OWN}{kind}.yaml")]).expect("YAML");
        let append =
            json!([{"op": "add", "path": "/spec/containers/0/command/-", "value": "--a=2"}]);
        assert_eq!(patch("json"), append);
        let expected = json!({"spec": {
            "containers": [
                {"name": component, "resources": {"requests": {"cpu": "200m"}}},
                {"name": "side", "image": "side"},
            ],
            "volumes": [{"name": "old", "$patch": "delete"}],
        }});
        assert_eq!(patch("strategic"), expected);
    }

    #[test]
    fn store_replaces_only_its_own_patches() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path();
        fs::write(path.join("etcd.yaml"), "theirs").expect("write file");
        let own =
            |target: &str| Patches::from([(format!("{target}{OWN}json.yaml"), "[]".to_owned())]);
        store(path, &own("etcd")).expect("store");
        store(path, &own("kube-scheduler")).expect("store");
        let found = Directory::read(path).expect("patches");
        assert_eq!((found.own, found.of_user.len()), (own("kube-scheduler"), 1));
    }

    #[test]
    fn new_host_gets_only_what_all_others_have() {
        let host = |kubelet: &str, etcd: &str| {
            Patches::from(
                [("kubelet", kubelet), ("etcd", etcd)]
                    .map(|(name, text)| (name.into(), text.into())),
            )
        };
        let hosts =
            [host("{maxPods: 9, port: 1}", "[{value: a}]"), host("{maxPods: 9}", "[{value: b}]")];
        assert_eq!(
            common(&hosts),
            Patches::from([("kubelet".into(), format!("{HEADER}maxPods: 9\n"))])
        );
        assert_eq!(common(&hosts[..1]), Patches::new());
    }
}
