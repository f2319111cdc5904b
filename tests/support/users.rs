//! The users of a cluster: `lab watch` resolves a name and requests Services from each node.

use std::collections::BTreeMap;
use std::io::Write;
use std::process::{Child, Command, Stdio};

use serde::Deserialize;

/// A running `lab watch`. If a test does not ask for its results, they are printed.
pub(crate) struct Users(Option<Child>);

/// Results by the name of the Service, or `DNS`.
pub(crate) type Results = BTreeMap<String, Uses>;

#[derive(Debug, Deserialize)]
pub(crate) struct Uses {
    pub sent: u32,
    /// Time for which they failed, on the node that has seen most.
    pub seconds: f64,
    /// Time, node and reason of each failure.
    pub failures: Vec<String>,
}

impl Users {
    pub(super) fn start(lab: &str) -> Self {
        let mut command = Command::new("tests/lab/lab");
        command.args(["watch", "--name", lab]).stdin(Stdio::piped()).stdout(Stdio::piped());
        Self(Some(command.spawn().expect("cannot run the lab")))
    }

    /// Requests another Service from now on.
    pub(super) fn request(&self, name: &str, address: &str) {
        let mut input = self.0.as_ref().and_then(|it| it.stdin.as_ref()).expect("a watch");
        writeln!(input, "{name} {address} 80").expect("the watch has ended");
    }

    /// Ends the watch, and prints its results.
    pub(super) fn end(&mut self) -> Option<Results> {
        let output = self.0.take()?.wait_with_output().ok()?;
        let results: Results = serde_json::from_slice(&output.stdout).ok()?;
        for (name, Uses { sent, seconds, failures }) in &results {
            let first = &failures[..failures.len().min(12)];
            println!("{name}: {} of {sent} failed, for {seconds} s: {first:?}", failures.len());
        }
        Some(results)
    }
}

impl Drop for Users {
    fn drop(&mut self) {
        self.end();
    }
}
