//! `vars_files`: files with variables of a play.

use std::path::Path;
use std::sync::Arc;

use super::run::Stop;
use crate::engine::load::play::{vars_file, vars_file_layer};
use crate::engine::services::Services;
use crate::playbook::list_of;
use crate::source::{self, Node};
use crate::template::Scope;
use crate::vars::Layer;
use kup_host::modules::setup::FACT_PREFIX;

/// Returns whether an entry of `vars_files` has a template with something that may be a fact.
pub(super) fn may_need_facts(node: &Node) -> bool {
    let has_fact =
        |name: &str| name.split_once("{{").is_some_and(|(_, code)| code.contains(FACT_PREFIX));
    list_of(node).iter().filter_map(Node::as_str).any(has_fact)
}

/// Reads an entry of `vars_files`: the first existing file of a list. Returns `None` if none is found, and that is not an
/// error: outside of the built-in playbooks, or if it `is_early` and will be read again.
pub(super) fn read(
    services: &Services,
    node: &Node,
    directory: &Path,
    scope: &Arc<dyn Scope>,
    is_early: bool,
) -> Result<Option<Arc<Layer>>, Stop> {
    let found = vars_file(services.templar(), node, directory, scope);
    if let Ok(Some((named, path))) = found {
        let document = source::load(&path).map_err(|error| match error.span {
            Some(_) => Stop::Parse(error.to_string()),
            None => Stop::Error(invalid_vars_file(&named, &path, error).to_string()),
        })?;
        return Ok(Some(Arc::new(vars_file_layer(&document))));
    }
    let error = match found {
        Err(failure) => failure.to_string(),
        Ok(_) => node.span.error("cannot find any of these vars_files").to_string(),
    };
    if is_early {
        return Ok(None);
    }
    if services.settings.used_settings.is_some() {
        return Err(Stop::Error(error));
    }
    services.warn(error);
    Ok(None)
}

/// Creates the error for a vars file that cannot be read, located where the play names it.
fn invalid_vars_file(named: &Node, path: &Path, error: source::Error) -> source::Error {
    let message = format!("Invalid vars_file '{}'.. {}", path.display(), error.message);
    source::Error { message, span: Some(named.span.clone()), ..error }
}
