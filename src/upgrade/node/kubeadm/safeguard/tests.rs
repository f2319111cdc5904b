//! Runs of a scripted kubeadm between the checks.

use std::cell::Cell;
use std::time::Duration;

use jiff::SignedDuration;
use serde_json::{Value as Json, json};

use super::*;
use crate::edits::file;
use crate::edits::record::FORMAT;
use crate::kubeadm::previous::RESUMABLE;
use crate::layout::ETCD;
use crate::testing::{FakeNode, is_killed};

const TARGET: Version = Version { major: 1, minor: 33, patch: 4 };
const FLAGS_FILE: &str = "/var/lib/kubelet/kubeadm-flags.env";

/// An API server that has the mark, unless a manifest names `/other`.
const KUBECTL: &str = r#"case "$*" in
        *" create "*)
            [ -e read-only ] && { echo 'Error from server (Forbidden)' >&2; exit 1; }
            sed -n 's/.*"mark": *"\([0-9a-f]*\)".*/\1/p' | tr -d '\n' | base64 > mark;;
        *" get --raw "*)
            grep -q '/other"' etc/kubernetes/manifests/*.yaml || exec cat mark
            echo 'secrets "kup-play-mark" not found' >&2; exit 1;;
        *" delete "*) rm -f mark;;
        esac"#;
/// A kubeadm that would write the file `rendered` for the kubelet.
const KUBEADM: &str = r#"for root; do :; done
        case "$*" in
        version*) echo v1.33.4;;
        *--help) cat "help-$5";;
        *kubelet-start*) mkdir -p "$root/var/lib/kubelet"; cp rendered "$root/var/lib/kubelet/config.yaml";;
        esac"#;

struct Upgrade {
    node: FakeNode,
    module: Kubeadm,
}

impl Upgrade {
    fn new(arguments: Json) -> Self {
        let node =
            FakeNode::new().with_program("kubectl", KUBECTL).with_program("kubeadm", KUBEADM);
        Self { node, module: serde_json::from_value(arguments).expect("arguments") }
    }

    /// Creates the upgrade of a worker whose kubelet has the edit `maxPods: 250`.
    fn on_worker() -> Self {
        let upgrade = Self::new(json!({"command": "node"}));
        let node = &upgrade.node;
        node.write(&file(KUBELET), "maxPods: 250\n");
        node.write("rendered", "maxPods: 250\n");

        let edit = Edit {
            component: KUBELET.to_owned(),
            path: vec!["maxPods".to_owned()],
            value: Some(json!(250)),
        };
        let record = Record {
            format: FORMAT,
            version: TARGET.to_string(),
            expected: vec![edit],
            files: render::live(node.root()),
            ..Record::default()
        };
        record::write(node.root(), PLANNED, &record).expect("write the record");
        upgrade
    }

    fn on_control_plane() -> Self {
        let upgrade = Self::new(json!({"command": "apply"}));
        upgrade.node.write_manifest(ETCD, "3.5.16-0", &["--data-dir=/data"]);
        upgrade.node.write_manifest(API_SERVER, "v1.32.3", &[]);
        upgrade
    }

    fn host(&self) -> Host<'_> {
        Host { root: self.node.root(), kill_kubeadm: &|| (), restart_kubelet: &|| () }
    }

    fn safeguard_on<'a>(&'a self, host: Host<'a>) -> Safeguard<'a> {
        Safeguard::with_host(host, self.node.context(), &self.module, TARGET).expect("a safeguard")
    }

    fn safeguard(&self) -> Safeguard<'_> {
        self.safeguard_on(self.host())
    }

    /// Runs a kubeadm that succeeds, and all checks.
    fn run(&self, kubeadm: impl FnOnce(&FakeNode)) -> Result<Finished, Failure> {
        let mut safeguard = self.safeguard();
        safeguard.run(|| {
            kubeadm(&self.node);
            Ok(())
        })?;
        safeguard.finish()
    }

    fn has_record(&self, name: &str) -> bool {
        self.node.path(record::DIRECTORY).join(name).exists()
    }

    fn files(&self) -> Texts {
        render::live(self.node.root())
    }
}

#[track_caller]
fn assert_reports(failure: &Failure, text: &str) {
    assert!(failure.to_string().contains(text), "{failure}");
}

#[test]
fn kubeadm_is_not_run_when_it_would_lose_an_edit() {
    let upgrade = Upgrade::on_worker();
    upgrade.node.write("rendered", "maxPods: 110\n");

    let failure = upgrade.run(|_| panic!("kubeadm must not run")).expect_err("must fail");

    assert_reports(&failure, "it would not write maxPods: 250 for the kubelet");
    assert!(!failure.changed && !upgrade.has_record(PREVIOUS));
}

#[test]
fn record_is_applied_when_the_edits_are_written() {
    let upgrade = Upgrade::on_worker();
    let flags = "KUBELET_KUBEADM_ARGS=\"--v=2\"\nHTTPS_PROXY=proxy\n";
    upgrade.node.write(FLAGS_FILE, flags);

    let finished = upgrade.run(|node| {
        node.write(&file(KUBELET), "maxPods: 250\nnew: true\n");
        node.write(FLAGS_FILE, "KUBELET_KUBEADM_ARGS=\"--v=2\"\n");
    });

    assert_eq!(finished, Ok(Finished::default()));
    assert_eq!(
        [PLANNED, PREVIOUS, APPLIED].map(|name| upgrade.has_record(name)),
        [false, false, true]
    );
    assert_eq!(upgrade.node.read(FLAGS_FILE), flags);
}

#[test]
fn files_are_restored_when_kubeadm_loses_an_edit() {
    let upgrade = Upgrade::on_worker();
    let before = upgrade.files();

    let finished = upgrade.run(|node| node.write(&file(KUBELET), "maxPods: 110\n"));

    let failure = finished.expect_err("must fail");
    assert_reports(&failure, "kubeadm has not written maxPods: 250 for the kubelet");
    assert_eq!(upgrade.files(), before);
    assert!(failure.changed && upgrade.has_record(PLANNED) && !upgrade.has_record(APPLIED));
}

#[test]
fn coredns_is_upgraded_when_the_data_remain() {
    let upgrade = Upgrade::on_control_plane();
    assert_eq!(upgrade.safeguard().skipped_phases(), ["addon"]);

    let finished = upgrade.run(|node| {
        assert_ne!(node.read("mark").trim(), "");
        node.write_manifest(API_SERVER, "v1.33.4", &[]);
    });

    assert_eq!(finished, Ok(Finished::default()));
    let commands = upgrade.node.commands();
    let position = |text: &str| commands.iter().position(|line| line.contains(text)).expect(text);
    assert!(position("phase addon kube-proxy") < position("phase addon coredns"));
    assert!(position("daemonset/kube-proxy") < position("upgrade node phase addon coredns"));
    assert!(!upgrade.node.path("mark").exists() && !upgrade.has_record(PREVIOUS));
}

#[test]
fn addons_are_skipped_when_the_task_leaves_them() {
    let upgrade = Upgrade::new(json!({"command": "apply", "addons": false}));
    assert_eq!(upgrade.safeguard().skipped_phases(), ["addon"]);

    let upgrade = Upgrade::new(json!({"command": "apply", "config": "/kubeadm.yaml"}));
    assert_eq!(upgrade.safeguard().skipped_phases(), [""; 0]);
}

#[test]
fn kubeadm_is_killed_when_etcd_has_other_data() {
    let upgrade = Upgrade::on_control_plane();
    let before = upgrade.files();
    let mut api_server = upgrade.node.start(API_SERVER);
    let (kill, killed) = mpsc::channel();
    let restarts = Cell::new(0);
    let host = Host {
        kill_kubeadm: &|| kill.send(()).expect("a receiver"),
        restart_kubelet: &|| restarts.set(restarts.get() + 1),
        ..upgrade.host()
    };

    let result = upgrade.safeguard_on(host).run(|| {
        upgrade.node.write_manifest(ETCD, "3.6.4-0", &["--data-dir=/other"]);
        killed.recv_timeout(Duration::from_secs(600)).expect("a signal");
        Err::<(), _>(Failure::new("killed"))
    });

    let failure = result.expect_err("must fail");
    assert_reports(&failure, "etcd has started with other data");
    assert_reports(&failure, "from /data to /other; both are kept");
    assert_reports(&failure, "the data can be read again");
    assert_eq!((upgrade.files(), restarts.get()), (before, 1));
    assert!(is_killed(&mut api_server), "its cache can have the other data");
}

#[test]
fn new_etcd_stays_when_it_has_converted_the_data() {
    let upgrade = Upgrade::on_control_plane();

    let finished = upgrade.run(|node| {
        node.write_manifest(ETCD, "3.6.4-0", &["--data-dir=/data"]);
        node.write_manifest(API_SERVER, "v1.33.4", &["--etcd-prefix=/other"]);
    });

    let failure = finished.expect_err("must fail");
    assert_reports(&failure, "the previous manifests are restored");
    assert_reports(&failure, "only etcd keeps its new version");
    assert!(failure.milestones.contains(&Milestone::Begun));
    let images = [ETCD, API_SERVER].map(|name| render::image(&upgrade.files(), name).expect(name));
    assert_eq!(images, ["etcd:3.6.4-0", "kube-apiserver:v1.32.3"]);
}

#[test]
fn interrupted_run_is_undone_only_within_an_hour() {
    for (age, is_undone) in [(SignedDuration::ZERO, true), (2 * RESUMABLE, false)] {
        let upgrade = Upgrade::on_control_plane();
        let before = upgrade.files();
        let mut interrupted = upgrade.safeguard();
        interrupted.begin().expect("begin");
        let mut previous = interrupted.previous.expect("a state");
        previous.began -= age;
        record::write(upgrade.node.root(), PREVIOUS, &previous).expect("write the state");
        upgrade.node.write_manifest(ETCD, "3.5.21-0", &["--data-dir=/other"]);

        let finished = upgrade.safeguard().finish();

        assert_eq!((finished.is_err(), upgrade.files() == before), (is_undone, is_undone));
        assert!(!upgrade.has_record(PREVIOUS));
    }
}

#[test]
fn state_is_kept_only_when_a_failed_kubeadm_has_changed_files() {
    for (tag, is_kept) in [("v1.32.3", false), ("v1.33.4", true)] {
        let upgrade = Upgrade::on_control_plane();

        let result = upgrade.safeguard().run(|| {
            upgrade.node.write_manifest(API_SERVER, tag, &[]);
            Err::<(), _>(Failure::new("kubeadm failed"))
        });

        assert_eq!(result, Err(Failure::new("kubeadm failed")));
        assert_eq!(
            [upgrade.has_record(PREVIOUS), upgrade.node.path("mark").exists()],
            [is_kept; 2]
        );
    }
}

#[test]
fn kubeadm_runs_with_a_warning_when_the_mark_is_refused() {
    let upgrade = Upgrade::on_control_plane();
    upgrade.node.write("read-only", "");
    let mut safeguard = upgrade.safeguard();

    assert_eq!(safeguard.run(|| Ok("output")), Ok("output"));

    let warning = safeguard.warning.expect("a warning");
    assert!(warning.contains("not checked") && warning.contains("Forbidden"), "{warning}");
}

#[test]
fn held_coredns_stays_due_until_it_is_released() {
    let mut upgrade = Upgrade::on_control_plane();
    upgrade.module.hold_coredns.0 = true;
    upgrade.node.write("help-coredns", "");
    let upgrades_of_coredns = || {
        upgrade.node.commands().iter().filter(|command| command.contains("addon coredns")).count()
    };

    let finished = upgrade.run(|node| node.write_manifest(API_SERVER, "v1.33.4", &[]));
    let repeated = upgrade.safeguard().finish();

    let held = Ok(Finished { changed: false, holds_coredns: true, holds_proxy: false });
    assert_eq!([&finished, &repeated], [&held; 2]);
    assert_eq!((upgrades_of_coredns(), upgrade.has_record(PREVIOUS)), (0, true));

    assert_eq!([(); 2].map(|()| upgrade.safeguard().release_coredns()), [Ok(true), Ok(false)]);
    assert_eq!((upgrades_of_coredns(), upgrade.has_record(PREVIOUS)), (1, false));
}

#[test]
fn addon_gets_the_patches_when_its_phase_has_the_flag() {
    for (flag, is_passed) in [("--patches string", true), ("--dry-run", false)] {
        let upgrade = Upgrade::new(json!({"command": "apply", "patches": "/patches"}));
        upgrade.node.write("help-kube-proxy", &format!("Flags:\n      {flag}   Text\n"));

        assert_eq!(upgrade.safeguard().addons().upgrade("kube-proxy"), Ok(()));

        let phase = upgrade.node.commands().pop().expect("a command");
        assert_eq!(phase.contains("--patches=/patches"), is_passed, "{phase}");
    }
}
