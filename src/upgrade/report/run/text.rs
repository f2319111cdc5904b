//! The report as text, for the end of a run and for `kup-play report`.

use std::fmt::Write;

use indexmap::IndexMap;

use super::{Kind, NextStep, Node, RETURNED, RunProgress, RunReport, Task, moves};
use crate::events::Status;
use crate::journal::State;
use crate::kubernetes::node::describe_pending_hook;
use crate::kubernetes::run_result::{End, RunResult, Verdict, Work};
use crate::report::duration;
use crate::upgrade::precheck::few;
use crate::upgrade::procedures::{BLUEGREEN, REHEARSE};
use crate::upgrade::report::log::FAILED;
use crate::upgrade::report::unreachable::{ERROR, Unreachable};
use kup_host::lists::first_names;

/// Number of nodes and failures that are listed.
pub(crate) const SHOWN: usize = 5;
/// Number of lines of a failure in a summary.
const CAUSE: usize = 6;
/// Number of the precheck's warnings that follow a failure.
const RELATED: usize = 2;

impl RunReport {
    /// Formats what matters after a run, in about ten lines. The last one says what state the cluster is in.
    pub(crate) fn summary(&self) -> String {
        self.summary_with(CAUSE, SHOWN)
    }

    /// Formats the last lines of the run's output: the summary, or only the cause if ssh did not let the run begin.
    pub(crate) fn closing_lines(&self) -> String {
        let is_untouched = self.result == State::Failed
            && self.progress == Some(RunProgress::NothingChanged)
            && self.resumed == 0
            && self.health_lines().is_empty();
        let only_lacks_hosts = self.failures().next().is_some()
            && self.failures().all(|task| self.is_about_connection(task));
        if !(is_untouched && only_lacks_hosts) {
            return self.summary();
        }

        let mut hosts = Unreachable::default();
        self.failures().for_each(|task| hosts.add(&task.host, &task.message));
        hosts.describe(ERROR).into_iter().chain(self.state()).map(|line| line + "\n").collect()
    }

    /// Returns whether any other task would have failed as well.
    fn is_about_connection(&self, task: &Task) -> bool {
        task.status == Status::Unreachable && !self.has_changes && task.host != "*"
    }

    /// Formats the summary with this number of lines for each failure, and this number of Services.
    fn summary_with(&self, cause: usize, services: usize) -> String {
        let mut text = format!("{}\n", self.headline());
        let mut line = |name: &str, value: &str| {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "  {name:<9} {value}");
        };
        line("run", &format!("{}, {}{}", self.id, duration(self.seconds), self.sessions()));
        if let Some(original) = &self.original {
            line("original", original);
        }
        let failures = self.merged_failures();
        for tasks in failures.iter().take(SHOWN) {
            let task = tasks[0];
            let text = self.cause(task, &few(tasks.iter().map(|task| &task.host)));
            let lines = text.lines().chain(task.output.iter().map(String::as_str));
            let lines: Vec<_> = lines.filter(|line| !line.trim().is_empty()).collect();
            for (index, text) in lines.iter().take(cause).enumerate() {
                line(if index == 0 { FAILED } else { "" }, text);
            }
            if lines.len() > cause {
                let more = lines.len() - cause;
                line("", &format!("… {more} more lines: kup-play report {}", self.id));
            }
            let earlier = self.facts.findings.iter().filter(|finding| !finding.stops());
            let related = earlier.filter(|finding| {
                tasks.iter().any(|task| finding.concerns(&task.host, &task.message))
            });
            for finding in related.take(RELATED) {
                line("precheck", &finding.line());
            }
        }
        if failures.len() > SHOWN {
            line(FAILED, &format!("{} more tasks", failures.len() - SHOWN));
        }

        // Problems and surprises come before the account of the work.
        for (label, text) in self.health_lines() {
            line(label, &text);
        }
        if !self.left.is_empty() {
            line("left", &first_names(&self.left, SHOWN));
        }
        for (label, text) in
            [self.membership_lines(), self.etcd_restore.lines(), self.traffic_lines()].concat()
        {
            line(label, &text);
        }
        if let Some(result) = self.outcome.as_ref().filter(|result| !result.without_hook.is_empty())
        {
            line("hook", &describe_pending_hook(&few(&result.without_hook)));
        }

        let mut nodes: Vec<_> = self.nodes.iter().collect();
        if nodes.len() > SHOWN {
            nodes.sort_by(|a, b| {
                let key = |node: &Node| (node.is_still_cordoned, node.seconds());
                key(b).partial_cmp(&key(a)).unwrap_or(std::cmp::Ordering::Equal)
            });
        }
        for node in nodes.iter().take(SHOWN) {
            line("node", &self::node(node));
        }
        if nodes.len() > SHOWN {
            let others = &nodes[SHOWN..];
            let longest = others.iter().map(|node| node.seconds()).fold(0.0, f64::max);
            line(
                "nodes",
                &format!(
                    "{} more, each out of service for {} at most",
                    others.len(),
                    duration(longest)
                ),
            );
        }
        if let Some(updates) = self.evidence.updates() {
            line("updated", &updates);
        }
        if let Some(gathered) = self.gathered_replicas() {
            line("pods", &gathered);
        }
        if let Some(outage) = self.api_outage() {
            line("API", &outage);
        }
        for (index, text) in self.service_lines(services).iter().enumerate() {
            line(if index == 0 { "Services" } else { "" }, text);
        }
        for (index, text) in self.lookup_lines().iter().enumerate() {
            line(if index == 0 { "DNS" } else { "" }, text);
        }
        if let Some(backup) = self.backups.last() {
            let is_export = backup.sha256.is_none() && !self.facts.has_saved_hosts;
            line(if is_export { "export" } else { "backup" }, &backup.directory);
        } else if let Some(backup) = &self.earlier_backup {
            line("backup", &format!("{}, from {}", backup.directory, backup.at));
        }
        if let Some(directory) = &self.final_backup {
            line("", &format!("{directory} is a second backup, from after the upgrade"));
        }
        if self.is_upgraded() && !self.not_restorable.is_empty() {
            line("rollback", &format!("not possible: {}", self.not_restorable.join("; ")));
        }
        for (label, text) in self.unprotected_lines() {
            line(label, &text);
        }
        if !self.ignored.is_empty() {
            line("ignored", &self.ignored.join(", "));
        }
        if !self.own_files.is_empty() {
            line("own files", &self.own_files.join(", "));
        }
        if let Some(undo) = &self.undo {
            line("to undo", &undo.to_string());
        }
        let width = self.next.iter().map(|step| step.command.chars().count()).max().unwrap_or(0);
        for (index, NextStep { command, effect }) in self.next.iter().enumerate() {
            // As a comment, the explanation can be copied with the command.
            let step = format!("{command:width$}  # {effect}");
            line(if index == 0 { "next" } else { "" }, &step);
        }
        if let Some(state) = self.state() {
            text += &format!("{state}\n");
        }
        text
    }

    /// Returns the failures. Those of one task with the same cause on several hosts are together.
    fn merged_failures(&self) -> Vec<Vec<&Task>> {
        let mut merged: IndexMap<_, Vec<_>> = IndexMap::new();
        for task in self.failures() {
            merged.entry((&task.name, &task.message, &task.output)).or_default().push(task);
        }
        merged.into_values().collect()
    }

    /// Describes the outages of this many Services, unless the run has done nothing that could cause one.
    pub(super) fn service_lines(&self, shown: usize) -> Vec<String> {
        let services = self.services.as_ref().filter(|_| self.may_have_disturbed());
        services.map(|services| services.lines(shown, self.resumed > 0)).unwrap_or_default()
    }

    /// Describes the lookups that have failed, under the same condition.
    pub(super) fn lookup_lines(&self) -> Vec<String> {
        let lookups = self.lookups.as_ref().filter(|_| self.may_have_disturbed());
        lookups.map(super::lookups::Lookups::lines).unwrap_or_default()
    }

    fn may_have_disturbed(&self) -> bool {
        self.has_touched_nodes() || self.kind == Kind::Other && self.has_changes
    }

    /// Describes the protections that the run has done without, each with a label.
    fn unprotected_lines(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.unprotected.iter().map(|one| {
            let label = if one.is_waived { "waived" } else { "without" };
            (label, format!("{}: {}", one.protection, one.reason))
        })
    }

    /// Describes how long API servers were away. Others respond while one of several is replaced.
    pub(super) fn api_outage(&self) -> Option<String> {
        // The watch loses the API only when no server answers.
        if let Some(earlier) = self.earlier_api_outage.filter(|_| !self.api_outages.is_empty()) {
            let of_only_server = || self.api_outages.values().sum::<f64>();
            let measured = self
                .endpoint_outage
                .filter(|_| self.api_outages.len() > 1)
                .unwrap_or_else(of_only_server);
            return Some(format!(
                "unavailable for at least {}, in all attempts",
                duration(earlier + measured)
            ));
        }
        if self.api_unmeasured.is_empty() {
            return self.measured_api_outage();
        }

        let hosts = few(&self.api_unmeasured);
        Some(match self.api_outages.values().copied().reduce(f64::max) {
            Some(longest) => {
                format!(
                    "unavailable for at least {}; not measured throughout on {hosts}",
                    duration(longest)
                )
            }
            None => format!("not measured on {hosts}"),
        })
    }

    fn measured_api_outage(&self) -> Option<String> {
        let Some(longest) = self.api_outages.values().copied().reduce(f64::max) else {
            let unwatched = self
                .services
                .as_ref()?
                .unknown
                .iter()
                .map(|span| span.seconds())
                .reduce(|sum, next| sum + next)?;
            return Some(format!("unavailable for {} at most", duration(unwatched.max(1.0))));
        };
        let servers = match self.api_outages.len() {
            1 => format!("unavailable for {}", duration(longest)),
            servers => {
                format!("{servers} servers, each unavailable for {} at most", duration(longest))
            }
        };
        Some(match self.endpoint_outage {
            None => servers,
            Some(0.0) => format!("{servers}; the endpoint kept answering"),
            Some(seconds) => {
                format!("{servers}; the endpoint for {} in all", duration(seconds.max(1.0)))
            }
        })
    }

    /// Formats all of the report.
    pub(crate) fn text(&self) -> String {
        let mut text = self.summary_with(usize::MAX, usize::MAX);
        // Writing to a String cannot fail, here and below.
        let _ = writeln!(text, "\nstarted {} by {}: {}", self.started, self.operator, self.command);
        for phase in self.phases_with_work() {
            let (from, length) = (duration(phase.span.from), duration(phase.span.seconds()));
            let hosts = match phase.hosts.is_empty() {
                true => String::new(),
                false => format!(" ({})", phase.hosts.join(", ")),
            };
            let _ = writeln!(text, "{from:>12}  {length:>12}  {}{hosts}", phase.name);
        }
        for section in self.evidence.sections() {
            let _ = writeln!(text, "{}:\n  {}", section.title, section.lines.join("\n  "));
        }
        for backup in &self.backups {
            if let (Some(sha256), Some(revision)) = (&backup.sha256, backup.revision) {
                let directory = &backup.directory;
                let _ =
                    writeln!(text, "backup {directory}: etcd revision {revision}, sha256 {sha256}");
            }
        }
        for node in &self.nodes {
            for (budget, seconds) in node.waited.iter().filter(|(_, seconds)| **seconds > 0) {
                let seconds = duration(*seconds as f64);
                let _ = writeln!(
                    text,
                    "{}: budget {budget} delayed the drain for {seconds}",
                    node.name
                );
            }
            for pod in &node.replaced {
                let _ = writeln!(text, "{}: {pod} was replaced before its eviction", node.name);
            }
            for pod in &node.returned {
                let _ = writeln!(text, "{}: {pod} {RETURNED}", node.name);
            }
            for (pod, why) in node.blocked.iter().chain(&node.unreplaced) {
                let _ = writeln!(text, "{}: {pod} {why}", node.name);
            }
        }
        if !self.moves.is_empty() {
            let _ = writeln!(text, "{}", moves::describe(&self.moves));
        }
        if let Some(fullest) = self.fullest_node() {
            let _ = writeln!(text, "{fullest}");
        }
        for pod in &self.pods {
            let _ = writeln!(text, "pod {} {}", pod.name, pod.describe());
        }
        for note in &self.notes {
            let _ = writeln!(text, "{note}");
        }
        text
    }

    /// Returns the first failure with its cause on one line, without the end of the command's output.
    pub(crate) fn first_failure(&self) -> Option<String> {
        let text = self.first_cause()?;
        let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).take(2).collect();
        Some(lines.join(" ").split_whitespace().collect::<Vec<_>>().join(" "))
    }

    /// Returns the whole message of the first failure, with its task and its host.
    pub(crate) fn first_cause(&self) -> Option<String> {
        let task = self.failures().next()?;
        Some(self.cause(task, &task.host))
    }

    /// Formats the duration, the command, the versions, the cluster and the user for a list of runs.
    pub(crate) fn line(&self) -> String {
        let mut line = format!("{:>12}  {}", duration(self.seconds), self.command);
        // The command names the target.
        if let Some(from) = self.from.as_ref().filter(|_| self.is_upgrade()) {
            line += &format!(" from {from}");
        }
        let is_about_cluster =
            self.is_about_cluster() || !matches!(&*self.invocation.noun, "" | "run");
        if let Some(cluster) = self.cluster.as_ref().filter(|_| is_about_cluster) {
            line += &format!(", cluster {cluster}");
        }
        if !self.operator.is_empty() {
            line += &format!(", by {}", self.operator);
        }
        line
    }

    /// Returns ` from A to B`, as far as the versions are known.
    fn versions(&self) -> String {
        match (&self.from, &self.to) {
            _ if !self.work().changes_versions() => String::new(),
            (Some(from), Some(to)) if from == to => format!(" to {to}"),
            (Some(from), Some(to)) => format!(" from {from} to {to}"),
            (None, Some(to)) => format!(" to {to}"),
            _ => String::new(),
        }
    }

    /// Returns the kind of run, its cluster and the versions, such as `upgrade of cluster prod from A to B`.
    pub(crate) fn subject(&self) -> String {
        let workers = match self.only.len() {
            ..=SHOWN => format!("rollback of only {}", self.only.join(", ")),
            count => format!("rollback of only {count} workers"),
        };
        if self.is_rehearsal() {
            return format!("{}{}", REHEARSE.noun, self.versions());
        }
        let what = match self.work().noun() {
            Some(_) if self.kind == Kind::Rollback && !self.only.is_empty() => &workers,
            Some(noun) => noun,
            None if self.invocation.noun.is_empty() => "run",
            None => &self.invocation.noun,
        };
        // The inventory of a switch has two clusters.
        let cluster = self
            .cluster
            .iter()
            .filter(|_| self.invocation.noun != BLUEGREEN.noun)
            .map(|name| format!(" of cluster {name}"));
        format!("{what}{}{}", cluster.collect::<String>(), self.versions())
    }

    pub(super) fn headline(&self) -> String {
        let Some(result) = &self.outcome else {
            let words = match self.result {
                State::Running => "is running",
                State::Unknown => "has an unknown result",
                state => state.word(),
            };
            return format!("The {} {words}", self.subject());
        };

        let rollback = match &self.rolled_back {
            Some(version) if self.is_restored => format!(", and was rolled back to {version}"),
            Some(version) => format!("; its rollback to {version} is not complete"),
            None => String::new(),
        };
        let words = result.end.words();
        let end = match &result.end {
            End::NothingToDo => return self.nothing_to_upgrade(),
            End::Part => self.part(result),
            End::Soaking => {
                let version = self.emulates.as_deref().unwrap_or_default();
                format!("{words}: the control plane emulates {version}")
            }
            End::Interrupted if self.result == State::Dead => format!("was killed{rollback}"),
            End::RolledBack(_) => format!("failed{rollback}"),
            End::Complete | End::Declined | End::Stopped | End::Interrupted | End::Failed(_) => {
                format!("{words}{rollback}")
            }
        };
        format!("The {} {end}", self.subject())
    }

    fn nothing_to_upgrade(&self) -> String {
        let version = self.to.as_deref().unwrap_or_default();
        if self.outcome.as_ref().is_some_and(|result| !result.left.is_empty()) {
            return format!("Nothing to upgrade: the selected nodes already run {version}");
        }

        let name = self.cluster.as_ref().map(|name| format!(" {name}")).unwrap_or_default();
        match self.emulation() {
            Some(emulated) => format!(
                "Nothing to upgrade: the control plane of cluster{name} already runs {version}, and emulates {emulated}"
            ),
            None => format!("Nothing to upgrade: cluster{name} already runs {version}"),
        }
    }

    /// Describes the end of a run that has left nodes for later.
    fn part(&self, result: &RunResult) -> String {
        let words = result.end.words();
        match (result.reached.filter(|_| self.lags_behind()), result.left.len()) {
            (Some(reached), _) => {
                format!("{words}: the control plane runs {}", reached.control_plane)
            }
            // The name of the work says which part it is.
            _ if result.work != Work::Upgrade => End::Complete.words().to_owned(),
            (None, 1) => format!("{words}: 1 node is left"),
            (None, count) => format!("{words}: {count} nodes are left"),
        }
    }

    /// Describes this many of the objects that do not work, each with a label.
    pub(super) fn unhealthy_lines(&self, shown: usize) -> Vec<(&'static str, String)> {
        let broken = match self.health() {
            Verdict::Broken(objects) => &objects[..],
            Verdict::Verified | Verdict::NotVerified => &[],
        };
        let name = |line: &String| line.split(": ").next().map(str::to_owned);
        let is_listed = |line: &&String| broken.iter().any(|one| name(one) == name(line));
        let others: Vec<_> =
            self.unhealthy.iter().filter(|line| !is_listed(line)).cloned().collect();

        let mut lines = Vec::new();
        for (label, objects) in [("broken", broken), ("unhealthy", &others)] {
            lines.extend(objects.iter().take(shown).map(|object| (label, object.clone())));
            if objects.len() > shown {
                lines.push((label, format!("{} more objects", objects.len() - shown)));
            }
        }
        lines
    }

    /// Describes the health for the summary, each line with a label.
    fn health_lines(&self) -> Vec<(&'static str, String)> {
        let mut lines = self.unhealthy_lines(SHOWN);
        let is_unknown = |result: &RunResult| result.reached.is_none() && self.facts.has_result;
        if self.has_touched_nodes() && self.outcome.as_ref().is_some_and(is_unknown) {
            lines.push(("health", "not verified".to_owned()));
        }
        lines
    }

    /// Describes the failure of a task on these hosts, or the reason for an automatic rollback if it only reports that.
    fn cause(&self, task: &Task, hosts: &str) -> String {
        if self.is_about_connection(task) {
            return format!("{hosts}: {}", task.message);
        }

        let failure = failure_on(task, hosts);
        let restored = self.rolled_back.as_ref().filter(|_| self.is_restored);
        let cause = restored.and_then(|version| {
            let (_, cause) =
                failure.split_once(&format!("the cluster was rolled back to {version}: "))?;
            Some(cause.to_owned())
        });
        cause.unwrap_or(failure)
    }

    fn sessions(&self) -> String {
        match self.resumed {
            0 => String::new(),
            1 => ", resumed once".to_owned(),
            times => format!(", resumed {times} times"),
        }
    }
}

impl RunReport {
    /// Returns the version that the control plane emulates after this run.
    pub(super) fn emulation(&self) -> Option<&str> {
        let is_reached = self.is_upgraded() || self.facts.is_emulating && self.work().is_upgrade();
        self.emulates.as_deref().filter(|_| self.result == State::Finished && is_reached)
    }

    /// Returns whether the run has ended because a node did not work with new settings. A resumed run would end there again.
    pub(super) fn has_taken_back(&self) -> bool {
        self.result == State::Failed && self.facts.restored_settings.is_some()
    }

    /// Returns whether other nodes have got the settings before the one that did not work with them.
    pub(super) fn has_reconfigured_others(&self) -> bool {
        let is_restored = |task: &&Task| self.facts.restored_settings.as_ref() == Some(&task.host);
        let Some(last) = self.tasks.iter().rfind(is_restored) else { return false };
        let mut others = self.tasks.iter().filter(|task| !is_restored(task));
        others.any(|task| task.play == last.play && task.status == Status::Changed)
    }

    /// Returns whether the run has begun to upgrade a host.
    pub(super) fn is_upgraded(&self) -> bool {
        self.kind == Kind::Upgrade && self.facts.has_begun
    }
}

fn node(node: &Node) -> String {
    let mut text = node.name.clone();
    if let (Some(from), Some(to)) = (&node.from, &node.to) {
        let _ = write!(text, " from {from} to {to}");
    } else if let (Some(from), Some(installed)) = (&node.from, &node.installed) {
        let _ = write!(text, " runs {from}, {installed} is installed");
    } else if let Some(to) = &node.to {
        let _ = write!(text, " with {to}");
    }
    if !node.cordoned.is_empty() {
        let _ = write!(text, ", out of service for {}", duration(node.seconds()));
    }
    if node.is_still_cordoned {
        text += ", still cordoned";
    }
    text
}

/// Formats a failed task with its cause, which may have several lines.
pub(super) fn failure(task: &Task) -> String {
    failure_on(task, &task.host)
}

fn failure_on(task: &Task, hosts: &str) -> String {
    let mut text = task.name.clone();
    if task.host != "*" {
        text += &format!(" on {hosts}");
    }
    match task.message.as_str() {
        "" => text,
        message if text.is_empty() => message.to_owned(),
        message => text + ": " + message,
    }
}
