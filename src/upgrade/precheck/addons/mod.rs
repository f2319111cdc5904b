//! Add-ons whose installed release does not support the target version, and those of which that is not known.

mod aligned;
mod charts;
mod unjudged;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::sync::LazyLock;

use jiff::civil::Date;
use schemars::JsonSchema;
use serde::Deserialize;

use super::finding::{Finding, Id};
use super::input::{Cluster, World};
use crate::kubernetes::Pod;
use crate::source::suggest;
use kup_host::module_utils::args::{Flag, TextList};
use kup_host::version::Version;
use kup_node::image::Image;

/// Add-ons by name.
pub(crate) type Addons = BTreeMap<String, Addon>;

const MOVE: &str = "its project has ended: move to another add-on";

static KNOWN: LazyLock<Addons> = LazyLock::new(|| {
    serde_yaml::from_str(include_str!("../addons.yml")).expect("valid built-in file")
});

/// An add-on, and the versions of Kubernetes that its releases support.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct Addon {
    /// Last parts of the names of its images, such as `calico/node`. Their tag is the release.
    images: TextList,
    /// Page that lists the supported versions.
    source: String,
    /// Day on which the releases were last compared with that page, such as `2027-01-08`.
    #[schemars(with = "Option<String>")]
    checked: Option<Date>,
    /// First and last minor version of Kubernetes by release, such as `{v3.30: 1.31-1.35}`, or only the first one:
    /// `1.31+`.
    releases: BTreeMap<Release, Range>,
    /// Whether it has to be upgraded one minor release at a time. Default: false.
    consecutive: Option<Flag>,
    /// Whether it is a network plugin, for which an upgrade stops between two minor versions. Default: false.
    network: Option<Flag>,
    /// Whether its project has ended. Default: false.
    retired: Option<Flag>,
}

/// Minor release of an add-on, such as `v3.30`, or a patch release that changes its range. The `v` keeps YAML from
/// reading it as a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String")]
struct Release(u32, u32, u32);

/// Minor versions of Kubernetes; without an end, all later ones are supported.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
#[schemars(with = "String")]
struct Range {
    from: u32,
    to: Option<u32>,
}

/// The relation of a release to a minor version of Kubernetes.
enum Support {
    Given,
    Unknown,
    /// This row of the table, its own or a later one, reaches only the minor version `last`.
    Ended {
        row: Release,
        last: u32,
    },
}

fn pair(text: &str) -> Option<(u32, u32)> {
    let (major, minor) = text.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}

impl TryFrom<String> for Release {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        let numbers = text.strip_prefix('v').and_then(|numbers| {
            let patch = numbers
                .rsplit_once('.')
                .and_then(|(minor, patch)| pair(minor).zip(patch.parse().ok()));
            patch.or_else(|| Some((pair(numbers)?, 0)))
        });
        let ((major, minor), patch) = numbers.ok_or_else(|| {
            format!(
                "invalid release '{text}': expected the minor release with its v, such as v3.30"
            )
        })?;
        Ok(Self(major, minor, patch))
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
        match self {
            Self(major, minor, 0) => write!(f, "v{major}.{minor}"),
            Self(major, minor, patch) => write!(f, "v{major}.{minor}.{patch}"),
        }
    }
}

impl Release {
    fn from_minor(version: Version) -> Self {
        Self(version.major, version.minor, 0)
    }
}

impl Range {
    fn reaches(self, minor: u32) -> bool {
        self.to.is_none_or(|to| minor <= to)
    }
}

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let minors = world.minors();
    if minors.is_empty() {
        return Vec::new();
    }
    let (target, addons) = (*minors.end(), extended(&world.plan.addons));

    let mut found = aligned::check(cluster, target);
    found.extend(charts::check(&cluster.releases, world.last()));

    let first = if world.plan.stepwise { *minors.start() } else { world.target.minor };
    let mut refused =
        stops(&world.plan.addons, &cluster.pods, &(first..=first), Tolerance::ONE_VERSION);
    refused.retain(|_| !world.plan.is_repeated);

    let mut unknown = Vec::new();
    for (name, addon) in &addons {
        let Some(installed) = addon.installed(&cluster.pods) else { continue };
        let finding = addon
            .outdated(name, installed, &minors)
            .or_else(|| addon.abandoned(name, installed, target));
        if finding.is_none() && matches!(addon.support(installed, target), Support::Unknown) {
            unknown.push(format!("{name} {installed}"));
        }
        found.extend(finding.map(|finding| match refused.iter().any(|stop| stop.addon == *name) {
            true => finding.clone().error_if(true).fix_or_accept(&finding.fix),
            false => finding,
        }));
    }
    unknown.extend(unjudged::all(&addons, cluster, &found));

    if !unknown.is_empty() {
        let evidence = format!("not judged for v1.{target}: {}", unknown.join(", "));
        let fix = "read their release notes, or describe them in precheck_addons";
        found
            .push(Finding::info(Id::AddonUnknown, "cluster", evidence).affecting(unknown).fix(fix));
    }
    found
}

/// Returns the lowest version in the tags of the running containers whose images have such a name.
fn oldest<'a>(
    pods: impl IntoIterator<Item = &'a Pod>,
    is_own: impl Fn(&str) -> bool,
) -> Option<Version> {
    let running = pods.into_iter().filter(|pod| !pod.is_finished() && !pod.is_ending());
    let releases = running.flat_map(|pod| &pod.spec.containers).filter_map(|container| {
        let Image { name, tag, .. } = Image::new(&container.image);
        is_own(name).then(|| Version::parse(tag?))?
    });
    releases.min()
}

/// Returns whether the last parts of an image's name are `end`.
fn ends_with_parts(name: &str, end: &str) -> bool {
    name.strip_suffix(end).is_some_and(|rest| rest.is_empty() || rest.ends_with('/'))
}

/// A network plugin that has to be upgraded before a minor version.
#[derive(Debug, PartialEq)]
pub(super) struct Stop {
    pub addon: String,
    pub minor: u32,
    /// Says which release is needed.
    pub advice: String,
}

/// The number of minor versions by which a cluster may be beyond the tested range of its network plugin.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tolerance(u32);

impl Tolerance {
    const NONE: Self = Self(0);
    /// Calico and Cilium list only the versions that they have tested, and usually work with the next one.
    const ONE_VERSION: Self = Self(1);

    /// Returns the tolerance of a run. One that nobody attends stops only if that is likely to be necessary.
    pub(super) fn new(is_unattended: bool) -> Self {
        if is_unattended { Self::ONE_VERSION } else { Self::NONE }
    }
}

/// An upgrade of an add-on that a minor version of Kubernetes needs.
struct Step {
    minor: u32,
    advice: String,
    /// Whether the table has a release that supports this version.
    has_release: bool,
}

/// Returns the stops for the network plugins in these pods, if the cluster gets these minor versions. There is none
/// without a release to upgrade to, because the table may be out of date.
pub(super) fn stops<'a>(
    own: &Addons,
    pods: impl IntoIterator<Item = &'a Pod> + Copy,
    minors: &RangeInclusive<u32>,
    tolerance: Tolerance,
) -> Vec<Stop> {
    let plugins =
        extended(own).into_iter().filter(|(_, addon)| addon.network.is_some_and(|flag| flag.0));
    let stops = plugins.flat_map(|(name, addon)| {
        let steps =
            addon.installed(pods).map(|installed| addon.steps(installed, minors, tolerance));
        let steps = steps.into_iter().flatten().filter(|step| step.has_release);
        steps.map(move |Step { minor, advice, .. }| Stop { addon: name.clone(), minor, advice })
    });
    stops.collect()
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
        // The built-in date does not apply to rows that the user adds.
        addon.checked = own.checked.or(addon.checked.filter(|_| own.releases.is_empty()));
        addon.consecutive = own.consecutive.or(addon.consecutive);
        addon.network = own.network.or(addon.network);
        addon.retired = own.retired.or(addon.retired);
        addon.releases.extend(&own.releases);
    }
    addons
}

impl Addon {
    /// Returns the oldest release that runs in the cluster.
    fn installed<'a>(&self, pods: impl IntoIterator<Item = &'a Pod>) -> Option<Version> {
        oldest(pods, |name| self.images.0.iter().any(|own| ends_with_parts(name, own)))
    }

    fn is_retired(&self) -> bool {
        self.retired.is_some_and(|flag| flag.0)
    }

    fn source(&self) -> &str {
        if self.source.is_empty() { "precheck_addons" } else { &self.source }
    }

    /// Reports an add-on whose project has ended, or a release that is at least two behind all that the table has.
    fn abandoned(&self, name: &str, installed: Version, minor: u32) -> Option<Finding> {
        let source = self.source();
        if self.is_retired() {
            let evidence =
                format!("{name} {installed} is retired, and gets no more fixes ({source})");
            return Some(Finding::warning(Id::AddonUnsupported, name, evidence).fix(MOVE));
        }

        let (first, range) = self.releases.first_key_value()?;
        (Release(installed.major, installed.minor + 1, 0) < *first && range.from <= minor).then(|| {
            let evidence = format!("{name} {installed} is much older than {first}, the oldest release that is known to support Kubernetes 1.{minor} ({source})");
            Finding::warning(Id::AddonUnsupported, name, evidence).fix(format!("upgrade it to {} first", self.way(Release::from_minor(installed), *first)))
        })
    }

    /// Judges a release by the nearest rows, if it has none of its own.
    fn support(&self, release: Version, minor: u32) -> Support {
        let below = self
            .releases
            .range(..=Release(release.major, release.minor, release.patch))
            .next_back();
        match (below, self.releases.range(Release::from_minor(release)..).next()) {
            (Some((_, range)), _) if range.reaches(minor) => Support::Given,
            (_, Some((row, Range { to: Some(last), .. }))) if *last < minor => {
                Support::Ended { row: *row, last: *last }
            }
            _ => Support::Unknown,
        }
    }

    fn outdated(
        &self,
        name: &str,
        installed: Version,
        minors: &RangeInclusive<u32>,
    ) -> Option<Finding> {
        let Support::Ended { row, last } = self.support(installed, *minors.end()) else {
            return None;
        };
        let subject = match row == Release::from_minor(installed) {
            true => format!("{name} {installed}"),
            false => format!("{name} {installed} is older than {row}, which"),
        };

        let evidence = format!("{subject} supports Kubernetes up to 1.{last} ({})", self.source());
        let mut steps: Vec<_> = self
            .steps(installed, minors, Tolerance::NONE)
            .into_iter()
            .map(|step| step.advice)
            .collect();
        if self.is_retired() && self.releases.values().any(|range| range.reaches(*minors.end())) {
            steps.push("it is retired, so move to another add-on afterwards".to_owned());
        }
        Some(Finding::warning(Id::AddonUnsupported, name, evidence).fix(steps.join("; ")))
    }

    /// Returns the upgrades that keep it supported.
    fn steps(
        &self,
        mut installed: Version,
        minors: &RangeInclusive<u32>,
        tolerance: Tolerance,
    ) -> Vec<Step> {
        let mut steps = Vec::new();
        for minor in minors.clone() {
            let support = self.support(installed, minor);
            if !matches!(support, Support::Ended { last, .. } if minor > last + tolerance.0) {
                continue;
            }
            let release = Release::from_minor(installed);
            let mut later = self.releases.range(release..);
            let Some((next, of_next)) = later.find(|(_, range)| range.reaches(minor)) else {
                let advice = match self.is_retired() {
                    true => format!(
                        "its project has ended, so no release will support 1.{minor}: move to another add-on"
                    ),
                    false => format!(
                        "no release is known that supports 1.{minor}{}: look for one at its source, or wait with the upgrade",
                        self.checked.map(|day| format!(", as of {day}")).unwrap_or_default()
                    ),
                };
                steps.push(Step { minor, advice, has_release: false });
                break;
            };

            let way = self.way(release, *next);
            let advice = match of_next.from < minor {
                true => format!("upgrade it to {way} before Kubernetes 1.{minor}"),
                false => {
                    format!("upgrade it to {way} as soon as the cluster runs 1.{}", of_next.from)
                }
            };
            steps.push(Step { minor, advice, has_release: true });
            installed = Version { major: next.0, minor: next.1, patch: next.2 };
        }
        steps
    }

    /// Names the releases on the way from one to another.
    fn way(&self, from: Release, to: Release) -> String {
        let is_consecutive = self.consecutive.is_some_and(|flag| flag.0) && from.0 == to.0;
        let first = if is_consecutive { from.1 + 1 } else { to.1 };
        let releases = (first..to.1)
            .map(|minor| Release(to.0, minor, 0))
            .chain([to])
            .map(|release| release.to_string());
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
        world.plan.stepwise = true;
        world.cluster = Ok(cluster);
        check(&world, world.cluster.as_ref().expect("a cluster"))
    }

    #[test]
    fn built_in_addons_have_images_and_sources() {
        for (name, addon) in &*KNOWN {
            assert!(!addon.images.0.is_empty() && addon.source.starts_with("https://"), "{name}");
        }
    }

    #[test]
    fn addon_is_to_be_upgraded_first_when_a_later_release_supports_the_target() {
        let calico = found("quay.io/calico/node:v3.29.3", "v1.34.9", "1.35.6", "{}");
        assert!(ids(&calico) == [Id::AddonUnsupported] && calico[0].stops());
        assert!(
            calico[0]
                .evidence
                .starts_with("Calico 3.29.3 supports Kubernetes up to 1.32 (https://")
        );
        assert!(calico[0].fix.starts_with("upgrade it to v3.30 before Kubernetes 1.35;"));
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
             upgrade it to v1.20 before Kubernetes 1.36; or accept that with --ignore addon-unsupported:Cilium"
        );
    }

    #[test]
    fn network_plugin_is_an_error_two_versions_beyond_its_range() {
        let own = "Net: {images: net, network: true, releases: {v1.0: 1.20-1.30, v1.1: 1.28-1.33}}
App: {images: app, releases: {v1.0: 1.20-1.30, v1.1: 1.28-1.33}}";
        let stops = |image: &str, from: &str, to: &str| {
            found(image, from, to, own).iter().any(Finding::stops)
        };

        assert!(
            stops("net:v1.0.0", "v1.31.1", "1.32.1") && stops("net:v0.9.0", "v1.32.1", "1.33.1")
        );
        assert!(!stops("net:v1.0.0", "v1.30.1", "1.31.1"), "one version beyond");
        assert!(!stops("net:v1.0.0", "v1.30.1", "1.33.1"), "the run stops between the versions");
        assert!(!stops("net:v1.0.0", "v1.32.1", "1.32.2"), "a patch version");
        assert!(!stops("net:v1.1.0", "v1.34.1", "1.35.1"), "no release supports the target");
        assert!(!stops("net:v1.2.0", "v1.35.1", "1.36.1"), "newer than the table");
        assert!(!stops("app:v1.0.0", "v1.31.1", "1.32.1"), "not a network plugin");
        let fix = found("net:v1.0.0", "v1.31.1", "1.32.1", own).remove(0).fix;
        assert!(fix.ends_with("--ignore addon-unsupported:Net"), "{fix}");
    }

    #[test]
    fn addon_without_suitable_release_is_reported() {
        let nginx =
            found("registry.k8s.io/ingress-nginx/controller:v1.15.1", "v1.35.6", "1.36.3", "{}");
        assert!(
            ids(&nginx) == [Id::AddonUnsupported]
                && nginx[0].fix.starts_with("its project has ended")
        );
    }

    #[test]
    fn old_release_has_its_own_range_or_none() {
        let evidence = |image| found(image, "v1.32.3", "1.33.4", "{}").remove(0).evidence;

        assert!(
            evidence("calico/node:v3.26.1")
                .starts_with("Calico 3.26.1 supports Kubernetes up to 1.28 ")
        );
        assert!(
            evidence("cilium/cilium:v1.15.6")
                .starts_with("Cilium 1.15.6 supports Kubernetes up to 1.29 ")
        );
        assert!(
            evidence("calico/node:v3.8.2")
                .starts_with("Calico 3.8.2 is older than v3.15, which supports")
        );
    }

    #[test]
    fn add_ons_without_rows_and_unknown_network_daemons_are_named() {
        let daemon = |name: &str, image: &str| {
            let owner = json!({"kind": "DaemonSet", "name": name, "controller": true});
            typed(&json!({"metadata": {"namespace": "kube-system", "ownerReferences": [owner]},
                "spec": {"hostNetwork": true, "containers": [{"image": image}]}}))
        };
        let pods = [
            ("kube-proxy", "kube-proxy:v1.20.2"),
            ("net", "acme/net:v1.0.0"),
            ("vip", "kube-vip/kube-vip:v0.8.1"),
        ];
        let cluster =
            Cluster { pods: pods.map(|(name, image)| daemon(name, image)).into(), ..cluster() };

        let found = check(&world("1.21.2", &[], &[]), &cluster);

        assert!(found[0].evidence.ends_with(": kube-vip 0.8.1, kube-system/net"), "{found:?}");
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
    fn retired_and_very_old_add_ons_are_warnings() {
        let fix = |image| {
            found(image, "v1.32.3", "1.33.4", "{}").pop().map(|finding| (finding.id, finding.fix))
        };

        assert_eq!(
            fix("weaveworks/weave-kube:2.8.1"),
            Some((Id::AddonUnsupported, MOVE.to_owned()))
        );
        assert!(
            fix("ingress-nginx/controller:v1.12.1")
                .is_some_and(|(_, fix)| fix.contains("v1.13") && fix.contains("retired"))
        );
        assert!(
            fix("longhornio/longhorn-manager:v1.2.4")
                .is_some_and(|(_, fix)| fix.starts_with("upgrade it to v1.3, then"))
        );
        assert!(
            fix("longhornio/longhorn-manager:v1.5.5").is_some_and(|(id, _)| id == Id::AddonUnknown)
        );
    }

    #[test]
    fn patch_release_can_have_its_own_range() {
        let found = |image| found(image, "v1.32.3", "1.33.4", "{}");

        assert_eq!(
            found("strimzi/operator:0.45.0")[0].fix,
            "upgrade it to v0.45.1 before Kubernetes 1.33"
        );
        assert_eq!(found("strimzi/operator:0.45.1"), []);
    }

    #[test]
    fn autoscaler_and_cloud_controllers_need_the_minor_version_of_the_target() {
        for (image, is_reported) in [
            ("autoscaling/cluster-autoscaler:v1.30.2", true),
            ("autoscaling/cluster-autoscaler:v1.33.0", false),
            ("cloud-provider-gcp/cloud-controller-manager:v32.2.5", true),
            ("cloud-provider-gcp/cloud-controller-manager:v33.1.1", false),
        ] {
            assert_eq!(!found(image, "v1.32.3", "1.33.4", "{}").is_empty(), is_reported, "{image}");
        }
    }

    #[test]
    fn wrong_data_is_refused() {
        let error =
            |text: &str| serde_yaml::from_str::<Addons>(text).expect_err("invalid").to_string();
        assert!(error("Calico: {releases: {3.30: 1.31-1.35}}").contains("such as v3.30"));
        assert!(error("Calico: {releases: {v3.30: 1.31}}").contains("a range such as 1.31-1.35"));
        assert!(error("Calico: {release: {}}").contains("unknown field"));
    }

    #[test]
    fn advice_to_wait_says_how_old_the_table_is() {
        let advice = |addons: &Addons| {
            let installed = Version { major: 1, minor: 21, patch: 2 };
            addons["cert-manager"].steps(installed, &(99..=99), Tolerance::NONE).remove(0).advice
        };
        let own =
            serde_yaml::from_str("cert-manager: {releases: {v1.30: 1.40-1.42}}").expect("add-ons");

        assert!(advice(&KNOWN).contains("supports 1.99, as of 20"), "{}", advice(&KNOWN));
        assert!(advice(&extended(&own)).contains("supports 1.99: look"));
        for (name, addon) in KNOWN.iter().filter(|(_, addon)| !addon.is_retired()) {
            let has_end =
                addon.releases.values().next_back().is_some_and(|range| range.to.is_some());
            assert!(!has_end || addon.checked.is_some(), "{name} has no date");
        }
    }
}
