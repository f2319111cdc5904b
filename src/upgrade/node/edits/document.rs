//! Manifests, configurations and objects in a form that can be compared: lists with named entries are maps, a command
//! line is its flags, and what means nothing is left out.

use std::collections::BTreeMap;

use serde_json::{Map, Value as Json, json};

use super::ports::{self, PORTS, Port};
use super::{ETCD, KUBELET, defaults, flags, section};
use crate::tree;
pub use crate::tree::read;

/// Documents by component.
pub type Documents = BTreeMap<String, Json>;

/// Key of a container's flags.
pub(super) const FLAGS: &str = "flags";
/// kubeadm's volume for the data of etcd.
pub const ETCD_VOLUME: &str = "etcd-data";

pub fn parse(component: &str, text: &str) -> Result<Json, serde_yaml::Error> {
    Ok(normalize(component, read(text)?))
}

pub(super) fn normalize(component: &str, mut document: Json) -> Json {
    defaults::remove_noise(component, &mut document);
    if component == KUBELET {
        return document;
    }
    let spec = if section(component).is_some() { "/spec" } else { "/spec/template/spec" };
    let name = component.rsplit('/').next().unwrap_or(component);
    if let Some(spec) = document.pointer_mut(spec) {
        index_lists(spec, &["containers", "initContainers", "volumes"]);
        // Other containers are the user's, and are compared as a whole.
        if let Some(container) = spec.get_mut("containers").and_then(|all| all.get_mut(name)) {
            index_lists(container, &["env", "volumeMounts"]);
            ports::normalize(container);
            if let Some(Json::String(image)) = container.get_mut("image") {
                *image = defaults::repository(image);
            }
            if section(component).is_some() {
                split_command(container);
            }
            if component == ETCD {
                join_data_directory(container);
            }
        }
    }
    if let Some(Json::Object(metadata)) = document.get_mut("metadata") {
        for key in ["labels", "annotations"] {
            metadata.entry(key).or_insert_with(|| json!({}));
        }
    }
    document
}

fn index_lists(parent: &mut Json, lists: &[&str]) {
    let Some(parent) = parent.as_object_mut() else { return };
    for list in lists {
        let entries = parent.get(*list).and_then(Json::as_array).into_iter().flatten();
        let named = entries.filter_map(|entry| {
            Some((entry.get(tree::key_of(list)?)?.as_str()?.to_owned(), entry.clone()))
        });
        parent.insert((*list).to_owned(), Json::Object(named.collect()));
    }
}

fn split_command(container: &mut Json) {
    let (others, flags) = flags::parse(&flags::command_line(container));
    let Some(container) = container.as_object_mut() else { return };
    container.shift_remove("args");
    container.insert("command".to_owned(), json!(others));
    container.shift_insert(0, FLAGS.to_owned(), Json::Object(flags));
}

/// Leaves only the volume's path on the host, if etcd's data are that volume. Its path in the container does not matter.
fn join_data_directory(container: &mut Json) {
    let flag = container.pointer("/flags/data-dir").and_then(|flag| flags::values(flag).last());
    let Some(directory) = flag.map(str::to_owned) else { return };
    if container["volumeMounts"][&directory] == json!({"mountPath": directory, "name": ETCD_VOLUME})
        && container[FLAGS].get("wal-dir").is_none()
    {
        for (map, key) in [(FLAGS, "data-dir"), ("volumeMounts", &directory)] {
            container[map].as_object_mut().map(|map| map.shift_remove(key));
        }
    }
}

pub(super) fn get<'a>(document: &'a Json, path: &[String]) -> Option<&'a Json> {
    path.iter().try_fold(document, |value, key| value.get(key))
}

/// Sets or removes a value in a document that is not normalized.
pub fn set(document: &mut Json, path: &[String], value: Option<&Json>) {
    let Some((key, rest)) = path.split_first() else {
        *document = value.cloned().unwrap_or_default();
        return;
    };
    if !document.is_object() {
        *document = Json::Object(Map::new());
    }
    let Some(map) = document.as_object_mut() else { return };
    if let ([entry], PORTS) = (rest, key.as_str())
        && let Some(port) = Port::parse(entry)
        && let Json::Array(list) = map.entry(key).or_insert_with(|| json!([]))
    {
        return port.set(list, value);
    }
    match (tree::key_of(key), rest.split_first()) {
        (Some(field), Some((name, rest))) => {
            let Json::Array(list) = map.entry(key).or_insert_with(|| json!([])) else { return };
            if rest.is_empty() && value.is_none() {
                return list.retain(|entry| entry[field] != *name);
            }
            let index = list.iter().position(|entry| entry[field] == *name).unwrap_or_else(|| {
                list.push(json!({field: name}));
                list.len() - 1
            });
            set(&mut list[index], rest, value);
        }
        (_, None) if value.is_none() => drop(map.shift_remove(key)),
        _ => set(map.entry(key).or_insert(Json::Null), rest, value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_path_on_the_host_locates_the_data_of_etcd() {
        let etcd = |inside: &str, host: &str| {
            let text = format!(
                "spec:\n  containers: [{{name: etcd, command: [etcd, --data-dir={inside}], \
                 volumeMounts: [{{name: etcd-data, mountPath: {inside}}}]}}]\n  \
                 volumes: [{{name: etcd-data, hostPath: {{path: {host}}}}}]"
            );
            parse(ETCD, &text).expect("a document")
        };
        assert_eq!(etcd("/var/lib/etcd", "/data"), etcd("/data", "/data"));
        assert_ne!(etcd("/data", "/var/lib/etcd"), etcd("/data", "/data"));
    }

    #[test]
    fn values_are_set_in_lists_by_their_name() {
        let mut pod = json!({"volumes": [{"name": "a"}, {"name": "b", "x": 1}]});
        let path = |keys: &[&str]| keys.iter().map(|key| (*key).to_owned()).collect::<Vec<_>>();
        set(&mut pod, &path(&["volumes", "a"]), None);
        set(&mut pod, &path(&["volumes", "b", "x"]), Some(&json!(2)));
        set(&mut pod, &path(&["volumes", "c"]), Some(&json!({"name": "c"})));
        assert_eq!(pod, json!({"volumes": [{"name": "b", "x": 2}, {"name": "c"}]}));
    }
}
