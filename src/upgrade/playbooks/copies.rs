//! Recognises the built-in playbooks and copies of them, also edited and renamed ones.
//!
//! The first line of a file marks it, and the loader tells which files a playbook has.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock};

use serde::Deserialize;

use super::builtin::{self, FILES, File};
use super::current::{self, CurrentFiles, FORMAT_FILE, absolute, has_format};
use super::usage::Usage;
use super::variables::Variables;
use crate::engine::{Survey, SurveyOptions, SurveyedFile, UsedSettings};
use crate::playbook::{Overlay, Task};
use crate::source;
use crate::template::{self, Layer, Templar, normal_path};
use crate::upgrade::procedures::{REHEARSE, ROLLBACK};
use crate::upgrade::{MODULES, declarations};

/// Start of the line that marks a file; its path in the built-in playbooks follows.
pub(super) const MARK: &str = "# kup-play: ";
/// Files that only the copies of 0.1.0 and of 0.2.0 have. Those of 0.1.0 have no marks.
const OUTDATED_FILES: [&str; 2] =
    ["tasks/upgrade-control-plane-kubelet.yml", "kubeadm/start-pod.yml"];

/// Settings that the program reads itself, in each run and in a rehearsal.
const OF_RUN: [&str; 4] = ["kube_groups", "kube_package_names", "notifications", "required_groups"];
const OF_REHEARSAL: [&str; 3] = ["rehearse_dir", "rehearse_hooks", "rehearse_notifications"];

/// Parses the templates of the files.
pub(super) static TEMPLAR: LazyLock<Templar> =
    LazyLock::new(|| Templar::new(template::Settings::default()));

/// Texts of the built-in files, by their paths.
static EMBEDDED: LazyLock<HashMap<&Path, &str>> =
    LazyLock::new(|| FILES.iter().map(|file| (Path::new(&*file.path), &*file.text)).collect());

/// Returns the options with which a playbook is read from the file system.
fn survey_options(first_playbook: &Path) -> SurveyOptions<'_> {
    SurveyOptions {
        modules: &MODULES,
        embedded: None,
        overlay: None,
        first_playbook,
        extra: Arc::default(),
        is_supervised: has_mark,
    }
}

/// A playbook with the files that the loader has read for it.
struct Playbook(Survey);

/// Arguments of the module `confirm`.
#[derive(Deserialize)]
struct Prompt {
    variable: String,
    optional: bool,
}

impl Playbook {
    fn read(path: &Path) -> Self {
        Self(Survey::new([path], &survey_options(path)))
    }

    fn built_in<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let options = SurveyOptions { embedded: Some(&EMBEDDED), ..survey_options(Path::new(".")) };
        Self(Survey::new(names.into_iter().map(Path::new), &options))
    }

    fn usage(&self) -> Usage {
        Usage::new(&self.0.files.iter().map(variables_of).collect::<Vec<_>>())
    }

    /// Returns the directories of the playbooks that its files are from.
    fn roots(&self) -> BTreeSet<PathBuf> {
        let own = self.0.files.first().and_then(|file| file.path.parent());
        self.0.files.iter().filter_map(root_of).chain(own).map(Path::to_owned).collect()
    }

    /// Returns the built-in files that its files are copies of.
    fn originals(&self) -> impl Iterator<Item = &str> {
        self.0.files.iter().flat_map(originals)
    }

    /// Returns the directory of a copy from before format 2, if it has a file of one.
    fn outdated_directory(&self, overlay: Option<&Overlay>) -> Option<PathBuf> {
        let first = self.0.files.iter().find_map(root_of)?;
        let is_current = overlay.is_some() || self.roots().iter().any(|root| has_format(root));
        let outdated = self.0.files.iter().filter_map(root_of).find(|root| is_outdated(root));
        outdated.or((!is_current).then_some(first)).map(absolute)
    }

    /// Returns whether it has the prompt that a setting answers. An optional prompt does not count, because it lets a
    /// run without a terminal continue.
    fn has_prompt(&self, setting: &str) -> bool {
        let prompts = self.0.tasks.iter().filter(|task| task.module == "confirm");
        let optional = prompts.filter_map(|task| {
            let prompt = Prompt::deserialize(task.arguments.as_ref()?.to_json()).ok()?;
            (prompt.optional && prompt.variable == setting).then(|| normal(task.span.path()))
        });
        let optional: BTreeSet<_> = optional.collect();

        let mut others = self.0.files.iter().filter(|file| !optional.contains(&file.path));
        others.any(|file| Usage::new([&variables_of(file)]).contains(setting))
    }
}

/// The playbooks of a run that has a built-in playbook or a copy of one.
pub(crate) struct Copy {
    playbooks: Vec<Playbook>,
    /// Directories of the playbooks.
    roots: BTreeSet<PathBuf>,
    pub files: Vec<CopiedFile>,
    usage: Usage,
    original: OnceLock<Option<Box<Self>>>,
}

/// A file that the playbooks of such a run name.
pub(crate) struct CopiedFile {
    pub path: PathBuf,
    pub variables: Variables,
    /// False for the user's own files that the playbooks import.
    pub has_original: bool,
}

impl Copy {
    /// Reads playbooks. Returns `None` if none of them is built in or a copy, or imports such a one.
    pub(crate) fn read(
        paths: &[PathBuf],
        overlay: Option<&Overlay>,
        extra: &Layer,
    ) -> Option<Self> {
        let extra = Arc::new(extra.clone());
        let options = SurveyOptions { overlay, extra, ..survey_options(paths.first()?) };
        let playbooks: Vec<_> =
            paths.iter().map(|path| Playbook(Survey::new([path.as_path()], &options))).collect();
        playbooks.iter().flat_map(Playbook::originals).next()?;

        let roots = playbooks
            .iter()
            .flat_map(Playbook::roots)
            .chain(overlay.map(|overlay| overlay.base.clone()))
            .collect();
        let files =
            playbooks.iter().flat_map(|playbook| &playbook.0.files).map(|file| CopiedFile {
                path: file.path.clone(),
                variables: variables_of(file),
                has_original: originals(file).next().is_some(),
            });
        let files: Vec<_> = files.collect();
        let usage = Usage::new(files.iter().map(|file| &file.variables));
        Some(Self { playbooks, roots, files, usage, original: OnceLock::new() })
    }

    /// Returns the files that get the settings, and can change the state of the run.
    pub(crate) fn current_files(&self) -> CurrentFiles {
        CurrentFiles::in_directories(self.roots.iter().cloned())
    }

    /// Refuses a copy in an earlier or a later format. `fresh_command` repeats the run, if that is resumed.
    pub(crate) fn check_format(
        &self,
        overlay: Option<&Overlay>,
        fresh_command: Option<&str>,
    ) -> Result<(), source::Error> {
        let mut current = self.roots.iter().filter(|root| has_format(root));
        current.try_for_each(|root| current::check_format(root))?;
        let outdated = self.playbooks.iter().find_map(|own| own.outdated_directory(overlay));
        let Some(directory) = outdated else { return Ok(()) };

        let new_copy = "write a new copy with 'kup-play init DIR' and repeat your edits there, or \
                        use the built-in playbooks by running the command in another directory";
        let help = match fresh_command {
            None => new_copy.to_owned(),
            Some(command) => format!(
                "resume the run with the version that began it, or start afresh, outside of that \
                 directory: {command}"
            ),
        };
        let text = format!(
            "cannot run the playbooks in {}: they have no {FORMAT_FILE}, like those of 0.2.0 and \
             earlier, so they would run without their protections",
            directory.display()
        );
        Err(source::Error::new(text).with_help(help))
    }

    /// Returns the text of one of the built-in files, as the run has it.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.surveyed_files().find(|file| file.path.ends_with(name)).map(|file| &*file.text)
    }

    /// Returns a built-in file and the files that it uses, as the run has them, with the survey of their playbook.
    fn files_of(&self, name: &str) -> Option<(&Survey, Vec<SurveyedFile>)> {
        self.playbooks.iter().find_map(|Playbook(survey)| {
            let file = survey.files.iter().find(|file| originals(file).any(|own| own == name))?;
            Some((survey, survey.used_by(&file.path)))
        })
    }

    /// Returns whether the loader has read all files. If not, the run reports the error.
    pub(super) fn is_valid(&self) -> bool {
        self.playbooks
            .iter()
            .all(|Playbook(survey)| !survey.is_invalid && !survey.has_missing_import)
    }

    /// Returns whether the run has a built-in file, or a copy of it.
    pub(super) fn has(&self, name: &str) -> bool {
        self.playbooks.iter().flat_map(Playbook::originals).any(|own| own == name)
    }

    /// Returns whether one built-in file uses another one, directly or not.
    pub(super) fn reaches(&self, name: &str, other: &str) -> bool {
        self.files_of(name)
            .is_some_and(|(_, files)| files.iter().flat_map(originals).any(|own| own == other))
    }

    pub(super) fn tasks(&self) -> impl Iterator<Item = &Task> {
        self.playbooks.iter().flat_map(|playbook| &playbook.0.tasks).map(|task| &**task)
    }

    /// Returns the tasks of a built-in file and of the files that it uses; `None` without that file.
    pub(super) fn tasks_of(&self, name: &str) -> Option<Vec<&Task>> {
        let (survey, files) = self.files_of(name)?;
        let used: BTreeSet<_> = files.into_iter().map(|file| file.path).collect();
        let tasks = survey.tasks.iter().filter(|task| used.contains(&normal(task.span.path())));
        Some(tasks.map(|task| &**task).collect())
    }

    fn surveyed_files(&self) -> impl Iterator<Item = &SurveyedFile> {
        self.playbooks.iter().flat_map(|playbook| &playbook.0.files)
    }

    /// Returns whether the plays or tasks in a file are not from the built-in playbooks, whatever playbooks it imports.
    pub(crate) fn is_unrelated(&self, path: &Path) -> bool {
        let path = absolute(path);
        let files = self.playbooks.iter().find_map(|Playbook(survey)| {
            let file = survey.files.iter().find(|file| absolute(&file.path) == path)?;
            Some(survey.used_by(&file.path))
        });

        files.iter().flatten().flat_map(originals).next().is_none()
    }

    pub(crate) fn used_settings(&self) -> UsedSettings {
        let of_rehearsal = OF_REHEARSAL.into_iter().filter(|_| self.is_rehearsal());
        self.usage.settings().into_iter().chain(OF_RUN).chain(of_rehearsal).collect()
    }

    /// Returns whether the run begins with a rollback.
    pub(crate) fn is_rollback(&self) -> bool {
        let first = self.playbooks.first().and_then(|playbook| playbook.originals().next());
        first.is_some_and(|name| name == ROLLBACK.playbook())
    }

    /// Returns whether one of the playbooks is a rehearsal, or imports one.
    pub(crate) fn is_rehearsal(&self) -> bool {
        let mut originals = self.playbooks.iter().flat_map(Playbook::originals);
        originals
            .any(|name| name == REHEARSE.playbook() || name.starts_with("procedures/rehearse/"))
    }

    /// Returns the built-in playbooks that these are copies of, unless they are unchanged: loading them takes time.
    pub(super) fn original(&self) -> Option<&Self> {
        let load = || {
            let is_changed = self.surveyed_files().any(|file| !is_built_in_text(&file.text));
            is_changed.then(|| {
                Box::new(Self::built_in(self.playbooks.iter().flat_map(Playbook::originals)))
            })
        };
        self.original.get_or_init(load).as_deref()
    }

    pub(super) fn built_in<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let playbook = Playbook::built_in(names);
        let usage = playbook.usage();
        Self {
            playbooks: vec![playbook],
            roots: BTreeSet::new(),
            files: Vec::new(),
            usage,
            original: OnceLock::new(),
        }
    }

    /// Compares the playbooks with the built-in ones that they are copies of.
    pub(crate) fn unused(&self) -> Unused<'_> {
        Unused { copy: self, original: &self.original().unwrap_or(self).usage }
    }
}

/// The settings and the moments of hooks that a copy lacks.
pub(crate) struct Unused<'a> {
    copy: &'a Copy,
    original: &'a Usage,
}

impl Unused<'_> {
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.copy.usage.lacks(name, self.original)
            && !OF_RUN.contains(&name)
            && !OF_REHEARSAL.contains(&name)
    }

    pub(crate) fn settings(&self) -> UsedSettings {
        declarations::names().filter(|name| self.contains(name)).collect()
    }

    /// Returns whether another playbook of the copy uses a setting or a moment.
    pub(crate) fn is_known_elsewhere(&self, name: &str) -> bool {
        let roots = self.copy.roots.iter();
        let mut paths = roots.flat_map(|root| builtin::names().map(|own| root.join(own)));
        paths.any(|path| !Playbook::read(&path).usage().lacks(name, self.original))
    }
}

/// Returns the settings that a built-in playbook uses.
pub(crate) fn built_in_settings(name: &str) -> UsedSettings {
    Playbook::built_in([name]).usage().settings()
}

/// Returns the settings that a play uses. The loader reports a text that is not valid.
pub(crate) fn settings_in(text: &str) -> UsedSettings {
    let document = source::load_str(text, Path::new("play")).ok();
    Usage::new(&document.map(|document| Variables::from_document(&document, &TEMPLAR))).settings()
}

fn variables_of(file: &SurveyedFile) -> Variables {
    let document = file.document.as_deref();
    document.map(|document| Variables::from_document(document, &TEMPLAR)).unwrap_or_default()
}

/// Returns the built-in files that a file is a copy of: by its marks, or else by its path in a copy.
fn originals(file: &SurveyedFile) -> impl Iterator<Item = &str> {
    let mut marks = marks_in(&file.text).peekable();
    let paths = FILES.iter().map(|own| &*own.path);
    let by_path = paths.filter(|path| file.path.ends_with(path)).find(|path| {
        directory_of(&file.path, path).is_some_and(|root| has_format(root) || is_outdated(root))
    });
    let by_path = by_path.filter(|_| marks.peek().is_none());
    marks.chain(by_path)
}

/// Returns the directory of the playbooks that a file is from.
fn root_of(file: &SurveyedFile) -> Option<&Path> {
    directory_of(&file.path, originals(file).next()?)
}

fn directory_of<'a>(file: &'a Path, original: &str) -> Option<&'a Path> {
    file.ancestors().nth(Path::new(original).components().count())
}

fn is_outdated(directory: &Path) -> bool {
    !has_format(directory) && OUTDATED_FILES.iter().any(|name| directory.join(name).is_file())
}

/// Returns the built-in files that these playbooks need, with the templates that they name.
pub(crate) fn needed_by<'a>(names: impl IntoIterator<Item = &'a str>) -> Vec<&'static File> {
    let Playbook(survey) = Playbook::built_in(names);
    let is_needed = |file: &&File| {
        let path = Path::new(&*file.path);
        let template =
            path.file_name().and_then(|name| name.to_str()).filter(|name| name.ends_with(".j2"));
        let is_used = |used: &SurveyedFile| {
            used.path == path || template.is_some_and(|name| used.text.contains(name))
        };
        file.path == FORMAT_FILE || survey.files.iter().any(is_used)
    };
    FILES.iter().filter(is_needed).collect()
}

/// Returns the tasks of all built-in playbooks.
pub(super) fn built_in_tasks() -> Vec<Arc<Task>> {
    Playbook::built_in(builtin::names()).0.tasks
}

/// Returns whether a text is the unchanged text of a built-in file.
pub(super) fn is_built_in_text(text: &str) -> bool {
    FILES.iter().any(|file| file.text == text)
}

/// Returns whether a text begins with the mark of a built-in file.
pub(crate) fn has_mark(text: &str) -> bool {
    text.trim_start_matches('\u{feff}').starts_with(MARK)
}

/// Returns whether all files that a playbook imports exist in its own directory.
pub(super) fn is_complete(path: &Path) -> bool {
    let Playbook(survey) = Playbook::read(path);
    !survey.has_missing_import && !survey.is_invalid
}

/// Returns the built-in files whose marks a text has.
pub(super) fn marks_in(text: &str) -> impl Iterator<Item = &str> {
    let marks =
        text.lines().filter_map(|line| line.trim_start_matches('\u{feff}').strip_prefix(MARK));
    marks.map(str::trim).filter(|path| path.ends_with(".yml"))
}

/// Returns whether a file with the name of this built-in playbook is a copy of it, or imports one. `question` is the setting
/// that answers the question with which the playbook begins; a copy without that question does not count.
pub(super) fn is_copy_of(path: &Path, name: &str, question: Option<&str>) -> bool {
    let playbook = Playbook::read(path);
    // A copy with an error must report it, and not be replaced by the built-in playbook.
    let is_refused = playbook.0.is_invalid || playbook.outdated_directory(None).is_some();
    playbook.originals().any(|original| original == name)
        && (is_refused || question.is_none_or(|question| playbook.has_prompt(question)))
}

pub(super) fn normal(path: &Path) -> PathBuf {
    normal_path(&path.to_string_lossy()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_playbooks_use_settings_of_all_their_files() {
        let upgrade = built_in_settings("upgrade.yml");
        // Named in a playbook, fed to a module, and read through `kup`.
        for name in ["upgrade_confirm", "worker_max_unavailable", "node_tasks", "hooks_dir"] {
            assert!(upgrade.contains(name), "{name} is not in {upgrade:?}");
        }
        assert!(!upgrade.contains("bluegreen_dir"), "{upgrade:?}");
        assert!(built_in_settings("maintenance.yml").contains("maintenance_reboot"));
    }

    #[test]
    fn built_in_plays_and_tasks_begin_with_their_mark() {
        for file in FILES.iter().filter(|file| file.text.lines().any(|line| line.starts_with("- ")))
        {
            let mark = format!("{MARK}{}", file.path);
            assert!(
                file.path.ends_with(".j2") || file.text.lines().next() == Some(&mark),
                "{mark}"
            );
        }
    }

    #[test]
    fn imports_are_found_in_the_flow_style() {
        let texts = [
            (
                "site.yml",
                "- hosts: all\n  tasks:\n  - block: [ping: ]\n    rescue: [{import_tasks: tasks/failure.yml}]",
            ),
            ("tasks/failure.yml", "- ping:"),
        ];
        let files = HashMap::from(texts.map(|(path, text)| (Path::new(path), text)));
        let site = Path::new("site.yml");

        let survey =
            Survey::new([site], &SurveyOptions { embedded: Some(&files), ..survey_options(site) });

        let found: Vec<_> = survey.used_by(site).into_iter().map(|file| file.path).collect();
        assert_eq!(found, [site, Path::new("tasks/failure.yml")]);
    }

    #[test]
    fn built_in_playbooks_reach_all_files_of_tasks() {
        let Playbook(survey) = Playbook::built_in(builtin::names());

        assert!(!survey.is_invalid && !survey.has_missing_import);
        let is_loaded = |path: &str| survey.files.iter().any(|file| file.path == Path::new(path));
        let marked = FILES.iter().filter(|file| has_mark(&file.text)).map(|file| &*file.path);
        assert_eq!(marked.filter(|path| !is_loaded(path)).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn only_one_file_drains_nodes() {
        let draining = FILES.iter().filter(|file| file.text.contains("state: drained"));
        assert_eq!(draining.map(|file| &*file.path).collect::<Vec<_>>(), ["tasks/node.yml"]);
    }
}
