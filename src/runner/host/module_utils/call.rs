//! Calls of host modules from the controller, with typed arguments and results.

use std::marker::PhantomData;

use serde::Serialize;
use serde_json::{Map, Value as Json};

use super::{Module, Outcome};

/// A call of a host module whose result is a `T`. Modules have a constructor for each kind of call.
#[derive(Clone, Debug)]
pub struct Call<T = ()> {
    pub module: &'static str,
    pub arguments: Map<String, Json>,
    output: PhantomData<fn() -> T>,
}

impl<T> Call<T> {
    pub fn new<M: Module + Serialize>(arguments: &M) -> Self {
        Self::from_arguments::<M>(fields(arguments))
    }

    /// Creates a call with arguments that playbooks pass to the module too.
    pub fn from_arguments<M: Module>(arguments: Map<String, Json>) -> Self {
        Self { module: M::DECLARATION.name, arguments, output: PhantomData }
    }
}

impl Outcome {
    /// Creates the outcome of a call that has changed nothing.
    pub fn from_output(output: &impl Serialize) -> Self {
        Self::default().with_output(output)
    }

    /// Adds the fields of a struct to the result.
    pub fn with_output(mut self, output: &impl Serialize) -> Self {
        self.result.extend(fields(output));
        self
    }
}

/// Returns the fields of a struct. If it has no JSON, the other side reports them as missing.
fn fields(value: &impl Serialize) -> Map<String, Json> {
    match serde_json::to_value(value) {
        Ok(Json::Object(fields)) => fields,
        _ => Map::new(),
    }
}
