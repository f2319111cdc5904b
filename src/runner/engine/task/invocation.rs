//! Resolves the module of a task, renders its arguments and runs it.

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Map, Value as Json, json};

use super::action_plugin::ActionPlugin;
use super::connection::{text_variable, variable_or_setting};
use super::fact_modules::FactModules;
use super::{skipped_result, versions};
use crate::actions::{self, Context, Failure, OnController, Runner, hinted};
use crate::binary;
use crate::engine::catalogue;
use crate::engine::interrupt::{Interrupt, uncancellable};
use crate::engine::result::{self, Result as TaskResult};
use crate::engine::services::Services;
use crate::journal::Interruption;
use crate::playbook::{Statement, Task, normalise};
use crate::source::{Node, Yaml};
use crate::template::{self, PackedModule, Scope, Templar, TemplateError, Value};
use crate::transport::FileSource;
use kup_host::module_utils::{Declaration, Locking, Repeat, Spec};

/// Key in the result of an item whose failure ends the loop in ansible-core 2.18: an undefined variable in its arguments,
/// or an error in its condition.
pub(super) const ENDS_LOOP: &str = "_ansible_ends_loop";

/// File or role that an include names.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Target {
    /// A file of tasks, with the other arguments of the include.
    Tasks {
        file: String,
        arguments: Map<String, Json>,
    },
    Role {
        name: String,
        arguments: Map<String, Json>,
    },
}

impl Target {
    /// Returns the name of a file of tasks as it is written in the playbook.
    pub(crate) fn file(&self) -> Option<&str> {
        match self {
            Self::Tasks { file, .. } => Some(file),
            Self::Role { .. } => None,
        }
    }
}

/// A task whose module is resolved and whose arguments are rendered.
pub(crate) enum Invocation {
    Action {
        spec: Spec<OnController>,
        arguments: Map<String, Json>,
        /// Arguments before their conversion to JSON: keys of mappings may have other types than
        /// string.
        rendered: Value,
    },
    Module {
        spec: Spec,
        arguments: Map<String, Json>,
    },
    /// The user's own executable, which runs on the host.
    External {
        name: String,
        path: PathBuf,
        /// The module with Ansible's Python library, if it needs that and this machine has it.
        packed: Option<Arc<PackedModule>>,
        /// Python interpreter, if the host's variables define one.
        python: Option<String>,
        arguments: Map<String, Json>,
    },
    Plugin(ActionPlugin),
    /// `gather_facts`
    Facts(FactModules),
    /// `include_tasks` with its file, or `include_role` with its arguments.
    Include(Target),
}

impl Invocation {
    /// Resolves a task. `target_scope` has the variables of the host that it runs on.
    pub(crate) fn new(
        services: &Services,
        task: &Task,
        templar: &Templar,
        scope: &Arc<dyn Scope>,
        target_scope: &Arc<dyn Scope>,
    ) -> Result<Self, Failure> {
        let name = module_name(task, templar, scope)?;
        let found = match services.catalogue.find(&name) {
            Some(found) => found,
            None => module_of_collection(services, task, &name, templar)?,
        };
        let mut given = task.arguments.iter().chain(&task.variable_arguments);
        // The variables of the built-in playbooks take precedence over facts, which a host could forge.
        if given.any(|node| node.as_str().is_some()) && services.settings.used_settings.is_none() {
            services.warn(
                "Using a variable for a task's 'args' is unsafe in some situations (see \
                 https://docs.ansible.com/ansible/devel/reference_appendices/faq.html#argsplat-unsafe)",
            );
        }
        let spec = found.run_by(());
        let (mut arguments, rendered) = render_arguments(task, &spec, templar, scope)?;
        arguments.retain(|name, _| !spec.ignores(name));
        check_arguments(task, &spec, &arguments)?;
        check_no_binary(&spec.declaration, &arguments)?;
        Ok(match found.run {
            Runner::Statement(Statement::IncludeTasks) => {
                let file = arguments.get("file").or_else(|| arguments.get("_raw_params"));
                match file.and_then(Json::as_str) {
                    Some(file) => {
                        let file = file.to_owned();
                        arguments.shift_remove("file");
                        arguments.shift_remove("_raw_params");
                        Self::Include(Target::Tasks { file, arguments })
                    }
                    None => return Err(Failure::new("include_tasks requires a file name")),
                }
            }
            Runner::Statement(Statement::IncludeRole) => {
                let name = arguments.get("name").or_else(|| arguments.get("role"));
                match name.and_then(Json::as_str).map(str::to_owned) {
                    Some(name) => Self::Include(Target::Role { name, arguments }),
                    None => {
                        let missing = "'name' is a required field for include_role.";
                        return Err(Failure::new(missing));
                    }
                }
            }
            Runner::Statement(Statement::GatherFacts) => Self::Facts(FactModules::new(
                services,
                task,
                arguments,
                templar,
                scope,
                target_scope,
            )?),
            Runner::Statement(Statement::Meta | Statement::ImportRole | Statement::ImportTasks) => {
                return Err(Failure::new(format!("{name} tasks are not run on hosts")));
            }
            Runner::Action(action) => {
                Self::Action { spec: spec.run_by(action), arguments, rendered }
            }
            Runner::OnHost => {
                if !spec.null_is_meant {
                    arguments.retain(|_, value| !value.is_null());
                }
                add_from_variables(services, &spec.declaration, &mut arguments, target_scope)?;
                Self::Module { spec, arguments }
            }
            Runner::External(path) if catalogue::is_action(&path) => {
                let name = written_name(task, &name, templar).to_owned();
                Self::Plugin(ActionPlugin {
                    name,
                    path,
                    arguments,
                    target_scope: target_scope.clone(),
                })
            }
            Runner::External(path) => {
                Self::external(services, &name, path, arguments, templar, target_scope)?
            }
        })
    }

    /// Resolves a module that runs on the host, by its short name.
    pub(crate) fn from_module(
        services: &Services,
        name: &str,
        arguments: Map<String, Json>,
        templar: &Templar,
        target_scope: &Arc<dyn Scope>,
    ) -> Result<Self, Failure> {
        let found = services.catalogue.find_module(name).map(|found| (found.run_by(()), found.run));
        match found {
            Some((spec, Runner::OnHost)) => Ok(Self::Module { spec, arguments }),
            Some((_, Runner::External(path))) => {
                Self::external(services, name, path, arguments, templar, target_scope)
            }
            _ => Err(Failure::new(format!(
                "The module {name} was not found in configured module paths"
            ))),
        }
    }

    /// Returns the declaration of the module.
    pub(crate) fn declaration(&self) -> Declaration {
        match self {
            Self::Action { spec, .. } => spec.declaration,
            Self::Module { spec, .. } => spec.declaration,
            Self::External { .. } | Self::Plugin(_) | Self::Facts(_) | Self::Include(_) => {
                Declaration::EXTERNAL
            }
        }
    }

    pub(super) fn external(
        services: &Services,
        name: &str,
        path: PathBuf,
        arguments: Map<String, Json>,
        templar: &Templar,
        target_scope: &Arc<dyn Scope>,
    ) -> Result<Self, Failure> {
        let plugins = &templar.settings().plugins;
        let packed = match catalogue::needs_library(&path) {
            true => plugins.module(name, Some(&path)).map_err(Failure::new)?,
            false => None,
        };
        if packed.is_some()
            && let Some(note) =
                plugins.announcement(&format!("the module '{name}' ({})", path.display()))
        {
            services.warn(note);
        }
        let python = variable_or_setting(
            &services.settings,
            templar,
            target_scope,
            "ansible_python_interpreter",
        );
        let python = python.ok().flatten().filter(|name| !name.starts_with("auto"));
        Ok(Self::External { name: name.to_owned(), path, packed, python, arguments })
    }
}

/// Adds the arguments that the variables of a host, or the settings, have for a module.
fn add_from_variables(
    services: &Services,
    module: &Declaration,
    arguments: &mut Map<String, Json>,
    scope: &Arc<dyn Scope>,
) -> Result<(), Failure> {
    let templar = services.templar();
    if let Some((argument, variable)) = module.quirks.argument_from_variable
        && arguments.get(argument).is_none_or(|given| given == "auto")
        && let Some(value) = variable_or_setting(&services.settings, templar, scope, variable)?
    {
        arguments.insert(argument.to_owned(), json!(value));
    }
    if module.quirks.command_arguments == Some(true)
        && let Some(shell) = text_variable(templar, scope, &["ansible_shell_executable"])?
        && shell != "/bin/sh"
    {
        arguments.entry("executable").or_insert(json!(shell));
    }
    Ok(())
}

/// Returns an action or a module in Python of an installed collection, or of Ansible itself.
fn module_of_collection(
    services: &Services,
    task: &Task,
    name: &str,
    templar: &Templar,
) -> Result<Spec<Runner>, Failure> {
    let error = |help: String| {
        let error = task.span.error(format!("kup-play has no module '{name}'"));
        Failure::new(error.with_help(help).to_string())
    };
    if services.catalogue.is_rejected(name) {
        return Err(error("the settings reject it".to_owned()));
    }
    let (written, plugins) = (written_name(task, name, templar), &templar.settings().plugins);
    if let Some(path) = plugins.find_action(written).map_err(error)? {
        return Ok(Spec::EXTERNAL.run_by(Runner::External(path)));
    }
    match plugins.module(written, None) {
        Ok(Some(module)) => Ok(Spec::EXTERNAL.run_by(Runner::External(module.path.clone()))),
        Ok(None) => Err(error(
            "install ansible-core and the module's collection on this machine, or put an executable of that name into \
             library/ next to the playbook"
                .to_owned(),
        )),
        Err(reason) => Err(error(reason)),
    }
}

/// Returns the name of the task's module with its collection, unless it is a template.
fn written_name<'a>(task: &'a Task, name: &'a str, templar: &Templar) -> &'a str {
    match &task.full_module {
        Some(full) => full,
        None if templar.is_template(&task.written_module) => name,
        None => &task.written_module,
    }
}

/// Returns the name of the task's module, which may be a template (`action: "{{ ansible_pkg_mgr }}
/// name=x"`).
fn module_name<'a>(
    task: &'a Task,
    templar: &Templar,
    scope: &Arc<dyn Scope>,
) -> Result<Cow<'a, str>, Failure> {
    if !templar.is_template(&task.module) {
        return Ok(Cow::Borrowed(&task.module));
    }
    let node = Node::new(Yaml::Str(task.module.clone()), task.span.clone());
    let name = templar.render(&node, scope).map_err(Failure::from)?;
    Ok(Cow::Owned(normalise(template::python_text(&name).trim())))
}

/// Checks the names of the arguments. Arguments from a template could not be checked when the
/// playbook was loaded.
fn check_arguments(task: &Task, spec: &Spec, arguments: &Map<String, Json>) -> Result<(), Failure> {
    let known = (spec.arguments)();
    let unknown: Vec<&str> =
        arguments.keys().map(String::as_str).filter(|name| !known.contains(name)).collect();
    if known.is_empty() || unknown.is_empty() {
        return Ok(());
    }
    let module = &task.written_module;
    if let ["_raw_params"] = &*unknown {
        let text = arguments.get("_raw_params").and_then(Json::as_str).unwrap_or_default();
        return Err(Failure::new(format!(
            "invalid or malformed argument: '{text}'; only modules with a free form accept text \
             that is not name=value"
        )));
    }
    if spec.declaration.quirks.command_arguments == Some(true) {
        // Ansible does not list the supported arguments, because they are those of `command`.
        let (name, unknown) = (spec.declaration.name, unknown.join(", "));
        return Err(Failure::new(format!("Unsupported parameters for ({name}) module: {unknown}")));
    }
    if spec.declaration.quirks.calls_arguments_options {
        let unknown = unknown.join(",");
        return Err(Failure::new(format!("Invalid options for {module}: {unknown}")));
    }
    let mut supported: Vec<&str> =
        known.iter().copied().filter(|name| !name.starts_with('_')).collect();
    supported.sort_unstable();
    Err(Failure::new(format!(
        "Unsupported parameters for ({module}) module: {}. Supported parameters include: {}.",
        unknown.join(", "),
        supported.join(", ")
    )))
}

/// Refuses bytes that are not UTF-8 where the module would write other ones.
fn check_no_binary(module: &Declaration, arguments: &Map<String, Json>) -> Result<(), Failure> {
    if module.repeat == Repeat::InRun || module.quirks.sets_variables {
        return Ok(());
    }
    let is_taken =
        |name: &str, value: &Json| module.quirks.binary == Some(name) && value.is_string();
    match arguments.iter().find(|(name, value)| !is_taken(name, value) && binary::has_binary(value))
    {
        None => Ok(()),
        Some((name, _)) => Err(hinted!(
            "cannot pass the argument '{name}': it has bytes that are not UTF-8";
            hint: "write them with copy or template, or leave them in Base64"
        )),
    }
}

/// Creates the failure of an argument that cannot be rendered, in Ansible's words. The explanation
/// names the undefined variable and its location.
pub(crate) fn argument_failure(error: TemplateError) -> Failure {
    let undefined = error.undefined;
    let mut failure = Failure::from(error);
    if undefined {
        failure.msg =
            format!("The task includes an option with an undefined variable.. {}", failure.msg);
        failure = failure.with(ENDS_LOOP, true);
    }
    failure
}

fn render_arguments(
    task: &Task,
    spec: &Spec,
    templar: &Templar,
    scope: &Arc<dyn Scope>,
) -> Result<(Map<String, Json>, Value), Failure> {
    let failure = argument_failure;
    let explained = |error| failure(skipped_result::explain(error, scope));
    let mut arguments = Map::new();
    let mut rendered = Value::UNDEFINED;
    let unrendered = conditions(task, spec).or_else(|| applied_keywords(task));
    let given = task.arguments.as_ref().map(|given| match &unrendered {
        Some((argument, _)) => Cow::Owned(given.without(argument)),
        None => Cow::Borrowed(given),
    });
    for node in
        task.default_arguments.iter().chain(&task.variable_arguments).chain(given.as_deref())
    {
        let value = if spec.declaration.quirks.sets_variables {
            templar.render_variables(node, scope).map_err(explained)?
        } else {
            let value = templar.render_arguments(node, scope).map_err(explained)?;
            versions::warn_about_modes(templar, node, &value, scope);
            value
        };
        rendered = value.clone();
        match template::to_json(&value).map_err(failure)? {
            Json::Object(map) => {
                arguments.extend(map);
                if spec.declaration.quirks.displays
                    && let Some(msg) = value.get_attr("msg").ok().filter(Value::is_tuple)
                {
                    arguments.insert("msg".to_owned(), json!(template::python_text(&msg)));
                }
            }
            Json::Null => {}
            other => {
                let error = node.span.error(format!("arguments must be a mapping, not {other}"));
                return Err(Failure::new(error.to_string()));
            }
        }
    }
    if let Some((argument, written)) = unrendered {
        arguments.insert(argument.to_owned(), written);
    }
    let is_template = |argument: &str| {
        let written =
            task.arguments.as_ref().and_then(|arguments| arguments.get(argument)?.as_str());
        written.is_some_and(|text| templar.is_template(text))
    };
    if spec.declaration.quirks.expression.is_some_and(is_template) {
        arguments.insert("_rendered".to_owned(), json!(true));
    }
    if let Some(node) = &task.free_form {
        let value = templar.render(node, scope).map_err(explained)?;
        let name = spec.free_form.unwrap_or("_raw_params");
        let text = match template::to_json(&value).map_err(failure)? {
            Json::String(text) => json!(text),
            other => json!(template::python_text(&template::from_json(&other))),
        };
        arguments.insert(name.to_owned(), text);
    }
    Ok((arguments, rendered))
}

/// Returns the argument with conditions, if they are written as a list. The action evaluates them one
/// by one, like `when`, so an error in a template is not reported before its turn.
fn conditions(task: &Task, spec: &Spec) -> Option<(&'static str, Json)> {
    let argument = spec.declaration.quirks.conditions?;
    let Yaml::Seq(conditions) = &task.arguments.as_ref()?.get(argument)?.value else { return None };
    let plain = |node: &Node| match &node.value {
        Yaml::Str(text) => Some(json!(text)),
        Yaml::Bool(value) => Some(json!(value)),
        _ => None,
    };
    let conditions = conditions.iter().map(plain).collect::<Option<Vec<_>>>()?;
    Some((argument, conditions.into()))
}

/// Returns the argument `apply` of an include as it is written. Each included task renders these keywords itself.
fn applied_keywords(task: &Task) -> Option<(&'static str, Json)> {
    let keywords = task.arguments.as_ref().filter(|_| task.is_include())?.get("apply")?;
    Some(("apply", keywords.to_json()))
}

/// Returns the result in check mode of a module that does not support it and would change the host.
pub(crate) fn check_mode_skip(invocation: &Invocation, context: &Context) -> Option<TaskResult> {
    match invocation {
        Invocation::External { name, path, .. }
            if context.check && !catalogue::has_check_mode(path) =>
        {
            Some(TaskResult::from_iter([
                ("changed".to_owned(), json!(false)),
                ("skipped".to_owned(), json!(true)),
                (
                    "msg".to_owned(),
                    json!(format!("remote module ({name}) does not support check mode")),
                ),
            ]))
        }
        _ => None,
    }
}

/// Runs the invocation once.
pub(crate) async fn run(
    invocation: &Invocation,
    context: &Context,
    interrupt: &Interrupt,
) -> TaskResult {
    let outcome = match invocation {
        Invocation::Action { spec, arguments, .. } => {
            let arguments = || Json::Object(arguments.clone());
            let action = (spec.run.run)(arguments(), context);
            // An action that must not be repeated is completed, so that its result is known.
            if spec.run.interruptible && (spec.repeat)(arguments()).is_harmless() {
                tokio::select! {
                    outcome = action => outcome,
                    () = interrupt.wait() => Err(actions::interrupted(Interruption::User).into()),
                    () = context.session.extension.wait_for_refusal() => Err(actions::interrupted(Interruption::LockLost).into()),
                }
            } else if spec.declaration.repeat.is_harmless()
                && spec.declaration.locking == Locking::None
            {
                action.await
            } else {
                uncancellable(action).await
            }
        }
        Invocation::Facts(modules) => return modules.run(context).await,
        Invocation::Module { .. }
        | Invocation::External { .. }
        | Invocation::Plugin(_)
        | Invocation::Include(_) => match request(invocation) {
            Some((name, arguments, files)) => context.module(name, arguments, files).await,
            None => Err(actions::Error::failed("this task is not run on a host")),
        },
    };
    if actions::milestones(&outcome).contains(&actions::Milestone::Stopped) {
        interrupt.request();
    }
    context.keep_outcome(&outcome);
    task_result(invocation, outcome)
}

/// Creates the result of an invocation, which includes its arguments.
pub(crate) fn task_result(
    invocation: &Invocation,
    outcome: Result<actions::Outcome, actions::Error>,
) -> TaskResult {
    let has_header = |outcome: &actions::Outcome| {
        outcome.diff.first().is_some_and(|diff| !diff.after_header.is_empty())
    };
    let lists_changes =
        invocation.declaration().quirks.lists_diffs && outcome.as_ref().is_ok_and(has_header);
    let mut result = result::flatten(outcome, lists_changes);
    if let Invocation::Module { spec, arguments } = invocation
        && !result.contains_key("unreachable")
    {
        let mut all = (spec.defaults)().clone();
        all.extend(arguments.clone());
        let has_keys = all.get("kubeconfig").is_some_and(Json::is_object);
        for secret in spec.secrets.iter().chain(has_keys.then_some(&"kubeconfig")) {
            if let Some(value) = all.get_mut(*secret).filter(|value| !value.is_null()) {
                *value = json!("VALUE_SPECIFIED_IN_NO_LOG_PARAMETER");
            }
        }
        if let Some(uses_shell) = spec.declaration.quirks.command_arguments {
            convert_command_arguments(&mut all, uses_shell);
        }
        result.insert("invocation".to_owned(), json!({ "module_args": all }));
    }
    result
}

/// Converts the arguments to Ansible's form: `shell` is `command` with `_uses_shell`, and the
/// command is in `_raw_params`.
fn convert_command_arguments(arguments: &mut Map<String, Json>, uses_shell: bool) {
    let text = arguments.shift_remove("cmd").unwrap_or_default();
    if arguments.get("_raw_params").is_none_or(Json::is_null) {
        arguments.insert("_raw_params".to_owned(), text);
    }
    arguments.insert("_uses_shell".to_owned(), json!(uses_shell));
    for (name, value) in [("argv", Json::Null), ("expand_argument_vars", json!(true))] {
        arguments.entry(name).or_insert(value);
    }
}

/// Name of a module, its arguments, and the files to send with them.
pub(crate) type HostRequest = (&'static str, Map<String, Json>, Vec<(String, FileSource)>);

/// Returns the request to the host; None for tasks that run on this machine.
pub(crate) fn request(invocation: &Invocation) -> Option<HostRequest> {
    match invocation {
        Invocation::Module { spec, arguments } => {
            Some((spec.declaration.name, arguments.clone(), Vec::new()))
        }
        Invocation::External { name, path, packed, python, arguments } => {
            let words = catalogue::takes_key_values(path);
            let mut arguments = arguments.clone();
            if words {
                for value in arguments.values_mut() {
                    *value = template::python_text(&template::from_json(value)).into();
                }
            }
            let request = json!({
                "name": name, "python": python, "is_python": packed.is_some() || catalogue::is_python(path),
                "arguments": arguments, "words": words
            });
            let Json::Object(arguments) = request else { return None };
            let file = match packed {
                Some(module) => FileSource::Bytes(module.archive.clone()),
                None => FileSource::Path(path.clone()),
            };
            let files = vec![("executable".to_owned(), file)];
            Some(("external", arguments, files))
        }
        Invocation::Facts(modules) => modules.single().and_then(request),
        Invocation::Action { .. } | Invocation::Plugin(_) | Invocation::Include(_) => None,
    }
}
