//! Tasks with `async`: starts a job on the host and polls it until it has finished.

use std::time::{Duration, Instant};

use serde_json::{Map, Value as Json, json};

use super::HostTask;
use super::connection::variable_or_setting;
use super::invocation::{self, Invocation};
use super::keywords::render_number;
use crate::actions::{Context, Error, Failure};
use crate::engine::result::{self, Result as TaskResult};
use crate::events::Event;
use kup_host::agent::protocol::Job;
use kup_host::deadline;
use kup_host::module_utils::Module;
use kup_host::modules::async_status::AsyncStatus;

/// Values of a task's `async` and `poll`.
pub(super) struct AsyncOptions {
    /// Time limit of the task in seconds.
    limit: u64,
    /// Interval between polls in seconds; 0 does not wait for the job.
    poll: f64,
    /// Value of `ansible_async_dir`.
    directory: Option<String>,
}

impl HostTask<'_> {
    /// Returns None for a task that runs synchronously.
    pub(super) fn async_options(&self, context: &Context) -> Result<Option<AsyncOptions>, Failure> {
        let templar = self.services.templar();
        let Some(node) = &self.task.async_ else {
            return Ok(None);
        };
        let limit = render_number(templar, node, &context.scope, "async")?;
        if limit < 1.0 {
            return Ok(None);
        }
        let poll = match &self.task.poll {
            Some(node) => render_number(templar, node, &context.scope, "poll")?,
            None => self.services.settings.poll_interval,
        };
        let directory = variable_or_setting(
            &self.services.settings,
            templar,
            &context.scope,
            "ansible_async_dir",
        )?;
        Ok(Some(AsyncOptions { limit: limit as u64, poll: poll.max(0.0), directory }))
    }

    /// Starts the job, and waits for it unless `poll` is 0.
    pub(super) async fn run_async(
        &self,
        options: &AsyncOptions,
        invocation: &Invocation,
        context: &Context,
    ) -> TaskResult {
        match self.start_and_poll(options, invocation, context).await {
            Ok(result) => result,
            Err(error) => result::flatten(Err(error), false),
        }
    }

    async fn start_and_poll(
        &self,
        options: &AsyncOptions,
        invocation: &Invocation,
        context: &Context,
    ) -> Result<TaskResult, Error> {
        let Some((module, arguments, files)) = invocation::request(invocation) else {
            let module = &self.task.written_module;
            return Err(Error::failed(format!("This action ({module}) does not support async.")));
        };
        let job = Job { limit: options.limit, directory: options.directory.clone() };
        let started = context.job(module, arguments, files, job).await?;
        let id = started.result.get("ansible_job_id").and_then(Json::as_str).unwrap_or_default();
        let id = id.to_owned();
        if options.poll == 0.0 {
            return Ok(result::flatten(Ok(started), false));
        }
        let ended = self.poll_job(options, context, &id).await;
        self.emit(context, &id, |jid, host| match &ended {
            Some(result) if is_done(result) && !result::flag(result, "failed") => {
                Event::AsyncOk { host, jid }
            }
            _ => Event::AsyncFailed { host, jid },
        });
        match ended {
            Some(result) if is_done(&result) => {
                // The host no longer needs the job's files, because the result has arrived.
                self.job_status(context, options, &id, [("mode", json!("cleanup"))]).await;
                Ok(result)
            }
            other => {
                let limit = options.limit;
                Err(Failure::new(format!(
                    "async task did not complete within the requested time - {limit}s"
                ))
                .with("async_result", other.unwrap_or_default())
                .into())
            }
        }
    }

    /// Polls the job until it has finished or its time limit has expired. Returns its last status.
    async fn poll_job(
        &self,
        options: &AsyncOptions,
        context: &Context,
        id: &str,
    ) -> Option<TaskResult> {
        let mut left = options.limit as f64;
        let mut last = None;
        while left > 0.0 {
            let result = self.poll_once(options, context, id).await;
            let finished = is_done(&result);
            let lost = result::flag(&result, "unreachable");
            last = Some(result).filter(|_| !lost).or(last);
            if finished {
                break;
            }
            left -= options.poll;
            self.emit(context, id, |jid, host| Event::AsyncPoll { host, jid, finished: 0 });
        }
        last
    }

    /// Returns the status of the job when it has finished, or else after the interval of `poll`.
    async fn poll_once(&self, options: &AsyncOptions, context: &Context, id: &str) -> TaskResult {
        let due = deadline::after(Duration::try_from_secs_f64(options.poll).unwrap_or_default());
        let result = self.job_status(context, options, id, [("_wait", json!(options.poll))]).await;
        let is_answer = result.contains_key("finished");
        if is_done(&result) || is_answer && Instant::now() >= due {
            return result;
        }
        // The job may have interrupted the connection, for example by restarting the network.
        tokio::time::sleep_until(due.into()).await;
        self.job_status(context, options, id, []).await
    }

    async fn job_status<const N: usize>(
        &self,
        context: &Context,
        options: &AsyncOptions,
        id: &str,
        more: [(&str, Json); N],
    ) -> TaskResult {
        let mut arguments = Map::new();
        arguments.insert("jid".to_owned(), json!(id));
        arguments.extend(more.map(|(name, value)| (name.to_owned(), value)));
        if let Some(directory) = &options.directory {
            arguments.insert("_async_dir".to_owned(), json!(directory));
        }
        let module = AsyncStatus::DECLARATION.name;
        let outcome = context.module(module, arguments, Vec::new()).await;
        context.keep_outcome(&outcome);
        result::flatten(outcome, false)
    }

    fn emit(&self, context: &Context, id: &str, event: impl Fn(String, String) -> Event) {
        let events = &self.services.events;
        events.emit(event(id.to_owned(), context.host.clone()));
    }
}

fn is_done(result: &TaskResult) -> bool {
    result.get("finished") == Some(&json!(1))
}
