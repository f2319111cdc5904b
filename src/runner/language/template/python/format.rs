//! Python's string formatting with `'{}'.format(value)`.

use minijinja::value::Kwargs;

use super::format_spec;
use crate::template::python;
use crate::template::{TemplateError, Value};

fn failed(error: &minijinja::Error) -> TemplateError {
    python::convert_error(error)
}

/// The arguments of a call of `str.format`.
struct Fields {
    positional: Vec<Value>,
    named: Vec<(String, Value)>,
    /// Index of the next `{}`.
    next: usize,
}

/// Formats like `format.format(arguments)`.
pub(crate) fn braces(format: &str, arguments: &[Value]) -> Result<String, TemplateError> {
    let mut positional = arguments.to_vec();
    let mut named = Vec::new();
    if positional.last().is_some_and(Value::is_kwargs)
        && let Some(last) = positional.pop()
    {
        let keywords = Kwargs::try_from(last).map_err(|error| failed(&error))?;
        for name in keywords.args() {
            named.push((name.to_owned(), keywords.peek(name).map_err(|error| failed(&error))?));
        }
    }
    Fields { positional, named, next: 0 }.fill(format, 0)
}

impl Fields {
    fn fill(&mut self, format: &str, depth: usize) -> Result<String, TemplateError> {
        if depth > 2 {
            return Err(TemplateError::new("Max string recursion exceeded"));
        }
        let mut out = String::new();
        let mut rest = format;
        while let Some(at) = rest.find(['{', '}']) {
            let (before, mark) = rest.split_at(at);
            out.push_str(before);
            let doubled = mark.strip_prefix("{{").map(|rest| ('{', rest));
            if let Some((brace, behind)) =
                doubled.or_else(|| mark.strip_prefix("}}").map(|rest| ('}', rest)))
            {
                out.push(brace);
                rest = behind;
                continue;
            }
            let Some(field) = mark.strip_prefix('{') else {
                return Err(TemplateError::new("Single '}' encountered in format string"));
            };
            let end = end_of_field(field)
                .ok_or_else(|| TemplateError::new("expected '}' before end of string"))?;
            let (field, behind) = field.split_at(end);
            out.push_str(&self.field(field, depth)?);
            rest = behind.get(1..).unwrap_or_default();
        }
        out.push_str(rest);
        Ok(out)
    }

    /// Formats a field: `name.attribute[item]!conversion:spec`.
    fn field(&mut self, field: &str, depth: usize) -> Result<String, TemplateError> {
        let bracket = field.find(']').unwrap_or(0);
        let name_end = field.get(bracket..).and_then(|rest| rest.find(['!', ':']));
        let (name, rest) = field.split_at(name_end.map_or(field.len(), |end| bracket + end));
        let mut value = self.value(name)?;
        let rest = match rest.strip_prefix('!') {
            None => rest,
            Some(rest) => {
                let kind = rest.chars().next().unwrap_or_default();
                value = match kind {
                    's' => Value::from(python::text(&value)),
                    'r' | 'a' => Value::from(python::repr(&value)),
                    other => {
                        return Err(TemplateError::new(format!(
                            "Unknown conversion specifier '{other}'"
                        )));
                    }
                };
                rest.get(kind.len_utf8()..).unwrap_or_default()
            }
        };
        let spec = self.fill(rest.strip_prefix(':').unwrap_or_default(), depth + 1)?;
        format_spec::formatted(&value, &spec)
    }

    fn value(&mut self, name: &str) -> Result<Value, TemplateError> {
        let end = name.find(['.', '[']).unwrap_or(name.len());
        let (first, mut path) = name.split_at(end);
        let index = match first {
            "" => {
                self.next += 1;
                Some(self.next - 1)
            }
            digits => digits.parse().ok(),
        };
        let mut value = match index {
            Some(index) => self.positional.get(index).cloned().ok_or_else(|| {
                TemplateError::new(format!(
                    "Replacement index {index} out of range for positional args tuple"
                ))
            })?,
            None => {
                let found = self.named.iter().find(|(key, _)| key == first);
                found
                    .map(|(_, value)| value.clone())
                    .ok_or_else(|| TemplateError::new(python::quoted(first)))?
            }
        };
        while !path.is_empty() {
            let (key, rest) = match path.strip_prefix('[') {
                Some(inner) => inner
                    .split_once(']')
                    .map(|(key, rest)| {
                        (key.parse::<i64>().map_or(Value::from(key), Value::from), rest)
                    })
                    .ok_or_else(|| TemplateError::new("Missing ']' in format string"))?,
                None => {
                    let name = path.strip_prefix('.').unwrap_or(path);
                    let end = name.find(['.', '[']).unwrap_or(name.len());
                    (Value::from(&name[..end]), &name[end..])
                }
            };
            let found = value.get_item(&key).map_err(|error| failed(&error))?;
            if found.is_undefined() {
                return Err(TemplateError::new(python::repr(&key)));
            }
            (value, path) = (found, rest);
        }
        Ok(value)
    }
}

/// Returns the offset of a field's closing brace. The format can contain other fields.
fn end_of_field(field: &str) -> Option<usize> {
    let mut depth = 0usize;
    for (at, character) in field.char_indices() {
        match character {
            '{' => depth += 1,
            '}' if depth == 0 => return Some(at),
            '}' => depth -= 1,
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_support_items_conversions_and_nested_fields() {
        let list = Value::from(vec![Value::from(7), Value::from("x")]);
        assert_eq!(
            braces("{0[0]:>{1}} {0[1]!r}", &[list, Value::from(3)]).as_deref(),
            Ok("  7 'x'")
        );
        assert_eq!(braces("{:.1%} {{}}", &[Value::from(0.256)]).as_deref(), Ok("25.6% {}"));
        assert_eq!(braces("{:8.0%}|", &[Value::from(0.5)]).as_deref(), Ok("     50%|"));
    }

    #[test]
    fn invalid_format_string_is_an_error() {
        for format in ["{", "}", "{0", "{0[}", "{!x}", "{9}", "{nope}", "{:{:{:{}}}}"] {
            assert!(braces(format, &[Value::from(1)]).is_err(), "{format}");
        }
    }
}
