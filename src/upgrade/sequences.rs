//! Properties of generated sequences of upgrades, parts, failures, joins, rollbacks and recoveries.

use std::collections::BTreeMap;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::model::{Model, Stop, release};
use super::plan::kubelet_skew;

const SEQUENCES: u64 = 1000;
const COMMANDS: usize = 8;
/// Number of commands that lead from any state to one version.
const WAY_OUT: usize = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Command {
    /// To a minor version.
    Upgrade(u32),
    Rollback,
    /// From a backup, by its position.
    Recover(usize),
    Join,
}

#[test]
fn each_command_is_refused_with_a_way_out_or_ends_within_the_skew() {
    let mut problems = BTreeMap::new();
    let mut rollbacks = 0;
    for seed in 0..SEQUENCES {
        let mut sequence = Sequence::new(seed);
        if let Err(problem) = (0..COMMANDS).try_for_each(|_| sequence.next()) {
            problems.insert(
                (sequence.history.len(), seed),
                format!("{problem}\n{}", sequence.history.join("\n")),
            );
        }
        rollbacks += sequence.rollbacks;
    }

    problems.iter().take(8).for_each(|((_, seed), problem)| println!("seed {seed}: {problem}\n"));
    assert_eq!(problems.len(), 0);
    assert!(rollbacks > SEQUENCES, "only {rollbacks} rollbacks have changed a cluster");
}

struct Sequence {
    random: StdRng,
    model: Model,
    history: Vec<String>,
    rollbacks: u64,
}

impl Sequence {
    fn new(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let model = Model::new(
            release(random.random_range(24..=34)),
            random.random_range(1..=3),
            random.random_range(0..=3),
        );
        Self { random, history: vec![describe(&model)], model, rollbacks: 0 }
    }

    fn next(&mut self) -> Result<(), String> {
        let Self { random, model, .. } = self;
        let command = match random.random_range(0..10) {
            0..=3 if !model.backups.is_empty() => Command::Rollback,
            4 if !model.backups.is_empty() => {
                Command::Recover(random.random_range(0..model.backups.len()))
            }
            5 => Command::Join,
            6 => Command::Upgrade(model.newest().minor),
            _ => Command::Upgrade(model.oldest().minor + 1),
        };
        let mut selected = model.description().nodes;
        if matches!(command, Command::Upgrade(_) | Command::Rollback) && random.random_bool(0.5) {
            let certain = selected[random.random_range(0..selected.len())].clone();
            selected.retain(|name| *name == certain || random.random_bool(0.5));
        }
        model.changes_left =
            if random.random_bool(0.25) { random.random_range(0..8) } else { usize::MAX };

        self.perform(command, &selected, WAY_OUT)?;
        self.model.changes_left = usize::MAX;
        match can_reach_one_version(&self.model, WAY_OUT) {
            true => Ok(()),
            false => Err("no command leads to one version".to_owned()),
        }
    }

    /// Runs a command, and follows this number of refusals.
    fn perform(
        &mut self,
        command: Command,
        selected: &[String],
        refusals: usize,
    ) -> Result<(), String> {
        let before = self.model.clone();
        let result = run(&mut self.model, command, selected);
        self.history
            .push(format!("{command:?} {selected:?}: {result:?} {}", describe(&self.model)));

        let refusal = match result {
            Err(Stop::Refused(refusal)) => refusal,
            Err(Stop::Failed) => return Ok(()),
            Ok(()) => {
                self.rollbacks += u64::from(
                    command == Command::Rollback && describe(&before) != describe(&self.model),
                );
                return check(&before, &self.model, command, selected);
            }
        };
        let refusals = refusals.checked_sub(1).ok_or("the refusals lead nowhere")?;
        let (command, selected) =
            self.way_out(&refusal, selected).ok_or("the refusal has no way out")?;
        // A hint to leave out the only host ends the matter.
        if selected.is_empty() { Ok(()) } else { self.perform(command, &selected, refusals) }
    }

    /// Returns the command that a person takes from a refusal, or from the fix of its finding.
    fn way_out(&self, refusal: &str, selected: &[String]) -> Option<(Command, Vec<String>)> {
        let model = &self.model;
        let mut hosts = model.description().nodes;
        let has_any = |words: &[&str]| words.iter().any(|word| refusal.contains(word));

        let command = if has_any(&["complete the upgrade", "minor versions older"]) {
            Command::Upgrade(model.newest().minor)
        } else if has_any(&["would serve", "first control plane node"]) {
            Command::Upgrade(model.oldest().minor + 1)
        } else if has_any(&["leave it out"]) {
            hosts
                .retain(|name| selected.contains(name) && !refusal.contains(&format!("'!{name}'")));
            Command::Rollback
        } else if has_any(&["to --limit", "newer than the target"]) {
            Command::Rollback
        } else {
            return None;
        };
        Some((command, hosts))
    }
}

fn run(model: &mut Model, command: Command, selected: &[String]) -> Result<(), Stop> {
    model.day += 1;
    match command {
        Command::Upgrade(minor) => model.upgrade(release(minor), selected),
        Command::Rollback => model.roll_back(selected),
        Command::Recover(index) => model.recover(&model.backups[index].clone()),
        Command::Join => {
            model.join();
            Ok(())
        }
    }
}

/// Checks the result of a command that has finished.
fn check(
    before: &Model,
    after: &Model,
    command: Command,
    selected: &[String],
) -> Result<(), String> {
    let newest = after.newest().minor;
    if after.oldest().minor + 1 < newest {
        return Err("the API servers are too far apart".to_owned());
    }

    for (name, then) in before.machines.iter().filter(|_| command != Command::Join) {
        let now = &after.machines[name];
        let is_selected = selected.contains(name);
        let is_newer = now.kubelet > after.oldest();
        let problems = [
            (is_newer && !now.is_cordoned, "is schedulable with a newer kubelet"),
            (now.kubelet.minor + kubelet_skew(newest) < newest, "has a kubelet that is too old"),
            (
                now.is_cordoned && !is_newer && (is_selected || !then.is_cordoned),
                "is cordoned for nothing",
            ),
            (!is_selected && now.now() != then.now(), "was changed although it is not selected"),
            (
                command == Command::Rollback && now.apiserver > then.apiserver,
                "was upgraded by a rollback",
            ),
        ];
        if let Some((_, problem)) = problems.iter().find(|(is_true, _)| *is_true) {
            return Err(format!("{name} {problem}"));
        }
    }
    Ok(())
}

fn can_reach_one_version(model: &Model, commands: usize) -> bool {
    let version = Some(model.oldest());
    if model
        .machines
        .values()
        .all(|machine| machine.now().whole() == version && !machine.is_cordoned)
    {
        return true;
    }

    let choices = [
        Command::Upgrade(model.newest().minor),
        Command::Rollback,
        Command::Upgrade(model.oldest().minor + 1),
    ];
    commands > 0
        && choices.into_iter().any(|command| {
            let mut next = model.clone();
            run(&mut next, command, &model.description().nodes).is_ok()
                && can_reach_one_version(&next, commands - 1)
        })
}

/// Lists the minor versions of API server, kubelet and kubeadm on each host, and those of its saved states.
fn describe(model: &Model) -> String {
    let hosts = model.machines.iter().map(|(name, machine)| {
        let apiserver = machine.apiserver.map_or(0, |version| version.minor);
        let saved: Vec<_> = machine.saved.iter().map(|record| &record.version[2..4]).collect();
        let cordon = if machine.is_cordoned { " cordoned" } else { "" };
        format!(
            "{name} {apiserver}/{}/{} ({}){cordon}",
            machine.kubelet.minor,
            machine.kubeadm.minor,
            saved.join(" ")
        )
    });
    hosts.collect::<Vec<_>>().join(", ")
}
