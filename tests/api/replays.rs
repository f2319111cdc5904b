//! A procedure that is stopped after any task and resumed reaches the verdict of one that was not stopped.

use rand::rngs::StdRng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde_json::Value as Json;

use crate::cluster::{App, BREAK_APP, Cluster, Kind};

const BASELINE: &str = "- import_tasks: tasks/baseline.yml";
const COMPARISON: &str = "- k8s_health: {before: baseline}";
const EXCEPTION: &str = "- k8s_health: {before: baseline, ignore: ['default/*/app-*']}";
const TOLERATED: &str = "- {k8s_health: {before: baseline}, ignore_errors: true}";
const NODE: &str =
    "- {import_tasks: tasks/node.yml, vars: {node_procedure: test, node_steps: ../steps.yml}}";

/// The tasks of a procedure of the user, and the number of those after which it is stopped.
#[derive(Debug)]
struct Case {
    tasks: Vec<&'static str>,
    stop: usize,
}

impl Case {
    fn generate(seed: u64) -> Self {
        let mut random = StdRng::seed_from_u64(seed);
        let mut tasks = vec![BREAK_APP, COMPARISON, EXCEPTION, TOLERATED, NODE];
        tasks.shuffle(&mut random);
        tasks.truncate(random.random_range(2..=4));
        tasks.insert(0, BASELINE);
        Self { stop: random.random_range(1..=tasks.len()), tasks }
    }

    /// Runs the procedure with an app of its own. Returns its exit status and its result.
    fn run(&self, cluster: &Cluster, is_stopped: bool) -> (Option<i32>, Json) {
        let app = if is_stopped { "app-resumed" } else { "app-whole" };
        cluster.deploy(App::new(app).pinned_to("w2"));
        let user = cluster.user().file("steps.yml", "- ping:");
        let user = user.file("group_vars/all.yml", "{ready_timeout: 0, node_test: false}");
        user.arg("init").run();

        let stop = format!("- assert: {{that: \"'{}' is exists\"}}", user.path("go").display());
        let mut tasks = self.tasks.clone();
        tasks.insert(self.stop, &stop);
        let tasks = format!("- lock_cluster:\n{}\n", tasks.join("\n"));
        let tasks = textwrap::indent(&tasks.replace("name: app", &format!("name: {app}")), "    ");
        let play = user
            .file(
                "site.yml",
                format!("# kup-play: upgrade-lock.yml\n- hosts: w1\n  tasks:\n{tasks}"),
            )
            .args("site.yml");

        if !is_stopped {
            user.file("go", "");
        }
        let mut output = play.start().end();
        if output.unwrapped().contains("Assertion failed") {
            output = user.file("go", "").args("resume --yes").start().end();
        }
        let result = user.args("report --format json").start().end().json()["outcome"].take();

        cluster.delete(Kind::DEPLOYMENT, app);
        if !cluster.get(Kind::CONFIG_MAP, "kube-system/kup-play-baseline").is_null() {
            cluster.delete(Kind::CONFIG_MAP, "kube-system/kup-play-baseline");
        }
        println!("{output}");
        (
            output.code,
            serde_json::from_str(&result["health"].to_string().replace(app, "app")).expect("JSON"),
        )
    }
}

#[test]
fn resumed_procedure_reaches_the_verdict_of_an_uninterrupted_one() {
    let seeds = std::env::var("KUP_REPLAY_SEEDS").unwrap_or("1".to_owned());
    let seeds = seeds.split(',').map(|seed| seed.parse().expect("KUP_REPLAY_SEEDS has numbers"));
    // After these comparisons, only the journal knows the exception, and that the run has to be verified.
    let known = [(EXCEPTION, 0), (TOLERATED, 2)]
        .map(|(task, code)| (Case { tasks: vec![BASELINE, BREAK_APP, task], stop: 3 }, Some(code)));
    let cluster = Cluster::start();

    for (case, code) in known.into_iter().chain(seeds.map(|seed| (Case::generate(seed), None))) {
        let [whole, resumed] = [false, true].map(|is_stopped| case.run(&cluster, is_stopped));

        assert!(code.is_none() || whole.0 == code, "{case:#?}: {whole:?}");
        assert_eq!(resumed.0, whole.0, "{case:#?}");
        // The reason of a broken object changes with the time.
        assert_eq!(resumed.1.as_str(), whole.1.as_str(), "{case:#?}");
    }
}
