//! Actions of the module `meta`.

use super::action::Action;
use super::load::Context;
use super::statement::Statement;
use crate::source::{Error, Node, suggest};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetaAction {
    ClearFacts,
    ClearHostErrors,
    EndBatch,
    EndHost,
    EndPlay,
    EndRole,
    FlushHandlers,
    Noop,
    RefreshInventory,
    RepeatPlaybook,
    ResetConnection,
}

impl MetaAction {
    const ALL: [Self; 11] = [
        Self::ClearFacts,
        Self::ClearHostErrors,
        Self::EndBatch,
        Self::EndHost,
        Self::EndPlay,
        Self::EndRole,
        Self::FlushHandlers,
        Self::Noop,
        Self::RefreshInventory,
        Self::RepeatPlaybook,
        Self::ResetConnection,
    ];

    /// Returns the name in playbooks.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClearFacts => "clear_facts",
            Self::ClearHostErrors => "clear_host_errors",
            Self::EndBatch => "end_batch",
            Self::EndHost => "end_host",
            Self::EndPlay => "end_play",
            Self::EndRole => "end_role",
            Self::FlushHandlers => "flush_handlers",
            Self::Noop => "noop",
            Self::RefreshInventory => "refresh_inventory",
            Self::RepeatPlaybook => "repeat_playbook",
            Self::ResetConnection => "reset_connection",
        }
    }

    /// Returns whether the condition is evaluated for each host, and not only for the first one.
    pub fn is_per_host(self) -> bool {
        matches!(
            self,
            Self::EndHost
                | Self::EndRole
                | Self::FlushHandlers
                | Self::Noop
                | Self::ResetConnection
        )
    }

    /// Returns whether the action ignores `when`.
    pub fn is_unconditional(self) -> bool {
        matches!(self, Self::Noop | Self::RefreshInventory | Self::ResetConnection)
    }

    /// Returns the action of a task if its module is `meta`. Ansible does not render the name.
    pub(super) fn parse(
        action: &Action,
        task: &Node,
        context: &Context,
    ) -> Result<Option<Self>, Error> {
        if Statement::find(&action.module) != Some(Statement::Meta) {
            return Ok(None);
        }
        let node = action.free_form.as_ref();
        let name = node.and_then(Node::as_str).unwrap_or("None");
        let span = node.map_or(&task.span, |node| &node.span);
        if let Some(known) = Self::ALL.into_iter().find(|known| known.name() == name) {
            return match known.misplaced(context) {
                Some(reason) => Err(span.error(reason)),
                None => Ok(Some(known)),
            };
        }
        let error = span.error(format!("invalid meta action requested: {name}"));
        let names = Self::ALL.map(Self::name);
        Err(match suggest(name, names) {
            Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
            None => error.with_help(format!("use one of: {}", names.join(", "))),
        })
    }

    /// Returns whether a task of the module `meta` names an action that exists.
    pub(super) fn is_known(action: &Action) -> bool {
        let name = action.free_form.as_ref().and_then(Node::as_str);
        Self::ALL.into_iter().any(|known| Some(known.name()) == name)
    }

    /// Returns the reason why the action is not allowed in this context.
    fn misplaced(self, context: &Context) -> Option<&'static str> {
        match self {
            Self::EndRole if context.handler => Some("Cannot execute 'end_role' from a handler"),
            Self::EndRole if context.role.is_none() => {
                Some("Cannot execute 'end_role' from outside of a role")
            }
            _ => None,
        }
    }
}
