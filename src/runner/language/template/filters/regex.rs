//! Filters for regular expressions with Python's syntax.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use fancy_regex::{Captures, Regex};

use crate::template::python::call::{Call, Plugin};
use crate::template::{TemplateError, Value, python};
use kup_host::python_regex::{self, Replacement};

pub(crate) use kup_host::python_regex::Flags;

pub(super) const FILTERS: &[Plugin] = &[
    Plugin::new(
        "regex_replace",
        &["value", "pattern", "replacement", "ignorecase", "multiline", "count", "mandatory_count"],
        regex_replace,
    ),
    Plugin::new("regex_search", &["value", "regex", "*", "**"], regex_search),
    Plugin::new("regex_findall", &["value", "regex", "multiline", "ignorecase"], regex_findall),
    Plugin::new("regex_escape", &["string", "re_type"], regex_escape),
];

/// Returns the flags in the named arguments of a filter.
pub(crate) fn flags_of(call: &Call) -> Flags {
    Flags {
        ignore_case: call.truth("ignorecase", false),
        multi_line: call.truth("multiline", false),
        ..Flags::default()
    }
}

/// Maximum number of compiled patterns that a thread caches, because loops use the same ones for
/// every item. They are shared instead of cloned: cloning allocates new working memory, which takes
/// longer than most matches.
const KEPT: usize = 64;

thread_local! {
    static COMPILED: RefCell<HashMap<(String, Flags), Rc<Regex>>> = RefCell::default();
}

/// Compiles a pattern with Python's syntax.
pub(crate) fn compile(pattern: &str, flags: Flags) -> Result<Rc<Regex>, TemplateError> {
    let key = (pattern.to_owned(), flags);
    if let Some(regex) = COMPILED.with_borrow(|compiled| compiled.get(&key).cloned()) {
        return Ok(regex);
    }
    let regex = Rc::new(python_regex::compile(pattern, flags).map_err(TemplateError::new)?);
    COMPILED.with_borrow_mut(|compiled| {
        if compiled.len() >= KEPT {
            compiled.clear();
        }
        compiled.insert(key, regex.clone());
    });
    Ok(regex)
}

/// Returns whether the pattern matches, anywhere or only at the start, depending on the flags.
pub(crate) fn is_match(text: &str, pattern: &str, flags: Flags) -> Result<bool, TemplateError> {
    compile(pattern, flags)?.is_match(text).map_err(|error| too_hard(pattern, &error))
}

fn too_hard(pattern: &str, error: &fancy_regex::Error) -> TemplateError {
    TemplateError::new(format!("the regular expression '{pattern}' failed: {error}"))
}

/// Calls `found` for each match, in the order of Python's `re.finditer`, until it returns false.
fn each_match<'t>(
    pattern: &str,
    flags: Flags,
    text: &'t str,
    mut found: impl FnMut(&Captures<'t, str>) -> bool,
) -> Result<(), TemplateError> {
    let regex = compile(pattern, flags)?;
    let search = |regex: &Regex, position| {
        regex.captures_from_pos(text, position).map_err(|error| too_hard(pattern, &error))
    };
    let mut next = search(&regex, 0)?;
    while let Some(captures) = next.filter(&mut found) {
        let Some(whole) = captures.get(0) else { break };
        let end = whole.end();
        if end > whole.start() {
            next = search(&regex, end)?;
            continue;
        }
        let Some(character) = text[end..].chars().next() else { break };
        // A longer match can start where the empty one was.
        next = match search(&*compile(pattern, Flags { advancing: true, ..flags })?, end)? {
            None => search(&regex, end + character.len_utf8())?,
            longer => longer,
        };
    }
    Ok(())
}

fn regex_replace(call: &mut Call) -> Result<Value, TemplateError> {
    let text = call.text("value")?;
    let pattern = call.text_or("pattern", "");
    let count = call.integer("count", 0)?;
    let mandatory = call.integer("mandatory_count", 0)?;
    let regex = compile(&pattern, flags_of(call))?;
    let replacement = call.text_or("replacement", "");
    let replacement = Replacement::read(&replacement, &regex).map_err(TemplateError::new)?;
    let (mut out, mut copied, mut done) = (String::new(), 0, 0);
    let mut failure = None;
    each_match(&pattern, flags_of(call), &text, |captures| {
        let Some(whole) = captures.get(0) else { return false };
        out.push_str(text.get(copied..whole.start()).unwrap_or_default());
        replacement.write(captures, &mut out);
        copied = whole.end();
        done += 1;
        if let Err(error) = python::check_length(out.len(), 1).or_else(|error| {
            // Long text can stay long.
            if out.len() <= text.len().saturating_mul(2) { Ok(()) } else { Err(error) }
        }) {
            failure = Some(error);
            return false;
        }
        count == 0 || done < count
    })?;
    if let Some(error) = failure {
        return Err(error);
    }
    if mandatory != 0 && mandatory != done {
        return Err(TemplateError::new(format!(
            "'{pattern}' should match {mandatory} times, but matches {done} times in '{text}'"
        )));
    }
    out.push_str(text.get(copied..).unwrap_or_default());
    Ok(Value::from(out))
}

/// Returns the match, or the groups named by the additional arguments. Returns `none` if there is
/// no match.
fn regex_search(call: &mut Call) -> Result<Value, TemplateError> {
    let text = call.text("value")?;
    let pattern = call.text("regex")?;
    let keyword =
        |name: &str| call.keywords.iter().any(|(key, value)| key == name && value.is_true());
    let flags = Flags {
        ignore_case: keyword("ignorecase"),
        multi_line: keyword("multiline"),
        ..Flags::default()
    };
    let wanted: Vec<String> = call.rest.iter().map(python::text).collect();
    let number = |group: &str| group.starts_with(|c: char| c.is_ascii_digit());
    let is_group = |group: &String| {
        group.strip_prefix('\\').is_some_and(|name| number(name) || name.starts_with("g<"))
    };
    if !wanted.iter().all(is_group) {
        return Err(TemplateError::new("Unknown argument"));
    }
    let captures =
        compile(&pattern, flags)?.captures(&text).map_err(|error| too_hard(&pattern, &error))?;
    let Some(captures) = captures else { return Ok(Value::from(())) };
    if wanted.is_empty() {
        return Ok(Value::from(captures.get(0).map_or("", |whole| whole.as_str())));
    }
    let groups = wanted.iter().map(|group| {
        let name = group
            .strip_prefix("\\g<")
            .and_then(|name| name.strip_suffix('>'))
            .unwrap_or(group.trim_start_matches('\\'));
        let found = match name.parse::<usize>() {
            Ok(number) if number < captures.len() => captures.get(number),
            Ok(_) => return Err(TemplateError::new("no such group")),
            Err(_) => captures.name(name),
        };
        Ok(found.map_or(Value::from(()), |group| Value::from(group.as_str())))
    });
    groups.collect::<Result<Vec<_>, _>>().map(Value::from)
}

fn regex_findall(call: &mut Call) -> Result<Value, TemplateError> {
    let text = call.text("value")?;
    let pattern = call.text("regex")?;
    let mut found = Vec::new();
    each_match(&pattern, flags_of(call), &text, |captures| {
        let group =
            |index: usize| Value::from(captures.get(index).map_or("", |group| group.as_str()));
        found.push(match captures.len() {
            1 => group(0),
            2 => group(1),
            count => python::tuple((1..count).map(group).collect()),
        });
        true
    })?;
    Ok(Value::from(found))
}

fn regex_escape(call: &mut Call) -> Result<Value, TemplateError> {
    let special = match call.text_or("re_type", "python").as_str() {
        "python" => "()[]{}?*+-|^$\\.&~# \t\n\r\u{b}\u{c}",
        "posix_basic" => "].[^$*\\",
        "posix_extended" => {
            return Err(TemplateError::new("Regex type (posix_extended) not yet implemented"));
        }
        other => return Err(TemplateError::new(format!("Invalid regex type ({other})"))),
    };
    let mut out = String::new();
    for character in call.text("string")?.chars() {
        if special.contains(character) {
            out.push('\\');
        }
        out.push(character);
    }
    Ok(Value::from(out))
}
