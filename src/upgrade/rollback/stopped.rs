//! Control plane nodes with stopped components. The cause is a restore of etcd, the replacement of a member, or a person.

use std::fs;
use std::path::Path;

use sha2::Sha256;

use super::{Case, Host, Plan, World};
use kup_host::module_utils::files::digest_of;
use kup_node::layout::{API_SERVER, MANIFESTS, STOPPED_MANIFESTS};

fn describe(name: &str, host: &Host) -> String {
    format!("on {name}, these components are stopped: {}", host.now.stopped.join(", "))
}

/// Returns the reasons for a restore that follow from stopped components.
pub(super) fn reasons_to_restore(world: &World) -> Vec<String> {
    let planes: Vec<_> = world.reachable_control_planes().collect();
    let marked = planes.iter().filter(|(_, host)| host.now.restoring.is_some());
    let interrupted: Vec<_> = marked
        .map(|(name, host)| format!("a previous restore was interrupted: {}", describe(name, host)))
        .collect();
    if !interrupted.is_empty()
        || planes.is_empty()
        || planes.iter().any(|(_, host)| host.now.stopped.is_empty())
    {
        return interrupted;
    }

    // Releases up to 0.5.0 leave no mark.
    let stopped: Vec<_> = planes.iter().map(|(name, host)| describe(name, host)).collect();
    vec![format!(
        "a previous restore may have been interrupted: {}; if somebody has stopped them by hand, move their manifests from \
         {STOPPED_MANIFESTS} back to {MANIFESTS} instead",
        stopped.join("; ")
    )]
}

/// Reports the nodes whose components a rollback without a restore would wait for in vain.
pub(super) fn problems(world: &World, plan: &Plan) -> Vec<String> {
    if !matches!(plan.case, Case::A | Case::B) {
        return Vec::new();
    }

    let selected =
        world.reachable_control_planes().filter(|(name, _)| plan.hosts.contains_key(*name));
    let stopped = selected.filter(|(_, host)| !host.now.stopped.is_empty());
    let problem = |(name, host)| {
        format!(
            "the rollback needs no restore of etcd, but {}; complete the repair that has stopped them with kup-play resume, or move \
             their manifests from {STOPPED_MANIFESTS} back to {MANIFESTS}",
            describe(name, host)
        )
    };
    stopped.map(problem).collect()
}

/// Returns whether a restore of the plan's snapshot has stopped all control plane nodes. The user has then accepted its loss.
pub(super) fn is_same_restore(world: &World, plan: &Plan) -> bool {
    // A restore starts the API servers before the controllers, and nobody has accepted the loss of what they have taken since.
    let marks = world.reachable_control_planes().map(|(_, host)| {
        let is_stopped = host.now.stopped.iter().any(|name| name == API_SERVER);
        host.now.restoring.as_deref().filter(|_| is_stopped)
    });
    let marks: Option<Vec<_>> = marks.collect();
    let Some(marks) = marks.filter(|marks| !marks.is_empty()) else { return false };

    let own = plan.snapshot.as_deref().and_then(checksum);
    own.is_some_and(|own| marks.iter().all(|mark| mark.eq_ignore_ascii_case(&own)))
}

/// Returns the SHA-256 of a snapshot. An encrypted backup shows only the recorded one.
fn checksum(snapshot: &Path) -> Option<String> {
    let recorded = fs::read_to_string(format!("{}.sha256", snapshot.display())).unwrap_or_default();
    let recorded = recorded.split_whitespace().next().map(str::to_owned);
    recorded.or_else(|| digest_of::<Sha256>(snapshot).ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::rollback::testing::{upgraded, world};

    fn running() -> Host {
        upgraded("3.4.13-0")
    }

    fn stopped(mark: Option<&str>) -> Host {
        let mut host = running();
        host.now.stopped = vec!["kube-apiserver".to_owned()];
        host.now.restoring = mark.map(str::to_owned);
        host
    }

    /// Returns the case for two control plane nodes, and whether it needs no consent. The backup has the snapshot `abc`.
    fn decide([cp1, cp2]: [Host; 2]) -> Result<(Case, bool), Vec<String>> {
        let backup = tempfile::tempdir().expect("create temporary directory");
        fs::write(backup.path().join("etcd-snapshot.db.sha256"), "abc  etcd-snapshot.db\n")
            .expect("write file");
        let mut world = world(&[("cp1", cp1), ("cp2", cp2)]);
        world.backups[0].snapshot = Some(backup.path().join("etcd-snapshot.db"));

        Plan::from_world(&world).map(|plan| (plan.case, is_same_restore(&world, &plan)))
    }

    #[test]
    fn consent_is_waived_only_by_marks_of_the_same_snapshot() {
        let own = || stopped(Some("abc"));
        assert_eq!(decide([own(), own()]), Ok((Case::C, true)));

        for hosts in [
            [stopped(None), stopped(None)],
            [stopped(Some("other")), stopped(Some("other"))],
            [own(), stopped(None)],
            [own(), running()],
        ] {
            assert_eq!(decide(hosts), Ok((Case::C, false)));
        }
    }

    #[test]
    fn consent_ends_when_an_api_server_runs_again() {
        let mut serving = stopped(Some("abc"));
        serving.now.stopped = vec!["kube-scheduler".to_owned()];

        assert_eq!(decide([stopped(Some("abc")), serving]), Ok((Case::C, false)));
    }

    #[test]
    fn running_control_plane_is_not_restored_without_a_mark() {
        assert_eq!(decide([running(), running()]), Ok((Case::B, false)));

        let problems = decide([running(), stopped(None)]).expect_err("cp2 would not start");

        let [problem] = &problems[..] else { panic!("{problems:?}") };
        assert!(
            problem.starts_with("the rollback needs no restore of etcd, but on cp2"),
            "{problem}"
        );
    }
}
