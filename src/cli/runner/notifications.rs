//! The variable `notifications`.

use super::cluster_name::cluster_name;
use crate::engine::{self, Prepared};
use crate::report::Reporter;
use crate::template;
use crate::upgrade::report::{Notifier, Target};

/// Creates the reporter for the variable `notifications`. A check sends none, and a rehearsal has a variable of its own.
pub(crate) fn reporter(
    prepared: &Prepared,
    is_rehearsal: bool,
) -> Result<Option<Box<dyn Reporter>>, String> {
    if prepared.settings.check {
        return Ok(None);
    }
    let targets = match targets(
        prepared,
        if is_rehearsal { "rehearse_notifications" } else { "notifications" },
    ) {
        Ok(targets) => targets,
        // Other playbooks may have a variable of this name for themselves.
        Err(_) if prepared.settings.used_settings.is_none() => return Ok(None),
        Err(error) => return Err(error),
    };
    let run = prepared.recording.as_ref().map(|recording| recording.journal.id().to_owned());
    Ok((!targets.is_empty()).then(|| -> Box<dyn Reporter> {
        Box::new(Notifier::start(targets, run, cluster_name(prepared)))
    }))
}

fn targets(prepared: &Prepared, name: &str) -> Result<Vec<Target>, String> {
    let value = engine::run_variable(prepared, name).map_err(|error| error.to_string())?;
    Target::read(template::to_json(&value).map_err(|error| error.to_string())?)
}
