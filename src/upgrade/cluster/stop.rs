//! Stops a run at a point where nothing is half done.

use crate::actions::keyboard::Keyboard;
use crate::actions::{Context, Error, Failure, Milestone, hinted, interrupted};
use crate::events::Event;
use crate::journal::Interruption;
use crate::terminal::is_yes;
use crate::upgrade::cluster::ClusterContext;

/// Returns the result with which a task stops the run. It can be resumed as after Ctrl-C.
pub(crate) fn stop(context: &Context, reason: String) -> Error {
    failure(context, reason).with_milestones([Milestone::Stopped]).into()
}

/// Returns the result with which a task stops a run whose pod is on the node that it has to drain.
pub(crate) fn leave_node(context: &Context, node: &str) -> Error {
    let reason = format!(
        "kup-play runs on node {node}, which is to be drained: resume the run on another node"
    );
    failure(context, reason).with_milestones([Milestone::Stopped, Milestone::LeavesNode]).into()
}

fn failure(context: &Context, reason: String) -> Failure {
    context.clusters().guard.note(&context.session.events, reason);
    if let Some(activity) = &context.clusters().setup.activity {
        activity.stop();
    }
    interrupted(Interruption::User)
}

/// Stops the run if a person has asked for that with `kup-play stop`. `batch` names the nodes that would be next.
pub(crate) async fn if_requested(context: &Context, batch: &str) -> Result<(), Error> {
    match context.clusters().guard.stop_request().await {
        Some(person) => {
            Err(stop(context, format!("stopping before {batch}, as {person} has requested")))
        }
        None => Ok(()),
    }
}

/// Stops the run unless the user confirms the next batch.
pub(crate) async fn unless_confirmed(context: &Context, batch: &str) -> Result<(), Error> {
    let unreadable = |error| Error::failed(format!("cannot read from the terminal: {error}"));
    let Some(mut keyboard) = Keyboard::acquire().await.map_err(unreadable)? else {
        return Err(Error::Failed(hinted!(
            "cannot ask before {batch}: there is no terminal";
            hint: "run in a terminal, or without ask_before_batch; kup-play stop works from anywhere"
        )));
    };

    let text = format!("Next: {batch}. Type yes to continue, or anything else to stop here: ");
    context.session.events.emit(Event::Asked { text });
    let (answer, was_interrupted) = keyboard.line(true).await.map_err(unreadable)?;
    drop(keyboard);
    if !was_interrupted && is_yes(&answer) {
        return Ok(());
    }
    Err(stop(context, format!("stopping before {batch}, which was not confirmed")))
}
