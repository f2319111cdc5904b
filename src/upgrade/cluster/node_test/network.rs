//! The network's part of a test: a pod starts, and reaches the API's Service, the DNS and another pod.

use std::collections::BTreeSet;
use std::time::Duration;

use super::Tester;
use crate::kubernetes::node_test::pod::{PodState, TestPod};
use crate::kubernetes::node_test::targets::{Peer, Targets};
use crate::kubernetes::node_test::{Check, Verdict, Verdicts};
use crate::kubernetes::poll::Poll;
use crate::kubernetes::{ApiError, Node};
use kup_node::node_probe::{self, Answers, NodeProbe};

/// Interval between looks at a starting pod. Its node is out of service meanwhile.
const PAUSE: Duration = Duration::from_millis(100);
/// Additional time for a kubelet to notice a pod. After a restart of its API server, it backs off before it watches again.
const RECONNECTION: Duration = Duration::from_secs(90);

/// The test pod of one node, and the results with it so far.
pub(super) struct Network<'a> {
    tester: &'a Tester,
    image: &'a str,
    pod: Option<TestPod>,
    /// Services that a pod of this node has reached before; without any, each one has to be reachable.
    known_peers: &'a BTreeSet<String>,
    /// Whether the end of a pod that admission has changed is excused.
    pub excuses_admission: bool,
    pub reached_peers: BTreeSet<String>,
    pub verdicts: Verdicts,
}

impl<'a> Network<'a> {
    pub(super) fn new(
        tester: &'a Tester,
        image: &'a str,
        known_peers: &'a BTreeSet<String>,
    ) -> Self {
        let (reached_peers, verdicts) = Default::default();
        Self {
            tester,
            image,
            pod: None,
            known_peers,
            excuses_admission: false,
            reached_peers,
            verdicts,
        }
    }

    /// Creates the pod unless it exists, and waits some time for it.
    pub(super) async fn start(&mut self, node: &Node, time: Duration) -> Result<(), ApiError> {
        let api = &self.tester.api;
        let pod = match self.pod.take() {
            Some(pod) => Ok(pod),
            None => TestPod::create(api, node, self.image, rand::random()).await?,
        };
        let verdict = match pod {
            Ok(pod) => self.await_pod(pod, time).await?,
            Err(refusal) => Verdict::NotChecked(refusal),
        };
        self.verdicts.set(Check::Pod, verdict);
        Ok(())
    }

    async fn await_pod(&mut self, pod: TestPod, time: Duration) -> Result<Verdict, ApiError> {
        let api = &self.tester.api;
        let pod = &*self.pod.insert(pod);
        let (mut poll, silence) = (Poll::new(time, PAUSE), Poll::new(RECONNECTION, PAUSE));
        let ended = loop {
            match pod.state(api).await? {
                PodState::Running => return Ok(Verdict::Works),
                PodState::Unseen if !silence.has_expired() => {
                    silence.pause().await;
                    poll = Poll::new(time, PAUSE);
                }
                PodState::Rejected(reason) => break Verdict::NotChecked(reason),
                PodState::Ended(reason) if self.excuses_admission && pod.is_altered => {
                    break Verdict::NotChecked(format!("admission has changed it: {reason}"));
                }
                PodState::Ended(reason) => break Verdict::Fails(reason),
                state if poll.has_expired() => {
                    return Ok(Verdict::Fails(pod.obstacle(api, &state).await));
                }
                _ => poll.pause().await,
            }
        };
        self.end().await.map(|()| ended)
    }

    /// Runs those of these probes that have not succeeded yet, if the pod runs.
    pub(super) async fn probe(&mut self, checks: &[Check], targets: &Targets) {
        let open: Vec<_> =
            checks.iter().filter(|check| !self.verdicts.works(check)).cloned().collect();
        let pod = self.pod.as_ref().filter(|_| self.verdicts.works(&Check::Pod));
        let Some(pod) = pod.filter(|_| !open.is_empty()) else { return };

        let api = targets.api.filter(|_| open.contains(&Check::ApiService));
        let peers = match open.contains(&Check::Peer) {
            true => targets.peers(&self.tester.batch, self.known_peers),
            false => Vec::new(),
        };
        let call = NodeProbe::network(node_probe::Targets {
            pod_uid: pod.uid.clone(),
            addresses: peers.iter().map(|peer| peer.address).chain(api).collect(),
            resolves: open.contains(&Check::Lookup),
        });

        let answers = self.tester.ask(call).await;
        for check in open {
            let verdict = match &answers {
                Ok(answers) => self.judge(&check, answers, &peers, targets),
                Err(reason) => Verdict::Fails(reason.clone()),
            };
            self.verdicts.set(check, verdict);
        }
    }

    fn judge(
        &mut self,
        check: &Check,
        answers: &Answers,
        peers: &[Peer],
        targets: &Targets,
    ) -> Verdict {
        let absent = |reason: &str| Verdict::Absent(reason.to_owned());
        match (check, &answers.lookup) {
            (Check::Lookup, Some(Err(_))) if !targets.has_dns => {
                absent("the cluster's DNS has no ready pod")
            }
            (Check::Lookup, Some(lookup)) => Verdict::from_result(lookup.clone()),
            (Check::Peer, _) => self.judge_peers(peers, &answers.connections),
            _ => match answers.connections.get(peers.len()) {
                Some(connection) => Verdict::from_result(connection.clone()),
                None => absent("the cluster does not have that Service"),
            },
        }
    }

    fn judge_peers(&mut self, peers: &[Peer], connections: &[Result<(), String>]) -> Verdict {
        let results = || peers.iter().zip(connections);
        let reached = results().filter(|(_, result)| result.is_ok());
        self.reached_peers = reached.map(|(peer, _)| peer.service.clone()).collect();
        if !self.reached_peers.is_empty() {
            return Verdict::Works;
        }

        // A ready pod need not listen. Its refusal has crossed the network, and counts only if it has accepted before.
        let counts = |peer: &Peer, reason: &str| match self.known_peers.is_empty() {
            true => !reason.contains("Connection refused"),
            false => self.known_peers.contains(&peer.service),
        };
        match results().find(|(peer, result)| result.as_ref().is_err_and(|why| counts(peer, why))) {
            Some((peer, Err(reason))) => {
                Verdict::Fails(format!("{reason} (Service {} on {})", peer.service, peer.node))
            }
            _ => Verdict::Absent("no other node has a suitable pod".to_owned()),
        }
    }

    /// Deletes the pod.
    pub(super) async fn end(&mut self) -> Result<(), ApiError> {
        match self.pod.take() {
            Some(pod) => pod.delete(&self.tester.api).await,
            None => Ok(()),
        }
    }
}
