//! Errors of commands.

use std::fmt::Display;

use crate::engine::LoadError;
use crate::exit_code;

pub(crate) type CommandResult<T = ()> = Result<T, CommandError>;

/// The reason why a command ends early, or with another status than 0.
#[derive(Debug)]
pub(crate) struct CommandError {
    code: u8,
    /// `None` if the command has printed its result, or the cause.
    message: Option<String>,
    hint: Option<String>,
}

impl CommandError {
    /// The command has printed findings that are errors.
    pub(crate) const FINDINGS: Self = Self::exit(exit_code::FAILED);

    /// Creates an error other than a failed task.
    pub(crate) fn new(message: impl Display) -> Self {
        Self { message: Some(message.to_string()), ..Self::exit(exit_code::ERROR) }
    }

    /// Creates the error for options that cannot be used.
    pub(crate) fn from_options(message: impl Display) -> Self {
        Self { code: exit_code::OPTIONS, ..Self::new(message) }
    }

    /// Ends a command that has nothing more to print.
    pub(crate) const fn exit(code: u8) -> Self {
        Self { code, message: None, hint: None }
    }

    pub(crate) fn with_hint(self, hint: impl Into<String>) -> Self {
        Self { hint: Some(hint.into()), ..self }
    }

    /// Returns the error as JSON, unless the command has only ended early. Causes that were printed before are not in it.
    pub(crate) fn document(&self) -> Option<serde_json::Value> {
        let Self { code, message, hint } = self;
        (*code != 0).then(|| serde_json::json!({"result": "failed", "exit_code": code, "error": message, "hint": hint}))
    }

    /// Prints the error, and returns the exit code.
    pub(crate) fn report(self) -> u8 {
        if let Some(message) = self.message {
            eprintln!("ERROR! {message}");
        }
        if let Some(hint) = self.hint {
            eprintln!("hint: {hint}");
        }
        self.code
    }
}

impl From<anyhow::Error> for CommandError {
    fn from(error: anyhow::Error) -> Self {
        Self::new(format!("{error:#}"))
    }
}

impl From<LoadError> for CommandError {
    fn from(error: LoadError) -> Self {
        Self { code: error.exit_code(), ..Self::new(error) }
    }
}

impl From<String> for CommandError {
    fn from(message: String) -> Self {
        Self::new(message)
    }
}

/// Returns the result of a command whose run has ended with this exit code.
pub(crate) fn exit_with(code: u8) -> CommandResult {
    if code == 0 { Ok(()) } else { Err(CommandError::exit(code)) }
}

/// Prints the error of a result, if it has one, and returns the exit code.
pub(crate) fn report(result: CommandResult) -> u8 {
    result.map_or_else(CommandError::report, |()| 0)
}
