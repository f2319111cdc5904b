//! The moments at which the cluster of a task is chosen.

use serde_json::{Map, Value as Json};

use super::invocation::Invocation;
use crate::actions::{Context, Declaration, Error, Failure, cluster_choice};

/// Prepares a task whose module has the argument `kubeconfig`. kup-play's own modules get their cluster here, because
/// it is locked before they run.
pub(super) async fn choose_for_task(
    invocation: &mut Invocation,
    context: &mut Context,
) -> Result<(), Failure> {
    let (module, names, arguments) = match invocation {
        Invocation::Action { spec, arguments, .. } => (spec.declaration, spec.arguments, arguments),
        Invocation::Module { spec, arguments }
            if spec.declaration.quirks.connects_with.is_some() =>
        {
            (spec.declaration, spec.arguments, arguments)
        }
        _ => return Ok(()),
    };
    if !names().contains(&"kubeconfig") {
        return Ok(());
    }

    let failure = |error: Error| Failure::new(error.message());
    cluster_choice::find_local_kubeconfig(&module, arguments, context).map_err(failure)?;
    if module.quirks.connects_with.is_none() {
        choose(&module, arguments, context).await.map_err(failure)?;
    }
    Ok(())
}

/// Chooses the cluster of an action of kubernetes.core. Each attempt does that, because a task may wait for its kubeconfig.
pub(super) async fn choose_for_attempt(
    invocation: &Invocation,
    context: &mut Context,
) -> Result<(), Error> {
    match invocation {
        Invocation::Action { spec, arguments, .. }
            if spec.declaration.quirks.connects_with.is_some() =>
        {
            choose(&spec.declaration, arguments, context).await
        }
        _ => Ok(()),
    }
}

async fn choose(
    module: &Declaration,
    arguments: &Map<String, Json>,
    context: &mut Context,
) -> Result<(), Error> {
    // Boxed, because the future of every task would otherwise have its size.
    let choice = Box::pin(cluster_choice::choose(module, arguments, context)).await?;
    (context.access, context.api) = (choice.access, choice.api);
    Ok(())
}
