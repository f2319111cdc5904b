//! `replace`: replaces all matches of a pattern in a file.

use schemars::JsonSchema;
use serde::Deserialize;

use crate::module_utils::args::{Flag, HostPath, Text};
use crate::module_utils::files::Attributes;
use crate::module_utils::mode::Mode;
use crate::module_utils::regex::{self, Replacement};
use crate::module_utils::text_file::{TextFile, Writing};
use crate::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Locking, Module, Outcome, Repeat,
};

/// Replaces all matches of a regular expression in a file.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Replace {
    /// Path of the file to edit.
    #[serde(alias = "dest", alias = "destfile", alias = "name")]
    path: HostPath,
    /// Regular expression to search for. `^` and `$` match the beginning and end of each line.
    regexp: Text,
    /// Replacement for each match, with references to groups such as `\1`. Without it, matches are
    /// removed.
    #[serde(default)]
    replace: Text,
    /// Regular expression: only text after its first match is changed.
    after: Option<Text>,
    /// Regular expression: only text before its first match is changed.
    before: Option<Text>,
    /// Create a backup of the file, with a timestamp in its name, before changing it. Default:
    /// `false`.
    #[serde(default)]
    backup: Flag,
    /// Command that checks the new file before it replaces the existing one; `%s` stands for its
    /// path.
    validate: Option<Text>,
    /// Name or ID of the user that owns the file.
    owner: Option<Text>,
    /// Name or ID of the group that owns the file.
    group: Option<Text>,
    /// Permissions of the file: quoted octal digits (`"0644"`) or symbolic (`u=rw,g=r,o=r`).
    mode: Option<Mode>,
    // Accepted for compatibility: files must be UTF-8.
    #[serde(default, rename = "encoding")]
    _encoding: Option<String>,
}

impl Module for Replace {
    const DECLARATION: Declaration =
        Declaration::new("replace", Repeat::Unsafe, Locking::None, ClusterEffect::None)
            .harmless_with("a replacement without groups that `regexp` leaves unchanged");
    const WRITES_FILES: bool = true;

    fn repeat(&self) -> Repeat {
        let new = &self.replace.0;
        // The text of a group is only known on the host.
        let is_stable =
            !new.contains('\\') && self.replaced(new).is_ok_and(|(again, _)| again == *new);
        if is_stable { Repeat::Converges } else { Self::DECLARATION.repeat }
    }

    fn run(self, context: &Context) -> Result<Outcome, Failure> {
        let file = TextFile::read(&self.path)?;
        if !file.existed {
            let msg = format!("Path {} does not exist !", self.path.display());
            return Err(Failure::new(msg).with("rc", 257));
        }
        let Some((start, end)) = self.section(&file.text)? else {
            let msg = format!(
                "Pattern for before/after params did not match the given file: {}",
                self.section_pattern().unwrap_or_default()
            );
            return Ok(Outcome::default().with("msg", msg).with("rc", 0));
        };
        let part = |from, to| file.text.get(from..to).unwrap_or_default();
        let (new, count) = self.replaced(part(start, end))?;
        let text = [part(0, start), &new, part(end, file.text.len())].concat();
        let writing = Writing {
            backup: self.backup.0,
            validate: self.validate.as_ref(),
            attributes: Attributes {
                owner: self.owner.clone(),
                group: self.group.clone(),
                mode: self.mode.clone(),
            },
            two_diffs: false,
        };
        let msg = format!("{count} replacements made");
        Ok(file.finish(&text, &msg, &writing, context)?.with("rc", 0))
    }
}

impl Replace {
    /// Returns the pattern for the part of the file to change, or `None` for the whole file.
    fn section_pattern(&self) -> Option<String> {
        let is_given = |text: &&Text| !text.0.is_empty();
        match (self.after.as_ref().filter(is_given), self.before.as_ref().filter(is_given)) {
            (Some(after), Some(before)) => {
                Some(format!("{}(?P<subsection>.*?){}", after.0, before.0))
            }
            (Some(after), None) => Some(format!("{}(?P<subsection>.*)", after.0)),
            (None, Some(before)) => Some(format!("(?P<subsection>.*){}", before.0)),
            (None, None) => None,
        }
    }

    fn section(&self, text: &str) -> Result<Option<(usize, usize)>, Failure> {
        let Some(section) = self.section_pattern() else {
            return Ok(Some((0, text.len())));
        };
        let regex = regex::compile(&format!("(?s){section}"), false)?;
        let captures = regex::search(&regex, text)?;
        Ok(captures.and_then(|found| {
            found.name("subsection").map(|section| (section.start(), section.end()))
        }))
    }

    fn replaced(&self, text: &str) -> Result<(String, usize), Failure> {
        let regex = regex::compile(&self.regexp.0, true)?;
        let replacement = Replacement::read(&self.replace.0, &regex).map_err(|error| {
            Failure::new(format!("Unable to process replace due to error: {error}"))
        })?;
        let mut new = String::with_capacity(text.len());
        let (mut done, mut from, mut count) = (0, 0, 0);
        // Unlike the iterator of matches, Python accepts an empty match right after another one.
        while from <= text.len() {
            let Some(captures) = regex::search_from(&regex, text, from)? else { break };
            let Some(whole) = captures.get(0) else { break };
            from = whole.end();
            if whole.start() == from {
                let next = text.get(from..).and_then(|rest| rest.chars().next());
                from += next.map_or(1, char::len_utf8);
            }
            new.push_str(text.get(done..whole.start()).unwrap_or_default());
            replacement.write(&captures, &mut new);
            done = whole.end();
            count += 1;
        }
        new.push_str(text.get(done..).unwrap_or_default());
        Ok((new, count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module_utils::testing;
    use serde_json::{Value as Json, json};

    fn edited(before: &str, arguments: Json) -> (String, Outcome) {
        testing::edited::<Replace>(before, arguments)
    }

    #[test]
    fn all_matches_are_replaced_and_counted() {
        let (text, outcome) =
            edited("a 1\nb 2\na 3\n", json!({"regexp": r"^a (\d)$", "replace": r"c=\1"}));
        assert_eq!(text, "c=1\nb 2\nc=3\n");
        assert_eq!(outcome.result["msg"], "2 replacements made");
    }

    #[test]
    fn only_text_between_after_and_before_is_changed() {
        let arguments = json!({"regexp": "x", "replace": "y", "after": "<", "before": ">"});
        assert_eq!(edited("x<x\nx>x", arguments.clone()).0, "x<y\ny>x");
        let (text, outcome) = edited("x", arguments);
        assert_eq!((text.as_str(), outcome.changed), ("x", false));
    }
}
