//! The moments at which the run's extension prepares a task.

use super::invocation::Invocation;
use crate::actions::{Context, Error, Failure};

/// Prepares a task whose module has the argument `kubeconfig`.
pub(super) async fn prepare_task(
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

    let session = context.session.clone();
    let prepared = session.extension.prepare_task(&module, arguments, context).await;
    prepared.map_err(|error| Failure::new(error.message()))
}

/// Prepares an attempt of an action of kubernetes.core.
pub(super) async fn prepare_attempt(
    invocation: &Invocation,
    context: &mut Context,
) -> Result<(), Error> {
    match invocation {
        Invocation::Action { spec, arguments, .. }
            if spec.declaration.quirks.connects_with.is_some() =>
        {
            let session = context.session.clone();
            session.extension.prepare_attempt(&spec.declaration, arguments, context).await
        }
        _ => Ok(()),
    }
}
