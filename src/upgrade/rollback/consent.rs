//! The user's consent to a restore of etcd, which loses later writes. Only `rollback_may_restore` or the prompt gives it.

use std::io::{self, IsTerminal};

use super::{Case, Plan, World, stopped};
use crate::actions::{Context, Error};
use crate::upgrade::cluster::ClusterContext;
use crate::upgrade::options::quoted;
use kup_host::module_utils::args::{Flag, Text};

/// Returns the reason to stop if nobody has accepted the plan's restore, and nobody will be asked.
pub(super) fn refusal(
    context: &Context,
    world: &World,
    plan: &Plan,
) -> Result<Option<String>, Error> {
    if plan.case != Case::C
        || stopped::is_same_restore(world, plan)
        || is_set(context, "rollback_may_restore")?
        || !lacks_prompt(context)?
    {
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
        ("-e rollback_case=", "rollback_case"),
    ] {
        let Text(value) = context.setting(variable)?.unwrap_or_default();
        if !value.is_empty() {
            command += &format!(" {option}{}", quoted(&value));
        }
    }

    Ok(Some(format!(
        "it needs a restore of etcd, which --yes does not confirm: {}\n  \
         the snapshot is from {}: {}\n\
         hint: to accept that, answer the prompt on a terminal, or add -e rollback_may_restore=true:\n  {command}",
        plan.reasons.join("; "),
        plan.taken,
        plan.losses.as_deref().unwrap_or("everything written since then would be lost"),
    )))
}

/// Returns whether the run would go on without a prompt, or cannot show one.
fn lacks_prompt(context: &Context) -> Result<bool, Error> {
    if context.clusters().setup.is_question {
        return Ok(false);
    }

    // An automatic rollback computes this setting from the plan, so it has no value yet. The prompt renders it again, and fails for
    // an error.
    if matches!(is_set(context, "rollback_confirm"), Ok(true)) {
        return Ok(true);
    }

    // An automatic rollback stops at its prompt instead, where a resumed run can continue.
    let run = context.clusters().run();
    let has_own_prompt = run.is_procedure && !run.is_rolling_back;
    Ok(has_own_prompt && !context.check && !io::stdin().is_terminal())
}

fn is_set(context: &Context, variable: &str) -> Result<bool, Error> {
    Ok(context.setting(variable)?.is_some_and(|Flag(is_set)| is_set))
}
