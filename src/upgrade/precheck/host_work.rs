//! Module `host_work`: plans what happens to a host's operating system while its node is drained.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Finding, Id, few};
use super::{boot, disk, next_start, runtime};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat, output,
};
use crate::upgrade::cluster::own_machine;
use crate::upgrade::plan::containerd;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::{SchemaOf, glob, schema_of};
use kup_host::version::Version;
use kup_node::containerd_archive::{ContainerdArchive, RuncVersions, Source};
use kup_node::containerd_change::ContainerdChange;
use kup_node::host_updates::{CONTAINERD, HostUpdates, Updates};
use kup_node::start_host::Program;

/// Looks for the updates of the task's host, and for the reasons why its node would not work with a new containerd or after a
/// reboot. `precheck` and `drain_plan` report those. Changes only the package lists.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PlanHostWork {
    /// The task belongs to an upgrade, which drains a node for its kubelet. Default: false.
    #[serde(default)]
    upgrade: Flag,
    /// Whether the upgrade also updates the host. Default: false.
    #[serde(default)]
    update_hosts: Flag,
    /// Whether packages are updated. Default: true.
    #[serde(default = "Flag::yes")]
    packages: Flag,
    /// Patterns of packages that are left out, as in `host_updates`. Default: none.
    #[serde(default)]
    exclude: TextList,
    /// Occasions for a reboot. Default: `required`.
    #[serde(default)]
    reboot: RebootPolicy,
    /// The user's file of tasks for the drained node. Default: none.
    #[serde(default)]
    tasks: Text,
    /// Version of containerd that the upgrade installs. Default: none.
    #[serde(default)]
    containerd_version: Text,
    /// Source of that version for a host on which no package owns containerd. Default: none.
    #[serde(default)]
    containerd_programs: Source,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum RebootPolicy {
    #[default]
    Required,
    Always,
    Never,
}

impl RebootPolicy {
    pub(crate) fn reboots(self, is_required: bool) -> bool {
        self == Self::Always || self == Self::Required && is_required
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Reboot {
    Certain,
    IfRequired,
    LeftToUser,
}

impl Reboot {
    fn describe(self) -> &'static str {
        match self {
            Self::Certain => "reboot",
            Self::IfRequired => "reboot if required",
            Self::LeftToUser => "no reboot, because kup-play runs there",
        }
    }
}

/// The work on a host's operating system.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(crate) struct HostWork {
    /// Whether the settings for updates and reboots apply to the host.
    pub is_enabled: bool,
    /// Whether its node has to be drained for this work.
    pub is_needed: bool,
    /// Description of the work, such as `update packages (12, with kernel 6.1.0-28-amd64), reboot`.
    pub summary: String,
    /// Patterns of the packages that the updates leave out.
    pub exclude: Vec<String>,
    /// The installed packages for each of the user's patterns.
    pub excluded: BTreeMap<String, Vec<String>>,
    /// Whether containerd gets another version.
    pub changes_containerd: bool,
    /// Whether `containerd_version` comes from `containerd_programs`.
    pub uses_containerd_archive: bool,
    /// Old and new version of the runc that comes with it, such as `1.1.12 to 1.3.6`.
    pub runc_step: Option<String>,
    /// Bytes that the updates download.
    pub download_size: u64,
    /// ID of the host's boot, if kup-play runs on this host and therefore leaves a reboot to you.
    pub own_boot_id: Option<String>,
    /// Findings, as `precheck` returns them.
    #[schemars(with = "Vec<serde_json::Value>")]
    pub findings: Vec<Finding>,
}

/// The work of each host.
pub(crate) type HostsWork = BTreeMap<String, HostWork>;

/// The work of one host.
pub(crate) struct PlannedWork {
    pub host: String,
    pub work: HostWork,
}

fn planned(context: &Context, work: HostWork) -> Result<Outcome, Error> {
    Ok(output::outcome(&work)?.proving(PlannedWork { host: context.host.clone(), work }))
}

impl Action for PlanHostWork {
    const DECLARATION: Declaration =
        Declaration::new("host_work", Repeat::Reads, Locking::None, ClusterEffect::None).step();
    const INTERRUPTIBLE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<HostWork>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        match self.plan(context).await {
            // The precheck reports all problems at once.
            Err(error) if self.upgrade.0 => {
                let failure = error.into_failure();
                let finding = Finding::error(Id::HostUpdatesUnknown, &context.host, &failure.msg)
                    .fix(failure.hint().unwrap_or_default());
                planned(context, HostWork { findings: vec![finding], ..HostWork::default() })
            }
            work => planned(context, work?),
        }
    }
}

impl PlanHostWork {
    async fn plan(&self, context: &Context) -> Result<HostWork, Error> {
        let host = &context.host;
        let chosen = Some(&*self.containerd_version.0)
            .filter(|text| self.upgrade.0 && containerd::wanted(text).is_some());
        let mut work = HostWork {
            is_enabled: self.update_hosts.0 || !self.upgrade.0,
            exclude: self.exclude.0.clone(),
            ..HostWork::default()
        };
        work.exclude.extend(chosen.iter().flat_map(|_| CONTAINERD.map(str::to_owned)));
        let updates = if work.is_enabled {
            self.updates(context, &mut work).await?
        } else {
            Updates::default()
        };

        let mut contents: Vec<_> =
            updates.kernel.iter().map(|kernel| format!("kernel {kernel}")).collect();
        let offered = updates.containerd.as_deref().and_then(Version::parse);
        if let Some(new) = chosen.and_then(containerd::wanted).or(offered) {
            let usage = context.call(host, ContainerdChange::describe()).await?;
            let old = usage.version.as_deref().and_then(Version::parse);
            let unpackaged = chosen.filter(|_| usage.is_unpackaged);
            work.uses_containerd_archive =
                unpackaged.is_some() && !self.containerd_programs.is_empty();
            if let Some(old) = old.filter(|old| chosen.is_none() || *old < new) {
                if let Some(version) = unpackaged {
                    self.plan_archive(context, version, &mut work).await?;
                }
                work.changes_containerd = old != new;
                work.findings
                    .extend(next_start::check(context, &[Program::Containerd], &[]).await?);
                work.findings.extend(runtime::change(host, &usage, old, new, chosen));
                work.findings
                    .extend(offered.iter().flat_map(|_| runtime::update(host, &usage, old, new)));
                contents.extend(offered.map(|_| format!("containerd {old} to {new}")));
            }
        }
        if !work.is_enabled {
            return Ok(work);
        }

        for pattern in self.exclude.0.iter().filter(|_| self.packages.0) {
            let names = updates.excluded.iter().filter(|name| glob::matches(pattern, name));
            work.excluded.insert(pattern.clone(), names.cloned().collect());
        }

        work.download_size = updates.download_size;
        if let Some(disk) = updates.disk.as_ref().filter(|_| !self.upgrade.0) {
            work.findings.extend(disk::for_updates(host, disk, updates.download_size));
        }

        let has_tasks = !self.tasks.0.is_empty();
        let may_change = updates.available || has_tasks || chosen.is_some();
        let reboot = self.plan_reboot(context, &updates, may_change, &mut work).await?;

        work.is_needed =
            updates.available || reboot == Some(Reboot::Certain) || has_tasks && !self.upgrade.0;
        let steps = [
            updates.available.then(|| packages(updates.packages, &contents)),
            has_tasks.then(|| format!("run {}", self.tasks.0)),
            reboot.map(|reboot| reboot.describe().to_owned()),
        ];
        work.summary = steps.into_iter().flatten().collect::<Vec<_>>().join(", ");
        Ok(work)
    }

    /// Checks that a host without a package of containerd can get a version.
    async fn plan_archive(
        &self,
        context: &Context,
        version: &str,
        work: &mut HostWork,
    ) -> Result<(), Error> {
        let host = &context.host;
        if self.containerd_programs.is_empty() {
            work.findings.push(unpackaged(host, version));
            return Ok(());
        }

        let call = ContainerdArchive::describe(version, self.containerd_programs.clone());
        match context.call(host, call).await {
            Ok(runc) => {
                work.findings.extend(outdated_runc(host, version, &runc));
                work.runc_step = runc.old.zip(runc.new).map(|(old, new)| format!("{old} to {new}"));
            }
            Err(Error::Failed(failure)) => {
                let fix = failure.hint().unwrap_or_else(|| "correct containerd_programs, or leave containerd alone: -e containerd_version=".to_owned());
                work.findings.push(Finding::error(Id::RuntimeKept, host, &failure.msg).fix(fix));
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Decides about the reboot of a host, and adds the findings about it. `may_change` if the drain can make one necessary.
    async fn plan_reboot(
        &self,
        context: &Context,
        updates: &Updates,
        may_change: bool,
        work: &mut HostWork,
    ) -> Result<Option<Reboot>, Error> {
        let is_certain = self.reboot.reboots(updates.reboot_required || updates.kernel.is_some());
        if !is_certain && !self.reboot.reboots(may_change) {
            return Ok(None);
        }

        let obstacles = boot::check(context, updates.kernel.is_some()).await?;
        if !own_machine::has_boot_id(&updates.boot_id) {
            work.findings.extend(obstacles);
            return Ok(Some(if is_certain { Reboot::Certain } else { Reboot::IfRequired }));
        }

        work.own_boot_id = Some(updates.boot_id.clone());
        work.findings.extend(obstacles.into_iter().map(|finding| finding.error_if(false)));
        work.findings.extend(is_certain.then(|| own_reboot(context)));
        Ok(Some(Reboot::LeftToUser))
    }

    async fn updates(&self, context: &Context, work: &mut HostWork) -> Result<Updates, Error> {
        let host = &context.host;
        if !self.packages.0 {
            return context.call(host, HostUpdates::ignore()).await;
        }

        match context.call(host, HostUpdates::list(work.exclude.clone(), true)).await {
            // The upgrade renews an expired key of the repository later, and then updates the lists again.
            Err(Error::Failed(failure)) if self.upgrade.0 => {
                let updates =
                    context.call(host, HostUpdates::list(work.exclude.clone(), false)).await?;
                let evidence = format!("there may be more updates than the plan shows: {failure}");
                work.findings.push(Finding::warning(Id::HostUpdatesUnknown, host, evidence));
                Ok(updates)
            }
            updates => updates,
        }
    }
}

fn unpackaged(host: &str, version: &str) -> Finding {
    let evidence =
        format!("cannot install containerd {version}: the host's containerd is not from a package");
    let fix = "name its release archive in containerd_programs, or leave it alone: -e containerd_version=";
    Finding::error(Id::RuntimeKept, host, evidence).fix(fix)
}

fn outdated_runc(host: &str, containerd: &str, runc: &RuncVersions) -> Option<Finding> {
    let (own, needed) = (runc.new.as_ref().or(runc.old.as_ref())?, runc.lacking.as_ref()?);
    let evidence = format!(
        "containerd {containerd} is tested with runc {needed} or later, but runs with {own}"
    );
    let fix = "upgrade the package of runc; without one, raise runc_version in containerd_programs";
    Some(Finding::warning(Id::RuntimeUnsupported, host, evidence).fix(fix))
}

/// Returns the finding for a reboot of the task's host, on which this program runs.
pub(crate) fn own_reboot(context: &Context) -> Finding {
    let host = &context.host;
    let evidence =
        "the host needs a reboot, but kup-play runs on it, and does not reboot its own machine";
    Finding::warning(Id::OwnHostReboot, host, evidence).fix(format!(
        "drain, reboot and uncordon the node yourself, or run this on another machine:\n\
         kup-play maintenance --limit {host}{}",
        context.repeated_options()
    ))
}

fn packages(count: usize, contents: &[String]) -> String {
    match contents {
        [] => format!("update packages ({count})"),
        contents => format!("update packages ({count}, with {})", contents.join(" and ")),
    }
}

pub(super) fn findings(work: &HostsWork) -> impl Iterator<Item = Finding> {
    work.values().flat_map(|work| work.findings.iter().cloned()).chain(exclusions(work))
}

/// Reports what each pattern holds back. It may be meant for only some of the hosts.
fn exclusions(work: &HostsWork) -> impl Iterator<Item = Finding> {
    let mut excluded = BTreeMap::<&str, BTreeSet<&String>>::new();
    for (pattern, names) in work.values().flat_map(|work| &work.excluded) {
        excluded.entry(pattern).or_default().extend(names);
    }

    excluded.into_iter().map(|(pattern, names)| {
        if names.is_empty() {
            Finding::warning(Id::PackagesExcluded, pattern, "matches no installed package")
                .fix("write the whole name in maintenance_exclude, with * for any text")
        } else {
            Finding::info(Id::PackagesExcluded, pattern, format!("holds back {}", few(names)))
        }
    })
}

/// Returns the hosts whose nodes have to be drained.
pub(crate) fn needing_drain(work: &HostsWork) -> impl Iterator<Item = &String> {
    work.iter().filter(|(_, work)| work.is_needed).map(|(host, _)| host)
}

/// Describes the work for the plan of an upgrade, on one line for all hosts that have the same.
pub(super) fn lines(work: &HostsWork) -> Vec<String> {
    let mut hosts = BTreeMap::<&str, Vec<&str>>::new();
    for (host, work) in work.iter().filter(|(_, work)| work.is_needed) {
        hosts.entry(&work.summary).or_default().push(host);
    }

    let lines = hosts
        .iter()
        .map(|(summary, hosts)| format!("In the same drain, on {}: {summary}.", few(hosts)));
    let rollback =
        (!hosts.is_empty()).then(|| "A rollback keeps the updates of the hosts.".to_owned());
    lines.chain(rollback).collect()
}

/// Describes where the hosts without a package get their new containerd.
pub(super) fn archive_lines(work: &HostsWork) -> impl Iterator<Item = String> {
    let mut hosts = BTreeMap::<Option<&str>, Vec<&str>>::new();
    for (host, work) in work {
        if work.uses_containerd_archive && work.changes_containerd {
            hosts.entry(work.runc_step.as_deref()).or_default().push(host);
        }
    }

    hosts.into_iter().map(|(runc, hosts)| {
        let runc = runc.map(|step| format!(", and runc goes from {step}")).unwrap_or_default();
        format!("On {}, containerd comes from containerd_programs{runc}.", few(hosts))
    })
}

/// Returns whether a host gets its new containerd as a package, which is assumed if none was asked.
pub(super) fn needs_containerd_package(work: &HostsWork) -> bool {
    let mut changing = work.values().filter(|work| work.changes_containerd).peekable();
    changing.peek().is_none() || changing.any(|work| !work.uses_containerd_archive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exclusion_needs_a_package_on_only_one_host() {
        let work = serde_json::json!({
            "w1": {"excluded": {"containerd": [], "nvidia-*": []}},
            "g1": {"excluded": {"containerd": [], "nvidia-*": ["nvidia-smi"]}},
        });
        let work = serde_json::from_value(work).expect("work");

        let lines: Vec<_> = findings(&work).map(|finding| finding.line()).collect();

        assert_eq!(
            lines,
            [
                "warning packages-excluded containerd: matches no installed package",
                "info packages-excluded nvidia-*: holds back nvidia-smi"
            ]
        );
    }
}
