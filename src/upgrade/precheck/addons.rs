//! Add-ons whose installed release does not support the target version.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::Deserialize;

use super::finding::{Finding, Id, few};
use super::input::{Cluster, World};
use crate::source::suggest;
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::version::Version;
use kup_node::image::Image;

/// Add-ons by name.
pub(crate) type Addons = BTreeMap<String, Addon>;

static KNOWN: LazyLock<Addons> = LazyLock::new(|| {
    serde_yaml::from_str(include_str!("addons.yml")).expect("valid built-in file")
});

/// An add-on, and the versions of Kubernetes that its releases support.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Addon {
    /// Last parts of the names of its images, such as `calico/node`. Their tag is the release.
    images: TextList,
    /// Page that lists the supported versions.
    source: String,
    /// First and last minor version of Kubernetes by release, such as `{v3.30: 1.31-1.35}`, or only the first one:
    /// `1.31+`.
    releases: BTreeMap<Release, Range>,
    /// Whether it has to be upgraded one minor release at a time. Default: false.
    consecutive: Option<Flag>,
}

/// Minor release of an add-on, such as `v3.30`. The `v` keeps YAML from reading it as a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String")]
struct Release(u32, u32);

/// Minor versions of Kubernetes; without an end, all later ones are supported.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String")]
struct Range {
    from: u32,
    to: Option<u32>,
}

fn pair(text: &str) -> Option<(u32, u32)> {
    let (major, minor) = text.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

impl TryFrom<String> for Release {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let numbers = text.strip_prefix('v').and_then(pair);
        let (major, minor) = numbers.ok_or_else(|| {
            format!(
                "invalid release '{text}': expected the minor release with its v, such as v3.30"
            )
        })?;
        Ok(Self(major, minor))
    }
}

impl TryFrom<String> for Range {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let minor =
            |text: &str| pair(text).filter(|(major, _)| *major == 1).map(|(_, minor)| minor);
        let range = match text.split_once('-') {
            Some((from, to)) => {
                minor(from).zip(minor(to)).map(|(from, to)| Self { from, to: Some(to) })
            }
            None => text.strip_suffix('+').and_then(minor).map(|from| Self { from, to: None }),
        };
        range.filter(|range| range.reaches(range.from)).ok_or_else(|| {
            format!("invalid versions of Kubernetes '{text}': expected a range such as 1.31-1.35, or 1.31+")
        })
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}.{}", self.0, self.1)
    }
}

impl Range {
    fn reaches(self, minor: u32) -> bool {
        self.to.is_none_or(|to| minor <= to)
    }
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let Some(current) = Version::parse(&cluster.version) else { return Vec::new() };
    let target = world.plan.last.unwrap_or(world.target).minor;
    if target <= current.minor {
        return Vec::new();
    }
    let mut found = Vec::new();
    let mut unknown = Vec::new();
    for (name, addon) in extended(&world.plan.addons) {
        let Some(installed) = addon.installed(cluster) else { continue };
        let release = Release(installed.major, installed.minor);
        let older = addon.releases.range(..=release).next_back();
        let newer = addon.releases.range(release..).next();
        match (older, newer) {
            (Some((_, range)), _) if range.reaches(target) => {}
            (_, Some((_, range))) if !range.reaches(target) => {
                found.push(addon.outdated(&name, installed, current.minor, target, *range));
            }
            _ => unknown.push(format!("{name} {installed}")),
        }
    }
    if !unknown.is_empty() {
        let evidence =
            format!("not known whether these releases support v1.{target}: {}", few(unknown));
        found.push(
            Finding::info(Id::AddonUnknown, "cluster", evidence).fix(
                "read their release notes; precheck_addons tells the precheck what they support",
            ),
        );
    }
    found
}

/// Returns the reasons why images of the user's add-ons match no pod.
pub(crate) fn unmatched(own: &Addons) -> Vec<String> {
    let mut reasons = Vec::new();
    for (name, addon) in own {
        if addon.images.0.is_empty() && !KNOWN.contains_key(name) {
            let known = suggest(name, KNOWN.keys().map(String::as_str));
            let known = known.map(|known| format!(", and is not the known add-on '{known}'"));
            reasons.push(format!("it has no images{}", known.unwrap_or_default()));
        }
        for image in &addon.images.0 {
            let last = image.rsplit('/').next().unwrap_or_default();
            if last.is_empty() || last.contains([':', '@']) || image.contains('*') {
                reasons.push(format!("'{image}' is not the name of an image without its tag"));
            }
        }
    }
    reasons
}

/// Returns the known add-ons, with what the user adds or replaces.
fn extended(own: &Addons) -> Addons {
    let mut addons = KNOWN.clone();
    for (name, own) in own {
        let addon = addons.entry(name.clone()).or_default();
        if !own.images.0.is_empty() {
            addon.images = own.images.clone();
        }
        if !own.source.is_empty() {
            addon.source.clone_from(&own.source);
        }
        addon.consecutive = own.consecutive.or(addon.consecutive);
        addon.releases.extend(&own.releases);
    }
    addons
}

impl Addon {
    /// Returns the oldest release that runs in the cluster.
    fn installed(&self, cluster: &Cluster) -> Option<Version> {
        let containers = cluster.pods.iter().flat_map(|pod| &pod.spec.containers);
        let releases = containers.filter_map(|container| {
            let Image { name, tag, .. } = Image::new(&container.image);
            let tag = tag?;
            let is_own = |own: &String| {
                name.strip_suffix(own.as_str())
                    .is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
            };
            self.images.0.iter().any(is_own).then(|| Version::parse(tag))?
        });
        releases.min()
    }

    fn outdated(
        &self,
        name: &str,
        installed: Version,
        from: u32,
        target: u32,
        range: Range,
    ) -> Finding {
        let last = range.to.unwrap_or(range.from);
        let evidence =
            format!("{name} {installed} supports Kubernetes up to 1.{last} ({})", self.source);
        let steps = self.steps(Release(installed.major, installed.minor), range, from, target);
        Finding::warning(Id::AddonUnsupported, name, evidence).fix(steps.join("; "))
    }

    /// Returns the upgrades that keep it supported at each minor version of Kubernetes after `from`.
    fn steps(&self, mut release: Release, mut range: Range, from: u32, target: u32) -> Vec<String> {
        let mut steps = Vec::new();
        // The table can begin after the installed release, and `range` is then that of a later one.
        let mut is_known = self.releases.contains_key(&release);
        for minor in from + 1..=target {
            if is_known && range.reaches(minor) {
                continue;
            }
            let mut later = self.releases.range(release..);
            let Some((next, of_next)) = later.find(|(_, range)| range.reaches(minor)) else {
                steps.push(format!(
                    "no release is known that supports 1.{minor}: look for one at its source, or wait with the upgrade"
                ));
                break;
            };

            let way = self.way(release, *next);
            steps.push(match of_next.from < minor {
                true => format!("upgrade it to {way} before Kubernetes 1.{minor}"),
                false => {
                    format!("upgrade it to {way} as soon as the cluster runs 1.{}", of_next.from)
                }
            });
            (release, range, is_known) = (*next, *of_next, true);
        }
        steps
    }

    /// Names the releases on the way from one to another.
    fn way(&self, from: Release, to: Release) -> String {
        let is_consecutive = self.consecutive.is_some_and(|flag| flag.0) && from.0 == to.0;
        let first = if is_consecutive { from.1 + 1 } else { to.1 };
        let releases = (first..=to.1).map(|minor| Release(to.0, minor).to_string());
        releases.collect::<Vec<_>>().join(", then ")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::precheck::testing::{cluster, ids, pod, typed, world};
    use serde_json::json;

    fn found(image: &str, from: &str, to: &str, own: &str) -> Vec<Finding> {
        let mut cluster = cluster();
        cluster.version = from.to_owned();
        let mut pod = pod("a", "w1");
        pod["spec"]["containers"] = json!([{"image": image}]);
        cluster.pods = vec![typed(&pod)];
        let mut world = world(to, &[], &[]);
        world.plan.addons = serde_yaml::from_str(own).expect("add-ons");
        check(&world, &cluster)
    }

    #[test]
    fn built_in_addons_have_images_and_sources() {
        for (name, addon) in &*KNOWN {
            assert!(!addon.images.0.is_empty() && addon.source.starts_with("https://"), "{name}");
            assert_eq!(addon.releases.is_empty(), name == "kube-vip", "{name}");
        }
    }

    #[test]
    fn addon_is_to_be_upgraded_first_when_a_later_release_supports_the_target() {
        let calico = found("quay.io/calico/node:v3.29.3", "v1.34.9", "1.35.6", "{}");
        assert!(ids(&calico) == [Id::AddonUnsupported] && !calico[0].stops());
        assert!(
            calico[0]
                .evidence
                .starts_with("Calico 3.29.3 supports Kubernetes up to 1.32 (https://")
        );
        assert_eq!(calico[0].fix, "upgrade it to v3.30 before Kubernetes 1.35");
        let older = found("mirror.example.com:5000/calico/node:v3.25.0", "v1.34.9", "1.35.6", "{}");
        assert_eq!(ids(&older), [Id::AddonUnsupported]);
        assert_eq!(found("calico/node:v3.31.1@sha256:0a", "v1.34.9", "1.35.6", "{}"), []);
        assert_eq!(
            found("calico/node:v3.29.3", "v1.34.8", "1.34.9", "{}"),
            [],
            "a patch changes nothing"
        );
    }

    #[test]
    fn releases_are_named_for_each_minor_version_without_a_jump() {
        let cilium = found("quay.io/cilium/cilium:v1.16.5", "v1.32.3", "1.36.3", "{}");

        assert_eq!(
            cilium[0].fix,
            "upgrade it to v1.17, then v1.18 before Kubernetes 1.33; upgrade it to v1.19 before Kubernetes 1.34; \
             upgrade it to v1.20 before Kubernetes 1.36"
        );
    }

    #[test]
    fn addon_without_suitable_release_is_reported() {
        let nginx =
            found("registry.k8s.io/ingress-nginx/controller:v1.15.1", "v1.35.6", "1.36.3", "{}");
        assert!(
            ids(&nginx) == [Id::AddonUnsupported]
                && nginx[0].fix.starts_with("no release is known")
        );
    }

    #[test]
    fn release_that_is_newer_than_the_data_is_unknown() {
        assert_eq!(
            ids(&found("calico/node:v3.90.0", "v1.59.3", "1.60.3", "{}")),
            [Id::AddonUnknown]
        );
        assert_eq!(found("calico/node:v3.40.0", "v1.35.6", "1.36.3", "{}"), []);
        assert_eq!(found("ghcr.io/flannel-io/flannel:v0.27.4", "v1.36.3", "1.37.3", "{}"), []);
    }

    #[test]
    fn own_data_extends_the_built_in_data() {
        let own = "Calico: {releases: {v3.40: 1.36-1.38}}";
        assert_eq!(found("calico/node:v3.40.0", "v1.36.3", "1.37.3", own), []);
        let own = "Storage: {images: acme/csi, source: 'https://acme.example', releases: {v2.1: 1.30-1.36}}";
        let storage = found("acme/csi:2.1.7", "v1.36.3", "1.37.3", own);
        assert!(ids(&storage) == [Id::AddonUnsupported] && storage[0].object == "Storage");
    }

    #[test]
    fn wrong_data_is_refused() {
        let error =
            |text: &str| serde_yaml::from_str::<Addons>(text).expect_err("invalid").to_string();
        assert!(error("Calico: {releases: {3.30: 1.31-1.35}}").contains("such as v3.30"));
        assert!(error("Calico: {releases: {v3.30: 1.31}}").contains("a range such as 1.31-1.35"));
        assert!(error("Calico: {release: {}}").contains("unknown field"));
    }
}
