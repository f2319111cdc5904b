//! The user's consent to a restore of etcd, which loses later writes. `--yes` alone does not give it.

use super::{Case, Plan, World, stopped};
use crate::actions::{Context, Error};
use crate::upgrade::options::{CONFIRMED_BY_YES, quoted};

/// Returns the reason to stop if nobody has chosen the plan's restore, and nobody will be asked. It reads variables and not
/// arguments, so that it also applies to copies of earlier playbooks.
pub(super) fn refusal(
    context: &Context,
    world: &World,
    plan: &Plan,
) -> Result<Option<String>, Error> {
    if plan.case != Case::C || world.case == Some(Case::C) || stopped::is_same_restore(world, plan)
    {
        return Ok(None);
    }

    let evaluate = |expression: &str| {
        let value = context.templar.evaluate(expression, None, &context.scope);
        value.map_err(|error| Error::failed(error.to_string()))
    };
    let is_set = |name: &str| evaluate(&format!("{name} | default(false) | bool"));
    if !is_set(CONFIRMED_BY_YES)?.is_true() || is_set("rollback_may_restore")?.is_true() {
        return Ok(None);
    }

    let mut command = format!(
        "kup-play rollback --yes -e rollback_may_restore=true{}",
        context.repeated_options()
    );
    for (option, variable) in [
        ("--to ", "rollback_version"),
        ("--prefer ", "rollback_prefer"),
        ("--limit ", "ansible_limit"),
        ("-e rollback_backup=", "rollback_backup"),
    ] {
        let value = evaluate(&format!("{variable} | default('', true)"))?.to_string();
        if !value.is_empty() {
            command += &format!(" {option}{}", quoted(&value));
        }
    }

    Ok(Some(format!(
        "it needs a restore of etcd (case C), which --yes does not confirm: {}\n  \
         the snapshot is from {}: {}\n\
         hint: to accept that, add -e rollback_may_restore=true or -e rollback_case=C:\n  {command}",
        plan.reasons.join("; "),
        plan.taken,
        plan.losses.as_deref().unwrap_or("everything written since then would be lost"),
    )))
}
