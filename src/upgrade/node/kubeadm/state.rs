//! Reads the versions of the host's components from the host itself, not from the journal.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use crate::cluster_configuration::ClusterConfiguration;
use crate::edits::coredns;
use crate::image::Image;
use crate::kubectl::Kubectl;
use crate::static_pod::Manifest;
use crate::{emulation, layout};
use kup_host::module_utils::{Context, Failure, hinted};
use kup_host::version::Version;

/// Static pods of a control plane, with the tags of their images.
#[derive(Debug, PartialEq)]
pub(super) struct ControlPlane {
    tags: BTreeMap<String, String>,
    /// Whether one of them emulates a version.
    pub emulates: bool,
}

pub(super) fn is_control_plane() -> bool {
    Path::new(layout::MANIFESTS).join("kube-apiserver.yaml").exists()
}

impl ControlPlane {
    pub(super) fn read() -> Result<Self, Failure> {
        let (mut tags, mut emulates) = (BTreeMap::new(), false);
        for component in layout::COMPONENTS {
            let path = Path::new(layout::MANIFESTS).join(format!("{component}.yaml"));
            let text = fs::read_to_string(&path).map_err(|error| {
                hinted!(
                    "cannot read {}: {error}", path.display();
                    hint: "run this task on a control plane created by kubeadm"
                )
            })?;
            let manifest = Manifest::parse(component, &text);
            let tag =
                manifest.image().and_then(|image| Image::new(image).tag).ok_or_else(|| {
                    Failure::new(format!(
                        "cannot find the image of {component} in {}",
                        path.display()
                    ))
                })?;
            tags.insert(component.to_owned(), tag.to_owned());
            emulates |= manifest.flag(emulation::VERSION).is_some();
        }
        Ok(Self { tags, emulates })
    }

    #[cfg(test)]
    pub(crate) fn from_tags<const N: usize>(tags: [(&str, &str); N]) -> Self {
        let owned = tags.map(|(name, tag)| (name.to_owned(), tag.to_owned()));
        Self { tags: BTreeMap::from(owned), emulates: false }
    }

    pub(super) fn versions(&self) -> &BTreeMap<String, String> {
        &self.tags
    }

    pub(super) fn parsed(&self) -> impl Iterator<Item = (&str, Version)> {
        self.tags.iter().filter_map(|(name, tag)| Some((name.as_str(), Version::parse(tag)?)))
    }

    pub(super) fn all_run(&self, target: Version) -> bool {
        self.tags.values().all(|tag| Version::parse(tag) == Some(target))
    }
}

/// Returns the version of the whole cluster: that in its configuration, if the addons, which `apply`
/// upgrades last, belong to it too. Returns `None` during an upgrade, or if the API is unavailable.
pub(super) fn cluster_version(
    context: &Context,
    kubeconfig: &str,
    with_addons: bool,
) -> Option<Version> {
    let get = |words: &[&str]| get(context, kubeconfig, words);
    let configuration = configuration(context, kubeconfig)?;
    let version = configuration.version()?;
    if !with_addons {
        return Some(version);
    }
    let images = "jsonpath={.spec.template.spec.containers[?(@.name==\"kube-proxy\")].image}";
    let proxy = get(&["daemonset", "kube-proxy", "--ignore-not-found", "-o", images])?;
    let proxy = proxy.trim();
    if !proxy.is_empty() && configuration.has_proxy() {
        return (Image::new(proxy).version() == Some(version)).then_some(version);
    }
    // A cluster without kube-proxy has CoreDNS, which is upgraded before it. Its users may have
    // installed a later version.
    let image = "jsonpath={.spec.template.spec.containers[?(@.name==\"coredns\")].image}";
    let dns = get(&["deployment", "coredns", "--ignore-not-found", "-o", image])?;
    let dns = Image::new(dns.trim()).version();
    (dns.is_none()
        || !configuration.has_dns()
        || dns >= coredns::bundled(context, Path::new("kubeadm"), version))
    .then_some(version)
}

/// Returns the files that an upgrade writes, with their contents.
pub(super) fn files() -> BTreeMap<String, String> {
    let mut files = BTreeMap::new();
    let mut paths = vec![Path::new("/var/lib/kubelet/config.yaml").to_owned()];
    if let Ok(entries) = fs::read_dir(layout::MANIFESTS) {
        paths.extend(entries.flatten().map(|entry| entry.path()));
    }
    for path in paths {
        if let Ok(text) = fs::read_to_string(&path) {
            files.insert(path.display().to_string(), text);
        }
    }
    files
}

/// Returns the manifests among these files with the images of a version. Only the new kubeadm knows its other changes.
pub(super) fn with_images(
    files: &BTreeMap<String, String>,
    target: Version,
) -> BTreeMap<String, String> {
    let upgraded = layout::COMPONENTS.into_iter().filter_map(|component| {
        let path = format!("{}/{component}.yaml", layout::MANIFESTS);
        let text = files.get(&path)?;
        let manifest = Manifest::parse(component, text);
        let image = manifest.image()?;
        Some((path, text.replace(image, &format!("{}:v{target}", Image::new(image).name))))
    });
    upgraded.collect()
}

/// Returns kubeadm's configuration of the cluster, if the API answers.
pub(super) fn configuration(context: &Context, kubeconfig: &str) -> Option<ClusterConfiguration> {
    let words = ["configmap", "kubeadm-config", "-o", "jsonpath={.data.ClusterConfiguration}"];
    get(context, kubeconfig, &words).map(|text| ClusterConfiguration::from_text(&text))
}

fn get(context: &Context, kubeconfig: &str, words: &[&str]) -> Option<String> {
    let output = Kubectl::new(context, kubeconfig).run(&[&["get"], words].concat(), None).ok()?;
    output.success().then_some(output.stdout)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn cluster_without_kube_proxy_is_judged_by_coredns() {
        let version = |dns: &str| {
            let dir = tempfile::tempdir().expect("create temporary directory");
            let script = |name: &str, text: String| {
                let path = dir.path().join(name);
                fs::write(&path, format!("#!/bin/sh\n{text}\n")).expect("write file");
                fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).expect("mode");
            };
            script(
                "kubectl",
                format!(
                    "case \"$*\" in\n*kubeadm-config*) echo 'kubernetesVersion: v1.34.9';;\n\
                     *coredns*) echo '{dns}';;\nesac"
                ),
            );
            let images =
                "registry.k8s.io/kube-proxy:v1.34.9\nregistry.k8s.io/coredns/coredns:v1.12.1";
            script("kubeadm", format!("printf '{}'", images.replace('\n', "\\n")));
            let path = format!("{}:/bin", dir.path().display());
            let environment = BTreeMap::from([("PATH".to_owned(), path)]);
            let context = Context { environment, ..Context::default() };
            cluster_version(&context, "/none", true).map(|version| version.to_string())
        };
        let upgraded = Some("1.34.9".to_owned());
        assert_eq!(version("registry.k8s.io/coredns/coredns:v1.12.0"), None);
        assert_eq!(version("registry.k8s.io/coredns/coredns:v1.12.1"), upgraded);
        assert_eq!(version("mirror:5000/coredns:v1.13.0"), upgraded);
        assert_eq!(version(""), upgraded);
    }

    #[test]
    fn configured_version_is_parsed() {
        let text = "apiServer: {}\nkind: ClusterConfiguration\nkubernetesVersion: v1.21.2\n";
        assert_eq!(ClusterConfiguration::from_text(text).version(), Version::parse("1.21.2"));
    }
}
