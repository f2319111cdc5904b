//! Three-way merge that undoes one change of a value, and keeps later ones.

use std::collections::HashMap;

use indexmap::IndexMap;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use crate::flags::{self, COMMAND_LISTS};
use crate::kubelet::flags_file::FlagsFile;
use crate::tree;
use kup_host::{credentials, yaml};

/// Maximum length of a value that a conflict shows.
const SHOWN: usize = 80;

/// Winner of a conflict: the upgrade has changed a value, and somebody has changed it again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Side {
    /// The value from before the upgrade.
    #[default]
    Previous,
    /// The value that is in effect.
    Current,
}

/// A value before the upgrade, after it, and now; `None` if it does not exist.
pub(super) type States<'a> = [Option<&'a Json>; 3];

/// One merge, with the locations of what it has found.
#[derive(Debug, Default)]
pub(super) struct Merge {
    side: Side,
    path: Vec<String>,
    /// Later changes that are kept.
    pub kept: Vec<String>,
    pub conflicts: Vec<String>,
}

impl Merge {
    pub(super) fn new(side: Side) -> Self {
        Self { side, ..Self::default() }
    }

    /// Returns the present value without the change of the upgrade.
    pub(super) fn undo(&mut self, states: States) -> Option<Json> {
        let [before, after, now] = states;
        if now == after || now == before {
            return before.cloned();
        }
        let is_command = self.path.last().is_some_and(|key| COMMAND_LISTS.contains(&key.as_str()));
        let merged = match states {
            _ if is_command && is_changed_list(states) => {
                let words = self.command_line(states);
                if words.as_ref().is_some_and(Vec::is_empty) && states.contains(&None) {
                    return None;
                }
                words.map(Json::Array)
            }
            // A missing list counts as empty, so that its entries merge.
            _ if states.contains(&None) && is_changed_list(states) => {
                let lists =
                    states.map(|list| list.and_then(Json::as_array).map_or(&[][..], Vec::as_slice));
                let entries = self.list(lists.map(by_key));
                if entries.as_ref().is_some_and(Vec::is_empty) {
                    return None;
                }
                entries.map(Json::Array)
            }
            [Some(Json::Object(a)), Some(Json::Object(b)), Some(Json::Object(c))] => {
                let entries =
                    [a, b, c].map(|map| map.iter().map(|(k, v)| (k.clone(), v)).collect());
                Some(Json::Object(self.entries(&entries).into_iter().collect()))
            }
            [Some(Json::Array(a)), Some(Json::Array(b)), Some(Json::Array(c))] => {
                self.list([a, b, c].map(|list| by_key(list))).map(Json::Array)
            }
            [Some(Json::String(a)), Some(Json::String(b)), Some(Json::String(c))] => {
                self.text([a, b, c]).map(Json::String)
            }
            _ => None,
        };
        if merged.is_some() {
            return merged;
        }
        if before == after {
            self.kept.push(self.location());
            return now.cloned();
        }
        let values = shown(before).zip(shown(now));
        let values = values.map(|(before, now)| format!(" (previous: {before}; current: {now})"));
        self.conflicts.push(self.location() + &values.unwrap_or_default());
        if self.side == Side::Previous { before } else { now }.cloned()
    }

    fn location(&self) -> String {
        self.path.join(".")
    }

    /// Keeps the present order; an entry that returns follows its previous predecessor.
    fn entries(&mut self, all: &[IndexMap<String, &Json>; 3]) -> IndexMap<String, Json> {
        let [before, after, now] = all;
        let mut order: Vec<_> = now.keys().collect();
        let mut next = 0;
        for key in before.keys().chain(after.keys()) {
            next = 1 + order.iter().position(|known| *known == key).unwrap_or_else(|| {
                order.insert(next, key);
                next
            });
        }
        let merged = order.into_iter().filter_map(|key| {
            // The key of an entry without a name is its value, which can be a secret.
            let name = if key.starts_with(UNNAMED) { "entry" } else { key };
            self.path.push(name.to_owned());
            let value = self.undo(all.each_ref().map(|entries| entries.get(key).copied()));
            self.path.pop();
            Some((key.clone(), value?))
        });
        merged.collect()
    }

    /// Returns `None` if somebody may have changed an entry of the upgrade that has no name.
    fn list(&mut self, all: [IndexMap<String, &Json>; 3]) -> Option<Vec<Json>> {
        let [before, after, now] = &all;
        let has_own = |own: &IndexMap<String, &Json>, other: &IndexMap<String, &Json>| {
            own.keys().any(|key| {
                key.starts_with(UNNAMED) && !before.contains_key(key) && !other.contains_key(key)
            })
        };
        let is_ambiguous = has_own(after, now) && has_own(now, after);
        (!is_ambiguous).then(|| self.entries(&all).into_values().collect())
    }

    /// Merges a container's `command` or `args`, of which a missing one is empty. A flag stays with its value.
    fn command_line(&mut self, states: States) -> Option<Vec<Json>> {
        let all = states.map(|list| list.map(arguments).unwrap_or_default());
        let joined = all.each_ref().map(|arguments| {
            arguments.iter().map(|argument| argument.joined.clone()).collect::<Vec<_>>()
        });
        let merged = self.list(joined.each_ref().map(|list| by_key(list)))?;

        let [before, _, now] = &all;
        let words = merged.into_iter().flat_map(|joined| {
            let known = before.iter().chain(now).find(|argument| argument.joined == joined);
            known.map_or_else(|| vec![joined], |argument| argument.words.to_vec())
        });
        Some(words.collect())
    }

    fn kubelet_flags(&mut self, all: &[FlagsFile; 3]) -> Option<String> {
        let [before, after, now] = all;
        let frame = diffy::merge(&after.frame, &now.frame, &before.frame).ok()?;
        self.kept.extend((now.frame != after.frame).then(|| self.location()));

        let lists = all.each_ref().map(|file| Json::from(file.words.clone()));
        let merged = self.command_line(lists.each_ref().map(Some))?;
        Some(FlagsFile { words: flags::words(&merged.into()), frame }.text())
    }

    /// Merges documents in YAML by their values, the kubelet's flags by their names, and other texts by their lines.
    fn text(&mut self, all: [&String; 3]) -> Option<String> {
        if let [Some(a), Some(b), Some(c)] = all.map(|text| FlagsFile::parse(text)) {
            return self.kubelet_flags(&[a, b, c]);
        }
        let [before, after, now] = all;
        if !all.iter().all(|text| text.contains('\n')) {
            return None;
        }
        let lines = diffy::merge(after, now, before).ok();
        let [Some(a), Some(b), Some(c)] = all.map(|text| parse(text)) else {
            self.kept.extend(lines.is_some().then(|| self.location()));
            return lines;
        };
        let merged = self.undo([Some(&a), Some(&b), Some(&c)])?;
        // These have the comments.
        let mut texts = lines.iter().chain([now, before]);
        let same = texts.find(|text| parse(text).as_ref() == Some(&merged));
        same.cloned().or_else(|| yaml::to_string(&merged).ok())
    }
}

/// Returns whether the states are lists or missing, unless the whole list was added or removed later.
fn is_changed_list(states: States) -> bool {
    let [before, after, _] = states;
    states.iter().flatten().all(|state| state.is_array())
        && (before != after || !states.contains(&None))
}

/// A word of a command line, or a flag with the value that follows it.
struct Argument<'a> {
    /// A flag as `--name=value`.
    joined: Json,
    words: &'a [Json],
}

/// Splits a container's `command` or `args` into its arguments.
fn arguments(list: &Json) -> Vec<Argument<'_>> {
    let entries = list.as_array().map_or(&[][..], Vec::as_slice);
    let words = flags::words(list);
    let mut pairs = flags::occurrences(&words);
    // Scripts, as after `sh -c`, are not values of flags.
    pairs.retain(|flag| {
        flag.positions.len() == 2
            && words[flag.positions.start].starts_with("--")
            && !flag.value.contains('\n')
    });

    let mut arguments = Vec::new();
    let mut position = 0;
    while let Some(entry) = entries.get(position) {
        let argument = match pairs.iter().find(|flag| flag.positions.start == position) {
            Some(flag) => Argument {
                joined: format!("--{}={}", flag.name, flag.value).into(),
                words: &entries[flag.positions.clone()],
            },
            None => Argument { joined: entry.clone(), words: std::slice::from_ref(entry) },
        };
        position += argument.words.len();
        arguments.push(argument);
    }
    arguments
}

/// Beginning of the key of a list's entry that has no name.
const UNNAMED: char = '=';

/// Identifies the entries of a list: flags and objects by their names, others by their values.
fn by_key(list: &[Json]) -> IndexMap<String, &Json> {
    let mut counts = HashMap::new();
    let keyed = list.iter().map(|entry| {
        let flag = entry.as_str().filter(|word| word.starts_with('-'));
        let name = flag.and_then(|flag| flag.split('=').next());
        let name = name.or_else(|| tree::entry_name(entry));
        let key = name.map_or_else(|| format!("{UNNAMED}{entry}"), str::to_owned);
        let count = counts.entry(key.clone()).and_modify(|count| *count += 1).or_insert(1);
        (if *count > 1 { format!("{key}[{count}]") } else { key }, entry)
    });
    keyed.collect()
}

/// Parses a text that is one document of Kubernetes.
fn parse(text: &str) -> Option<Json> {
    let is_single = !text.trim_end().trim_end_matches("---").contains("\n---");
    tree::read(text).ok().filter(|document| is_single && document["kind"].is_string())
}

fn shown(value: Option<&Json>) -> Option<String> {
    let text = match value {
        None => "none".to_owned(),
        Some(Json::String(text)) => text.clone(),
        Some(Json::Array(_) | Json::Object(_)) => return None,
        Some(other) => other.to_string(),
    };
    (text.len() <= SHOWN && !text.contains('\n')).then(|| credentials::hide(&text).into_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    fn undo(side: Side, states: [Json; 3]) -> (Json, Merge) {
        let mut merge = Merge::new(side);
        (merge.undo(states.each_ref().map(Some)).unwrap_or_default(), merge)
    }

    fn manifest(image: &str, flags: &[&str]) -> Json {
        let flags = flags.iter().map(|flag| format!("    - {flag}\n")).collect::<Vec<_>>().concat();
        json!(format!(
            "kind: Pod\nspec:\n  containers:\n  - command:\n    - etcd\n{flags}    image: {image}\n    name: etcd\n"
        ))
    }

    #[test]
    fn later_flag_is_kept_next_to_restored_ones() {
        let states = [
            manifest("etcd:3.5", &["--old=true", "--v=1"]),
            manifest("etcd:3.6", &["--new=true", "--v=1"]),
            manifest("etcd:3.6", &["--new=true", "--v=4", "--quota=8"]),
        ];
        let (merged, merge) = undo(Side::Previous, states);
        let read = |text: &Json| parse(text.as_str().expect("a text"));
        assert_eq!(
            read(&merged),
            read(&manifest("etcd:3.5", &["--old=true", "--v=4", "--quota=8"]))
        );
        let kept = ["--v", "--quota"].map(|flag| format!("spec.containers.etcd.command.{flag}"));
        assert_eq!((merge.kept, merge.conflicts), (kept.to_vec(), Vec::new()));
    }

    #[test]
    fn flag_stays_with_its_value_in_the_next_word() {
        let states = [
            json!({"args": ["--a", "true", "--b", "true", "--v", "1"]}),
            json!({"args": ["--b=true", "--v=1"]}),
            json!({"args": ["--b=true", "--v", "4"]}),
        ];

        let (merged, merge) = undo(Side::Previous, states);

        assert_eq!(merged, json!({"args": ["--a", "true", "--b", "true", "--v", "4"]}));
        assert_eq!((merge.kept, merge.conflicts), (vec!["args.--v".to_owned()], Vec::new()));
    }

    #[test]
    fn later_flag_of_the_kubelet_is_no_conflict() {
        let file = |flags: &str| json!(format!("KUBELET_KUBEADM_ARGS=\"{flags}\"\n"));
        let runtime = "--container-runtime-endpoint=unix:///run/crio/crio.sock";

        let (merged, merge) =
            undo(Side::Previous, [file(runtime), file(""), file("--node-ip=::1")]);

        assert_eq!(merged, file(&format!("{runtime} --node-ip=::1")));
        assert_eq!((merge.kept, merge.conflicts), (vec!["--node-ip".to_owned()], Vec::new()));
    }

    #[test]
    fn later_entry_stays_in_a_list_that_the_upgrade_has_added() {
        let emulation = json!({"name": "emulated-version", "value": "1.32"});
        let own = json!({"name": "kube-api-burst", "value": "9"});
        let states =
            [json!({}), json!({"extraArgs": [emulation]}), json!({"extraArgs": [emulation, own]})];

        for side in [Side::Previous, Side::Current] {
            let (merged, merge) = undo(side, states.clone());

            assert_eq!(merged, json!({"extraArgs": [own]}));
            assert_eq!(
                (merge.kept, merge.conflicts),
                (vec!["extraArgs.kube-api-burst".to_owned()], Vec::new())
            );
        }
    }

    #[test]
    fn conflict_goes_to_the_chosen_side() {
        let states = || ["1.11", "1.12", "1.13"].map(|tag| json!({"image": tag}));
        let (previous, merge) = undo(Side::Previous, states());
        assert_eq!(merge.conflicts, ["image (previous: 1.11; current: 1.13)"]);
        assert_eq!(
            [previous, undo(Side::Current, states()).0],
            ["1.11", "1.13"].map(|tag| json!({"image": tag}))
        );
    }

    #[test]
    fn corefile_is_merged_by_lines() {
        let file = |first: &str, last: &str| {
            json!(format!(".:53 {{\n  {first}\n  errors\n  loop\n  {last}\n}}\n"))
        };
        let states =
            [file("upstream", "cache 30"), file("ready", "cache 30"), file("ready", "cache 60")];
        let (merged, merge) = undo(Side::Previous, states);
        assert_eq!((merged, merge.kept.len()), (file("upstream", "cache 60"), 1));
        let states = ["a", "b", "c"].map(|line| file("ready", line));
        assert_eq!(undo(Side::Current, states).1.conflicts.len(), 1);
    }

    #[test]
    fn comments_of_a_manifest_stay() {
        let noted = |text: Json| {
            json!(format!("# Ask before you change this.\n{}", text.as_str().expect("a text")))
        };
        let states =
            [manifest("etcd:1", &[]), manifest("etcd:2", &[]), noted(manifest("etcd:2", &[]))];
        assert_eq!(undo(Side::Previous, states).0, noted(manifest("etcd:1", &[])));
    }

    #[test]
    fn changed_entry_without_a_name_is_a_conflict() {
        let rule = |verb: &str| json!({"verbs": [verb]});
        let added = [json!([rule("a")]), json!([rule("b")]), json!([rule("b"), rule("c")])];
        assert_eq!(undo(Side::Previous, added).0, json!([rule("a"), rule("c")]));
        let changed = ["a", "b", "c"].map(|verb| json!([rule(verb)]));
        assert_eq!(undo(Side::Previous, changed).1.conflicts.len(), 1);
    }

    proptest! {
        /// Each key has its previous value unless it was changed later, and a second rollback changes nothing.
        #[test]
        fn only_the_upgrade_is_undone(values in prop::array::uniform6(prop::array::uniform3(0..3u8))) {
            let state = |index: usize| -> Json {
                let set = values.iter().enumerate().filter(|(_, value)| value[index] > 0);
                set.map(|(key, value)| format!("--{key}={}", value[index])).collect()
            };
            let (merged, _) = undo(Side::Current, [state(0), state(1), state(2)]);
            for (key, [before, after, now]) in values.iter().enumerate() {
                let expected = if now == after { before } else { now };
                let flags = merged.as_array().into_iter().flatten().filter_map(Json::as_str);
                let found: Vec<_> = flags.filter_map(|flag| flag.strip_prefix(&format!("--{key}="))).collect();
                prop_assert_eq!(found, Vec::from_iter((*expected > 0).then(|| expected.to_string())));
            }
            let sorted = |list: &Json| {
                let mut flags: Vec<_> = list.as_array().into_iter().flatten().map(Json::to_string).collect();
                flags.sort();
                flags
            };
            let again = undo(Side::Current, [state(0), state(1), merged.clone()]).0;
            prop_assert_eq!(sorted(&again), sorted(&merged));
        }
    }
}
