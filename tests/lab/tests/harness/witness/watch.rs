//! Looks at a cluster for a minute, and decides which symptoms are findings.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::Damage;
use super::look::{Cluster, Look, Symptom};

const DURATION: Duration = Duration::from_secs(60);
/// Time between the beginnings of two looks.
const INTERVAL: Duration = Duration::from_secs(10);
/// Number of looks that have to show a symptom. A lost packet or a busy machine spoils fewer.
const CONFIRMATIONS: usize = 3;
/// Number of exits that make a crash loop. A controller exits once when it has lost its Lease.
const EXITS: usize = 2;

/// A running watch. Dropping it stops the watch.
pub(super) struct Watch {
    is_running: Sender<()>,
    thread: JoinHandle<Vec<Finding>>,
}

/// Damage that has lasted or recurred.
pub(super) struct Finding {
    pub damage: Damage,
    evidence: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}: {}", self.damage, self.evidence)
    }
}

impl Watch {
    pub(super) fn start(cluster: Cluster) -> Self {
        let (is_running, stop) = mpsc::channel();
        Self { is_running, thread: thread::spawn(move || watch(&cluster, &stop)) }
    }

    /// Waits until the minute has passed, and returns the findings.
    pub(super) fn end(self) -> Vec<Finding> {
        let waiting = Instant::now();
        let findings = self.thread.join().expect("the witness has panicked");
        drop(self.is_running);
        println!("witness: the test has waited for {} s", waiting.elapsed().as_secs());
        findings
    }
}

fn watch(cluster: &Cluster, stop: &Receiver<()>) -> Vec<Finding> {
    let (began, since) = (Instant::now(), Timestamp::now());
    let mut record = Record::default();
    let mut further_looks = 0;
    loop {
        let next = Instant::now() + INTERVAL;
        record.add(cluster.look(since), began.elapsed());

        if began.elapsed() >= DURATION && record.looks >= CONFIRMATIONS {
            // Damage that has begun late gets the time to show again.
            if !record.has_suspicion() || further_looks == CONFIRMATIONS {
                break;
            }
            further_looks += 1;
        }
        let pause = next.saturating_duration_since(Instant::now());
        if stop.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
            break;
        }
    }

    let findings = record.findings();
    println!(
        "witness: {} findings in {} s, with {} looks and {} connections",
        findings.len(),
        began.elapsed().as_secs(),
        record.looks,
        record.connections
    );
    findings
}

/// The results of all looks so far.
#[derive(Default)]
struct Record {
    looks: usize,
    connections: usize,
    /// The evidence of each symptom, by the number of its look.
    symptoms: BTreeMap<Damage, BTreeMap<usize, Vec<String>>>,
    /// The times of the exits, by pod and container.
    exits: BTreeMap<(String, String), BTreeSet<Timestamp>>,
}

impl Record {
    fn add(&mut self, look: Look, elapsed: Duration) {
        self.looks += 1;
        self.connections += look.connections;
        for Symptom { damage, evidence } in look.symptoms {
            println!("witness: after {} s, {damage:?}: {evidence}", elapsed.as_secs());
            self.symptoms.entry(damage).or_default().entry(self.looks).or_default().push(evidence);
        }
        for exit in look.exits {
            self.exits.entry((exit.pod, exit.container)).or_default().insert(exit.time);
        }
    }

    /// Returns whether further looks could turn something into a finding.
    fn has_suspicion(&self) -> bool {
        let mut symptoms = self.symptoms.values();
        symptoms.any(|looks| looks.len() < CONFIRMATIONS && looks.contains_key(&self.looks))
            || self.exits.values().any(|times| times.len() < EXITS)
    }

    fn findings(&self) -> Vec<Finding> {
        let mut findings = Vec::new();
        for (damage, looks) in
            self.symptoms.iter().filter(|(_, looks)| looks.len() >= CONFIRMATIONS)
        {
            let first = looks.values().next().expect("a look").join("; ");
            let evidence = format!("in {} of {} looks, first: {first}", looks.len(), self.looks);
            findings.push(Finding { damage: damage.clone(), evidence });
        }
        for ((pod, container), times) in self.exits.iter().filter(|(_, times)| times.len() >= EXITS)
        {
            let evidence = format!("the container {container} has exited {} times", times.len());
            findings.push(Finding { damage: Damage::CrashLoop(pod.clone()), evidence });
        }
        findings
    }
}
