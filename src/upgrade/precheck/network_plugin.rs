//! Module `network_plugin`: stops an upgrade before a minor version that the network plugin does not support.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::addons::{self, Addons, Stop, Tolerance};
use super::{Id, Ignore};
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::kubernetes::poll::{Check, Poll};
use crate::kubernetes::{ApiError, Pod, daemon_sets, pod};
use crate::upgrade::cluster::{self, stop};
use crate::upgrade::options::quoted;
use kup_host::module_utils::args::{Flag, Number, TextList};
use kup_host::version::Version;

const PAUSE: Duration = Duration::from_secs(3);

/// Stops the run, as `kup-play stop` does, if the installed network plugin does not support a version. Waits for a release that
/// does and is being rolled out.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NetworkPlugin {
    /// Kubernetes version to upgrade to.
    version: Version,
    /// Additions to the known add-ons, as in `precheck`. Default: none.
    #[serde(default)]
    addons: Addons,
    /// Findings to ignore, as in `precheck`. `addon-unsupported` removes the stop. Default: none.
    #[serde(default)]
    ignore: TextList,
    /// Seconds to wait for a rollout. Default: 0.
    #[serde(default)]
    timeout: Number,
    /// The upgrade has no prompt, and stops only for a plugin that is two or more minor versions beyond its range. Default: false.
    #[serde(default)]
    unattended: Flag,
}

impl Action for NetworkPlugin {
    const DECLARATION: Declaration =
        Declaration::new("network_plugin", Repeat::Reads, Locking::None, ClusterEffect::None)
            .step();
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;
    const NAMES_CLUSTER: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let api = cluster::api(context).await?;

        let look = || async {
            let (pods, templates) = tokio::try_join!(pod::all(&api), daemon_sets::templates(&api))?;
            let (now, wanted) = (self.stop(&pods, &ignore), self.stop(&templates, &ignore));
            let is_rolling = now.is_some() && wanted.is_none();
            Ok::<_, ApiError>(Check::new(!is_rolling, wanted.or(now)))
        };
        let poll = Poll::new(self.timeout.seconds(), PAUSE);
        let last =
            poll.until(look, |_| context.progress("waiting for the rollout of the network plugin"));

        let Some(Stop { addon, minor, advice }) = last.await?.into_state() else {
            return Ok(Outcome::default());
        };
        let reason = format!(
            "stopping before 1.{minor}, which the installed {addon} does not support: {advice}. Then resume the run, or \
             upgrade with --ignore {}",
            quoted(&format!("{}:{addon}", Id::AddonUnsupported))
        );
        Err(stop::stop(context, reason))
    }
}

impl NetworkPlugin {
    fn stop(&self, pods: &[Pod], ignore: &[Ignore]) -> Option<Stop> {
        let (minor, tolerance) = (self.version.minor, Tolerance::new(self.unattended.0));
        let mut stops = addons::stops(&self.addons, pods, &(minor..=minor), tolerance).into_iter();
        stops.find(|stop| {
            !ignore.iter().any(|ignore| ignore.covers(Id::AddonUnsupported, &stop.addon))
        })
    }
}
