//! `group_vars/all.yml` next to the built-in playbooks and next to copies of them.

use std::fmt::Write;

use serde_json::Value as Json;

use crate::template::Variable;
use crate::upgrade::declarations;
/// Path of the file, from the playbooks.
pub(crate) const PATH: &str = "group_vars/all.yml";

/// Longest line of the file in characters.
const WIDTH: usize = 110;

/// Returns the file of a copy: all settings as comments, because values in it would override those of the
/// inventory.
pub(crate) fn template() -> String {
    let mut text = "# Settings of the playbooks, with their defaults. Set here only what you change: a value in this file \
                    overrides\n# the inventory's variables for all hosts.\n"
        .to_owned();
    for section in &declarations::get().sections {
        // Writing to a String cannot fail, here and below.
        let _ = write!(text, "\n\n# --- {} ---\n", section.title);
        for (name, setting) in &section.options {
            let _ = write!(text, "\n{}", comment("#", &setting.description));
            for (key, option) in &setting.options {
                text += &comment("#  ", &format!("{key}: {}", option.description));
            }
            for line in yaml(name, &setting.default) {
                let _ = writeln!(text, "#{line}");
            }
        }
    }
    text
}

/// Returns the defaults of all variables, for the playbooks in the program's own directory: a run is resumed with
/// those with which it began.
pub(crate) fn defaults() -> String {
    let mut text = String::new();
    for (name, value) in &*declarations::get().defaults {
        if let Variable::Source(node) = value {
            let _ = writeln!(text, "{name}: {}", node.to_json());
        }
    }
    text
}

/// Returns the lines that set a variable. JSON is also YAML.
fn yaml(name: &str, value: &Json) -> Vec<String> {
    let line = format!("{name}: {value}");
    match value {
        Json::Array(items) if line.len() > WIDTH => {
            let items = items.iter().map(|item| format!("  - {item}"));
            std::iter::once(format!("{name}:")).chain(items).collect()
        }
        _ => vec![line],
    }
}

/// Wraps a text in comments, whose lines begin with `start`.
fn comment(start: &str, text: &str) -> String {
    let (mut lines, mut line) = (String::new(), start.to_owned());
    for word in text.split_whitespace() {
        if line.chars().count() + word.chars().count() >= WIDTH {
            lines += &format!("{line}\n");
            start.clone_into(&mut line);
        }
        line += &format!(" {word}");
    }
    lines + &format!("{line}\n")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::source::{self, Yaml};

    #[test]
    fn copy_sets_nothing_until_a_comment_is_removed() {
        let text = template();
        let parsed = source::load_str(&text, Path::new("all.yml")).expect("valid YAML");
        assert_eq!(parsed.value, Yaml::Null);
        let is_value = |line: &&str| {
            line.starts_with("#  - ") || !line.starts_with("# ") && line.starts_with('#')
        };
        let values: Vec<_> = text.lines().filter(is_value).map(|line| &line[1..]).collect();
        let parsed =
            source::load_str(&values.join("\n"), Path::new("all.yml")).expect("valid YAML");
        for (name, setting) in declarations::get().settings() {
            let value = parsed.get(name).map(source::Node::to_json);
            assert_eq!(value.as_ref(), Some(&setting.default), "{name}");
        }
        assert!(text.lines().all(|line| line.chars().count() <= 130), "{text}");
    }

    #[test]
    fn defaults_are_read_as_they_are_declared() {
        let parsed = source::load_str(&defaults(), Path::new("all.yml")).expect("valid YAML");
        for (name, value) in &*declarations::get().defaults {
            let Variable::Source(node) = value else { panic!("{name} has no source") };
            assert_eq!(parsed.get(name).map(source::Node::to_json), Some(node.to_json()), "{name}");
        }
    }
}
