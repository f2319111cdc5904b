//! Regular expressions with the semantics of Python's `re`, based on fancy-regex.

use std::iter;

use fancy_regex::{Captures, Error, ParseError, Regex, RegexBuilder};

/// Flags of a pattern: Python's `re.I` and `re.M`, and where it must match.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Flags {
    pub ignore_case: bool,
    pub multi_line: bool,
    pub anchored: bool,
    /// Matches only where the search starts, and is not empty.
    pub advancing: bool,
}

/// Compiles a Python pattern.
pub fn compile(pattern: &str, flags: Flags) -> Result<Regex, String> {
    let mut translated = String::from("(?");
    translated.push_str(if flags.ignore_case { "i" } else { "" });
    translated.push_str(if flags.multi_line { "m" } else { "" });
    let (start, end) = match flags {
        Flags { anchored: true, .. } => (r":\A(?:", "))"),
        // The alternative never matches. Without it, a pattern that is always empty would be refused.
        Flags { advancing: true, .. } => (r":\G(?:", r"|\z.))"),
        _ => (":", ")"),
    };
    translated.extend([start, &translate(pattern, flags.multi_line), end]);
    RegexBuilder::new(&translated).find_not_empty(flags.advancing).build().map_err(|error| {
        let reason = match error {
            // Python's words for a pattern of files, such as `*.yml`.
            Error::ParseError(_, ParseError::TargetNotRepeatable) => "nothing to repeat".to_owned(),
            error => error.to_string(),
        };
        format!("'{pattern}' is not a valid regular expression: {reason}")
    })
}

/// The flags that change the translation of a part of a pattern.
#[derive(Clone, Copy)]
struct Mode {
    multi_line: bool,
    verbose: bool,
    ascii: bool,
}

impl Mode {
    /// Returns the mode after inline flags such as `im-x`.
    fn with_flags(self, flags: &str) -> Self {
        let (on, off) = flags.split_once('-').unwrap_or((flags, ""));
        let is_set = |flag, before| (before || on.contains(flag)) && !off.contains(flag);
        Self {
            multi_line: is_set('m', self.multi_line),
            verbose: is_set('x', self.verbose),
            ascii: is_set('a', self.ascii),
        }
    }
}

/// Returns what an escape such as `\w` stands for after `(?a)`.
fn ascii_escape(escaped: char) -> Option<&'static str> {
    Some(match escaped {
        'w' => "[[:word:]]",
        'W' => "[[:^word:]]",
        'd' => "[[:digit:]]",
        'D' => "[[:^digit:]]",
        's' => "[[:space:]]",
        'S' => "[[:^space:]]",
        'b' => "(?:(?<=[[:word:]])(?![[:word:]])|(?<![[:word:]])(?=[[:word:]]))",
        'B' => "(?:(?<=[[:word:]])(?=[[:word:]])|(?<![[:word:]])(?![[:word:]]))",
        _ => return None,
    })
}

/// Returns whether the text after a `{` makes it a quantifier, such as `{2,3}`.
fn is_quantifier(mut rest: impl Iterator<Item = char>) -> bool {
    let mut bounds = String::new();
    let end = rest.find(|next| {
        bounds.push(*next);
        !next.is_ascii_digit() && *next != ','
    });
    end == Some('}') && bounds.len() > 1 && bounds.matches(',').count() < 2
}

/// Translates Python syntax that differs in fancy-regex: `\Z`, `$` before a final newline, `[`,
/// `&&` and `--` within a character class, escapes of `<` and `>`, a plain `{`, `(?a)` and comments.
fn translate(pattern: &str, multi_line: bool) -> String {
    let mut out = String::with_capacity(pattern.len() + 8);
    let mut characters = pattern.chars().peekable();
    let mut class_start = None;
    let mut mode = Mode { multi_line, verbose: false, ascii: false };
    // The mode that applies again after each open group.
    let mut outer = Vec::new();
    while let Some(character) = characters.next() {
        let first_in_class = class_start == Some(out.len());
        match character {
            '\\' => match characters.next() {
                Some('Z') if class_start.is_none() => out.push_str("\\z"),
                Some(escaped @ ('<' | '>')) => out.push(escaped),
                Some('b') if class_start.is_some() => out.push_str("\\x08"),
                Some(escaped) => match ascii_escape(escaped).filter(|_| mode.ascii) {
                    Some(class) => out.push_str(class),
                    None => out.extend(['\\', escaped]),
                },
                None => out.push('\\'),
            },
            '[' if class_start.is_none() => {
                out.push('[');
                if characters.next_if_eq(&'^').is_some() {
                    out.push('^');
                }
                class_start = Some(out.len());
            }
            ']' if first_in_class => out.push_str("\\]"),
            ']' if class_start.is_some() => {
                class_start = None;
                out.push(']');
            }
            '[' | '&' | '~' if class_start.is_some() => {
                out.push('\\');
                out.push(character);
            }
            '-' if first_in_class
                || class_start.is_some() && out.ends_with('-') && !out.ends_with("\\-") =>
            {
                out.push_str("\\-");
            }
            other if class_start.is_some() => out.push(other),
            '{' if !is_quantifier(characters.clone()) => out.push_str("\\{"),
            '#' if mode.verbose => drop(characters.find(|next| *next == '\n')),
            '(' if characters.clone().take(2).eq(['?', '#']) => {
                characters.find(|next| *next == ')');
            }
            '(' => {
                out.push('(');
                let before = mode;
                out.extend(characters.next_if_eq(&'?'));
                if out.ends_with('?') {
                    let is_flag = |next: &char| "aiLmsux-".contains(*next);
                    let flags: String = iter::from_fn(|| characters.next_if(is_flag)).collect();
                    // Unicode is on anyway, and keeps the group valid.
                    out.push_str(&flags.replace('a', "u"));
                    mode = mode.with_flags(&flags);
                }
                // `(?m)` applies to all that follows, and `(?m:…)` only to its group.
                outer.push(if characters.peek() == Some(&')') { mode } else { before });
            }
            ')' => {
                out.push(')');
                mode = outer.pop().unwrap_or(mode);
            }
            '$' if !mode.multi_line => out.push_str("(?=\\n?\\z)"),
            other => out.push(other),
        }
    }
    out
}

/// A replacement template: `\1`, `\g<1>`, `\g<name>`, `\n` and plain text.
#[derive(Debug)]
pub struct Replacement(Vec<Part>);

#[derive(Debug)]
enum Part {
    Text(String),
    Group(usize),
}

impl Replacement {
    /// Parses a template for matches of `regex`; fails if it refers to a missing group.
    pub fn read(template: &str, regex: &Regex) -> Result<Self, String> {
        let mut parts = Vec::new();
        let mut text = String::new();
        let mut rest = template;
        while let Some((before, escape)) = rest.split_once('\\') {
            text.push_str(before);
            if let Some((character, after)) = octal(escape) {
                text.push(character);
                rest = after;
                continue;
            }
            let (group, used) = parse_group(escape, template, regex)?;
            if let Some(group) = group {
                parts.push(Part::Text(std::mem::take(&mut text)));
                parts.push(Part::Group(group));
                rest = escape.get(used..).unwrap_or_default();
                continue;
            }
            let character = escape.chars().next();
            match character {
                Some('n') => text.push('\n'),
                Some('t') => text.push('\t'),
                Some('r') => text.push('\r'),
                Some('a') => text.push('\x07'),
                Some('b') => text.push('\x08'),
                Some('v') => text.push('\x0b'),
                Some('f') => text.push('\x0c'),
                Some('\\') | None => text.push('\\'),
                Some(letter) if letter.is_ascii_alphabetic() => {
                    return Err(format!("bad escape \\{letter} in the replacement '{template}'"));
                }
                Some(other) => text.extend(['\\', other]),
            }
            rest = escape.get(character.map_or(0, char::len_utf8)..).unwrap_or_default();
        }
        text.push_str(rest);
        parts.push(Part::Text(text));
        Ok(Self(parts))
    }

    /// Writes the replacement of a match. Groups that did not participate are empty.
    pub fn write(&self, captures: &Captures<'_, str>, out: &mut String) {
        for part in &self.0 {
            out.push_str(match part {
                Part::Text(text) => text,
                Part::Group(number) => captures.get(*number).map_or("", |group| group.as_str()),
            });
        }
    }
}

/// Splits an octal escape, which starts with 0 or has three digits, into its character and the rest.
fn octal(escape: &str) -> Option<(char, &str)> {
    let length = escape.chars().take(3).take_while(|digit| digit.is_digit(8)).count();
    let (digits, rest) = escape.split_at(length);
    let code = u8::from_str_radix(digits, 8).ok()?;
    (length == 3 || digits.starts_with('0')).then_some((code.into(), rest))
}

/// Returns the group that an escape sequence refers to, and the length of the reference.
fn parse_group(
    escape: &str,
    template: &str,
    regex: &Regex,
) -> Result<(Option<usize>, usize), String> {
    let digits = escape.len() - escape.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let (name, used) = match escape.strip_prefix("g<") {
        Some(named) => {
            let name = named.split_once('>').map(|(name, _)| name);
            let name =
                name.ok_or_else(|| format!("missing >, unterminated name in '{template}'"))?;
            (name, name.len() + 3)
        }
        None if digits > 0 => (escape.get(..digits.min(2)).unwrap_or_default(), digits.min(2)),
        None => return Ok((None, 0)),
    };
    let number = match name.parse() {
        Ok(number) if number >= regex.captures_len() => {
            return Err(format!("invalid group reference {number}"));
        }
        Ok(number) => Some(number),
        Err(_) => regex.capture_names().position(|known| known == Some(name)),
    };
    number.map(|number| (Some(number), used)).ok_or_else(|| format!("unknown group name '{name}'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn expanded(pattern: &str, text: &str, template: &str) -> Result<String, String> {
        let regex = compile(pattern, Flags::default())?;
        let captures = regex.captures(text).expect("search").expect("match");
        let mut out = String::new();
        Replacement::read(template, &regex)?.write(&captures, &mut out);
        Ok(out)
    }

    #[test]
    fn replacement_supports_python_references() {
        let pair = r"(\w+)=(?P<v>.*)";
        assert_eq!(expanded(pair, "a=1", r"\1 = \g<v>\g<1>").as_deref(), Ok("a = 1a"));
        assert_eq!(expanded(r"(a)|(b)", "a", r"[\2]\\").as_deref(), Ok(r"[]\"));
        assert_eq!(expanded(r"(?P<x>a)|(?P<y>b)", "a", r"<\g<y>>").as_deref(), Ok("<>"));
    }

    #[test]
    fn replacement_fails_on_an_unknown_group() {
        for template in [r"\1", r"\g<1>", r"\g<name>", r"\g<name", r"\q"] {
            assert!(expanded("a", "a", template).is_err(), "{template}");
        }
    }

    #[test]
    fn pattern_translates_anchors_and_classes() {
        let matches = |pattern: &str, text: &str| {
            compile(pattern, Flags::default()).expect(pattern).is_match(text).expect("search")
        };
        assert!(matches("a$", "a\n") && !matches(r"a\Z", "a\n"));
        assert!(matches("^[]x]$", "]") && matches("[[&]", "["));
        assert!(matches(r"(?<=a)b(?!c)", "ab"));
    }

    /// Python's `re.findall` gives the expected matches.
    #[test]
    fn dollar_follows_inline_flags() {
        for (pattern, multi_line, expected) in [
            (r"\w$", false, "c"),
            (r"(?m)\w$", false, "abc"),
            (r"(?im)[A-B]$", false, "ab"),
            (r"(?i)(?m)(?:A$|(B)$)", false, "ab"),
            (r"(?m:a$)|\w$", false, "ac"),
            (r"(?m)(?-m:[ac]$)|b$", false, "bc"),
            (r"(?i-m:[AC]$)|b$", true, "bc"),
            (r"[(?m)]|\(?m\)|\w$", false, "c"),
            (r"(?#[ (?m)\w$", false, "c"),
            ("(?mx) \\w # one [letter (\n $ # at the end", false, "abc"),
            ("(?x) [# ] | \\w$ # (?m)", false, "c"),
        ] {
            let regex = compile(pattern, Flags { multi_line, ..Flags::default() }).expect(pattern);
            let found = regex.find_iter("a\nb\nc\n").map(|found| found.expect("search").as_str());
            assert_eq!(found.collect::<String>(), expected, "{pattern}");
        }
    }
}
