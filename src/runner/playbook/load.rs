//! Loading of playbooks. Reports every error that can be found before a host is changed.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::keywords::{COMMON, CONDITIONS, parse_vars, unknown};
use super::names::Names;
use super::role_tasks::IncludedContent;
use super::{
    Item, Keywords, Play, Role, RoleBody, Task, collections, key_value, keyword_values,
    module_groups,
};
use crate::source::{Error, Node, Yaml};
use crate::template::Layer;

/// Maximum depth of nested imports.
pub(crate) const MAX_IMPORTS: usize = 64;

/// Maximum number of times that a loader reads a file. Imports can double it at each level.
const MAX_READS: usize = 50_000;

/// Loader for playbooks and task files.
pub struct Loader<'a> {
    pub(crate) names: &'a dyn Names,
    pub(crate) found: RefCell<RoleParts>,
    /// Variables of roles by their file: many plays and roles can depend on the same role.
    pub(crate) role_variables: RefCell<HashMap<PathBuf, Layer>>,
    /// Modules of collections by their full names.
    pub(super) modules: RefCell<HashMap<String, collections::Module>>,
    reads: Cell<usize>,
}

/// Roles that tasks have imported or included, and their handlers. A role follows those that it imports.
#[derive(Default)]
pub(crate) struct RoleParts {
    pub roles: Vec<Arc<Role>>,
    pub handlers: Vec<Item>,
}

/// Keywords and variables of `import_playbook`, which apply to all imported plays.
#[derive(Clone, Default)]
pub(crate) struct ImportContext {
    pub keywords: Keywords,
    /// They take precedence over the variables of the plays.
    pub vars: Layer,
}

/// Context of a list of tasks.
#[derive(Clone)]
pub(crate) struct Context {
    pub keywords: Arc<Keywords>,
    /// Variables of the play, for templates in file names.
    pub play_vars: Arc<Layer>,
    pub handler: bool,
    /// Role that contains the tasks.
    pub role: Option<Arc<Role>>,
    /// Surrounding roles, outermost first.
    pub parents: Vec<Arc<RoleBody>>,
    /// Keywords at the innermost import or include of a role. They override those in the entries of its dependencies.
    pub at_include: Option<Arc<Keywords>>,
    /// Directory of the playbook.
    pub directory: PathBuf,
    /// Set if a surrounding block has `rescue`.
    pub rescued: bool,
    /// Set if the tasks are loaded while the playbook runs.
    pub included: bool,
    /// Number of nested imports.
    pub depth: usize,
}

impl<'a> Loader<'a> {
    pub fn new(names: &'a dyn Names) -> Self {
        Self {
            names,
            found: RefCell::default(),
            role_variables: RefCell::default(),
            modules: RefCell::default(),
            reads: Cell::default(),
        }
    }
}

impl Loader<'_> {
    /// Finds the playbook of a collection that is meant if no file has this name.
    pub(crate) fn in_collection(&self, name: &Path) -> Option<PathBuf> {
        collections::playbook(name.to_str().filter(|_| !name.exists())?, self.names)
    }

    /// Loads the plays of a playbook, including imported ones.
    pub fn playbook(&self, path: &Path) -> Result<Vec<Play>, Error> {
        if !self.has_playbook(path) {
            return Err(Error::new(format!("the playbook: {} could not be found", path.display())));
        }
        let mut plays = Vec::new();
        self.plays(
            &self.names.locate(path, path.to_owned()),
            &ImportContext::default(),
            &mut plays,
            0,
        )?;
        Ok(plays)
    }

    /// Returns whether a playbook exists. Unlike a file of tasks, it can be a pipe.
    fn has_playbook(&self, path: &Path) -> bool {
        self.names.is_file(path) || path.exists()
    }

    fn plays(
        &self,
        path: &Path,
        imported: &ImportContext,
        plays: &mut Vec<Play>,
        depth: usize,
    ) -> Result<(), Error> {
        if let Some(directory) = path.parent() {
            self.names.add_plugins(directory);
        }
        self.plays_of(&self.document(path)?, imported, plays, depth)
    }

    /// Loads plays that are not in a file.
    pub fn ad_hoc(&self, document: &Node) -> Result<Vec<Play>, Error> {
        let mut plays = Vec::new();
        self.plays_of(document, &ImportContext::default(), &mut plays, 0)?;
        Ok(plays)
    }

    fn plays_of(
        &self,
        document: &Node,
        imported: &ImportContext,
        plays: &mut Vec<Play>,
        depth: usize,
    ) -> Result<(), Error> {
        let path = document.span.path();
        let Some(entries) = document.as_seq() else {
            return Err(document.span.error(match document.value {
                Yaml::Null => format!("Empty playbook, nothing to do: {}", path.display()),
                _ => format!("A playbook must be a list of plays, got {} instead", document.kind()),
            }));
        };
        if entries.is_empty() {
            return Err(document.span.error("A playbook must contain at least one play"));
        }
        for entry in entries {
            if entry.as_map().is_none() {
                return Err(entry.span.error(format!(
                    "playbook entries must be either valid plays or 'import_playbook' statements, \
                     not {}",
                    entry.kind()
                )));
            }
            match import_of(entry) {
                Some(file) => self.import_playbook(entry, file, imported, plays, depth)?,
                None => plays.push(self.play(entry, imported)?),
            }
        }
        Ok(())
    }

    fn import_playbook(
        &self,
        entry: &Node,
        file: &Node,
        imported: &ImportContext,
        plays: &mut Vec<Play>,
        depth: usize,
    ) -> Result<(), Error> {
        for (key, value) in entry.as_map().unwrap_or_default() {
            match key.as_str() {
                Some(name) if is_import(name) => {}
                Some(name) if name == "when" || COMMON.contains(&name) => {
                    self.check(name, value)?;
                }
                _ => {
                    let known = COMMON.iter().copied().chain(["when", "import_playbook"]);
                    return Err(unknown(key, "PlaybookInclude", known));
                }
            }
        }
        // The variables of an outer import take precedence over those of an inner one.
        let mut inner = ImportContext {
            keywords: imported.keywords.inherit(&self.import_keywords(entry), "Play")?,
            vars: entry
                .get("vars")
                .map(|v| parse_vars(v, "PlaybookInclude"))
                .transpose()?
                .unwrap_or_default(),
        };
        inner.vars.extend(imported.vars.clone());
        let file = &self.imported_file(file);
        let path = match self.playbook_path(entry, file, &inner.vars) {
            Ok(path) => path,
            Err(error) => return self.names.unresolved_import(file, error),
        };
        if depth >= MAX_IMPORTS {
            return Err(file
                .span
                .error("cannot import the playbook: imports are nested too deeply"));
        }
        self.names.import(entry.span.path(), &path);
        self.plays(&path, &inner, plays, depth + 1)
    }

    /// Finds the playbook that an entry imports.
    fn playbook_path(&self, entry: &Node, file: &Node, vars: &Layer) -> Result<PathBuf, Error> {
        let name = self.names.file_name(file, &[Arc::new(vars.clone())])?;
        let path = collections::playbook(&name, self.names)
            .unwrap_or_else(|| self.names.locate(entry.span.path(), beside(entry, &name)));
        if !self.has_playbook(&path) {
            return Err(file
                .span
                .error(format!("the playbook: {} could not be found", path.display())));
        }
        Ok(path)
    }

    /// Returns the keywords of an import that apply to its plays. Ansible passes on only conditions and tags.
    fn import_keywords(&self, entry: &Node) -> Node {
        let mut keywords = entry.as_map().unwrap_or_default().to_vec();
        if self.names.is_lenient() {
            keywords.retain(|(key, _)| matches!(key.as_str(), Some("when" | "tags")));
        }
        Node::new(Yaml::Map(keywords), entry.span.clone())
    }

    /// Returns the file of an import without the parameters after it, which Ansible ignores.
    fn imported_file(&self, file: &Node) -> Node {
        let Some((name, parameters)) = file.as_str().map(key_value::first_word) else {
            return file.clone();
        };
        if !parameters.is_empty() {
            let text = format!("the parameters of import_playbook have no effect: {parameters}");
            self.names.warn(file.span.error(text).with_help("put them under 'vars'"));
        }
        Node::new(Yaml::Str(name.to_owned()), file.span.clone())
    }

    /// Loads the tasks of a file for `include_tasks`. A task with invalid arguments or templates
    /// fails when it is reached, after the previous ones have run. The tasks inherit the keywords
    /// around the including task and its `vars`, but its other keywords only if they are under
    /// `apply`.
    pub fn tasks_file(
        &self,
        path: &Path,
        parent: &Task,
        directory: &Path,
    ) -> Result<IncludedContent, Error> {
        // A template names a file of the user's choice, such as a hook.
        let name = parent.free_form.as_ref().or_else(|| parent.arguments.as_ref()?.get("file"));
        if name.is_some_and(|name| !keyword_values::is_template(name)) {
            self.names.import(parent.span.path(), path);
        }

        let context = self.include_context(parent, directory)?;
        let items = self.tasks_of(path, &context)?;
        Ok(self.content(items))
    }

    /// Loads the tasks of a file.
    pub(crate) fn tasks_of(&self, path: &Path, context: &Context) -> Result<Vec<Item>, Error> {
        let document = self.document(path)?;
        match &document.value {
            Yaml::Null => Ok(Vec::new()),
            Yaml::Seq(_) => self.items(&document, "tasks", context),
            _ => Err(document.span.error(format!(
                "included task files must contain a list of tasks, not {}",
                document.kind()
            ))),
        }
    }

    pub(crate) fn import_path(
        &self,
        task: &Node,
        file: &Node,
        context: &Context,
    ) -> Result<PathBuf, Error> {
        let name = self.names.file_name(file, &self.known(context))?;
        let path = beside(task, &name);
        let roles = context.parents.last().into_iter().map(|role| &role.path);
        let directories = roles.chain([&context.directory]);
        let others = directories
            .flat_map(|directory| [directory.join("tasks").join(&name), directory.join(&name)]);
        [path.clone(), beside(task, &format!("tasks/{name}"))]
            .into_iter()
            .chain(others)
            .map(|path| self.names.locate(task.span.path(), path))
            .find(|path| self.names.is_file(path))
            .ok_or_else(|| {
                file.span.error(format!(
                    "Could not find or access '{}' on the Ansible Controller.",
                    path.display()
                ))
            })
    }

    /// Validates the type and the templates of a keyword's value.
    pub(crate) fn check(&self, keyword: &str, value: &Node) -> Result<(), Error> {
        keyword_values::check(keyword, value).or_else(|error| self.names.task_error(error))?;
        match keyword {
            _ if CONDITIONS.contains(&keyword) => super::keywords::list_of(value)
                .iter()
                .try_for_each(|node| self.names.check_condition(node)),
            "module_defaults" => {
                module_groups::warnings(value).into_iter().for_each(|text| self.names.warn(text));
                self.names.check_template(value)
            }
            _ => self.names.check_template(value),
        }
    }

    pub(crate) fn document(&self, path: &Path) -> Result<Node, Error> {
        if self.reads.replace(self.reads.get() + 1) >= MAX_READS {
            let text = format!(
                "cannot load {}: the playbook has more than {MAX_READS} imports",
                path.display()
            );
            return Err(Error::new(text).with_help(
                "look for files and roles that are imported several times at each level",
            ));
        }
        let mut warnings = Vec::new();
        let document = self.names.document(path, &mut warnings)?;
        warnings.into_iter().for_each(|warning| self.names.warn(warning));
        Ok(document)
    }
}

fn is_import(key: &str) -> bool {
    matches!(
        key,
        "import_playbook" | "ansible.builtin.import_playbook" | "ansible.legacy.import_playbook"
    )
}

/// Returns the file of an `import_playbook` entry.
fn import_of(entry: &Node) -> Option<&Node> {
    entry
        .as_map()?
        .iter()
        .find(|(key, _)| key.as_str().is_some_and(is_import))
        .map(|(_, file)| file)
}

/// Resolves a path relative to the file that contains the node.
fn beside(node: &Node, name: &str) -> PathBuf {
    let directory = node.span.path().parent().map(PathBuf::from).unwrap_or_default();
    directory.join(name)
}
