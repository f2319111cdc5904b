//! Lists of tasks, blocks, and imported task files.

use std::sync::Arc;

use super::Statement;
use super::action::Action;
use super::keywords::{COMMON, DELEGATION, unknown};
use super::load::{Context, Loader, MAX_IMPORTS};
use super::{Block, Item, Task, list_of};
use crate::source::{Error, Node, Yaml};

const PARTS: &[&str] = &["block", "rescue", "always"];
/// Keyword of blocks that Ansible does not have.
const RESCUED_WHEN: &str = "rescued_when";

impl Loader<'_> {
    /// Reads the tasks and blocks in a list. `section` is the list's key.
    pub(crate) fn items(
        &self,
        list: &Node,
        section: &str,
        context: &Context,
    ) -> Result<Vec<Item>, Error> {
        let entries = match &list.value {
            Yaml::Null => return Ok(Vec::new()),
            Yaml::Seq(entries) => entries,
            _ => {
                return Err(list
                    .span
                    .error(format!(
                        "A malformed block was encountered while loading {section}: {} should be \
                         a list or None but is {}",
                        list.to_json(),
                        list.kind()
                    ))
                    .with_help("start each task with '- '"));
            }
        };
        let mut items = Vec::new();
        for entry in entries {
            if entry.value == Yaml::Null && !PARTS.contains(&section) {
                continue;
            }
            if entry.as_map().is_none() {
                return Err(entry.span.error(format!(
                    "The tasks list should be a list of dictionaries, but holds {}",
                    entry.kind()
                )));
            }
            if PARTS.iter().any(|part| entry.get(part).is_some()) {
                if context.handler && PARTS.contains(&section) {
                    let message = "Using a block as a handler is not supported.";
                    let error = entry.span.error(message);
                    return Err(error.with_help("move the tasks into the outer block"));
                }
                items.push(Item::Block(self.block(entry, context)?));
                continue;
            }
            let action = self.action(entry, context)?;
            let statement = Statement::find(&action.module);
            if context.handler && statement.is_some_and(Statement::is_role) {
                let written = &action.written;
                let message = format!("Using '{written}' as a handler is not supported.");
                return Err(entry.span.error(message));
            }
            match statement {
                Some(Statement::ImportTasks) => {
                    items.extend(self.import_tasks(entry, &action, context)?);
                }
                Some(Statement::ImportRole | Statement::IncludeRole)
                    if !self.names.loads_roles() => {}
                Some(Statement::ImportRole) => {
                    items.push(Item::Role(self.import_role(entry, &action, context)?));
                }
                _ => {
                    let is_in_block = PARTS.contains(&section);
                    items.push(Item::Task(Arc::new(Task {
                        is_in_block,
                        ..self.task(entry, action, context)?
                    })));
                }
            }
        }
        Ok(items)
    }

    fn block(&self, node: &Node, context: &Context) -> Result<Block, Error> {
        for (key, value) in node.as_map().unwrap_or_default() {
            let name = key.as_str().unwrap_or_default();
            match name {
                "block" => {}
                "rescue" | "always" if node.get("block").is_none() => {
                    return Err(key
                        .span
                        .error(format!("'{name}' keyword cannot be used without 'block'")));
                }
                "rescue" | "always" => {}
                RESCUED_WHEN if node.get("rescue").is_some() => self.check("when", value)?,
                name if COMMON.contains(&name) || DELEGATION.contains(&name) => {
                    self.check(name, value)?;
                }
                _ => {
                    let known = COMMON.iter().chain(DELEGATION).chain(PARTS).copied();
                    return Err(unknown(key, "Block", known));
                }
            }
        }
        let inner = Context {
            keywords: Arc::new(context.keywords.inherit(node, "Block")?),
            ..context.clone()
        };
        let guarded = Context { rescued: true, ..inner.clone() };
        let rescued_when = node.get(RESCUED_WHEN).map(list_of).unwrap_or_default();
        let rescued = node.get("rescue").is_some() && rescued_when.is_empty();
        self.check_parts(node)?;
        let part = |name: &str| match node.get(name) {
            Some(list) if name == "block" && rescued => self.items(list, name, &guarded),
            Some(list) => self.items(list, name, &inner),
            None => Ok(Vec::new()),
        };
        Ok(Block {
            name: node.get("name").cloned(),
            block: part("block")?,
            rescue: part("rescue")?,
            always: part("always")?,
            rescued_when,
            span: node.span.clone(),
        })
    }

    /// Rejects `rescue` and `always` in a block without tasks.
    fn check_parts(&self, node: &Node) -> Result<(), Error> {
        let empty = |list: &Node| match &list.value {
            Yaml::Seq(items) => items.is_empty(),
            other => *other == Yaml::Null,
        };
        if !node.get("block").is_some_and(empty) {
            return Ok(());
        }
        let part = ["rescue", "always"]
            .into_iter()
            .find_map(|name| Some((name, node.get(name).filter(|list| !empty(list))?)));
        match part {
            Some((name, list)) => {
                Err(list.span.error(format!("'{name}' keyword cannot be used without 'block'")))
            }
            None => Ok(()),
        }
    }

    /// Checks the keywords of an import. Loops are not possible because imports are resolved first.
    pub(crate) fn check_import(&self, node: &Node, what: &str) -> Result<(), Error> {
        for (key, value) in node.as_map().unwrap_or_default() {
            let name = key.as_str().unwrap_or_default();
            if name == "loop" || name.starts_with("with_") {
                return Err(key.span.error(format!(
                    "You cannot use loops on 'import_{what}' statements. You should use \
                     'include_{what}' instead."
                )));
            }
            self.check(name, value)?;
        }
        Ok(())
    }

    fn import_tasks(
        &self,
        node: &Node,
        action: &Action,
        context: &Context,
    ) -> Result<Vec<Item>, Error> {
        self.check_import(node, "tasks")?;
        let named = action.arguments.as_ref().and_then(|arguments| arguments.get("file"));
        let Some(file) = action.free_form.as_ref().or(named) else {
            return Err(node.span.error("No file specified for import_tasks"));
        };
        let inner = Context {
            keywords: Arc::new(context.keywords.inherit(node, "TaskInclude")?),
            depth: context.depth + 1,
            ..context.clone()
        };
        if inner.depth > MAX_IMPORTS {
            return Err(file.span.error("cannot import the tasks: imports are nested too deeply"));
        }
        let path = match self.import_path(node, file, &inner) {
            Ok(path) => path,
            Err(error) => return self.names.unresolved_import(file, error).map(|()| Vec::new()),
        };
        self.names.import(node.span.path(), &path);
        let items = self.tasks_of(&path, &inner)?;
        if items.is_empty() {
            let text = format!("file {} is empty and had no tasks to include", path.display());
            self.names.warn(node.span.error(text));
        }
        Ok(items)
    }
}
