//! The status for a terminal.

use std::collections::BTreeMap;

use super::{Hosts, Status};
use crate::kubernetes::node::describe_pending_hook;
use crate::kubernetes::run_record::{End, RunRecord};
use crate::kubernetes::run_result::Work;
use crate::upgrade::precheck::few;
use kup_host::version::Version;
use kup_node::certificate::minute;

/// Lines, each with its label.
type Lines = Vec<(&'static str, String)>;

impl Status {
    pub(crate) fn text(&self) -> String {
        let mut lines = vec![("version", self.version_line())];
        lines.extend(self.restore.clone().map(|restore| ("stopped", restore)));
        lines.extend(self.run_lines());

        let nodes = &self.nodes;
        lines.extend(
            (!nodes.done.is_empty())
                .then(|| (if nodes.left.is_empty() { "nodes" } else { "done" }, few(&nodes.done))),
        );
        lines.extend(by_version("left", &nodes.left));
        lines.extend(grouped("held", nodes.held.clone()));
        if !nodes.without_hook.is_empty() {
            lines.push(("hook", describe_pending_hook(&few(&nodes.without_hook))));
        }
        lines.extend(self.health_lines());

        if let Some(hosts) = &self.hosts {
            if self.api_error.is_some() {
                lines.extend(by_version("kubelets", &hosts.kubelets));
            }
            lines.extend(hosts.lines());
        }
        lines.extend(
            self.next.iter().map(|next| ("next", format!("{}  # {}", next.command, next.effect))),
        );
        lines
            .iter()
            .fold(String::new(), |text, (label, line)| text + &format!("{label:13}{line}\n"))
    }

    /// Returns the version, the nodes and the run, for a table of several clusters.
    pub(crate) fn cells(&self) -> Vec<String> {
        let Some(version) = self.version else {
            return self.version_line().lines().take(1).map(str::to_owned).collect();
        };
        let soak = if self.emulates.is_some() { " (soak)" } else { "" };

        let (done, held) = (self.nodes.done.len(), self.nodes.held.len());
        let held = if held > 0 { format!(", {held} held") } else { String::new() };
        let nodes = format!("{done} of {}{held}", done + self.nodes.left.len());
        let lines = self.run_lines();
        let is_open = self.last_upgrade.as_ref().is_some_and(|run| run.end != Some(End::Finished));
        let upgrade = lines.iter().find(|(label, _)| is_open && *label == "last upgrade");
        let run = upgrade.or(lines.first()).map(|(label, line)| format!("{label}: {line}"));
        let broken = (!self.broken.is_empty()).then(|| format!("{} broken", self.broken.len()));
        let run: Vec<_> = run.into_iter().chain(broken).collect();
        vec![format!("{version}{soak}"), nodes, run.join("; ")]
    }

    fn version_line(&self) -> String {
        let Some(version) = self.version else {
            return format!(
                "unknown: {}",
                self.api_error.as_deref().unwrap_or("the API names none")
            );
        };
        let soak = self.emulates.as_ref().map(|minor| format!(", in a soak that emulates {minor}"));
        let support =
            self.support.as_ref().and_then(|support| match (&support.ends, support.has_ended) {
                (Some(date), false) => Some(format!("; supported until {date}")),
                (Some(date), true) => Some(format!("; support ended on {date}")),
                (None, has_ended) => has_ended.then(|| "; support has ended".to_owned()),
            });
        format!("{version}{}{}", soak.unwrap_or_default(), support.unwrap_or_default())
    }

    fn health_lines(&self) -> Lines {
        const SHOWN: usize = 10;

        let more = self.broken.len().checked_sub(SHOWN).filter(|more| *more > 0);
        let more = more.map(|more| format!("{more} more objects"));
        let broken =
            self.broken.iter().take(SHOWN).cloned().chain(more).map(|line| ("broken", line));
        let unknown =
            self.health_unknown.iter().map(|reason| ("health", format!("unknown: {reason}")));
        let failing = (!self.failing.is_empty()).then(|| ("not ready", few(&self.failing)));
        broken.chain(failing).chain(unknown).collect()
    }

    fn run_lines(&self) -> Lines {
        let mut lines: Lines =
            self.runs_unknown.iter().map(|reason| ("runs", format!("unknown: {reason}"))).collect();
        let record = match (&self.run, &self.last_run) {
            (Some(run), _) => {
                let RunRecord { phase, step, .. } = &run.record;
                let label = if run.is_unresponsive { "unresponsive" } else { "locked by" };
                lines.push((
                    label,
                    format!("{}, since {}", describe(&run.record), time(&run.since)),
                ));
                lines.extend((!phase.is_empty()).then(|| ("at", format!("{phase}: {step}"))));
                &run.record
            }
            (None, Some(last)) => {
                lines.extend(ended_lines("last run", last));
                let upgrade = self.last_upgrade.as_ref().filter(|upgrade| *upgrade != last);
                lines.extend(upgrade.into_iter().flat_map(|run| ended_lines("last upgrade", run)));
                last
            }
            (None, None) => return lines,
        };
        lines.extend(record.inventory.iter().map(|source| ("inventory", source.clone())));
        lines.extend(record.backup.clone().map(|directory| ("backup", directory)));
        lines
    }
}

impl Hosts {
    fn lines(&self) -> Lines {
        let mut lines = grouped("unknown", self.unknown.clone());
        lines.extend(self.lost_node.clone().map(|advice| ("first", advice)));
        if self.kubelets.is_empty() {
            return lines;
        }
        lines.extend(
            self.certificates_expire
                .map(|end| ("certificates", format!("valid until {}", minute(end)))),
        );
        let offered = few(self.offered.iter().map(ToString::to_string));
        lines.push(("offered", if offered.is_empty() { "unknown".to_owned() } else { offered }));
        let rollback = match self.saved {
            _ if !self.unknown.is_empty() => "unknown".to_owned(),
            None => "no earlier version is saved".to_owned(),
            Some(version) if self.without_state.is_empty() => {
                format!("{version} is saved; 'kup-play rollback --trial' tries it")
            }
            Some(version) => format!("{version} is not saved on {}", few(&self.without_state)),
        };
        lines.push(("rollback", rollback));
        lines
    }
}

/// Describes a run that has ended, with the cause of its failure.
fn ended_lines(label: &'static str, record: &RunRecord) -> Lines {
    let end = match (&record.result, record.end) {
        (Some(result), _) => result.end.words(),
        (None, Some(End::Finished)) => "finished",
        (None, Some(End::Stopped)) => "was stopped",
        (None, Some(End::Unfinished) | None) => "ended unfinished",
    };
    let at = time(record.ended.as_deref().unwrap_or_default());

    let cause = record.result.as_ref().and_then(|result| result.end.cause());
    let cause = cause.filter(|cause| !cause.is_empty()).map(|cause| ("cause", cause.to_owned()));
    [(label, format!("{} {end} at {at}", describe(record)))].into_iter().chain(cause).collect()
}

fn describe(record: &RunRecord) -> String {
    let who = record.holder.rsplit_once(' ').map_or(record.holder.as_str(), |(who, _)| who);
    let work = record.result.as_ref().map(|result| result.work);
    let procedure = if record.procedure.is_empty() { "a playbook" } else { &record.procedure };
    let procedure = work.and_then(Work::noun).unwrap_or(procedure);

    let target = record.target.as_ref().filter(|_| work.is_none_or(Work::is_upgrade));
    let target = target.map(|version| format!(" to {version}"));
    format!("{procedure}{} ({who})", target.unwrap_or_default())
}

fn time(text: &str) -> String {
    text.parse().map_or_else(|_| text.to_owned(), minute)
}

fn by_version(label: &'static str, nodes: &BTreeMap<String, Option<Version>>) -> Lines {
    let text = |version: Option<Version>| {
        version.map_or_else(|| "unknown".to_owned(), |version| version.to_string())
    };
    grouped(label, nodes.iter().map(|(name, version)| (name.clone(), text(*version))))
}

/// Returns one line for all nodes that have the same text.
fn grouped(label: &'static str, nodes: impl IntoIterator<Item = (String, String)>) -> Lines {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (name, text) in nodes {
        groups.entry(text.lines().next().unwrap_or_default().to_owned()).or_default().push(name);
    }
    groups.iter().map(|(text, names)| (label, format!("{}: {text}", few(names)))).collect()
}
