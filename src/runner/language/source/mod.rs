//! The user's YAML and JSON files, with the position of every value.

mod compose;
mod duplicates;
mod error;
mod hint;
mod indentation;
mod json;
pub mod literal;
mod load;
mod node;
mod scalar;
mod size;
mod suggest;
mod surrogates;
mod written;

pub use duplicates::{Duplicates, set_policy as set_duplicates};
pub use error::Error;
pub use load::{
    load, load_all, load_all_str, load_all_strictly, load_json_str, load_noting, load_str,
    load_yaml_str, read, read_text,
};
pub use node::{Node, SourceFile, Span, Yaml, float_to_json};
pub use scalar::resolve as resolve_scalar;
pub use size::{check_aliases, check_values};
pub use suggest::suggest;
