//! Recognises copies of the built-in playbooks, also edited and renamed ones, by the settings that they use.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use super::builtin::{self, FILES};
use crate::engine::UsedSettings;
use crate::source;
use crate::template::normal_path;
use crate::vars::Declarations;

/// Keywords whose line names another file of the playbook.
const IMPORTS: [&str; 4] = ["import_playbook:", "import_tasks:", "include_tasks:", "file:"];

/// Settings that each built-in playbook uses.
static BUILT_IN: LazyLock<HashMap<&str, UsedSettings>> = LazyLock::new(|| {
    builtin::names().map(|name| (name, of_file(Path::new(name), &Embedded))).collect()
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
        let file = FILES.iter().find(|file| Path::new(file.path) == path)?;
        Some(file.text.into())
    }

    fn beginning_with(&self, path: &Path) -> Vec<PathBuf> {
        let start = path.to_string_lossy();
        let files = FILES.iter().filter(|file| file.path.starts_with(&*start));
        files.map(|file| PathBuf::from(file.path)).collect()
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

/// Returns the settings that these playbooks use, or `None` if none of them is a built-in playbook, a copy of
/// one, or imports one.
pub(crate) fn used_settings(playbooks: &[PathBuf]) -> Option<UsedSettings> {
    let used: Vec<_> = playbooks.iter().map(|path| of_file(path, &Disk)).collect();
    let is_copy = |used: &UsedSettings| BUILT_IN.values().any(|original| resembles(used, original));
    // Most playbooks use no settings, and need no comparison.
    used.iter().any(|used| used.len() > 1 && is_copy(used)).then(|| {
        // These are used by the program itself.
        let of_run = ["kube_groups", "notifications", "required_groups"];
        used.into_iter().flatten().chain(of_run).collect()
    })
}

/// Returns the settings that a built-in playbook uses.
pub(crate) fn built_in_settings(name: &str) -> UsedSettings {
    BUILT_IN.get(name).cloned().unwrap_or_default()
}

/// Returns the settings that the text of a play uses.
pub(crate) fn settings_in(text: &str) -> UsedSettings {
    let code = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words: BTreeSet<&str> = code
        .flat_map(|line| line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'))
        .collect();
    Declarations::names().filter(|name| words.contains(name)).collect()
}

/// Returns whether a file is a copy of this built-in playbook. `question` is the setting that answers the
/// question with which the playbook begins; a copy from before that question exists does not count.
pub(crate) fn is_copy_of(path: &Path, name: &str, question: Option<&str>) -> bool {
    let used = of_file(path, &Disk);
    let is_copy = BUILT_IN.get(name).is_some_and(|original| resembles(&used, original));
    is_copy && question.is_none_or(|question| used.contains(question))
}

/// Returns whether a playbook uses at least half of the settings of a built-in one.
fn resembles(used: &UsedSettings, original: &UsedSettings) -> bool {
    original.len() > 1 && 2 * used.intersection(original).count() >= original.len()
}

/// Returns the settings that a file and those that it names use.
fn of_file(path: &Path, files: &dyn Files) -> UsedSettings {
    let directory = path.parent().unwrap_or(Path::new(""));
    let (mut used, mut known, mut next) =
        (UsedSettings::new(), BTreeSet::new(), vec![path.to_owned()]);
    while let Some(path) = next.pop() {
        if !known.insert(path.clone()) {
            continue;
        }
        let Some(text) = files.read(&path) else { continue };
        used.extend(settings_in(&text));
        let own = path.parent().unwrap_or(Path::new(""));
        for name in text.lines().filter_map(imported) {
            for directory in [own, &own.join("tasks"), directory] {
                match name.split_once("{{") {
                    None => next.push(normal(&directory.join(name))),
                    Some(("", _)) => {}
                    Some((start, _)) => next.extend(files.beginning_with(&directory.join(start))),
                }
            }
        }
    }
    used
}

fn normal(path: &Path) -> PathBuf {
    normal_path(&path.to_string_lossy()).into()
}

/// Returns the file that a line of a playbook imports or includes.
fn imported(line: &str) -> Option<&str> {
    let (_, name) = IMPORTS.iter().find_map(|keyword| line.split_once(keyword))?;
    let name = name.split(" #").next().unwrap_or_default().trim().trim_matches(['"', '\'']);
    (!name.is_empty()).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn built_in_playbooks_use_settings_of_all_their_files() {
        let upgrade = &BUILT_IN["upgrade.yml"];
        // In precheck.yml, tasks/upgrade-worker.yml, and tasks/kubelet.yml, which that one includes.
        for name in
            ["upgrade_confirm", "worker_max_unavailable", "kube_package_version", "hooks_dir"]
        {
            assert!(upgrade.contains(name), "{name} is not in {upgrade:?}");
        }
        assert!(!upgrade.contains("bluegreen_dir"), "{upgrade:?}");
        for (name, used) in &*BUILT_IN {
            assert!(used.len() > 1, "{name} uses only {used:?}");
        }
    }

    #[test]
    fn similar_playbooks_of_others_are_not_copies() {
        let kubespray = "kube_version drain_timeout drain_grace_period etcd_image notifications";
        let used = settings_in(kubespray);
        assert_eq!(used.len(), 5);
        assert!(BUILT_IN.values().all(|original| !resembles(&used, original)));
    }
}
