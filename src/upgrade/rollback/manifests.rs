//! Manifests of the control plane that somebody has moved away or deleted.
//!
//! A moved manifest has the true version and all later changes, so the user is asked to move it back. kup-play does not do that
//! itself, because it can only guess which file is the right one.

use super::{Case, Host, Plan, World};
use crate::actions::{Context, Error};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::options::quoted;
use crate::upgrade::precheck::few;
use crate::upgrade::run::ProcedureKind;
use kup_node::host_state::{HostState, MissingManifests};
use kup_node::layout::{ETCD, MANIFESTS};

impl Host {
    /// Lets the components without a manifest count with their last known versions.
    pub(super) fn with_missing(mut self, missing: MissingManifests) -> Self {
        let tags = missing.lost.iter().filter_map(|(name, tag)| Some((name.clone(), tag.clone()?)));
        self.now.components.extend(tags);
        self.has_no_member &= !missing.lost.contains_key(ETCD);
        Self { missing, ..self }
    }
}

/// Asks these hosts for their missing manifests. Leaves out those that do not answer, which the caller's plan reports.
async fn read(
    context: &Context,
    hosts: &[String],
) -> Result<Vec<(String, MissingManifests)>, Error> {
    let calls = hosts.iter().map(|host| (host.clone(), HostState::list(None))).collect();
    let answers = context.call_all(calls).await.into_iter();
    let reached = answers.filter(|(_, listed)| !matches!(listed, Err(Error::Unreachable(_))));
    reached.map(|(host, listed)| Ok((host, listed?.missing_manifests))).collect()
}

/// Returns the reason to stop a recovery on these control plane nodes. It restores lost manifests from its backup.
pub(crate) async fn against_recovery(
    context: &Context,
    hosts: &[String],
) -> Result<Option<String>, Error> {
    let answers = read(context, hosts).await?;
    Ok(moved(answers.iter().map(|(host, missing)| (&**host, missing)), &context.repeated_options()))
}

/// Returns the reason to stop a restore of etcd on these control plane nodes, which could not start their components afterwards.
pub(super) async fn against_restore(
    context: &Context,
    hosts: &[String],
) -> Result<Option<String>, Error> {
    // The plans of these procedures have dealt with missing manifests.
    let procedure = context.clusters().run().procedure;
    if matches!(procedure, ProcedureKind::Rollback | ProcedureKind::Recovery) {
        return Ok(None);
    }

    let (answers, options) = (read(context, hosts).await?, context.repeated_options());
    let hosts = || answers.iter().map(|(host, missing)| (&**host, missing));
    Ok(moved(hosts(), &options).or_else(|| {
        let (host, missing) = hosts().find(|(_, missing)| !missing.lost.is_empty())?;
        Some(format!(
            "{host} has lost the manifests of {}\n\
             hint: copy them to {MANIFESTS}; or restore them with the snapshot: kup-play recover DIR --from backup{options}",
            few(missing.lost.keys())
        ))
    }))
}

/// Returns the reason to stop and the commands that move manifests back, if these hosts have moved ones.
pub(super) fn moved<'a>(
    hosts: impl IntoIterator<Item = (&'a str, &'a MissingManifests)>,
    options: &str,
) -> Option<String> {
    let hosts = hosts.into_iter().filter(|(_, missing)| !missing.moved.is_empty());
    let (places, commands): (Vec<_>, Vec<_>) = hosts
        .map(|(host, missing)| {
            let script = quoted(&move_back(missing));
            let command = format!("kup-play run {host} --become -m shell -a {script}{options}");
            (format!("{} on {host}", few(missing.moved.keys())), command)
        })
        .unzip();

    (!places.is_empty()).then(|| {
        format!(
            "somebody has moved manifests out of {MANIFESTS}: {}\n\
             hint: move them back, or delete a file that is not the right one; then repeat this command:\n  {}",
            places.join("; "),
            commands.join("\n  ")
        )
    })
}

/// Returns a script that moves the manifests back. People also move the whole directory.
fn move_back(missing: &MissingManifests) -> String {
    let (same, renamed): (Vec<_>, Vec<_>) =
        missing.moved.iter().partition(|(name, path)| path.ends_with(&format!("/{name}")));
    let paths: Vec<_> = same.into_iter().map(|(_, path)| path.as_str()).collect();

    let mut steps = vec![format!("mkdir -p {MANIFESTS}")];
    steps.extend((!paths.is_empty()).then(|| format!("mv {} {MANIFESTS}", paths.join(" "))));
    steps.extend(renamed.into_iter().map(|(name, path)| format!("mv {path} {MANIFESTS}/{name}")));
    steps.join(" && ")
}

/// Returns the selected control plane nodes with their missing manifests.
pub(super) fn of_selected(world: &World) -> impl Iterator<Item = (&str, &MissingManifests)> {
    let planes = world.reachable_control_planes();
    let selected = planes.filter(|(name, _)| world.hosts.contains_key(*name));
    selected.map(|(name, host)| (name, &host.missing))
}

/// Returns a note for each host whose lost manifests a rollback restores.
pub(super) fn notes(world: &World) -> impl Iterator<Item = String> {
    of_selected(world).filter(|(_, missing)| !missing.lost.is_empty()).map(|(host, missing)| {
        format!(
            "warning: {host} has lost the manifests of {}: they are restored as they were before the upgrade, without later edits",
            few(missing.lost.keys())
        )
    })
}

/// Reports the members that case C cannot restore: only the manifest has their name, address and data directory.
pub(super) fn lost_members(world: &World, plan: &Plan, options: &str) -> Option<String> {
    let hosts = of_selected(world).filter(|(_, missing)| missing.lost.contains_key(ETCD));
    let hosts: Vec<_> = hosts.map(|(host, _)| host).collect();
    let backup = plan.backup.as_ref().filter(|_| plan.case == Case::C && !hosts.is_empty())?;
    Some(format!(
        "the rollback restores etcd, whose manifest is lost on {}; reason for the restore: {}\n\
         hint: copy it to {MANIFESTS}, or restore the files and the snapshot of the backup:\n  \
         kup-play recover {} --from backup{options}",
        few(hosts),
        plan.reasons.join("; "),
        quoted(&backup.display().to_string())
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::upgrade::rollback::testing::{host, upgraded, world};

    /// Returns the world of a control plane node that has lost all its manifests.
    fn without_manifests(mut host: Host) -> World {
        let tags = std::mem::take(&mut host.now.components).into_iter();
        let lost = tags.map(|(name, tag)| (name, Some(tag))).collect();
        let host = Host { has_no_member: true, ..host };
        world(&[("cp1", host.with_missing(MissingManifests { lost, ..Default::default() }))])
    }

    #[test]
    fn lost_manifests_are_restored_also_with_the_same_version() {
        for host in [host(), upgraded("3.4.13-0")] {
            let world = without_manifests(host);

            let plan = Plan::from_world(&world).expect("a plan");

            assert_eq!((plan.case, plan.hosts["cp1"].pods.len()), (Case::B, 4));
            assert_eq!((notes(&world).count(), lost_members(&world, &plan, "")), (1, None));
        }
    }

    #[test]
    fn lost_manifest_does_not_hide_the_data_format_of_etcd() {
        let world = without_manifests(upgraded("3.5.1-0"));

        let plan = Plan::from_world(&world).expect("a plan");

        let problem = lost_members(&world, &plan, " -i hosts").expect("case C");
        assert!(problem.ends_with("kup-play recover /backups/1 --from backup -i hosts"));
    }

    #[test]
    fn command_gives_moved_manifests_their_names() {
        let paths = [("etcd.yaml", "/tmp/etcd.yaml"), ("kube-vip.yaml", "/tmp/kube-vip.yaml.off")];
        let paths = paths.map(|(name, path)| (name.to_owned(), path.to_owned()));
        let none = MissingManifests::default();
        let missing = MissingManifests { moved: paths.into(), ..MissingManifests::default() };

        let text = moved([("cp1", &none), ("cp2", &missing)], " -i hosts").expect("a reason");

        let script = format!(
            "mkdir -p {MANIFESTS} && mv /tmp/etcd.yaml {MANIFESTS} && mv /tmp/kube-vip.yaml.off {MANIFESTS}/kube-vip.yaml"
        );
        let command = format!(":\n  kup-play run cp2 --become -m shell -a '{script}' -i hosts");
        assert!(text.ends_with(&command), "{text}");
        assert_eq!(moved([("cp1", &none)], ""), None);
    }
}
