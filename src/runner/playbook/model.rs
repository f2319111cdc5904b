//! The parts of a playbook. Values that can contain templates are stored as nodes.

use std::path::PathBuf;
use std::sync::Arc;

use super::{Keywords, MetaAction, Role, RoleTasks, Statement};
use crate::source::{Node, Span};
use crate::template::Layer;
use kup_host::module_utils::Declaration;

/// A play: hosts and the tasks to run on them.
#[derive(Debug)]
pub struct Play {
    /// Name of the play, or the pattern of its hosts if it has none.
    pub name: String,
    /// A pattern or a list of patterns.
    pub hosts: Node,
    /// Hosts of which one runs the play if `--limit` leaves it none.
    pub stand_ins: Option<Node>,
    /// Keywords of the play and of surrounding imports, inherited by its tasks.
    pub keywords: Arc<Keywords>,
    pub gather_facts: Option<Node>,
    pub gather_subset: Option<Node>,
    pub gather_timeout: Option<Node>,
    pub fact_path: Option<Node>,
    /// Sizes of the batches, as numbers or percentages. The last one applies to all remaining
    /// hosts.
    pub serial: Vec<Node>,
    pub strategy: Option<Node>,
    pub order: Option<Node>,
    pub max_fail_percentage: Option<Node>,
    pub force_handlers: Option<Node>,
    /// Level 12. The variables of an import take precedence over those of the play.
    pub vars: Arc<Layer>,
    pub vars_prompt: Vec<Prompt>,
    /// File names. An entry can be a list, of which the first existing file is used.
    pub vars_files: Vec<Node>,
    pub pre_tasks: Vec<Item>,
    /// Tasks of the play, after those of its roles.
    pub tasks: Vec<Item>,
    pub post_tasks: Vec<Item>,
    /// Handlers of the play, after those of its roles.
    pub handlers: Vec<Item>,
    /// Entries of `roles`, then the imported roles. All tasks can use the variables of the public ones.
    pub roles: Vec<Arc<Role>>,
    pub span: Span,
}

/// A variable that the user is asked for at the start of a run.
#[derive(Clone, Debug)]
pub struct Prompt {
    pub name: String,
    /// Text of the prompt. Defaults to the name.
    pub prompt: Option<Node>,
    pub default: Option<Node>,
    /// Hides the input (the default).
    pub private: bool,
    /// Asks for the value twice.
    pub confirm: bool,
    /// Never renders the input as a template.
    pub unsafe_: bool,
    /// Algorithm for hashing the input as a password, such as `sha512_crypt`.
    pub encrypt: Option<String>,
    pub salt: Option<String>,
    pub salt_size: Option<i64>,
    pub span: Span,
}

/// An entry in a list of tasks.
#[derive(Debug)]
pub enum Item {
    Task(Arc<Task>),
    Block(Block),
    Role(RoleTasks),
}

impl Item {
    /// Returns the role if the item is one.
    pub fn role(&self) -> Option<&Arc<Role>> {
        match self {
            Self::Role(tasks) => Some(&tasks.role),
            _ => None,
        }
    }

    /// Returns the selected tasks in order.
    pub fn tasks(&self, which: Tasks) -> Vec<&Arc<Task>> {
        let parts = match self {
            Self::Task(task) => return vec![task],
            Self::Role(tasks) => vec![&tasks.items],
            Self::Block(block) => match which {
                Tasks::All => vec![&block.block, &block.rescue, &block.always],
                Tasks::Unfailing => vec![&block.block, &block.always],
                Tasks::Listed => vec![&block.block],
            },
        };
        parts.into_iter().flatten().flat_map(|item| item.tasks(which)).collect()
    }
}

/// Selection of the tasks in blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tasks {
    All,
    /// Tasks that run if none fails.
    Unfailing,
    /// Tasks that Ansible lists, without those in `rescue` and `always`.
    Listed,
}

/// A block of tasks with its error handling. Its keywords are inherited by the tasks.
#[derive(Debug)]
pub struct Block {
    pub name: Option<Node>,
    pub block: Vec<Item>,
    pub rescue: Vec<Item>,
    pub always: Vec<Item>,
    /// Conditions under which `rescue` handles a failure. Otherwise it runs, and the host stays failed.
    pub rescued_when: Vec<Node>,
    pub span: Span,
}

/// A task or a handler.
#[derive(Clone, Debug)]
pub struct Task {
    pub name: Option<Node>,
    /// Short name of the module, with `_` between words.
    pub module: String,
    /// Declaration of the module, as far as it is known before the task runs.
    pub declaration: Declaration,
    /// Action of the module `meta`, if the task has this module.
    pub meta: Option<MetaAction>,
    /// Name as written in the playbook, for the output of tasks without a name.
    pub written_module: String,
    /// Name with the collection, if the keyword `collections` has found the module.
    pub full_module: Option<String>,
    /// Named arguments, as a mapping.
    pub arguments: Option<Node>,
    /// Text after the name of a module with a free form, such as `command`.
    pub free_form: Option<Node>,
    /// Template of more arguments (`args`), which those in `arguments` override.
    pub variable_arguments: Option<Node>,
    /// Entries of `module_defaults` that only the running task can merge with its arguments, lowest precedence first.
    pub default_arguments: Vec<Node>,
    /// Keywords of the task and the inherited ones.
    pub keywords: Arc<Keywords>,
    /// Inherited keywords only. The tasks of included files inherit these.
    pub outer: Arc<Keywords>,
    pub loop_: Option<Loop>,
    pub loop_control: LoopControl,
    pub register: Option<String>,
    pub until: Vec<Node>,
    pub retries: Option<Node>,
    pub delay: Option<Node>,
    pub changed_when: Vec<Node>,
    pub failed_when: Vec<Node>,
    pub async_: Option<Node>,
    pub poll: Option<Node>,
    pub notify: Vec<Node>,
    /// Additional topics that a handler listens to.
    pub listen: Vec<String>,
    pub handler: bool,
    /// Set if a surrounding block has `rescue`.
    pub rescued: bool,
    /// Set if the task is written in a block itself, not in a file or role that the block imports.
    pub is_in_block: bool,
    /// Role that contains the task.
    pub role: Option<Arc<Role>>,
    /// Position of the task's first character.
    pub span: Span,
}

/// A loop: `loop`, or `with_` and the name of a lookup.
#[derive(Clone, Debug)]
pub struct Loop {
    /// `loop`, or the name of the lookup, such as `items` for `with_items`.
    pub kind: String,
    pub node: Node,
}

#[derive(Clone, Debug)]
pub struct LoopControl {
    pub loop_var: Option<String>,
    pub index_var: Option<String>,
    pub label: Option<Node>,
    /// Seconds between two items.
    pub pause: Option<Node>,
    pub extended: bool,
    pub extended_allitems: bool,
    /// Conditions that end the loop after an item.
    pub break_when: Vec<Node>,
}

impl Default for LoopControl {
    fn default() -> Self {
        Self {
            loop_var: None,
            index_var: None,
            label: None,
            pause: None,
            extended: false,
            extended_allitems: true,
            break_when: Vec::new(),
        }
    }
}

impl Play {
    /// Returns the directory of the playbook, where files and templates are searched.
    pub fn directory(&self) -> PathBuf {
        self.span.path().parent().map(PathBuf::from).unwrap_or_default()
    }
}

impl Task {
    /// Returns whether the task is retried.
    pub fn is_retried(&self) -> bool {
        !self.until.is_empty() || self.retries.is_some()
    }

    /// Creates a task that only runs a module.
    pub fn new(
        module: &str,
        declaration: Declaration,
        keywords: Arc<Keywords>,
        span: Span,
    ) -> Self {
        Self {
            name: None,
            module: module.to_owned(),
            declaration,
            meta: None,
            written_module: module.to_owned(),
            full_module: None,
            arguments: None,
            free_form: None,
            variable_arguments: None,
            default_arguments: Vec::new(),
            outer: keywords.clone(),
            keywords,
            loop_: None,
            loop_control: LoopControl::default(),
            register: None,
            until: Vec::new(),
            retries: None,
            delay: None,
            changed_when: Vec::new(),
            failed_when: Vec::new(),
            async_: None,
            poll: None,
            notify: Vec::new(),
            listen: Vec::new(),
            handler: false,
            rescued: false,
            is_in_block: false,
            role: None,
            span,
        }
    }

    /// Returns the statement that the task consists of, if its module is one.
    pub fn statement(&self) -> Option<Statement> {
        Statement::find(&self.module)
    }

    /// Returns whether the task adds other tasks while the play runs.
    pub fn is_include(&self) -> bool {
        self.statement().is_some_and(Statement::is_include)
    }

    /// Returns the title of the running task, given its rendered name.
    pub fn title(&self, name: Option<&str>) -> String {
        if self.statement() == Some(Statement::IncludeRole) {
            let role = self.arguments.as_ref();
            let role = role.and_then(|node| node.get("name").or_else(|| node.get("role")));
            let role = role.and_then(Node::as_str).unwrap_or_default();
            return name.map_or_else(|| format!("{} : {role}", self.written_module), str::to_owned);
        }
        let name = name.unwrap_or(&self.written_module);
        match &self.role {
            Some(role) => format!("{} : {name}", role.body.name),
            None => name.to_owned(),
        }
    }

    /// Returns the task's own and inherited tags, sorted.
    pub fn tags(&self) -> &[String] {
        &self.keywords.tags
    }
}
