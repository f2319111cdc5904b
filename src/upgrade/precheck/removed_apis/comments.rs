//! Carries the comments of a document over to its converted form.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::Value as Json;

use crate::source::{self, Node, Yaml};

/// Each `#` takes a parse of its document, so their number is limited.
const MOST_MARKS: usize = 1000;

/// The keys and positions that lead to a value.
type Location = Vec<String>;

/// Returns `new` with the comments of `old`, each at the same key, or else at its nearest parent that still exists. The
/// lines of both end with `\n`. Returns None if that would change the meaning of `new`.
pub(super) fn carry(old: &str, new: &str) -> Option<String> {
    let comments = find(old)?;
    if comments.is_empty() {
        return Some(new.to_owned());
    }
    let (old_keys, new_keys) = (locations(&parse(old)?), locations(&parse(new)?));

    let mut lines: Vec<_> = new.lines().map(|line| (String::new(), line.to_owned())).collect();
    let mut at_end = String::new();
    for Comment { line, text, is_alone } in comments {
        let Some((_, location)) = old_keys.iter().find(|(own, _)| *own >= line) else {
            at_end += &format!("{text}\n");
            continue;
        };

        let mut parents = (1..=location.len()).rev().map(|length| &location[..length]);
        let found = parents.find_map(|parent| new_keys.iter().find(|(_, own)| own == parent));
        let (number, own) = found.map_or((1, None), |(number, own)| (*number, Some(own)));
        let (above, target) = lines.get_mut(number - 1)?;
        if is_alone || own != Some(location) || target.contains(" #") {
            let indentation = &target[..target.len() - target.trim_start().len()];
            *above += &format!("{indentation}{text}\n");
        } else {
            *target += &format!(" {text}");
        }
    }

    let text = lines
        .into_iter()
        .flat_map(|(above, line)| [above, line, "\n".to_owned()])
        .collect::<String>()
        + &at_end;
    (data(&text) == data(new)).then_some(text)
}

struct Comment<'a> {
    /// Counted from 1.
    line: usize,
    text: &'a str,
    /// Nothing precedes it on its line.
    is_alone: bool,
}

/// Returns the comments of a document. A `#` begins one unless the data need it, as those in a block of text do.
fn find(text: &str) -> Option<Vec<Comment<'_>>> {
    let is_mark =
        |start: &usize| text[..*start].chars().next_back().is_none_or(char::is_whitespace);
    let marks: Vec<_> = text.match_indices('#').map(|(start, _)| start).filter(is_mark).collect();
    if marks.len() > MOST_MARKS {
        return None;
    }

    let (whole, mut comments, mut next) = (data(text), Vec::new(), 0);
    for start in marks {
        let end = text[start..].find('\n').map_or(text.len(), |length| start + length);
        if start >= next && data(&[&text[..start], &text[end..]].concat()) == whole {
            let before = &text[..start];
            comments.push(Comment {
                line: before.matches('\n').count() + 1,
                text: text[start..end].trim_end(),
                is_alone: before.rsplit('\n').next().unwrap_or_default().trim().is_empty(),
            });
            next = end;
        }
    }
    Some(comments)
}

fn parse(text: &str) -> Option<Node> {
    source::load_yaml_str(text, Path::new("")).ok()
}

fn data(text: &str) -> Option<Json> {
    parse(text).as_ref().map(Node::to_json)
}

/// Returns the line of each key and of each item of a list, in the order of the lines.
fn locations(document: &Node) -> Vec<(usize, Location)> {
    fn visit(node: &Node, location: &Location, found: &mut BTreeMap<usize, Vec<Location>>) {
        let children: Vec<_> = match &node.value {
            Yaml::Map(entries) => {
                entries.iter().map(|(key, value)| (key.to_json().to_string(), key, value)).collect()
            }
            Yaml::Seq(items) => items
                .iter()
                .enumerate()
                .map(|(index, item)| (index.to_string(), item, item))
                .collect(),
            _ => Vec::new(),
        };
        for (name, start, value) in children {
            let location = [location.as_slice(), &[name]].concat();
            found.entry(start.span.line).or_default().push(location.clone());
            visit(value, &location, found);
        }
    }

    let mut found = BTreeMap::new();
    visit(document, &Vec::new(), &mut found);
    found
        .into_iter()
        .flat_map(|(line, all)| all.into_iter().map(move |location| (line, location)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_stay_at_their_keys_or_move_to_a_parent() {
        let old = "a: 1 # one\nlist:\n    # first\n    - old: x # gone\n    - y # item\n# end\n";
        let new = "a: 1\nlist:\n- new: x\n- y\n";

        let expected = "a: 1 # one\nlist:\n# first\n- new: x # gone\n- y # item\n# end\n";
        assert_eq!(carry(old, new).as_deref(), Some(expected));
    }

    #[test]
    fn marks_in_strings_are_not_comments() {
        let old = "a: 'x # y' # z\nb: |\n  # text\n  more # text\nc: {d: 1} # flow\n";
        let new = "a: 'x # y'\nb: |\n  # text\n  more # text\nc:\n  d: 1\n";

        let expected = "# z\na: 'x # y'\nb: |\n  # text\n  more # text\nc: # flow\n  d: 1\n";
        assert_eq!(carry(old, new).as_deref(), Some(expected));
    }
}
