//! `--graph`: the groups and their hosts as a tree.

use super::variables::Variables;
use crate::engine::LoadError;
use crate::source;
use crate::template::{Value, python_text};
use kup_host::limits::MAX_DATA;

/// Draws the tree below a group.
pub(super) fn draw(variables: &Variables, group: &str, vars: bool) -> Result<String, LoadError> {
    let mut tree = Tree { variables, vars, text: String::new() };
    let inventory = variables.inventory();
    // An explicit stack, the next part last: groups may be nested deeper than the call stack
    // allows.
    let mut open = vec![Part::Group(group, 0)];
    while let Some(part) = open.pop() {
        // A group is drawn below each of its parents, so the tree can be far larger than the inventory.
        if tree.text.len() > MAX_DATA {
            let message =
                format!("cannot draw the groups: the tree exceeds {} MiB", MAX_DATA >> 20);
            return Err(source::Error::new(message)
                .with_help("use --list, which has each group once")
                .into());
        }
        match part {
            Part::Group(name, depth) => {
                tree.line(&format!("@{name}:"), depth);
                open.push(Part::Own(name, depth));
                let children = open.len();
                open.extend(inventory.children(name).map(|child| Part::Group(child, depth + 1)));
                open[children..].reverse();
            }
            // The hosts of `all` are listed in its child groups.
            Part::Own("all", depth) => tree.variables_of_group("all", depth)?,
            Part::Own(name, depth) => {
                for host in inventory.own_hosts(name) {
                    tree.host(host, depth + 1)?;
                }
                tree.variables_of_group(name, depth)?;
            }
        }
    }
    tree.text.pop();
    Ok(tree.text)
}

/// A part of the tree that is still to be drawn, and its depth.
enum Part<'a> {
    /// A group with everything in it.
    Group(&'a str, usize),
    /// The hosts and variables of the group itself, which follow its child groups.
    Own(&'a str, usize),
}

struct Tree<'a> {
    variables: &'a Variables,
    vars: bool,
    text: String,
}

impl Tree<'_> {
    fn line(&mut self, text: &str, depth: usize) {
        let branch = if depth > 0 { "  |".repeat(depth) + "--" } else { String::new() };
        self.text.extend([&branch, text, "\n"]);
    }

    fn host(&mut self, name: &str, depth: usize) -> Result<(), LoadError> {
        self.line(name, depth);
        if self.vars {
            self.variables(&self.variables.for_host(name)?, depth + 1);
        }
        Ok(())
    }

    fn variables_of_group(&mut self, name: &str, depth: usize) -> Result<(), LoadError> {
        if self.vars {
            self.variables(&self.variables.for_group(name)?, depth + 1);
        }
        Ok(())
    }

    fn variables(&mut self, variables: &Value, depth: usize) {
        let names = variables.try_iter().into_iter().flatten();
        let mut names: Vec<_> = names.filter_map(|key| key.as_str().map(str::to_owned)).collect();
        names.sort();
        for name in names {
            let value = variables.get_attr(&name).unwrap_or_default();
            self.line(&format!("{{{name} = {}}}", python_text(&value)), depth);
        }
    }
}
