//! Module `raw`: runs a command over the connection, without the agent.

use schemars::JsonSchema;
use serde::Deserialize;

use super::{
    Action, ClusterEffect, Context, Declaration, Error, Failure, Locking, Outcome, Quirks, Repeat,
};
use kup_host::module_utils::bounded_output;

/// Runs a command in the host's shell and needs nothing else on the host; for hosts that cannot run
/// the agent (yet).
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Raw {
    /// Command line to run.
    #[serde(alias = "cmd")]
    _raw_params: String,
    /// Shell that runs the command. Default: the user's login shell.
    executable: Option<String>,
    /// Accepted for compatibility. As in Ansible, the command always runs.
    #[serde(rename = "creates")]
    _creates: Option<String>,
    /// Accepted for compatibility, like `creates`.
    #[serde(rename = "removes")]
    _removes: Option<String>,
}

impl Action for Raw {
    const DECLARATION: Declaration =
        Declaration::new("raw", Repeat::Command, Locking::None, ClusterEffect::None)
            .with_quirks(Quirks { ignores_unknown_arguments: true, ..Quirks::NONE });
    const FREE_FORM: Option<&'static str> = Some("_raw_params");

    async fn run(self, context: &Context) -> Result<Outcome, Error> {
        if context.check {
            return Ok(Outcome::default().with("skipped", true));
        }
        let command = match &self.executable {
            Some(shell) => format!("{shell} -c {}", quote(&self._raw_params)?),
            None => self._raw_params.clone(),
        };
        let remote = &context.remote;
        let run = remote.pool.raw(&remote.endpoint, remote.become_.as_ref(), &command, &[]);
        let output =
            context.in_time("raw", run).await?.map_err(|error| error.with_host(&remote.host))?;
        let outcome = Outcome::changed(true)
            .with("rc", output.rc)
            .with("stdout_lines", bounded_output::lines(&output.stdout))
            .with("stdout", output.stdout)
            .with("stderr_lines", bounded_output::lines(&output.stderr))
            .with("stderr", output.stderr);
        if output.rc == 0 {
            return Ok(outcome);
        }
        let msg = "non-zero return code".to_owned();
        Err(Failure { msg, changed: true, result: outcome.result, ..Failure::default() }.into())
    }
}

pub(super) fn quote(text: &str) -> Result<String, Error> {
    shlex::try_quote(text)
        .map(std::borrow::Cow::into_owned)
        .map_err(|error| Error::failed(format!("cannot quote the command: {error}")))
}
