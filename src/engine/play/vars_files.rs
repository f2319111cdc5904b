//! `vars_files`: files with variables of a play.

use std::path::Path;
use std::sync::Arc;

use super::run::Stop;
use crate::engine::load::play::{vars_file, vars_file_layer};
use crate::source::{self, Node};
use crate::template::{Scope, Templar};
use crate::vars::Layer;

/// Reads an entry of `vars_files`: the first existing file of a list. Returns `None` if none
/// exists.
pub(super) fn read(
    templar: &Templar,
    node: &Node,
    directory: &Path,
    scope: &Arc<dyn Scope>,
) -> Result<Option<Arc<Layer>>, Stop> {
    let found = vars_file(templar, node, directory, scope).map_err(Stop::from_failure)?;
    if let Some((named, path)) = found {
        let document = source::load(&path).map_err(|error| match error.span {
            Some(_) => Stop::Parse(error.to_string()),
            None => Stop::Error(invalid_vars_file(&named, &path, error).to_string()),
        })?;
        return Ok(Some(Arc::new(vars_file_layer(&document))));
    }
    let error = node.span.error("cannot find any of these vars_files");
    Err(Stop::Error(error.to_string()))
}

/// Creates the error for a vars file that cannot be read, located where the play names it.
fn invalid_vars_file(named: &Node, path: &Path, error: source::Error) -> source::Error {
    let message = format!("Invalid vars_file '{}'.. {}", path.display(), error.message);
    source::Error { message, span: Some(named.span.clone()), ..error }
}
