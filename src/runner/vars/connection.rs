//! Connection variables that are not set explicitly. Their values come from a variable's alias, the
//! task's keywords or the settings.

use std::sync::Arc;

use super::TaskScope;
use crate::playbook::Keywords;
use crate::secret::Secret;
use crate::source::Node;
use crate::template::{Scope, Value, Variable};

/// Connection settings of the run that tasks see as variables.
#[derive(Clone, Debug, Default)]
pub struct ConnectionVars {
    pub connection: Option<String>,
    pub user: Option<String>,
    pub port: Option<u16>,
    /// Seconds to wait for a connection.
    pub timeout: u64,
    pub private_key: Option<String>,
    /// Login password, from a prompt or a file.
    pub password: Option<Secret>,
    /// Shell of the module `shell`.
    pub shell: Option<String>,
}

/// Pairs of variables with the same meaning. If one is set, tasks see both.
const ALIASES: &[(&str, &str)] = &[
    ("ansible_host", "ansible_ssh_host"),
    ("ansible_user", "ansible_ssh_user"),
    ("ansible_password", "ansible_ssh_pass"),
    ("ansible_port", "ansible_ssh_port"),
    ("ansible_timeout", "ansible_ssh_timeout"),
    ("ansible_private_key_file", "ansible_ssh_private_key_file"),
    ("ansible_pipelining", "ansible_ssh_pipelining"),
];

/// All connection variables.
pub const NAMES: &[&str] = &[
    "ansible_connection",
    "ansible_connection_user",
    "ansible_host",
    "ansible_password",
    "ansible_pipelining",
    "ansible_port",
    "ansible_private_key_file",
    "ansible_shell_executable",
    "ansible_ssh_host",
    "ansible_ssh_pass",
    "ansible_ssh_pipelining",
    "ansible_ssh_port",
    "ansible_ssh_private_key_file",
    "ansible_ssh_timeout",
    "ansible_ssh_user",
    "ansible_timeout",
    "ansible_user",
];

/// Returns the value of a connection variable that is not set. `hostvars` does not contain these.
pub(super) fn lookup(scope: &TaskScope, keywords: &Arc<Keywords>, name: &str) -> Option<Variable> {
    if !NAMES.contains(&name) {
        return None;
    }
    let other = ALIASES.iter().find_map(|(one, other)| match name {
        name if name == *one => Some(*other),
        name if name == *other => Some(*one),
        _ => None,
    });
    let target = scope.target();
    let names = [Some(name), other];
    if let Some(set) = names.into_iter().flatten().find_map(|name| target.lookup_set(name)) {
        return Some(set);
    }
    let run = &scope.manager().run().connection;
    let keyword = |node: &Option<Node>| {
        // Not rendered in the task's scope, because the keyword may refer to the variable that it
        // defines.
        let plain: Arc<dyn Scope> = Arc::new(scope.outside_task());
        let value = scope.manager().templar().render(node.as_ref()?, &plain).ok()?;
        Some(value).filter(|value| !value.is_none())
    };
    let value = match name {
        "ansible_connection" => keyword(&keywords.connection)
            .unwrap_or_else(|| Value::from(run.connection.as_deref().unwrap_or("ssh"))),
        "ansible_host" | "ansible_ssh_host" => Value::from(target.host()),
        "ansible_user" | "ansible_ssh_user" => match keyword(&keywords.remote_user) {
            Some(user) => user,
            None => Value::from(run.user.clone()?),
        },
        "ansible_connection_user" => return scope.lookup("ansible_user"),
        // If the variable had a value, it would take precedence over the keyword.
        "ansible_port" | "ansible_ssh_port" if keywords.port.is_none() => Value::from(run.port?),
        "ansible_timeout" | "ansible_ssh_timeout" => Value::from(run.timeout),
        "ansible_private_key_file" | "ansible_ssh_private_key_file" => {
            Value::from(run.private_key.clone()?)
        }
        "ansible_password" | "ansible_ssh_pass" => Value::from(run.password.as_ref()?.expose()),
        "ansible_pipelining" | "ansible_ssh_pipelining" => Value::from(false),
        "ansible_shell_executable" => Value::from(run.shell.as_deref().unwrap_or("/bin/sh")),
        _ => return None,
    };
    Some(Variable::Data(value))
}
