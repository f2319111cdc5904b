//! Validates a new file with a command before it replaces the existing one.

use std::path::Path;

use super::args::Text;
use super::process::{Output, Process};
use super::shell_words::{expand_user, expand_variables, split};
use super::{Context, Failure};

/// Runs the `validate` command on a new file and returns its output; `None` if there is no command.
/// No shell is involved, but `~` and `$NAME` are expanded.
pub fn run(
    command: Option<&Text>,
    path: &Path,
    context: &Context,
) -> Result<Option<Output>, Failure> {
    let Some(command) = command.filter(|command| !command.0.is_empty()) else {
        return Ok(None);
    };
    if !command.0.contains("%s") {
        return Err(Failure::new(format!("validate must contain %s: {}", command.0)));
    }
    let words = split(&command.0).map_err(Failure::new)?;
    let (name, environment) = (path.to_string_lossy(), &context.environment);
    let mut words = words.iter().map(|word| {
        expand_user(&expand_variables(word, environment), environment).replace("%s", &name)
    });
    let program = words.next().unwrap_or_default();
    Process::new(program).args(words).in_context(context).run().map(Some)
}

/// Fails with the output of the command if it rejects the file.
pub fn check(command: Option<&Text>, path: &Path, context: &Context) -> Result<(), Failure> {
    match run(command, path, context)? {
        Some(output) if !output.success() => Err(failure(&output)),
        _ => Ok(()),
    }
}

pub fn failure(output: &Output) -> Failure {
    Failure::new(format!("failed to validate: rc:{} error:{}", output.rc, output.stderr))
}
