//! The hook of the guide that silences a node's alerts, with the Alertmanager that `tests/install` provides.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::cluster::{Breakpoint, Cluster, wait};
use crate::support::guides::{self, ADAPT};
use crate::support::run::Run;
use crate::support::test::Test;

/// Debian's build reads its templates from `/usr/share`, so it gets that of its package in a mount namespace.
const START: &str = r#"mount --bind "$0/usr/share" /usr/share &&
    exec setpriv --pdeathsig KILL "$0/usr/bin/prometheus-alertmanager" \
        --config.file=alertmanager.yml --storage.path=data --web.listen-address=127.0.0.1:0 --cluster.listen-address="#;

/// An Alertmanager on loopback, in which w1 and w2 each have an alert. It is killed when the test's thread exits.
struct Alertmanager {
    url: String,
    amtool: Test,
    _process: Run,
}

impl Alertmanager {
    fn start(package: &Path) -> Self {
        let test = Test::new()
            .file("alertmanager.yml", "{route: {receiver: nobody}, receivers: [{name: nobody}]}");
        let unshare = test.program("unshare").args("--map-root-user --mount sh -c");
        let mut process = unshare.arg(START).arg(package).start();
        process.wait_for("TLS is disabled");

        let log = process.output().stderr;
        let address = log.split_whitespace().find_map(|word| word.strip_prefix("address="));
        let url = format!("http://{}", address.expect("the log has the address"));
        let amtool = test.program(package.join("usr/bin/amtool"));
        let amtool = amtool.arg(format!("--alertmanager.url={url}"));
        for node in ["w1", "w2"] {
            amtool
                .args(&format!("alert add alertname=Down node={node} --end=2999-01-01T00:00:00Z"))
                .run();
        }
        Self { url, amtool, _process: process }
    }

    fn query(&self, arguments: &str) -> Vec<Value> {
        let output = self.amtool.args("--output=json").args(arguments).run();
        output.json().as_array().cloned().unwrap_or_default()
    }

    /// Returns the nodes whose alerts are silenced.
    fn silenced(&self) -> Vec<Value> {
        let alerts = self.query("alert query --silenced");
        alerts.iter().map(|alert| alert["labels"]["node"].clone()).collect()
    }

    /// Returns the IDs of the hook's silences that have not expired.
    fn silences(&self) -> Vec<Value> {
        let silences = self.query("silence query node=w1");
        silences.iter().map(|silence| silence["id"].clone()).collect()
    }

    /// Writes the hooks of the guide, with a silence of this many seconds.
    fn write_hooks(&self, user: &Test, seconds: u32) {
        let tasks = guides::file(ADAPT, "hooks/silence.yml")
            .replace("https://alertmanager.example", &self.url)
            .replace("3600", &seconds.to_string());
        user.file("hooks/silence.yml", tasks);

        let import =
            guides::file(ADAPT, "hooks/before_node.yml, after_node.yml and on_failure.yml");
        for moment in ["before_node", "after_node", "on_failure"] {
            user.file(&format!("hooks/{moment}.yml"), import);
        }
    }
}

/// Returns the unpacked package. Only systems other than Debian 12 may lack it.
fn package() -> Option<PathBuf> {
    let home = || PathBuf::from(std::env::var_os("HOME").unwrap_or("/root".into()));
    let cache =
        std::env::var_os("KUP_CACHE").map_or_else(|| home().join(".cache/kup-play"), PathBuf::from);
    let package = cache.join("test-alertmanager");
    if package.is_dir() {
        return Some(package);
    }

    let system = fs::read_to_string("/etc/os-release").unwrap_or_default();
    let is_required = system.contains("VERSION_CODENAME=bookworm");
    assert!(!is_required, "cannot find {}: run tests/install", package.display());
    None
}

#[test]
fn hook_of_the_guide_silences_a_node_while_it_is_drained() {
    let Some(package) = package() else {
        eprintln!("left out: this system does not have Debian's Alertmanager");
        return;
    };
    let alertmanager = Alertmanager::start(&package);
    let cluster = Cluster::start();
    let user = cluster.user();
    alertmanager.write_hooks(&user, 3600);
    let drained = Breakpoint::new(&user);
    let tasks = format!("{}- fail:\n  when: fails | default(false)\n", drained.task());
    let maintenance = user.maintenance(&tasks).using_hooks().args("--limit w1");

    maintenance.arg("--check").run();
    assert!(alertmanager.silences().is_empty());

    // The resumed run deletes the silence of the killed one.
    let mut run = maintenance.start();
    drained.wait(&mut run);
    assert_eq!(cluster.cordoned(), ["w1"]);
    assert_eq!(alertmanager.silenced(), ["w1"]);
    run.kill();
    drained.release();
    assert_eq!(alertmanager.silenced(), ["w1"]);
    user.args("resume --yes --in-doubt skip").run();
    assert!(alertmanager.silenced().is_empty());

    // A new run replaces a silence that an earlier one has left, and a failure ends only its own silence.
    let add = alertmanager.amtool.args("silence add --duration=1h --comment=earlier");
    add.args("--author=kup-play/w1 node=w1").run();
    add.args("--author=ops node=w2").run();
    let earlier = alertmanager.silences();
    let mut run = maintenance.args("-e '{\"fails\": true}'").start();
    drained.wait(&mut run);
    let current = alertmanager.silences();
    assert!(current.len() == 1 && current != earlier, "{earlier:?}, then {current:?}");
    drained.release();
    run.exits_with(2);
    assert_eq!(alertmanager.silenced(), ["w2"]);

    // On a slow machine, a short silence can end before it arrives. Alertmanager refuses it, and a longer one is tried.
    for seconds in (1..).map(|attempt| 3 * attempt) {
        alertmanager.write_hooks(&user, seconds);
        let mut run = maintenance.start();
        wait::until("the drain", || drained.is_reached() || run.status().is_some());
        if run.try_kill().is_none() {
            break;
        }
        run.end().assert_message("400");
    }
    wait::until("the silence to lapse", || alertmanager.silenced() == ["w2"]);
    assert_eq!(cluster.cordoned(), ["w1"]);
}
