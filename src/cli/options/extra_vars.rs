//! `-e`: `key=value` pairs, inline JSON or YAML, or `@file`.

use std::path::Path;

use crate::engine::LoadError;
use crate::exit_code;
use crate::source::{self, Error, Node, Yaml};
use crate::vars::{Layer, layer_of};

/// Parses all `-e` arguments of a command line; later ones take precedence.
pub(crate) fn parse(arguments: &[String]) -> Result<Layer, LoadError> {
    let layer = parse_quietly(arguments)?;
    for argument in arguments {
        if let Some(rest) = ignored_part(argument) {
            eprintln!(
                "[WARNING]: --extra-vars '{argument}': ignoring '{rest}', which is not in the form key=value, as Ansible does"
            );
        }
    }
    Ok(layer)
}

/// Returns the words of an argument that set no variable.
pub(crate) fn ignored_part(argument: &str) -> Option<String> {
    let rest = crate::playbook::split_pairs(argument).ok()?.rest;
    (!rest.is_empty() && !argument.starts_with(['@', '/', '.', '{', '['])).then_some(rest)
}

/// Parses arguments like [`parse`], without its warnings.
pub(crate) fn parse_quietly(arguments: &[String]) -> Result<Layer, LoadError> {
    let mut layer = Layer::new();
    for argument in arguments {
        layer.extend(layer_of(&parse_one(argument)?));
    }
    Ok(layer)
}

fn parse_one(argument: &str) -> Result<Node, LoadError> {
    if let Some(path) = argument.strip_prefix('@') {
        let node = source::load(Path::new(path))?;
        return mapping(node, argument);
    }
    let label = Path::new("--extra-vars");
    if argument.starts_with(['/', '.']) {
        let text = format!("Please prepend extra_vars filename '{argument}' with '@'");
        return Err(LoadError::new(text).with_code(exit_code::OPTIONS));
    }
    if argument.starts_with(['{', '[']) {
        return mapping(source::load_str(argument, label)?, argument);
    }
    let split = crate::playbook::split_pairs(argument)
        .map_err(|error| Error::new(format!("--extra-vars '{argument}': {error}")))?;
    let file = source::SourceFile::new(label, argument);
    let span = source::Span::start(&file);
    let string = |text: String| Node::new(Yaml::Str(text), span.clone());
    let entries = split.pairs.into_iter().map(|(key, value)| (string(key), string(value)));
    let entries = entries.collect();
    Ok(Node::new(Yaml::Map(entries), span))
}

fn mapping(node: Node, argument: &str) -> Result<Node, LoadError> {
    match node.value {
        Yaml::Map(_) => Ok(node),
        Yaml::Null => {
            let error = Error::new(format!(
                "Invalid extra vars data supplied. '{argument}' could not be made into a dictionary"
            ));
            Err(LoadError::from(error.with_help("the value is empty"))
                .with_code(exit_code::OPTIONS))
        }
        _ => {
            let error = node.span.error(format!(
                "--extra-vars '{argument}' must hold a mapping of variables, not {}",
                node.kind()
            ));
            Err(LoadError::from(error).with_code(exit_code::OPTIONS))
        }
    }
}
