//! INI inventories: lines with hosts, `[group]`, `[group:children]` and `[group:vars]`.

use std::sync::Arc;

use indexmap::IndexMap;

use super::load::Reader;
use crate::source::{Error, Node, SourceFile, Span, literal, suggest};
use crate::template::Variable;

/// Maximum length of a line in bytes.
const MAX_LINE: usize = 1 << 20;

#[derive(Clone, Copy, PartialEq)]
enum Section {
    Hosts,
    Children,
    Vars,
}

/// A group that a section refers to before it is declared.
struct Pending {
    span: Span,
    section: Section,
    parents: Vec<String>,
    /// Name of the section that refers to it.
    title: String,
}

pub(super) fn read(reader: &mut Reader<'_>, file: &Arc<SourceFile>) -> Result<(), Error> {
    let mut group = "ungrouped".to_owned();
    let mut section = Section::Hosts;
    let mut pending: IndexMap<String, Pending> = IndexMap::new();
    for (index, raw) in file.lines().enumerate() {
        let line = raw.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let column = raw.chars().take_while(|c| c.is_whitespace()).count() + 1;
        let span = Span { file: file.clone(), line: index + 1, column };
        if raw.len() > MAX_LINE {
            let error =
                span.error(format!("cannot read this line: it is longer than {MAX_LINE} bytes"));
            return Err(error.with_help("write each host with its variables on a separate line"));
        }
        if let Some((name, kind)) = header(line) {
            section = kind_of(kind, line, &span)?;
            group = reader.inventory.used_name(name);
            declare(reader, &group, section, &span, &mut pending)?;
        } else if line.starts_with('[') && (line.ends_with(']') || !line.contains(']')) {
            return Err(span
                .error(format!("Invalid section entry: '{line}'."))
                .with_help("use [group], [group:children] or [group:vars], without spaces"));
        } else {
            match section {
                Section::Hosts => host_line(reader, &group, raw, &span)?,
                Section::Vars => variable_line(reader, &group, line, &span)?,
                Section::Children => child_line(reader, &group, line, &span, &mut pending)?,
            }
        }
    }
    match pending.iter().min_by_key(|(_, undefined)| undefined.span.line) {
        Some((name, undefined)) => Err(undefined_group(reader, name, undefined)),
        None => Ok(()),
    }
}

/// Parses `[name]` or `[name:kind]`, optionally followed by a comment.
fn header(line: &str) -> Option<(&str, &str)> {
    let (inner, rest) = line.strip_prefix('[')?.split_once(']')?;
    let rest = rest.trim_start();
    if !rest.is_empty() && !rest.starts_with('#') {
        return None;
    }
    let (name, kind) = inner.split_once(':').unwrap_or((inner, ""));
    let plain = !name.is_empty() && !name.contains(char::is_whitespace);
    let word = kind.chars().all(|c| c.is_alphanumeric() || c == '_');
    (plain && word && !inner.ends_with(':')).then_some((name, kind))
}

fn kind_of(kind: &str, line: &str, span: &Span) -> Result<Section, Error> {
    match kind {
        "" | "hosts" => Ok(Section::Hosts),
        "children" => Ok(Section::Children),
        "vars" => Ok(Section::Vars),
        other => {
            let error = span.error(format!("Section {line} has unknown type: {other}"));
            Err(match suggest(other, ["hosts", "children", "vars"]) {
                Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
                None => error.with_help("use [group], [group:children] or [group:vars]"),
            })
        }
    }
}

fn declare(
    reader: &mut Reader<'_>,
    group: &str,
    section: Section,
    span: &Span,
    pending: &mut IndexMap<String, Pending>,
) -> Result<(), Error> {
    let known = reader.inventory.contains_group(group) && !pending.contains_key(group);
    if section == Section::Vars {
        if !known && !pending.contains_key(group) {
            let title = format!("{group}:vars");
            let span = span.clone();
            pending.insert(group.to_owned(), Pending { span, section, parents: Vec::new(), title });
        }
        reader.inventory.declare_group(group);
        return Ok(());
    }
    reader.inventory.declare_group(group);
    for parent in pending.swap_remove(group).map(|found| found.parents).unwrap_or_default() {
        reader.inventory.declare_child(&parent, group).map_err(|error| span.error(error))?;
    }
    Ok(())
}

fn child_line(
    reader: &mut Reader<'_>,
    group: &str,
    line: &str,
    span: &Span,
    pending: &mut IndexMap<String, Pending>,
) -> Result<(), Error> {
    let child = line.split('#').next().unwrap_or_default().trim();
    if child.is_empty() || child.contains(char::is_whitespace) || child.contains([':', '[', ']']) {
        return Err(span.error(format!("Expected group name, got: {line}")));
    }
    let child = &*reader.inventory.used_name(child);
    let known = reader.inventory.contains_group(child) && !pending.contains_key(child);
    if known {
        return reader.inventory.declare_child(group, child).map_err(|error| span.error(error));
    }
    let entry = pending.entry(child.to_owned()).or_insert_with(|| Pending {
        span: span.clone(),
        section: Section::Children,
        parents: Vec::new(),
        title: format!("{group}:children"),
    });
    entry.parents.push(group.to_owned());
    Ok(())
}

fn undefined_group(reader: &Reader<'_>, name: &str, pending: &Pending) -> Error {
    let error = pending.span.error(match pending.section {
        Section::Children => {
            format!("Section [{}] includes undefined group: {name}", pending.title)
        }
        _ => format!("Section [{}] not valid for undefined group: {name}", pending.title),
    });
    let groups = reader.inventory.groups.keys().map(String::as_str).filter(|group| *group != name);
    match suggest(name, groups) {
        Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
        None => error.with_help(format!("declare the group with a line [{name}]")),
    }
}

fn variable_line(
    reader: &mut Reader<'_>,
    group: &str,
    line: &str,
    span: &Span,
) -> Result<(), Error> {
    let Some((name, value)) = line.split_once('=') else {
        return Err(span.error(format!("Expected key=value, got: {line}")));
    };
    let node = Node::new(literal::value(value.trim(), span), span.clone());
    reader.inventory.set_group_variable(group, name.trim(), node)
}

fn host_line(reader: &mut Reader<'_>, group: &str, line: &str, span: &Span) -> Result<(), Error> {
    let words = words(line, span)?;
    let mut words = words.into_iter();
    let Some((pattern, at)) = words.next() else {
        return Ok(());
    };
    let mut variables = Vec::new();
    for (word, at) in words {
        let Some((name, value)) = word.split_once('=') else {
            let error =
                at.error(format!("Expected key=value host variable assignment, got: {word}"));
            return Err(error.with_help("put quotes around a value that contains spaces"));
        };
        let node = Node::new(literal::value(value, &at), at.clone());
        variables.push((name.to_owned(), Variable::Source(Arc::new(node))));
    }
    for name in reader.hosts(&pattern, group, &at)? {
        for (variable, value) in &variables {
            reader.inventory.set_host_variable(&name, variable, value.clone());
        }
    }
    Ok(())
}

/// Splits a line into words like a shell, up to a comment, and returns each with its position.
fn words(line: &str, span: &Span) -> Result<Vec<(String, Span)>, Error> {
    let mut words: Vec<(String, Span)> = Vec::new();
    let mut open = false;
    let mut characters = line.chars().enumerate();
    let at = |column: usize| Span { column: column + 1, ..span.clone() };
    while let Some((column, c)) = characters.next() {
        if c.is_whitespace() {
            open = false;
            continue;
        }
        // `#` starts a comment even within a word, as in Python's shlex, which Ansible uses.
        if c == '#' {
            break;
        }
        if !open {
            words.push((String::new(), at(column)));
            open = true;
        }
        let Some((word, _)) = words.last_mut() else {
            continue;
        };
        match c {
            '\\' => match characters.next() {
                Some((_, escaped)) => word.push(escaped),
                None => {
                    return Err(at(column).error("cannot read this line: it ends with a backslash"));
                }
            },
            '"' | '\'' => loop {
                match characters.next() {
                    Some((_, end)) if end == c => break,
                    Some((_, '\\')) if c == '"' => match characters.next() {
                        Some((_, escaped @ ('"' | '\\'))) => word.push(escaped),
                        Some((_, other)) => word.extend(['\\', other]),
                        None => return Err(at(column).error("No closing quotation")),
                    },
                    Some((_, quoted)) => word.push(quoted),
                    None => return Err(at(column).error("No closing quotation")),
                }
            },
            other => word.push(other),
        }
    }
    Ok(words)
}
