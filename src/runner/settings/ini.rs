//! Parser for `ansible.cfg`: sections of `key = value`, with the syntax of Python's ConfigParser.

use std::path::Path;

use indexmap::IndexMap;

use crate::source::{Error, SourceFile, Span};

/// Values by section and key. Keys are lowercase.
pub(super) type Sections = IndexMap<String, IndexMap<String, IniValue>>;

/// An unparsed value and the position of its line.
#[derive(Clone, Debug)]
pub(super) struct IniValue {
    pub text: String,
    pub span: Span,
}

impl IniValue {
    /// Returns the text without quotes around all of it.
    pub(super) fn unquoted(&self) -> &str {
        let inner = |quote: char| self.text.strip_prefix(quote)?.strip_suffix(quote);
        inner('"').or_else(|| inner('\'')).unwrap_or(&self.text)
    }
}

/// Parses the text of a configuration file. `path` is only used in error messages.
pub(super) fn parse(text: &str, path: &Path) -> Result<Sections, Error> {
    let file = SourceFile::new(path, text);
    let mut sections = Sections::new();
    let mut section: Option<String> = None;
    let mut key: Option<String> = None;
    for (index, written) in file.lines().enumerate() {
        let line = without_comment(written);
        if line.trim().is_empty() {
            continue;
        }
        let wrong = |message: &str| {
            Error::at(Span { file: file.clone(), line: index + 1, column: 1 }, message)
        };
        let indented = written.starts_with([' ', '\t']);
        if let (true, Some(section), Some(key)) = (indented, &section, &key) {
            let value = sections.get_mut(section).and_then(|keys| keys.get_mut(key));
            if let Some(value) = value {
                value.text.push('\n');
                value.text.push_str(line.trim());
            }
        } else if let Some(name) = line.trim().strip_prefix('[') {
            let name = name
                .strip_suffix(']')
                .ok_or_else(|| wrong("cannot read the section name: ']' is missing"))?;
            section = Some(name.to_owned());
            key = None;
            sections.entry(name.to_owned()).or_default();
        } else {
            let (name, value) = line.split_once(['=', ':']).ok_or_else(|| {
                wrong("cannot read this line: expected [section] or 'key = value'")
            })?;
            let section = section.as_ref().ok_or_else(|| {
                wrong("cannot read this key: it is not in a section")
                    .with_help("add the line [defaults] before it")
            })?;
            let name = name.trim().to_lowercase();
            let keys = sections.entry(section.clone()).or_default();
            let column = written.chars().count() - written.trim_start().chars().count() + 1;
            let span = Span { file: file.clone(), line: index + 1, column };
            keys.insert(name.clone(), IniValue { text: value.trim().to_owned(), span });
            key = Some(name);
        }
    }
    Ok(sections)
}

/// Removes a comment: `#` and `;` start one at the beginning of a line, ` ;` anywhere.
fn without_comment(line: &str) -> &str {
    if line.trim_start().starts_with(['#', ';']) {
        return "";
    }
    line.split_once(" ;").map_or(line, |(line, _)| line)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_stored_in_their_sections() {
        let text = "# c\n[defaults]\nForks = 10 ; ten\ninventory = a,\n  b\n\n[tags]\nrun: x\n";
        let sections = parse(text, Path::new("ansible.cfg")).unwrap();
        assert_eq!(sections["defaults"]["forks"].text, "10");
        assert_eq!(sections["defaults"]["inventory"].text, "a,\nb");
        assert_eq!(sections["tags"]["run"].text, "x");
    }

    #[test]
    fn syntax_error_is_reported_with_its_line() {
        for (text, line) in [("forks = 1\n", 1), ("[defaults]\nnonsense\n", 2), ("[x\n", 1)] {
            let error = parse(text, Path::new("ansible.cfg")).unwrap_err();
            assert_eq!(error.span.map(|span| span.line), Some(line), "{text}");
        }
    }
}
