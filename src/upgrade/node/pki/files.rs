//! Finds certificates on a host: PKI files and client certificates in kubeconfigs.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::kubeconfig::Kubeconfig;
use crate::layout;

const DIRS: [&str; 3] = [layout::PKI, layout::ETCD_PKI, layout::KUBELET_PKI];
const KUBECONFIGS: [&str; 5] =
    ["admin.conf", "super-admin.conf", "controller-manager.conf", "scheduler.conf", "kubelet.conf"];
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// A file with certificates. Private keys never leave the host.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Certificate {
    pub path: String,
    /// The certificates in PEM format.
    pub pem: Vec<String>,
    /// Reason why the file could not be read.
    pub error: Option<String>,
}

/// Returns all certificates below `root`.
pub(crate) fn certificates(root: &Path) -> Vec<Certificate> {
    let below = |path: &str| root.join(path.trim_start_matches('/'));
    let mut found = Vec::new();
    for dir in DIRS {
        let mut files: Vec<_> = fs::read_dir(below(dir))
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
            .filter(|path| is_certificate(path))
            .collect();
        files.sort();
        found.extend(files.into_iter().map(|path| read(&path, &|text| Ok(blocks(&text)))));
    }
    for name in KUBECONFIGS {
        let path = below(layout::CONFIGURATION).join(name);
        if path.exists() {
            let certificate = read(&path, &|text| from_kubeconfig(&text));
            // The kubeconfig refers to a file that is already in the list.
            if !certificate.pem.is_empty() || certificate.error.is_some() {
                found.push(certificate);
            }
        }
    }
    found
}

/// Returns whether a file is a current certificate: `*.crt`, or the one that the kubelet's symbolic
/// link refers to.
fn is_certificate(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    name.ends_with(".crt") || (name.starts_with("kubelet-") && name.ends_with("-current.pem"))
}

fn read(path: &PathBuf, take: &dyn Fn(String) -> Result<Vec<String>, String>) -> Certificate {
    let text = fs::read_to_string(path).map_err(|error| error.to_string());
    let (pem, error) = match text.and_then(take) {
        Ok(pem) => (pem, None),
        Err(error) => (Vec::new(), Some(error)),
    };
    Certificate { path: path.display().to_string(), pem, error }
}

/// Returns the certificates of a PEM file, without its private keys.
fn blocks(text: &str) -> Vec<String> {
    let parts = text.split(BEGIN).skip(1).filter_map(|rest| rest.split_once(END));
    parts.map(|(body, _)| format!("{BEGIN}{body}{END}\n")).collect()
}

/// Returns the client certificates in a kubeconfig.
fn from_kubeconfig(text: &str) -> Result<Vec<String>, String> {
    let config = Kubeconfig::parse(text).ok_or("not a valid kubeconfig")?;
    let mut found = Vec::new();
    for pem in config.certificates() {
        found.extend(blocks(&pem.ok_or("client-certificate-data is not valid base64")?));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    #[test]
    fn blocks_returns_certificates_without_keys() {
        let root = tempfile::tempdir().expect("create temporary directory");
        let at = |path: &str| root.path().join(path);
        for dir in ["etc/kubernetes/pki", "var/lib/kubelet/pki"] {
            fs::create_dir_all(at(dir)).expect("create");
        }
        let pem = format!("{BEGIN}\nAAAA\n{END}\n");
        let key = "-----BEGIN PRIVATE KEY-----\nBBBB\n-----END PRIVATE KEY-----\n";
        fs::write(at("etc/kubernetes/pki/ca.crt"), &pem).expect("write file");
        fs::write(at("etc/kubernetes/pki/ca.key"), key).expect("write file");
        let rotated = at("var/lib/kubelet/pki/kubelet-client-current.pem");
        fs::write(rotated, format!("{pem}{key}")).expect("write file");
        let config = format!(
            "users:\n- name: a\n  user:\n    client-certificate-data: {}\n    client-key-data: eA==\n",
            STANDARD.encode(&pem)
        );
        fs::write(at("etc/kubernetes/admin.conf"), config).expect("write file");
        fs::write(at("etc/kubernetes/scheduler.conf"), "{ broken").expect("write file");
        let found = certificates(root.path());
        assert_eq!(found.len(), 4, "{found:?}");
        assert!(found.iter().take(3).all(|certificate| certificate.pem == [pem.clone()]));
        assert!(found[3].error.is_some());
        assert!(!format!("{found:?}").contains("BBBB"));
    }
}
