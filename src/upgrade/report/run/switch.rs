//! The part of a report about a blue-green switch.

use super::{NextStep, RunReport};
use kup_host::module_utils::Traffic;

impl RunReport {
    /// Describes where the traffic and the CronJobs are, each line with its label.
    pub(super) fn traffic_lines(&self) -> Vec<(&'static str, String)> {
        let (place, cron_jobs) = match &self.traffic {
            None => return Vec::new(),
            Some(Traffic::Untouched) => ("not switched by this run".to_owned(), Vec::new()),
            Some(Traffic::Switching { to }) => {
                (format!("unknown: the switch to {to} is not complete"), Vec::new())
            }
            Some(Traffic::Switched { to, .. }) => {
                (format!("goes to {to}"), vec![format!("not all are handed over to {to}")])
            }
            Some(Traffic::HandedOver { to, cron_jobs, .. }) => {
                (format!("goes to {to}"), cron_jobs.clone())
            }
        };
        let cron_jobs = cron_jobs
            .into_iter()
            .enumerate()
            .map(|(index, line)| (if index == 0 { "CronJobs" } else { "" }, line));
        [("traffic", place)].into_iter().chain(cron_jobs).collect()
    }

    /// Returns the command that switches back, unless the old cluster has the traffic and the CronJobs.
    pub(super) fn switch_back_step(&self) -> Option<NextStep> {
        match self.traffic.as_ref()? {
            Traffic::Untouched
            | Traffic::HandedOver { is_back: true, may_run_twice: false, .. } => None,
            _ => Some(self.step("bluegreen --back", "switches the traffic and the CronJobs back")),
        }
    }

    pub(super) fn may_run_cron_jobs_twice(&self) -> bool {
        matches!(self.traffic, Some(Traffic::HandedOver { may_run_twice: true, .. }))
    }

    /// Returns whether the run has given up the new cluster, so that there is nothing to resume.
    pub(super) fn has_switched_back(&self) -> bool {
        matches!(self.traffic, Some(Traffic::HandedOver { is_back: true, .. }))
    }
}
