//! The files of a host that kubeadm writes during an upgrade.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use serde_json::{Value as Json, json};

use super::{Change, State, Store};
use crate::flags::{self, COMMAND_LISTS};
use crate::layout::{self, API_SERVER};
use crate::static_pod::Manifest;
use crate::{node_files, tree};
use kup_host::module_utils::Failure;
use kup_host::version::Version;

/// Key of a file's content; the others are `mode`, `uid` and `gid`.
const TEXT: &str = "text";
const KUBECONFIGS: [&str; 5] =
    ["admin", "controller-manager", "kubelet", "scheduler", "super-admin"];
/// Certificates that kubeadm renews.
const CERTIFICATES: [&str; 7] = [
    "apiserver",
    "apiserver-etcd-client",
    "apiserver-kubelet-client",
    "front-proxy-client",
    "healthcheck-client",
    "peer",
    "server",
];
/// Beginnings of the API server's flags that name keys.
const KEYS: [&str; 3] =
    ["encryption-provider-config", "service-account-key-file", "service-account-signing-key-file"];

/// Runs a function that lets kubeadm change files, and records them before and after it.
pub(crate) fn record<T>(
    target: Version,
    run: impl FnOnce() -> Result<T, Failure>,
) -> Result<T, Failure> {
    Store::FILES.begin(target, Change::new(read(Path::new("/"))))?;
    let result = run();
    let recorded = complete(target);
    result.and_then(|result| recorded.map(|()| result))
}

/// Completes the record of a run that was interrupted, if there is one.
pub(crate) fn complete(target: Version) -> Result<(), Failure> {
    Store::FILES.end(target, read(Path::new("/")))
}

/// Reads the files below a root, with the certificate authorities. A stopped pod has the path of a running one.
pub(crate) fn read(root: &Path) -> State {
    let stopped = layout::STATIC_PODS
        .map(|name| (format!("{}/{name}.yaml", layout::STOPPED_MANIFESTS), layout::manifest(name)));
    let paths = node_files::all(root, &[]).into_iter().map(|path| format!("/{}", path.display()));
    let paths = paths.filter(|path| {
        is_credential(path) || component(path).is_some() || !path.starts_with(layout::CONFIGURATION)
    });
    let all = stopped.into_iter().chain(paths.map(|path| (path.clone(), path)));
    let file = |(path, name): (String, String)| {
        let path = root.join(path.trim_start_matches('/'));
        let (text, it) = (fs::read_to_string(&path).ok()?, fs::metadata(&path).ok()?);
        Some((
            name,
            json!({TEXT: text, "mode": it.mode() & 0o7777, "uid": it.uid(), "gid": it.gid()}),
        ))
    };
    all.filter_map(file).collect()
}

pub(crate) fn text(file: &Json) -> &str {
    file[TEXT].as_str().unwrap_or_default()
}

pub(crate) fn with_text(file: &Json, text: &str) -> Json {
    let mut file = file.clone();
    file[TEXT] = text.into();
    file
}

pub(super) fn is_file(name: &str) -> bool {
    name.starts_with('/')
}

/// Returns the name of the static pod, if the path is that of one of kubeadm's manifests.
pub(crate) fn component(path: &str) -> Option<&'static str> {
    layout::STATIC_PODS.into_iter().find(|name| layout::manifest(name) == path)
}

pub(super) fn is_authority(name: &str) -> bool {
    is_file(name) && name.ends_with("ca.crt")
}

/// Returns whether a file is a certificate, a key or a kubeconfig of kubeadm.
pub fn is_credential(name: &str) -> bool {
    let file = name.rsplit('/').next().and_then(|file| file.rsplit_once('.'));
    match file.filter(|_| is_file(name)) {
        Some((stem, "conf")) => KUBECONFIGS.contains(&stem),
        Some((stem, "crt" | "key")) => CERTIFICATES.contains(&stem) || is_authority(name),
        _ => false,
    }
}

/// Returns the files that have to fit to a credential: itself, its key or certificate, and the authorities.
pub(super) fn credential_parts(name: &str, now: &State) -> Option<Vec<String>> {
    let stem = name.rsplit_once('.').filter(|_| is_credential(name))?.0;
    let own = ["conf", "crt", "key"].map(|extension| format!("{stem}.{extension}"));
    let parts = now.keys().filter(|other| own.contains(other) || is_authority(other));
    Some(parts.cloned().collect())
}

/// Formats the location of a value in a file or an object.
pub(super) fn describe(name: &str, location: &str) -> String {
    let inner = location.strip_prefix(TEXT).filter(|_| is_file(name));
    let flag = location.find(".--").map(|start| &location[start..]);
    match flag.or(inner).unwrap_or(location).trim_start_matches(['.', ' ']) {
        "" => name.to_owned(),
        location => format!("{name}: {location}"),
    }
}

/// Returns the image in a manifest.
pub(crate) fn image(name: &str, file: &Json) -> Option<String> {
    Manifest::parse(component(name)?, text(file)).image().map(str::to_owned)
}

/// Lets the present image of a static pod count as that of the upgrade, so that a rollback always restores the version.
pub(super) fn with_current_image(name: &str, after: Json, now: Option<&Json>) -> Json {
    match image(name, &after).zip(now.and_then(|now| image(name, now))) {
        Some((old, new)) => with_text(&after, &text(&after).replace(&old, &new)),
        None => after,
    }
}

/// Returns the manifest of the API server without the keys that it has got since `before`, and without their volumes.
pub(super) fn without_later_keys(name: &str, before: Option<&Json>, now: &Json) -> Json {
    let before = before.filter(|_| component(name) == Some(API_SERVER));
    let manifest = before.and_then(|before| with_previous_keys(text(before), text(now)));
    manifest.map_or_else(|| now.clone(), |manifest| with_text(now, &manifest))
}

/// Gives a manifest the keys and the volumes of a previous one. Returns `None` if they have the same keys.
fn with_previous_keys(previous: &str, manifest: &str) -> Option<String> {
    if keys(previous) == keys(manifest) {
        return None;
    }
    let mut previous = tree::read(previous).ok()?;
    let mut pod = tree::read(manifest).ok()?;
    copy_field(&previous["spec"], pod.get_mut("spec")?, "volumes");

    let previous = api_server(&mut previous)?;
    let container = api_server(&mut pod)?;
    copy_field(previous, container, "volumeMounts");
    for list in COMMAND_LISTS {
        let previous_keys = flags::take(&mut previous[list], is_key);
        let mut words = container.get(list).cloned().unwrap_or_else(|| json!([]));
        flags::take(&mut words, is_key);

        let words = [words.as_array().cloned().unwrap_or_default(), previous_keys].concat();
        if !words.is_empty() || container[list].is_array() {
            container[list] = words.into();
        }
    }

    kup_host::yaml::to_string(&pod).ok()
}

fn is_key(flag: &str) -> bool {
    KEYS.iter().any(|key| flag.starts_with(key))
}

/// Returns the flags of an API server that name keys, each as `NAME=VALUE`.
fn keys(manifest: &str) -> Vec<String> {
    let command = Manifest::parse(API_SERVER, manifest).command();
    let keys = flags::occurrences(&command).into_iter().filter(|flag| is_key(flag.name));
    keys.map(|flag| format!("{}={}", flag.name, flag.value)).collect()
}

/// Returns the container of the API server.
fn api_server(pod: &mut Json) -> Option<&mut Json> {
    let index = Manifest::container_index(API_SERVER, pod);
    pod.pointer_mut(&format!("/spec/containers/{index}")).filter(|container| container.is_object())
}

/// Replaces a field by that of another object, or removes it if that has none.
fn copy_field(from: &Json, to: &mut Json, field: &str) {
    let Some(to) = to.as_object_mut().filter(|to| to.contains_key(field)) else { return };
    match from.get(field) {
        Some(value) => to.insert(field.to_owned(), value.clone()),
        None => to.shift_remove(field),
    };
}
