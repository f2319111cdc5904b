//! `kup-play man`: manual pages.

use std::fmt::Write;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Parser;
use clap_mangen::Man;

use crate::cli::docs::without_links;
use crate::cli::error::CommandResult;

/// The page with the table of exit codes.
const EXIT_CODES: &str = include_str!("../../../docs/reference/exit-codes.md");
const FILES: [(&str, &str); 6] = [
    ("group_vars/all.yml", "settings of the upgrade, next to the inventory"),
    ("hooks/", "your own tasks before and after an upgrade and each node, next to the inventory"),
    ("backups/", "backups, next to the inventory"),
    ("ansible.cfg", "configuration of connections and output, as for Ansible"),
    ("~/.local/state/kup-play/", "journals of runs; KUP_PLAY_STATE_DIR names another directory"),
    ("/usr/share/doc/kup-play/", "guides and reference, if kup-play was installed as a package"),
];

/// Writes the manual pages to a directory.
#[derive(Debug, Parser)]
#[command(name = "kup-play man", version)]
pub(super) struct Options {
    /// Directory for the pages, such as /usr/local/share/man/man1
    #[arg(value_name = "DIR")]
    pub directory: PathBuf,
}

pub(super) fn run(options: Options) -> CommandResult {
    let directory = options.directory;
    fs::create_dir_all(&directory)
        .and_then(|()| write(&directory))
        .with_context(|| format!("cannot write manual pages to {}", directory.display()))?;
    Ok(())
}

fn write(directory: &Path) -> io::Result<()> {
    let mut program = super::program(&super::all());
    program.build();
    let more = files_and_exit_codes();
    for command in std::iter::once(&program).chain(program.get_subcommands()) {
        let man = Man::new(command.clone());
        let mut page = Vec::new();
        man.render(&mut page)?;
        page.extend_from_slice(more.as_bytes());
        fs::write(directory.join(man.get_filename()), page)?;
    }
    Ok(())
}

/// Returns the sections that all pages have.
fn files_and_exit_codes() -> String {
    let mut text = String::new();
    let mut section = |title: &str, entries: &mut dyn Iterator<Item = (String, String)>| {
        // Writing to a String cannot fail.
        let _ = writeln!(text, ".SH \"{title}\"");
        for (name, about) in entries {
            let _ = writeln!(text, ".TP\n\\fB{name}\\fR\n{about}");
        }
    };
    section("FILES", &mut FILES.iter().map(|(name, about)| (escaped(name), escaped(about))));
    let cells = |line: &str| {
        let (code, meaning) = line.strip_prefix("| ")?.strip_suffix(" |")?.split_once(" | ")?;
        code.parse::<u8>().ok().map(|code| (code.to_string(), escaped(&without_links(meaning))))
    };
    section("EXIT STATUS", &mut EXIT_CODES.lines().filter_map(cells));
    text
}

/// Escapes the characters that have a meaning in manual pages.
fn escaped(text: &str) -> String {
    text.replace('\\', r"\(rs").replace('-', r"\-")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_have_files_and_exit_codes() {
        let directory = tempfile::tempdir().expect("a directory");
        write(directory.path()).expect("written");
        for page in ["kup-play.1", "kup-play-upgrade.1"] {
            let text = fs::read_to_string(directory.path().join(page)).expect(page);
            assert!(text.contains(".SH \"FILES\""), "{text}");
            assert!(text.contains("\\fB99\\fR\ninterrupted by Ctrl\\-C"), "{text}");
            assert!(!text.contains("guard.md"), "{text}");
        }
    }
}
