//! The clusters, apps and people of a sequence, with the test's own knowledge of what is broken.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use serde_json::{Value as Json, json};

use super::events::{Event, SPARE};
use super::generator::{App, Command, Ending, Reaction, Step};
use crate::cluster::{self, Call, Cluster, Hold, Hosts, Kind, Mode, Moment, Proxy, number, wait};
use crate::support::run::{Output, Run};
use crate::support::test::Test;
use crate::support::versions::{new, old};

const NODES: [&str; 3] = ["cp1", "w1", "w2"];

/// Holds a run after a node if the test has asked for that. With a broken app, the run then waits no longer for anything.
const HOOK: &str = "
- when: kup.is_upgrading and kup_play_cluster != 'other'
  block:
    - shell: cd CONTROL; mv armed reached; while [ -e reached ] && kill -0 $PPID; do sleep 0.1; done; ! rm fail
      delegate_to: localhost
      become: false
      when: \"'CONTROL/armed' is file\"
    - {set_fact: {ready_timeout: 0, guard_timeout: 0}, delegate_to: '{{ item }}', delegate_facts: true, loop: '{{ groups.all }}', when: \"'CONTROL/broken' is file\"}
";

pub(super) struct World {
    pub cluster: Cluster,
    pub hosts: Hosts,
    /// The nodes that have not left.
    pub nodes: Vec<&'static str>,
    /// The way to the API for a run with an event.
    pub proxy: Proxy,
    /// The second wave of the fleet.
    other: Option<(Cluster, Hosts, Test)>,
    /// The operator, and a colleague.
    pub users: [Test; 2],
    pub broken: BTreeSet<App>,
    deleted: BTreeSet<App>,
    pub has_backup: bool,
    /// Whether a killed run can have left its lock.
    has_stale_lock: bool,
    /// Whether `--to minor` means the new version to the fleet.
    pub counts_to_new: bool,
}

/// A command that has ended.
pub(super) struct Ended {
    pub user: Test,
    pub output: Output,
    /// The ending, if the run has got that far.
    pub ending: Ending,
    /// The event, under the same condition.
    pub event: Option<Event>,
}

impl World {
    pub(super) fn start(has_fleet: bool) -> Self {
        let (cluster, hosts) = Cluster::with_hosts(&NODES);
        cluster.deploy(cluster::App::new("shop").with_service());
        let mut template = cluster::App::new("agent").template();
        template["spec"]["nodeSelector"] = json!({"agent": "y"});
        cluster.apply(
            &json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "agent"},
            "spec": {"selector": {"matchLabels": {"app": "agent"}}, "template": template}}),
        );

        let other = has_fleet.then(|| {
            let (cluster, hosts) = Cluster::with_hosts(&["cp1"]);
            let owner = hosts.user(&cluster);
            (cluster, hosts, owner)
        });
        let users = [(); 2].map(|()| {
            let user = hosts.user(&cluster);
            let notifications = json!([{"command": format!("cat >'{}'", user.path("notified").display()), "events": ["end"]}]);
            let settings = json!({"notifications": notifications, "hooks_dir": user.path("hooks")});
            user.hook("after_node", &HOOK.replace("CONTROL", &user.directory().display().to_string()))
                .file("node.yml", "- debug:\n")
                .file("group_vars/all.yml", settings.to_string())
                .file("fleet/group_vars/all.yml", settings.to_string())
                .file("fleet/main.ini", user.read("inventory") + "wave=1\n");
            if let Some((.., owner)) = &other {
                user.file("fleet/other.ini", owner.read("inventory") + "wave=2\n");
            }
            user
        });

        let world = Self {
            nodes: NODES.into(),
            proxy: cluster.proxy(Mode::Forward),
            cluster,
            hosts,
            other,
            users,
            broken: BTreeSet::new(),
            deleted: BTreeSet::new(),
            has_backup: false,
            has_stale_lock: false,
            counts_to_new: true,
        };
        world.set_working(App::Agent, true);
        world
    }

    /// Returns the oldest and the newest version of a node's kubelet and components.
    pub(super) fn range(&self) -> (String, String) {
        let hosts = self.nodes.iter().map(|name| self.hosts.host(name)).collect::<Vec<_>>();
        let all = || hosts.iter().flat_map(|host| host.components.values().chain([&host.kubelet]));
        (all().min().expect("a version").clone(), all().max().expect("a version").clone())
    }

    pub(super) fn is_untouched(&self) -> bool {
        self.range().1 == number(old())
    }

    pub(super) fn is_upgraded(&self) -> bool {
        self.range().0 == number(new())
    }

    pub(super) fn is_fleet_upgraded(&self) -> bool {
        self.is_upgraded() && self.other.as_ref().is_none_or(|(_, hosts, _)| hosts.is_upgraded())
    }

    /// Returns what a run that changes nothing leaves as it is.
    pub(super) fn fingerprint(&self) -> Vec<String> {
        let nodes = NODES.map(|name| {
            let host = self.hosts.host(name);
            format!("{name}: {:?} {:?} {}", host.components, host.packages, host.kubelet)
        });
        let pods = ["shop", "agent"].into_iter().flat_map(|app| self.cluster.pods(app));
        let restarts = self.hosts.callers("systemd");
        nodes.into_iter().chain(pods.map(|pod| pod.uid)).chain(restarts).collect()
    }

    /// Returns the versions on the hosts that are still nodes, by host.
    pub(super) fn versions(&self) -> BTreeMap<&'static str, String> {
        let describe = |name| {
            let host = self.hosts.host(name);
            format!("{:?} {:?} {}", host.components, host.packages, host.kubelet)
        };
        self.nodes.iter().map(|name| (*name, describe(name))).collect()
    }

    /// Returns the repositories of these hosts, the marks of runs on their Nodes, and kubeadm's configuration.
    pub(super) fn traces(&self) -> BTreeMap<&'static str, String> {
        let describe = |name| {
            let node = self.cluster.get(Kind::NODE, name);
            format!(
                "{} {} {}",
                self.hosts.host(name).repository,
                node["metadata"]["labels"],
                node["metadata"]["annotations"]
            )
        };
        let configuration =
            self.cluster.get(Kind::CONFIG_MAP, "kube-system/kubeadm-config")["data"].to_string();
        self.nodes
            .iter()
            .map(|name| (*name, describe(name)))
            .chain([("kubeadm", configuration)])
            .collect()
    }

    pub(super) fn react(&mut self, reaction: Reaction) {
        match reaction {
            Reaction::Nothing => return,
            Reaction::Repair => self.broken.iter().for_each(|app| self.set_working(*app, true)),
            Reaction::Delete => {
                for app in &self.broken {
                    match app {
                        App::Shop => self.cluster.delete(Kind::DEPLOYMENT, "shop"),
                        App::Agent => self.cluster.delete(Kind::DAEMON_SET, "agent"),
                    }
                }
                self.deleted.extend(&self.broken);
            }
        }
        self.broken.clear();
    }

    fn set_working(&self, app: App, works: bool) {
        let cluster = &self.cluster;
        match app {
            App::Shop => {
                if works {
                    cluster.release("shop");
                } else {
                    cluster.hold("shop", Hold::Unready);
                }
                cluster.wait_for(Kind::DEPLOYMENT, "shop", |shop| {
                    shop["status"]["availableReplicas"].is_null() != works
                });
                cluster.wait_for_endpoints("shop", usize::from(works));
            }
            App::Agent => {
                let labels = json!({"agent": works.then_some("y")});
                cluster.patch(Kind::NODE, "w1", json!({"metadata": {"labels": labels}}));
                cluster.wait_for_daemons("agent", usize::from(works));
            }
        }
    }

    /// Runs the command of a step, and lets its fault happen.
    pub(super) fn run(&mut self, step: Step) -> Ended {
        let user = self.users[usize::from(step.is_elsewhere)].clone();
        if let Some((event, calls)) = step.event {
            return self.run_with_event(user, step.command, event, calls);
        }
        let breaks = step.breaks.filter(|app| !self.deleted.contains(app));
        let has_hook = step.command.upgrades();
        for file in ["notified", "broken"] {
            fs::remove_file(user.path(file)).ok();
        }
        if has_hook {
            user.file("armed", "");
        }
        let other = self.other.as_ref().map(|(_, hosts, _)| hosts.clone());
        let other = other.filter(|_| step.ending == Ending::OtherFails);
        other.iter().for_each(|hosts| {
            hosts.fail(Call {
                turn: hosts.callers("kubeadm").len(),
                ..Call::first("cp1", "kubeadm")
            });
        });

        let mut run = self.command(&user, step.command).start();
        let mut ending = Ending::Continues;
        wait::until("the hook or the end", || {
            user.path("reached").exists() || run.status().is_some()
        });
        if user.path("reached").exists() {
            if let Some(app) = breaks {
                self.set_working(app, false);
                self.broken.insert(app);
                user.file("broken", "");
            }
            ending = self.end_run(&mut run, &user, step.ending);
        }

        let output = run.end();
        fs::remove_file(user.path("armed")).ok();
        self.has_stale_lock |= ending == Ending::Killed;
        if other.is_some_and(|hosts| hosts.has_failed()) {
            ending = Ending::OtherFails;
        }
        Ended { user, output, ending, event: None }
    }

    fn run_with_event(
        &mut self,
        user: Test,
        command: Command,
        event: Event,
        calls: usize,
    ) -> Ended {
        for file in ["notified", "broken"] {
            fs::remove_file(user.path(file)).ok();
        }
        event.prepare(self);
        if matches!(event, Event::ApiStalls | Event::ApiIsCut) {
            user.through(&self.proxy);
        }
        let test = match command {
            Command::Maintenance => {
                self.with_lock(user.args("maintenance --yes -e node_tasks=node.yml"))
            }
            _ => self.command(&user, command),
        };
        // These time limits have to expire.
        let test = match event {
            Event::BadDeploy | Event::AppCrashes => {
                test.args("-e ready_timeout=45 -e guard_timeout=45 -e precheck_settle=0")
            }
            _ => test,
        };

        let earlier = self.hosts.calls().len();
        self.hosts.continue_until(Some(Moment::After(calls)));
        let mut run = test.start();
        wait::until("the moment of the event", || {
            self.hosts.is_paused() || event.is_awaited(self) || run.status().is_some()
        });
        let happens = run.status().is_none();
        if happens {
            event.happen(self);
        }
        self.hosts.continue_until(None);
        let output = run.end();
        println!("the run has made {} calls", self.hosts.calls().len() - earlier);

        if happens || !matches!(event, Event::NodeJoins | Event::Cordon(_)) {
            event.undo(self);
        }
        self.has_stale_lock |= happens && event == Event::ApiIsCut;
        Ended { user, output, ending: Ending::Continues, event: happens.then_some(event) }
    }

    /// Lets a command take over the lock, if a run can have left it.
    fn with_lock(&self, test: Test) -> Test {
        if self.has_stale_lock { test.arg("--break-lock=always") } else { test }
    }

    fn end_run(&self, run: &mut Run, user: &Test, ending: Ending) -> Ending {
        match ending {
            Ending::Continues | Ending::OtherFails => {}
            Ending::HookFails => drop(user.file("fail", "")),
            Ending::Stopped => drop(self.hosts.user(&self.cluster).arg("stop").run()),
            Ending::Interrupted => run.signal("INT"),
            Ending::Killed => run.kill(),
        }
        fs::remove_file(user.path("reached")).expect("the hook's file");
        if ending == Ending::OtherFails { Ending::Continues } else { ending }
    }

    fn command(&self, user: &Test, command: Command) -> Test {
        let version = number(new());
        let upgrade = user.args("upgrade --yes --to").arg(version);
        let playbook = |name: &str| user.arg(name).arg(format!("-ekube_version={version}"));
        let fleet = user.without_env("K8S_AUTH_KUBECONFIG").without_env("ANSIBLE_INVENTORY");
        let fleet = fleet.args("upgrade --yes --clusters fleet --to");

        let test = match command {
            Command::Upgrade => upgrade,
            Command::ControlPlanePlaybook => playbook("upgrade-cp.yml"),
            Command::WorkerPlaybook => playbook("upgrade-worker.yml"),
            Command::ControlPlaneTags => upgrade.args("--tags precheck,backup,upgrade-cp"),
            Command::WithoutVerification => upgrade.args("--skip-tags verify"),
            Command::Part => upgrade.args("--limit cp1,w1"),
            Command::Fleet => fleet.arg(if self.counts_to_new { "minor" } else { version }),
            Command::FleetBackup => fleet.arg(version).args("--tags backup"),
            Command::Backup => user.arg("backup"),
            Command::BackupTag => upgrade.args("--tags backup"),
            Command::Verify => user.arg("verify"),
            Command::VerifyPlaybook => user.arg("verify.yml"),
            Command::Maintenance => {
                let worker = if self.nodes.contains(&SPARE) { SPARE } else { "w1" };
                user.args("maintenance --yes -e node_tasks=node.yml --limit").arg(worker)
            }
            Command::Rollback => user.args("rollback --yes"),
        };
        // A run that has to fail need not wait for that.
        let is_doomed = !self.broken.is_empty() && (command.upgrades() || command.verifies());
        let test = if is_doomed {
            test.args("-e ready_timeout=0 -e guard_timeout=0 -e precheck_settle=0")
        } else {
            test
        };
        // That command takes no lock.
        if command == Command::Verify { test } else { self.with_lock(test) }
    }

    pub(super) fn status(user: &Test) -> Json {
        user.args("status --no-hosts --format json").start().end().json()
    }
}
