//! Recognises the built-in playbooks and copies of them, also edited and renamed ones.
//!
//! The first line of a playbook marks it. Copies from version 0.1.0 have no mark: they use modules that only kup-play has,
//! and have kept names of files and tasks.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::builtin::{self, FILES};
use crate::engine::UsedSettings;
use crate::source;
use crate::template::normal_path;
use crate::vars::Declarations;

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
}

/// The files in the program.
struct Embedded;

impl Files for Embedded {
    fn read(&self, path: &Path) -> Option<Cow<'static, str>> {
        let file = FILES.iter().find(|file| Path::new(&*file.path) == path)?;
        Some(Cow::Borrowed(&file.text))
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

/// A playbook with the files that it names: their paths and contents.
struct Playbook(Vec<(PathBuf, Cow<'static, str>)>);

impl Playbook {
    fn read(path: &Path, files: &dyn Files) -> Self {
        Self::read_following(path, files, |_| true)
    }

    /// Reads a playbook with the files that some of its lines name.
    fn read_following(path: &Path, files: &dyn Files, follows: fn(&&str) -> bool) -> Self {
        let directory = path.parent().unwrap_or(Path::new(""));
        let (mut found, mut known, mut next) = (Vec::new(), BTreeSet::new(), vec![path.to_owned()]);
        while let Some(path) = next.pop() {
            if !known.insert(path.clone()) {
                continue;
            }
            let Some(text) = files.read(&path) else { continue };
            let own = path.parent().unwrap_or(Path::new(""));
            for name in text.lines().filter(follows).filter_map(imported) {
                for directory in [own, &own.join("tasks"), directory, &directory.join("tasks")] {
                    match name.split_once("{{") {
                        None => next.push(normal(&directory.join(name))),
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

    fn settings(&self) -> UsedSettings {
        self.texts().flat_map(settings_in).collect()
    }

    /// Returns the files of the built-in playbooks whose marks it has.
    fn marks(&self) -> impl Iterator<Item = &str> {
        let marks =
            self.lines().filter_map(|line| line.trim_start_matches('\u{feff}').strip_prefix(MARK));
        marks.map(str::trim).filter(|path| path.ends_with(".yml"))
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

/// Returns the settings that these playbooks use, or `None` if none of them is a built-in playbook, a copy of
/// one, or imports one.
pub(crate) fn used_settings(playbooks: &[PathBuf]) -> Option<UsedSettings> {
    let playbooks: Vec<_> = playbooks.iter().map(|path| Playbook::read(path, &Disk)).collect();
    playbooks.iter().any(Playbook::is_copy).then(|| {
        // These are used by the program itself.
        let of_run = ["kube_groups", "notifications", "required_groups"];
        playbooks.iter().flat_map(Playbook::settings).chain(of_run).collect()
    })
}

/// Returns whether the plays in a file are not from the built-in playbooks, whatever playbooks it imports.
pub(crate) fn is_unrelated(path: &Path) -> bool {
    let plays = Playbook::read_following(path, &Disk, |line| !line.contains("import_playbook:"));
    plays.marks().next().is_none() && !plays.uses_own_modules() && plays.count_names(&NAMES) <= 1
}

/// Returns the settings that a built-in playbook uses.
pub(crate) fn built_in_settings(name: &str) -> UsedSettings {
    Playbook::read(Path::new(name), &Embedded).settings()
}

/// Returns the settings that the text of a play uses.
pub(crate) fn settings_in(text: &str) -> UsedSettings {
    let code = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words: BTreeSet<&str> = code
        .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'))
        .collect();
    Declarations::names().filter(|name| words.contains(name)).collect()
}

/// Returns whether a file with the name of this built-in playbook is a copy of it, or imports one. `question` is the setting
/// that answers the question with which the playbook begins; a copy without that question does not count.
pub(super) fn is_copy_of(path: &Path, name: &str, question: Option<&str>) -> bool {
    let playbook = Playbook::read(path, &Disk);
    let is_unmarked_copy =
        || playbook.is_copy() && (playbook.marks().next().is_none() || playbook.has_play_of(name));
    (playbook.marks().any(|mark| mark == name) || is_unmarked_copy())
        && question.is_none_or(|question| playbook.settings().contains(question))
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

fn normal(path: &Path) -> PathBuf {
    normal_path(&path.to_string_lossy()).into()
}

/// Returns the file that a line of a playbook imports or includes.
fn imported(line: &str) -> Option<&str> {
    let (_, name) = IMPORTS.iter().find_map(|keyword| line.split_once(keyword))?;
    let name = name.split(" #").next()?.split(", ").next()?.trim().trim_matches(['"', '\'']);
    (!name.is_empty()).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_playbooks_use_settings_of_all_their_files() {
        let upgrade = built_in_settings("upgrade.yml");
        // In precheck.yml, vars/main.yml and kubeadm/kubelet.yml.
        for name in ["upgrade_confirm", "worker_max_unavailable", "node_tasks", "hooks_dir"] {
            assert!(upgrade.contains(name), "{name} is not in {upgrade:?}");
        }
        assert!(!upgrade.contains("bluegreen_dir"), "{upgrade:?}");
        assert!(built_in_settings("maintenance.yml").contains("maintenance_reboot"));
    }

    #[test]
    fn built_in_playbooks_begin_with_their_mark() {
        for name in builtin::names() {
            let playbook = Playbook::read(Path::new(name), &Embedded);
            assert_eq!(playbook.lines().next(), Some(&*format!("{MARK}{name}")));
        }
    }

    #[test]
    fn only_one_file_drains_nodes() {
        let draining = FILES.iter().filter(|file| file.text.contains("state: drained"));
        assert_eq!(draining.map(|file| &*file.path).collect::<Vec<_>>(), ["tasks/node.yml"]);
    }

    #[test]
    fn current_playbooks_define_what_released_copies_get_from_the_program() {
        let declarations = Declarations::get();
        let computed =
            declarations.defaults.keys().filter(|name| declarations.setting(name).is_none());
        let all: String = FILES.iter().map(|file| &*file.text).collect();
        for name in computed {
            let is_defined = all.contains(&format!("{name}: "));
            assert!(is_defined || !all.contains(&**name), "no playbook defines {name}");
        }
    }
}
