//! Binding of arguments to the parameters of filters, tests and functions, by position or by name
//! as in Python.

use std::borrow::Cow;

use minijinja::value::{Kwargs, Rest, ValueKind, ValueOrKwargs};
use minijinja::{Environment, State};

use crate::template::context::Context;
use crate::template::syntax::rewrite::{PLUGIN, REPEATED, Role, short_name};
use crate::template::versions::comparison::refuse_trial;
use crate::template::{TemplateError, Value};
use crate::template::{cancellation, legacy, python};

/// Implementation of a filter, test or function.
pub(crate) type Function = fn(&mut Call<'_, '_, '_>) -> Result<Value, TemplateError>;

/// Filters that can have another result each time.
const RANDOM: [&str; 6] = ["password_hash", "random", "random_mac", "shuffle", "strftime", "vault"];

/// A filter, test or function.
#[derive(Clone, Copy)]
pub(crate) struct Plugin {
    pub name: &'static str,
    /// Names of the parameters, in order. `*` accepts any additional values, and `**` any
    /// additional names.
    pub parameters: &'static [&'static str],
    /// Accepts undefined values.
    pub undefined: bool,
    pub run: Function,
}

impl Plugin {
    pub(crate) const fn new(
        name: &'static str,
        parameters: &'static [&'static str],
        run: Function,
    ) -> Self {
        Self { name, parameters, undefined: false, run }
    }

    /// Creates a plugin that handles undefined values itself.
    pub(crate) const fn lenient(
        name: &'static str,
        parameters: &'static [&'static str],
        run: Function,
    ) -> Self {
        Self { name, parameters, undefined: true, run }
    }

    fn call(
        &self,
        state: &mut State<'_, '_>,
        arguments: Vec<Value>,
    ) -> Result<Value, minijinja::Error> {
        cancellation::check();
        for value in &arguments {
            // Reading a value costs as much as creating one.
            let items = || (value.kind() == ValueKind::Seq).then(|| value.len()).flatten();
            let work = value.as_str().map(|text| text.len() / 64).or_else(items);
            state.consume_fuel(work.unwrap_or_default() as u64)?;
        }
        if RANDOM.contains(&self.name) {
            refuse_trial()?;
        }
        let mut call = self.bind(state, arguments)?;
        Ok((self.run)(&mut call)?)
    }

    fn bind<'c, 's, 'e>(
        &self,
        state: &'c mut State<'s, 'e>,
        arguments: Vec<Value>,
    ) -> Result<Call<'c, 's, 'e>, TemplateError> {
        let named: Vec<&'static str> =
            self.parameters.iter().copied().filter(|name| !name.starts_with('*')).collect();
        let mut call = Call {
            state,
            name: self.name,
            values: named.iter().map(|_| None).collect(),
            parameters: named,
            rest: Vec::new(),
            keywords: Vec::new(),
        };
        let mut position = 0;
        for argument in arguments {
            if argument.is_kwargs() {
                for (key, value) in keywords(argument)? {
                    self.keyword(&mut call, key, value)?;
                }
                continue;
            }
            let argument =
                python::valid(argument).map_err(|error| python::convert_error(&error))?;
            match call.values.get_mut(position) {
                Some(place) => *place = Some(argument),
                None if self.parameters.contains(&"*") => call.rest.push(argument),
                None => {
                    return Err(TemplateError::new(format!(
                        "{}() takes {} arguments but more were given",
                        self.name,
                        call.parameters.len()
                    )));
                }
            }
            position += 1;
        }
        if !self.undefined {
            call.refuse_undefined()?;
        }
        Ok(call)
    }

    fn keyword(
        &self,
        call: &mut Call<'_, '_, '_>,
        key: String,
        value: Value,
    ) -> Result<(), TemplateError> {
        if let Some(name) = key.strip_prefix(REPEATED) {
            return Err(call.error(format!("keyword argument repeated: {name}")));
        }
        let place = call.parameters.iter().position(|name| **name == key);
        match place.and_then(|index| call.values.get_mut(index)) {
            Some(place) => *place = Some(value),
            None if self.parameters.contains(&"**") => call.keywords.push((key, value)),
            None => {
                return Err(TemplateError::new(format!(
                    "{}() got an unexpected keyword argument '{key}'",
                    self.name
                )));
            }
        }
        Ok(())
    }
}

fn keywords(argument: Value) -> Result<Vec<(String, Value)>, TemplateError> {
    let keywords = Kwargs::try_from(argument).map_err(|error| python::convert_error(&error))?;
    let names: Vec<String> = keywords.args().map(str::to_owned).collect();
    names
        .into_iter()
        .map(|name| {
            let value: Value =
                keywords.peek(&name).map_err(|error| python::convert_error(&error))?;
            Ok((name, value))
        })
        .collect()
}

/// The arguments of a call.
pub(crate) struct Call<'c, 's, 'e> {
    pub state: &'c mut State<'s, 'e>,
    pub name: &'static str,
    parameters: Vec<&'static str>,
    values: Vec<Option<Value>>,
    /// Additional positional arguments.
    pub rest: Vec<Value>,
    /// Additional named arguments.
    pub keywords: Vec<(String, Value)>,
}

impl Call<'_, '_, '_> {
    fn refuse_undefined(&self) -> Result<(), TemplateError> {
        let given = self.values.iter().flatten().chain(&self.rest);
        if given.chain(self.keywords.iter().map(|(_, value)| value)).any(Value::is_undefined) {
            return Err(self.undefined());
        }
        Ok(())
    }

    /// Returns the error that names the undefined variable.
    pub(crate) fn undefined(&self) -> TemplateError {
        Context::from_state(self.state).map_or_else(
            || TemplateError::undefined("a value is undefined"),
            |context| context.undefined(),
        )
    }

    /// Returns the context of the template.
    pub(crate) fn context(&self) -> Result<std::sync::Arc<Context>, TemplateError> {
        Context::from_state(self.state).ok_or_else(|| {
            TemplateError::new(format!("{} cannot access variables here", self.name))
        })
    }

    /// Creates an error that starts with the name of the filter.
    pub(crate) fn error(&self, message: impl std::fmt::Display) -> TemplateError {
        TemplateError::new(format!("{}: {message}", self.name))
    }

    /// Returns the arguments that were given, by the names of their parameters.
    pub(crate) fn named(&self) -> impl Iterator<Item = (&'static str, &Value)> {
        self.parameters.iter().filter_map(|name| Some((*name, self.get(name)?)))
    }

    /// Returns an argument if it was given.
    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        let index = self.parameters.iter().position(|parameter| *parameter == name)?;
        self.values.get(index)?.as_ref()
    }

    /// Returns an argument like [`get`](Self::get), unless it is `none`.
    pub(crate) fn some(&self, name: &str) -> Option<&Value> {
        self.get(name).filter(|value| !value.is_none())
    }

    pub(crate) fn need(&self, name: &str) -> Result<&Value, TemplateError> {
        self.get(name).ok_or_else(|| {
            TemplateError::new(format!("{}() missing required argument: '{name}'", self.name))
        })
    }

    /// Returns the value that the filter or test is applied to.
    pub(crate) fn value(&self) -> Result<&Value, TemplateError> {
        match self.values.first() {
            Some(Some(value)) => Ok(value),
            _ => Err(TemplateError::new(format!("{}() missing required value", self.name))),
        }
    }

    /// Returns an argument converted to a string.
    pub(crate) fn text(&self, name: &str) -> Result<String, TemplateError> {
        self.need(name).map(python::text)
    }

    pub(crate) fn text_or(&self, name: &str, default: &str) -> String {
        self.get(name).map_or_else(|| default.to_owned(), python::text)
    }

    pub(crate) fn truth(&self, name: &str, default: bool) -> bool {
        self.get(name).map_or(default, Value::is_true)
    }

    pub(crate) fn integer(&self, name: &str, default: i64) -> Result<i64, TemplateError> {
        match self.some(name) {
            None => Ok(default),
            Some(value) => self.as_integer(name, value),
        }
    }

    pub(crate) fn as_integer(&self, name: &str, value: &Value) -> Result<i64, TemplateError> {
        let number = match value.as_str() {
            Some(text) => text.trim().parse().ok(),
            None if value.kind() == minijinja::value::ValueKind::Bool => {
                Some(i64::from(value.is_true()))
            }
            None => i64::try_from(value.clone()).ok(),
        };
        number.ok_or_else(|| {
            self.error(format!("'{name}' must be an integer, not {}", python::repr(value)))
        })
    }

    /// Returns the items of an argument.
    pub(crate) fn items(&self, name: &str) -> Result<Vec<Value>, TemplateError> {
        python::items(self.need(name)?).map_err(|error| self.error(error))
    }

    /// Calls another filter.
    pub(crate) fn filter(
        &mut self,
        name: &str,
        arguments: &[Value],
    ) -> Result<Value, TemplateError> {
        let (name, arguments) = target(self.state, Role::Filter, name, arguments);
        self.state.apply_filter(name, &arguments).map_err(|error| match error.kind() {
            minijinja::ErrorKind::UndefinedError => self.undefined(),
            _ => python::convert_error(&error),
        })
    }

    /// Calls a test.
    pub(crate) fn test(&mut self, name: &str, arguments: &[Value]) -> Result<bool, TemplateError> {
        let (name, arguments) = target(self.state, Role::Test, name, arguments);
        self.state.perform_test(name, &arguments).map_err(|error| python::convert_error(&error))
    }

    /// Returns the additional named arguments as a single argument for another filter.
    pub(crate) fn keyword_argument(&self) -> Option<Value> {
        let pairs = self.keywords.iter().map(|(name, value)| (name.as_str(), value.clone()));
        (!self.keywords.is_empty()).then(|| pairs.collect::<Kwargs>().into())
    }
}

/// Returns the name and arguments with which the templates' engine knows a filter or test.
fn target<'a>(
    state: &State<'_, '_>,
    role: Role,
    name: &'a str,
    arguments: &'a [Value],
) -> (&'a str, Cow<'a, [Value]>) {
    let is_own = Context::from_state(state)
        .is_some_and(|context| context.templar.settings().plugins.overrides(role, name));
    if role.has(name) && !is_own {
        return (short_name(name), Cow::Borrowed(arguments));
    }
    let mut arguments = arguments.to_vec();
    arguments.insert(arguments.len().min(1), Value::from(name));
    (PLUGIN, Cow::Owned(arguments))
}

pub(crate) fn add_filters(environment: &mut Environment<'static>, plugins: &[Plugin]) {
    for plugin in plugins.iter().copied() {
        let returns_string = legacy::STRING_FILTERS.contains(&plugin.name);
        environment.add_filter(
            plugin.name,
            move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
                let result = plugin.call(state, arguments.into_values());
                if returns_string && legacy::is_active(state) {
                    result.map(legacy::keep_strings)
                } else {
                    result
                }
            },
        );
    }
}

pub(crate) fn add_tests(environment: &mut Environment<'static>, plugins: &[Plugin]) {
    for plugin in plugins.iter().copied() {
        environment.add_test(
            plugin.name,
            move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
                plugin.call(state, arguments.into_values())
            },
        );
    }
}

pub(crate) fn add_functions(environment: &mut Environment<'static>, plugins: &[Plugin]) {
    for plugin in plugins.iter().copied() {
        environment.add_function(
            plugin.name,
            move |state: &mut State<'_, '_>, arguments: Rest<ValueOrKwargs>| {
                plugin.call(state, arguments.into_values())
            },
        );
    }
}
