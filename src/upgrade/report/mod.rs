//! Reports about runs on clusters: their plan, their progress, their summary, and notifications.

mod cause;
mod earlier;
mod layout;
mod log;
mod node_progress;
mod notify;
mod overview;
mod page;
mod plan;
mod run;
mod task_result;
mod unreachable;

pub(crate) use earlier::milestones;
pub(crate) use log::failure_in_log;
pub(crate) use node_progress::NodeProgress;
pub(crate) use notify::{Notifier, Target};
pub(crate) use overview::OverviewReporter;
pub(crate) use plan::PlanReport;
pub(crate) use run::{Look, NextStep, RunReport, replay};
