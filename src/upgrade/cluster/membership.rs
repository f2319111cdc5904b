//! The nodes that leave or join the cluster during a procedure. The host of a worker that has left is retired, so the rest of the run
//! treats it as if the inventory did not have it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::{ClusterContext, Clusters};
use crate::actions::{Context, Failure, Milestone, Session, hinted};
use crate::events::Event;
use crate::journal::{self, History, Record};
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{Node, node};
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
use crate::upgrade::lists::few;
use crate::upgrade::run::ProcedureKind;

/// Time for the list of nodes. Without it, nothing has changed for the run.
const PATIENCE: Duration = Duration::from_secs(15);
/// Time for an autoscaler to delete the Node of a machine that it has switched off.
const REMOVAL: Duration = Duration::from_secs(180);
const PAUSE: Duration = Duration::from_secs(2);

/// A fact about the nodes, as the journal stores it in a note.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Fact {
    Members(Members),
    Departure(Departure),
    Unlisted(Unlisted),
}

/// The nodes that an upgrade has left at an older version, because the inventory lacks them.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Unlisted {
    /// Version of the other kubelets.
    pub version: String,
    pub nodes: Vec<String>,
}

/// The nodes of the plan.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Members {
    /// UIDs of all nodes, by name.
    nodes: BTreeMap<String, String>,
    /// Nodes of the inventory's workers, by host.
    workers: BTreeMap<String, String>,
}

/// A worker that has left the cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Departure {
    pub host: String,
    pub node: String,
    /// Whether the run had drained it, so that its steps can be the cause.
    pub was_drained: bool,
}

#[derive(Default)]
pub(crate) struct Membership(Mutex<State>);

#[derive(Default)]
struct State {
    members: Option<Members>,
    has_looked: bool,
    /// Whether the journal has the members.
    is_recorded: bool,
    /// Nodes whose drain is complete.
    drained: BTreeSet<String>,
    departures: Vec<Departure>,
    /// Drained hosts that this process has seen vanish. A resumed run counts anew, because a person has had a look.
    vanished: Vec<String>,
    /// Whether the run itself replaces the Nodes, as a restore of etcd and a rehearsal do.
    replaces_nodes: bool,
}

impl Departure {
    pub(crate) fn describe(&self) -> String {
        match self.was_drained {
            true => format!(
                "{} has left the cluster after its drain, so the run can be the cause",
                self.host
            ),
            false => format!("{} has left the cluster", self.host),
        }
    }
}

impl Unlisted {
    pub(crate) fn describe(&self) -> String {
        format!(
            "the cluster is not completely upgraded to {}: the inventory lacks {}",
            self.version,
            few(&self.nodes)
        )
    }

    /// Writes them to the journal, for the result of the run.
    pub(crate) fn record(self, session: &Session) {
        record(session, self.describe(), &Fact::Unlisted(self));
    }
}

impl Fact {
    pub(crate) fn from_note(data: Option<&Json>) -> Option<Self> {
        Self::deserialize(data?).ok()
    }
}

impl State {
    fn observe(&mut self, milestones: &[Milestone]) {
        for milestone in milestones {
            match milestone {
                Milestone::Drained(drained) if drained.blocked.is_empty() => {
                    self.drained.insert(drained.node.clone());
                }
                Milestone::RestoreSource { .. } | Milestone::Original { .. } => {
                    self.replaces_nodes = true;
                }
                _ => {}
            }
        }
    }

    /// Returns whether a node is one of the members. The steps on a drained node can register it anew.
    fn is_member(&self, node: &Node) -> bool {
        let uid = self.members.as_ref().and_then(|members| members.nodes.get(node.name()));
        uid.is_some_and(|uid| *uid == node.metadata.uid || self.drained.contains(node.name()))
    }

    /// Returns the members, unless these nodes have none of them: a resumed run can find a cluster that was created again.
    fn members_of(&self, nodes: &[Node]) -> Option<&Members> {
        let members = self.members.as_ref()?;
        let is_same = |node: &Node| members.nodes.get(node.name()) == Some(&node.metadata.uid);
        nodes.iter().any(is_same).then_some(members)
    }

    /// Returns the workers among the members that these nodes lack.
    fn missing(&self, nodes: &[Node]) -> Vec<Departure> {
        let Some(members) = self.members_of(nodes) else { return Vec::new() };
        let present: BTreeSet<_> =
            nodes.iter().filter(|node| self.is_member(node)).map(Node::name).collect();

        let workers = members.workers.iter().filter(|(_, node)| members.nodes.contains_key(*node));
        let missing = workers.filter(|(_, node)| !present.contains(node.as_str()));
        missing
            .map(|(host, node)| Departure {
                host: host.clone(),
                node: node.clone(),
                was_drained: self.drained.contains(node),
            })
            .collect()
    }
}

impl Membership {
    /// Takes what a resumed run has recorded.
    pub(super) fn new(history: &History) -> Self {
        let mut state = State::default();
        for record in history.records().map_while(Result::ok) {
            match record {
                Record::Ended { milestones: Some(milestones), .. } => state.observe(&milestones),
                Record::Note { data, .. } => match Fact::from_note(data.as_ref()) {
                    Some(Fact::Members(members)) => {
                        (state.members, state.is_recorded) = (Some(members), true);
                    }
                    Some(Fact::Departure(departure)) => state.departures.push(departure),
                    Some(Fact::Unlisted(_)) | None => {}
                },
                _ => {}
            }
        }
        Self(Mutex::new(state))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn observe(&self, milestones: &[Milestone]) {
        self.state().observe(milestones);
    }

    /// Retires the workers that have left before the run was resumed, and those that the inventory has got since the plan.
    pub(super) fn restore(&self, session: &Session) {
        let state = self.state();
        state.departures.iter().for_each(|departure| session.hosts.retire(&departure.host));

        let Some(members) = &state.members else { return };
        for host in workers(session).iter().filter(|host| !members.workers.contains_key(*host)) {
            session.hosts.retire(host);
            let text = format!("{host} is left out, because the plan of this run does not have it");
            session.events.emit(Event::Warning { text });
        }
    }

    pub(crate) fn departures(&self) -> Vec<Departure> {
        self.state().departures.clone()
    }

    /// Returns the nodes among these that have joined during the run.
    pub(crate) fn joined<'a>(&self, nodes: &'a [Node]) -> Vec<&'a Node> {
        let state = self.state();
        let is_known = state.members_of(nodes).is_some() && !state.replaces_nodes;
        nodes.iter().filter(|node| is_known && !state.is_member(node)).collect()
    }

    /// Learns the nodes when the run takes the lock, which is before its plan.
    pub(super) async fn take_first_look(&self, session: &Session) {
        let has_looked = std::mem::replace(&mut self.state().has_looked, true);
        if !has_looked {
            self.compare(session).await;
        }
    }

    /// Compares the plan with the cluster before a batch that has workers.
    pub(super) async fn begin_batch(
        &self,
        session: &Session,
        hosts: &[String],
    ) -> Result<(), Failure> {
        let control_planes = session.hosts.group(CONTROL_PLANES);
        if hosts.iter().any(|host| !control_planes.contains(host)) {
            self.compare(session).await;
        }
        self.check_vanished()
    }

    /// Fails if several drained workers have vanished.
    pub(crate) fn check_vanished(&self) -> Result<(), Failure> {
        let vanished = &self.state().vanished;
        if vanished.len() < 2 {
            return Ok(());
        }
        Err(hinted!(
            "cannot continue: {} have left the cluster after their drains, so the steps on them may break nodes",
            few(vanished);
            hint: "find out why they were removed; if an autoscaler has only scaled in, run kup-play resume"
        ))
    }

    /// Retires the workers that have left. Returns the nodes, unless the run does not follow them or the API does not answer.
    pub(crate) async fn compare(&self, session: &Session) -> Option<Vec<Node>> {
        let clusters = Clusters::from_session(session);
        let run = clusters.run();
        if !run.is_procedure || run.lacks_api || self.state().replaces_nodes {
            return None;
        }
        let is_planned = match run.procedure {
            ProcedureKind::Restore | ProcedureKind::Recovery | ProcedureKind::Other => return None,
            ProcedureKind::Rollback | ProcedureKind::Maintenance => true,
            ProcedureKind::Upgrade { target, .. } => target.is_some(),
            ProcedureKind::Verification => false,
        };
        let api = clusters.known_api().await?;
        api.ready().await.ok()?;
        let nodes = node::all(&api.with_patience(PATIENCE)).await.ok()?;

        self.keep_members(session, &nodes, is_planned);
        let missing = self.state().missing(&nodes);
        for departure in missing {
            self.depart(session, departure);
        }
        Some(nodes)
    }

    /// Remembers the first nodes that the run has seen, and records them once it has a plan.
    fn keep_members(&self, session: &Session, nodes: &[Node], is_planned: bool) {
        let mut state = self.state();
        if state.is_recorded {
            return;
        }

        let members = state.members.get_or_insert_with(|| Members {
            nodes: nodes
                .iter()
                .map(|node| (node.name().to_owned(), node.metadata.uid.clone()))
                .collect(),
            workers: BTreeMap::new(),
        });
        // The names of the nodes are not known from the start.
        let names = Clusters::from_session(session).names();
        let workers = workers(session).into_iter();
        members.workers.extend(workers.map(|host| (host.clone(), names.node(&host).to_owned())));
        if is_planned {
            let text =
                format!("the cluster had {} nodes when the run was planned", members.nodes.len());
            record(session, text, &Fact::Members(members.clone()));
            state.is_recorded = true;
        }
    }

    /// Finds out whether a task has failed because a worker has left.
    pub(super) async fn examine_failure(
        &self,
        context: &Context,
        host: &str,
        is_unreachable: bool,
    ) {
        let session = &*context.session;
        let is_silent = || is_unreachable && workers(session).iter().any(|worker| worker == host);
        let run = context.clusters().run();
        if is_silent() && run.is_procedure && !run.lacks_api {
            // This can be the first task of the run, before any has connected to the API.
            let _ = tokio::time::timeout(PATIENCE * 2, context.node_names()).await;
        }

        let poll = Poll::new(REMOVAL, PAUSE);
        while let Some(nodes) = self.compare(session).await.filter(|_| is_silent()) {
            let names = Clusters::from_session(session).names();
            match nodes.iter().find(|node| node.name() == names.node(host)) {
                None => return self.retire_unless_doubtful(session, host, &nodes),
                Some(node) if node.is_being_removed() && !poll.has_expired() => {
                    let message = "waiting for its autoscaler to delete the Node".to_owned();
                    session.events.emit(Event::Progress {
                        host: host.to_owned(),
                        message,
                        verbosity: 1,
                    });
                    poll.pause().await;
                }
                Some(_) => return,
            }
        }
    }

    /// Retires a worker that does not answer, and that was not a node at the start of the run either. It stays if the cluster has nodes
    /// without a host, because one of them can be its own under another name.
    pub(crate) fn retire_unless_doubtful(&self, session: &Session, host: &str, nodes: &[Node]) {
        let names = Clusters::from_session(session).names();
        let claimed: BTreeSet<_> = names.nodes(&session.hosts.group("all"));
        if nodes.iter().all(|node| claimed.contains(node.name())) {
            let (host, node) = (host.to_owned(), names.node(host).to_owned());
            return self.depart(session, Departure { host, node, was_drained: false });
        }

        let text = format!(
            "the cluster has no node named {host}; if the host has left the cluster, remove it from the inventory"
        );
        session.events.emit(Event::Warning { text });
    }

    fn depart(&self, session: &Session, departure: Departure) {
        let mut state = self.state();
        if state.departures.iter().any(|known| known.host == departure.host) {
            return;
        }
        state.vanished.extend(departure.was_drained.then(|| departure.host.clone()));
        state.departures.push(departure.clone());

        session.hosts.retire(&departure.host);
        session
            .events
            .emit(Event::Warning { text: format!("{}; it is left out", departure.describe()) });
        record(session, departure.describe(), &Fact::Departure(departure));
    }
}

/// Returns the hosts that are only workers, and not retired.
fn workers(session: &Session) -> Vec<String> {
    let control_planes = session.hosts.group(CONTROL_PLANES);
    let mut workers = session.hosts.group(WORKERS);
    workers.retain(|host| !control_planes.contains(host));
    workers
}

fn record(session: &Session, text: String, fact: &Fact) {
    if let Some(journal) = Clusters::from_session(session).guard.journal() {
        journal.put(&Record::Note {
            at: journal::now(),
            text,
            failure: None,
            data: Some(json!(fact)),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the hosts that have left, given the name and UID of each node. The plan had w1 and w2, of which w1 was drained.
    fn missing(nodes: &[(&str, &str)]) -> Vec<String> {
        let pairs = |all: &[(&str, &str)]| {
            all.iter().map(|(a, b)| ((*a).to_owned(), (*b).to_owned())).collect()
        };
        let members = Members {
            nodes: pairs(&[("cp1", "0"), ("w1", "1"), ("w2", "2")]),
            workers: pairs(&[("a", "w1"), ("b", "w2"), ("never", "w9")]),
        };
        let state =
            State { members: Some(members), drained: ["w1".to_owned()].into(), ..State::default() };

        let node = |(name, uid): &(&str, &str)| {
            Node::read(&json!({"metadata": {"name": name, "uid": uid}})).expect("a node")
        };
        state
            .missing(&nodes.iter().map(node).collect::<Vec<_>>())
            .into_iter()
            .map(|departure| departure.host)
            .collect()
    }

    #[test]
    fn only_workers_of_the_plan_can_leave() {
        assert_eq!(missing(&[("w1", "1"), ("w2", "2")]), [""; 0]);
        assert_eq!(missing(&[("cp1", "0")]), ["a", "b"]);
    }

    #[test]
    fn node_with_another_uid_has_left_unless_it_was_drained() {
        assert_eq!(missing(&[("cp1", "0"), ("w1", "3"), ("w2", "4")]), ["b"]);
    }

    #[test]
    fn no_worker_has_left_a_cluster_that_was_created_again() {
        assert_eq!(missing(&[("cp1", "5"), ("w1", "3"), ("w2", "4")]), [""; 0]);
    }
}
