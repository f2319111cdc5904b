//! The strings and data from which a template can make its result, found without rendering it.

use std::collections::HashSet;
use std::sync::Arc;

use minijinja::value::ValueKind;

use super::comparison::is_lazy;
use crate::source::{Node, Span, Yaml};
use crate::template::syntax::scan::{Delimiters, Kind, scan};
use crate::template::syntax::tokens::{TokenKind, tokenize};
use crate::template::templar::Mode;
use crate::template::{Scope, Value, Variable, python};

/// A template or expression as the user has written it.
#[derive(Clone)]
pub(in crate::template) struct Written {
    pub text: String,
    pub mode: Mode,
    pub span: Option<Span>,
}

/// Returns whether the text has the start of an expression or a statement.
pub(super) fn has_tag(text: &str) -> bool {
    text.contains("{{") || text.contains("{%")
}

/// Returns whether the origins of a result may be needed while this text is rendered.
pub(in crate::template) fn are_needed(text: &str, mode: Mode) -> bool {
    text.contains("type_debug") || !quoted(text, mode).is_empty()
}

/// Returns the code in the tags of a text, and the text between them.
fn parts(text: &str, mode: Mode) -> (Vec<&str>, Vec<&str>) {
    if mode == Mode::Expression {
        return (vec![text], Vec::new());
    }
    let (mut code, mut data) = (Vec::new(), Vec::new());
    for segment in scan(text, &Delimiters::default()) {
        match segment.kind {
            Kind::Expression | Kind::Statement => code.push(&text[segment.inner]),
            Kind::Data => data.push(&text[segment.outer]),
            Kind::Comment => {}
        }
    }
    (code, data)
}

/// Returns the quoted strings and `raw` blocks of a text that have a tag.
pub(super) fn quoted(text: &str, mode: Mode) -> Vec<String> {
    let (code, data) = parts(text, mode);
    let strings = code.into_iter().filter(|code| has_tag(code)).flat_map(|code| {
        let tokens = tokenize(code).into_iter().filter(|token| token.kind == TokenKind::Text);
        tokens.map(move |token| &code[token.range])
    });
    let all = strings.chain(data).filter(|text| has_tag(text));
    all.map(|text| text.replace("\\'", "'").replace("\\\"", "\"")).collect()
}

/// Everything that a text uses, also through other variables.
#[derive(Default)]
pub(super) struct Origins {
    /// Strings in the user's variables, with and without templates.
    pub strings: Vec<Node>,
    /// Other variables with their names.
    pub data: Vec<(String, Value)>,
    pub has_lookup: bool,
    known: HashSet<String>,
}

impl Origins {
    pub(super) fn new(text: &str, mode: Mode, scope: &Arc<dyn Scope>) -> Self {
        let mut origins = Self::default();
        origins.add_text(text, mode, scope);
        let mut next = 0;
        while let Some(node) = origins.strings.get(next) {
            if let Yaml::Str(text) = &node.value
                && has_tag(text)
            {
                origins.add_text(&text.clone(), Mode::Template, scope);
            }
            next += 1;
        }
        origins
    }

    fn add_text(&mut self, text: &str, mode: Mode, scope: &Arc<dyn Scope>) {
        for code in parts(text, mode).0 {
            let mut previous = "";
            for token in tokenize(code) {
                let word = &code[token.range];
                if token.kind == TokenKind::Name && !matches!(previous, "." | "|") {
                    self.add_variable(word, scope);
                }
                self.has_lookup |= word == "(" && matches!(previous, "lookup" | "query" | "q");
                previous = word;
            }
        }
    }

    fn add_variable(&mut self, name: &str, scope: &Arc<dyn Scope>) {
        if !self.known.insert(name.to_owned()) {
            return;
        }
        match scope.lookup(name) {
            Some(Variable::Source(node)) => self.add_node(&node),
            Some(Variable::Data(value)) => self.data.push((name.to_owned(), value)),
            None => {}
        }
    }

    fn add_node(&mut self, node: &Node) {
        match &node.value {
            Yaml::Seq(items) => items.iter().for_each(|item| self.add_node(item)),
            Yaml::Map(entries) => entries.iter().for_each(|(_, value)| self.add_node(value)),
            Yaml::Str(_) | Yaml::Unsafe(_) => self.strings.push(node.clone()),
            _ => {}
        }
    }

    /// Returns the facts and registered results among the data, which ansible-core 2.18 calls unsafe. Results are recognised
    /// by their keys, so safety must not depend on this.
    pub(super) fn of_hosts(&self, scope: &Arc<dyn Scope>) -> Vec<&Value> {
        let has = |map: &Value, key: &str| map.get_attr(key).is_ok_and(|it| !it.is_undefined());
        let is_fact = |name: &str| match (name.strip_prefix("ansible_"), name) {
            (_, "ansible_facts" | "ansible_local") => true,
            (Some(short), _) => {
                let facts = scope.lookup("ansible_facts");
                matches!(facts, Some(Variable::Data(facts)) if has(&facts, short))
            }
            (None, _) => false,
        };
        let is_result = |value: &Value| !is_lazy(value) && has(value, "changed");
        let found = self.data.iter().filter(|(name, value)| is_fact(name) || is_result(value));
        found.map(|(_, value)| value).collect()
    }
}

/// Returns whether one of the strings in a value passes the test.
pub(super) fn has_string(value: &Value, test: &dyn Fn(&str) -> bool) -> bool {
    fn search(value: &Value, test: &dyn Fn(&str) -> bool, depth: usize) -> bool {
        let inner = |value: &Value| search(value, test, depth + 1);
        match value.kind() {
            _ if depth > python::MAX_DEPTH || is_lazy(value) => false,
            ValueKind::Seq => python::items(value).is_ok_and(|items| items.iter().any(inner)),
            ValueKind::Map => python::entries(value)
                .is_ok_and(|entries| entries.iter().any(|(_, value)| inner(value))),
            _ => value.as_str().is_some_and(test),
        }
    }
    search(value, test, 0)
}
