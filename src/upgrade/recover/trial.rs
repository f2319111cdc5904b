//! Module `recovery_trial`: proves a backup by starting etcd and an API server from it.

use std::path::Path;
use std::time::Duration;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::backup::{self, Backup, SavedHost};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Remote, Repeat,
};
use crate::kubernetes::{Source, connect};
use crate::secret::Secret;
use crate::upgrade::backup::SNAPSHOT;
use crate::upgrade::cluster::{self, control_planes};
use crate::upgrade::precheck::{few, read_all};
use kup_host::module_utils::args::Text;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_node::archive::Archive;
use kup_node::certificate;
use kup_node::layout::ADMIN_CONF;
use kup_node::trial_host::{Started, TrialHost};

/// Time for the copy to answer. It does not come back if it was killed.
const PATIENCE: Duration = Duration::from_secs(60);

/// Starts etcd and an API server from a backup alone, isolated in the memory of a control plane host, and reads every object.
/// Fails unless that works. It does not use the cluster.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RecoveryTrial {
    /// Directory of the backup on this machine, or of its decrypted copy.
    path: String,
}

/// The result of the trial of a backup.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Proof {
    /// Whether the API server has started and has read every object.
    pub is_proved: bool,
    /// Reasons why the backup is not proved.
    pub findings: Vec<String>,
    /// The backup's cluster, time and age, in words.
    pub description: Option<String>,
    /// Seconds since the backup.
    pub age: Option<i64>,
    /// Nodes whose files the backup does not have.
    pub missing_nodes: Vec<String>,
    /// Keys with which objects are encrypted.
    pub keys: Vec<String>,
    /// Host on which the trial has run.
    pub host: Option<String>,
    /// Number of kinds that the API server has read.
    pub kinds: usize,
    /// Number of objects that it has read.
    pub objects: usize,
}

impl Action for RecoveryTrial {
    const DECLARATION: Declaration =
        Declaration::new("recovery_trial", Repeat::Reads, Locking::None, ClusterEffect::None);
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Proof>];
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(crate::upgrade::trial::copy::skipped_in_check_mode());
        }
        let proof = match Backup::open(&self.path).await? {
            Ok(backup) => Proof::new(context, &backup).await,
            Err(reason) => Proof { findings: vec![reason], ..Proof::default() },
        };

        let outcome = Outcome::from_output(&proof);
        if proof.is_proved {
            return Ok(outcome);
        }
        let msg = format!("cannot prove the backup: {}", proof.findings.join("\n"));
        Err(Failure { msg, result: outcome.result, ..Failure::default() }.into())
    }
}

impl Proof {
    async fn new(context: &Context, backup: &Backup) -> Self {
        let now = Timestamp::now();
        let has_files = |node: &String| {
            backup.hosts.iter().any(|(host, saved)| host == node || saved.node == *node)
        };
        let mut proof = Self {
            findings: backup.mismatches(now),
            description: Some(backup.describe(now)),
            age: backup.age(now),
            missing_nodes: backup
                .cluster
                .nodes
                .iter()
                .filter(|node| !has_files(node))
                .cloned()
                .collect(),
            keys: backup.data.keys.iter().cloned().collect(),
            ..Self::default()
        };
        let lacks = backup
            .control_planes()
            .flat_map(|(host, saved)| backup::lacks(host, &saved.profile, &backup.data));
        proof.findings.extend(lacks);

        let lasting = backup.control_planes().max_by_key(|(_, saved)| saved.profile.expires);
        if let Some((_, saved)) = lasting.filter(|_| proof.findings.is_empty())
            && let Err(error) = proof.try_servers(context, backup, saved).await
        {
            proof.findings.push(format!("the trial could not be completed: {}", error.message()));
        }
        proof.is_proved = proof.findings.is_empty();
        proof
    }

    async fn try_servers(
        &mut self,
        context: &Context,
        backup: &Backup,
        saved: &SavedHost,
    ) -> Result<(), Error> {
        if let Some(end) = saved.profile.expires.filter(|end| *end <= Timestamp::now()) {
            return Err(Error::failed(format!(
                "the certificates in the backup have expired at {}; a recovery renews them, but a trial cannot",
                certificate::minute(end)
            )));
        }
        let remote = choose_host(context).await?;
        self.host = Some(remote.host.clone());

        context
            .progress(format!("starting etcd and the API server of the backup on {}", remote.host));
        let archive = backup.directory.join(&saved.archive);
        let trial = TrialHost {
            version: saved.profile.version().map(|version| Text(version.to_string())),
            ..TrialHost::default()
        };
        let files = [("snapshot", backup.directory.join(SNAPSHOT)), ("archive", archive.clone())];
        let Started { port, refusals, skipped, .. } =
            context.call_with_files(&remote.host, trial.start(), files).await?;
        let refused = refusals
            .iter()
            .map(|refusal| format!("{} does not start: {}", refusal.component, refusal.message));
        self.findings.extend(refused);
        let Some(port) = port else {
            return match self.findings.is_empty() {
                true => Err(Error::failed(
                    skipped.unwrap_or_else(|| "the API server has not started".to_owned()),
                )),
                false => Ok(()),
            };
        };

        context.progress("reading all objects");
        let read = self.read_objects(&remote, port, &archive).await;
        let memory = context.call(&remote.host, TrialHost::stop()).await?.memory;
        memory
            .and_then(|memory| memory.problem())
            .map_or(read, |problem| Err(Error::failed(problem)))
    }

    async fn read_objects(
        &mut self,
        remote: &Remote,
        port: u16,
        archive: &Path,
    ) -> Result<(), Error> {
        let archive = Archive::open(archive)?;
        let kubeconfig = archive.file(Path::new(ADMIN_CONF));
        let kubeconfig =
            kubeconfig.ok_or_else(|| Error::failed(format!("the backup has no {ADMIN_CONF}")))?;
        let kubeconfig = Secret::new(String::from_utf8_lossy(kubeconfig).into_owned());
        let address = remote.forward("127.0.0.1", port).await?;
        let api = connect(&Source::Tunnel { kubeconfig, address }).await?.with_patience(PATIENCE);

        let read = read_all(&api, &api).await?;
        (self.kinds, self.objects) = (read.kinds, read.objects);
        let unreadable = read
            .findings
            .iter()
            .map(|finding| format!("cannot read {}: {}", finding.object, finding.evidence));
        self.findings.extend(unreadable);
        Ok(())
    }

    /// Returns the result as it is shown.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut lines = Vec::from_iter(
            self.description.as_ref().map(|text| format!("The backup is of {text}.")),
        );
        if !self.missing_nodes.is_empty() {
            lines.push(format!("It lacks the files of {}.", few(&self.missing_nodes)));
        }
        if !self.is_proved {
            lines.push("The backup is not proved:".to_owned());
            lines.extend(
                self.findings
                    .iter()
                    .flat_map(|finding| finding.lines())
                    .map(|line| format!("  {line}")),
            );
            return lines;
        }

        let Self { kinds, objects, .. } = self;
        let encrypted = if self.keys.is_empty() { "" } else { ", including the encrypted ones" };
        lines.push(format!(
            "The backup works: etcd and the API server have started from it on {}, and have read {objects} objects of {kinds} \
             kinds{encrypted}.",
            self.host.as_deref().unwrap_or_default()
        ));
        lines
    }
}

/// Returns the first control plane host that answers and that `--limit` selects.
async fn choose_host(context: &Context) -> Result<Remote, Error> {
    let selected = context.session.hosts.within_limit(cluster::control_plane_names(context));
    let remotes = selected.iter().map(|host| context.other_host(host));
    control_planes::first_reachable(context, remotes.collect::<Result<_, _>>()?).await
}
