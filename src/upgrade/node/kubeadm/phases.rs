//! The time of each phase of an upgrade on a host. A phase lasts from one message about the progress to the next.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use kup_host::module_utils::{Context, Failure, Outcome, Progress};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Phase {
    /// The message with which it began, without its details.
    pub name: String,
    pub seconds: f64,
}

#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub struct Timed {
    /// For `apply` and `node` on a control plane node: its waits, each with its `name` and `seconds`.
    pub phases: Vec<Phase>,
}

/// Runs an upgrade, and adds its phases to the result.
pub(super) fn record(
    context: &Context,
    upgrade: impl FnOnce(&Context) -> Result<Outcome, Failure>,
) -> Result<Outcome, Failure> {
    let starts = Arc::new(Mutex::new(vec![("preparing the host".to_owned(), Instant::now())]));
    let (seen, outer) = (starts.clone(), context.progress.clone());
    let progress = Progress::new(move |message| {
        outer.report(message);
        let name = message.split(": ").next().unwrap_or(message);
        let mut starts = seen.lock().unwrap_or_else(PoisonError::into_inner);
        if starts.last().is_none_or(|(last, _)| last != name) {
            starts.push((name.to_owned(), Instant::now()));
        }
    });

    let outcome = upgrade(&Context { progress, ..context.clone() })?;
    let starts = starts.lock().unwrap_or_else(PoisonError::into_inner);
    let ends = starts.iter().skip(1).map(|(_, start)| *start).chain([Instant::now()]);
    let phases = starts.iter().zip(ends).map(|((name, start), end)| Phase {
        name: name.clone(),
        seconds: (end.duration_since(*start).as_secs_f64() * 10.0).round() / 10.0,
    });
    // A worker has nothing to wait for.
    let phases: Vec<_> = phases.collect();
    Ok(if phases.len() > 1 { outcome.with_output(&Timed { phases }) } else { outcome })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_that_differ_only_in_details_are_one_phase() {
        let outcome = record(&Context::default(), |context| {
            for message in [
                "waiting for etcd",
                "waiting for kube-proxy: 1 of 2",
                "waiting for kube-proxy: 2 of 2",
            ] {
                context.progress.report(message);
            }
            Ok(Outcome::default())
        });

        let result = outcome.expect("a result").result.into();
        let Timed { phases } = serde_json::from_value(result).expect("phases");
        let names: Vec<_> = phases.iter().map(|phase| &*phase.name).collect();
        assert_eq!(names, ["preparing the host", "waiting for etcd", "waiting for kube-proxy"]);
    }
}
