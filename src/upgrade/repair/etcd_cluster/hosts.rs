//! The answers of the control plane nodes about etcd, and the state that follows from them.

use std::cmp::Reverse;

use indexmap::IndexMap;

use super::Status;
use super::table::table;
use crate::actions::{Context, Error, Failure};
use crate::upgrade::cluster::diagnosis::{self, Diagnosis, Fault};
use crate::upgrade::cluster::interrupted_restore::InterruptedRestore;
use crate::upgrade::cluster::{self, ClusterContext};
use crate::upgrade::precheck::Split;
use kup_node::etcd_status::{Alarm, Etcd, EtcdStatus, Member, Status as Answer};

/// The answer of each host, or the reason why it has none.
pub(super) type Answers = IndexMap<String, Result<Answer, String>>;

/// The control plane nodes, and their answers.
#[derive(Default)]
pub(super) struct Hosts {
    pub all: Answers,
    /// Faults of the hosts whose member does not answer.
    pub diagnosis: Diagnosis,
    pub restore: Option<InterruptedRestore>,
    /// Options for suggested commands.
    pub options: String,
}

/// Returns the view of a host whose member answers.
pub(super) fn view(answer: &Answer) -> Option<&Etcd> {
    answer.etcd.as_ref().filter(|etcd| etcd.error.is_none())
}

impl Hosts {
    pub(super) async fn ask(context: &Context) -> Self {
        let calls = cluster::control_plane_names(context)
            .into_iter()
            .map(|host| (host, EtcdStatus::call()));
        let mut hosts = Self { options: context.repeated_options(), ..Self::default() };
        for (host, answer) in context.call_all(calls.collect()).await {
            context.clusters().silent_hosts.record(&host, &answer);
            hosts.all.insert(host, answer.map_err(Error::message));
        }

        let silent =
            hosts.all.iter().filter(|(_, answer)| answer.as_ref().ok().and_then(view).is_none());
        hosts.diagnosis =
            Diagnosis::new(context, silent.map(|(host, _)| host.clone()).collect()).await;
        if hosts.views().next().is_none() {
            let answering = hosts.answers().map(|(host, _)| host.to_owned()).collect();
            hosts.restore = InterruptedRestore::find(context, answering).await;
        }
        hosts
    }

    pub(super) fn answers(&self) -> impl Iterator<Item = (&str, &Answer)> {
        self.all.iter().filter_map(|(host, answer)| Some((host.as_str(), answer.as_ref().ok()?)))
    }

    fn views(&self) -> impl Iterator<Item = (&str, &Etcd)> {
        self.answers().filter_map(|(host, answer)| Some((host, view(answer)?)))
    }

    pub(super) fn host_of(&self, member: &Member) -> Option<&str> {
        self.answers()
            .find(|(_, answer)| answer.local().is_some_and(|own| own.is(member)))
            .map(|(host, _)| host)
    }

    pub(super) fn is_external(&self) -> bool {
        let is_external = |answer: &Answer| answer.etcd.as_ref().is_some_and(|etcd| etcd.external);
        self.answers().any(|(_, answer)| answer.service.is_some() || is_external(answer))
    }

    /// Returns whether no host knows anything about etcd, as with an external one and no etcdctl.
    fn is_unknown(&self) -> bool {
        let is_blank = |answer: &Answer| answer.etcd.is_none() && answer.local().is_none();
        let has_server = |host: &str| self.diagnosis.fault(host) != Some(Fault::Empty);
        self.answers().all(|(_, answer)| is_blank(answer))
            && (self.answers().count() == self.all.len()
                || self.answers().any(|(host, _)| has_server(host)))
    }

    pub(super) fn split(&self) -> Option<Split> {
        Split::find(self.views())
    }

    pub(super) fn refuse_split(&self) -> Result<(), String> {
        self.split()
            .map_or(Ok(()), |split| Err(format!("{split}\nhint: {}", split.fix(&self.options))))
    }

    pub(super) fn has_lasting_fault(&self) -> bool {
        self.split().is_some() || self.diagnosis.0.iter().any(|(_, fault)| fault.is_some())
    }

    fn is_corrupt(&self, host: &str, etcd: &Etcd) -> bool {
        let own = etcd.members.iter().find(|member| self.host_of(member) == Some(host));
        own.is_some_and(|own| {
            etcd.alarms.iter().any(|alarm| alarm.is_corrupt() && alarm.member == own.id)
        })
    }

    /// Describes etcd as the host with the most members sees it, without the view of one host.
    pub(super) fn status(&self, without: Option<&str>) -> Status {
        if let Some(split) = self.split().filter(|_| without.is_none()) {
            return self.describe_split(&split);
        }
        let views = self.views().filter(|(host, _)| Some(*host) != without);
        let best = views
            .min_by_key(|(host, etcd)| (Reverse(etcd.members.len()), self.is_corrupt(host, etcd)));
        let (source, etcd) =
            best.map(|(host, etcd)| (host.to_owned(), etcd.clone())).unwrap_or_default();

        let alarms = etcd.alarms.iter().map(|alarm| format!("alarm {alarm}"));
        let of_hosts = self.all.iter().filter_map(|(host, answer)| {
            Some(format!("{host} {}", self.problem(host, answer, &etcd)?))
        });
        let restore = self.restore.iter().map(ToString::to_string);
        let problems: Vec<_> = restore.chain(alarms).chain(of_hosts).collect();
        let is_healthy = problems.is_empty()
            && etcd.members.iter().all(|member| member.healthy && !member.learner);

        let members = if etcd.members.is_empty() { Vec::new() } else { table(&etcd) };
        let hints = if is_healthy { Vec::new() } else { self.hints(&etcd) };
        let Etcd { members: all, alarms, quota, .. } = etcd;
        let lines = [members, problems].concat();
        Status {
            is_healthy,
            members: all,
            alarms,
            quota,
            lines,
            hints,
            source,
            ..Status::default()
        }
    }

    /// Lists each cluster as it sees itself. Neither is the right one.
    fn describe_split(&self, split: &Split) -> Status {
        let mut status = Status {
            hints: vec![format!("hint: {}", split.fix(&self.options))],
            ..Status::default()
        };
        let mut shown = Vec::new();
        for (_, etcd) in self.views() {
            if !shown.contains(&&etcd.id) {
                shown.push(&etcd.id);
                let members =
                    etcd.members.iter().filter(|member| member.responds).cloned().collect();
                let own = Etcd { members, quota: 0, ..etcd.clone() };
                status.lines.extend([vec![format!("Cluster {}:", etcd.id)], table(&own)].concat());
                status.members.extend(own.members);
            }
        }
        status.lines.push(split.to_string());
        status
    }

    fn problem(&self, host: &str, answer: &Result<Answer, String>, etcd: &Etcd) -> Option<String> {
        let answer = match (answer, self.diagnosis.fault(host)) {
            (Err(why), _) => return Some(format!("cannot be asked: {why}")),
            (_, Some(fault @ Fault::Expired(_))) => return Some(fault.to_string()),
            (Ok(answer), _) => answer,
        };
        match (answer.local(), answer.etcd.as_ref().and_then(|own| own.error.as_ref())) {
            (_, Some(why)) if etcd.members.is_empty() => {
                let cause = Failure::from_message(why).msg;
                Some(format!("has no answer from etcd: {}", cause.lines().last().unwrap_or(why)))
            }
            (Some(_), None) if etcd.members.is_empty() => {
                Some("does not run its member".to_owned())
            }
            (Some(own), _) if !etcd.members.iter().any(|member| own.is(member)) => {
                Some("is not a member".to_owned())
            }
            (None, _) if !etcd.external => Some("has no member of etcd".to_owned()),
            _ => None,
        }
    }

    /// Returns the commands that repair what is not healthy.
    fn hints(&self, etcd: &Etcd) -> Vec<String> {
        let options = &self.options;
        if let Some(hint) = self.hint_for_restore() {
            return vec![hint];
        }
        if self.is_external()
            || self.is_unknown() && self.diagnosis.0.iter().all(|(_, fault)| fault.is_none())
        {
            return Vec::new();
        }
        if etcd.members.is_empty() || self.diagnosis.has_expired() {
            return vec![self.diagnosis.hint(options)];
        }

        let is_broken = |member: &&Member| {
            !member.responds
                || etcd.alarms.iter().any(|alarm| alarm.is_corrupt() && alarm.member == member.id)
        };
        let broken = etcd.members.iter().filter(|member| !member.name.is_empty()).filter(is_broken);
        let mut hints: Vec<_> = broken.map(|member| self.repair_of(member)).collect();
        if etcd.alarms.iter().any(Alarm::is_no_space) {
            hints.push(format!("hint: free some space: kup-play etcd defragment{options}"));
        }
        hints
    }

    fn hint_for_restore(&self) -> Option<String> {
        let (command, effect) = self.restore.as_ref()?.next(&self.options);
        Some(format!("hint: {command}  # {effect}"))
    }

    /// Returns the hint for a member that does not work.
    pub(super) fn repair_of(&self, member: &Member) -> String {
        let (name, options) = (&member.name, &self.options);
        if self.diagnosis.has_expired() {
            return self.diagnosis.hint(options);
        }
        let answering = self.answers().map(|(host, _)| host).find(|host| host == name);
        match self.host_of(member).or(answering) {
            Some(host) => format!(
                "hint: give {host} a new member: kup-play etcd replace-member {host}{options}"
            ),
            None => format!("hint: {}", diagnosis::start_or_remove(name, options)),
        }
    }

    pub(super) fn without_quorum(&self, reason: &str, status: &Status) -> String {
        let mut hint = self.diagnosis.hint(&self.options);
        if !self.has_lasting_fault() {
            let options = &self.options;
            hint +=
                &format!("\nhint: to restore only a snapshot: kup-play etcd restore FILE{options}");
        }
        let hint = self.hint_for_restore().unwrap_or(hint);
        format!("{reason}\n{}\n{hint}", status.lines.join("\n"))
    }

    /// Chooses the host for a snapshot, preferably one of these.
    pub(super) fn back_up(&self, preferred: &[String]) -> Result<Status, String> {
        self.refuse_split()?;
        let mut status = self.status(None);
        let is_healthy = |(host, etcd): &(&str, &Etcd)| {
            let own = etcd.members.iter().find(|member| self.host_of(member) == Some(*host));
            etcd.external
                || own.is_some_and(|own| own.responds && !own.learner)
                    && !self.is_corrupt(host, etcd)
        };
        let hosts: Vec<_> = match self.is_unknown() {
            true => self.answers().map(|(host, _)| host).collect(),
            false => self.views().filter(is_healthy).map(|(host, _)| host).collect(),
        };

        let source =
            hosts.iter().find(|host| preferred.iter().any(|own| own == *host)).or(hosts.first());
        match source {
            Some(source) => (*source).clone_into(&mut status.source),
            None => return Err(self.without_quorum("no healthy member answers", &status)),
        }
        Ok(status)
    }

    /// Fails unless etcd is healthy. With `--limit`, only the members of the selected hosts have to be.
    pub(super) fn verify(&self, selected: &[String]) -> Result<Status, String> {
        self.refuse_split()?;
        let status = self.status(None);
        let works = |host: &String| self.views().any(|(own, _)| own == host);
        let is_enough = selected.len() < self.all.len()
            && !status.source.is_empty()
            && selected.iter().all(works);
        if status.is_healthy || is_enough || self.is_unknown() {
            return Ok(status);
        }
        Err(format!("it is not healthy\n{}", [status.lines, status.hints].concat().join("\n")))
    }
}
