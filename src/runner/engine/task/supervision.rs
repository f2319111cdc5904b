//! The part that the run's supervisor takes in a task.

use super::HostTask;
use super::invocation::Invocation;
use crate::actions::{Context, Effect, Failure, Outcome};
use crate::engine::result::{self, Result as TaskResult};
use crate::engine::supervisor::{Call, Supervisor};
use crate::vars::TaskScope;

impl HostTask<'_> {
    /// Fails if the supervisor does not let the module run.
    pub(super) fn ask_supervisor(
        &self,
        invocation: &Invocation,
        context: &Context,
        scope: &TaskScope,
    ) -> Result<(), Failure> {
        let Some((supervisor, call)) = self.supervised(invocation, context, scope) else {
            return Ok(());
        };
        let milestones = supervisor.admit(&call)?;
        context.keep_outcome(&Ok(Outcome::default().with_milestones(milestones)));
        Ok(())
    }

    /// Passes the proofs of an attempt to the supervisor. They are the module's own: `failed_when`
    /// cannot turn a failed backup into one that is done.
    pub(super) fn tell_supervisor(
        &self,
        invocation: &Invocation,
        context: &Context,
        scope: &TaskScope,
        result: &TaskResult,
    ) -> Result<(), Failure> {
        let Some((supervisor, call)) = self.supervised(invocation, context, scope) else {
            return Ok(());
        };
        if ["failed", "skipped", "unreachable"].iter().any(|flag| result::flag(result, flag)) {
            return Ok(());
        }

        for change in supervisor.changes(&call, context.take_proofs())? {
            context.effect(Effect::State(change));
        }
        Ok(())
    }

    fn supervised<'a>(
        &'a self,
        invocation: &'a Invocation,
        context: &Context,
        scope: &'a TaskScope,
    ) -> Option<(&'a dyn Supervisor, Call<'a>)> {
        let supervisor = self.services.settings.supervisor_of(self.task.span.path())?;
        let (needs, arguments) = match invocation {
            Invocation::Action { spec, arguments, .. } => (spec.needs, arguments),
            Invocation::Module { spec, arguments } => (spec.needs, arguments),
            _ => return None,
        };
        let module = invocation.declaration().name;
        Some((supervisor, Call { module, arguments, needs, scope, check: context.check }))
    }
}
