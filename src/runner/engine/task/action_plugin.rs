//! Runs an action plugin in Python, and the modules that it asks for.

use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Map, Value as Json, json};
use tokio::sync::{Semaphore, mpsc, oneshot};

use super::HostTask;
use super::invocation::{self, Invocation};
use crate::actions::{self, Context, Error, Failure, Runner};
use crate::engine::result::{self, Result as TaskResult};
use crate::events::PARTIAL;
use crate::journal::Interruption;
use crate::playbook::normalise;
use crate::template::{ActionCall, ActionHost, ModuleCall, Scope, Value};
use crate::transport::ConnectionKind;

/// Limits the plugins that run concurrently: each has a Python process with Ansible's library.
static PROCESSES: Semaphore = Semaphore::const_new(16);

/// An action plugin with the arguments of its task.
pub(crate) struct ActionPlugin {
    pub name: String,
    pub path: PathBuf,
    pub arguments: Map<String, Json>,
    /// Variables of the host that its modules run on.
    pub target_scope: Arc<dyn Scope>,
}

enum Request {
    Module(ModuleCall, oneshot::Sender<TaskResult>),
    Print(String),
}

/// Passes the requests of a plugin from its thread to the task.
struct Requests(mpsc::UnboundedSender<Request>);

impl ActionHost for Requests {
    fn run(&self, call: ModuleCall) -> Option<TaskResult> {
        let (answer, result) = oneshot::channel();
        self.0.send(Request::Module(call, answer)).ok()?;
        result.blocking_recv().ok()
    }

    fn print(&self, text: String) {
        let _ = self.0.send(Request::Print(text));
    }

    fn is_cancelled(&self) -> bool {
        self.0.is_closed()
    }
}

impl HostTask<'_> {
    pub(super) async fn run_plugin(&self, plugin: &ActionPlugin, context: &Context) -> TaskResult {
        let _process = PROCESSES.acquire().await;
        let result = context.in_time(&plugin.name, Box::pin(self.serve(plugin, context))).await;
        result
            .and_then(|result| result)
            .unwrap_or_else(|error| result::flatten(Err(error.partial()), false))
    }

    /// Starts the plugin, and answers its requests. Ctrl-C ends it between two modules.
    async fn serve(&self, plugin: &ActionPlugin, context: &Context) -> Result<TaskResult, Error> {
        let no_log = self.no_log(&context.scope);
        let call = ActionCall {
            name: plugin.name.clone(),
            path: plugin.path.clone(),
            task: context.task.clone(),
            arguments: plugin.arguments.clone(),
            check: context.check,
            diff: context.diff,
            no_log,
            search: context.search.clone(),
            is_local: context.remote.endpoint.connection == ConnectionKind::Local,
        };
        let (sender, mut requests) = mpsc::unbounded_channel();
        let (templar, scope) = (context.templar.clone(), context.scope.clone());
        let python =
            tokio::task::spawn_blocking(move || call.run(&templar, scope, &Requests(sender)));
        loop {
            let request = tokio::select! {
                biased;
                () = self.services.interrupt.wait() => return Err(actions::interrupted(Interruption::User).into()),
                request = requests.recv() => request,
            };
            match request {
                Some(Request::Module(call, answer)) => {
                    let mut result = self.run_module(plugin, call, context).await?;
                    if result::flag(&result, "unreachable") {
                        result.insert(PARTIAL.to_owned(), json!(true));
                        return Ok(result);
                    }
                    let _ = answer.send(result);
                }
                Some(Request::Print(_)) if no_log => {}
                Some(Request::Print(text)) => context.message(text),
                None => break,
            }
        }
        let shown = format!("the action '{}' ({})", plugin.name, plugin.path.display());
        let mut result = match python.await.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(Json::Object(result)) => result,
            Ok(_) => return Err(Error::failed(format!("{shown}: its result is not a dictionary"))),
            Err(reason) => return Err(Error::failed(format!("{shown}: {reason}"))),
        };
        if let Some(note) = context.templar.settings().plugins.announcement(&shown) {
            self.services.warn(note);
        }
        result.entry("changed").or_insert(json!(false));
        result::fail_by_exit_code(&mut result);
        Ok(result)
    }

    async fn run_module(
        &self,
        plugin: &ActionPlugin,
        call: ModuleCall,
        context: &Context,
    ) -> Result<TaskResult, Failure> {
        let context = &mut context.with_check(call.check);
        let mut invocation = self.resolve(plugin, call)?;
        super::extension::prepare_task(&mut invocation, context).await?;
        self.lock(&invocation, context).await?;
        if let Err(error) = super::extension::prepare_attempt(&invocation, context).await {
            return Ok(invocation::task_result(&invocation, Err(error)));
        }
        Ok(match invocation::check_mode_skip(&invocation, context) {
            Some(skipped) => skipped,
            None => invocation::run(&invocation, context, &self.services.interrupt).await,
        })
    }

    /// Finds the module that a plugin asks for, which often has the plugin's own name.
    fn resolve(&self, plugin: &ActionPlugin, call: ModuleCall) -> Result<Invocation, Failure> {
        let ModuleCall { name: written, mut arguments, .. } = call;
        let (services, templar, scope) =
            (self.services, self.services.templar(), &plugin.target_scope);
        let name = normalise(&written);
        let found = services.catalogue.find_module(&name);
        if found.as_ref().is_some_and(|found| !found.null_is_meant) {
            arguments.retain(|_, value| !value.is_null());
        }
        match found.map(|found| (found.run_by(()), found.run)) {
            Some((spec, Runner::Action(action))) => {
                return Ok(Invocation::Action {
                    spec: spec.run_by(action),
                    arguments,
                    rendered: Value::UNDEFINED,
                });
            }
            None if !services.catalogue.is_rejected(&name) => {
                if let Some(module) =
                    templar.settings().plugins.module(&written, None).map_err(Failure::new)?
                {
                    return Invocation::external(
                        services,
                        &name,
                        module.path.clone(),
                        arguments,
                        templar,
                        scope,
                    );
                }
            }
            _ => {}
        }
        Invocation::from_module(services, &name, arguments, templar, scope)
    }
}
