//! Reports about runs on clusters: their progress, their summary, and notifications.

mod cause;
mod earlier;
mod node_progress;
mod notify;
mod overview;
mod run;

pub(crate) use earlier::milestones;
pub(crate) use node_progress::NodeProgress;
pub(crate) use notify::{Notifier, Target};
pub(crate) use overview::OverviewReporter;
pub(crate) use run::{RunReport, failure_in_log, next_in_log, replay};
