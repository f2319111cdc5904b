//! Checks that the hosts can get the packages of a recovery, before it stops anything.

use super::backup::Backup;
use super::plan::Recovery;
use crate::actions::call::on_hosts;
use crate::actions::{Context, Error};
use crate::upgrade::rollback::packages::describe_missing;
use kup_node::recovery_host::{ARCHIVE, RecoveryHost};

/// Adds the hosts' supplies to the plan. Returns the reason to stop if packages are missing.
pub(super) async fn check(
    context: &Context,
    backup: &Backup,
    recovery: &mut Recovery,
) -> Result<Option<String>, Error> {
    let hosts = backup.hosts.iter().filter(|(host, _)| recovery.hosts.contains_key(*host));
    let questions = hosts.map(|(host, saved)| async move {
        let archive = [(ARCHIVE, backup.directory.join(&saved.archive))];
        let call = RecoveryHost::check(saved.packages.clone(), saved.package_names.clone());
        (host, context.call_with_files(host, call, archive).await)
    });
    let questions: Vec<_> = questions.collect();

    let mut answers = Vec::new();
    for (host, supplies) in on_hosts(questions).await {
        let (supplies, Some(plan)) = (supplies?, recovery.hosts.get_mut(host)) else { continue };
        plan.are_cached = supplies.are_cached;
        plan.has_credentials = supplies.has_credentials;
        answers.extend(plan.installs().then_some((host.clone(), supplies.packages)));
    }
    Ok(describe_missing(&answers))
}
