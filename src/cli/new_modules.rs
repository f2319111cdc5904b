//! A new module needs only its declaration: reports, pages, completion and `module_defaults` know it.

use std::ffi::OsStr;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::docs::{module_docs, module_lists, reference};
use crate::actions::{self, Action, Registry};
use crate::cli::options::completers;
use crate::journal::testing::written;
use crate::journal::{History, State, Summary};
use crate::playbook::{Item, Loader, Names, Tasks};
use crate::source::{Error, Node};
use crate::upgrade::report::RunReport;
use kup_host::module_utils::{
    ClusterEffect, Context, Declaration, Failure, Group, Locking, Milestone, Module, Needs,
    Outcome, Part, Repeat, Spec, needs_nothing,
};
use kup_host::modules;

/// Replaces a node's kubelet.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct KubeletSwap {
    /// Version to install.
    version: String,
}

impl Module for KubeletSwap {
    const DECLARATION: Declaration =
        Declaration::new("kubelet_swap", Repeat::Unsafe, Locking::Takes, ClusterEffect::Changes)
            .harmless_with("a version")
            .with_groups(&[Group::K8s])
            .with_part(Part::Packages);
    const NEEDS: Needs<Self> = needs_nothing();

    fn run(self, _: &Context) -> Result<Outcome, Failure> {
        let (from, to) = (Some("1.34.8-1".to_owned()), Some(self.version));
        let package = Milestone::Package { name: "kubelet".to_owned(), from, to };
        Ok(Outcome::changed(true).with_milestones([package]))
    }
}

/// Moves pods away.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PodMove {
    /// Path of a kubeconfig.
    #[serde(rename = "kubeconfig")]
    _kubeconfig: Option<String>,
}

impl Action for PodMove {
    const DECLARATION: Declaration =
        Declaration::new("pod_move", Repeat::InRun, Locking::TakesItself, ClusterEffect::Cordons)
            .with_groups(&[Group::Helm])
            .with_part(Part::Drain);
    const NEEDS: Needs<Self> = needs_nothing();

    async fn run(self, _: &actions::Context) -> Result<Outcome, actions::Error> {
        Ok(Outcome::default())
    }
}

const REGISTRY: Registry = Registry {
    actions: &[&[actions::spec::<PodMove>()]],
    on_hosts: modules::Modules(&[&[modules::spec::<KubeletSwap>()]]),
};

struct NewNames;

impl Names for NewNames {
    fn module(&self, name: &str) -> Option<Spec> {
        REGISTRY.find(name).map(|spec| spec.run_by(()))
    }

    fn modules(&self) -> Vec<String> {
        REGISTRY.names().into_iter().map(str::to_owned).collect()
    }

    fn check_template(&self, _: &Node) -> Result<(), Error> {
        Ok(())
    }

    fn check_condition(&self, _: &Node) -> Result<(), Error> {
        Ok(())
    }
}

#[test]
fn new_modules_are_documented_and_completed() {
    let pages: String =
        module_docs::all(&REGISTRY).map(|module| reference::section(&module)).collect();
    assert!(pages.contains("## kubelet_swap\n\nReplaces a node's kubelet.\n"), "{pages}");
    assert!(pages.contains("| `kubeconfig` | string |  | Path of a kubeconfig. |"), "{pages}");
    let declarations = module_lists::declarations(&REGISTRY);
    let unsafe_ones = module_lists::unsafe_to_repeat(&declarations);
    assert!(unsafe_ones.ends_with("| `kubelet_swap` | a version |\n"), "{unsafe_ones}");
    assert!(module_lists::repeated(&declarations).contains("`pod_move`"));
    let locking = module_lists::locking(&declarations);
    assert!(locking.contains("| `kubelet_swap` |  |\n| `pod_move` | the cluster of"), "{locking}");
    let completed = |typed: &str| completers::modules_in(&REGISTRY, OsStr::new(typed)).len();
    assert_eq!((completed(""), completed("kubelet"), completed("pod_m")), (2, 1, 1));
}

#[test]
fn module_defaults_of_groups_reach_new_modules() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("site.yml");
    let playbook = "- hosts: all\n  module_defaults:\n    group/kubernetes.core.k8s: {version: \"1\"}\n    \
                    group/helm: {kubeconfig: a.conf}\n  tasks:\n    - kubelet_swap: {}\n    - pod_move: {}\n";
    std::fs::write(&path, playbook).expect("cannot write the playbook");
    let plays = Loader::new(&NewNames).playbook(&path).expect("a playbook");
    let tasks =
        plays.iter().flat_map(|play| &play.tasks).flat_map(|item: &Item| item.tasks(Tasks::All));
    let arguments = tasks.map(|task| task.arguments.as_ref().map(Node::to_json));
    let expected = [json!({"version": "1"}), json!({"kubeconfig": "a.conf"})].map(Some);
    assert_eq!(arguments.collect::<Vec<_>>(), expected);
}

#[test]
fn reports_show_what_new_modules_have_reached() {
    let swap = REGISTRY.on_hosts.0[0][0];
    let outcome =
        (swap.run)(json!({"version": "1.35.6-1"}), &Context::default()).expect("an outcome");
    let ended = |second: u32, module: &Declaration, milestones: &[Milestone]| {
        let at = format!("2026-01-01T00:00:{second:02}Z");
        let (name, part) = (module.name, module.part);
        [
            json!({"record": "ended", "at": at, "host": "w1", "task": name, "turn": 0,
                "name": name, "module": name, "again": true, "result": {}, "part": part,
                "milestones": milestones}),
            json!({"record": "task", "at": at, "host": "w1", "task": name, "turn": 0,
                "name": name, "status": "changed", "rescued": false}),
        ]
    };
    let play =
        json!({"record": "play", "at": "2026-01-01T00:00:00Z", "name": "a", "hosts": ["w1"]});
    let records = [
        vec![play],
        ended(10, &swap.declaration, &outcome.milestones).to_vec(),
        ended(20, &REGISTRY.actions[0][0].declaration, &[]).to_vec(),
    ];
    let journal = written(&records.concat(), "");
    let history = History::read(journal.path()).expect("a journal").expect("a history");
    let run =
        Summary { id: "r".to_owned(), state: State::Finished, history: Ok(History::default()) };
    let report = RunReport::new(&run, &history);
    assert!(report.summary().contains("w1 from 1.34.8 to 1.35.6"), "{}", report.summary());
    let html = report.html().expect("a page");
    // Once in the legend, and once in the timeline.
    for part in ["packages", "drain"] {
        assert_eq!(html.matches(&format!("<i class=\"{part}\"")).count(), 2, "{html}");
    }
}
