//! The output of examples in `docs/`.

use crate::support::pages;
use crate::support::test::Test;

#[test]
fn docs_show_real_output_of_examples() {
    for page in ["guides/playbooks.md", "reference/inventory.md", "reference/exit-codes.md"] {
        pages::update(page, with_real_output);
    }
}

/// Writes the files of a page (blocks with `file=NAME`) into a directory, runs the commands of its
/// `console` blocks there, and returns the page with their output.
fn with_real_output(page: &str) -> String {
    let test = Test::new();
    let mut new = String::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        new += &format!("{line}\n");
        let Some(language) = line.strip_prefix("```").filter(|language| !language.is_empty())
        else {
            continue;
        };
        let block: Vec<_> = lines.by_ref().take_while(|line| *line != "```").collect();
        if let Some((_, name)) = language.split_once(" file=") {
            test.file(name, block.join("\n") + "\n");
        }
        if language == "console" {
            for command in block.iter().filter_map(|line| line.strip_prefix("$ ")) {
                new += &format!("$ {command}\n{}", output(&test, command));
            }
        } else {
            new += &block.iter().map(|line| format!("{line}\n")).collect::<String>();
        }
        new += "```\n";
    }
    new
}

/// The standard output and error of a shell command, without blanks at line ends.
fn output(test: &Test, command: &str) -> String {
    let shell = test.program("sh").arg("-c").arg(format!("exec 2>&1; {command}"));
    let text = shell.start().end().stdout;
    let text = text.replace(&test.directory().display().to_string(), "/home/ops/playbooks");
    text.trim().lines().map(|line| format!("{}\n", line.trim_end())).collect()
}
