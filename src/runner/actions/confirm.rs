//! Module `confirm`: asks the user before something is changed.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;

use super::keyboard::{Key, Keyboard};
use super::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Milestone, Outcome,
    Repeat,
};
use crate::events::Event;
use crate::terminal::is_yes;
use kup_host::module_utils::Proof;
use kup_host::module_utils::args::{Flag, Number};

/// Asks the user once for all hosts, and fails unless the answer is yes. In check mode, asks nothing.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Confirm {
    /// Description of what is about to happen, as a sentence.
    question: String,
    /// The user has confirmed in advance. Default: false.
    #[serde(default)]
    confirmed: Flag,
    /// Variable with which the user can do that, for the message of the failure. Default: none.
    variable: Option<String>,
    /// Instead of asking, leave the user this many seconds for Ctrl-C; without a terminal, continue at once. Default: ask.
    countdown: Option<Number>,
    /// Continue at once if there is no terminal to ask on. Default: false.
    #[serde(default)]
    optional: Flag,
}

impl Action for Confirm {
    const DECLARATION: Declaration =
        Declaration::new("confirm", Repeat::Reads, Locking::None, ClusterEffect::None);
    const ONCE: bool = true;
    const INTERRUPTIBLE: bool = true;

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        let confirmed = Outcome::default().with_proofs(self.variable.clone().map(Proof::Confirmed));
        if self.confirmed.0 || context.check {
            return Ok(confirmed);
        }
        let unreadable = |error| Error::failed(format!("cannot read from the terminal: {error}"));
        let reason = match (Keyboard::acquire().await.map_err(unreadable)?, self.countdown) {
            (None, Some(_)) => return Ok(confirmed),
            (None, None) if self.optional.0 => return Ok(confirmed),
            (None, None) => ", because there is no terminal to ask on",
            (Some(mut keyboard), Some(Number(seconds))) => {
                context.ask(format!(
                    "{} Press Ctrl-C within {seconds} seconds to cancel.",
                    self.question.trim()
                ));
                let time = Duration::from_secs(seconds.try_into().unwrap_or(0));
                let cancelled =
                    async { while !matches!(keyboard.key().await, Key::CtrlC | Key::End) {} };
                if tokio::time::timeout(time, cancelled).await.is_err() {
                    return Ok(confirmed);
                }
                ""
            }
            (Some(mut keyboard), None) => {
                let text = format!("{} Type yes to continue: ", self.question.trim());
                context.session.events.emit(Event::Asked { text });
                let (answer, was_interrupted) = keyboard.line(true).await.map_err(unreadable)?;
                if !was_interrupted && is_yes(&answer) {
                    return Ok(confirmed);
                }
                ""
            }
        };
        let advance = self.variable.map(|name| format!(" (-e {name}=true confirms in advance)"));
        let msg =
            format!("nothing was changed: not confirmed{reason}{}", advance.unwrap_or_default());
        Err(Failure { milestones: [Milestone::Declined].into(), ..Failure::new(msg) }.into())
    }
}
