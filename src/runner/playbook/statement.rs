//! Modules that are statements of the playbook language: the engine runs them itself.

use super::role_tasks::ARGUMENTS as ROLE_ARGUMENTS;
use kup_host::module_utils::{ClusterEffect, Declaration, Locking, Quirks, ReadFile, Repeat, Spec};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Statement {
    GatherFacts,
    ImportRole,
    ImportTasks,
    IncludeRole,
    IncludeTasks,
    Meta,
}

const READS_TASKS: Quirks =
    Quirks { reads_file: Some(ReadFile { argument: "file", directory: "tasks" }), ..Quirks::NONE };

impl Statement {
    pub const ALL: [Self; 6] = [
        Self::GatherFacts,
        Self::ImportRole,
        Self::ImportTasks,
        Self::IncludeRole,
        Self::IncludeTasks,
        Self::Meta,
    ];

    pub fn find(module: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|statement| statement.declaration().name == module)
    }

    pub fn declaration(self) -> Declaration {
        let in_run =
            |name| Declaration::new(name, Repeat::InRun, Locking::None, ClusterEffect::None);
        match self {
            Self::GatherFacts => {
                Declaration::new("gather_facts", Repeat::Reads, Locking::None, ClusterEffect::None)
                    .with_quirks(Quirks { gathers_facts: true, ..Quirks::NONE })
            }
            Self::ImportRole => in_run("import_role"),
            Self::ImportTasks => in_run("import_tasks").with_quirks(READS_TASKS),
            Self::IncludeRole => in_run("include_role"),
            Self::IncludeTasks => in_run("include_tasks").with_quirks(READS_TASKS),
            Self::Meta => in_run("meta"),
        }
    }

    pub fn spec(self) -> Spec<Self> {
        let free_form = match self {
            Self::GatherFacts | Self::ImportRole | Self::IncludeRole => None,
            Self::ImportTasks | Self::IncludeTasks | Self::Meta => Some("_raw_params"),
        };
        let arguments: fn() -> &'static [&'static str] = match self {
            Self::GatherFacts => {
                || &["fact_path", "filter", "gather_subset", "gather_timeout", "parallel"]
            }
            Self::ImportRole | Self::IncludeRole => || ROLE_ARGUMENTS,
            Self::ImportTasks => || &["file", "_raw_params"],
            Self::IncludeTasks => || &["file", "apply", "_raw_params"],
            Self::Meta => || &["_raw_params"],
        };
        Spec::untyped(self.declaration(), free_form, arguments).run_by(self)
    }

    /// Returns whether the statement adds tasks while the play runs.
    pub fn is_include(self) -> bool {
        matches!(self, Self::IncludeRole | Self::IncludeTasks)
    }

    /// Returns whether the statement adds or imports a role.
    pub fn is_role(self) -> bool {
        matches!(self, Self::IncludeRole | Self::ImportRole)
    }
}
