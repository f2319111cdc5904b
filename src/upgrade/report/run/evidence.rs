//! The part of a report that says what a run has proved.

use std::collections::BTreeMap;

use indexmap::{IndexMap, IndexSet};
use serde::Serialize;

use crate::upgrade::precheck::few;
use kup_host::module_utils::Topic;

/// Key of the lines that are not about one host.
const CLUSTER: &str = "*";

/// Lines by topic and host.
#[derive(Debug, Default, Serialize)]
pub(super) struct Evidence(BTreeMap<Topic, IndexMap<String, IndexSet<String>>>);

/// A topic as reports show it.
#[derive(Serialize)]
pub(super) struct Section {
    #[serde(skip)]
    pub topic: Topic,
    pub title: &'static str,
    pub lines: Vec<String>,
}

impl Evidence {
    pub(super) fn add(&mut self, topic: Topic, host: &str, lines: &[String]) {
        let host = if matches!(topic, Topic::NodeTest | Topic::Updates) { host } else { CLUSTER };
        let known = self.0.entry(topic).or_default().entry(host.to_owned()).or_default();
        if topic == Topic::Versions {
            known.clear();
        }
        known.extend(lines.iter().cloned());
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has(&self, topic: Topic) -> bool {
        self.0.contains_key(&topic)
    }

    /// Describes the updates of the hosts in one line.
    pub(super) fn updates(&self) -> Option<String> {
        let hosts = self.0.get(&Topic::Updates)?;
        let lines = hosts.values().flatten();
        let names: IndexSet<_> = lines.filter_map(|line| line.split(' ').next()).collect();
        let packages = if names.is_empty() { "packages".to_owned() } else { few(names) };
        Some(format!("{packages} on {}", few(hosts.keys())))
    }

    pub(super) fn sections(&self) -> Vec<Section> {
        let section = |(topic, hosts): (&Topic, &IndexMap<String, IndexSet<String>>)| {
            let mut lines = Vec::new();
            for (host, own) in hosts {
                let own: Vec<_> = own.iter().cloned().collect();
                if host == CLUSTER {
                    lines.extend(own);
                } else if !own.is_empty() {
                    lines.push(format!("{host}: {}", own.join("; ")));
                }
            }
            if lines.is_empty() {
                lines.push("none".to_owned());
            }
            Section { topic: *topic, title: title(*topic), lines }
        };
        self.0.iter().map(section).collect()
    }
}

fn title(topic: Topic) -> &'static str {
    match topic {
        Topic::LeftOut => "Left out",
        Topic::Findings => "Findings of the precheck",
        Topic::Trial => "Trial",
        Topic::Edits => "Manual edits",
        Topic::NodeTest => "Tests of the nodes",
        Topic::Updates => "Updated packages",
        Topic::Versions => "Versions after the run",
    }
}
