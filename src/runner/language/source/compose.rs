//! Conversion of the YAML parser's events to [`Node`]s: anchors, merge keys and tags.

use std::collections::HashMap;
use std::sync::Arc;

use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, StrInput, Tag};

use super::indentation::Relaxed;
use super::{Error, Node, SourceFile, Span, Yaml, duplicates, hint, scalar};

/// Maximum total weight of the values that anchors and aliases copy. It suffices for any playbook
/// and stops files whose aliases expand without bound.
const MAX_COPIED: usize = 1_000_000;
/// End of the error beyond that weight.
pub(super) const TOO_MANY_COPIES: &str = "expand to too many values";
/// Number of bytes in a string that weigh as much as a value.
const BYTES_PER_VALUE: usize = 32;
/// Maximum nesting depth of lists and mappings.
pub(super) const MAX_DEPTH: usize = 200;

pub(super) struct Composer<'a, 'w> {
    parser: Parser<'a, StrInput<'a>>,
    file: Arc<SourceFile>,
    anchors: HashMap<usize, Node>,
    copied: usize,
    relaxed: &'a Relaxed,
    warnings: &'w mut Vec<Error>,
    /// A repeated key is an error, whatever the user's settings say.
    is_strict: bool,
}

impl<'a, 'w> Composer<'a, 'w> {
    /// Creates a composer for the text of a file, or for its relaxed form.
    pub(super) fn new(
        text: &'a str,
        relaxed: &'a Relaxed,
        file: Arc<SourceFile>,
        warnings: &'w mut Vec<Error>,
    ) -> Self {
        let parser = Parser::new_from_str(text);
        Self {
            parser,
            file,
            anchors: HashMap::new(),
            copied: 0,
            relaxed,
            warnings,
            is_strict: false,
        }
    }

    pub(super) fn strict(self, is_strict: bool) -> Self {
        Self { is_strict, ..self }
    }

    pub(super) fn documents(mut self) -> Result<Vec<Node>, Error> {
        let mut documents = Vec::new();
        while let Some((event, _)) = self.next()? {
            if let Event::DocumentStart(_) = event {
                self.anchors.clear();
                documents.push(self.value(0)?);
            }
        }
        Ok(documents)
    }

    fn next(&mut self) -> Result<Option<(Event<'a>, Span)>, Error> {
        match self.parser.next() {
            None => Ok(None),
            Some(Err(error)) => Err(self.syntax_error(&error)),
            Some(Ok((event, span))) => {
                let span = self.span(span.start.line(), span.start.col());
                Ok(Some((event, span)))
            }
        }
    }

    fn span(&self, line: usize, column: usize) -> Span {
        let column = self.relaxed.column(line, column);
        Span { file: self.file.clone(), line: line.max(1), column: column + 1 }
    }

    fn value(&mut self, depth: usize) -> Result<Node, Error> {
        match self.next()? {
            Some((event, span)) => self.value_of(event, span, depth),
            None => Err(Error::new(format!(
                "cannot read {}: it ends too early",
                self.file.path.display()
            ))),
        }
    }

    fn value_of(&mut self, event: Event<'a>, span: Span, depth: usize) -> Result<Node, Error> {
        if depth > MAX_DEPTH {
            return Err(span.error("lists and mappings are nested too deeply"));
        }
        let (node, anchor) = match event {
            Event::Scalar(text, style, anchor, tag) => {
                (tagged_scalar(&text, style, tag.as_deref(), span)?, anchor)
            }
            Event::SequenceStart(anchor, tag) => {
                let node = Node::new(Yaml::Seq(self.items(depth)?), span);
                (tagged_collection(node, tag.as_deref())?, anchor)
            }
            Event::MappingStart(anchor, tag) => {
                let node = Node::new(Yaml::Map(self.entries(depth, &span)?), span);
                (tagged_collection(node, tag.as_deref())?, anchor)
            }
            Event::Alias(anchor) => return self.alias(anchor, &span),
            _ => return Err(span.error("expected a value")),
        };
        if anchor > 0 {
            self.copy(&node).ok_or_else(|| {
                node.span.error(format!("the anchors in this file {TOO_MANY_COPIES}"))
            })?;
            self.anchors.insert(anchor, node.clone());
        }
        Ok(node)
    }

    fn items(&mut self, depth: usize) -> Result<Vec<Node>, Error> {
        let mut items = Vec::new();
        while let Some((event, span)) = self.next()? {
            if matches!(event, Event::SequenceEnd) {
                break;
            }
            items.push(self.value_of(event, span, depth + 1)?);
        }
        items.shrink_to_fit();
        Ok(items)
    }

    fn entries(&mut self, depth: usize, start: &Span) -> Result<Vec<(Node, Node)>, Error> {
        let mut own = Entries::default();
        let mut merged = Entries::default();
        while let Some((event, span)) = self.next()? {
            if matches!(event, Event::MappingEnd) {
                break;
            }
            let is_merge =
                matches!(&event, Event::Scalar(text, ScalarStyle::Plain, _, None) if text == "<<");
            let key = self.value_of(event, span, depth + 1)?;
            if matches!(key.value, Yaml::Seq(_) | Yaml::Map(_)) {
                return Err(hint::unhashable_key(&key, start));
            }
            hint::check_indentation(&key)?;
            let value = self.value(depth + 1)?;
            if is_merge {
                merge(&mut merged, value)?;
                continue;
            }
            match own.insert(key.clone(), value) {
                Some(first) if self.is_strict => return Err(duplicates::refusal(&key, first)),
                Some(_) => duplicates::found(&key, self.warnings)?,
                None => {}
            }
        }
        // The mapping's own keys take precedence over the merged ones.
        for (key, value) in own.list {
            merged.insert(key, value);
        }
        Ok(merged.into_list())
    }

    fn alias(&mut self, anchor: usize, span: &Span) -> Result<Node, Error> {
        let node = self
            .anchors
            .get(&anchor)
            .cloned()
            .ok_or_else(|| span.error("this alias refers to an anchor that contains it"))?;
        self.copy(&node)
            .ok_or_else(|| span.error(format!("the aliases in this file {TOO_MANY_COPIES}")))?;
        Ok(node)
    }

    /// Counts a copy of a node. Returns `None` if the limit is exceeded.
    fn copy(&mut self, node: &Node) -> Option<()> {
        self.copied = self.copied.saturating_add(weight(node));
        (self.copied <= MAX_COPIED).then_some(())
    }

    fn syntax_error(&self, error: &ScanError) -> Error {
        let mut span = self.span(error.marker().line(), error.marker().col());
        // Some errors of the parser count bytes instead of characters.
        let width = span.file.line(span.line).map_or(0, |line| line.chars().count());
        span.column = span.column.min(width + 1);
        hint::explain(error.info(), span)
    }
}

/// Entries in the order in which their keys first appear, each with its last value.
#[derive(Default)]
pub(super) struct Entries {
    list: Vec<(Node, Node)>,
    places: HashMap<String, usize>,
}

impl Entries {
    /// Inserts an entry. If the key already exists, returns its line.
    pub(super) fn insert(&mut self, key: Node, value: Node) -> Option<usize> {
        let place = *self.places.entry(format!("{:?}", key.value)).or_insert(self.list.len());
        match self.list.get_mut(place) {
            Some(entry) => {
                entry.1 = value;
                Some(entry.0.span.line)
            }
            None => {
                self.list.push((key, value));
                None
            }
        }
    }

    pub(super) fn into_list(mut self) -> Vec<(Node, Node)> {
        self.list.shrink_to_fit();
        self.list
    }
}

/// Merges the value of a merge key. In a list of mappings, the first takes precedence.
fn merge(into: &mut Entries, value: Node) -> Result<(), Error> {
    match value.value {
        Yaml::Map(entries) => {
            for (key, value) in entries {
                into.insert(key, value);
            }
            Ok(())
        }
        Yaml::Seq(items) => items.into_iter().rev().try_for_each(|item| match item.value {
            Yaml::Map(_) => merge(into, item),
            _ => Err(item
                .span
                .error(format!("expected a mapping for merging, but found {}", item.kind()))),
        }),
        _ => Err(value.span.error(format!(
            "expected a mapping or list of mappings for merging, but found {}",
            value.kind()
        ))),
    }
}

fn weight(node: &Node) -> usize {
    match &node.value {
        Yaml::Seq(items) => 1 + items.iter().map(weight).sum::<usize>(),
        Yaml::Map(entries) => {
            1 + entries.iter().map(|(key, value)| weight(key) + weight(value)).sum::<usize>()
        }
        Yaml::Str(text) | Yaml::Unsafe(text) | Yaml::Vault(text) => {
            1 + text.len() / BYTES_PER_VALUE
        }
        _ => 1,
    }
}

/// Kind of a tag.
enum Kind<'a> {
    /// Standard YAML tag, such as `!!int`.
    Standard(&'a str),
    /// Application tag, such as `!vault`. An empty name keeps the kind that the value has anyway.
    Own(&'a str),
    Other,
}

/// Returns the kind of a tag, which can also be written out: `!<tag:yaml.org,2002:int>`.
fn kind_of<'a>(tag: &'a Tag, written_out: &'a str) -> Kind<'a> {
    match (tag.is_yaml_core_schema(), written_out.strip_prefix("tag:yaml.org,2002:")) {
        (true, _) => Kind::Standard(&tag.suffix),
        (_, Some(name)) => Kind::Standard(name),
        _ => written_out.strip_prefix('!').map_or(Kind::Other, Kind::Own),
    }
}

fn tagged_scalar(
    text: &str,
    style: ScalarStyle,
    tag: Option<&Tag>,
    span: Span,
) -> Result<Node, Error> {
    let value = match tag {
        None if style == ScalarStyle::Plain => scalar::resolve(text),
        None => Yaml::Str(text.to_owned()),
        Some(tag) => match kind_of(tag, &format!("{}{}", tag.handle, tag.suffix)) {
            Kind::Standard(name) => scalar::tagged(name, text)
                .ok_or_else(|| span.error(format!("cannot read '{text}' as !!{name}")))?,
            Kind::Own("unsafe") => Yaml::Unsafe(text.to_owned()),
            Kind::Own("vault" | "vault-encrypted") => Yaml::Vault(text.to_owned()),
            // Like PyYAML, which also ignores the quotes of `! '5'`.
            Kind::Own("") => scalar::resolve(text),
            _ => return Err(unknown_tag(tag, &span)),
        },
    };
    Ok(Node::new(value, span))
}

fn tagged_collection(mut node: Node, tag: Option<&Tag>) -> Result<Node, Error> {
    let Some(tag) = tag else {
        return Ok(node);
    };
    match (kind_of(tag, &format!("{}{}", tag.handle, tag.suffix)), &node.value) {
        (Kind::Own(""), _)
        | (Kind::Standard("seq"), Yaml::Seq(_))
        | (Kind::Standard("map"), Yaml::Map(_)) => Ok(node),
        (Kind::Standard("set"), Yaml::Map(entries)) => {
            let members = entries.iter().map(|(key, _)| key.clone()).collect();
            Ok(Node::new(Yaml::Seq(members), node.span))
        }
        (Kind::Standard(name @ ("omap" | "pairs")), Yaml::Seq(items)) => {
            let pairs = items.iter().map(|item| match item.as_map() {
                Some([(key, value)]) => {
                    Ok(Node::new(Yaml::Seq(vec![key.clone(), value.clone()]), item.span.clone()))
                }
                _ => Err(item
                    .span
                    .error(format!("an item of !!{name} must be a mapping with one key"))),
            });
            let pairs = pairs.collect::<Result<_, _>>()?;
            Ok(Node::new(Yaml::Seq(pairs), node.span))
        }
        (Kind::Own("unsafe"), _) => {
            make_unsafe(&mut node);
            Ok(node)
        }
        _ => Err(unknown_tag(tag, &node.span)),
    }
}

/// Marks all strings in a node as unsafe, so that they are never rendered.
fn make_unsafe(node: &mut Node) {
    match &mut node.value {
        Yaml::Str(text) => node.value = Yaml::Unsafe(std::mem::take(text)),
        Yaml::Seq(items) => items.iter_mut().for_each(make_unsafe),
        Yaml::Map(entries) => entries.iter_mut().for_each(|(_, value)| make_unsafe(value)),
        _ => {}
    }
}

fn unknown_tag(tag: &Tag, span: &Span) -> Error {
    let handle = if tag.is_yaml_core_schema() { "!!" } else { tag.handle.as_str() };
    span.error(format!("could not determine a constructor for the tag '{handle}{}'", tag.suffix))
        .with_help(
            "use the tag !vault or !unsafe, or put quotes around a value that starts with '!'",
        )
}
