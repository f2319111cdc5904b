//! Module `etcd_cluster`: etcd as all control plane nodes see it, and whether it can be defragmented or lose a member.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::outcome;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, cluster,
};
use crate::source::suggest;
use kup_host::module_utils::args::Text;
use kup_host::module_utils::{SchemaOf, schema_of};
use kup_host::node::etcd_status::{Alarm, Etcd, EtcdStatus, LocalMember, Member, Status as Answer};
use kup_host::version::Version;

/// First version of etcd that adds a member while another one is down.
const ADDS_WHILE_DOWN: &str = "3.6.11";

/// Returns the `members` and `alarms` of etcd, `lines` that describe them, and a healthy host as `source`. It needs no API.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct EtcdCluster {
    /// Fail unless this work is safe, and plan it. Default: `status`.
    #[serde(default)]
    purpose: Purpose,
    /// Host whose member is replaced.
    #[serde(default)]
    host: Text,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Purpose {
    #[default]
    Status,
    /// Returns the hosts in their `order`.
    Defragment,
    /// Returns the members that are `removed`, and the `name` and `peer_url` of the new one, unless the host `joins`.
    Replace,
}

/// The state of etcd, and the plan.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct Status {
    /// Whether all members are healthy, and vote.
    pub is_healthy: bool,
    #[schemars(skip)]
    pub members: Vec<Member>,
    /// Active alarms.
    #[schemars(with = "Vec<String>")]
    pub alarms: Vec<Alarm>,
    /// Maximum size of the database in bytes.
    pub quota: u64,
    /// The members and their problems, as they are shown.
    pub lines: Vec<String>,
    /// Host with a healthy member.
    source: String,
    /// Hosts in the order of their defragmentation.
    order: Vec<String>,
    /// Ids of the members that a replacement removes.
    removed: Vec<String>,
    /// Name of the new member.
    name: String,
    /// Its URL for the other members.
    peer_url: String,
    /// Whether the host has to join the cluster again with kubeadm.
    joins: bool,
}

/// The control plane nodes, each with its answer or the reason why it has none.
struct Hosts {
    all: Vec<(String, Result<Answer, String>)>,
    /// Options for suggested commands.
    options: String,
}

impl Action for EtcdCluster {
    const DECLARATION: Declaration =
        Declaration::new("etcd_cluster", Repeat::Reads, Locking::None, ClusterEffect::None);
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Status>];
    const ONCE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let planes = cluster::control_plane_names(context).into_iter();
        let answers =
            context.call_all(planes.map(|host| (host, EtcdStatus::call())).collect()).await;
        let all = answers.into_iter().map(|(host, answer)| (host, answer.map_err(Error::message)));
        let all = all.collect();
        let hosts = Hosts { all, options: context.repeated_options() };
        let status = match self.purpose {
            Purpose::Status => Ok(hosts.status(None)),
            Purpose::Defragment => {
                hosts.defragment().map_err(|why| format!("cannot defragment etcd: {why}"))
            }
            Purpose::Replace => hosts
                .replace(&self.host.0)
                .map_err(|why| format!("cannot replace the member of {}: {why}", self.host.0)),
        };
        outcome(&status.map_err(Error::failed)?)
    }
}

fn is_same(local: &LocalMember, member: &Member) -> bool {
    member.name == local.name || member.peer_urls.contains(&local.peer_url)
}

impl Hosts {
    fn answers(&self) -> impl Iterator<Item = (&str, &Answer)> {
        self.all.iter().filter_map(|(host, answer)| Some((host.as_str(), answer.as_ref().ok()?)))
    }

    fn host_of(&self, member: &Member) -> Option<&str> {
        self.answers()
            .find(|(_, answer)| answer.local().is_some_and(|own| is_same(own, member)))
            .map(|(host, _)| host)
    }

    /// Describes etcd as the host with the most members sees it: one that has lost its data can be a cluster of its own.
    fn status(&self, without: Option<&str>) -> Status {
        let views = self.answers().filter(|(host, _)| Some(*host) != without);
        let views = views.filter_map(|(host, answer)| {
            Some((host, answer.etcd.as_ref().filter(|it| it.error.is_none())?))
        });
        let is_corrupt = |host: &str, etcd: &Etcd| {
            let own = etcd.members.iter().find(|member| self.host_of(member) == Some(host));
            own.is_some_and(|own| {
                etcd.alarms.iter().any(|alarm| alarm.is_corrupt() && alarm.member == own.id)
            })
        };
        let best = views.min_by_key(|(host, etcd)| {
            (std::cmp::Reverse(etcd.members.len()), is_corrupt(host, etcd))
        });
        let (source, etcd) =
            best.map(|(host, etcd)| (host.to_owned(), etcd.clone())).unwrap_or_default();
        let mut lines = if etcd.members.is_empty() { Vec::new() } else { table(&etcd) };
        let mut problems: Vec<_> =
            etcd.alarms.iter().map(|alarm| format!("alarm {alarm}")).collect();
        for (host, answer) in &self.all {
            let problem = match answer {
                Err(why) => format!("cannot be asked: {why}"),
                Ok(answer) => {
                    match (answer.local(), answer.etcd.as_ref().and_then(|it| it.error.as_ref())) {
                        (_, Some(why)) if source.is_empty() => {
                            format!("has no answer from etcd: {}", last_line(why))
                        }
                        (Some(own), _) if !etcd.members.iter().any(|it| is_same(own, it)) => {
                            "is not a member".to_owned()
                        }
                        (None, _) if !etcd.external => "has no member of etcd".to_owned(),
                        _ => continue,
                    }
                }
            };
            problems.push(format!("{host} {problem}"));
        }
        let is_healthy =
            problems.is_empty() && etcd.members.iter().all(|it| it.healthy && !it.learner);
        lines.extend(problems);
        let Etcd { members, alarms, quota, .. } = etcd;
        Status { is_healthy, members, alarms, quota, lines, source, ..Status::default() }
    }

    fn without_quorum(&self, reason: &str, status: &Status) -> String {
        format!(
            "{reason}\n{}\nhint: if the members cannot be started again, restore a snapshot: kup-play restore-etcd.yml{} -e \
             restore_snapshot=FILE",
            status.lines.join("\n"),
            self.options
        )
    }

    fn defragment(&self) -> Result<Status, String> {
        let mut status = self.status(None);
        if status.source.is_empty() {
            return Err(self.without_quorum("no member answers with a quorum", &status));
        }
        let repair = |name: &str| {
            format!("\nhint: repair it first: kup-play etcd replace-member {name}{}", self.options)
        };
        let mut voters: Vec<_> = status.members.iter().filter(|member| !member.learner).collect();
        voters.sort_by_key(|member| member.leader);
        for member in voters {
            let name = &member.name;
            if status.alarms.iter().any(|alarm| alarm.is_corrupt() && alarm.member == member.id) {
                return Err(format!("member {name} is corrupt{}", repair(name)));
            }
            if !member.responds {
                return Err(format!("member {name} does not respond{}", repair(name)));
            }
            let host = self
                .host_of(member)
                .ok_or(format!("member {name} is on no control plane node of the inventory"))?;
            status.order.push(host.to_owned());
        }
        if !status.alarms.is_empty() {
            status
                .lines
                .push("Earlier revisions are discarded first, and the alarm ends last.".to_owned());
        }
        Ok(status)
    }

    fn replace(&self, host: &str) -> Result<Status, String> {
        let Some((_, answer)) = self.all.iter().find(|(name, _)| name == host) else {
            let near = suggest(host, self.all.iter().map(|(name, _)| name.as_str()));
            let near = near.map(|name| format!(": did you mean '{name}'?")).unwrap_or_default();
            return Err(format!("it is not a control plane node of the inventory{near}"));
        };
        let answer = answer.as_ref().map_err(|why| format!("it cannot be asked: {why}"))?;
        if answer.service.is_some()
            || self.answers().any(|(_, it)| it.etcd.as_ref().is_some_and(|it| it.external))
        {
            return Err("etcd is external, so kubeadm does not manage its members".to_owned());
        }
        let mut status = self.status(Some(host));
        let is_own = |member: &&Member| {
            member.name == host || answer.member.as_ref().is_some_and(|own| is_same(own, member))
        };
        let (own, others): (Vec<_>, Vec<_>) = status.members.iter().partition(is_own);
        let quorum = status.members.iter().filter(|member| !member.learner).count() / 2 + 1;
        let (working, down): (Vec<&Member>, Vec<_>) =
            others.iter().filter(|it| !it.learner).partition(|it| it.responds);
        let is_member = |local: &LocalMember| others.iter().any(|member| is_same(local, member));
        let outsider = self
            .answers()
            .find(|(name, it)| *name != host && it.local().is_some_and(|it| !is_member(it)));
        // A single member next to others that do not answer can be one that has lost its data.
        let is_alone = status.members.len() == 1 && (answer.member.is_some() || outsider.is_some());
        if working.len() < quorum || is_alone {
            let reason = if self.all.len() == 1 {
                "it is the only member"
            } else {
                "the other members have no quorum"
            };
            return Err(self.without_quorum(reason, &status));
        }
        let adds = working
            .iter()
            .all(|member| Version::parse(&member.version) >= Version::parse(ADDS_WHILE_DOWN));
        if let Some(member) = down.first().filter(|_| !adds) {
            return Err(format!(
                "etcd before {ADDS_WHILE_DOWN} adds no member while {} is down too\n\
                 hint: start that member, or remove it first: etcdctl member remove {}",
                member.name, member.id
            ));
        }
        let unstarted = others.iter().filter(|member| member.learner && member.name.is_empty());
        let removed: Vec<_> = own.iter().chain(unstarted).collect();
        status.removed = removed.iter().map(|member| member.id.clone()).collect();
        let lines = removed.iter().map(|member| match member {
            _ if member.name.is_empty() => {
                format!("The learner {}, which never started, is removed.", member.id)
            }
            _ if member.healthy => {
                format!("The member {} is removed, although it is healthy.", member.name)
            }
            _ => format!("The member {} is removed.", member.name),
        });
        status.lines.extend(lines.collect::<Vec<_>>());
        status.joins = answer.member.is_none();
        (status.name, status.peer_url) = match &answer.member {
            Some(local) => (local.name.clone(), local.peer_url.clone()),
            None => (
                host.to_owned(),
                own.iter().find_map(|it| it.peer_urls.first()).cloned().unwrap_or_default(),
            ),
        };
        status.lines.push(match status.joins {
            true => format!(
                "{host} joins the cluster as a control plane node, with the files of {}.",
                status.source
            ),
            false => {
                format!("{host} keeps its old data, and gets the cluster's from the other members.")
            }
        });
        Ok(status)
    }
}

fn last_line(text: &str) -> &str {
    text.lines().rfind(|line| !line.starts_with("hint:")).unwrap_or(text)
}

fn table(etcd: &Etcd) -> Vec<String> {
    let width =
        etcd.members.iter().map(|member| member.name.len()).fold("(unnamed)".len(), usize::max);
    let row = |[name, role, version, size, used, state]: [&str; 6]| {
        format!("{name:width$}  {role:8}  {version:7}  {size:>8}  {used:>8}  {state}")
    };
    let mut members: Vec<_> = etcd.members.iter().collect();
    members.sort_by_key(|member| &member.name);
    let rows = members.into_iter().map(|member| {
        let role = match member {
            Member { learner: true, .. } => "learner",
            Member { leader: true, .. } => "leader",
            _ => "follower",
        };
        let [size, used] =
            [member.database, member.in_use].map(|bytes| format!("{} MB", bytes >> 20));
        let name = if member.name.is_empty() { "(unnamed)" } else { &member.name };
        let state = if member.healthy {
            "healthy".to_owned()
        } else {
            format!("unhealthy: {}", member.error)
        };
        row([name, role, &member.version, &size, &used, &state])
    });
    let quota = (etcd.quota > 0).then(|| format!("The quota is {} MB.", etcd.quota >> 20));
    std::iter::once(row(["Member", "Role", "Version", "Database", "In use", "State"]))
        .chain(rows)
        .chain(quota)
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns the members of a list: `!` marks one that is down, `*` the leader, and `?` is a learner that never started.
    fn members(list: &str) -> Vec<Member> {
        let member = |word: &str| {
            let (name, responds) =
                (word.trim_matches(['!', '*', '?']).to_owned(), !word.contains(['!', '?']));
            let (id, peer_urls, version) =
                (format!("id-{name}"), vec![format!("url-{name}")], "3.5.21".to_owned());
            let (leader, learner) = (word.contains('*'), word == "?");
            Member {
                name,
                healthy: responds,
                learner,
                version,
                id,
                peer_urls,
                responds,
                leader,
                ..Member::default()
            }
        };
        list.split_whitespace().map(member).collect()
    }

    /// Creates cp1, cp2 and so on with the members that each sees. `blank` has no member of its own.
    fn hosts(views: &[&str]) -> Hosts {
        let host = |(index, view): (usize, &&str)| {
            let name = format!("cp{}", index + 1);
            let etcd = Etcd {
                members: members(view),
                error: view.is_empty().then(String::new),
                ..Etcd::default()
            };
            let member = Some(LocalMember {
                name: name.clone(),
                peer_url: format!("url-{name}"),
                ..LocalMember::default()
            });
            (
                name,
                Ok(if *view == "blank" {
                    Answer::default()
                } else {
                    Answer { etcd: Some(etcd), member, service: None }
                }),
            )
        };
        Hosts { all: views.iter().enumerate().map(host).collect(), options: " -i x".to_owned() }
    }

    #[test]
    fn leader_is_defragmented_last() {
        assert_eq!(
            hosts(&["cp1 *cp2 cp3"; 3]).defragment().expect("a plan").order,
            ["cp1", "cp3", "cp2"]
        );
        let refused = hosts(&["cp1 *cp2 !cp3"; 3]).defragment().expect_err("a refusal");
        assert!(refused.ends_with("kup-play etcd replace-member cp3 -i x"), "{refused}");
    }

    #[test]
    fn member_goes_with_learners_that_never_started() {
        let plan =
            hosts(&["*cp1", "!cp1 cp2 *cp3 ?", "!cp1 cp2 *cp3 ?"]).replace("cp1").expect("a plan");
        assert_eq!(
            json!([plan.source, plan.removed, plan.joins]),
            json!(["cp2", ["id-cp1", "id-"], false])
        );
        let plan =
            hosts(&["*cp1 cp2 !cp3", "*cp1 cp2 !cp3", "blank"]).replace("cp3").expect("a plan");
        assert_eq!(
            json!([plan.removed, plan.peer_url, plan.joins]),
            json!([["id-cp3"], "url-cp3", true])
        );
    }

    #[test]
    fn replacement_needs_a_quorum_of_the_others() {
        let degraded = "cp1 !cp2 *cp3";
        for views in [
            &["*cp1"][..],
            &["", "", ""],
            &[degraded, "", degraded],
            &["", "*cp2", ""],
            &["blank", "*cp2", ""],
        ] {
            let refused = hosts(views).replace("cp1").expect_err("a refusal");
            assert!(refused.contains("kup-play restore-etcd.yml -i x"), "{views:?}: {refused}");
        }
    }
}
