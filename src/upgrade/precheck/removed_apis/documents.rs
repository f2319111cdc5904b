//! The documents of a manifest, and the API versions and kinds of their objects.

use std::ops::Range;
use std::path::Path;

use serde::de::IgnoredAny;

use super::template;
use crate::source::{self, Node, Yaml};

/// API version and kind of an object. In a template, they can be expressions.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Header {
    pub api_version: String,
    pub kind: String,
    /// Line of the API version within its document, from 1.
    pub line: usize,
    /// Number of characters before it on that line, or fewer.
    pub column: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Form {
    /// YAML that is a single object.
    Object,
    /// JSON, or YAML that contains objects.
    Container,
    /// Not YAML before it is rendered.
    Template,
    /// The reason, and its line within the document.
    Invalid(String, usize),
}

/// A document that mentions an API version.
pub(super) struct Document {
    pub bytes: Range<usize>,
    /// Number of lines before its first one.
    pub offset: usize,
    pub form: Form,
    pub headers: Vec<Header>,
}

/// Reads the documents of a text one by one, so that a template does not hide the others.
pub(super) fn documents(text: &str) -> impl Iterator<Item = Document> {
    let (mut counted, mut offset) = (0, 0);
    let ranges = split(text).into_iter().flat_map(|bytes| match json_values(text, &bytes) {
        Some(values) => values.into_iter().map(|bytes| (bytes, true)).collect(),
        None => vec![(bytes, false)],
    });
    ranges.filter(|(bytes, _)| text[bytes.clone()].contains("apiVersion")).map(
        move |(bytes, is_json)| {
            offset += text[counted..bytes.start].matches('\n').count();
            counted = bytes.start;
            let (form, headers) = read(&text[bytes.clone()], is_json);
            Document { bytes, offset, form, headers }
        },
    )
}

/// Returns the parts between the markers `---`. A part begins on the line of its marker.
pub(super) fn split(text: &str) -> Vec<Range<usize>> {
    const MARKER: &str = "---";
    let (mut parts, mut start, mut next) = (Vec::new(), 0, 0);
    for line in text.split_inclusive('\n') {
        // Files that were concatenated keep their byte-order marks.
        let bare = line.trim_start_matches('\u{feff}');
        if bare.starts_with(MARKER) {
            parts.extend((start < next).then_some(start..next));
            start = next + line.len() - bare.trim_start_matches('-').len();
        }
        next += line.len();
    }
    parts.push(start..next);
    parts
}

/// Returns the values of a part that is JSON. kubectl reads several, one after the other.
fn json_values(text: &str, part: &Range<usize>) -> Option<Vec<Range<usize>>> {
    let own = Some(&text[part.clone()]).filter(|own| own.trim_start().starts_with(['{', '[']))?;
    let mut stream = serde_json::Deserializer::from_str(own).into_iter::<IgnoredAny>();
    let (mut values, mut start) = (Vec::new(), part.start);
    while let Some(value) = stream.next() {
        value.ok()?;
        let end = part.start + stream.byte_offset();
        values.push(start..end);
        start = end;
    }
    Some(values)
}

fn read(text: &str, is_json: bool) -> (Form, Vec<Header>) {
    let path = Path::new("the document");
    let nodes = match is_json {
        true => source::load_str(text, path).map(|node| vec![node]),
        false => source::load_all_str(text, path),
    };
    let nodes = match nodes {
        Ok(nodes) => nodes,
        Err(_) if !is_json && template::is_template(text) => {
            return (Form::Template, template::headers(text));
        }
        Err(error) => {
            let line = error.span.map_or(1, |span| span.line);
            return (Form::Invalid(error.message, line), template::headers(text));
        }
    };
    let mut headers = Vec::new();
    nodes.iter().for_each(|node| collect(node, None, &mut headers));
    let is_object = |node: &Node| node.get("kind").is_some() && items(node).is_none();
    match nodes.as_slice() {
        [node] if !is_json && is_object(node) => (Form::Object, headers),
        _ => (Form::Container, headers),
    }
}

/// Returns the items of a `List`, or of a list of one kind, such as `CronJobList`.
fn items(node: &Node) -> Option<&[Node]> {
    node.get("kind")?.as_str().filter(|kind| kind.ends_with("List"))?;
    node.get("items")?.as_seq()
}

/// Adds the object in a document or in an item. Items take what they lack from their list.
fn collect(node: &Node, list: Option<&Header>, headers: &mut Vec<Header>) {
    let version = node.get("apiVersion");
    let text = |value: Option<&Node>| Some(value?.as_str()?.to_owned());
    let span = version.map_or(&node.span, |version| &version.span);
    let api_version = text(version).or_else(|| Some(list?.api_version.clone()));
    let kind = text(node.get("kind")).or_else(|| Some(list?.kind.strip_suffix("List")?.to_owned()));
    let (line, column) = (span.line, span.column.saturating_sub(1));
    let header =
        api_version.zip(kind).map(|(api_version, kind)| Header { api_version, kind, line, column });
    match (items(node), header) {
        (Some(items), header) => {
            items.iter().for_each(|item| collect(item, header.as_ref(), headers));
        }
        (None, Some(header)) => headers.push(header),
        (None, None) => search(node, headers),
    }
}

/// Adds the objects within other data, such as the values of a chart. A reference to an object has no metadata.
fn search(node: &Node, headers: &mut Vec<Header>) {
    let mut visit = |inner: &Node| match inner.get("metadata").is_some() || items(inner).is_some() {
        true => collect(inner, None, headers),
        false => search(inner, headers),
    };
    match &node.value {
        Yaml::Seq(items) => items.iter().for_each(visit),
        Yaml::Map(entries) => entries.iter().for_each(|(_, value)| visit(value)),
        _ => {}
    }
}
