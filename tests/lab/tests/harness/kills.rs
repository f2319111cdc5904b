//! Kills runs at positions of their journal, and resumes them.

use std::collections::HashSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use serde::Deserialize;

use super::Lab;
use crate::support::run::Run;
use crate::support::test::Test;

/// The task in which kubeadm replaces the static pods.
pub(crate) const KUBEADM: &str = "Upgrade the control plane components";

/// A task on a host.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Hash)]
pub(crate) struct Position {
    #[serde(rename = "name")]
    pub task: String,
    pub host: String,
}

#[derive(Deserialize)]
#[serde(tag = "record", rename_all = "lowercase")]
enum Record {
    Begun(Position),
    #[serde(other)]
    Other,
}

impl Lab {
    /// Waits until kubeadm upgrades a control plane node for a user's run.
    pub(crate) fn wait_for_kubeadm(&self, run: &mut Run, user: &Test, host: &str) {
        run.wait_until(KUBEADM, || user.begun(KUBEADM, host) > 0);
        let is_running = "pgrep -af '[k]ubeadm upgrade (apply|node)' | grep -qv dry-run";
        run.wait_until("kubeadm", || self.succeeds(host, is_running));
    }

    /// Runs a user's command until it succeeds. Kills and resumes it in each run of kubeadm, and whenever `stride` further
    /// tasks have begun that can change something. Returns the positions of the kills.
    ///
    /// KUP_CHAOS_STRIDE replaces the stride; with 1, each such task is killed. KUP_CHAOS_SEED chooses the first task.
    pub(crate) fn run_with_kills(
        &self,
        user: &Test,
        command: &Test,
        stride: usize,
    ) -> Vec<Position> {
        self.resume_after_kills(user, command, "", stride)
    }

    /// Does the same, and passes these options to each resume.
    pub(crate) fn resume_after_kills(
        &self,
        user: &Test,
        command: &Test,
        options: &str,
        stride: usize,
    ) -> Vec<Position> {
        let stride = number("KUP_CHAOS_STRIDE").unwrap_or(stride);
        let first = number("KUP_CHAOS_SEED").unwrap_or_else(|| rand::random_range(0..stride));
        println!("KUP_CHAOS_SEED={first} repeats these kills");

        let mut journal = Journal::new(user);
        let mut seen = HashSet::new();
        let mut kills = Vec::new();
        let mut run = command.start();
        while run.status().is_none() {
            let Some(position) = journal.next_begun() else {
                sleep(Duration::from_millis(5));
                continue;
            };
            let is_new = seen.insert(position.clone());
            if position.task == KUBEADM && !kills.contains(&position) {
                self.wait_for_kubeadm(&mut run, user, &position.host);
            } else if !is_new || (seen.len() - 1) % stride != first % stride {
                continue;
            }
            if run.try_kill().is_some() {
                break;
            }

            println!("killed on {}: {}", position.host, position.task);
            kills.push(position);
            // Tasks that other hosts have begun meanwhile were killed too.
            while journal.next_begun().is_some() {}
            run = user.args(&format!("resume {options}")).start();
        }

        let output = run.end();
        assert!(output.is_success(), "after the kills in {kills:#?}:\n{output}");
        kills
    }
}

fn number(variable: &str) -> Option<usize> {
    let text = std::env::var(variable).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is not a number: {text}")))
}

/// Follows the journal of a user's next run.
struct Journal<'a> {
    user: &'a Test,
    earlier: Vec<PathBuf>,
    reader: Option<BufReader<File>>,
    /// The beginning of a record that is being written.
    line: String,
}

impl<'a> Journal<'a> {
    fn new(user: &'a Test) -> Self {
        Self { user, earlier: user.journals(), reader: None, line: String::new() }
    }

    /// Returns the next task that has begun, without waiting for one.
    fn next_begun(&mut self) -> Option<Position> {
        if self.reader.is_none() {
            let path =
                self.user.journals().into_iter().find(|path| !self.earlier.contains(path))?;
            self.reader = Some(BufReader::new(File::open(path).ok()?));
        }
        loop {
            self.reader.as_mut()?.read_line(&mut self.line).ok()?;
            if !self.line.ends_with('\n') {
                return None;
            }
            if let Ok(Record::Begun(position)) =
                serde_json::from_str(&std::mem::take(&mut self.line))
            {
                return Some(position);
            }
        }
    }
}
