//! The images and packages that each minor version of an upgrade needs, for sites that mirror them.

use serde::{Deserialize, Serialize};

use super::etcd_patch::EtcdPatch;
use super::images::CONTROL_PLANE;
use super::input::World;
use super::route::Leg;
use kup_host::version::Version;
use kup_node::cluster_configuration::ClusterConfiguration;
use kup_node::partial;

/// kubeadm's default registries, in which CoreDNS has a directory of its own. The current one is first.
const DEFAULT_REGISTRIES: [&str; 2] = ["registry.k8s.io", "k8s.gcr.io"];

/// Everything that the hosts download for one version.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Downloads {
    /// Such as `1.34.9`, or `1.34` while the patch version is not chosen.
    pub version: String,
    pub packages: Vec<Package>,
    pub images: Vec<Image>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Package {
    pub name: String,
    /// Version of the package, with `*` as a wildcard.
    pub version: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Image {
    /// Registry and path.
    pub name: String,
    /// `None` while it is not known.
    pub tag: Option<String>,
    pub tag_from: TagSource,
}

/// The thing that decides the tag of an image.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TagSource {
    /// The version of Kubernetes.
    Version,
    /// An `imageTag` in the cluster's configuration.
    Configuration,
    /// The new kubeadm, which a plan does not download.
    Kubeadm,
    /// The patch version that etcd needs before its next minor version.
    Etcd,
}

partial::structs! {
    /// The parts of a `ClusterConfiguration` that name other images.
    pub(super) struct Overrides {
        dns: Override,
        pub etcd: EtcdOverride,
    }

    pub(super) struct EtcdOverride {
        pub local: Override,
    }

    pub(super) struct Override {
        image_repository: String,
        pub image_tag: String,
    }
}

/// Returns the downloads for each version of the route, or for the target if there is no route.
pub(super) fn from_world(
    world: &World,
    route: &[Leg],
    replaces_containerd: bool,
) -> Vec<Downloads> {
    let Ok(cluster) = &world.cluster else { return Vec::new() };
    let mut versions: Vec<_> = route
        .iter()
        .map(|leg| (leg.version.trim_start_matches('v').to_owned(), leg.drains))
        .collect();
    if versions.is_empty() {
        versions.push((world.target.to_string(), world.plan.kubelets));
    }

    // The first drain replaces containerd.
    let mut containerd = replaces_containerd
        .then(|| Package { name: "containerd".to_owned(), version: world.plan.containerd.clone() });
    let mut etcd = EtcdPatch::planned(world);
    let downloads = versions.into_iter().map(|(version, drains)| {
        let mut packages = packages(world, &version, drains);
        packages.extend(containerd.take_if(|_| drains));
        let mut images = images(&cluster.configuration, &version);
        let needs_patch =
            |patch: &mut EtcdPatch| version.split('.').nth(1) == Some(&patch.before.to_string());
        images.extend(etcd.take_if(needs_patch).map(|patch| Image::from_patch(&patch.image)));
        Downloads { version, packages, images }
    });
    downloads.collect()
}

impl Image {
    fn from_patch(image: &str) -> Self {
        let image = kup_node::image::Image::new(image);
        Self {
            name: image.name.to_owned(),
            tag: image.tag.map(str::to_owned),
            tag_from: TagSource::Etcd,
        }
    }
}

impl Downloads {
    /// Makes them those of a minor version, for which its first release has stood.
    pub(super) fn forget_patch(&mut self, minor: &str) {
        let default = package_version(&self.version);
        for package in self.packages.iter_mut().filter(|package| package.version == default) {
            package.version = package_version(minor);
        }
        for image in self.images.iter_mut().filter(|image| image.tag_from == TagSource::Version) {
            image.tag = None;
        }
        minor.clone_into(&mut self.version);
    }
}

fn packages(world: &World, version: &str, drains: bool) -> Vec<Package> {
    // The user's pattern was rendered for the target.
    let own = Some(world.plan.package_version.clone())
        .filter(|own| !own.is_empty() && version == world.target.to_string());
    let version = own.unwrap_or_else(|| package_version(version));

    let names = ["kubeadm", "kubectl"].into_iter().chain(drains.then_some("kubelet"));
    names.map(|name| Package { name: name.to_owned(), version: version.clone() }).collect()
}

fn package_version(version: &str) -> String {
    if Version::parse(version).is_some() { format!("{version}-*") } else { format!("{version}.*") }
}

/// Returns the images that `kubeadm config images list` would print.
fn images(configuration: &ClusterConfiguration, version: &str) -> Vec<Image> {
    let exact = Version::parse(version);
    // A minor version stands for its newest patch version.
    let newest = exact.or_else(|| Version::parse(&format!("{version}.{}", u32::MAX)));
    let registry = newest.and_then(|version| configuration.registry_for(version));
    let registry = registry.as_deref().unwrap_or(DEFAULT_REGISTRIES[0]);
    let Overrides { dns, etcd } = partial::from_json(configuration);

    let own = CONTROL_PLANE.iter().map(|name| Image {
        name: format!("{registry}/{name}"),
        tag: exact.map(|version| format!("v{version}")),
        tag_from: TagSource::Version,
    });
    let mut images: Vec<_> = own.collect();
    if configuration.has_dns() {
        let is_default = DEFAULT_REGISTRIES.contains(&dns.registry(registry));
        images.push(dns.image(registry, if is_default { "coredns/coredns" } else { "coredns" }));
    }
    images.push(Override::default().image(registry, "pause"));
    if configuration.fields().etcd.external.is_none() {
        images.push(etcd.local.image(registry, "etcd"));
    }
    images
}

impl Override {
    fn registry<'a>(&'a self, default: &'a str) -> &'a str {
        if self.image_repository.is_empty() { default } else { &self.image_repository }
    }

    fn image(&self, registry: &str, path: &str) -> Image {
        let tag = Some(self.image_tag.clone()).filter(|tag| !tag.is_empty());
        let tag_from = if tag.is_some() { TagSource::Configuration } else { TagSource::Kubeadm };
        Image { name: format!("{}/{path}", self.registry(registry)), tag, tag_from }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value as Json, json};

    use super::*;
    use crate::upgrade::precheck::testing::world;

    fn downloads(configuration: Json, route: &[(&str, bool)]) -> Vec<Downloads> {
        let mut world = world("1.35.6", &["cp1"], &[]);
        world.plan.containerd = "2.2".to_owned();
        *world.cluster.as_mut().expect("a cluster").configuration = configuration;
        let route = route.iter().map(|(version, drains)| Leg {
            version: (*version).to_owned(),
            drains: *drains,
            minutes: 0,
            stops: Vec::new(),
        });
        from_world(&world, &route.collect::<Vec<_>>(), true)
    }

    fn lines(downloads: &Downloads) -> Vec<String> {
        let packages =
            downloads.packages.iter().map(|Package { name, version }| format!("{name}={version}"));
        let images = downloads.images.iter().map(|Image { name, tag, tag_from }| {
            format!("{name}:{} {tag_from:?}", tag.as_deref().unwrap_or("?"))
        });
        packages.chain(images).collect()
    }

    #[test]
    fn each_minor_version_has_its_packages_and_images() {
        let configuration = json!({"imageRepository": "registry.k8s.io"});

        let all = downloads(configuration, &[("1.34", false), ("v1.35.6", true)]);

        let first =
            ["kubeadm=1.34.*", "kubectl=1.34.*", "registry.k8s.io/kube-apiserver:? Version"];
        assert_eq!(lines(&all[0])[..3], first);
        assert_eq!(
            lines(&all[1]),
            [
                "kubeadm=1.35.6-*",
                "kubectl=1.35.6-*",
                "kubelet=1.35.6-*",
                "containerd=2.2",
                "registry.k8s.io/kube-apiserver:v1.35.6 Version",
                "registry.k8s.io/kube-controller-manager:v1.35.6 Version",
                "registry.k8s.io/kube-scheduler:v1.35.6 Version",
                "registry.k8s.io/kube-proxy:v1.35.6 Version",
                "registry.k8s.io/coredns/coredns:? Kubeadm",
                "registry.k8s.io/pause:? Kubeadm",
                "registry.k8s.io/etcd:? Kubeadm",
            ]
        );
    }

    #[test]
    fn images_follow_the_configuration_of_the_cluster() {
        let last = |configuration| lines(&downloads(configuration, &[])[0])[8..].to_vec();

        let etcd = json!({"local": {"imageRepository": "quay.io/coreos", "imageTag": "v3.6.5"}});
        assert_eq!(
            last(json!({"imageRepository": "mirror", "etcd": etcd})),
            [
                "mirror/coredns:? Kubeadm",
                "mirror/pause:? Kubeadm",
                "quay.io/coreos/etcd:v3.6.5 Configuration"
            ]
        );
        assert_eq!(
            last(
                json!({"imageRepository": "mirror", "etcd": {"external": {}}, "dns": {"disabled": true}})
            ),
            ["mirror/pause:? Kubeadm"]
        );
    }

    #[test]
    fn minor_version_has_no_tag_of_its_first_release() {
        let mut only = downloads(Json::Null, &[]).remove(0);

        only.forget_patch("1.35");

        assert!(!format!("{only:?}").contains("1.35.6"), "{only:?}");
        assert_eq!(lines(&only)[2..4], ["kubelet=1.35.*", "containerd=2.2"]);
    }
}
