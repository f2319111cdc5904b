//! Loading of a play.

use std::path::PathBuf;
use std::sync::Arc;

use super::keywords::{COMMON, list_of, parse_vars, unknown};
use super::load::{Context, ImportContext, Loader, RoleParts};
use super::prompt::prompts;
use super::{Item, Keywords, Play, keyword_values, notifications};
use crate::source::{Error, Node, Yaml};
use crate::template::Layer;

/// Keywords of plays in addition to [`COMMON`].
pub(super) const PLAY: &[&str] = &[
    "hosts",
    "gather_facts",
    "gather_subset",
    "gather_timeout",
    "fact_path",
    "serial",
    "strategy",
    "order",
    "max_fail_percentage",
    "force_handlers",
    "vars_files",
    "vars_prompt",
    "pre_tasks",
    "tasks",
    "post_tasks",
    "handlers",
    "roles",
    "user",
    "validate_argspec",
    "stand_ins",
];

impl Loader<'_> {
    pub(crate) fn play(&self, node: &Node, imported: &ImportContext) -> Result<Play, Error> {
        for (key, value) in node.as_map().unwrap_or_default() {
            self.play_keyword(key, value)?;
        }
        if let (Some(user), Some(_)) = (node.get("user"), node.get("remote_user")) {
            return Err(user
                .span
                .error("both 'user' and 'remote_user' are set for this play.")
                .with_help("remove 'user', the old name of 'remote_user'"));
        }
        let hosts = hosts(node)?;
        let vars = Arc::new(variables(node, &imported.vars)?);
        let collections = crate::collections::containing(node.span.path()).into_iter().collect();
        let outer = Keywords { collections, ..imported.keywords.clone() };
        let context = Context {
            keywords: Arc::new(outer.inherit(node, "Play")?),
            play_vars: vars.clone(),
            handler: false,
            role: None,
            parents: Vec::new(),
            at_include: None,
            directory: node.span.path().parent().map(PathBuf::from).unwrap_or_default(),
            rescued: false,
            included: false,
            depth: 0,
        };
        self.found.take();
        let roles = node.get("roles").filter(|_| self.names.loads_roles());
        // Handlers of roles run before those of the play, and those of imported roles after them.
        let mut handlers = Vec::new();
        let mut tasks =
            roles.map_or(Ok(Vec::new()), |list| self.roles(list, &context, &mut handlers))?;
        let mut roles: Vec<_> = tasks.iter().filter_map(Item::role).cloned().collect();
        let section = |name: &str| -> Result<Vec<Item>, Error> {
            let mut context = Context { handler: name == "handlers", ..context.clone() };
            // The condition of `import_playbook` does not apply to the play's own handlers.
            if context.handler {
                Arc::make_mut(&mut context.keywords).when.clear();
            }
            node.get(name).map_or(Ok(Vec::new()), |items| self.items(items, name, &context))
        };
        // Ansible loads the sections in this order, which decides the precedence of the roles that they import.
        let pre_tasks = section("pre_tasks")?;
        let post_tasks = section("post_tasks")?;
        tasks.extend(section("tasks")?);
        handlers.extend(section("handlers")?);
        let RoleParts { roles: imports, handlers: of_imports } = self.found.take();
        roles.extend(imports);
        handlers.extend(of_imports);
        let keyword = |name: &str| node.get(name).filter(|node| node.value != Yaml::Null).cloned();
        let play = Play {
            name: match node.get("name").and_then(Node::as_str).filter(|name| !name.is_empty()) {
                Some(name) => name.to_owned(),
                None => pattern_text(hosts),
            },
            hosts: hosts.clone(),
            stand_ins: keyword("stand_ins"),
            gather_facts: keyword("gather_facts"),
            gather_subset: keyword("gather_subset"),
            gather_timeout: keyword("gather_timeout"),
            fact_path: keyword("fact_path"),
            serial: node.get("serial").map(list_of).unwrap_or_default(),
            strategy: keyword("strategy"),
            order: keyword("order"),
            max_fail_percentage: keyword("max_fail_percentage"),
            force_handlers: keyword("force_handlers"),
            vars,
            vars_prompt: node.get("vars_prompt").map(prompts).transpose()?.unwrap_or_default(),
            vars_files: node.get("vars_files").map(list_of).unwrap_or_default(),
            pre_tasks,
            tasks,
            post_tasks,
            handlers,
            roles,
            keywords: context.keywords.clone(),
            span: node.span.clone(),
        };
        notifications::check(&play, self.names);
        Ok(play)
    }

    fn play_keyword(&self, key: &Node, value: &Node) -> Result<(), Error> {
        let name = key.as_str().unwrap_or_default();
        match name {
            "tasks" | "pre_tasks" | "post_tasks" | "handlers" | "roles" => Ok(()),
            "validate_argspec" => {
                let text =
                    "validate_argspec has no effect: only the arguments of roles are validated";
                self.names.warn(key.span.error(text));
                Ok(())
            }
            name if COMMON.contains(&name) || PLAY.contains(&name) => {
                keyword_values::check(name, value)?;
                self.check(name, value)
            }
            _ => Err(unknown(key, "Play", COMMON.iter().chain(PLAY).copied())),
        }
    }
}

fn hosts(play: &Node) -> Result<&Node, Error> {
    let Some(hosts) = play.get("hosts") else {
        return Err(play.span.error("the field 'hosts' is required but was not set"));
    };
    let empty = |node: &Node| {
        node.value == Yaml::Null || node.as_str().is_some_and(|text| text.trim().is_empty())
    };
    let patterns = list_of(hosts);
    if patterns.is_empty() || empty(hosts) {
        return Err(hosts.span.error("Hosts list cannot be empty. Please check your playbook"));
    }
    for pattern in &patterns {
        if empty(pattern) {
            return Err(pattern
                .span
                .error("Hosts list cannot contain values of 'None'. Please check your playbook"));
        }
        if !matches!(pattern.value, Yaml::Str(_) | Yaml::Unsafe(_) | Yaml::Int(_) | Yaml::Vault(_))
        {
            return Err(pattern.span.error(format!(
                "Hosts list contains an invalid host value: it must be a string, not {}",
                pattern.kind()
            )));
        }
    }
    Ok(hosts)
}

/// Returns the variables of the play. Those of an import take precedence.
fn variables(node: &Node, imported: &Layer) -> Result<Layer, Error> {
    let mut layer = match node.get("vars") {
        Some(vars) => parse_vars(vars, "Play")?,
        None => Layer::new(),
    };
    layer.extend(imported.clone());
    Ok(layer)
}

fn pattern_text(hosts: &Node) -> String {
    list_of(hosts).iter().filter_map(Node::as_str).collect::<Vec<_>>().join(",")
}
