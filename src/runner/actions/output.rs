//! Results of modules as types.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde::de::value::MapDeserializer;
use serde_json::{Map, Value as Json};

use super::{Error, Outcome};
use kup_host::module_utils::Proof;

/// Returns the outcome whose result has the fields of a value.
pub fn outcome(output: &impl Serialize) -> Result<Outcome, Error> {
    match serde_json::to_value(output) {
        Ok(Json::Object(result)) => Ok(Outcome { result, ..Outcome::default() }),
        Ok(_) => Err(Error::failed("cannot write the result: it is not a mapping")),
        Err(error) => Err(Error::failed(format!("cannot write the result: {error}"))),
    }
}

/// Returns the same for a value that becomes a part of the run's state.
pub fn proving(output: impl Serialize + Into<Proof>) -> Result<Outcome, Error> {
    Ok(outcome(&output)?.proving(output))
}

/// Parses the result of a module.
pub fn parse<T: DeserializeOwned>(result: &Map<String, Json>) -> Result<T, Error> {
    let fields = result.iter().map(|(name, value)| (name.as_str(), value));
    T::deserialize(MapDeserializer::new(fields)).map_err(|error: serde_json::Error| {
        Error::failed(format!("cannot parse the result: {error}"))
    })
}
