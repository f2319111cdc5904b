//! The filter `json_query` of community.general: JMESPath queries.

mod functions;

use std::collections::HashMap;
use std::rc::Rc;

use jmespath::ast::Ast;
use jmespath::{Context, Rcvar, Variable};
use minijinja::value::ValueKind;

use self::functions::RUNTIME;
use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, from_json, python, to_json};

pub(super) const FILTERS: &[Plugin] = &[Plugin::new("json_query", &["data", "expr"], json_query)];

/// Maximum length of a query. The parser's recursion is as deep as the query is nested.
const MAX_LENGTH: usize = 4096;
const MAX_NESTING: usize = 100;

fn json_query(call: &mut Call) -> Result<Value, TemplateError> {
    let expression = with_json_literals(&call.text("expr")?);
    let nesting = expression.matches(['[', '(', '{', '!', '&']).count();
    if expression.len() > MAX_LENGTH || nesting > MAX_NESTING {
        return Err(call.error("the query is too long or nested too deeply"));
    }
    let mut input = Input::default();
    let data = input.variable(call.value()?)?;
    // Only the reason, because the crate's message also contains a drawing of the expression.
    let failed = |error: jmespath::JmespathError| {
        TemplateError::new(format!(
            "JMESPathError in json_query filter plugin:\n{} in '{expression}', at column {}",
            error.reason,
            error.column + 1
        ))
    };
    RUNTIME.with(|runtime| {
        let mut query = jmespath::parse(&expression).map_err(failed)?;
        visit(&mut query, &mut functions::substitute);
        // Not `search`, because it copies the data, and results must be traced back to the original
        // values.
        let mut place = Context::new(&expression, runtime);
        let found = jmespath::interpret(&data, &query, &mut place).map_err(failed)?;
        input.value(&found)
    })
}

/// Puts quotes around the literals in backticks that are not JSON, so that `w1` means `"w1"`. This
/// old JMESPath syntax is still supported by its Python library.
fn with_json_literals(expression: &str) -> String {
    let mut written = String::with_capacity(expression.len());
    let mut rest = expression;
    while let Some(start) = rest.find(['\'', '"', '`']) {
        let (before, quoted) = rest.split_at(start);
        let quote = quoted.chars().next().unwrap_or_default();
        let Some(end) = end_of_quoted(quoted, quote) else { break };
        let (quoted, after) = quoted.split_at(end);
        written.push_str(before);
        let text = quoted.trim_matches('`').replace("\\`", "`");
        if quote == '`' && serde_json::from_str::<serde_json::Value>(&text).is_err() {
            let text = serde_json::Value::from(text.trim_start()).to_string();
            written.push_str(&format!("`{}`", text.replace('`', "\\`")));
        } else {
            written.push_str(quoted);
        }
        rest = after;
    }
    written + rest
}

/// Returns the offset after the closing quote of a string that starts with one.
fn end_of_quoted(text: &str, quote: char) -> Option<usize> {
    let mut escaped = false;
    for (index, character) in text.char_indices().skip(1) {
        match character {
            _ if escaped => escaped = false,
            '\\' => escaped = true,
            _ if character == quote => return Some(index + 1),
            _ => {}
        }
    }
    None
}

/// Input of a query. Parts of it that the query returns are replaced by the original values, whose keys need not be
/// strings.
#[derive(Default)]
struct Input {
    values: HashMap<*const Variable, Value>,
    /// Keeps the variables alive, so that their addresses stay unique.
    kept: Vec<Rcvar>,
    _orders: functions::Orders,
}

impl Input {
    fn variable(&mut self, value: &Value) -> Result<Rcvar, TemplateError> {
        let variable = match value.kind() {
            ValueKind::Map => {
                let entries = python::entries(value)?.into_iter();
                let entries =
                    entries.map(|(key, item)| Ok((python::text(&key), self.variable(&item)?)));
                functions::object(entries.collect::<Result<_, TemplateError>>()?)
            }
            ValueKind::Seq | ValueKind::Iterable => {
                let items = python::items(value)?;
                let items = items.iter().map(|item| self.variable(item));
                Rc::new(Variable::Array(items.collect::<Result<_, _>>()?))
            }
            _ => Rc::new(plain(&to_json(value)?)),
        };
        self.values.insert(Rc::as_ptr(&variable), value.clone());
        self.kept.push(variable.clone());
        Ok(variable)
    }

    /// Converts each part of a result once, so that one which repeats its parts takes no more time than its query.
    fn value(&mut self, found: &Rcvar) -> Result<Value, TemplateError> {
        if let Some(value) = self.values.get(&Rc::as_ptr(found)) {
            return Ok(value.clone());
        }
        let value = self.new_value(found)?;
        self.values.insert(Rc::as_ptr(found), value.clone());
        Ok(value)
    }

    fn new_value(&mut self, found: &Rcvar) -> Result<Value, TemplateError> {
        Ok(match found.as_ref() {
            Variable::Array(items) => {
                let items = items.iter().map(|item| self.value(item));
                Value::from(items.collect::<Result<Vec<_>, _>>()?)
            }
            Variable::Object(_) => {
                let entries = functions::entries(found).unwrap_or_default().into_iter();
                let pairs = entries.map(|(key, item)| Ok((key, self.value(&item)?)));
                Value::from_pairs(pairs.collect::<Result<Vec<_>, TemplateError>>()?)
            }
            Variable::Null | Variable::Expref(_) => Value::from(()),
            Variable::Bool(value) => Value::from(*value),
            Variable::String(text) => Value::from(text.as_str()),
            // jmespath calculates with floats, and Python keeps integers.
            Variable::Number(number) => match number.as_f64().map(|float| (float, float as i64)) {
                Some((float, whole)) if number.is_f64() && float == whole as f64 => {
                    Value::from(whole)
                }
                _ => from_json(&serde_json::Value::Number(number.clone())),
            },
        })
    }
}

/// Converts a scalar.
fn plain(json: &serde_json::Value) -> Variable {
    match json {
        serde_json::Value::Bool(value) => Variable::Bool(*value),
        serde_json::Value::Number(number) => Variable::Number(number.clone()),
        serde_json::Value::String(text) => Variable::String(text.clone()),
        _ => Variable::Null,
    }
}

/// Calls the function for each part of a query, and then for the query.
fn visit(query: &mut Ast, function: &mut impl FnMut(&mut Ast)) {
    match query {
        Ast::MultiHash { elements, .. } => {
            elements.iter_mut().for_each(|pair| visit(&mut pair.value, function));
        }
        Ast::MultiList { elements: parts, .. } | Ast::Function { args: parts, .. } => {
            parts.iter_mut().for_each(|part| visit(part, function));
        }
        Ast::Comparison { lhs, rhs, .. }
        | Ast::Projection { lhs, rhs, .. }
        | Ast::And { lhs, rhs, .. }
        | Ast::Or { lhs, rhs, .. }
        | Ast::Subexpr { lhs, rhs, .. }
        | Ast::Condition { predicate: lhs, then: rhs, .. } => {
            visit(lhs, function);
            visit(rhs, function);
        }
        Ast::Expref { ast: node, .. }
        | Ast::Flatten { node, .. }
        | Ast::Not { node, .. }
        | Ast::ObjectValues { node, .. } => visit(node, function),
        Ast::Identity { .. }
        | Ast::Field { .. }
        | Ast::Index { .. }
        | Ast::Literal { .. }
        | Ast::Slice { .. } => {}
    }
    function(query);
}

#[cfg(test)]
mod tests {
    use super::with_json_literals;

    #[test]
    fn literal_in_backticks_is_quoted_when_it_is_not_json() {
        for (written, read) in [
            ("a[?name==`w1`].n", "a[?name==`\"w1\"`].n"),
            ("a[?b==`true` && n>`4`]", "a[?b==`true` && n>`4`]"),
            ("a[?n==`\"x\"` || m==` w 1`]", "a[?n==`\"x\"` || m==`\"w 1\"`]"),
            (r"a[?n=='`it\'s`'].b", r"a[?n=='`it\'s`'].b"),
            ("a[?n==`w", "a[?n==`w"),
        ] {
            assert_eq!(with_json_literals(written), read);
        }
    }
}
