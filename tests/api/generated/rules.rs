//! The rules that kup-play has to keep on each cluster.

use std::collections::{BTreeMap, BTreeSet};

use super::blueprint::{Blueprint, Controller, Trait, Workload};
use super::runs::{self, Maintenance};
use crate::cluster::{Cluster, Observations, Pod, wait};

/// Findings for which kup-play refuses a cluster although kubectl has got through, each with the reason.
const REFUSALS: [(&str, &str); 1] =
    [("pod-loses-neighbour", "only the scheduler's choice keeps the two pods together")];
/// Findings about losses. After such a refusal, the test accepts them with the printed options.
const LOSSES: [&str; 4] =
    ["database-last-pod", "host-port-moves", "pod-empty-dir", "pod-leaves-data"];
/// Seconds by which the summary may differ from the test's watch.
const TOLERANCE: f64 = 5.0;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Rule {
    /// If kubectl ends with a healthy cluster and all data, so does kup-play.
    NeverWorse,
    /// Otherwise it succeeds, or refuses before the first change.
    NeverHalfway,
    /// Exit status 0 means that all nodes were maintained, and that the cluster is healthy and has its data.
    FinishedIsTrue,
    /// The plan has each outage, and each port that moves.
    Announced,
    /// The summary agrees with the test's watch.
    Reported,
    /// No data, write, Job or only address is lost unless an option names the app, and none is needed for another app.
    NoLossWithoutConsent,
    /// After a node has broken, no other is touched.
    OneBrokenNode,
}

pub(super) struct Violation {
    pub(super) rule: Rule,
    pub(super) evidence: String,
}

/// The result of a cluster on which all rules hold.
#[derive(Debug, PartialEq)]
pub(super) enum Verdict {
    /// Seconds of downtime of all Services.
    BothFinish {
        kubectl: f64,
        kup_play: f64,
    },
    OnlyKupPlayFinishes,
    /// The loop was not run.
    KupPlayFinishes,
    NeitherFinishes,
    /// The database has lost writes, which the test has accepted.
    LosesAcceptedWrites,
    RefusedOnPurpose,
}

/// Takes one copy of a cluster through kubectl's loop, and another through a maintenance.
pub(super) fn check(blueprint: &Blueprint) -> Result<Verdict, Violation> {
    let cluster = blueprint.start();
    let seen = cluster.observe();
    let pods = blueprint.apps.iter().flat_map(|app| cluster.pods(app.name));
    let before: BTreeSet<_> = pods.map(|pod| pod.uid).collect();

    let mut run = runs::maintain(blueprint, &cluster, &[], None);
    let accepted = losses(blueprint, &run)?;
    if !accepted.is_empty() {
        println!("accepting {accepted:?}");
        run = runs::maintain(blueprint, &cluster, &accepted, None);
    }
    if !run.output.is_success() {
        drop(cluster);
        return judge_failure(&run, downtime_by_hand(blueprint).is_some());
    }

    check_end(blueprint, &cluster, &run)?;
    wait::until("the watch", || seen.borrow().down_since.is_empty());
    let seen = seen.borrow().clone();
    for app in blueprint.apps.iter().filter(|app| !accepted.iter().any(|one| names(one, app))) {
        let is_intact = !has_lost(app, &cluster, &seen, &before) && !run.killed.contains(&app.name);
        run.require(Rule::NoLossWithoutConsent, is_intact, &format!("{} has a loss", app.name))?;
    }
    if cluster.has_lost_writes() {
        return Ok(Verdict::LosesAcceptedWrites);
    }
    check_outages(blueprint, &run, &seen)?;
    check_ports(blueprint, &cluster, &run)?;

    if blueprint.damage.is_some() {
        let run = runs::maintain(blueprint, &cluster, &accepted, blueprint.damage);
        let has_stopped = !run.output.is_success() && run.cordons.last() == run.broken.as_ref();
        run.require(
            Rule::OneBrokenNode,
            run.broken.is_none() || has_stopped,
            "the run has continued",
        )?;
    }
    drop(cluster);

    // After a success, no rule depends on the loop.
    if std::env::var_os("KUP_SKIP_DOWNTIME").is_some() {
        return Ok(Verdict::KupPlayFinishes);
    }
    let by_hand = downtime_by_hand(blueprint);
    let kup_play = seen.downtime.values().sum();
    Ok(by_hand
        .map_or(Verdict::OnlyKupPlayFinishes, |kubectl| Verdict::BothFinish { kubectl, kup_play }))
}

/// Returns the losses for which a run has refused to start, as `ID:OBJECT`.
fn losses(blueprint: &Blueprint, run: &Maintenance) -> Result<Vec<String>, Violation> {
    let text = run.output.unwrapped();
    let Some((_, hint)) = text.split_once("to continue anyway, add ") else {
        return Ok(Vec::new());
    };
    let words: Vec<_> = hint.split(' ').collect();
    let options =
        words.chunks_exact(2).take_while(|pair| pair[0] == "--ignore").map(|pair| pair[1]);
    let losses = options.filter(|finding| LOSSES.iter().any(|id| finding.starts_with(id)));
    let losses: Vec<_> = losses.map(str::to_owned).collect();

    for loss in &losses {
        let is_real = blueprint.apps.iter().any(|app| app.can_lose() && names(loss, app));
        run.require(Rule::NoLossWithoutConsent, is_real, &format!("{loss} is not a loss"))?;
    }
    run.require(Rule::NeverHalfway, run.cordons.is_empty(), "the refusal follows a cordon")?;
    Ok(losses)
}

fn names(finding: &str, app: &Workload) -> bool {
    finding.ends_with(&format!(":default/{}", app.name))
}

/// Returns whether an app has lost data, or its only address. `before` has the UIDs of the pods at the start.
fn has_lost(
    app: &Workload,
    cluster: &Cluster,
    seen: &Observations,
    before: &BTreeSet<String>,
) -> bool {
    let mut pods = cluster.pods(app.name);
    pods.retain(Pod::is_available);
    let is_only_address = app.has(Trait::HostPort) && app.replicas == 1;

    has_left_data(app, seen)
        || app.has(Trait::EmptyDir) && pods.iter().any(|pod| !before.contains(&pod.uid))
        || app.has(Trait::Replicated) && cluster.has_lost_writes()
        || is_only_address && pods.iter().any(|pod| pod.node != app.homes[0])
}

/// Returns whether an app has served on a node that lacks its directory.
fn has_left_data(app: &Workload, seen: &Observations) -> bool {
    app.has_data_on_node() && seen.nodes[app.name].iter().any(|node| !app.homes.contains(&&**node))
}

/// Returns None if the loop is stuck, or loses data.
fn downtime_by_hand(blueprint: &Blueprint) -> Option<f64> {
    let cluster = blueprint.start();
    let seen = cluster.observe();
    if !runs::by_hand(blueprint, &cluster) {
        return None;
    }

    wait::until("the watch", || seen.borrow().down_since.is_empty());
    let seen = seen.borrow();
    let has_all_data = blueprint.apps.iter().all(|app| !has_left_data(app, &seen));
    (has_all_data && !cluster.has_lost_writes()).then(|| seen.downtime.values().sum())
}

fn judge_failure(run: &Maintenance, works_by_hand: bool) -> Result<Verdict, Violation> {
    let rule = if works_by_hand { Rule::NeverWorse } else { Rule::NeverHalfway };
    run.require(rule, run.cordons.is_empty(), "the run has stopped after its first change")?;

    let text = run.output.unwrapped();
    let findings: Vec<_> =
        text.split(" ERROR ").skip(1).filter_map(|rest| rest.split(':').next()).collect();
    run.require(rule, !findings.is_empty(), "the run has failed without a finding")?;
    if !works_by_hand {
        return Ok(Verdict::NeitherFinishes);
    }

    let is_listed = findings.iter().all(|finding| REFUSALS.iter().any(|(id, _)| id == finding));
    run.require(rule, is_listed, "the run has refused the cluster")?;
    Ok(Verdict::RefusedOnPurpose)
}

fn check_end(blueprint: &Blueprint, cluster: &Cluster, run: &Maintenance) -> Result<(), Violation> {
    let rule = Rule::FinishedIsTrue;
    for app in blueprint.apps.iter().filter(|app| app.controller != Controller::Job) {
        run.require(rule, app.has_all_pods(cluster), &format!("{} lacks pods", app.name))?;
    }
    run.require(
        rule,
        run.cordons.len() == blueprint.nodes.len(),
        "not each node was drained once",
    )?;
    run.require(rule, cluster.cordoned().is_empty(), "a node is still cordoned")?;
    run.require(rule, !run.killed.contains(&"ci"), "the pod of the CI system was evicted")
}

fn check_outages(
    blueprint: &Blueprint,
    run: &Maintenance,
    seen: &Observations,
) -> Result<(), Violation> {
    let report = run.user.args("report --format json").run().json();
    let mut reported: BTreeMap<&str, f64> = BTreeMap::new();
    for outage in report["services"]["outages"].as_array().into_iter().flatten() {
        let name = outage["service"].as_str().expect("a name").trim_start_matches("default/");
        *reported.entry(name).or_default() += outage["seconds"].as_f64().expect("a number");
        run.require(
            Rule::Reported,
            outage["has_ended"] == true,
            &format!("{name} is reported as still down"),
        )?;
    }

    for app in &blueprint.apps {
        let seconds = (seen.downtime.get(app.name), reported.get(app.name));
        let evidence =
            format!("{}: the seconds that were seen and reported are {seconds:?}", app.name);
        run.require(
            Rule::Announced,
            seconds.0.is_none() || is_announced(blueprint, run, app),
            &evidence,
        )?;
        let agrees = match seconds {
            (Some(seen), Some(reported)) => (seen - reported).abs() < TOLERANCE,
            (seen, reported) => seen == reported,
        };
        run.require(Rule::Reported, agrees, &evidence)?;
    }
    Ok(())
}

/// Returns whether the plan has the outage of an app, or that of one that it needs.
fn is_announced(blueprint: &Blueprint, run: &Maintenance, app: &Workload) -> bool {
    let mut causes = blueprint.needed_by(app).into_iter().chain([app.name]);
    causes.any(|name| {
        ["will be down", "may be down", "fails over"]
            .iter()
            .any(|effect| run.says(&format!("default/{name} {effect}")))
    })
}

fn check_ports(
    blueprint: &Blueprint,
    cluster: &Cluster,
    run: &Maintenance,
) -> Result<(), Violation> {
    for app in blueprint.apps.iter().filter(|app| app.has(Trait::HostPort)) {
        let pods = cluster.pods(app.name);
        for home in &app.homes {
            let has_moved = !pods.iter().any(|pod| pod.node == *home && pod.is_available());
            let evidence = format!("the port of {} on {home}", app.name);
            let is_planned = run.says(&format!("host-port-moves default/{}", app.name));
            run.require(Rule::Announced, !has_moved || is_planned, &evidence)?;
            let is_reported =
                run.says(&format!("{home} no longer serves port 80 of default/{}", app.name));
            run.require(Rule::Reported, has_moved == is_reported, &evidence)?;
        }
    }
    Ok(())
}

impl Maintenance {
    fn says(&self, text: &str) -> bool {
        self.output.unwrapped().contains(text)
    }

    fn require(&self, rule: Rule, holds: bool, otherwise: &str) -> Result<(), Violation> {
        holds
            .then_some(())
            .ok_or_else(|| Violation { rule, evidence: format!("{otherwise}\n{}", self.output) })
    }
}
