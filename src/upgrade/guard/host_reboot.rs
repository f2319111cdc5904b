//! Module `host_reboot`: the one reboot of a drained node, which a resumed run does not repeat.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::actions::reboot::Reboot;
use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster::{own_machine, rebooting};
use crate::upgrade::precheck::host_work::{RebootPolicy, own_reboot};
use crate::upgrade::precheck::{FINDINGS_WIDTH, Ignore, Report, boot};
use kup_host::module_utils::args::{Flag, Number, Text, TextList};
use kup_host::module_utils::{Needs, SchemaOf, schema_of};
use kup_node::node_probe::NodeProbe;
use kup_node::virtual_address::VirtualAddress;

/// Reboots the host, unless it has booted since `boot_id` was read, or kup-play runs on it. Fails instead if its node would certainly not work
/// afterwards.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct HostReboot {
    /// Result `boot_id` of `host_updates`.
    boot_id: Text,
    /// Its result `reboot_required`.
    required: Flag,
    /// Occasions for a reboot. Default: `required`.
    #[serde(default)]
    reboot: RebootPolicy,
    /// Seconds to wait for the host.
    timeout: Number,
    /// Findings to ignore: an id, or `ID:OBJECT`. Default: none.
    #[serde(default)]
    ignore: TextList,
}

#[derive(Serialize, Deserialize, JsonSchema)]
pub(crate) struct Rebooted {
    /// Whether the host has been rebooted.
    pub rebooted: bool,
}

/// The result of a host's last reboot step.
pub(crate) struct HostRebooted {
    pub host: String,
    pub rebooted: bool,
}

impl Action for HostReboot {
    const DECLARATION: Declaration =
        Declaration::new(rebooting::MODULE, Repeat::Converges, Locking::None, ClusterEffect::None)
            .step();
    const NEEDS: Needs<Self> = Some(|_, situation| situation.drained());
    const RESULTS: &'static [SchemaOf] = &[schema_of::<Rebooted>];

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let is_due = self.reboot.reboots(self.required.0);
        let rebooted = is_due && !own_machine::has_boot_id(&self.boot_id.0);
        let outcome = Outcome::changed(rebooted)
            .with_output(&Rebooted { rebooted })
            .proving(HostRebooted { host: context.host.clone(), rebooted });
        if is_due && !rebooted {
            return Ok(outcome.with("warnings", vec![own_reboot(context).line()]));
        }
        if !rebooted || context.check {
            return Ok(outcome);
        }

        let reboot = Reboot::with_timeout(self.timeout);
        reboot.wait_for_host(context).await?;
        if context.call(&context.host, NodeProbe::kernel()).await?.boot_id != self.boot_id.0 {
            return Ok(outcome);
        }

        // The updates can have added an obstacle, such as a kernel without an initramfs.
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        let findings = boot::check(context, false).await?;
        let report = Report::new(None, String::new(), Vec::new(), findings, &ignore);
        if report.errors > 0 {
            return Err(Error::failed(format!(
                "cannot reboot {}: its node would not work afterwards\n{}",
                context.host,
                report.stopping(FINDINGS_WIDTH)
            )));
        }

        let left = context.perform(&context.host, VirtualAddress::leave()).await?;
        context.warn_about(&context.host, &left);
        context.progress("waiting for the reboot");
        reboot.run(context).await.map(|_| outcome)
    }
}
