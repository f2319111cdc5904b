//! `etcd_member`: the steps that defragment or replace a member of etcd.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::edits::render::Texts;
use super::edits::{ETCD, Edit};
use super::etcd_snapshot::{Client, LocalMember, require_free, set_aside};
use super::precheck_host::{Etcd, Member, etcd};
use super::{settings_host, static_pods};
use crate::deadline;
use crate::module_utils::args::{Number, Text, TextList};
use crate::module_utils::files::{cannot, write_private};
use crate::module_utils::process::stop_requested;
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

const PAUSE: Duration = Duration::from_secs(1);

/// Takes one step of maintaining etcd, through the member of this host. `etcd_cluster` checks beforehand that it is safe.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct EtcdMember {
    /// Action to perform.
    state: State,
    /// IDs of the members, for `removed`.
    #[serde(default)]
    ids: TextList,
    /// Name of the new member, for `added` and `promoted`.
    #[serde(default)]
    name: Text,
    /// URL at which the others reach it, for `added`.
    #[serde(default)]
    peer_url: Text,
    /// The result of `added`, for `cleared`.
    #[serde(default)]
    initial_cluster: Text,
    /// Seconds for which a step is repeated while members are not ready for it. Default: `300`.
    timeout: Option<Number>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum State {
    /// Discards all earlier revisions.
    Compacted,
    /// Defragments this host's member when all members respond. It hands over the leadership first.
    Defragmented,
    /// Ends the alarm NOSPACE, unless a database is still at its quota.
    Disarmed,
    /// Removes members, and their alarms.
    Removed,
    /// Adds a learner, and returns the `initial_cluster` for it.
    Added,
    /// Moves the data of this host's stopped member aside, and lets it join `initial_cluster` when it starts.
    Cleared,
    /// Lets a learner vote when it has caught up.
    Promoted,
}

impl Module for EtcdMember {
    const DECLARATION: Declaration =
        Declaration::new("etcd_member", Repeat::Converges, Locking::Takes, ClusterEffect::Changes);

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        if context.check {
            return Ok(Outcome::changed(true).with("initial_cluster", ""));
        }
        let own = LocalMember::find(context, None, None);
        match self.state {
            State::Compacted => self.repeat(context, "compact etcd", |etcd, client| {
                let revision = etcd.members.iter().map(|member| member.revision).max().unwrap_or(0);
                match client.run(context, &["compact", "--physical", &revision.to_string()]) {
                    Err(failure) if !failure.msg.contains("has been compacted") => Err(failure),
                    compacted => Ok(Outcome::changed(compacted.is_ok())),
                }
            }),
            State::Defragmented => self.defragment(context, &own),
            State::Disarmed => self.disarm(context),
            State::Removed => self.repeat(context, "remove the member", |etcd, client| {
                self.remove(context, etcd, client)
            }),
            State::Added => self
                .repeat(context, "add the learner", |etcd, client| self.add(context, etcd, client)),
            State::Cleared => self.clear(&own),
            State::Promoted => self.repeat(context, "promote the learner", |etcd, client| {
                let member = etcd.members.iter().find(|member| member.name == self.name.0);
                match member.ok_or_else(|| Failure::new("it has not started"))? {
                    Member { learner: true, id, .. } => {
                        client.run(context, &["member", "promote", id])?;
                    }
                    Member { healthy: true, .. } => return Ok(Outcome::changed(true)),
                    Member { error, .. } => return Err(Failure::new(error)),
                }
                Err(Failure::new("it does not vote yet"))
            }),
        }
    }
}

impl EtcdMember {
    /// Repeats a step with the present state of etcd until it succeeds.
    fn repeat<T>(
        &self,
        context: &Context,
        what: &str,
        step: impl Fn(&Etcd, &Client) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let seconds = self.timeout.map_or(300, |it| it.0.try_into().unwrap_or(0));
        let end = deadline::after(Duration::from_secs(seconds));
        let attempt = || {
            let etcd = etcd::collect(context)
                .ok_or_else(|| Failure::new("this host has no member of etcd"))?;
            match &etcd.error {
                Some(error) => Err(Failure::new(error)),
                None => {
                    step(&etcd, &Client::find(context, &LocalMember::find(context, None, None))?)
                }
            }
        };
        loop {
            match attempt() {
                Err(_) if Instant::now() < end && !stop_requested() => thread::sleep(PAUSE),
                result => {
                    return result.map_err(|it| Failure::new(format!("cannot {what}: {}", it.msg)));
                }
            }
        }
    }

    fn defragment(&self, context: &Context, own: &LocalMember) -> Result<Outcome, Failure> {
        let responding = |etcd: &Etcd, _: &Client| {
            if let Some(silent) =
                etcd.members.iter().find(|member| !member.learner && !member.responds)
            {
                return Err(Failure::new(format!("member {} does not respond", silent.name)));
            }
            let member = etcd.members.iter().find(|member| member.name == own.name);
            let member =
                member.ok_or_else(|| Failure::new(format!("it has no member {}", own.name)))?;
            let next = etcd.members.iter().find(|other| other.id != member.id && !other.learner);
            Ok((member.clone(), next.map(|next| next.id.clone())))
        };
        let (before, next) = self.repeat(context, "defragment etcd", responding)?;
        require_free(&own.data_dir, before.in_use)?;
        let client = Client::find(context, own)?;
        if let Some(next) = next.filter(|_| before.leader) {
            // Otherwise the others elect a leader when this one pauses.
            let _ = client.run(context, &["move-leader", &next]);
        }
        client.run(context, &["defrag"])?;
        let (after, _) =
            self.repeat(context, "reach etcd after its defragmentation", responding)?;
        let msg = format!(
            "{}: from {} MB to {} MB",
            own.name,
            before.database >> 20,
            after.database >> 20
        );
        Ok(Outcome::changed(true)
            .with("before", before.database)
            .with("after", after.database)
            .with("msg", msg))
    }

    fn disarm(&self, context: &Context) -> Result<Outcome, Failure> {
        let etcd = self.repeat(context, "read the alarms", |etcd, _| Ok(etcd.clone()))?;
        if etcd.alarms.is_empty() {
            return Ok(Outcome::default());
        }
        if let Some(alarm) = etcd.alarms.iter().find(|alarm| !alarm.starts_with("NOSPACE")) {
            return Err(Failure::new(format!("cannot end the alarms of etcd: it reports {alarm}")));
        }
        if let Some(full) =
            etcd.members.iter().find(|it| etcd.quota > 0 && it.database >= etcd.quota)
        {
            return Err(Failure::new(format!(
                "cannot end the alarm NOSPACE: the database of {} still has {} MB, with a quota of {} MB\n\
                 hint: delete objects, or raise --quota-backend-bytes in etcd's manifest on one node after the other; then \
                 run this command again",
                full.name,
                full.database >> 20,
                etcd.quota >> 20
            )));
        }
        self.repeat(context, "end the alarm", |_, client| {
            client.run(context, &["alarm", "disarm"])
        })?;
        Ok(Outcome::changed(true))
    }

    fn remove(&self, context: &Context, etcd: &Etcd, client: &Client) -> Result<Outcome, Failure> {
        let listed: Vec<_> =
            etcd.members.iter().filter(|member| self.ids.0.contains(&member.id)).collect();
        for member in &listed {
            client.run(context, &["member", "remove", &member.id])?;
        }
        // etcdctl ends all alarms at once. A full database raises its alarm again.
        let is_removed = |alarm: &String| self.ids.0.iter().any(|id| alarm.ends_with(id.as_str()));
        let mut corrupt = etcd.alarms.iter().filter(|alarm| alarm.starts_with("CORRUPT"));
        if etcd.alarms.iter().any(is_removed) && corrupt.all(is_removed) {
            client.run(context, &["alarm", "disarm"])?;
        }
        Ok(Outcome::changed(!listed.is_empty()))
    }

    fn add(&self, context: &Context, etcd: &Etcd, client: &Client) -> Result<Outcome, Failure> {
        let (Text(name), Text(url)) = (&self.name, &self.peer_url);
        let (known, others): (Vec<_>, Vec<_>) =
            etcd.members.iter().partition(|it| it.peer_urls.contains(url));
        if known.is_empty() {
            client.run(
                context,
                &["member", "add", name, "--learner", &format!("--peer-urls={url}")],
            )?;
        }
        let others = others
            .iter()
            .flat_map(|it| it.peer_urls.iter().map(|url| format!("{}={url}", it.name)));
        let all: Vec<_> = others.chain([format!("{name}={url}")]).collect();
        Ok(Outcome::changed(known.is_empty()).with("initial_cluster", all.join(",")))
    }

    fn clear(&self, own: &LocalMember) -> Result<Outcome, Failure> {
        let (Some(path), false) = (static_pods::manifest(ETCD), self.initial_cluster.0.is_empty())
        else {
            return Err(Failure::new(
                "state cleared requires initial_cluster, and a manifest of etcd",
            ));
        };
        let kept = set_aside(own)?;
        let flag = |(name, value): (&str, &str)| Edit {
            component: ETCD.to_owned(),
            path: ["spec", "containers", ETCD, "flags", name].map(str::to_owned).to_vec(),
            value: Some(json!([value])),
        };
        let flags =
            [("initial-cluster", &*self.initial_cluster.0), ("initial-cluster-state", "existing")]
                .map(flag);
        let text = fs::read_to_string(&path).map_err(|error| cannot("read", &path, &error))?;
        for text in settings_host::apply(&Texts::from([(ETCD.to_owned(), text)]), &flags)?.values()
        {
            write_private(&path, &mut text.as_bytes())?;
        }
        Ok(Outcome::changed(true).with("kept", json!(kept)))
    }
}
