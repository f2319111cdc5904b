//! Type-independent access to the built-in modules.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::path::PathBuf;

use futures::future::{BoxFuture, FutureExt};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::Value as Json;

use super::{
    ACTIONS, Action, ClusterEffect, Context, Declaration, Error, HostCall, Outcome, Sends, access,
};
use crate::journal::Access;
use crate::playbook::Statement;
use kup_host::module_utils::k8s::Connection;
use kup_host::module_utils::{Module, Spec, args, coerced};
use kup_host::modules::{self, argument_names};

type Start = for<'a> fn(Json, &'a Context) -> BoxFuture<'a, Result<Outcome, Error>>;
type Ahead = fn(Json, &Context) -> Result<Option<HostCall>, Error>;

/// Runs an action on this machine.
#[derive(Clone, Copy)]
pub struct OnController {
    pub run: Start,
    /// True if the action runs once for all hosts of a batch.
    pub once: bool,
    /// True if Ctrl-C stops the action immediately.
    pub interruptible: bool,
    /// Returns the request to the host, if the action may consist only of that.
    pub ahead: Option<Ahead>,
}

/// The way a module runs.
pub enum Runner {
    Action(OnController),
    OnHost,
    /// The user's own executable, on the host.
    External(PathBuf),
    Statement(Statement),
}

/// Describes an action.
pub const fn spec<A: Action>() -> Spec<OnController> {
    assert!(A::NEEDS.is_some() || !A::DECLARATION.must_declare_needs(), "declare NEEDS");
    Spec {
        declaration: A::DECLARATION,
        free_form: A::FREE_FORM,
        null_is_meant: true,
        secrets: &[],
        arguments: || match A::DECLARATION.quirks.connects_with {
            Some(library) => modules::argument_names_with::<A>(library.arguments()),
            None if A::NAMES_CLUSTER => modules::argument_names_with::<A>(&access::ARGUMENTS),
            None => argument_names::<A>(),
        },
        validate: |arguments| parse::<A>(arguments).map(drop).map_err(|error| error.to_string()),
        // A task with invalid arguments fails in any case.
        repeat: |arguments| {
            action::<A>(arguments).map_or(A::DECLARATION.repeat, |action| action.repeat())
        },
        removed_user: |_| None,
        needs: match A::NEEDS {
            Some(_) => Some(|arguments, situation| {
                let action = parse::<A>(arguments)?;
                Ok(A::NEEDS.map_or_else(Vec::new, |needs| needs(&action, situation)))
            }),
            None => None,
        },
        schema: || schemars::schema_for!(AllArguments<A>),
        results: A::RESULTS,
        defaults: modules::argument_defaults::<AllArguments<A>>,
        run: OnController {
            run: |arguments, context| {
                async move { action::<A>(arguments)?.run(context).await }.boxed()
            },
            once: A::ONCE,
            interruptible: A::INTERRUPTIBLE,
            ahead: match A::GOES_AHEAD {
                true => Some(|arguments, context| action::<A>(arguments)?.ahead(context)),
                false => None,
            },
        },
    }
}

fn action<A: Action>(arguments: Json) -> Result<A, Error> {
    parse(arguments).map_err(|error| args::wrong(A::DECLARATION.name, &error).into())
}

fn parse<A: Action>(arguments: Json) -> serde_json::Result<A> {
    let own = without_cluster(arguments, &A::DECLARATION, A::NAMES_CLUSTER)?;
    A::deserialize(coerced::<A>(own))
}

/// Checks and removes the arguments that select a cluster.
fn without_cluster(
    mut arguments: Json,
    module: &Declaration,
    names_cluster: bool,
) -> serde_json::Result<Json> {
    let Some(given) = arguments.as_object_mut() else { return Ok(arguments) };
    if names_cluster {
        access::read(given)?;
        given.retain(|name, _| !access::ARGUMENTS.contains(&name.as_str()));
    }
    if let Some(library) = module.quirks.connects_with {
        Connection::take(library, given)?;
    }
    Ok(arguments)
}

/// The arguments of an action, with those that select its cluster.
struct AllArguments<A>(PhantomData<A>);

impl<A: Action> JsonSchema for AllArguments<A> {
    fn schema_name() -> Cow<'static, str> {
        A::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let mut schema = A::json_schema(generator);
        if A::NAMES_CLUSTER {
            add_access(&mut schema, generator);
        }
        schema
    }
}

fn add_access(schema: &mut Schema, generator: &mut SchemaGenerator) {
    let schemas =
        [schema.remove("properties"), Access::json_schema(generator).remove("properties")];
    let properties = schemas.iter().flatten().filter_map(Json::as_object).flatten();
    let properties = properties.map(|(name, property)| (name.clone(), property.clone()));
    schema.insert("properties".to_owned(), properties.collect());
}

/// Describes an action whose arguments are validated by the host module.
pub(super) const fn sender<S: Sends>() -> Spec<OnController> {
    modules::spec::<S::Module>().run_by(OnController {
        run: |arguments, context| {
            async move {
                let name = S::Module::DECLARATION.name;
                if context.check && !S::CHECKS {
                    let msg = format!("This action ({name}) does not support check mode.");
                    return Ok(Outcome::default().with("skipped", true).with("msg", msg));
                }
                let Json::Object(mut arguments) = arguments else {
                    return Err(Error::failed("the arguments are not a mapping"));
                };
                arguments.retain(|_, value| !value.is_null());
                let files = S::prepare(&mut arguments, context)?;
                context.module(name, arguments, files).await
            }
            .boxed()
        },
        once: false,
        interruptible: false,
        ahead: None,
    })
}

/// The built-in modules. By default, these are the runner's own.
#[derive(Clone, Copy)]
pub struct Registry {
    pub actions: &'static [&'static [Spec<OnController>]],
    pub on_hosts: modules::Modules,
}

impl Default for Registry {
    fn default() -> Self {
        static DEFAULT: Registry =
            Registry { actions: &[ACTIONS], on_hosts: modules::ANSIBLE_MODULES };
        DEFAULT
    }
}

impl fmt::Debug for Registry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.names()).finish()
    }
}

impl Registry {
    fn actions(&self) -> impl Iterator<Item = &'static Spec<OnController>> {
        self.actions.iter().copied().flatten()
    }

    fn on_hosts(&self) -> impl Iterator<Item = &'static Spec<modules::OnHost>> {
        self.on_hosts.specs()
    }

    /// Finds a module, or a statement that the engine implements.
    pub(crate) fn find_with_statements(&self, name: &str) -> Option<Spec<Runner>> {
        let statement = Statement::find(name).map(Statement::spec);
        let statement = statement.map(|spec| spec.run_by(Runner::Statement(spec.run)));
        statement.or_else(|| self.find(name))
    }

    /// Returns the declaration of a built-in module, or that of the user's own modules.
    pub fn declaration(&self, name: &str) -> Declaration {
        self.find_with_statements(name).map_or(Declaration::EXTERNAL, |found| found.declaration)
    }

    /// Returns true if a task changes the hosts, nodes or objects of a cluster, according to its
    /// built-in module and its free-form string.
    pub(crate) fn can_change_clusters(&self, module: &str, free_form: Option<&str>) -> bool {
        let runs_kubeadm =
            || free_form.is_some_and(|text| text.trim_start().starts_with("kubeadm "));
        let module = self.declaration(module);
        module.cluster != ClusterEffect::None || module.is_command() && runs_kubeadm()
    }

    /// Returns the module with this short name (`_` between words). An action takes precedence over
    /// the host module that it calls.
    pub fn find(&self, name: &str) -> Option<Spec<Runner>> {
        let action = self.actions().find(|spec| spec.declaration.name == name);
        let on_host = || self.on_hosts().find(|spec| spec.declaration.name == name);
        action
            .map(|spec| spec.run_by(Runner::Action(spec.run)))
            .or_else(|| on_host().map(|spec| spec.run_by(Runner::OnHost)))
    }

    /// Returns the names of the modules that playbooks can use, sorted.
    pub fn names(&self) -> BTreeSet<&'static str> {
        let actions = self.actions().map(|spec| spec.declaration);
        let all = actions.chain(self.on_hosts().map(|spec| spec.declaration));
        all.filter(|module| !module.is_internal).map(|module| module.name).collect()
    }
}
