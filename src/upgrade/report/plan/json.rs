//! The plan as a document for scripts.

use serde_json::{Value as Json, json};

use super::PlanReport;
use crate::upgrade::rollback::outlook::Outlook;

impl PlanReport<'_> {
    pub(crate) fn json(&self) -> Json {
        let report = self.report;
        let last = self.last.map(|last| {
            let nodes = last.nodes.iter().map(|node| (node.name.clone(), json!(node.seconds())));
            json!({"run": last.id, "seconds": last.seconds, "out_of_service": nodes.collect::<Json>()})
        });
        json!({
            "losses": report.losses().collect::<Vec<_>>(),
            "from": report.version,
            "to": report.target,
            "emulates": report.emulates,
            "minutes": report.minutes(),
            "steps": report.steps,
            "downloads": report.downloads,
            "edits": report.edits().collect::<Vec<_>>(),
            "renewed_keys": report.renewed_keys,
            "outages": report.forecast.outages,
            "replaced": report.forecast.replaced,
            "host_ports": report.host_ports(),
            "containerd": report.containerd,
            "changes": report.changes,
            "updates": report.updates,
            "left": report.left,
            "errors": report.errors,
            "partial": report.partial,
            "not_checked": report.not_checked,
            "rollback": Outlook::new(report),
            "last_upgrade": last,
        })
    }
}
