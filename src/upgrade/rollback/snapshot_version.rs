//! Module `snapshot_version`: compares the version that has written a snapshot with the control plane's version.

use std::collections::BTreeSet;
use std::path::Path;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Repeat, hinted,
};
use crate::kubernetes::cluster::{CLUSTER, FORMAT};
use crate::upgrade::inventory::CONTROL_PLANES;
use crate::upgrade::lists::few;
use crate::upgrade::precheck::{Id, Ignore};
use kup_host::module_utils::args::TextList;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::paths;
use kup_host::version::Version;
use kup_node::host_state::HostState;
use kup_node::layout::API_SERVER;

/// Fails if a backup is known to be of another minor version than the manifests of the API servers. A restore of etcd alone
/// would give them the configuration and the kube-proxy of that version.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SnapshotVersion {
    /// Directory on this machine that has the snapshot.
    path: String,
    /// Findings to ignore, as in `precheck`. `snapshot-other-version:VERSION` accepts a snapshot. Default: none.
    #[serde(default)]
    ignore: TextList,
}

#[derive(Serialize, JsonSchema)]
struct Compared {
    /// Line for the plan; none if the versions are the same.
    note: Option<String>,
}

/// The versions in a backup's description of its cluster.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Description {
    /// Version of the API server that has answered.
    version: String,
    /// Tags of all API servers.
    apiservers: Vec<String>,
}

/// The versions of the API servers. There are several during an upgrade, and none if they are unknown.
type Versions = BTreeSet<Version>;

impl Action for SnapshotVersion {
    const DECLARATION: Declaration =
        Declaration::new("snapshot_version", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Compared>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let saved = saved_versions(&paths::expand_home(&self.path))?;

        let hosts = context.session.hosts.group(CONTROL_PLANES).into_iter();
        let calls = hosts.map(|host| (host, HostState::list(None))).collect();
        let mut current = Versions::new();
        for (_, listed) in context.call_all(calls).await {
            current
                .extend(listed?.now.components.get(API_SERVER).and_then(|tag| Version::parse(tag)));
        }

        let note = compare(&saved, &current, &ignore, &context.repeated_options())?;
        Ok(Outcome::from_output(&Compared { note }))
    }
}

fn saved_versions(directory: &Path) -> Result<Versions, Error> {
    for place in [directory.join("resources"), directory.to_owned()] {
        let found = FORMAT.read_whole::<Description>(&place.join(CLUSTER));
        let Some(found) = found.map_err(|newer| Error::failed(newer.to_string()))? else {
            continue;
        };

        let tags: Versions =
            found.apiservers.iter().filter_map(|tag| Version::parse(tag)).collect();
        return Ok(if tags.is_empty() {
            Versions::from_iter(Version::parse(&found.version))
        } else {
            tags
        });
    }
    Ok(Versions::new())
}

/// Returns the line for the plan, or the refusal. `options` are the run's options.
fn compare(
    saved: &Versions,
    current: &Versions,
    ignore: &[Ignore],
    options: &str,
) -> Result<Option<String>, Failure> {
    let (Some(&newest_saved), Some(&newest)) = (saved.last(), current.last()) else {
        let unknown = if saved.is_empty() { "the snapshot" } else { "the manifests" };
        return Ok(Some(format!(
            "warning: the version of {unknown} is not known; check the cluster afterwards: kup-play verify{options}"
        )));
    };
    if saved == current {
        return Ok(None);
    }

    let list = |versions: &Versions| few(versions.iter().map(ToString::to_string));
    let difference = format!(
        "the snapshot is of Kubernetes {}, and the manifests have {}",
        list(saved),
        list(current)
    );
    let upgrade = format!("kup-play upgrade --to {}{options}", newest.max(newest_saved));
    let is_ignored = ignore
        .iter()
        .any(|ignore| ignore.covers(Id::SnapshotOtherVersion, &newest_saved.to_string()));
    if minors(saved) == minors(current) || is_ignored {
        return Ok(Some(format!(
            "warning: {difference}; after the restore, complete it with: {upgrade}"
        )));
    }

    let first = match newest_saved < newest {
        true => format!("kup-play rollback --to {newest_saved}{options}"),
        false => upgrade,
    };
    Err(hinted!(
        "cannot restore etcd: {difference}";
        hint: "choose a backup of the current version, or first give the cluster that of the snapshot: {first}"
    )
    .with_hint(format!("if the API is down, restore the version with the data: kup-play recover DIR --from backup{options}"))
    .with_hint(format!("to restore it anyway, add --ignore {}:{newest_saved}", Id::SnapshotOtherVersion)))
}

fn minors(versions: &Versions) -> BTreeSet<(u32, u32)> {
    versions.iter().map(|version| (version.major, version.minor)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn versions(text: &str) -> Versions {
        text.split_whitespace().map(|word| Version::parse(word).expect("a version")).collect()
    }

    fn decide(saved: &str, current: &str, ignored: &str) -> Result<Option<String>, String> {
        let ignore = Vec::from_iter(Ignore::from_name(ignored));
        compare(&versions(saved), &versions(current), &ignore, " -i hosts")
            .map_err(|failure| failure.to_string())
    }

    #[test]
    fn other_minor_version_is_refused_unless_it_is_ignored() {
        let older = decide("1.32.3", "1.33.4", "").expect_err("refused");
        assert!(older.contains("kup-play rollback --to 1.32.3 -i hosts"), "{older}");
        assert!(older.contains("kup-play recover DIR"), "{older}");
        assert!(older.ends_with("--ignore snapshot-other-version:1.32.3"), "{older}");

        assert!(decide("1.32.3", "1.33.4", "snapshot-other-version:1.32.3").is_ok());
        assert!(decide("1.32.3", "1.33.4", "snapshot-other-version:1.31.0").is_err());
        assert!(decide("1.32.3", "1.32.3 1.33.4", "").is_err());
    }

    #[test]
    fn same_versions_need_no_note_even_during_an_upgrade() {
        assert_eq!(decide("1.33.4", "1.33.4", ""), Ok(None));
        assert_eq!(decide("1.32.3 1.33.4", "1.32.3 1.33.4", ""), Ok(None));
    }

    #[test]
    fn other_patch_version_and_unknown_version_only_warn() {
        let note = |saved, current| decide(saved, current, "").expect("accepted").expect("a note");

        for (saved, current) in [("1.33.2", "1.33.4"), ("1.33.4", "1.33.2")] {
            assert!(note(saved, current).ends_with("kup-play upgrade --to 1.33.4 -i hosts"));
        }
        assert!(note("", "1.33.4").contains("the version of the snapshot is not known"));
        assert!(note("1.33.4", "").contains("the version of the manifests is not known"));
    }
}
