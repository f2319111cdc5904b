//! The commands that a seed chooses, and what happens during and between them.

use rand::prelude::*;

use super::events::Event;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Command {
    Upgrade,
    /// `upgrade-cp.yml`
    ControlPlanePlaybook,
    /// `upgrade-worker.yml`
    WorkerPlaybook,
    ControlPlaneTags,
    WithoutVerification,
    /// An upgrade with `--limit`.
    Part,
    Fleet,
    FleetBackup,
    Backup,
    BackupTag,
    Verify,
    VerifyPlaybook,
    Maintenance,
    Rollback,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum App {
    /// A Deployment with a Service, which breaks when its pods stop being ready.
    Shop,
    /// A DaemonSet, which breaks when its node loses a label.
    Agent,
}

/// The way in which a run goes on after the first node that it has upgraded.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Ending {
    Continues,
    HookFails,
    Stopped,
    Interrupted,
    Killed,
    /// The second cluster of a fleet fails.
    OtherFails,
}

/// The reaction of the owners to their broken apps, before a command.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Reaction {
    Nothing,
    Repair,
    Delete,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    pub before: Reaction,
    pub command: Command,
    /// Whether a colleague runs it, with another directory and without the journals.
    pub is_elsewhere: bool,
    pub breaks: Option<App>,
    pub ending: Ending,
    /// Whether it is run again if it succeeds.
    pub is_repeated: bool,
    /// An event, and the number of calls to hosts before it.
    pub event: Option<(Event, usize)>,
}

pub(super) enum Sequence {
    Steps(Vec<Step>),
    Handover(Handover),
}

/// A run that is killed, and resumed after a colleague has stepped in.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handover {
    pub work: Work,
    /// The number of calls to hosts before the kill.
    pub calls: usize,
    pub help: Help,
    /// Whether the hosts keep their files of the lock. Otherwise only the API can tell what has happened.
    pub has_lock_files: bool,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Work {
    Upgrade,
    Rollback,
    Restore,
    Maintenance,
}

/// The colleague's part.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Help {
    /// Gives the same command, which completes the work or does it again.
    Repeats,
    /// Rolls an upgrade back, upgrades after a rollback, and repeats other work.
    Undoes,
    /// Takes over the lock, but only for a backup.
    Looks,
}

impl Command {
    pub(super) fn upgrades(self) -> bool {
        matches!(
            self,
            Self::Upgrade
                | Self::ControlPlanePlaybook
                | Self::WorkerPlaybook
                | Self::ControlPlaneTags
                | Self::WithoutVerification
                | Self::Part
                | Self::Fleet
        )
    }

    pub(super) fn verifies(self) -> bool {
        matches!(self, Self::Verify | Self::VerifyPlaybook)
    }

    pub(super) fn is_of_fleet(self) -> bool {
        matches!(self, Self::Fleet | Self::FleetBackup)
    }
}

impl Step {
    pub(super) fn new(command: Command) -> Self {
        Self {
            before: Reaction::Nothing,
            command,
            is_elsewhere: false,
            breaks: None,
            ending: Ending::Continues,
            is_repeated: false,
            event: None,
        }
    }

    pub(super) fn with_event(self, event: Event, calls: usize) -> Self {
        Self { event: Some((event, calls)), ..self }
    }

    pub(super) fn with_fault(self, breaks: Option<App>, ending: Ending) -> Self {
        Self { breaks, ending, ..self }
    }
}

/// Each fourth seed is a handover.
pub(super) fn generate(seed: u64) -> Sequence {
    let mut random = StdRng::seed_from_u64(seed);
    if !seed.is_multiple_of(4) {
        return Sequence::Steps(steps(random));
    }

    // Each with about the number of its calls to hosts.
    let works =
        [(Work::Upgrade, 200), (Work::Rollback, 90), (Work::Restore, 35), (Work::Maintenance, 95)];
    let (work, calls) = pick(&mut random, &works);
    let help = pick(&mut random, &[Help::Repeats, Help::Undoes, Help::Looks]);
    let calls = random.random_range(0..calls);
    Sequence::Handover(Handover { work, calls, help, has_lock_files: seed.is_multiple_of(8) })
}

fn steps(mut random: StdRng) -> Vec<Step> {
    use Command::{
        Backup, BackupTag, ControlPlanePlaybook, ControlPlaneTags, Fleet, FleetBackup, Maintenance,
        Part, Rollback, Upgrade, Verify, VerifyPlaybook, WithoutVerification, WorkerPlaybook,
    };
    use Ending::{Continues, HookFails, Interrupted, Killed, OtherFails, Stopped};

    let first = [Upgrade, ControlPlanePlaybook, ControlPlaneTags, WithoutVerification, Part, Fleet];
    let others = [WorkerPlaybook, Verify, VerifyPlaybook, Rollback];
    let later =
        [&first[..], &others, &others, &[FleetBackup, Backup, BackupTag, Maintenance]].concat();

    let length = random.random_range(2..=4);
    let step = |index| {
        let command = pick(&mut random, if index == 0 { &first } else { &later });
        let endings: &[_] = match command {
            Fleet => &[Continues, HookFails, OtherFails],
            _ => &[Continues, Continues, Continues, HookFails, Stopped, Interrupted, Killed],
        };
        Step {
            before: pick(
                &mut random,
                &[Reaction::Nothing, Reaction::Nothing, Reaction::Repair, Reaction::Delete],
            ),
            command,
            is_elsewhere: random.random(),
            breaks: pick(&mut random, &[None, Some(App::Shop), Some(App::Agent)]),
            ending: pick(&mut random, endings),
            is_repeated: random.random_ratio(1, 3),
            event: None,
        }
    };
    let mut steps: Vec<_> = (0..length).map(step).collect();
    add_event(&mut random, &mut steps);
    steps
}

/// Lets an event happen in the first upgrade, or in a maintenance or a rollback that follows it.
fn add_event(random: &mut StdRng, steps: &mut [Step]) {
    let node = pick(random, &["cp1", "w1", "w2"]);
    let events = [
        Event::NodeLeaves,
        Event::NodeLeaves,
        Event::NodeJoins,
        Event::HostsStall,
        Event::HostIsCut(node),
        Event::ApiStalls,
        Event::ApiIsCut,
        Event::GoodDeploy,
        Event::BadDeploy,
        Event::Cordon(node),
        Event::JobEnds,
        Event::AppCrashes,
        Event::RepositoryVanishes,
    ];
    // Each with about the number of its calls to hosts.
    let commands = [
        (Command::Upgrade, 200),
        (Command::Upgrade, 200),
        (Command::Maintenance, 95),
        (Command::Rollback, 90),
    ];
    let (command, calls) = pick(random, &commands);
    let step = Step::new(command).with_event(pick(random, &events), random.random_range(0..calls));

    match command {
        Command::Upgrade => steps[0] = step,
        Command::Rollback => {
            steps[0].command = Command::Upgrade;
            steps[1] = Step { before: Reaction::Repair, ..step };
        }
        _ => steps[1] = Step { before: Reaction::Repair, ..step },
    }
}

fn pick<T: Copy>(random: &mut StdRng, all: &[T]) -> T {
    *all.choose(random).expect("a choice")
}
