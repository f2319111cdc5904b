//! API versions and kinds in text that is not YAML, such as the template of a Helm chart.

use std::sync::LazyLock;

use regex::Regex;

use super::documents::Header;

/// An action of Go's templates, or a tag of Jinja.
static TAG: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?s)\{\{.*?\}\}|\{%.*?%\}").expect("a valid pattern"));
/// A line with a key: tags before it, its indentation, its name and its value.
static ENTRY: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r#"^(?:\s*\{[{%].*?[}%]\})*([ \t]*(?:-[ \t]+)*)["']?(\w+)["']?[ \t]*:(\s.*)?$"#;
    Regex::new(pattern).expect("a valid pattern")
});
/// Maximum number of API versions, and of kinds, that the branches of a template give to one object.
const MAX_BRANCHES: usize = 20;

pub(super) fn is_template(text: &str) -> bool {
    TAG.is_match(text)
}

/// Returns whether a value is known only when its template is rendered.
pub(super) fn is_expression(value: &str) -> bool {
    value.is_empty() || !value.chars().all(|c| c.is_ascii_alphanumeric() || "./-".contains(c))
}

/// Replaces each tag with a word, which makes YAML of a template whose tags are only values.
pub(super) fn without_tags(text: &str) -> String {
    TAG.replace_all(text, "value").into_owned()
}

/// Keys with the same indentation.
#[derive(Default)]
struct Mapping<'a> {
    column: usize,
    /// Values of `apiVersion` with their lines.
    versions: Vec<(&'a str, usize)>,
    kinds: Vec<&'a str>,
    has_metadata: bool,
    /// Another key follows the API version and the kind.
    is_complete: bool,
}

/// Returns the objects of a template. One whose API version depends on a condition is returned for each branch.
pub(super) fn headers(text: &str) -> Vec<Header> {
    let mappings = mappings(text);
    let outermost = mappings.iter().map(|mapping| mapping.column).min();
    // A reference to an object has no metadata.
    let objects = mappings.iter().filter(|it| it.has_metadata || Some(it.column) == outermost);
    let mut headers = Vec::new();
    for Mapping { column, versions, kinds, .. } in objects {
        let kinds = if kinds.is_empty() { &[""][..] } else { kinds };
        for (version, line) in versions {
            headers.extend(
                kinds.iter().map(|kind| Header {
                    api_version: (*version).to_owned(),
                    kind: kind
                        .strip_suffix("List")
                        .filter(|it| !it.is_empty())
                        .unwrap_or(kind)
                        .to_owned(),
                    line: *line,
                    column: *column,
                }),
            );
        }
    }
    headers.sort_by_key(|header| header.line);
    headers
}

/// Returns the mappings that have an API version.
fn mappings(text: &str) -> Vec<Mapping<'_>> {
    let (mut open, mut closed): (Vec<Mapping>, Vec<Mapping>) = (Vec::new(), Vec::new());
    for (index, line) in text.lines().enumerate() {
        let Some(entry) = ENTRY.captures(line) else { continue };
        let [indent, key, value] =
            [1, 2, 3].map(|group| entry.get(group).map_or("", |it| it.as_str()));
        let column = indent.len();
        let is_header = matches!(key, "apiVersion" | "kind");
        let ends = |mapping: &mut Mapping| {
            let is_full = mapping.versions.len().max(mapping.kinds.len()) >= MAX_BRANCHES;
            let is_next = indent.contains('-') || is_header && (mapping.is_complete || is_full);
            mapping.column > column || mapping.column == column && is_next
        };
        while let Some(mapping) = open.pop_if(ends) {
            closed.extend((!mapping.versions.is_empty()).then_some(mapping));
        }
        let mut mapping = open
            .pop_if(|it| it.column == column)
            .unwrap_or(Mapping { column, ..Mapping::default() });
        match key {
            "apiVersion" => mapping.versions.push((plain(value), index + 1)),
            "kind" if mapping.kinds.contains(&plain(value)) => {}
            "kind" => mapping.kinds.push(plain(value)),
            _ => mapping.is_complete = !mapping.versions.is_empty() && !mapping.kinds.is_empty(),
        }
        mapping.has_metadata |= key == "metadata";
        open.push(mapping);
    }
    closed.extend(open.into_iter().filter(|mapping| !mapping.versions.is_empty()));
    closed
}

/// Returns a scalar without quotes and comments.
fn plain(value: &str) -> &str {
    let value = value.split(" #").next().unwrap_or_default();
    value.trim().trim_end_matches(',').trim_matches(['"', '\''])
}
