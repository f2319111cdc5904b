//! API versions that the target no longer serves, and their remaining users.

mod comments;
mod conversion;
mod documents;
mod files;
mod helm;
mod manifests;
mod metric;
mod objects;
mod references;
mod scalars;
mod template;

use super::finding::Finding;
use super::input::{Cluster, World};
use kup_host::version::Version;

pub(crate) use files::{find_manifests, list_files};
pub(super) use helm::{Release, SELECTOR as HELM_SELECTOR, release};
pub(crate) use manifests::{Outdated, Unread, check as check_manifest, removed_version_in};
pub(super) use metric::{Requested, replaceable, requested};
pub(super) use objects::{Written, used_versions};
pub(crate) use references::find as find_references;

pub(super) fn check(world: &World, cluster: &Cluster) -> Vec<Finding> {
    let from = Version::parse(&cluster.version).map_or(0, |version| version.minor);
    let to = world.target.minor;
    let mut found = objects::check(&cluster.written);
    found.extend(metric::check(from, to, &cluster.requested));
    found.extend(helm::check(from, to, &cluster.releases));
    found.extend(cluster.unread_finding());
    found
}
