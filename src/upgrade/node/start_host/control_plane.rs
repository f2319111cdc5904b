//! The next start of the static pods: the files in their flags, their way to the API, their data, and their images.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{Error, InconsistentKeys};

use super::request::{self, Refusal};
use super::{Cause, Obstacle, Program, containerd, has_changed, is_same_file, missing_image};
use crate::kubectl::Kubectl;
use crate::layout::{ETCD, Root};
use crate::proxy::Proxy;
use crate::static_pod::{Component, Manifest};
use crate::{flags, images, tree};
use kup_host::module_utils::{Context, processes, tasks};

/// Endings of the flags that name a file to read.
const INPUTS: [&str; 5] = ["file", "-certificate", "-certificate-authority", "-key", "config"];
/// The flags of a certificate and of its key.
const PAIRS: [(&str, &str); 7] = [
    ("cert-file", "key-file"),
    ("cluster-signing-cert-file", "cluster-signing-key-file"),
    ("etcd-certfile", "etcd-keyfile"),
    ("kubelet-client-certificate", "kubelet-client-key"),
    ("peer-cert-file", "peer-key-file"),
    ("proxy-client-cert-file", "proxy-client-key-file"),
    ("tls-cert-file", "tls-private-key-file"),
];

fn components(program: Program) -> Vec<Component> {
    let mut all = Component::all(Root::HOST);
    all.retain(|own| match program {
        Program::Etcd => own.name == ETCD,
        Program::ControlPlane => own.name != ETCD,
        Program::Containerd | Program::Kubelet | Program::Host => false,
    });
    all
}

pub(super) fn check(context: &Context, program: Program) -> Vec<Obstacle> {
    let found = tasks::in_parallel(&components(program), |component| {
        let process = component.process();
        let started = process.and_then(processes::started).unwrap_or(SystemTime::UNIX_EPOCH);

        let obstacle = unusable_file(component, started)
            .or_else(|| mismatched_key(component))
            .or_else(|| moved_data(component, process?))
            .or_else(|| unusable_server(context, component));
        Some(obstacle?.certain_if(component.works()))
    });
    found.into_iter().flatten().collect()
}

/// Looks for the images that the static pods of these programs need.
pub(super) fn images(context: &Context, programs: &[Program]) -> Vec<Obstacle> {
    let mut running: Vec<_> = programs.iter().flat_map(|program| components(*program)).collect();
    running.retain(|component| component.process().is_some());
    let Some(present) = (!running.is_empty()).then(|| images::all_at_once(context)).flatten()
    else {
        return Vec::new();
    };

    let own = running.iter().filter_map(|component| {
        let image =
            component.manifest.image().filter(|image| !present.iter().any(|name| name == image))?;
        missing_image(context, component.name, "its image", image)
    });
    // A runtime can run with other settings than those in its files.
    let sandbox = images::missing_sandbox(context).and_then(|image| {
        let obstacle = missing_image(context, "the control plane", "the sandbox image", &image)?;
        Some(obstacle.with_cause(Cause::Sandbox).certain_if(containerd::is_current()))
    });
    own.chain(sandbox).collect()
}

/// Returns the path on the host of a file in a flag, unless it is in the image.
fn on_host(manifest: &Manifest, value: &str) -> Option<PathBuf> {
    let inside = Path::new(value);
    let is_mounted = manifest.mounts().any(|mount| inside.starts_with(&mount.to));
    (is_mounted && !value.contains("$(")).then(|| manifest.locate(inside))
}

/// Finds a file that is missing, or that was written after the process has started, and is invalid.
fn unusable_file(
    Component { name, manifest }: &Component,
    started: SystemTime,
) -> Option<Obstacle> {
    let command = manifest.command();
    let mut inputs = flags::occurrences(&command);
    inputs.retain(|flag| {
        INPUTS.iter().any(|end| flag.name.ends_with(end)) && flag.name != "log-file"
    });

    inputs.iter().find_map(|flag| {
        let path = on_host(manifest, flag.value)?;
        let has_ending = |endings: &[&str]| {
            path.extension().is_some_and(|own| endings.iter().any(|end| own == *end))
        };
        let is_pem = has_ending(&["crt", "key", "pem", "pub"]);

        // An error of the parser could quote a key.
        let defect = match fs::read(&path).map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        {
            Err(error) => format!("cannot be read: {error}"),
            Ok(_) if !has_changed(&path, started) => return None,
            Ok(text) if is_pem && !text.contains("-----BEGIN ") => {
                "has no certificate and no key".to_owned()
            }
            Ok(text) if has_ending(&["conf", "json", "yaml", "yml"]) && !text.contains("\n---") => {
                format!("is invalid in line {}", tree::read(&text).err()?.location()?.line())
            }
            Ok(_) => return None,
        };
        let reason = format!("{}, the file of its --{}, {defect}", path.display(), flag.name);
        Some(Obstacle::new(
            name,
            &reason,
            "restore the file, from a backup or from another control plane node",
        ))
    })
}

fn mismatched_key(Component { name, manifest }: &Component) -> Option<Obstacle> {
    let file = |flag| on_host(manifest, manifest.flag(flag)?);
    let mut pairs = PAIRS.iter().filter_map(|(certificate, key)| file(certificate).zip(file(key)));
    let (certificate, key) =
        pairs.find(|(certificate, key)| is_of_other_key(certificate, key) == Some(true))?;

    let reason = format!("{} is not the key of {}", key.display(), certificate.display());
    let fix = "restore both files, or run kup-play renew-certificates";
    Some(Obstacle::new(name, &reason, fix).with_cause(Cause::Credentials))
}

/// Returns None for files in a format or with an algorithm that this program does not know.
fn is_of_other_key(certificate: &Path, key: &Path) -> Option<bool> {
    let chain = vec![CertificateDer::from_pem_file(certificate).ok()?];
    let key = PrivateKeyDer::from_pem_file(key).ok()?;

    let pair = CertifiedKey::from_der(chain, key, &rustls::crypto::ring::default_provider());
    Some(matches!(pair, Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch))))
}

/// Compares etcd's data directory on the host with the one that its process has mounted.
fn moved_data(Component { name, manifest }: &Component, process: u32) -> Option<Obstacle> {
    let inside = manifest.flag("data-dir").filter(|_| *name == ETCD)?;
    let (in_use, next) =
        (PathBuf::from(format!("/proc/{process}/root{inside}")), on_host(manifest, inside)?);
    if !in_use.exists() || is_same_file(&in_use, &next) {
        return None;
    }

    let reason = format!(
        "{} is not the directory that it has mounted, so it would lose its data",
        next.display()
    );
    let fix = format!(
        "take a backup, and move its directory back; /proc/{process}/mountinfo shows where it is"
    );
    Some(Obstacle::new(name, &reason, &fix).with_cause(Cause::Data))
}

fn unusable_server(
    context: &Context,
    Component { name, manifest }: &Component,
) -> Option<Obstacle> {
    let kubeconfig = on_host(manifest, manifest.flag("kubeconfig")?)?;
    let proxy = Proxy::only(context, manifest.environment());
    let kubectl = Kubectl::new(context, kubeconfig.to_str()?).with_proxy(proxy.clone());

    match request::refusal(context, &kubectl, &["/api"])? {
        Refusal::Other(error) => Some(request::obstacle(name, &kubeconfig, &proxy, &error)),
        Refusal::Object => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use serde_json::json;

    use super::*;
    use crate::testing::FakeNode;

    #[test]
    fn only_mounted_inputs_are_examined() {
        let node = FakeNode::new();
        node.write("/own/policy.yaml", "rules: [");
        node.write("/own/tokens.csv", "");
        node.write("/own/empty.key", "");
        let defect = |flag: &str, started| {
            let container = json!({"command": ["server", flag], "volumeMounts": [{"name": "own", "mountPath": "/in"}]});
            let volume = json!({"name": "own", "hostPath": {"path": node.path("/own")}});
            let manifest = Manifest::new(
                ETCD,
                &json!({"spec": {"containers": [container], "volumes": [volume]}}),
            );
            unusable_file(&Component { name: ETCD, manifest }, started).is_some()
        };
        let (earlier, later) =
            (SystemTime::UNIX_EPOCH, SystemTime::now() + Duration::from_hours(1));

        for flag in [
            "--key-file=/in/gone",
            "--key-file=/in/empty.key",
            "--audit-policy-file=/in/policy.yaml",
        ] {
            assert!(defect(flag, earlier), "{flag}");
        }
        for flag in [
            "--audit-log-path=/in/gone",
            "--ca-file=/image/ca",
            "--key-file=",
            "--token-auth-file=/in/tokens.csv",
        ] {
            assert!(!defect(flag, earlier), "{flag}");
        }
        assert!(!defect("--audit-policy-file=/in/policy.yaml", later), "the process has read it");
    }
}
