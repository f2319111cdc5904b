//! The modules `import_role` and `include_role`.

use std::path::Path;
use std::sync::Arc;

use super::action::Action;
use super::load::{Context, Loader, RoleParts};
use super::role::{RoleRequest, RoleTasks, serialize};
use super::role_files::FileNames;
use super::{Item, Role, Task};
use crate::source::{Error, Node, Yaml};
use crate::template::Layer;
use kup_host::boolean;

/// Arguments of both modules.
pub(super) const ARGUMENTS: &[&str] = &[
    "name",
    "role",
    "tasks_from",
    "vars_from",
    "defaults_from",
    "handlers_from",
    "apply",
    "public",
    "allow_duplicates",
    "rolespec_validate",
];

/// Content that an include adds to a running play.
#[derive(Debug)]
pub struct IncludedContent {
    pub items: Vec<Item>,
    /// Handlers of the included roles.
    pub handlers: Vec<Item>,
    /// Included and imported roles.
    pub roles: Vec<Arc<Role>>,
}

impl Loader<'_> {
    pub(crate) fn import_role(
        &self,
        node: &Node,
        action: &Action,
        context: &Context,
    ) -> Result<RoleTasks, Error> {
        self.check_import(node, "role")?;
        let keywords = context.keywords.inherit(node, "TaskInclude")?;
        let inner = Context { keywords: Arc::new(keywords), ..context.clone() };
        let text = |argument: &Node| self.names.file_name(argument, &self.known(&inner));
        let none = Node::new(Yaml::Map(Vec::new()), node.span.clone());
        let arguments = action.arguments.as_ref().unwrap_or(&none);
        let public = !self.names.private_role_vars().unwrap_or(false);
        let written = serialize(inner.keywords.own_vars.as_deref().into_iter().flatten());
        let role_request = role_request(node, arguments, &inner, &text, public, written)?;
        let name = arguments.get("name").or_else(|| arguments.get("role"));
        self.role_of_task(name.unwrap_or(node), role_request, &inner)
    }

    /// Loads the role for a running `include_role`, whose arguments have been rendered. `locals` are the variables of its
    /// loop.
    pub fn included_role(
        &self,
        task: &Task,
        arguments: &Node,
        locals: &Layer,
        directory: &Path,
    ) -> Result<IncludedContent, Error> {
        let context = self.include_context(task, directory)?;
        let text = |argument: &Node| match argument.as_str() {
            Some(text) => Ok(text.to_owned()),
            None => Err(argument.span.error("the name of a role or a file must be a string")),
        };
        let written = task.arguments.as_ref();
        let name = written.and_then(|node| node.get("name").or_else(|| node.get("role")));
        let span = name.map_or(&task.span, |name| &name.span);
        let node = Node::new(Yaml::Null, span.clone());
        let public = self.names.private_role_vars().is_some_and(|private| !private);
        let written =
            serialize(task.keywords.own_vars.as_deref().into_iter().flatten().chain(locals));
        let role_request = role_request(&node, arguments, &context, &text, public, written)?;
        let tasks = self.role_of_task(&node, role_request, &context)?;
        Ok(self.content(vec![Item::Role(tasks)]))
    }

    /// Loads the role of an import or include, and adds it and its handlers to the play.
    fn role_of_task(
        &self,
        node: &Node,
        request: RoleRequest,
        context: &Context,
    ) -> Result<RoleTasks, Error> {
        let mut handlers = Vec::new();
        let context = Context { at_include: Some(context.keywords.clone()), ..context.clone() };
        let tasks = self.role(node, request, &context, &mut handlers)?;

        let mut found = self.found.borrow_mut();
        found.roles.push(tasks.role.clone());
        found.handlers.extend(handlers);
        Ok(tasks)
    }

    /// Returns the context of the tasks that a running include adds.
    pub(crate) fn include_context(&self, task: &Task, directory: &Path) -> Result<Context, Error> {
        self.found.take();
        let mut keywords = (*task.outer).clone();
        keywords.collections.clone_from(&task.keywords.collections);
        if let Some(apply) = task.arguments.as_ref().and_then(|arguments| arguments.get("apply")) {
            keywords = keywords.inherit(apply, "Block")?;
        }
        Ok(Context {
            keywords: Arc::new(keywords),
            play_vars: Arc::default(),
            handler: task.handler,
            parents: task.role.as_ref().map(|role| role.chain()).unwrap_or_default(),
            role: task.role.clone(),
            at_include: None,
            directory: directory.to_owned(),
            rescued: task.rescued,
            included: !self.names.is_strict(),
            depth: 0,
        })
    }

    pub(crate) fn content(&self, items: Vec<Item>) -> IncludedContent {
        let RoleParts { roles, handlers } = self.found.take();
        IncludedContent { items, handlers, roles }
    }
}

fn role_request(
    node: &Node,
    arguments: &Node,
    context: &Context,
    text: &dyn Fn(&Node) -> Result<String, Error>,
    public: bool,
    written: String,
) -> Result<RoleRequest, Error> {
    let name = arguments.get("name").or_else(|| arguments.get("role"));
    let Some(name) = name else {
        return Err(node
            .span
            .error("'name' is a required field for include_role and import_role."));
    };
    let from = |key: &str| -> Result<String, Error> {
        let file = match arguments.get(key) {
            Some(file) => text(file)?,
            None => "main".to_owned(),
        };
        // The name can have an extension: `x.yml` is the same as `x`.
        Ok(match file.strip_suffix(".yml").or_else(|| file.strip_suffix(".yaml")) {
            Some(stem) => stem.to_owned(),
            None => file,
        })
    };
    let flag = |key: &str, default: bool| match arguments.get(key) {
        Some(Node { value: Yaml::Bool(value), .. }) => *value,
        Some(node) => match text(node) {
            Ok(text) => boolean::parse(&text).unwrap_or(default),
            Err(_) => default,
        },
        None => default,
    };
    Ok(RoleRequest {
        name: text(name)?,
        keywords: context.keywords.clone(),
        given: Layer::new(),
        params: Layer::new(),
        files: FileNames {
            tasks: from("tasks_from")?,
            vars: from("vars_from")?,
            defaults: from("defaults_from")?,
            handlers: from("handlers_from")?,
        },
        public: flag("public", public),
        allow_duplicates: Some(flag("allow_duplicates", true)),
        from_include: true,
        validate: flag("rolespec_validate", true),
        written,
    })
}
