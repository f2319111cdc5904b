//! Module `recovery_plan`: examines a backup and the hosts, and plans the recovery.

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Deserialize;

use super::backup::{Backup, later_backups};
use super::plan::{Recovery, World};
use crate::actions::call::on_hosts;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, output,
};
use crate::upgrade::backup::{directory, identity};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::cluster::Roles;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::rollback::manifests;
use kup_host::module_utils::args::{Text, TextList};
use kup_host::module_utils::{Milestone, SchemaOf, schema_of};
use kup_host::paths;
use kup_node::deletion::FINAL_BACKUP;
use kup_node::recovery_host::{ARCHIVE, RecoveryHost, Survey};

/// Verifies a backup, examines all hosts, and fails unless the cluster needs a recovery and that can succeed. It changes nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecoveryPlan {
    /// Directory of the backup on this machine, or of its decrypted copy.
    path: String,
    /// Directory of the backup itself, in which there can be a newer one. Default: `path`.
    origin: Option<String>,
    /// Hosts, and etcd members, that never return. Default: none.
    #[serde(default)]
    gone: TextList,
    /// Data to restore: `backup`, or the name of a control plane node. Default: the newest that can be used.
    #[serde(default)]
    from: Text,
}

impl Action for RecoveryPlan {
    const DECLARATION: Declaration =
        Declaration::new("recovery_plan", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Recovery>];
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let refuse = |reason: &dyn std::fmt::Display| {
            Error::failed(format!("cannot recover the cluster: {reason}"))
        };
        let backup = Backup::open(&self.path).await?;
        let backup =
            backup.map_err(|reason| refuse(&format!("the backup cannot be used: {reason}")))?;

        let mut roles = Roles::from_groups(context, CONTROL_PLANES, WORKERS);
        let inventory = &context.session.hosts;
        let selected = inventory.within_limit(roles.control_planes.clone());
        if roles
            .control_planes
            .iter()
            .any(|host| !selected.contains(host) && !self.gone.0.contains(host))
        {
            return Err(refuse(
                &"--limit leaves out a control plane node\nhint: remove --limit; name a host that never returns with --gone",
            ));
        }
        let mut unselected = roles.workers.clone();
        roles.workers = inventory.within_limit(roles.workers);
        unselected.retain(|host| !roles.workers.contains(host));

        context.progress("examining the hosts");
        let hosts = roles.control_planes.iter().chain(&roles.workers);
        let surveys = on_hosts(hosts.map(|host| survey(context, &backup, host)).collect());
        let (surveys, live_uid) = tokio::join!(surveys, identity::live_uid(context));
        let origin = paths::expand_home(self.origin.as_ref().unwrap_or(&self.path));
        let newer = origin.join(FINAL_BACKUP);
        let is_complete =
            matches!(directory::Backup::read(&newer), Ok(directory::Backup::Complete(_)));
        let world = World {
            newer_backup: is_complete.then_some(newer),
            later_backups: later_backups(&origin, &backup.cluster),
            unselected,
            surveys: surveys.into_iter().collect(),
            live_uid: live_uid.ok(),
            backup,
            roles,
            gone: self.gone.0,
            from: self.from.0,
            now: Timestamp::now(),
            options: context.repeated_options(),
        };
        let planes: Vec<_> =
            world.control_plane_surveys().map(|(host, _)| host.to_owned()).collect();
        if let Some(reason) = manifests::against_recovery(context, &planes).await? {
            return Err(refuse(&reason));
        }
        let mut recovery = Recovery::new(&world).map_err(|refusal| refuse(&refusal))?;
        if let Some(reason) = super::supplies::check(context, &world.backup, &mut recovery).await? {
            return Err(refuse(&reason));
        }

        let taken = world.backup.cluster.at;
        let source =
            recovery.source.is_none().then_some(Milestone::RestoreSource { taken, losses: None });
        Ok(output::proving(recovery)?.with_milestones(source))
    }
}

async fn survey(
    context: &Context,
    backup: &Backup,
    host: &str,
) -> (String, Result<Survey, String>) {
    let archive =
        backup.hosts.get(host).map(|saved| (ARCHIVE, backup.directory.join(&saved.archive)));
    let answer = context.call_with_files(host, RecoveryHost::survey(), archive).await;
    context.clusters().silent_hosts.record(host, &answer);
    (host.to_owned(), answer.map_err(Error::message))
}
