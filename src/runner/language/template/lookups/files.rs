//! Lookups for files on this machine.

use std::path::{Path, PathBuf};

use minijinja::value::ValueKind;

use super::{Request, glob, listed};
use crate::template::filters::paths::expanded;
use crate::template::python::charset::Charset;
use crate::template::{FileOptions, TemplateError, Value, legacy, python};

/// Finds a file by its path. Searches the search path for relative ones, first in the
/// subdirectories for files of this kind.
pub(crate) fn find(request: &Request<'_>, directories: &[&str], name: &str) -> Option<PathBuf> {
    let name = expanded(name);
    let path = Path::new(&name);
    if path.is_absolute() {
        return path.exists().then(|| path.to_owned());
    }
    let candidates = request.search_path().into_iter().flat_map(|base| {
        let inner: Vec<PathBuf> =
            directories.iter().map(|directory| base.join(directory).join(path)).collect();
        inner.into_iter().chain([base.join(path)])
    });
    candidates.into_iter().find(|candidate| candidate.exists())
}

pub(crate) fn file(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for term in request.texts() {
        let path = find(request, &["files"], &term).ok_or_else(|| {
            TemplateError::new(format!(
                "The 'file' lookup had an issue accessing the file '{term}'. file not found, searched in {}",
                searched(request)
            ))
        })?;
        let text = read(&path)?;
        let text = if request.flag("rstrip", true) { text.trim_end() } else { &text };
        let text = if request.flag("lstrip", false) { text.trim_start() } else { text };
        found.push(Value::from(text));
    }
    Ok(found)
}

/// The lookup `unvault`: returns the content of a file, decrypted if necessary.
pub(crate) fn unvault(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for term in request.texts() {
        let path = find(request, &["files"], &term).ok_or_else(|| {
            TemplateError::new(format!("Unable to find file matching \"{term}\" "))
        })?;
        found.push(Value::from(read(&path)?));
    }
    Ok(found)
}

pub(crate) fn searched(request: &Request<'_>) -> String {
    let directories: Vec<String> =
        request.search_path().iter().map(|path| path.display().to_string()).collect();
    directories.join(", ")
}

pub(crate) fn read(path: &Path) -> Result<String, TemplateError> {
    read_as(path, "utf-8")
}

/// Reads a file with an encoding that is given by its name in Python.
pub(crate) fn read_as(path: &Path, encoding: &str) -> Result<String, TemplateError> {
    let opened = |bytes| {
        crate::vault::opened(bytes).map_err(|error| std::io::Error::other(error.with_path(path)))
    };
    let bytes = kup_host::limits::read_file(path).and_then(opened).map_err(|error| {
        TemplateError::new(format!("could not read {}: {error}", path.display()))
    })?;
    let charset = Charset::named(encoding)?;
    if charset == Charset::Other(encoding_rs::UTF_8) {
        return crate::encoding::decode(bytes).map_err(|error| {
            TemplateError::new(format!("could not read {}: {error}", path.display()))
        });
    }
    charset
        .decode(&bytes)
        .ok_or_else(|| TemplateError::new(format!("{} is not valid {charset}", path.display())))
}

/// The lookup `template`: renders a template file with the variables of this task.
pub(crate) fn template(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for term in request.texts() {
        let path = find(request, &["templates"], &term).ok_or_else(|| {
            TemplateError::new(format!(
                "the template file {term} could not be found for the lookup"
            ))
        })?;
        let mut options = FileOptions { path: Some(path.clone()), ..FileOptions::default() };
        options.written_path = Some(term.clone());
        options.search_path = request.search_path();
        options.trim_blocks = request.flag("trim_blocks", true);
        options.lstrip_blocks = request.flag("lstrip_blocks", false);
        for (name, place) in [
            ("variable_start_string", &mut options.delimiters.variable.0),
            ("variable_end_string", &mut options.delimiters.variable.1),
            ("block_start_string", &mut options.delimiters.block.0),
            ("block_end_string", &mut options.delimiters.block.1),
            ("comment_start_string", &mut options.delimiters.comment.0),
            ("comment_end_string", &mut options.delimiters.comment.1),
        ] {
            if let Some(mark) = request.option(name) {
                *place = python::text(mark);
            }
        }
        let extra = request.option("template_vars").cloned();
        let text = request.context.templar.render_lookup(
            &read(&path)?,
            &options,
            request.context,
            extra,
        )?;
        found.push(match request.context.templar.settings().is_before_2_19() {
            true if request.flag("convert_data", true) => legacy::converted(text),
            true => legacy::keep_strings(text),
            false => text,
        });
    }
    Ok(found)
}

/// The lookup `fileglob`: returns the matching files, sorted by name. The pattern's directory is
/// searched like a file.
pub(crate) fn fileglob(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut found = Vec::new();
    for term in request.texts() {
        let term = expanded(&term);
        let pattern = Path::new(&term);
        let bases = if pattern.is_absolute() {
            vec![PathBuf::from("/")]
        } else {
            request.search_path().into_iter().flat_map(|base| [base.join("files"), base]).collect()
        };
        let matches = bases.iter().map(|base| glob::files(&base.join(pattern)));
        let first = matches.into_iter().find(|files| !files.is_empty()).unwrap_or_default();
        found.extend(first.iter().map(|path| Value::from(path.display().to_string())));
    }
    Ok(found)
}

/// Option with which a loop sets the subdirectory for files of its task's kind.
pub(crate) const SUBDIRECTORY: &str = "directory of the task";

/// The lookup `first_found`: returns the first file that exists.
pub(crate) fn first_found(request: &Request<'_>) -> Result<Vec<Value>, TemplateError> {
    let mut names: Vec<String> = Vec::new();
    let mut skip = request.flag("skip", false);
    let mut add = |files: Option<&Value>, paths: Option<&Value>| -> Result<(), TemplateError> {
        let files = texts(files, &[',', ';'])?;
        let paths = texts(paths, &[',', ';', ':'])?;
        for file in &files {
            names.extend(paths.iter().map(|path| format!("{}/{file}", path.trim_end_matches('/'))));
            if paths.is_empty() {
                names.push(file.clone());
            }
        }
        Ok(())
    };
    add(request.option("files"), request.option("paths"))?;
    for term in &request.terms {
        for term in listed(term.clone())? {
            if term.kind() == ValueKind::Map {
                let part =
                    |name: &str| term.get_attr(name).ok().filter(|part| !part.is_undefined());
                add(part("files").as_ref(), part("paths").as_ref())?;
                skip |= part("skip").is_some_and(|skip| skip.is_true());
            } else {
                add(Some(&term), request.option("paths"))?;
            }
        }
    }
    let directory = request.option(SUBDIRECTORY).map_or_else(|| "files".to_owned(), python::text);
    let found = names.iter().find_map(|name| find(request, &[&directory], name));
    match found {
        Some(path) => Ok(vec![Value::from(path.display().to_string())]),
        None if skip => Ok(Vec::new()),
        None => Err(TemplateError::new(format!(
            "No file was found when using first_found: {} (searched in {})",
            names.join(", "),
            searched(request)
        ))),
    }
}

/// Returns a list of names, or splits a single string with several names.
fn texts(value: Option<&Value>, separators: &[char]) -> Result<Vec<String>, TemplateError> {
    let Some(value) = value else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    for item in listed(value.clone())? {
        let text = python::text(&item);
        found.extend(
            text.split(separators)
                .map(|part| part.trim().to_owned())
                .filter(|part| !part.is_empty()),
        );
    }
    Ok(found)
}
