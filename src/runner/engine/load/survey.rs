//! Lists the files that playbooks consist of, before the settings of their run are known.
//!
//! The loader reads them as it does for a run, but it accepts any module and template, and leaves roles out.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::json;

use super::absolute;
use super::checker::import_name;
use super::reachable::{Search, is_task_list};
use crate::actions::Registry;
use crate::playbook::{Loader, Names, Overlay, Play, Statement, Task, list_of};
use crate::source::{self, Error, Node};
use crate::template::{self, Templar, normal_path};
use crate::vars::Layer;
use kup_host::module_utils::Spec;

/// Directory in which files of variables are searched too.
const VARIABLES: &str = "vars";

/// Options of a survey.
pub struct SurveyOptions<'a> {
    /// Modules, which declare the files that they read.
    pub modules: &'a Registry,
    /// Texts of files by their paths, which are read instead of the file system.
    pub embedded: Option<&'a HashMap<&'a Path, &'a str>>,
    pub overlay: Option<&'a Overlay>,
    /// The first playbook of the run, whose directory is `playbook_dir` in the names of imports.
    pub first_playbook: &'a Path,
    /// Variables from `-e`, for the names of imports.
    pub extra: Arc<Layer>,
    /// Returns whether the file with this text will have a supervisor.
    pub is_supervised: fn(&str) -> bool,
}

/// The files of playbooks: imported playbooks, files of tasks, and files of variables.
#[derive(Default)]
pub struct Survey {
    /// The files, in the order in which the loader has read them.
    pub files: Vec<SurveyedFile>,
    /// The tasks of all plays and included files.
    pub tasks: Vec<Arc<Task>>,
    /// Whether an import without a template names a file that does not exist.
    pub has_missing_import: bool,
    /// Whether the loader has stopped at an error, so that files may be missing. A run reports that error.
    pub is_invalid: bool,
}

/// A file that the loader has read.
#[derive(Clone)]
pub struct SurveyedFile {
    pub path: PathBuf,
    pub text: Arc<str>,
    /// None if the text is not valid.
    pub document: Option<Arc<Node>>,
    /// The files of tasks and variables that it uses.
    uses: BTreeSet<PathBuf>,
}

impl Survey {
    /// Loads playbooks, or files of tasks.
    pub fn new<'a>(paths: impl IntoIterator<Item = &'a Path>, options: &SurveyOptions<'_>) -> Self {
        let playbook_dir = absolute(options.first_playbook).parent().map(PathBuf::from);
        let templar = Templar::new(template::Settings {
            playbook_dir: playbook_dir.unwrap_or_default(),
            ..template::Settings::default()
        });
        let surveyor = Surveyor {
            options,
            templar,
            survey: RefCell::default(),
            documents: RefCell::default(),
            uses: RefCell::default(),
        };

        for path in paths {
            let is_loaded = surveyor.documents.borrow().contains_key(&normal(path));
            if !is_loaded && surveyor.load(path).is_err() {
                surveyor.survey.borrow_mut().is_invalid = true;
            }
        }
        surveyor.finish()
    }

    /// Returns one of the files, followed by the files of tasks and variables that it uses, directly or not.
    pub fn used_by(&self, path: &Path) -> Vec<SurveyedFile> {
        let mut found: Vec<SurveyedFile> = Vec::new();
        let mut pending = vec![path];
        while let Some(path) = pending.pop() {
            let file = self.files.iter().find(|file| file.path == path);
            if let Some(file) = file.filter(|_| found.iter().all(|known| known.path != path)) {
                pending.extend(file.uses.iter().map(PathBuf::as_path));
                found.push(file.clone());
            }
        }
        found
    }
}

/// Records the files that the loader reads.
struct Surveyor<'a, 'b> {
    options: &'a SurveyOptions<'b>,
    templar: Templar,
    survey: RefCell<Survey>,
    /// The parsed files, by their normalised paths.
    documents: RefCell<HashMap<PathBuf, Result<Node, Error>>>,
    /// The files that each file imports, includes, or reads variables from.
    uses: RefCell<HashMap<PathBuf, BTreeSet<PathBuf>>>,
}

impl Surveyor<'_, '_> {
    /// Loads a playbook or a file of tasks, and the files that it can include.
    fn load(&self, path: &Path) -> Result<(), Error> {
        let loader = Loader::new(self);
        let document = loader.document(&self.locate(path, path.to_owned()))?;
        let plays = if is_task_list(&document) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let play = json!([{"hosts": "all", "tasks": [{"import_tasks": name}]}]);
            loader.ad_hoc(&Node::from_json(&play, &document.span))?
        } else {
            loader.playbook(path)?
        };

        let mut known = HashSet::new();
        for play in &plays {
            let search = Search::run(play, self, known);
            known = search.known;
            for (task, file) in &search.includes {
                self.import(task.span.path(), file);
            }

            let of_play = play.vars_files.iter().flat_map(list_of);
            let of_tasks = search.tasks.iter().filter_map(|task| variables_file(task).cloned());
            for name in of_play.chain(of_tasks) {
                self.read_variables(play, &name);
            }
            self.survey.borrow_mut().tasks.extend(search.tasks);
        }
        Ok(())
    }

    /// Reads a file of variables, unless its name is a template.
    fn read_variables(&self, play: &Play, name: &Node) {
        let Some(file) = name.as_str() else { return };
        let from = name.span.path();
        let directories = from.parent().map(PathBuf::from).into_iter().chain([play.directory()]);
        let paths = directories
            .flat_map(|directory| [directory.join(file), directory.join(VARIABLES).join(file)]);

        // The run reports a file that is missing or invalid.
        if let Some(path) =
            paths.map(|path| self.locate(from, path)).find(|path| self.is_file(path))
            && self.document(&path, &mut Vec::new()).is_ok()
        {
            self.import(from, &path);
        }
    }

    /// Returns the text of a regular file. A pipe can be read only once, which is left to the run.
    fn text(&self, path: &Path) -> Option<Arc<str>> {
        match self.options.embedded {
            Some(files) => files.get(normal(path).as_path()).copied().map(Arc::from),
            None if path.is_file() => source::read(path).ok().map(Arc::from),
            None => None,
        }
    }

    fn finish(self) -> Survey {
        let mut documents = self.documents.into_inner();
        let is_playbook = |path: &PathBuf| matches!(documents.get(path), Some(Ok(document)) if document.as_seq().is_some() && !is_task_list(document));

        let mut uses = self.uses.into_inner();
        let mut survey = self.survey.into_inner();
        for file in &mut survey.files {
            file.uses = uses.remove(&file.path).unwrap_or_default();
            file.uses.retain(|path| !is_playbook(path));
        }
        for file in &mut survey.files {
            file.document = documents.remove(&file.path).and_then(Result::ok).map(Arc::new);
        }
        survey
    }
}

impl Names for Surveyor<'_, '_> {
    fn module(&self, name: &str) -> Option<Spec> {
        Some(match Statement::find(name) {
            Some(statement) => statement.spec().run_by(()),
            None => {
                Spec::untyped(self.options.modules.declaration(name), Some("_raw_params"), || &[])
            }
        })
    }

    fn locate(&self, from: &Path, path: PathBuf) -> PathBuf {
        match self.options.overlay {
            Some(overlay) => overlay.locate(&absolute(from), absolute(&path)),
            None => path,
        }
    }

    fn is_file(&self, path: &Path) -> bool {
        match self.options.embedded {
            Some(files) => files.contains_key(normal(path).as_path()),
            None => path.is_file(),
        }
    }

    fn document(&self, path: &Path, _warnings: &mut Vec<Error>) -> Result<Node, Error> {
        let mut documents = self.documents.borrow_mut();
        let document = documents.entry(normal(path)).or_insert_with_key(|normal_path| {
            let text = self
                .text(path)
                .ok_or_else(|| Error::new(format!("cannot read {}", path.display())))?;
            let file = SurveyedFile {
                path: normal_path.clone(),
                text: text.clone(),
                document: None,
                uses: BTreeSet::new(),
            };
            self.survey.borrow_mut().files.push(file);
            source::load_str(&text, path)
        });
        document.clone()
    }

    fn loads_roles(&self) -> bool {
        false
    }

    fn unresolved_import(&self, name: &Node, _error: Error) -> Result<(), Error> {
        let is_template = name.as_str().is_some_and(|name| self.templar.is_template(name));
        self.survey.borrow_mut().has_missing_import |= !is_template;
        Ok(())
    }

    fn import(&self, from: &Path, file: &Path) {
        self.uses.borrow_mut().entry(normal(from)).or_default().insert(normal(file));
    }

    fn modules(&self) -> Vec<String> {
        Vec::new()
    }

    fn is_lenient(&self) -> bool {
        true
    }

    fn task_error(&self, _error: Error) -> Result<(), Error> {
        Ok(())
    }

    fn check_template(&self, _node: &Node) -> Result<(), Error> {
        Ok(())
    }

    fn check_condition(&self, _node: &Node) -> Result<(), Error> {
        Ok(())
    }

    fn file_name(&self, node: &Node, vars: &[Arc<Layer>]) -> Result<String, Error> {
        let is_supervised = (self.options.is_supervised)(&node.span.file.text);
        import_name(&self.templar, node, &self.options.extra, vars, is_supervised)
    }
}

/// Returns the name of the file of variables that a task reads.
fn variables_file(task: &Task) -> Option<&Node> {
    let file = task.declaration.quirks.reads_file.filter(|file| file.directory == VARIABLES)?;
    let named = task.arguments.as_ref().and_then(|arguments| arguments.get(file.argument));
    named.or(task.free_form.as_ref())
}

fn normal(path: &Path) -> PathBuf {
    normal_path(&path.to_string_lossy()).into()
}
