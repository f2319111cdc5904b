//! Recognises the built-in playbooks and copies of them, also edited and renamed ones.
//!
//! The first line of a playbook marks it. Copies from version 0.1.0 have no mark: they use modules that only kup-play has,
//! and have kept names of files and tasks.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::builtin::{self, FILES};
use super::current::{self, CurrentFiles, FORMAT_FILE};
use crate::engine::UsedSettings;
use crate::playbook::Overlay;
use crate::source;
use crate::template::normal_path;
use crate::upgrade::declarations;
use crate::upgrade::procedures::{REHEARSE, ROLLBACK};
/// Start of the line that marks a file; its path in the built-in playbooks follows.
pub(super) const MARK: &str = "# kup-play: ";
/// Keywords and variables whose line names another file of the playbook.
const IMPORTS: [&str; 6] =
    ["import_playbook:", "import_tasks:", "include_tasks:", "vars_files:", "node_steps:", "file:"];
/// Modules that only kup-play has, from the released playbooks.
const OWN_MODULES: [&str; 13] = [
    "apt_hold",
    "etcd_snapshot",
    "etcd_status",
    "host_state",
    "image_pull",
    "k8s_export",
    "k8s_health",
    "k8s_restore",
    "kube_packages",
    "precheck",
    "stored_files",
    "trial",
    "upgrade_guard",
];
/// Number of names of our plays and tasks that are a sign of a copy.
const SHARED_NAMES: usize = 4;

/// Names of the plays and tasks in the built-in playbooks of all versions.
static NAMES: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let current = FILES.iter().flat_map(|file| names_in(&file.text)).map(str::to_owned);
    current.chain(builtin::former_task_names().into_values().flatten()).collect()
});

/// Access to the files of a playbook.
trait Files {
    fn read(&self, path: &Path) -> Option<Cow<'static, str>>;

    /// Returns the files whose path begins with this one.
    fn beginning_with(&self, path: &Path) -> Vec<PathBuf>;

    /// Returns the file that a path means in the file `from`.
    fn locate(&self, _from: &Path, path: PathBuf) -> PathBuf {
        path
    }
}

/// The files in the program.
struct Embedded;

impl Files for Embedded {
    fn read(&self, path: &Path) -> Option<Cow<'static, str>> {
        static TEXTS: LazyLock<HashMap<&Path, &str>> = LazyLock::new(|| {
            FILES.iter().map(|file| (Path::new(&*file.path), &*file.text)).collect()
        });
        TEXTS.get(path).copied().map(Cow::Borrowed)
    }

    fn beginning_with(&self, path: &Path) -> Vec<PathBuf> {
        let start = path.to_string_lossy();
        let files = FILES.iter().filter(|file| file.path.starts_with(&*start));
        files.map(|file| PathBuf::from(&*file.path)).collect()
    }
}

struct Disk;

impl Files for Disk {
    fn read(&self, path: &Path) -> Option<Cow<'static, str>> {
        path.is_file().then(|| source::read(path).ok())?.map(Cow::Owned)
    }

    fn beginning_with(&self, path: &Path) -> Vec<PathBuf> {
        let (Some(directory), Some(start)) = (path.parent(), path.file_name()) else {
            return Vec::new();
        };
        let entries = fs::read_dir(directory).into_iter().flatten().flatten();
        let names = entries.map(|entry| entry.file_name());
        let start = start.to_string_lossy().into_owned();
        let names = names.filter(|name| name.to_string_lossy().starts_with(&start));
        names.map(|name| directory.join(name)).collect()
    }
}

impl Files for Overlay {
    fn read(&self, path: &Path) -> Option<Cow<'static, str>> {
        Disk.read(path)
    }

    fn beginning_with(&self, path: &Path) -> Vec<PathBuf> {
        Disk.beginning_with(path)
    }

    fn locate(&self, from: &Path, path: PathBuf) -> PathBuf {
        Self::locate(self, from, path)
    }
}

/// A playbook with the files that it names: their paths and contents.
struct Playbook(Vec<(PathBuf, Cow<'static, str>)>);

/// The task that asks only if tags have left out an upgrade's own question.
const SECOND_QUESTION: &str = "Ask before an upgrade without the precheck";

impl Playbook {
    fn read(path: &Path, files: &dyn Files) -> Self {
        Self::read_following(path, files, |_| true)
    }

    /// Reads a playbook with the files that some of its lines name.
    fn read_following(path: &Path, files: &dyn Files, follows: fn(&&str) -> bool) -> Self {
        let directory = path.parent().unwrap_or(Path::new(""));
        let (mut found, mut known, mut next) =
            (Vec::new(), BTreeSet::new(), vec![files.locate(path, path.to_owned())]);
        while let Some(path) = next.pop() {
            if !known.insert(path.clone()) {
                continue;
            }
            let Some(text) = files.read(&path) else { continue };
            let own = path.parent().unwrap_or(Path::new(""));
            for name in text.lines().filter(follows).filter_map(imported) {
                for directory in [own, &own.join("tasks"), directory, &directory.join("tasks")] {
                    match name.split_once("{{") {
                        None => next.push(files.locate(&path, normal(&directory.join(name)))),
                        Some(("", _)) => {}
                        Some((start, _)) => {
                            next.extend(files.beginning_with(&directory.join(start)));
                        }
                    }
                }
            }
            found.push((path, text));
        }
        Self(found)
    }

    fn texts(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|(_, text)| &**text)
    }

    fn lines(&self) -> impl Iterator<Item = &str> {
        self.texts().flat_map(str::lines)
    }

    /// Returns the words in its code. In current playbooks, they include the settings that feed its modules.
    fn words(&self, is_current: bool) -> BTreeSet<&str> {
        self.texts().flat_map(|text| words_in(text, is_current)).collect()
    }

    /// Returns the directories of the playbooks that its files are from.
    fn roots(&self) -> BTreeSet<PathBuf> {
        let marked = self.0.iter().filter_map(|(path, text)| {
            let depth = Path::new(marks_in(text).next()?).components().count();
            path.ancestors().nth(depth)
        });
        let own = self.0.first().and_then(|(path, _)| path.parent());
        marked.chain(own).map(Path::to_owned).collect()
    }

    /// Returns the built-in files that its files are copies of.
    fn originals(&self) -> impl Iterator<Item = &str> {
        // Files of tasks have some of the names of playbooks.
        let unmarked = self.0.iter().filter(|(path, text)| {
            marks_in(text).next().is_none()
                && !path.parent().is_some_and(|own| own.ends_with("tasks"))
        });
        let named =
            unmarked.filter_map(|(path, _)| builtin::names().find(|name| path.ends_with(name)));
        self.marks().chain(named.map(|name| -> &str { name }))
    }

    /// Returns the files of the built-in playbooks whose marks it has.
    fn marks(&self) -> impl Iterator<Item = &str> {
        self.texts().flat_map(marks_in)
    }

    fn uses_own_modules(&self) -> bool {
        let mut keys = self.lines().filter_map(|line| line.split_once(':'));
        keys.any(|(key, _)| OWN_MODULES.contains(&key.trim_start_matches([' ', '-'])))
    }

    /// Returns the number of its plays and tasks that have one of these names.
    fn count_names(&self, names: &BTreeSet<String>) -> usize {
        let own: BTreeSet<_> = self.texts().flat_map(names_in).collect();
        own.into_iter().filter(|name| names.contains(*name)).count()
    }

    /// Returns whether it has the first play of this built-in playbook, under its current or a former name.
    fn has_play_of(&self, name: &str) -> bool {
        let original = Self::read(Path::new(name), &Embedded);
        let first = original.texts().flat_map(names_in).next().unwrap_or_default().to_owned();
        let former = builtin::former_task_names().remove(&first).unwrap_or_default();
        self.count_names(&former.into_iter().chain([first]).collect()) > 0
    }

    /// Returns whether it is a built-in playbook, a copy of one, or imports one. Without a mark, that takes two of three
    /// signs: our modules, one of our files with its play, and several names of our tasks.
    fn is_copy(&self) -> bool {
        let has_file = |name: &str| self.0.iter().any(|(path, _)| path.ends_with(name));
        let has_playbook = || builtin::names().any(|name| has_file(name) && self.has_play_of(name));
        let has_tasks = || self.count_names(&NAMES) >= SHARED_NAMES;
        self.marks().next().is_some()
            || match self.uses_own_modules() {
                true => has_playbook() || has_tasks(),
                false => has_playbook() && has_tasks(),
            }
    }
}

/// The playbooks of a run that has a built-in playbook or a copy of one.
pub(crate) struct Copy {
    playbooks: Vec<Playbook>,
    /// Directories of the playbooks.
    roots: BTreeSet<PathBuf>,
}

impl Copy {
    /// Reads playbooks. Returns `None` if none of them is built in or a copy, or imports such a one.
    pub(crate) fn read(paths: &[PathBuf], overlay: Option<&Overlay>) -> Option<Self> {
        let files: &dyn Files = overlay.map_or(&Disk, |overlay| overlay);
        let playbooks: Vec<_> = paths.iter().map(|path| Playbook::read(path, files)).collect();
        let roots = playbooks
            .iter()
            .flat_map(Playbook::roots)
            .chain(overlay.map(|overlay| overlay.base.clone()))
            .collect();
        playbooks.iter().any(Playbook::is_copy).then_some(Self { playbooks, roots })
    }

    /// Returns its files in the current format; `None` for a copy from an earlier release.
    pub(crate) fn current_files(&self) -> Option<CurrentFiles> {
        CurrentFiles::in_directories(self.roots.iter().cloned())
    }

    /// Refuses a copy that a later version has written.
    pub(crate) fn check_format(&self) -> Result<(), source::Error> {
        self.roots.iter().try_for_each(|root| current::check_format(root))
    }

    fn is_current(&self) -> bool {
        self.roots.iter().any(|root| root.join(FORMAT_FILE).is_file())
    }

    /// Returns the text of one of the built-in files, as the run has it.
    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        let mut files = self.playbooks.iter().flat_map(|playbook| &playbook.0);
        files.find(|(path, _)| path.ends_with(name)).map(|(_, text)| &**text)
    }

    /// Returns the files that the playbooks name.
    pub(crate) fn files(&self) -> Vec<PathBuf> {
        let files = self.playbooks.iter().flat_map(|playbook| &playbook.0);
        files.map(|(path, _)| path.clone()).collect()
    }

    fn words(&self) -> BTreeSet<&str> {
        let is_current = self.is_current();
        self.playbooks.iter().flat_map(|playbook| playbook.words(is_current)).collect()
    }

    pub(crate) fn used_settings(&self) -> UsedSettings {
        // These are used by the program itself.
        let of_run = ["kube_groups", "notifications", "required_groups"];
        let of_rehearsal = ["rehearse_dir", "rehearse_hooks", "rehearse_notifications"];
        let of_rehearsal = of_rehearsal.into_iter().filter(|_| self.is_rehearsal());
        settings_among(&self.words()).into_iter().chain(of_run).chain(of_rehearsal).collect()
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

    /// Compares the playbooks with the built-in ones that they are copies of.
    pub(crate) fn unused(&self) -> Unused {
        let originals: BTreeSet<_> = self.playbooks.iter().flat_map(Playbook::originals).collect();
        // Many of them name the same files, and most files are unchanged.
        let mut texts = BTreeSet::new();
        for name in originals {
            texts.extend(
                Playbook::read(Path::new(name), &Embedded).0.into_iter().map(|(_, text)| text),
            );
        }
        if self.is_current() {
            for text in self.playbooks.iter().flat_map(Playbook::texts) {
                texts.remove(text);
            }
        }

        let mut words: BTreeSet<_> =
            texts.iter().flat_map(|text| words_in(text, true)).map(str::to_owned).collect();
        if !words.is_empty() {
            for name in self.words().into_iter().chain(self.used_settings()) {
                words.remove(name);
            }
        }
        Unused { words, roots: self.roots.clone(), is_current: self.is_current() }
    }
}

/// The settings and the moments of hooks that a copy lacks.
pub(crate) struct Unused {
    words: BTreeSet<String>,
    roots: BTreeSet<PathBuf>,
    is_current: bool,
}

impl Unused {
    pub(crate) fn contains(&self, name: &str) -> bool {
        self.words.contains(name)
    }

    pub(crate) fn settings(&self) -> UsedSettings {
        declarations::names().filter(|name| self.contains(name)).collect()
    }

    /// Returns whether another playbook of the copy uses a setting or a moment.
    pub(crate) fn is_known_elsewhere(&self, name: &str) -> bool {
        let mut paths =
            self.roots.iter().flat_map(|root| builtin::names().map(|own| root.join(own)));
        paths.any(|path| Playbook::read(&path, &Disk).words(self.is_current).contains(name))
    }
}

/// Returns whether the plays in a file are not from the built-in playbooks, whatever playbooks it imports.
pub(crate) fn is_unrelated(path: &Path) -> bool {
    let plays = Playbook::read_following(path, &Disk, |line| !line.contains("import_playbook:"));
    plays.marks().next().is_none() && !plays.uses_own_modules() && plays.count_names(&NAMES) <= 1
}

/// Returns the settings that a built-in playbook uses.
pub(crate) fn built_in_settings(name: &str) -> UsedSettings {
    settings_among(&Playbook::read(Path::new(name), &Embedded).words(true))
}

/// Returns the settings that the text of a built-in play uses.
pub(crate) fn settings_in(text: &str) -> UsedSettings {
    settings_among(&words_in(text, true))
}

fn settings_among(words: &BTreeSet<&str>) -> UsedSettings {
    declarations::names().filter(|name| words.contains(name)).collect()
}

/// Returns the words in the code of a file. A current file also uses the settings that feed its
/// modules and that `kup` depends on.
fn words_in(text: &str, is_current: bool) -> BTreeSet<&str> {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let code = || text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let mut words: BTreeSet<&str> = code().flat_map(|line| line.split(is_separator)).collect();
    if !is_current {
        return words;
    }

    let before_colons = code().flat_map(|line| line.rsplit(':').skip(1));
    let keys: BTreeSet<_> =
        before_colons.filter_map(|text| text.rsplit(is_separator).next()).collect();
    let settings = declarations::get().settings();
    let fed = settings.filter(|(_, setting)| {
        declarations::feeds::modules(setting).any(|name| keys.contains(name))
    });
    words.extend(fed.map(|(name, _)| -> &str { name }));

    for (part, setting) in [("kup.hook", "hooks_dir"), ("kup.node.tasks_file", "node_tasks")] {
        if code().any(|line| line.contains(part)) {
            words.insert(setting);
        }
    }
    words
}

/// Returns whether a task has this name in the built-in playbooks.
pub(crate) fn is_built_in_name(name: &str) -> bool {
    NAMES.contains(name) || name.starts_with("{{ kup_")
}

/// Returns whether a text begins with the mark of a built-in file.
pub(crate) fn has_mark(text: &str) -> bool {
    text.trim_start_matches('\u{feff}').starts_with(MARK)
}

/// Returns whether all files that a playbook imports exist in its own directory.
pub(super) fn is_complete(path: &Path) -> bool {
    let playbook = Playbook::read(path, &Disk);
    let imports =
        playbook.lines().filter(|line| line.trim_start_matches([' ', '-']).starts_with("import_"));
    let mut names = imports.filter_map(imported).filter(|name| !name.contains("{{"));
    names.all(|name| {
        playbook.0.iter().any(|(path, _)| path.ends_with(name.trim_start_matches(['.', '/'])))
    })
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
    let playbook = Playbook::read(path, &Disk);
    let is_unmarked_copy =
        || playbook.is_copy() && (playbook.marks().next().is_none() || playbook.has_play_of(name));
    (playbook.marks().any(|mark| mark == name) || is_unmarked_copy())
        && question.is_none_or(|question| {
            let mut texts = playbook.texts().filter(|text| !text.contains(SECOND_QUESTION));
            texts.any(|text| words_in(text, false).contains(question))
        })
}

/// Returns the names of the plays and tasks in a file.
fn names_in(text: &str) -> impl Iterator<Item = &str> {
    let names =
        text.lines().filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("name: "));
    // Others are arguments, such as the name of a service.
    names
        .map(|name| name.trim().trim_matches('"'))
        .filter(|name| name.starts_with(char::is_uppercase))
}

pub(super) fn normal(path: &Path) -> PathBuf {
    normal_path(&path.to_string_lossy()).into()
}

/// Returns the file that a line of a playbook imports or includes.
fn imported(line: &str) -> Option<&str> {
    let (_, name) = IMPORTS.iter().find_map(|keyword| line.split_once(keyword))?;
    let name = name.split(" #").next()?.split(", ").next()?.trim();
    // In the flow style, brackets follow the name.
    let name = if name.contains("{{") { name } else { name.trim_end_matches(['}', ']']) };
    let name = name.trim_matches(['"', '\'']);
    (!name.is_empty()).then_some(name)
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
        assert_eq!(
            imported("  rescue: [{import_tasks: tasks/failure.yml}]"),
            Some("tasks/failure.yml")
        );
    }

    #[test]
    fn only_one_file_drains_nodes() {
        let draining = FILES.iter().filter(|file| file.text.contains("state: drained"));
        assert_eq!(draining.map(|file| &*file.path).collect::<Vec<_>>(), ["tasks/node.yml"]);
    }
}
