//! Changes of single values in the manifests and in the kubelet's configuration.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::edits::Edit;
use crate::edits::document::Documents;

/// A new value, with the one that the host has.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    pub edit: Edit,
    pub before: Option<Json>,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let before = Edit { value: self.before.clone(), ..self.edit.clone() };
        match (&self.before, &self.edit.value) {
            (None, _) => write!(f, "{}: add {}", self.edit.component, self.edit),
            (_, None) => write!(f, "{}: remove {before}", self.edit.component),
            _ => write!(f, "{}: change {before} to {}", self.edit.component, self.edit),
        }
    }
}

/// Returns the differences between the `old` and the `new` documents, and the new values of other `places`, unless the
/// `live` documents have them. Changes that were never stored are undone, unless they are still wanted.
pub(super) fn all(
    [old, new, live]: [&Documents; 3],
    places: &[Edit],
    unstored: &[Change],
) -> Vec<Change> {
    let differences =
        new.iter().filter_map(|(name, new)| Some(Edit::all(name, new, old.get(name)?)));
    let places =
        places.iter().map(|place| Edit { value: place.found_in(new).cloned(), ..place.clone() });
    let abandoned = unstored.iter().filter(|it| it.edit.holds_in(live) && !it.edit.holds_in(new));
    let undone = abandoned.map(|it| Edit { value: it.before.clone(), ..it.edit.clone() });
    let mut edits: Vec<Edit> = Vec::new();
    for edit in differences.flatten().chain(places).chain(undone) {
        if live.contains_key(&edit.component)
            && !edits.iter().any(|known| known.is_in_place_of(&edit))
        {
            edits.push(edit);
        }
    }
    let missing = edits.into_iter().filter(|edit| !edit.holds_in(live));
    missing.map(|edit| Change { before: edit.found_in(live).cloned(), edit }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edits::apply;
    use crate::edits::render::{Texts, documents};

    fn files(flags: &str, kubelet: &str) -> Texts {
        let pod = format!("spec: {{containers: [{{name: etcd, command: [etcd, {flags}]}}]}}");
        [("etcd".to_owned(), pod), ("kubelet".to_owned(), format!("{{{kubelet}}}"))].into()
    }

    /// Returns the changes as lines, and the files afterwards.
    fn change(all: [&Texts; 3], unstored: &[Change]) -> (Vec<Change>, Documents) {
        let [old, new, live] = all.map(|texts| documents(texts).expect("documents"));
        let changes = super::all([&old, &new, &live], &[], unstored);
        let edits: Vec<_> = changes.iter().map(|change| change.edit.clone()).collect();
        let mut after = all[2].clone();
        after.extend(apply(all[2], &edits).expect("files"));
        (changes, documents(&after).expect("documents"))
    }

    #[test]
    fn changes_keep_the_edits_of_the_host() {
        let old = files("--a=1, --b=1", "maxPods: 110, logging: {format: text}");
        let new = files("--a=2, --c=1", "maxPods: 110, logging: {format: json}");
        let live =
            files("--a, '1', --own=1, --b=1, --b=3", "maxPods: 250, logging: {format: text}");
        let (changes, after) = change([&old, &new, &live], &[]);
        let expected = files("--own=1, --a=2, --c=1", "maxPods: 250, logging: {format: json}");
        assert_eq!(after, documents(&expected).expect("documents"));
        assert_eq!(
            changes.iter().map(ToString::to_string).collect::<Vec<_>>(),
            [
                "etcd: change --a=1 to --a=2",
                "etcd: add --c=1",
                "etcd: remove --b=1 --b=3",
                "kubelet: change logging.format: text to logging.format: json"
            ]
        );
        assert_eq!(change([&old, &new, &expected], &changes).0, []);
    }

    #[test]
    fn unstored_change_is_undone_unless_it_is_wanted() {
        let (old, new) = (files("--a=1", ""), files("--a=1, --b=1", ""));
        let (unstored, _) = change([&old, &new, &old], &[]);
        assert_eq!(change([&old, &old, &new], &unstored).1, documents(&old).expect("documents"));
        assert_eq!(change([&new, &new, &new], &unstored).0, []);
    }
}
