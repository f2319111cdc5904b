//! Module `next_start`: keeps a run from stopping a program that could not start again.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::actions::{
    Action, ClusterEffect, Context, Declaration, Error, Locking, Outcome, Repeat,
};
use crate::upgrade::cluster::lock;
use crate::upgrade::precheck::{FINDINGS_WIDTH, Finding, Ignore, Report, next_start};
use kup_host::module_utils::args::TextList;
use kup_node::start_host::{Cause, Program};

/// Fails if a program of the host works, and [would not start again](precheck.md#the-next-start). For one that does not work
/// now, the result has a warning.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NextStart {
    /// The programs that restart. Those that the host does not have are left out.
    programs: Vec<Program>,
    /// Causes that do not concern the procedure, or that it removes. Default: none.
    #[serde(default)]
    except: Vec<Cause>,
    /// Findings to ignore, as in `precheck`. `restart-fails:NODE` accepts a node. Default: none.
    #[serde(default)]
    ignore: TextList,
}

impl Action for NextStart {
    const DECLARATION: Declaration =
        Declaration::new("next_start", Repeat::Reads, Locking::Guards, ClusterEffect::None).step();
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let ignore = Ignore::from_names(&self.ignore.0).map_err(Error::failed)?;
        if self.programs.is_empty() {
            return Ok(Outcome::default());
        }
        if !context.check {
            lock::enter_hosts(context, false).await?;
        }
        let findings = next_start::check(context, &self.programs, &self.except).await?;
        let report = Report::new(None, String::new(), Vec::new(), findings, &ignore);

        if let Some(first) = report.findings.iter().find(|finding| finding.stops()) {
            return Err(Error::failed(format!(
                "cannot restart the programs of {}: they work now, and would not afterwards\n{}hint: to continue anyway, add {}",
                context.host,
                report.stopping(FINDINGS_WIDTH),
                first.option()
            )));
        }
        let warnings: Vec<_> =
            report.findings.iter().filter(|finding| !finding.ignored).map(Finding::line).collect();
        Ok(if warnings.is_empty() {
            Outcome::default()
        } else {
            Outcome::default().with("warnings", warnings)
        })
    }
}
