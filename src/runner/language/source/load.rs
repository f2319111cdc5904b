//! Loading of YAML and JSON files.

use std::io::{self, Read};
use std::path::Path;

use super::compose::Composer;
use super::indentation::{Relaxed, relax};
use super::{Error, Node, SourceFile, Span, Yaml, json, size};
use crate::encoding::{self, DecodeError};
use crate::vault;

/// Loads a file with a single document. An empty file is null.
pub fn load(path: &Path) -> Result<Node, Error> {
    load_noting(path, &mut Vec::new())
}

/// Loads a file like [`load`], and adds warnings about likely mistakes, such as duplicate keys.
pub fn load_noting(path: &Path, warnings: &mut Vec<Error>) -> Result<Node, Error> {
    load_one(&read(path)?, path, warnings)
}

/// Parses text like [`load`]. `path` is only used in error messages.
pub fn load_str(text: &str, path: &Path) -> Result<Node, Error> {
    load_one(text, path, &mut Vec::new())
}

/// Parses a JSON list or object. Returns `None` if the text is neither.
pub fn load_json_str(text: &str, path: &Path) -> Option<Node> {
    size::check_values(text, path).ok()?;
    json::read(text, path, &mut Vec::new()).ok().flatten()
}

/// Parses text as YAML, even if it is also JSON. The difference matters for `1e3`, which is a
/// string in YAML.
pub fn load_yaml_str(text: &str, path: &Path) -> Result<Node, Error> {
    single(load_all_str(text, path)?, || SourceFile::new(path, text))
}

/// Parses JSON as such, and everything else as YAML, like Ansible.
fn load_one(text: &str, path: &Path, warnings: &mut Vec<Error>) -> Result<Node, Error> {
    size::check_values(text, path)?;
    if let Some(node) = json::read(text, path, warnings)? {
        return Ok(node);
    }
    single(load_documents(text, path, warnings, false)?, || SourceFile::new(path, text))
}

/// Loads all documents in a file.
pub fn load_all(path: &Path) -> Result<Vec<Node>, Error> {
    load_all_str(&read(path)?, path)
}

/// Parses all documents in a text. `path` is only used in error messages.
pub fn load_all_str(text: &str, path: &Path) -> Result<Vec<Node>, Error> {
    load_documents(text, path, &mut Vec::new(), false)
}

/// Loads all documents in a file that is not Ansible's, and in which a repeated key is therefore an error.
pub fn load_all_strictly(path: &Path) -> Result<Vec<Node>, Error> {
    load_documents(&read(path)?, path, &mut Vec::new(), true)
}

/// Maximum size of a file in bytes. A larger one is not a playbook, an inventory or a variable
/// file, and parsing it would need several times its size in memory.
const MAX_FILE: usize = 32 << 20;

/// Reads a file that will be parsed. Decrypts it and converts its line endings to Unix ones.
pub fn read(path: &Path) -> Result<String, Error> {
    let content = std::fs::File::open(path).and_then(|file| {
        let mut content = Vec::new();
        // Limits the read instead of checking the size, because devices and pipes have none.
        file.take(MAX_FILE as u64 + 1).read_to_end(&mut content)?;
        Ok(content)
    });
    if content.as_ref().is_ok_and(|content| content.len() > MAX_FILE) {
        return Err(Error::new(format!(
            "cannot read {}: it is larger than {} MB",
            path.display(),
            MAX_FILE >> 20
        ))
        .with_help("check that this is the right file, or split it"));
    }
    let text = content.and_then(|content| text_of(content, path)).and_then(|text| {
        encoding::check_no_nul(&text).map_err(not_text)?;
        Ok(if text.contains('\r') { encoding::plain(&text).into_owned() } else { text })
    });
    text.map_err(|error| {
        let path = path.display();
        match error.kind() {
            io::ErrorKind::NotFound => Error::new(format!("{path} could not be found")),
            // Errors of the vault are complete messages.
            io::ErrorKind::Other => Error::new(error.to_string()),
            io::ErrorKind::InvalidData => Error::new(format!("cannot read {path}: {error}"))
                .with_help("save the file as UTF-8"),
            _ => Error::new(format!("cannot read {path}: {error}")),
        }
    })
}

/// Reads a file whose text is copied to a host or a variable. Keeps its line endings.
pub fn read_text(path: &Path) -> io::Result<String> {
    text_of(kup_host::limits::read_file(path)?, path)
}

fn text_of(content: Vec<u8>, path: &Path) -> io::Result<String> {
    let content =
        vault::opened(content).map_err(|error| io::Error::other(error.with_path(path)))?;
    encoding::decode(content).map_err(not_text)
}

fn not_text(error: DecodeError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn load_documents(
    text: &str,
    path: &Path,
    warnings: &mut Vec<Error>,
    has_unique_keys: bool,
) -> Result<Vec<Node>, Error> {
    size::check_values(text, path)?;
    // The byte-order mark is not part of the text.
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let file = SourceFile::new(path, text);
    let noted = warnings.len();
    let strict = Composer::new(text, &Relaxed::default(), file.clone(), warnings)
        .strict(has_unique_keys)
        .documents();
    let Err(error) = strict else {
        return strict;
    };
    match relax(text) {
        None => Err(as_json(error, text, path)),
        Some(relaxed) => {
            warnings.truncate(noted);
            Composer::new(&relaxed.text, &relaxed, file, warnings)
                .strict(has_unique_keys)
                .documents()
        }
    }
}

/// Adds the error of the JSON parser if the file has the extension `.json`.
fn as_json(error: Error, text: &str, path: &Path) -> Error {
    if !path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json")) {
        return error;
    }
    match serde_json::from_str::<serde::de::IgnoredAny>(text) {
        Err(json) => error.with_help(format!("JSON: {json}")),
        Ok(_) => error,
    }
}

fn single(
    mut documents: Vec<Node>,
    file: impl FnOnce() -> std::sync::Arc<SourceFile>,
) -> Result<Node, Error> {
    match documents.get(1) {
        Some(second) => Err(second
            .span
            .error("expected a single document in the stream, but found another one")
            .with_help("remove the line '---', which starts a new document")),
        None => Ok(documents.pop().unwrap_or_else(|| Node::new(Yaml::Null, Span::start(&file())))),
    }
}
