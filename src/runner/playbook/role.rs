//! Loading of roles, and their use in plays, dependencies and tasks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::json;

use super::keyword_values::{is_template, is_variable_name, literal_boolean};
use super::keywords::{COMMON, list_of, parse_collections, parse_tags, parse_vars};
use super::load::{Context, Loader, MAX_IMPORTS};
use super::role_files as files;
use super::{Item, Keywords, collections};
use crate::playbook::reserved;
use crate::source::{Error, Node, Yaml};
use crate::template::{Layer, Variable, layer_of};
use kup_host::module_utils::Declaration;

/// A role as used by a play.
#[derive(Debug)]
pub struct Role {
    pub body: Arc<RoleBody>,
    /// Roles that contain it or depend on it, outermost first.
    pub parents: Vec<Arc<RoleBody>>,
    /// Roles whose tasks have imported or included it, or a role that depends on it; outermost first.
    pub includers: Vec<Arc<RoleBody>>,
    /// Roles listed in its `meta/main.yml`.
    pub dependencies: Vec<Arc<Role>>,
    /// Makes its variables available to the rest of the play.
    pub public: bool,
    /// Allows it to run again on a host where the same role has run with the same parameters.
    pub allow_duplicates: bool,
    /// Set if a task included it, as opposed to `roles` or a dependency.
    pub from_include: bool,
    /// Identifier that is equal for equal uses of a role.
    pub identity: String,
}

/// Name, path and variables of a role.
#[derive(Debug, Default)]
pub struct RoleBody {
    pub name: String,
    pub path: PathBuf,
    /// Level 2.
    pub defaults: Arc<Layer>,
    /// Level 15: the variables in `vars/`.
    pub vars: Arc<Layer>,
    /// Variables under `vars` in the role's entry.
    pub given: Arc<Layer>,
    /// Level 20: other keys in the role's entry.
    pub params: Arc<Layer>,
}

/// A role and its tasks, including those of its dependencies, which come first.
#[derive(Debug)]
pub struct RoleTasks {
    pub role: Arc<Role>,
    pub items: Vec<Item>,
}

/// A request to load a role.
pub(crate) struct RoleRequest {
    pub name: String,
    pub keywords: Arc<Keywords>,
    pub given: Layer,
    pub params: Layer,
    pub files: files::FileNames,
    pub public: bool,
    /// Value set by the user of the role. Defaults to that in `meta/main.yml`.
    pub allow_duplicates: Option<bool>,
    pub validate: bool,
    pub from_include: bool,
    /// Serialized options that tell this use of the role from others.
    pub written: String,
}

impl Role {
    /// Returns the defaults that its tasks see, highest precedence first.
    pub fn default_layers(&self) -> Vec<Arc<Layer>> {
        let mut layers = vec![self.body.defaults.clone()];
        layers.extend(self.parents.iter().rev().map(|parent| parent.defaults.clone()));
        layers.extend(self.dependencies.iter().rev().flat_map(|role| role.own_defaults()));
        layers
    }

    /// Returns the defaults that the rest of the play sees, from the role and its dependencies.
    pub fn own_defaults(&self) -> Vec<Arc<Layer>> {
        let mut layers = vec![self.body.defaults.clone()];
        layers.extend(self.dependencies.iter().rev().flat_map(|role| role.own_defaults()));
        layers
    }

    /// Returns the variables of level 15 that its tasks see, highest precedence first. For
    /// surrounding roles, `vars/` takes precedence over the variables of their entry. For the role
    /// itself, it is the other way around.
    pub fn variable_layers(&self) -> Vec<Arc<Layer>> {
        let mut layers = vec![self.body.given.clone(), self.body.vars.clone()];
        layers.extend(self.dependencies.iter().rev().flat_map(|role| role.exported_layers()));
        for parent in self.parents.iter().rev() {
            layers.extend([parent.vars.clone(), parent.given.clone()]);
        }
        layers
    }

    /// Returns the variables that the rest of the play sees: the `vars/` of the role and its
    /// dependencies, highest precedence first.
    pub fn exported_layers(&self) -> Vec<Arc<Layer>> {
        let mut layers = vec![self.body.vars.clone()];
        layers.extend(self.dependencies.iter().rev().flat_map(|role| role.exported_layers()));
        layers
    }

    /// Returns the parameters of the role, followed by those of the surrounding roles.
    pub fn parameter_layers(&self) -> Vec<Arc<Layer>> {
        let around = self.parents.iter().rev().map(|parent| parent.params.clone());
        std::iter::once(self.body.params.clone()).chain(around).collect()
    }

    /// Returns the parameters of the role that has imported or included it. In Ansible, they take precedence over
    /// the variables of that include.
    pub fn includer_parameters(&self) -> Option<Arc<Layer>> {
        self.includers.last().map(|role| role.params.clone()).filter(|layer| !layer.is_empty())
    }

    /// Returns the surrounding roles and the role itself, as the parents of its content.
    pub fn chain(&self) -> Vec<Arc<RoleBody>> {
        let mut chain = self.parents.clone();
        chain.push(self.body.clone());
        chain
    }

    /// Returns the directories searched for its files, nearest first.
    pub fn search_path(&self) -> Vec<PathBuf> {
        let around = self.parents.iter().rev().map(|parent| parent.path.clone());
        std::iter::once(self.body.path.clone()).chain(around).collect()
    }
}

/// Returns whether a keyword is allowed in the entry of a role.
fn is_keyword(name: &str) -> bool {
    COMMON.contains(&name) || matches!(name, "when" | "delegate_to" | "delegate_facts")
}

impl Loader<'_> {
    /// Loads the entries of `roles` or of a role's dependencies, and adds their handlers to `handlers`.
    pub(crate) fn roles(
        &self,
        list: &Node,
        context: &Context,
        handlers: &mut Vec<Item>,
    ) -> Result<Vec<Item>, Error> {
        if !matches!(list.value, Yaml::Seq(_) | Yaml::Null) {
            return Err(list
                .span
                .error("A malformed role declaration was encountered.")
                .with_help(format!("roles must be a list, not {}", list.kind())));
        }
        let mut items = Vec::new();
        for entry in list_of(list) {
            let request = self.request(&entry, context)?;
            items.push(Item::Role(self.role(&entry, request, context, handlers)?));
        }
        Ok(items)
    }

    /// Reads an entry of `roles`: a name, or a mapping with `role` and parameters.
    fn request(&self, entry: &Node, context: &Context) -> Result<RoleRequest, Error> {
        let named = ["role", "name", "src"].iter().find_map(|key| entry.get(key));
        let name = match &entry.value {
            Yaml::Str(_) | Yaml::Int(_) => Some(entry),
            Yaml::Map(_) => named,
            _ => None,
        };
        let Some(name) = name else {
            return Err(entry.span.error("role definitions must contain a role name").with_help(
                "use the role's name, or a mapping with 'role: NAME' and its parameters",
            ));
        };
        if let Some(text) = name.as_str().filter(|text| text.contains(',') && !is_template(name)) {
            return Err(name
                .span
                .error(format!("Invalid old style role requirement: {text}"))
                .with_help("use a separate entry with only the name for each role")
                .refused());
        }
        let mut params = Layer::new();
        for (key, value) in entry.as_map().unwrap_or_default() {
            let Some(text) = key.as_str() else {
                return Err(key.span.error("the name of a role's parameter must be a string"));
            };
            if is_keyword(text) {
                self.check(text, value)?;
            } else if text != "role" {
                if !is_variable_name(text) {
                    self.names.overlooked(
                        key.span.error(format!("'{text}' is not a valid variable name")),
                    )?;
                }
                self.names.check_template(value)?;
                params.insert(text.to_owned(), Variable::Source(Arc::new(value.clone())));
            }
        }
        let own = without(entry, "vars");
        let own =
            context.at_include.as_ref().map_or_else(|| own.clone(), |outer| outer.unset_in(&own));
        let keywords = context.keywords.inherit(&own, "Role")?;
        let given = entry.get("vars").map(|vars| parse_vars(vars, "RoleInclude")).transpose()?;
        let given = given.unwrap_or_default();

        // Other keywords, such as `become` and `delegate_to`, do not make a role run again.
        let conditions = entry.get("when").map(list_of).unwrap_or_default();
        let conditions: Vec<_> = conditions.iter().map(Node::to_json).collect();
        let tags = entry.get("tags").map(parse_tags).transpose()?.unwrap_or_default();
        let written = json!([serialize(&params), serialize(&given), conditions, tags]).to_string();
        Ok(RoleRequest {
            name: self.names.file_name(name, &self.known(context))?,
            keywords: Arc::new(keywords),
            given,
            params,
            files: files::FileNames::default(),
            public: !self.names.private_role_vars().unwrap_or(false),
            allow_duplicates: None,
            validate: true,
            from_include: false,
            written,
        })
    }

    /// Loads a role with its dependencies and tasks, and adds their handlers to `handlers`.
    pub(crate) fn role(
        &self,
        node: &Node,
        request: RoleRequest,
        context: &Context,
        handlers: &mut Vec<Item>,
    ) -> Result<RoleTasks, Error> {
        if context.depth >= MAX_IMPORTS {
            return Err(node.span.error("A recursion loop was detected with the roles specified."));
        }
        let (name, path) = self.find_role(node, &request, context)?;
        let body = Arc::new(RoleBody {
            name,
            defaults: Arc::new(self.variables(&path, "defaults", &request.files.defaults, node)?),
            vars: Arc::new(self.variables(&path, "vars", &request.files.vars, node)?),
            given: Arc::new(request.given),
            params: Arc::new(request.params),
            path: path.clone(),
        });
        let meta = self.meta(&path)?;
        // A role does not inherit `collections`, and its dependencies are searched only in its own collection.
        let listed = meta.get("collections").cloned().unwrap_or_else(|| files::empty(&path));
        let keywords =
            Keywords { collections: parse_collections(&listed), ..(*request.keywords).clone() };
        let keywords = Arc::new(keywords);
        let own = crate::collections::containing(&path).into_iter().collect();
        let of_dependencies = Arc::new(Keywords { collections: own, ..(*keywords).clone() });
        let mut items = self.dependencies(&meta, &body, &of_dependencies, context, handlers)?;
        self.names.add_plugins(&path);
        let duplicates = meta.get("allow_duplicates").and_then(literal_boolean);
        let includers =
            context.role.iter().flat_map(|role| role.includers.iter().chain([&role.body]));
        let role = Arc::new(Role {
            parents: context.parents.clone(),
            includers: includers.cloned().collect(),
            dependencies: items.iter().filter_map(Item::role).cloned().collect(),
            public: request.public,
            from_include: request.from_include,
            allow_duplicates: request.allow_duplicates.or(duplicates).unwrap_or(false),
            identity: format!("{}|{:?}|{}", path.display(), request.files, request.written),
            body,
        });
        let inner = Context {
            keywords,
            parents: role.chain(),
            role: Some(role.clone()),
            depth: context.depth + 1,
            ..context.clone()
        };
        if request.validate {
            items.extend(self.specification(&meta, &path, &request.files.tasks, &inner)?);
        }
        if let Some(file) = files::find(&path, "tasks", &request.files.tasks, node)? {
            items.extend(self.tasks_of(&file, &Context { handler: false, ..inner.clone() })?);
        }
        if let Some(file) = files::find(&path, "handlers", &request.files.handlers, node)? {
            handlers.extend(self.tasks_of(&file, &Context { handler: true, ..inner })?);
        }
        Ok(RoleTasks { role, items })
    }

    fn dependencies(
        &self,
        meta: &Node,
        body: &Arc<RoleBody>,
        keywords: &Arc<Keywords>,
        context: &Context,
        handlers: &mut Vec<Item>,
    ) -> Result<Vec<Item>, Error> {
        let Some(list) = meta.get("dependencies") else {
            return Ok(Vec::new());
        };
        let mut parents = context.parents.clone();
        parents.push(body.clone());
        let inner = Context {
            keywords: keywords.clone(),
            parents,
            depth: context.depth + 1,
            ..context.clone()
        };
        self.roles(list, &inner, handlers)
    }

    /// Loads `meta/main.yml`. Returns an empty mapping if it does not exist.
    fn meta(&self, path: &Path) -> Result<Node, Error> {
        let Some(file) = files::main(&path.join("meta")) else {
            return Ok(files::empty(path));
        };
        let node = self.document(&file)?;
        match node.value {
            Yaml::Map(_) => Ok(node),
            Yaml::Null => Ok(files::empty(path)),
            _ => Err(node.span.error(format!(
                "the 'meta/main.yml' for role must be a dictionary, not {}",
                node.kind()
            ))),
        }
    }

    fn variables(
        &self,
        path: &Path,
        directory: &str,
        name: &str,
        node: &Node,
    ) -> Result<Layer, Error> {
        let mut layer = Layer::new();
        for file in files::all(path, directory, name, node)? {
            layer.extend(self.variables_in(file, directory)?);
        }
        for text in reserved::warnings(layer.keys().map(String::as_str)) {
            self.names.warn(Error::new(text));
        }
        Ok(layer)
    }

    /// Returns the variables in a file of a role's `directory`. Each file is read only once.
    fn variables_in(&self, file: PathBuf, directory: &str) -> Result<Layer, Error> {
        if let Some(known) = self.role_variables.borrow().get(&file) {
            return Ok(known.clone());
        }
        let document = self.document(&file)?;
        if !matches!(document.value, Yaml::Null | Yaml::Map(_)) {
            return Err(document.span.error(format!(
                "the {directory} of a role must be specified as a dictionary, not {}",
                document.kind()
            )));
        }
        let layer = layer_of(&document);
        self.role_variables.borrow_mut().insert(file, layer.clone());
        Ok(layer)
    }

    /// Returns the name and directory of a role, with Ansible's search order.
    fn find_role(
        &self,
        node: &Node,
        request: &RoleRequest,
        context: &Context,
    ) -> Result<(String, PathBuf), Error> {
        let name = &request.name;
        let mut searched = vec![context.directory.join("roles")];
        searched.extend(self.names.roles_path());
        let parents = context.parents.iter().rev().filter_map(|parent| parent.path.parent());
        searched.extend(parents.map(PathBuf::from));
        searched.push(context.directory.clone());
        let listed = collections::candidates(name, &request.keywords.collections);
        let in_collection = std::iter::once(name.clone()).chain(listed).find_map(|full| {
            let path = collections::role(&full, self.names)?;
            Some((collections::role_name(&full, &path), path))
        });
        let in_directory = || {
            let path = searched.iter().find_map(|directory| files::below(directory, name))?;
            Some((name.clone(), path))
        };
        let found = in_collection.or_else(in_directory).or_else(|| files::at_path(name));
        let (name, path) = found.ok_or_else(|| {
            let shown: Vec<_> = searched.iter().map(|path| path.display().to_string()).collect();
            let error =
                node.span.error(format!("the role '{name}' was not found in {}", shown.join(":")));
            let error = Error { is_missing_role: true, ..error };
            match files::nearest(name, &searched) {
                Some(nearest) => error.with_help(format!("did you mean '{nearest}'?")),
                None => error,
            }
        })?;
        if !files::is_role(&path) {
            let message = format!("cannot load the role '{name}': {} has no files", path.display());
            let error = node.span.error(message).with_help("a role has at least tasks/main.yml");
            self.names.overlooked(error)?;
        }
        Ok((name, path))
    }

    /// Returns the task that validates the arguments of a role, if the role specifies them.
    fn specification(
        &self,
        meta: &Node,
        path: &Path,
        entry_point: &str,
        context: &Context,
    ) -> Result<Option<Item>, Error> {
        let own = ["yml", "yaml"]
            .map(|ending| path.join("meta").join(format!("argument_specs.{ending}")))
            .into_iter()
            .find(|path| path.is_file());
        let document = own.map(|file| self.document(&file)).transpose()?;
        let specs = document.as_ref().unwrap_or(meta).get("argument_specs");
        let point = entry_point.split('.').next().unwrap_or(entry_point);
        match specs.and_then(|specs| specs.get(point)) {
            Some(spec) => {
                Ok(Some(Item::Task(Arc::new(self.specification_task(spec, point, context)?))))
            }
            None => Ok(None),
        }
    }

    fn specification_task(
        &self,
        spec: &Node,
        point: &str,
        context: &Context,
    ) -> Result<super::Task, Error> {
        let short = spec.get("short_description").and_then(Node::as_str);
        let mut name = format!("Validating arguments against arg spec '{point}'");
        if let Some(short) = short {
            name.push_str(&format!(" - {short}"));
        }
        let text = |text: &str| Node::new(Yaml::Str(text.to_owned()), spec.span.clone());
        let options = spec.get("options").cloned();
        let body = context.role.as_ref().map(|role| &role.body);
        let about = json!({
            "argument_spec_name": point,
            // A role of a collection has its short name here.
            "name": body.map(|body| files::short_name(&body.name)),
            "path": body.map(|body| body.path.display().to_string()),
            "type": "role",
        });
        let none = Node::new(Yaml::Map(Vec::new()), spec.span.clone());
        let arguments = Node::new(
            Yaml::Map(vec![
                (text("argument_spec"), options.unwrap_or(none).untemplated()),
                (text("validate_args_context"), Node::from_json(&about, &spec.span)),
            ]),
            spec.span.clone(),
        );
        let mut keywords = (*context.keywords).clone();
        keywords.tags.extend(parse_tags(&text("always"))?);
        keywords.tags.sort();
        keywords.tags.dedup();
        let module = "validate_argument_spec";
        let declaration = self.names.module(module).map(|spec| spec.declaration);
        let declaration = declaration.unwrap_or(Declaration::EXTERNAL);
        Ok(super::Task {
            name: Some(text(&name)),
            arguments: Some(arguments),
            role: context.role.clone(),
            ..super::Task::new(module, declaration, Arc::new(keywords), spec.span.clone())
        })
    }

    /// Returns the variables that are known before a host is selected, outermost first.
    pub(crate) fn known(&self, context: &Context) -> Vec<Arc<Layer>> {
        let mut known = Vec::new();
        if let Some(role) = &context.role {
            known.extend(role.default_layers().into_iter().rev());
        }
        known.push(context.play_vars.clone());
        if let Some(role) = &context.role {
            known.extend(role.variable_layers().into_iter().rev());
        }
        known.extend(context.keywords.vars.iter().cloned());
        if let Some(role) = &context.role {
            known.extend(role.parameter_layers().into_iter().rev());
            let magic = [
                ("role_path", role.body.path.display().to_string()),
                ("role_name", role.body.name.clone()),
            ];
            let magic = magic.map(|(name, text)| (name.to_owned(), Variable::Data(text.into())));
            known.push(Arc::new(Layer::from_iter(magic)));
        }
        known
    }
}

/// Returns a string that is equal for equal variables, in whatever order they are written.
pub(super) fn serialize<'a>(
    variables: impl IntoIterator<Item = (&'a String, &'a Variable)>,
) -> String {
    let text = |variable: &Variable| match variable {
        Variable::Source(node) => node.to_json().to_string(),
        Variable::Data(value) => value.to_string(),
    };
    let sorted: BTreeMap<_, _> =
        variables.into_iter().map(|(name, variable)| (name, text(variable))).collect();
    format!("{sorted:?}")
}

/// Returns a mapping without one of its keys.
fn without(node: &Node, name: &str) -> Node {
    match node.as_map() {
        Some(entries) => {
            let rest = entries.iter().filter(|(key, _)| key.as_str() != Some(name)).cloned();
            Node::new(Yaml::Map(rest.collect()), node.span.clone())
        }
        None => node.clone(),
    }
}
