//! JUnit's XML, which CI systems show as tests.

use minijinja::value::Serde;
use minijinja::{Error, context};
use serde::Serialize;

use super::markup;

/// A task on a host, as Ansible's callback `junit` writes it.
#[derive(Clone, Debug, Serialize)]
pub struct Case {
    /// `[host] play: task`.
    pub name: String,
    /// `file:line` of the task. Built-in playbooks have only a name, so that CI systems recognise the test of another version.
    pub class: String,
    pub seconds: f64,
    pub outcome: Outcome,
    /// Message of a failed or skipped task.
    pub message: String,
    /// The result as JSON, if it is known.
    pub result: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    Passed,
    Failed,
    Skipped,
}

/// Returns the XML document of a test suite.
pub fn document(name: &str, cases: &[Case]) -> Result<String, Error> {
    let count = |outcome: Outcome| cases.iter().filter(|case| case.outcome == outcome).count();
    let mut environment = markup::environment();
    environment.add_template("junit.xml", include_str!("junit.xml"))?;
    environment.get_template("junit.xml")?.render(context! {
        name,
        cases => Serde(cases),
        failures => count(Outcome::Failed),
        skipped => count(Outcome::Skipped),
        seconds => cases.iter().map(|case| case.seconds).sum::<f64>(),
    })
}
