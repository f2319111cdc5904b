//! Edited copies of the playbooks on scripted hosts: docs/testing.md.

mod generator;

use self::generator::{Change, find};
use crate::cluster::{Cluster, Hosts};
use crate::generated::seeds;
use crate::support::run::Output;
use crate::support::test::Test;
use crate::support::versions::{new, old};

/// Keeps a run short that waits for a step which is gone.
const LIMITS: &str = "-e ready_timeout=10 -e guard_timeout=10 -e drain_timeout=10";

fn copy(cluster: &Cluster, hosts: &Hosts) -> Test {
    let user = hosts.user(cluster);
    user.arg("init").run();
    user
}

/// Tries a copy as its owner would. Returns the way in which the edit is safe, or else the run that shows that it is not.
fn judge(user: &Test, hosts: &Hosts) -> Result<&'static str, Output> {
    let commands = [(user.upgrade(), new()), (user.args("rollback --yes"), old())];
    for (command, version) in commands {
        let command = command.args(LIMITS);
        if !command.arg("--check").start().end().is_success() {
            return Ok("--check refuses");
        }

        let output = command.start().end();
        if output.is_success() && output.contains("waived") {
            return Ok("the summary names a missing protection");
        }
        if !output.is_success()
            || !hosts.has_version(version)
            || !hosts.take_violations().is_empty()
        {
            return Err(output);
        }
    }
    Ok("the upgrade and its rollback work")
}

#[test]
#[ignore = "each seed takes a cluster of its own"]
fn edit_works_or_is_refused_or_is_named() {
    let mut failed = Vec::new();
    for seed in seeds(&[0, 1, 2]) {
        let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
        let user = copy(&cluster, &hosts);
        let Some(edit) = generator::all(&user).into_iter().nth(seed as usize) else { break };
        edit.apply(&user);

        match judge(&user, &hosts) {
            Ok(verdict) => println!("seed {seed}, {edit}: {verdict}"),
            Err(output) => {
                println!("seed {seed}, {edit}: FAILS\n{output}");
                failed.push(seed);
            }
        }
    }
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

#[test]
fn removed_steps_stay_away_and_handlers_precede_the_uncordon() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "w1"]);
    let user = copy(&cluster, &hosts);
    // The steps that can go, according to the copy's README.
    for (file, step) in [
        ("upgrade.yml", "precheck.yml"),
        ("upgrade.yml", "download.yml"),
        ("upgrade.yml", "trial.yml"),
        ("upgrade-cp.yml", "edits.yml"),
        ("upgrade-worker.yml", "edits.yml"),
        ("tasks/node.yml", "Wait until these nodes can be taken down"),
        ("tasks/node.yml", "node-test.yml"),
    ] {
        find(&user, file, step, Change::Remove).apply(&user);
    }
    find(&user, "kubeadm/kubelet.yml", "Restart the kubelet", Change::AddStep).apply(&user);

    let output = user.args("upgrade.yml -e").arg(format!("kube_version={}", new())).run();

    hosts.assert_version(new());
    assert_eq!(hosts.callers("trial_host"), [""; 0]);
    output.assert_no_message("Measure what works on the node");
    for step in ["trial", "node test"] {
        output.assert_message(&format!("{step}: not a step of the playbooks that ran"));
    }
    let (_, workers) = output.stdout.split_once("PLAY [Upgrade the workers]").expect("the play");
    let (drained, _) =
        workers.split_once("Restore the node's scheduling state").expect("the uncordon");
    assert!(drained.contains("RUNNING HANDLER [My handler]"), "{output}");
}
