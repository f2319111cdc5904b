//! Changes of an upgrade: files and objects before and after it. A rollback undoes these, and keeps later ones.

pub(crate) mod files;
mod merge;
pub mod objects;
mod store;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

pub use files::is_credential;
use kup_host::format::Format;
use merge::Merge;
pub use merge::Side;
pub(crate) use store::{Store, is_record};

/// Files by their paths, or objects by their names in an export.
pub type State = BTreeMap<String, Json>;

/// The changes of one or several runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Change {
    format: Format,
    /// Time at which the first run began, in RFC 3339 format.
    pub at: String,
    /// The state before it, with what people have changed between the runs.
    pub before: State,
    pub after: State,
    /// Unset if the last run was interrupted: what `after` lacks is then unknown.
    pub is_complete: bool,
    /// Description of the cluster before the first run, in a record of objects.
    #[serde(default)]
    pub cluster: Json,
}

/// Result of a rollback.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Undone {
    pub state: State,
    /// Later changes that are kept, each as `NAME` or `NAME: LOCATION`.
    pub kept: Vec<String>,
    pub conflicts: Vec<String>,
}

impl Change {
    /// Creates a change of which only the state before it is known.
    pub fn new(before: State) -> Self {
        Self { at: jiff::Timestamp::now().to_string(), before, ..Self::default() }
    }

    /// Returns one change for this and a later one.
    fn then(self, next: Self) -> Self {
        let before = self.undo(&next.before, Side::Current).state;
        Self { before, after: next.after, is_complete: next.is_complete, ..self }
    }

    /// Returns the present state without this change.
    pub fn undo(&self, now: &State, side: Side) -> Undone {
        let mut undone = Undone::default();
        let names: BTreeSet<_> = self.before.keys().chain(now.keys()).collect();
        for name in names {
            let (before, current) = (self.before.get(name), now.get(name));
            let after = self.after(name, now);
            let mut merge = Merge::new(side);
            let value = match files::credential_parts(name, now) {
                // A file that is missing is a failure, not a decision.
                _ if current.is_none() && files::is_file(name) => before.cloned(),
                Some(parts)
                    if parts.iter().all(|part| self.after(part, now).as_ref() == now.get(part)) =>
                {
                    before.cloned()
                }
                Some(_) => {
                    merge.kept.extend((current != before).then(String::new));
                    current.cloned()
                }
                None => merge.undo([before, after.as_ref(), current]),
            };
            undone.state.extend(value.map(|value| (name.clone(), value)));
            let named = |location: String| files::describe(name, &location);
            undone.kept.extend(merge.kept.into_iter().map(named));
            undone.conflicts.extend(merge.conflicts.into_iter().map(named));
        }
        undone.kept.dedup();
        undone
    }

    /// Returns a value after the change. If that is unknown, every difference counts as part of the change, except for keys.
    fn after(&self, name: &str, now: &State) -> Option<Json> {
        let known = self.after.get(name).cloned();
        let (before, current) = (self.before.get(name), now.get(name));
        match known {
            _ if files::is_authority(name) => before.cloned(),
            None if !self.is_complete => {
                current.map(|now| files::without_later_keys(name, before, now))
            }
            known => known.map(|after| files::with_current_image(name, after, current)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tree;

    fn state<const N: usize>(files: [(&str, &str); N]) -> State {
        let file =
            |(name, text)| (format!("/etc/kubernetes/{name}"), json!({"text": text, "mode": 384}));
        files.map(file).into()
    }

    fn change(before: State, after: State) -> Change {
        Change { after, is_complete: true, ..Change::new(before) }
    }

    fn pki(authority: &str, certificate: &str, key: &str) -> State {
        state([
            ("pki/ca.crt", authority),
            ("pki/apiserver.crt", certificate),
            ("pki/apiserver.key", key),
        ])
    }

    #[test]
    fn certificate_is_restored_only_with_its_key_and_authority() {
        let renewal = change(pki("ca", "old", "old"), pki("ca", "new", "new"));
        let undo = |now: &State| renewal.undo(now, Side::Previous);
        assert_eq!(undo(&renewal.after).state, renewal.before);
        for now in [pki("ca", "other names", "new"), pki("rotated", "new", "new")] {
            let undone = undo(&now);
            assert_eq!((&undone.state, undone.conflicts.len()), (&now, 0));
            assert!(undone.kept.contains(&"/etc/kubernetes/pki/apiserver.crt".to_owned()));
        }
    }

    fn apiserver(version: &str, flags: &str, volumes: &str) -> State {
        let container =
            format!("{{name: kube-apiserver, image: 'a:{version}', command: [{flags}]}}");
        let text =
            format!("kind: Pod\nspec:\n  containers: [{container}]\n  volumes: [{volumes}]\n");
        state([("manifests/kube-apiserver.yaml", &text)])
    }

    fn parsed(state: &State) -> Vec<Json> {
        let read = |file: &Json| tree::read(files::text(file)).expect("YAML");
        state.values().map(read).collect()
    }

    #[test]
    fn edits_between_two_runs_are_kept() {
        let first = change(apiserver("1", "--v=1", ""), apiserver("2", "--v=1, --emulated=1", ""));
        let second = change(apiserver("2", "--v=4, --emulated=1", ""), apiserver("2", "--v=4", ""));
        let both = first.then(second);
        let undone = both.undo(&apiserver("2", "--v=4, --later", ""), Side::Previous);
        assert_eq!(parsed(&undone.state), parsed(&apiserver("1", "--v=4, --later", "")));
    }

    #[test]
    fn version_is_restored_whichever_side_wins() {
        let upgrade = change(apiserver("1", "", ""), apiserver("2", "", ""));
        let undone = upgrade.undo(&apiserver("3", "", ""), Side::Current);
        assert_eq!((parsed(&undone.state), undone.conflicts.len()), (parsed(&upgrade.before), 0));
    }

    /// Returns the API server's manifest with these fields in its container, which follows `others`.
    fn pod(others: &str, fields: &str, volumes: &str) -> State {
        let containers = format!("{others}{{name: kube-apiserver, {fields}}}");
        let text =
            format!("kind: Pod\nspec:\n  containers: [{containers}]\n  volumes: [{volumes}]\n");
        state([("manifests/kube-apiserver.yaml", &text)])
    }

    #[test]
    fn encryption_stays_when_the_state_after_the_upgrade_is_unknown() {
        // The fields before the upgrade, now, and after the rollback. KEY is the flag.
        let cases = [
            ["command: [a, --old]", "command: [a, --new, KEY=/k]", "command: [a, --old, KEY=/k]"],
            ["args: [--old]", "args: [--new, KEY=/k]", "args: [--old, KEY=/k]"],
            ["command: [a, --old]", "command: [a, --new, KEY, /k]", "command: [a, --old, KEY, /k]"],
            [
                "command: [a, KEY, /j, --old]",
                "command: [a, KEY, /k]",
                "command: [a, KEY, /k, --old]",
            ],
            [
                "command: [a, --old]",
                "command: [a], args: [--new, KEY, /k]",
                "command: [a, --old], args: [KEY, /k]",
            ],
            [
                "command: [a], args: [--old, KEY=/j]",
                "command: [a, --new, KEY=/k]",
                "command: [a, KEY=/k], args: [--old]",
            ],
        ];
        let (volume, mount) = ("{name: keys}", "volumeMounts: [{name: keys, mountPath: /k}]");

        for others in ["", "{name: sidecar, command: [proxy]}, "] {
            for case in cases {
                let [before, now, expected] =
                    case.map(|fields| fields.replace("KEY", "--encryption-provider-config"));
                let now = pod(others, &format!("{now}, {mount}"), volume);
                let expected = pod(others, &format!("{expected}, {mount}"), volume);

                let undone = Change::new(pod(others, &before, "")).undo(&now, Side::Previous);

                assert_eq!(parsed(&undone.state), parsed(&expected), "{others}{case:?}");
                assert_eq!(undone.conflicts, [""; 0], "{others}{case:?}");
            }
        }
    }

    #[test]
    fn manifest_is_restored_when_only_the_notation_of_keys_differs() {
        let before = pod("", "command: [a, --old, --service-account-key-file=/k]", "");
        let now = pod("", "command: [a], args: [--service-account-key-file, /k]", "{name: new}");

        assert_eq!(Change::new(before.clone()).undo(&now, Side::Previous).state, before);
    }

    #[test]
    fn objects_are_created_and_deleted_only_for_the_upgrade() {
        let objects = |names: &str| -> State {
            names.split(' ').map(|name| (name.to_owned(), json!({}))).collect()
        };
        let upgrade = change(objects("removed deleted-later"), objects("added deleted-later"));
        let undone = upgrade.undo(&objects("added created-later"), Side::Previous);
        assert_eq!(undone.state, objects("removed created-later"));
        assert_eq!(undone.kept, ["created-later", "deleted-later"]);
    }
}
