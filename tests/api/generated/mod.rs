//! Generated clusters, on which a maintenance is compared with a loop of `kubectl drain`: docs/testing.md.

pub(crate) mod blueprint;
mod fixes;
mod generator;
mod large;
pub(crate) mod objects;
mod rules;
mod runs;
mod setup;

use std::env;
use std::time::{Duration, Instant};

use blueprint::{Blueprint, Controller, Trait, Workload};
use rules::{Rule, Verdict, Violation};

/// Seeds whose results depend neither on the scheduler's luck nor on the speed of the machine. They have a CI pod and a broken
/// node, and an app that needs its database.
const SAMPLE: [u64; 2] = [89, 135];

#[test]
fn maintenance_is_never_worse_than_kubectl() {
    let mut verdicts = Vec::new();
    let mut failed = Vec::new();
    for seed in seeds(&SAMPLE) {
        let blueprint = generator::generate(seed);
        print!("\nseed {seed}\n{blueprint}");
        let began = Instant::now();
        match rules::check(&blueprint) {
            Ok(verdict) => {
                println!("seed {seed} passes in {} s: {verdict:.1?}", began.elapsed().as_secs());
                verdicts.push(verdict);
            }
            Err(Violation { rule, evidence }) => {
                println!("seed {seed} violates {rule:?}: {evidence}");
                println!("a small cluster that shows it:\n{}", shrink(blueprint, rule));
                failed.push(seed);
            }
        }
    }

    let downtimes = verdicts.iter().filter_map(|verdict| match verdict {
        Verdict::BothFinish { kubectl, kup_play } => Some((*kubectl, *kup_play)),
        _ => None,
    });
    let (kubectl, kup_play): (Vec<f64>, Vec<f64>) = downtimes.unzip();
    let both = kubectl.len();
    let [kubectl, kup_play] = [kubectl, kup_play].map(|seconds| seconds.iter().sum::<f64>());
    println!(
        "\ndowntime on the {both} clusters that both finish: kubectl {kubectl:.0} s, kup-play {kup_play:.0} s"
    );

    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
    let count = |wanted| verdicts.iter().filter(|verdict| **verdict == wanted).count();
    let refused = count(Verdict::RefusedOnPurpose);
    let possible = both + refused + count(Verdict::KupPlayFinishes);
    assert!(
        refused <= (possible / 10).max(1),
        "{refused} of {possible} clusters were refused on purpose"
    );
}

#[test]
fn promoted_member_keeps_its_writes() {
    let traits = [Trait::Replicated, Trait::NetworkVolume, Trait::StartsIn(6)];
    let members = Workload { replicas: 2, ..Workload::new("pg", Controller::StatefulSet, &traits) };
    let neighbour = Workload::new("web", Controller::Deployment, &[Trait::StartsIn(2)]);
    let blueprint = Blueprint::new(&[neighbour, members]);
    let cluster = blueprint.start();

    let run = runs::maintain(&blueprint, &cluster, &[], None);

    assert!(run.output.is_success() && !cluster.has_lost_writes(), "{}", run.output);
}

#[test]
fn nothing_is_lost_without_the_printed_options() {
    let members = Workload::new("minio", Controller::StatefulSet, &[Trait::HostPath]);
    let blueprint = Blueprint::new(&[
        Workload::new("orders", Controller::Deployment, &[Trait::EmptyDir]),
        Workload::new("web", Controller::Deployment, &[Trait::Scratch]),
        Workload::new("export", Controller::Job, &[Trait::NoRetry]),
        Workload { replicas: 2, ..members },
    ]);

    let verdict = rules::check(&blueprint).unwrap_or_else(|found| panic!("{}", found.evidence));

    assert_eq!(verdict, Verdict::OnlyKupPlayFinishes);
}

#[test]
fn sample_leaves_nothing_to_luck() {
    for blueprint in SAMPLE.map(generator::generate) {
        assert!(
            !blueprint.has(Trait::Indifferent)
                && !blueprint.has(Trait::Replicated)
                && !blueprint.has(Trait::SlowPull),
            "{blueprint}"
        );
    }
}

/// Reads `KUP_SEEDS`, such as `7,100-149`.
pub(crate) fn seeds(sample: &[u64]) -> Vec<u64> {
    let Ok(text) = env::var("KUP_SEEDS") else { return sample.into() };
    let ranges = text.split(',').map(|range| range.split_once('-').unwrap_or((range, range)));
    ranges.flat_map(|(first, last)| number(first)..=number(last)).collect()
}

fn number(text: &str) -> u64 {
    text.parse().unwrap_or_else(|_| panic!("'{text}' is not a number"))
}

/// Removes parts of a cluster as long as it violates a rule, for at most `KUP_SHRINK_MINUTES`.
fn shrink(mut blueprint: Blueprint, rule: Rule) -> Blueprint {
    let minutes = env::var("KUP_SHRINK_MINUTES").map_or(5, |text| number(&text));
    let end = Instant::now() + Duration::from_mins(minutes);

    // A part that was needed is not tried again.
    let mut needed = 0;
    while Instant::now() < end
        && let Some(smaller) = blueprint.smaller().into_iter().nth(needed)
    {
        match rules::check(&smaller) {
            Err(violation) if violation.rule == rule => blueprint = smaller,
            _ => needed += 1,
        }
    }
    blueprint
}
