//! Description of a module without its type.

use std::sync::LazyLock;

use serde_json::{Map, Value as Json};

use super::{Declaration, Protection, Repeat, Situation};

/// A function that returns the schema of a type, such as [`schema_of`].
pub type SchemaOf = fn() -> schemars::Schema;

/// A function that returns the protections on which a task with these arguments depends.
pub type NeedsOf = fn(Json, Situation) -> serde_json::Result<Vec<Protection>>;

pub fn schema_of<T: schemars::JsonSchema>() -> schemars::Schema {
    schemars::schema_for!(T)
}

/// Description of a module. `R` is the way it runs, where that matters: on the host, on the
/// controller, or as a part of the engine.
#[derive(Clone, Copy, Debug)]
pub struct Spec<R = ()> {
    pub declaration: Declaration,
    /// Argument that receives the free-form text of a task, if any.
    pub free_form: Option<&'static str>,
    /// Distinguishes an argument that is null from one that is not given.
    pub null_is_meant: bool,
    /// Arguments whose values are not displayed, under each of their names.
    pub secrets: &'static [&'static str],
    /// Returns the names of all arguments, including aliases; empty if any name is accepted.
    pub arguments: fn() -> &'static [&'static str],
    /// Validates arguments without templates; the error is serde's message.
    pub validate: fn(Json) -> Result<(), String>,
    /// Returns the effect of running a task with these arguments again.
    pub repeat: fn(Json) -> Repeat,
    /// Returns the user whom a task with these arguments removes.
    pub removed_user: fn(&Map<String, Json>) -> Option<&str>,
    pub needs: Option<NeedsOf>,
    pub schema: SchemaOf,
    /// Schemas of its results, as far as they have types.
    pub results: &'static [SchemaOf],
    /// Returns the default values of all arguments; null for those without one.
    pub defaults: fn() -> &'static Map<String, Json>,
    pub run: R,
}

static NONE: LazyLock<Map<String, Json>> = LazyLock::new(Map::new);

impl Spec {
    /// One of the user's own modules, which accepts any arguments.
    pub const EXTERNAL: Self = Self::untyped(Declaration::EXTERNAL, None, || &[]);

    /// Creates the description of a module whose arguments have no type.
    pub const fn untyped(
        declaration: Declaration,
        free_form: Option<&'static str>,
        arguments: fn() -> &'static [&'static str],
    ) -> Self {
        Self {
            declaration,
            free_form,
            null_is_meant: true,
            secrets: &[],
            arguments,
            validate: |_| Ok(()),
            repeat: |_| Repeat::Unsafe,
            removed_user: |_| None,
            needs: None,
            schema: schemars::Schema::default,
            results: &[],
            defaults: || &NONE,
            run: (),
        }
    }
}

impl<R> Spec<R> {
    /// Returns whether an argument is unknown, and Ansible ignores it for this module.
    pub fn ignores(&self, argument: &str) -> bool {
        self.declaration.quirks.ignores_unknown_arguments && !(self.arguments)().contains(&argument)
    }

    /// Returns the description with another way to run.
    pub const fn run_by<S>(&self, run: S) -> Spec<S> {
        Spec {
            declaration: self.declaration,
            free_form: self.free_form,
            null_is_meant: self.null_is_meant,
            secrets: self.secrets,
            arguments: self.arguments,
            validate: self.validate,
            repeat: self.repeat,
            removed_user: self.removed_user,
            needs: self.needs,
            schema: self.schema,
            results: self.results,
            defaults: self.defaults,
            run,
        }
    }
}
