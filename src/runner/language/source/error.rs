//! Errors that show the position in the user's file.

use std::fmt;

use super::{Span, hint};

/// Length above which a line is shortened, in characters.
const MAX_SHOWN: usize = 200;
/// Length above which a line in a task result is shortened, in characters.
const MAX_IN_RESULT: usize = 4000;
/// Maximum length of a message in characters. Messages can quote the user's input.
const MAX_MESSAGE: usize = 8000;

/// An error in the user's input, with its position and a hint.
#[derive(Clone, Debug, PartialEq)]
pub struct Error {
    pub message: String,
    /// `None` if the error has no position in a file, such as a missing file or an invalid option.
    pub span: Option<Span>,
    /// Hint on how to fix the error, shown on a separate line.
    pub help: Option<String>,
    /// Set if the file is valid but asks for something that is rejected. Ansible then uses another
    /// exit code.
    pub refused: bool,
    /// Set if a role does not exist, which Ansible does not count as a mistake in a file.
    pub is_missing_role: bool,
}

impl Error {
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            span: None,
            help: None,
            refused: false,
            is_missing_role: false,
        }
    }

    pub fn at(span: Span, message: impl Into<String>) -> Self {
        Self { span: Some(span), ..Self::new(message) }
    }

    pub fn refused(self) -> Self {
        Self { refused: true, ..self }
    }

    pub fn with_help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Returns the message with its position in the format of ansible-core 2.18. Task results have
    /// this format because playbooks and programs read them.
    pub fn in_result(&self) -> String {
        let Some(span) = &self.span else { return self.message.clone() };
        let line = |number: usize| {
            excerpt(span.file.line(number).unwrap_or_default(), span.column, MAX_IN_RESULT).0
        };
        let offending = span.file.line(span.line).unwrap_or_default();
        let (_, caret) = excerpt(offending, span.column, MAX_IN_RESULT);
        format!(
            "{}\n\nThe error appears to be in '{}': line {}, column {}, but may\n\
             be elsewhere in the file depending on the exact syntax problem.\n\n\
             The offending line appears to be:\n\n{}\n{}\n{}^ here\n",
            self.message,
            span.path().display(),
            span.line,
            span.column,
            line(span.line.saturating_sub(1)),
            line(span.line),
            " ".repeat(caret.saturating_sub(1))
        )
    }
}

impl std::error::Error for Error {}

/// Prints the message, then `--> file:line:column`, the line and a caret below it:
///
/// ```text
/// 'hots' is not a valid attribute for a Play
///   --> site.yml:3:3
///    |
///  3 |   hots: all
///    |   ^
///    = help: did you mean 'hosts'?
/// ```
impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.message.char_indices().nth(MAX_MESSAGE) {
            None => f.write_str(&self.message)?,
            Some((end, _)) => write!(f, "{}…", self.message.get(..end).unwrap_or_default())?,
        }
        if let Some(span) = &self.span {
            write!(f, "\n  --> {span}")?;
            if let Some(line) = span.file.line(span.line) {
                let (line, column) = excerpt(line, span.column, MAX_SHOWN);
                let number = span.line.to_string();
                let gutter = " ".repeat(number.len());
                // Keeps the tabs before the caret, so that it stays below its character.
                let indent: String = line
                    .chars()
                    .take(column.saturating_sub(1))
                    .map(|c| if c == '\t' { '\t' } else { ' ' })
                    .collect();
                write!(f, "\n {gutter} |\n {number} | {line}\n {gutter} | {indent}^")?;
            }
        }
        let line = || self.span.as_ref().and_then(|span| span.file.line(span.line));
        if let Some(help) = self.help.clone().or_else(|| hint::for_line(line()?)) {
            write!(f, "\n  = help: {help}")?;
        }
        Ok(())
    }
}

/// Shortens a line around a column, and returns it with the new column.
fn excerpt(line: &str, column: usize, longest: usize) -> (String, usize) {
    // The number of characters is at most the number of bytes.
    if line.len() <= longest {
        return (line.to_owned(), column);
    }
    let start = column.saturating_sub(1).saturating_sub(longest / 2);
    let mut rest = line.chars().skip(start);
    let mut shown: String = if start > 0 { "…" } else { "" }.to_owned();
    shown.extend(rest.by_ref().take(longest));
    if rest.next().is_some() {
        shown.push('…');
    }
    (shown, column - start + usize::from(start > 0))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::source::SourceFile;

    fn shown(text: &str, line: usize, column: usize) -> String {
        let file = SourceFile::new(Path::new("x.yml"), text);
        Span { file, line, column }.error("wrong").to_string()
    }

    #[test]
    fn caret_is_below_the_column_of_the_error() {
        assert_eq!(
            shown("a\r\n\tb: c\n", 2, 5),
            "wrong\n  --> x.yml:2:5\n   |\n 2 | \tb: c\n   | \t   ^"
        );
        assert_eq!(shown("a\n", 2, 1), "wrong\n  --> x.yml:2:1");
        assert_eq!(shown("a\rb\rc", 2, 1), "wrong\n  --> x.yml:2:1\n   |\n 2 | b\n   | ^");
    }

    #[test]
    fn no_break_space_after_a_key_is_reported() {
        let shown = shown("- debug:\u{a0}msg=x\n", 1, 3);
        assert!(
            shown.contains("help: replace the U+00A0 no-break space with an ordinary space"),
            "{shown}"
        );
        assert!(!self::shown("- debug: a\u{a0}b\n", 1, 3).contains("help"));
    }

    #[test]
    fn long_line_is_shortened_around_the_error() {
        let text = format!("{}WRONG{}", "é".repeat(5_000_000), "x".repeat(5_000_000));
        let shown = shown(&text, 1, 5_000_001);
        assert!(shown.len() < 2_000, "{} bytes are shown", shown.len());
        let lines: Vec<&str> = shown.lines().collect();
        let caret = lines[4].chars().position(|c| c == '^').unwrap();
        assert!(lines[3].chars().skip(caret).collect::<String>().starts_with("WRONGx"));
    }

    #[test]
    fn long_message_is_truncated() {
        assert!(Error::new("x".repeat(1_000_000)).to_string().len() < 10_000);
    }
}
