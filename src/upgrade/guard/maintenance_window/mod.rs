//! Module `maintenance_window`: waits until a cluster may be changed.

pub(crate) mod freeze;
pub(crate) mod window;

use std::time::Duration;

use jiff::ZonedDateTime;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::freeze::Freeze;
use self::window::{Settings, State, Window};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster::{self, stop};
use kup_host::module_utils::Quirks;
use kup_host::module_utils::args::{Flag, Text, TextList};
use kup_host::module_utils::{SchemaOf, schema_of};

/// Longest time between two looks at the clock, which may be set.
const PAUSE: Duration = Duration::from_secs(60);

/// Fails, or waits, while the maintenance window is closed.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MaintenanceWindow {
    /// Days on which the window opens, such as `[sat, sun]`. Default: every day.
    #[serde(default)]
    days: TextList,
    /// Time at which it opens, such as `22:00`.
    start: Option<Text>,
    /// Time at which it closes; on the next day if it is earlier than `start`.
    end: Option<Text>,
    /// Dates on which it stays closed, each as `2026-12-24` or `{from: 2026-12-24, to: 2027-01-01}`. With them, `start` and
    /// `end` are optional.
    #[schemars(with = "Option<Vec<serde_json::Value>>")]
    except: Option<Vec<Freeze>>,
    /// Time zone, such as `Europe/Berlin`. Default: that of this machine.
    timezone: Option<String>,
    /// Wait until the window opens instead of failing. Default: false.
    #[serde(default)]
    wait: Flag,
}

impl MaintenanceWindow {
    pub(crate) fn window(&self) -> Result<Window, String> {
        Window::new(&Settings {
            days: &self.days.0,
            start: self.start.as_ref().map(|start| start.0.as_str()),
            end: self.end.as_ref().map(|end| end.0.as_str()),
            zone: self.timezone.as_deref(),
            except: self.except.as_deref(),
        })
    }
}

#[derive(Serialize, JsonSchema)]
struct Opening {
    /// Whether the window is open; false only in check mode.
    open: bool,
}

impl Action for MaintenanceWindow {
    const DECLARATION: Declaration =
        Declaration::new("maintenance_window", Repeat::Reads, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { keeps_written: &["start", "end"], ..Quirks::NONE });
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Opening>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let window = self.window().map_err(Error::failed)?;
        let mut is_told = false;
        loop {
            let now = ZonedDateTime::now();
            let state = window.at(&now).map_err(|error| Error::failed(error.to_string()))?;
            let msg = state.to_string();
            let State::Closed { until: opens, .. } = &state else {
                return Ok(Outcome::from_output(&Opening { open: true }).with("msg", msg));
            };
            if context.check {
                return Ok(Outcome::from_output(&Opening { open: false })
                    .with("warnings", [msg.clone()])
                    .with("msg", msg));
            }
            if !self.wait.0 {
                return Err(Error::failed(msg));
            }
            if !is_told {
                let left = left(context);
                let nodes = if left.len() == 1 { "node is" } else { "nodes are" };
                context.urgent(format!("{msg}; {} {nodes} left: {}", left.len(), left.join(", ")));
                is_told = true;
            }
            stop::if_requested(
                context,
                &cluster::hosts_in(context, "ansible_play_batch").join(", "),
            )
            .await?;
            let seconds = now.duration_until(opens).as_secs_f64().max(1.0);
            tokio::time::sleep(Duration::from_secs_f64(seconds).min(PAUSE)).await;
        }
    }
}

/// Returns the hosts of the play from this batch on.
fn left(context: &Context) -> Vec<String> {
    let batch = cluster::hosts_in(context, "ansible_play_batch");
    let all = cluster::hosts_in(context, "kup_play_run_order");
    all.into_iter().skip_while(|host| !batch.contains(host)).collect()
}
