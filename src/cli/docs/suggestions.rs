//! Tests that the commands and settings which messages suggest exist.

use std::fs;
use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use regex::Regex;

use crate::cli::commands;
use crate::upgrade::declarations;
use crate::upgrade::inventory::{CONTROL_PLANES, WORKERS};
/// Directories whose messages people read during the built-in procedures, where arguments of modules are of no use.
const PROCEDURES: [&str; 4] = [
    "playbooks",
    "src/runner/host/module_utils/dpkg.rs",
    "src/runner/host/module_utils/packages",
    "src/upgrade",
];

fn files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| files(&entry.path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

/// Returns the strings in the code and the lines of the playbooks below some paths, without comments and tests.
fn messages(paths: &[&str]) -> Vec<(PathBuf, String)> {
    let comment = Regex::new(r"(?m)^\s*(//|# ).*$").expect("a pattern");
    let continuation = Regex::new(r"\\\n\s*").expect("a pattern");
    let string =
        Regex::new(r#"'\\?"'|(?:command\(&?(?:format!\()?)?"(?:[^"\\]|\\.)*""#).expect("a pattern");

    let mut found = Vec::new();
    for file in paths.iter().flat_map(|path| files(Path::new(path))) {
        let text = fs::read_to_string(&file).unwrap_or_default();
        let text = comment
            .replace_all(text.split("#[cfg(test)]\nmod tests").next().unwrap_or_default(), "");
        let text = continuation.replace_all(&text, "");

        let name = file.to_string_lossy();
        let all: Vec<_> = match name.rsplit('.').next() {
            _ if ["tests.rs", "suggestions.rs", "/meta/", "settings.yml"]
                .iter()
                .any(|it| name.contains(it)) =>
            {
                continue;
            }
            Some("rs") => string.find_iter(&text).map(|found| found.as_str()).collect(),
            Some("yml") => text
                .lines()
                .filter(|line| line.contains("hint:") || line.contains("kup-play "))
                .collect(),
            _ => continue,
        };
        found.extend(all.into_iter().map(|message| (file.clone(), message.replace("\\n", "\n"))));
    }
    found
}

/// Returns the words of a command in a sentence, which ends at the first word that is not a subcommand, option or value.
fn words(definition: &clap::Command, text: &str) -> Vec<String> {
    let placeholder = Regex::new(r"\{\{[^}]*\}\}|\{[^}]*\}").expect("a pattern");
    let text = placeholder.replace_all(text, " 1.34 ");
    let mut rest = text.split_whitespace().peekable();

    let (mut words, mut current) = (vec!["kup-play".to_owned()], definition);
    while let Some(word) = rest.next() {
        if let Some(subcommand) = current.find_subcommand(word) {
            current = subcommand;
            words.push(word.to_owned());
        } else if word.starts_with('-') {
            let is_named = |option: &&clap::Arg| {
                option.get_long() == word.strip_prefix("--").or(Some(""))
                    || option.get_short().is_some_and(|short| word == format!("-{short}"))
            };
            let has_value = current
                .get_arguments()
                .find(is_named)
                .is_some_and(|it| it.get_action().takes_values());
            words.push(word.to_owned());
            words.extend(has_value.then(|| rest.next().unwrap_or("VALUE").to_owned()));
        } else if word != "1.34" && word.chars().all(|c| c.is_ascii_lowercase() || c == '-') {
            break;
        } else if word.contains(".yml") && words.len() == 1 {
            assert!(Path::new("playbooks").join(word).exists(), "there is no playbook {word}");
            words.push(word.to_owned());
        }
    }
    words
}

#[test]
fn suggested_commands_can_be_parsed() {
    let program = commands::program(&commands::all());
    let command = Regex::new(r#"(?:kup-play |command\(&?(?:format!\()?")([a-z][^\n'`",;:#|)]*)"#)
        .expect("a pattern");
    let mut count = 0;

    for (file, message) in messages(&["src", "playbooks"]) {
        let is_own = |found: &regex::Captures| {
            found[0].starts_with("kup-play") || file.starts_with("src/upgrade")
        };
        for found in command.captures_iter(&message).filter(is_own) {
            let words = words(&program, &found[1]);
            if words.len() == 1 {
                continue;
            }
            count += 1;

            // Sentences leave out the values that people know.
            let error =
                program.clone().try_get_matches_from(&words).err().map(|error| error.kind());
            let is_wrong = matches!(
                error,
                Some(
                    ErrorKind::UnknownArgument
                        | ErrorKind::InvalidSubcommand
                        | ErrorKind::ArgumentConflict
                )
            );
            assert!(!is_wrong, "{}: {error:?} in {words:?}", file.display());
        }
    }
    assert!(count > 40, "only {count} commands were found");
}

#[test]
fn suggested_settings_exist() {
    let setting = Regex::new(
        r"(?:\b(?:[Ss]et|increase|raise|to|in|with|setting|or|use)|-e) ([a-z]+(?:_[a-z]+)+)\b",
    );
    let setting = setting.expect("a pattern");
    let declarations = declarations::get();
    let is_key =
        |name: &str| declarations.settings().any(|(_, setting)| setting.options.contains_key(name));
    let mut count = 0;

    for (file, message) in messages(&PROCEDURES) {
        // These are for the authors of playbooks.
        if file.to_string_lossy().contains("upgrade/cluster/")
            && !file.to_string_lossy().contains("node_test")
        {
            continue;
        }

        for found in setting.captures_iter(&message) {
            let name = &found[1];
            let is_of_inventory = name.starts_with("ansible_")
                || crate::vars::is_magic(name)
                || [CONTROL_PLANES, WORKERS].contains(&name);
            count += 1;
            assert!(
                is_of_inventory || declarations.setting(name).is_some() || is_key(name),
                "{}: there is no setting {name}: {message}",
                file.display()
            );
        }
    }
    assert!(count > 20, "only {count} settings were found");
}
