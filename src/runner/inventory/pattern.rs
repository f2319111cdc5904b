//! Patterns that select hosts: names, groups, `*`, `~regex`, `a:b`, `a:!b`, `a:&b` and `g[0]`.

use std::path::Path;

use fancy_regex::Regex;
use indexmap::{IndexMap, IndexSet};

use super::Inventory;
use super::data::is_localhost;
use super::range;
use super::settings::Mismatch;
use crate::source::{self, Error, suggest};
use kup_host::module_utils::glob;
use kup_host::python_regex::{self, Flags};

/// Selection of hosts from the result of a pattern.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Subscript {
    At(i64),
    /// First and last index, both inclusive. Without a last index, up to the last host.
    Range(usize, Option<usize>),
}

/// A pattern that selects hosts. A blank string is not a pattern: it usually comes from a variable
/// without a value, and must not select all hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pattern {
    parts: Vec<String>,
    /// The original text.
    text: String,
}

impl Pattern {
    /// Parses a pattern. Returns `None` if it is blank.
    pub fn new(text: &str) -> Option<Self> {
        Self::of_list(&[text])
    }

    /// Combines several patterns. Returns `None` if all of them are blank.
    pub fn of_list<T: AsRef<str>>(texts: &[T]) -> Option<Self> {
        let texts: Vec<&str> = texts.iter().map(AsRef::as_ref).collect();
        Self::from_parts(texts.iter().flat_map(|text| split(text)).collect(), &texts.join(","))
    }

    /// Parses the pattern of `--limit`, where `@FILE` stands for the lines of that file.
    pub fn limit(text: &str) -> Result<Self, Error> {
        let mut parts = Vec::new();
        for part in split(text) {
            match part.strip_prefix('@') {
                None => parts.push(part),
                Some(file) => parts.extend(read_patterns(file)?),
            }
        }
        Self::from_parts(parts, text).ok_or_else(|| {
            no_hosts_left().with_help(format!("change --limit '{text}', which selects no hosts"))
        })
    }

    /// Returns the parts that begin with `!`, without it.
    pub fn exclusions(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| part.strip_prefix('!'))
    }

    /// Returns the parts that begin with `-`, without it. Other programs take them for exclusions.
    pub fn subtractions(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| part.strip_prefix('-'))
    }

    /// Builds a pattern. Without a part that selects hosts, it stands for all hosts except the
    /// excluded ones. That is only allowed if no part is blank, because the blank part may be the
    /// missing one.
    fn from_parts(mut parts: Vec<String>, text: &str) -> Option<Self> {
        let is_blank = |part: &String| part.trim_start_matches(['!', '&']).is_empty();
        let names_hosts = |part: &String| !part.is_empty() && !part.starts_with(['!', '&']);
        if !parts.iter().any(names_hosts) && (parts.is_empty() || parts.iter().any(is_blank)) {
            return None;
        }
        parts.retain(|part| !part.is_empty());
        Some(Self { parts, text: text.to_owned() })
    }
}

impl std::fmt::Display for Pattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.text)
    }
}

fn no_hosts_left() -> Error {
    Error::new(
        "Specified inventory, host pattern and/or --limit leaves us with no hosts to target.",
    )
}

impl Inventory {
    /// Returns the hosts that a pattern selects, in the order of the pattern and the inventory, and
    /// warnings.
    pub fn select(&self, pattern: &Pattern) -> Result<(Vec<String>, Vec<String>), Error> {
        let mut warnings = Vec::new();
        let hosts = self.evaluate(pattern, &mut warnings)?;
        Ok((hosts.into_iter().collect(), warnings))
    }

    /// Filters `hosts` by `--limit`.
    pub fn limit(&self, hosts: Vec<String>, limit: &Pattern) -> Result<Vec<String>, Error> {
        // The warnings were already printed when the limit was checked.
        let selected = self.evaluate(limit, &mut Vec::new())?;
        Ok(hosts.into_iter().filter(|host| selected.contains(host)).collect())
    }

    /// Checks that a limit leaves at least one host. Returns warnings.
    pub fn check_limit(&self, limit: &Pattern) -> Result<Vec<String>, Error> {
        let (selected, warnings) = self.select(limit)?;
        let left = selected.iter().any(|host| self.hosts.contains_key(host));
        if !left && !self.hosts.is_empty() {
            let error = no_hosts_left();
            return Err(match warnings.is_empty() {
                true => error,
                false => error.with_help(warnings.join("; ")),
            });
        }
        Ok(warnings)
    }

    fn evaluate(
        &self,
        pattern: &Pattern,
        warnings: &mut Vec<String>,
    ) -> Result<IndexSet<String>, Error> {
        let (mut add, mut keep, mut drop) = (Vec::new(), Vec::new(), Vec::new());
        for part in &pattern.parts {
            match part.chars().next() {
                Some('!') => drop.push(part.trim_start_matches(['!', '&'])),
                Some('&') => keep.push(part.trim_start_matches(['!', '&'])),
                _ => add.push(part.as_str()),
            }
        }
        if add.is_empty() {
            add.push("all");
        }
        let mut hosts = IndexSet::new();
        for pattern in add {
            hosts.extend(self.matches(pattern, warnings)?);
        }
        for pattern in keep {
            let kept: IndexSet<String> = self.matches(pattern, warnings)?.into_iter().collect();
            hosts.retain(|host| kept.contains(host));
        }
        for pattern in drop {
            let dropped: IndexSet<String> = self.matches(pattern, warnings)?.into_iter().collect();
            hosts.retain(|host| !dropped.contains(host));
        }
        Ok(hosts)
    }

    /// Returns the hosts of one pattern without `:`, `!` and `&`.
    fn matches(&self, pattern: &str, warnings: &mut Vec<String>) -> Result<Vec<String>, Error> {
        if self.hosts.contains_key(pattern) {
            return Ok(vec![pattern.to_owned()]);
        }
        let (expression, subscript) = subscript(pattern);
        let hosts = self.named(expression, warnings)?;
        warnings.extend(self.missed_range(pattern, &hosts));
        match subscript {
            Some(subscript) if !hosts.is_empty() => apply(&hosts, subscript).ok_or_else(|| {
                Error::new(format!("No hosts matched the subscripted pattern '{pattern}'"))
                    .with_help(format!(
                        "use an index that exists: '{expression}' has {} hosts, and the first is 0",
                        hosts.len()
                    ))
            }),
            _ => Ok(hosts),
        }
    }

    fn named(&self, pattern: &str, warnings: &mut Vec<String>) -> Result<Vec<String>, Error> {
        let matcher = Matcher::new(pattern)?;
        let groups = matcher.names_in(&self.groups);
        let places = groups.iter().filter_map(|name| self.groups.get_index_of(*name));
        let mut found: IndexSet<String> = self.hosts_of_all(places).into_iter().cloned().collect();
        if groups.is_empty() || pattern.contains(['~', '.', '?', '*', '[']) {
            found.extend(matcher.names_in(&self.hosts).into_iter().cloned());
        }
        if found.is_empty() && is_localhost(pattern) {
            found.insert(pattern.to_owned());
        }
        let is_optional =
            self.cluster_source.is_some_and(|cluster| cluster.is_optional(pattern, self));
        if found.is_empty() && groups.is_empty() && pattern != "all" && !is_optional {
            match self.mismatch {
                Mismatch::Warning => warnings.push(self.unmatched(pattern, warnings.len())),
                Mismatch::Error => return Err(Error::new(self.unmatched(pattern, 0))),
                Mismatch::Ignore => {}
            }
        }
        Ok(found.into_iter().collect())
    }

    /// Returns a warning if a pattern is written like a range of an inventory, but does not select
    /// all hosts of that range: in a pattern, `[1:3]` stands for a single character.
    fn missed_range(&self, pattern: &str, hosts: &[String]) -> Option<String> {
        if !pattern.contains('[') || pattern.starts_with('~') {
            return None;
        }
        let mut range = range::expand(pattern).ok()?;
        range.retain(|name| self.hosts.contains_key(name));
        let missed: Vec<_> = range.iter().filter(|name| !hosts.contains(name)).cloned().collect();
        if missed.is_empty() || (subscript(pattern).1.is_some() && !hosts.is_empty()) {
            return None;
        }
        let is_range = |hosts: Vec<&String>| {
            hosts.len() == range.len() && hosts.into_iter().all(|host| range.contains(host))
        };
        let group = self.groups.keys().enumerate().find(|(place, name)| {
            *name != "all" && is_range(self.hosts_of_all([*place]).into_iter().collect())
        });
        let instead = match group {
            Some((_, name)) => name.clone(),
            None => range.join(","),
        };
        Some(format!(
            "The pattern '{pattern}' does not select {}: in patterns, brackets stand for a single \
             character, not for a range. Use '{instead}'",
            missed.join(", ")
        ))
    }

    /// Only the first warnings have a suggestion, which takes a comparison with each name.
    fn unmatched(&self, pattern: &str, earlier: usize) -> String {
        const SUGGESTIONS: usize = 5;
        let known = self.groups.keys().chain(self.hosts.keys()).map(String::as_str);
        let text = format!("Could not match supplied host pattern, ignoring: {pattern}");
        match (earlier < SUGGESTIONS).then(|| suggest(pattern, known)).flatten() {
            Some(nearest) => format!("{text} (did you mean '{nearest}'?)"),
            None => text,
        }
    }
}

/// Matcher for host and group names.
enum Matcher {
    Regex(Regex),
    Glob(String),
    Name(String),
}

impl Matcher {
    fn new(pattern: &str) -> Result<Self, Error> {
        let flags = Flags { anchored: true, ..Flags::default() };
        let regex = match pattern.strip_prefix('~') {
            Some(regex) => python_regex::compile(regex, flags),
            None if pattern.contains(['*', '?', '[']) => return Ok(Self::Glob(pattern.to_owned())),
            None => return Ok(Self::Name(pattern.to_owned())),
        };
        let regex = regex.map_err(|reason| {
            // The position refers to the translated pattern, so only the reason is kept.
            let reason = reason.rsplit(['\n', ':']).next().unwrap_or_default().trim().to_owned();
            Error::new(format!("Invalid host list pattern: {pattern}")).with_help(reason)
        })?;
        Ok(Self::Regex(regex))
    }

    /// Returns the matching names, in order.
    fn names_in<'a, T>(&self, map: &'a IndexMap<String, T>) -> Vec<&'a String> {
        match self {
            Self::Regex(regex) => {
                map.keys().filter(|name| regex.is_match(name).unwrap_or(false)).collect()
            }
            Self::Glob(pattern) => map.keys().filter(|name| glob::matches(pattern, name)).collect(),
            Self::Name(name) => map.get_key_value(name).into_iter().map(|(name, _)| name).collect(),
        }
    }
}

/// Splits a pattern at its commas. Without any, splits at colons that are not in brackets, before a
/// port or in an IPv6 address. The parts can be blank.
fn split(pattern: &str) -> Vec<String> {
    let parts: Vec<&str> = if pattern.contains(',') {
        pattern.split(',').collect()
    } else if pattern.parse::<std::net::Ipv6Addr>().is_ok() {
        vec![pattern]
    } else {
        let parts = split_outside_brackets(pattern, |c| c == ':');
        parts.into_iter().flat_map(|part| words(part.trim())).collect()
    };
    parts.into_iter().map(|part| part.trim().to_owned()).collect()
}

/// Splits at whitespace, which also separates patterns but never produces blank parts.
fn words(text: &str) -> Vec<&str> {
    let mut words = split_outside_brackets(text, char::is_whitespace);
    words.retain(|word| !word.is_empty() || text.is_empty());
    words
}

fn split_outside_brackets(text: &str, separates: impl Fn(char) -> bool) -> Vec<&str> {
    let mut depth = 0usize;
    text.split(|c: char| {
        match c {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        depth == 0 && separates(c)
    })
    .collect()
}

/// Returns the patterns in a file for `--limit`, or a blank one if the file has none.
fn read_patterns(file: &str) -> Result<Vec<String>, Error> {
    let path = Path::new(file);
    if path.is_dir() {
        return Err(Error::new(format!(
            "Limit starting with \"@\" must be a file, not a directory: {file}"
        )));
    }
    let text = source::read(path)
        .map_err(|error| Error::new(format!("Unable to find limit file {file}: {error}")))?;
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty());
    let lines: Vec<_> = lines.filter(|line| !line.starts_with('#')).map(str::to_owned).collect();
    Ok(if lines.is_empty() { vec![String::new()] } else { lines })
}

/// Splits off a subscript: `g[0]`, `g[-1]`, `g[1:]` or `g[0:2]`. Other brackets belong to a
/// wildcard.
fn subscript(pattern: &str) -> (&str, Option<Subscript>) {
    let parsed = || {
        if pattern.starts_with('~') {
            return None;
        }
        let (expression, inner) = pattern.strip_suffix(']')?.rsplit_once('[')?;
        // `[1-2]` is the old syntax of ranges.
        let range =
            inner.split_once(':').or_else(|| inner.split_once('-').filter(|r| !r.0.is_empty()));
        let subscript = match range {
            None => Subscript::At(inner.parse().ok()?),
            Some((start, "")) => Subscript::Range(start.parse().ok()?, None),
            Some((start, end)) => Subscript::Range(start.parse().ok()?, Some(end.parse().ok()?)),
        };
        (!expression.is_empty()).then_some((expression, subscript))
    };
    match parsed() {
        Some((expression, subscript)) => (expression, Some(subscript)),
        None => (pattern, None),
    }
}

fn apply(hosts: &[String], subscript: Subscript) -> Option<Vec<String>> {
    match subscript {
        Subscript::At(index) => {
            let index = if index < 0 {
                hosts.len().checked_sub(usize::try_from(index.unsigned_abs()).ok()?)?
            } else {
                usize::try_from(index).ok()?
            };
            hosts.get(index).map(|host| vec![host.clone()])
        }
        Subscript::Range(start, end) => {
            let end = end.map_or(hosts.len(), |end| hosts.len().min(end.saturating_add(1)));
            Some(hosts.get(start..end.max(start)).unwrap_or_default().to_vec())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blank_patterns_are_rejected() {
        for text in ["", " ", "\t", ",", " , ", ":", "!", "&", ":!w1", ",&web", "!w1,", "!w1:!"] {
            assert_eq!(Pattern::new(text), None, "{text:?}");
        }
        for text in ["all", "w1,", ",w1", "!w1", "&web:!w1", "!w1  !w2", "all:!", "::1", "~w[12] x"]
        {
            assert!(Pattern::new(text).is_some(), "{text:?}");
        }
        assert_eq!(Pattern::of_list(&[] as &[&str]), None);
        assert_eq!(Pattern::of_list(&["", " "]), None);
    }

    #[test]
    fn patterns_in_a_list_are_split_separately() {
        let pattern = Pattern::of_list(&["w1:w2", "w3"]).expect("a pattern");
        assert_eq!(pattern.parts, ["w1", "w2", "w3"]);
    }
}
