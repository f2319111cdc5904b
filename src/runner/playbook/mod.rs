//! Playbooks as typed values: plays, blocks, tasks, and the keywords they inherit.
//!
//! [`Loader`] reads files and uses [`Names`] to look up modules and to check templates.
//! `import_playbook`, `import_tasks` and `import_role` are resolved while loading. `include_tasks`
//! and `include_role` remain tasks until they run.

mod action;
mod arguments;
mod block;
mod collections;
pub mod key_value;
mod keyword_values;
mod keywords;
mod load;
mod meta_action;
mod model;
mod module_groups;
mod names;
mod notifications;
mod overlay;
mod play;
mod prompt;
pub mod reserved;
mod role;
mod role_files;
mod role_tasks;
mod routing;
pub mod serial;
mod statement;
mod task;

pub use action::normalise;
pub use key_value::split as split_pairs;
pub use keywords::{Keywords, list_of};
pub use load::Loader;
pub use meta_action::MetaAction;
pub use model::{Block, Item, Loop, LoopControl, Play, Prompt, Task, Tasks};
pub use names::Names;
pub use overlay::Overlay;
pub use role::{Role, RoleBody, RoleTasks};
pub use role_files::short_name as short_role_name;
pub use role_tasks::IncludedContent;
pub use statement::Statement;

/// Returns the keywords of a play.
pub fn play_keywords() -> impl Iterator<Item = &'static str> {
    keywords::COMMON.iter().chain(play::PLAY).copied()
}

/// Returns the keywords of a task and a block.
pub fn task_keywords() -> impl Iterator<Item = &'static str> {
    keywords::COMMON.iter().chain(keywords::DELEGATION).chain(task::TASK).copied()
}
