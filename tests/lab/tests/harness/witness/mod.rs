//! The witness: after each upgrade, rollback, restore or recovery that exits with 0, it watches the cluster for a minute.
//!
//! It runs in the background, and shares no code with kup-play. A step that could disturb the cluster waits for it, and so does
//! the end of the test. That wait fails the test if the witness has found something.

mod look;
mod objects;
mod steps;
mod watch;

use std::collections::{BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use self::look::Cluster;
use self::steps::Effect;
use self::watch::Watch;
use super::{Lab, assert_unchanged};
use crate::support::test::{self, OnExit, Test};

/// The witnesses of the labs that this process uses.
static WITNESSES: Mutex<Vec<Weak<Witness>>> = Mutex::new(Vec::new());

/// A part of a cluster that does not work.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Damage {
    /// No API server answers.
    Api,
    /// The node with this name is missing or not Ready, or does not renew its Lease.
    Node(String),
    /// `kubectl logs` fails for the node with this name.
    Logs(String),
    /// A container crash-loops in a pod. In an expectation, the beginning of the pod's `NAMESPACE/NAME` is enough.
    CrashLoop(String),
    /// Connections to the Service `NAMESPACE/NAME` fail.
    Service(String),
}

impl Damage {
    fn includes(&self, found: &Self) -> bool {
        match (self, found) {
            (Self::CrashLoop(prefix), Self::CrashLoop(pod)) => pod.starts_with(prefix),
            _ => self == found,
        }
    }
}

/// The witness of one lab.
pub(super) struct Witness {
    directory: PathBuf,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The running watch, and the command that it follows.
    watch: Option<(Watch, String)>,
    expected: Vec<Damage>,
    /// Hosts that the test has switched off or disconnected.
    unavailable: BTreeSet<String>,
    /// Effect of each user's last command that changes the cluster, by the user's home. `resume` continues that command.
    resumable: HashMap<PathBuf, Effect>,
    /// Whether the test asserts that the current command changes nothing.
    is_rerun: bool,
}

impl Witness {
    /// Returns the witness of the lab in this directory, which from now on learns of each command that a test runs.
    pub(super) fn new(directory: PathBuf) -> Arc<Self> {
        let witness = Arc::new(Self { directory, state: Mutex::default() });
        lock(&WITNESSES).push(Arc::downgrade(&witness));
        test::OBSERVER.get_or_init(|| observe);
        witness
    }

    /// Waits for the watch if a script could disturb the cluster.
    pub(super) fn before_script(&self, script: &str) {
        if steps::can_disturb(script) {
            self.assert_no_findings();
        }
    }

    /// Waits for the watch if a command of `tests/lab/lab` could disturb the cluster, and notes which hosts it affects.
    pub(super) fn before_lab_command(&self, command: &str, arguments: &[&str]) {
        if command == "path" {
            return;
        }
        self.assert_no_findings();

        let unavailable = &mut lock(&self.state).unavailable;
        match command {
            "cut" | "kill" => unavailable.extend(arguments.iter().copied().map(str::to_owned)),
            "heal" | "start" => unavailable.retain(|host| !arguments.contains(&host.as_str())),
            _ => {}
        }
    }

    /// Waits for the watch if a command could disturb the cluster. Returns whether the command's success starts a watch.
    fn before_command(&self, command: &Test) -> bool {
        let mut state = lock(&self.state);
        let effect = match Effect::from_command(&command.line()) {
            Effect::Harmless => return false,
            _ if state.is_rerun => return false,
            Effect::Resumes => state.resumable.get(&command.home()).copied(),
            effect => {
                state.resumable.insert(command.home(), effect);
                Some(effect)
            }
        };
        drop(state);

        self.assert_no_findings();
        effect == Some(Effect::Watched)
    }

    fn start(&self, command: &str) {
        self.assert_no_findings();
        let mut state = lock(&self.state);
        let cluster = Cluster::new(&self.directory, state.unavailable.clone());
        state.watch = Some((Watch::start(cluster), command.to_owned()));
    }

    /// Waits for the end of the watch, if one runs. Returns an error with the damage that the test does not expect.
    pub(super) fn wait(&self) -> Result<(), String> {
        // The lock makes the test's other threads wait too.
        let mut state = lock(&self.state);
        let Some((watch, command)) = state.watch.take() else { return Ok(()) };

        let mut findings = watch.end();
        findings
            .retain(|found| !state.expected.iter().any(|damage| damage.includes(&found.damage)));
        if findings.is_empty() {
            return Ok(());
        }
        let lines: String = findings.iter().map(|finding| format!("- {finding}\n")).collect();
        Err(format!(
            "the witness has found damage after the success of: {command}\n{lines}\
             hint: if the test causes that on purpose, declare it with Lab::expect_damage"
        ))
    }

    /// Stops the watch without a result.
    pub(super) fn cancel(&self) {
        lock(&self.state).watch = None;
    }

    fn assert_no_findings(&self) {
        if let Err(findings) = self.wait() {
            panic!("{findings}");
        }
    }
}

impl Lab {
    /// Lets the witness accept this damage, for the rest of the test.
    #[allow(dead_code, reason = "no scenario leaves damage after a successful command")]
    pub(crate) fn expect_damage(&self, damage: Damage) {
        lock(&self.witness.state).expected.push(damage);
    }

    /// Starts the witness after an upgrade that the harness cannot recognize, such as one of the operator.
    pub(crate) fn start_witness(&self, upgrade: &str) {
        self.witness.start(upgrade);
    }

    /// Waits for the witness, and checks that it has found nothing. Call it before a disturbance that the harness cannot
    /// recognize.
    pub(crate) fn wait_for_witness(&self) {
        self.witness.assert_no_findings();
    }

    /// Runs a finished command again with `-v`, and checks that it changes no host. The first run's watch continues meanwhile.
    #[track_caller]
    pub(crate) fn assert_rerun_changes_nothing(&self, command: &Test) {
        lock(&self.witness.state).is_rerun = true;
        let output = command.arg("-v").run();
        lock(&self.witness.state).is_rerun = false;
        assert_unchanged(&output, &self.hosts());
    }
}

/// Tells each lab's witness that a command is about to start.
fn observe(command: &Test) -> OnExit {
    let mut witnesses: Vec<_> = lock(&WITNESSES).iter().filter_map(Weak::upgrade).collect();
    witnesses.retain(|witness| witness.before_command(command));

    let line = format!("kup-play {}", command.line());
    Box::new(move |output| {
        if output.is_success() {
            witnesses.iter().for_each(|witness| witness.start(&line));
        }
    })
}

/// Locks a mutex, also while a failed test unwinds.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
