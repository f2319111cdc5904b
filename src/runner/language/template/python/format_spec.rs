//! Python's `format(value, spec)`, for the part of a field after its colon.
//!
//! minijinja writes the digits of a number. Signs, widths and the general format are here, because its rules for them differ.

use std::sync::LazyLock;

use minijinja::formatting::{FormatStyle, format as run_format};
use minijinja::value::ValueKind;
use regex::{Captures, Regex};

use crate::template::{TemplateError, Value, python};

static SPEC: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?s)^(?:(?<fill>.)?(?<align>[<>=^]))?(?<sign>[-+ ]?)(?<alternate>#?)(?<zero>0?)(?<width>[0-9]*)(?<group>[,_]?)(?:\.(?<precision>[0-9]+))?(?<kind>.?)$";
    Regex::new(pattern).expect("a valid expression")
});

/// Maximum number of digits in a width or precision.
const MAX_DIGITS: usize = 5;

/// Rejects formats that would fill the memory with spaces.
pub(super) fn check_width(spec: &str) -> Result<(), TemplateError> {
    let mut runs = spec.split(|c: char| !c.is_ascii_digit());
    match runs.any(|digits| digits.len() > MAX_DIGITS) {
        true => Err(TemplateError::new(format!("the format '{spec}' is too wide"))),
        false => Ok(()),
    }
}

pub(super) fn formatted(value: &Value, spec: &str) -> Result<String, TemplateError> {
    if spec.is_empty() {
        return Ok(python::text(value));
    }
    check_width(spec)?;
    let spec = SPEC
        .captures(spec)
        .map(Spec)
        .ok_or_else(|| TemplateError::new(format!("Invalid format specifier '{spec}'")))?;
    match value.kind() {
        ValueKind::Number => spec.number(value),
        ValueKind::Bool => spec.number(&Value::from(u8::from(value.is_true()))),
        _ => spec.text(value),
    }
}

/// Formats with minijinja.
fn plain(spec: &str, value: impl Into<Value>) -> Result<String, TemplateError> {
    run_format(FormatStyle::StrFormat, &format!("{{:{spec}}}"), &[value.into()])
        .map_err(|error| python::convert_error(&error))
}

/// Writes a float with the conversion `e`, `f` or `g`. The alternate form always has a point.
pub(super) fn float_digits(
    number: f64,
    kind: &str,
    precision: Option<usize>,
    is_alternate: bool,
) -> Result<String, TemplateError> {
    let precision = precision.unwrap_or(6).max(usize::from(matches!(kind, "g" | "G")));
    if is_alternate && number == 0.0 && matches!(kind, "g" | "G") {
        return float_digits(number, "f", Some(precision - 1), true);
    }
    let mut digits =
        plain(&format!("{}.{precision}{kind}", if is_alternate { "#" } else { "" }), number)?;
    if is_alternate && number.is_finite() && !digits.contains('.') {
        digits.insert(digits.find(['e', 'E']).unwrap_or(digits.len()), '.');
    }
    Ok(digits)
}

struct Spec<'a>(Captures<'a>);

impl Spec<'_> {
    fn part(&self, name: &str) -> &str {
        self.0.name(name).map_or("", |part| part.as_str())
    }

    fn precision(&self) -> Option<usize> {
        self.part("precision").parse().ok()
    }

    fn width(&self) -> usize {
        self.part("width").parse().unwrap_or(0)
    }

    fn fill(&self) -> &str {
        [self.part("fill"), self.part("zero")]
            .into_iter()
            .find(|fill| !fill.is_empty())
            .unwrap_or(" ")
    }

    fn text(&self, value: &Value) -> Result<String, TemplateError> {
        if let kind @ ("d" | "b" | "o" | "x" | "X" | "e" | "E" | "f" | "F" | "g" | "G" | "%") =
            self.part("kind")
        {
            return Err(TemplateError::new(format!(
                "Unknown format code '{kind}' for object of type '{}'",
                python::type_name(value)
            )));
        }
        let text: String =
            python::text(value).chars().take(self.precision().unwrap_or(usize::MAX)).collect();
        Ok(self.padded("", &text, "<"))
    }

    fn number(&self, value: &Value) -> Result<String, TemplateError> {
        let digits = self.digits(value)?;
        let (sign, digits) = match digits.strip_prefix('-') {
            Some(digits) => ("-", digits),
            None => (self.part("sign").trim_start_matches('-'), digits.as_str()),
        };
        let has_prefix = !self.part("alternate").is_empty()
            && matches!(self.part("kind"), "b" | "o" | "x" | "X");
        let (prefix, digits) = digits.split_at(if has_prefix { 2 } else { 0 });
        let start = format!("{sign}{prefix}");

        let align = if self.part("zero").is_empty() { ">" } else { "=" };
        let has_zeros = self.fill() == "0" && self.align(align) == "=";
        let least = if has_zeros { self.width().saturating_sub(start.len()) } else { 0 };
        Ok(self.padded(&start, &self.grouped(digits, least), align))
    }

    fn digits(&self, value: &Value) -> Result<String, TemplateError> {
        let real = f64::try_from(value.clone());
        let alternate = self.part("alternate");
        Ok(match (self.part("kind"), self.precision(), real) {
            ("", None, _) => python::text(value),
            ("%", digits, Ok(real)) => {
                float_digits(real * 100.0, "f", digits, !alternate.is_empty())? + "%"
            }
            // Like `g`, but a number without an exponent needs a digit after its point.
            ("", Some(digits), Ok(real)) if real.is_finite() => {
                let general = float_digits(real, "g", Some(digits), false)?;
                match general.trim_start_matches('-') {
                    short if short.contains(['.', 'e']) => general,
                    whole if whole.len() < digits || real == 0.0 => general + ".0",
                    _ => {
                        let long = plain(&format!(".{}e", digits.saturating_sub(1)), real)?;
                        let (number, exponent) = long.split_once('e').unwrap_or_default();
                        format!("{}e{exponent}", number.trim_end_matches('0').trim_end_matches('.'))
                    }
                }
            }
            (kind @ ("e" | "E" | "f" | "F" | "g" | "G"), digits, Ok(real)) => {
                float_digits(real, kind, digits, !alternate.is_empty())?
            }
            (kind, ..) => plain(&format!("{alternate}{kind}"), value.clone())?,
        })
    }

    /// Separates the thousands, and adds zeros in front until the number has `least` characters.
    fn grouped(&self, number: &str, least: usize) -> String {
        let separator = self.part("group");
        let (size, radix) =
            if matches!(self.part("kind"), "b" | "o" | "x" | "X") { (4, 16) } else { (3, 10) };
        let (whole, rest) =
            number.split_at(number.find(|c: char| !c.is_digit(radix)).unwrap_or(number.len()));
        if separator.is_empty() || whole.is_empty() {
            return number.to_owned();
        }
        let (mut digits, mut reversed) = (whole.chars().rev().peekable(), String::new());
        for written in 0.. {
            if digits.peek().is_none() && reversed.len() + rest.len() >= least {
                break;
            }
            reversed += if written > 0 && written % size == 0 { separator } else { "" };
            reversed.push(digits.next().unwrap_or('0'));
        }
        reversed.chars().rev().chain(rest.chars()).collect()
    }

    fn align<'a>(&'a self, default: &'a str) -> &'a str {
        self.0.name("align").map_or(default, |align| align.as_str())
    }

    fn padded(&self, start: &str, text: &str, default_align: &str) -> String {
        let missing = self.width().saturating_sub(start.len() + text.chars().count());
        let fill = |count| self.fill().repeat(count);
        match self.align(default_align) {
            "<" => format!("{start}{text}{}", fill(missing)),
            "=" => format!("{start}{}{text}", fill(missing)),
            "^" => format!("{}{start}{text}{}", fill(missing / 2), fill(missing.div_ceil(2))),
            _ => format!("{}{start}{text}", fill(missing)),
        }
    }
}
