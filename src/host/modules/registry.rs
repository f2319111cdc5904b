//! Type-independent access to the host modules.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use serde::de::value::Error as FieldsError;
use serde::de::{self, Deserializer, Visitor};
use serde_json::{Map, Value as Json};

use crate::module_utils::coerce::coerced;
use crate::module_utils::k8s::Connection;
use crate::module_utils::{Context, Failure, Module, Outcome, Spec, args, file_args};

/// Runs a module on the host.
pub type OnHost = fn(Json, &Context) -> Result<Outcome, Failure>;

/// Lists of host modules.
#[derive(Clone, Copy)]
pub struct Modules(pub &'static [&'static [Spec<OnHost>]]);

impl Modules {
    pub fn specs(self) -> impl Iterator<Item = &'static Spec<OnHost>> {
        self.0.iter().copied().flatten()
    }

    /// Returns the module with the given short name (`_` between words).
    pub fn find(self, name: &str) -> Option<&'static Spec<OnHost>> {
        self.specs().find(|spec| spec.declaration.name == name)
    }

    /// Returns the name of the module with this alias.
    pub fn name_of_alias(self, alias: &str) -> Option<&'static str> {
        let mut declarations = self.specs().map(|spec| &spec.declaration);
        declarations.find(|module| module.aliases.contains(&alias)).map(|module| module.name)
    }
}

/// Describes a module.
pub const fn spec<M: Module>() -> Spec<OnHost> {
    Spec {
        declaration: M::DECLARATION,
        free_form: M::FREE_FORM,
        null_is_meant: M::NULL_IS_MEANT,
        secrets: secrets::<M>(),
        arguments: module_arguments::<M>,
        validate: |arguments| parse::<M>(arguments).map(drop).map_err(|e| e.to_string()),
        repeat: |arguments| {
            // With invalid arguments, the task does nothing at all.
            parse::<M>(arguments).map_or(M::DECLARATION.repeat, |parsed| parsed.module.repeat())
        },
        removed_user: M::removed_user,
        schema: || schemars::schema_for!(M),
        results: M::RESULTS,
        defaults: argument_defaults::<M>,
        run: |arguments, context| {
            let secrets = secret_values(secrets::<M>(), &arguments);
            let Parsed { module, security, connection } =
                parse::<M>(arguments).map_err(|e| args::wrong(M::DECLARATION.name, &e))?;
            let unsafe_writes = file_args::unsafe_writes(&security, context);
            let context =
                Context { unsafe_writes, file_args: security, connection, ..context.clone() };
            let mut outcome = without_secrets(module.run(&context), &secrets)?;
            if !M::WRITES_BELOW {
                file_args::apply(&context.file_args, &mut outcome, context.check)?;
            }
            Ok(outcome)
        },
    }
}

/// A module, and the arguments that it has in common with others.
struct Parsed<M> {
    module: M,
    /// The [`file_args`].
    security: Map<String, Json>,
    connection: Connection,
}

fn parse<M: Module>(mut arguments: Json) -> serde_json::Result<Parsed<M>> {
    let security = match M::WRITES_FILES {
        true => file_args::take(&mut arguments),
        false => Map::new(),
    };
    let connection = match (M::DECLARATION.quirks.connects_with, arguments.as_object_mut()) {
        (Some(library), Some(arguments)) => Connection::take(library, arguments)?,
        _ => Connection::default(),
    };
    Ok(Parsed { module: serde_json::from_value(coerced::<M>(arguments))?, security, connection })
}

/// Returns the names of secret arguments.
const fn secrets<M: Module>() -> &'static [&'static str] {
    match M::DECLARATION.quirks.connects_with {
        Some(_) if M::SECRETS.is_empty() => Connection::SECRETS,
        _ => M::SECRETS,
    }
}

/// Returns the values of secret arguments.
fn secret_values(names: &[&str], arguments: &Json) -> Vec<String> {
    let values = names.iter().filter_map(|name| match arguments.get(*name)? {
        Json::String(text) => Some(text.clone()),
        Json::Number(number) => Some(number.to_string()),
        _ => None,
    });
    values.filter(|text| !text.is_empty()).collect()
}

/// Replaces secrets in the result with asterisks.
fn without_secrets(done: Result<Outcome, Failure>, secrets: &[String]) -> Result<Outcome, Failure> {
    if secrets.is_empty() {
        return done;
    }
    let hide = |text: &mut String| {
        for secret in secrets {
            *text = text.replace(secret, "********");
        }
    };
    match done {
        Ok(mut outcome) => {
            outcome.result.values_mut().for_each(|value| for_each_string(value, &hide));
            for diff in &mut outcome.diff {
                for_each_string(&mut diff.before, &hide);
                for_each_string(&mut diff.after, &hide);
            }
            Ok(outcome)
        }
        Err(mut failure) => {
            hide(&mut failure.msg);
            failure.result.values_mut().for_each(|value| for_each_string(value, &hide));
            Err(failure)
        }
    }
}

fn for_each_string(value: &mut Json, change: &impl Fn(&mut String)) {
    match value {
        Json::String(text) => change(text),
        Json::Array(items) => items.iter_mut().for_each(|item| for_each_string(item, change)),
        Json::Object(map) => map.values_mut().for_each(|item| for_each_string(item, change)),
        Json::Null | Json::Bool(_) | Json::Number(_) => {}
    }
}

fn module_arguments<M: Module>() -> &'static [&'static str] {
    match M::DECLARATION.quirks.connects_with {
        Some(library) => argument_names_with::<M>(library.arguments()),
        None if M::WRITES_FILES => argument_names_with::<M>(file_args::ARGUMENTS),
        None => argument_names::<M>(),
    }
}

/// Returns the names of a struct's arguments, followed by those that its module has in common with others.
pub fn argument_names_with<T: de::DeserializeOwned + schemars::JsonSchema>(
    common: &[&'static str],
) -> &'static [&'static str] {
    static KNOWN: Mutex<BTreeMap<&'static str, &'static [&'static str]>> =
        Mutex::new(BTreeMap::new());
    let own = argument_names::<T>();
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    // Leaked once for each type, for the whole run.
    known.entry(std::any::type_name::<T>()).or_insert_with(|| [own, common].concat().leak())
}

/// Returns the names of a struct's arguments, including aliases; empty if it accepts any name.
pub fn argument_names<T: de::DeserializeOwned + schemars::JsonSchema>() -> &'static [&'static str] {
    let fields = field_names::<T>();
    if fields.is_empty() { flattened_names::<T>() } else { fields }
}

/// Returns the fields of a struct with flattened parts from its schema, because serde does not
/// report them.
fn flattened_names<T: schemars::JsonSchema>() -> &'static [&'static str] {
    static KNOWN: Mutex<BTreeMap<&'static str, &'static [&'static str]>> =
        Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.entry(std::any::type_name::<T>()).or_insert_with(|| {
        let schema = schemars::schema_for!(T);
        if schema.get("additionalProperties") == Some(&Json::Bool(true)) {
            return &[];
        }
        let properties = schema.get("properties").and_then(Json::as_object);
        // Leaked once for each type, for the whole run.
        let names = properties.into_iter().flatten().map(|(name, _)| &*name.clone().leak());
        names.collect::<Vec<_>>().leak()
    })
}

/// Returns the default values of a struct's arguments; null for those without one.
pub fn argument_defaults<T: schemars::JsonSchema>() -> &'static Map<String, Json> {
    static KNOWN: Mutex<BTreeMap<&'static str, &'static Map<String, Json>>> =
        Mutex::new(BTreeMap::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.entry(std::any::type_name::<T>()).or_insert_with(|| {
        let schema = schemars::schema_for!(T);
        let properties = schema.get("properties").and_then(Json::as_object);
        let defaults = properties.into_iter().flatten().map(|(name, property)| {
            (name.clone(), property.get("default").cloned().unwrap_or_default())
        });
        // Leaked once for each type, for the whole run.
        Box::leak(Box::new(defaults.collect()))
    })
}

/// Returns the field names that a derived `Deserialize` requests.
fn field_names<'de, T: de::Deserialize<'de>>() -> &'static [&'static str] {
    struct Capture<'a>(&'a mut &'static [&'static str]);
    impl<'de> Deserializer<'de> for Capture<'_> {
        type Error = FieldsError;
        fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, FieldsError> {
            Err(de::Error::custom("not a struct"))
        }
        fn deserialize_struct<V: Visitor<'de>>(
            self,
            _: &'static str,
            fields: &'static [&'static str],
            _: V,
        ) -> Result<V::Value, FieldsError> {
            *self.0 = fields;
            Err(de::Error::custom("only the names are needed"))
        }
        serde::forward_to_deserialize_any! {
            bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf option unit
            unit_struct newtype_struct seq tuple tuple_struct map enum identifier ignored_any
        }
    }
    let mut fields: &'static [&'static str] = &[];
    // The names are captured; the error only ends the deserialization.
    let _ = T::deserialize(Capture(&mut fields));
    fields
}
