//! Reads the milestones that concern the whole run.

use super::{Reader, to_seconds};
use crate::upgrade::report::run::extent::Coverage;
use crate::upgrade::report::run::facts::Remedy;
use crate::upgrade::report::run::nodes::Nodes;
use crate::upgrade::report::run::{Backup, EarlierBackup, Kind};
use kup_host::module_utils::Milestone;

impl Reader {
    /// Takes what a milestone says about the whole run.
    pub(super) fn milestone(&mut self, host: &str, milestone: &Milestone) {
        let report = &mut self.report;
        match milestone {
            Milestone::Target { current, steps, emulates } => {
                report.emulates.clone_from(emulates);
                // A rehearsal has installed its cluster before.
                if report.to.is_none() {
                    self.nodes = Nodes::default();
                    report.facts.coverage = Coverage::default();
                }
                report.from = report.from.take().or_else(|| current.clone());
                report.to = steps.last().cloned().or(report.to.take());
            }
            // The upgrade rolls back by itself.
            Milestone::Rollback { version, .. } if report.kind == Kind::Upgrade => {
                report.rolled_back = Some(version.clone());
            }
            Milestone::Rollback { version, only, .. } => {
                report.to = Some(version.clone());
                report.only.clone_from(only);
            }
            Milestone::Work { control_planes, workers } => {
                report.facts.coverage.control_planes.clone_from(control_planes);
                report.facts.coverage.workers.clone_from(workers);
            }
            Milestone::Evidence { topic, lines } => report.evidence.add(*topic, host, lines),
            Milestone::EarlierBackup { directory, at } => {
                report.earlier_backup =
                    Some(EarlierBackup { directory: directory.clone(), at: to_seconds(at) });
            }
            Milestone::RestoreSource { taken, losses } => {
                report.etcd_restore.taken = (!taken.is_empty()).then(|| to_seconds(taken));
                report.etcd_restore.losses.clone_from(losses);
            }
            Milestone::Saved { .. } => report.facts.has_saved_hosts = true,
            Milestone::NodeBack { .. } => report.facts.coverage.touched.extend([host.to_owned()]),
            Milestone::Traffic(traffic) => report.traffic = Some(traffic.clone()),
            Milestone::Original { description } => report.original = Some(description.clone()),
            Milestone::Emulating => report.facts.is_emulating = true,
            Milestone::Stopped => report.facts.is_stopped = true,
            Milestone::LeavesNode => report.facts.leaves_node = true,
            Milestone::ApiDown => report.api_down = Some(host.to_owned()),
            Milestone::FinalBackup { directory } => report.final_backup = Some(directory.clone()),
            Milestone::Left { hosts, absent } => {
                report.left.clone_from(hosts);
                report.facts.absent.clone_from(absent);
            }
            Milestone::Declined => report.facts.is_declined = true,
            Milestone::Plan(plan) => {
                report.facts.planned =
                    plan.steps.iter().flat_map(|step| step.nodes.clone()).collect();
                for finding in &plan.ignored {
                    if !report.ignored.contains(finding) {
                        report.ignored.push(finding.clone());
                    }
                }
            }
            Milestone::Unprotected(unprotected) if !report.unprotected.contains(unprotected) => {
                report.unprotected.push(unprotected.clone());
            }
            Milestone::SettingsRestored => report.facts.restored_settings = Some(host.to_owned()),
            Milestone::SettingsSaved { path } => {
                report.facts.previous_settings = Some(path.clone());
            }
            Milestone::Begun => report.facts.has_begun = true,
            Milestone::FailedChecks { names } => {
                report.facts.remedy = Remedy::IgnoreChecks(names.clone());
            }
            Milestone::Missed { hosts } => report.facts.missed.clone_from(hosts),
            Milestone::NewRunNeeded => report.facts.remedy = Remedy::NewRun,
            Milestone::Drained(drained) => self.moves.drained(drained),
            Milestone::Backup { directory, sha256, revision } => {
                // The objects of the cluster are in the same directory as its snapshot.
                let is_same = |known: &&mut Backup| {
                    known.directory == *directory && (known.sha256.is_none() || sha256.is_none())
                };
                let (sha256, revision) = (sha256.clone(), *revision);
                match report.backups.iter_mut().find(is_same) {
                    Some(known) => {
                        known.sha256 = known.sha256.take().or(sha256);
                        known.revision = known.revision.or(revision);
                    }
                    None => {
                        let directory = directory.clone();
                        report.backups.push(Backup { directory, sha256, revision });
                    }
                }
            }
            _ => {}
        }
    }
}
