//! Python's string formatting with `'%s' % value`.

use std::sync::LazyLock;

use minijinja::value::ValueKind;
use regex::{Captures, Regex};

use super::format_spec::{check_width, float_digits};
use crate::template::{TemplateError, Value, python};

/// A field. One that is not complete has no `kind`.
static FIELD: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?s)%(?:\((?<name>[^)]*)\))?(?<flags>[-+ #0]*)(?<width>\*|[0-9]*)(?:\.(?<precision>\*|[0-9]*))?[hlL]?(?<kind>.)?";
    Regex::new(pattern).expect("a valid expression")
});

/// Formats like `format % arguments`. A tuple provides several values, and a dictionary named ones.
pub(crate) fn percent(format: &str, arguments: &Value) -> Result<String, TemplateError> {
    let values =
        if arguments.is_tuple() { python::items(arguments)? } else { vec![arguments.clone()] };
    let mut values = values.into_iter();

    let (mut out, mut copied) = (String::new(), 0);
    for captures in FIELD.captures_iter(format) {
        let whole = captures.get_match();
        out.push_str(&format[copied..whole.start()]);
        copied = whole.end();
        if whole.as_str() == "%%" {
            out.push('%');
            continue;
        }

        if let Some(name) = captures.name("name") {
            values = vec![named(arguments, name.as_str())?].into_iter();
        }
        let mut next = || {
            values
                .next()
                .ok_or_else(|| TemplateError::new("not enough arguments for format string"))
        };
        out += &Field::new(&captures, &mut next)?.write(&next()?)?;
    }

    // Python takes a list for a mapping, whose entries need not be used.
    let has_items = !arguments.is_tuple()
        && matches!(arguments.kind(), ValueKind::Map | ValueKind::Seq | ValueKind::Iterable);
    if values.next().is_some() && !has_items {
        return Err(TemplateError::new("not all arguments converted during string formatting"));
    }
    Ok(out + &format[copied..])
}

fn named(arguments: &Value, name: &str) -> Result<Value, TemplateError> {
    if arguments.kind() != ValueKind::Map {
        return Err(TemplateError::new("format requires a mapping"));
    }
    let value = arguments.get_attr(name).map_err(|error| python::convert_error(&error))?;
    match value.is_undefined() {
        true => Err(TemplateError::new(format!("the format refers to '{name}', which is missing"))),
        false => Ok(value),
    }
}

struct Field {
    flags: String,
    width: usize,
    precision: Option<usize>,
    kind: char,
}

impl Field {
    /// `next` returns the values for each `*`.
    fn new(
        captures: &Captures,
        next: &mut impl FnMut() -> Result<Value, TemplateError>,
    ) -> Result<Self, TemplateError> {
        let mut number = |text: &str| {
            let number = match text {
                "*" => {
                    integer(&next()?).ok_or_else(|| TemplateError::new("* wants int"))?.to_string()
                }
                digits => format!("0{digits}"),
            };
            check_width(number.trim_start_matches('0'))?;
            number.parse::<isize>().map_err(|error| TemplateError::new(error.to_string()))
        };
        let width = number(&captures["width"])?;
        let precision = captures.name("precision").map(|text| number(text.as_str())).transpose()?;
        let kind = captures.name("kind").and_then(|kind| kind.as_str().chars().next());

        Ok(Self {
            flags: captures["flags"].to_owned() + if width < 0 { "-" } else { "" },
            width: width.unsigned_abs(),
            precision: precision.map(|digits| digits.max(0).unsigned_abs()),
            kind: kind.ok_or_else(|| TemplateError::new("incomplete format"))?,
        })
    }

    fn write(&self, value: &Value) -> Result<String, TemplateError> {
        let wrong = |wanted: &str| {
            let (kind, found) = (self.kind, python::type_name(value));
            TemplateError::new(format!("%{kind} format: {wanted} is required, not {found}"))
        };
        let cut = |text: String| {
            text.chars().take(self.precision.unwrap_or(usize::MAX)).collect::<String>()
        };

        Ok(match self.kind {
            's' => self.padded(&cut(python::text(value))),
            'r' | 'a' => self.padded(&cut(python::repr(value))),
            'c' => {
                self.padded(&character(value).ok_or_else(|| wrong("an int or a char"))?.to_string())
            }
            'd' | 'i' | 'u' => {
                let whole = integer(value)
                    .or_else(|| Some(float(value).filter(|real| real.is_finite())? as i128));
                self.integer(whole.ok_or_else(|| wrong("a real number"))?)
            }
            'o' | 'x' | 'X' => self.integer(integer(value).ok_or_else(|| wrong("an integer"))?),
            'e' | 'E' | 'f' | 'F' | 'g' | 'G' => {
                self.float(float(value).ok_or_else(|| wrong("a real number"))?)?
            }
            other => {
                return Err(TemplateError::new(format!("unsupported format character '{other}'")));
            }
        })
    }

    fn integer(&self, number: i128) -> String {
        let (size, least) = (number.unsigned_abs(), self.precision.unwrap_or(0));
        let (prefix, digits) = match self.kind {
            'o' => ("0o", format!("{size:0least$o}")),
            'x' => ("0x", format!("{size:0least$x}")),
            'X' => ("0X", format!("{size:0least$X}")),
            _ => ("", format!("{size:0least$}")),
        };
        self.signed(number < 0, if self.flags.contains('#') { prefix } else { "" }, &digits)
    }

    fn float(&self, number: f64) -> Result<String, TemplateError> {
        let digits = float_digits(
            number.abs(),
            &self.kind.to_string(),
            self.precision,
            self.flags.contains('#'),
        )?;
        Ok(self.signed(number.is_sign_negative(), "", &digits))
    }

    fn signed(&self, is_negative: bool, prefix: &str, digits: &str) -> String {
        let asked = ["+", " "].into_iter().find(|sign| self.flags.contains(sign));
        let start =
            format!("{}{prefix}", if is_negative { "-" } else { asked.unwrap_or_default() });
        let has_zeros = self.flags.contains('0') && !self.flags.contains('-');
        let least = if has_zeros { self.width.saturating_sub(start.len()) } else { 0 };
        self.padded(&format!("{start}{digits:0>least$}"))
    }

    fn padded(&self, text: &str) -> String {
        let padding = " ".repeat(self.width.saturating_sub(text.chars().count()));
        if self.flags.contains('-') { text.to_owned() + &padding } else { padding + text }
    }
}

fn integer(value: &Value) -> Option<i128> {
    match value.kind() {
        ValueKind::Bool => Some(value.is_true().into()),
        _ if value.is_integer() => i128::try_from(value.clone()).ok(),
        _ => None,
    }
}

fn float(value: &Value) -> Option<f64> {
    integer(value).map(|whole| whole as f64).or_else(|| f64::try_from(value.clone()).ok())
}

fn character(value: &Value) -> Option<char> {
    match value.as_str() {
        Some(text) => text.parse().ok(),
        None => char::from_u32(integer(value)?.try_into().ok()?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn same_value_can_be_formatted_with_and_without_repr() {
        let pair = python::tuple(vec![Value::from("a"), Value::from("b")]);
        assert_eq!(percent("%s %r%%", &pair).as_deref(), Ok("a 'b'%"));
        let named = Value::from_pairs([("k", Value::from("v"))]);
        assert_eq!(percent("%(k)s %(k)r", &named).as_deref(), Ok("v 'v'"));
    }

    #[test]
    fn names_can_contain_any_letters_and_must_be_closed() {
        let named = Value::from_pairs([("größe", Value::from(3))]);
        assert_eq!(percent("%(größe)02d %(größe)r", &named).as_deref(), Ok("03 3"));
        assert!(percent("%(größe", &named).is_err());
        assert!(percent("%(ä)s", &named).is_err());
    }

    #[test]
    fn fraction_is_cut_off_for_an_integer() {
        assert_eq!(percent("memory=%dMi", &Value::from(790.9)).as_deref(), Ok("memory=790Mi"));
    }
}
