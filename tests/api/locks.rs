//! The cluster lock: the Lease, and the files on scripted hosts.

use serde_json::json;

use crate::budgets::blocked_cluster;
use crate::cluster::{Breakpoint, Cluster, Kind, LOCK, Mode, wait};
use crate::cordons::start_until_cordon;
use crate::drains::DRAIN;
use crate::support::journal::records;
use crate::support::test::Test;

#[test]
fn second_run_is_refused_while_holder_is_alive() {
    let cluster = blocked_cluster();
    let holder = start_until_cordon(&cluster, &cluster.play("w1", DRAIN));
    let tasks = "
        - shell: echo before >> log
        - kubectl_drain: {state: drained}
        - shell: echo drained >> log";
    let second = cluster.play("w1", tasks).code(4);

    second.run().assert_message("cannot lock the cluster: ");
    // Its first task does not need the lock.
    assert_eq!(second.read("log"), "before\n");
    second.arg("--break-lock").run().assert_message("wait until that run has finished");

    cluster.allow_evictions("web");
    holder.exits_with(0);
    cluster.assert_restored();
}

#[test]
fn lock_is_taken_over_from_unresponsive_holder() {
    let cluster = blocked_cluster();
    let mut holder = cluster.play("w1", DRAIN).start();
    holder.wait_for_message("PodDisruptionBudget default/web");
    holder.signal("STOP");
    // The taint tells other users when the node was cordoned.
    cluster.wait_for(Kind::NODE, "w1", |node| node["spec"]["taints"][0]["timeAdded"].is_string());
    // The Lease would otherwise have to be watched for half a minute.
    cluster.patch(Kind::LEASE, LOCK, json!({"spec": {"leaseDurationSeconds": 1}}));
    let user = cluster.user();
    let drain = user.tasks("w1", DRAIN);

    drain.code(4).run().assert_message("use --break-lock to take over the lock");

    cluster.allow_evictions("web");
    let output = drain.arg("--break-lock").run();
    output.assert_message("because it was unresponsive");
    // The node is restored without the journal of the holder.
    output.assert_message("had left node w1 cordoned; its scheduling state was restored");
    user.arg("show").run().assert_message("took over the cluster lock from");

    holder.signal("CONT");
    holder.exits_with(4).assert_message("lost the cluster lock to another run");
    cluster.assert_restored();
}

#[test]
fn cordon_stays_when_a_task_fails_just_after_the_lock_was_taken() {
    let cluster = Cluster::start();
    let user = cluster.user();
    let drained = Breakpoint::new(&user);
    let tasks = format!("- kubectl_drain: {{state: drained}}\n{}- fail:", drained.task());
    let mut holder = user.tasks("w1", &tasks).start();
    drained.wait(&mut holder);

    cluster.patch(Kind::LEASE, LOCK, json!({"spec": {"holderIdentity": "colleague@elsewhere"}}));
    drained.release();

    holder.exits_with(4).assert_message("lost the cluster lock to another run");
    assert_eq!(cluster.cordoned(), ["w1"], "the node belongs to the other run");
}

#[test]
fn holder_stops_when_lock_is_taken_by_force() {
    let cluster = blocked_cluster();
    let holder = start_until_cordon(&cluster, &cluster.play("w1", DRAIN));

    let mut forced = cluster.play("w1", DRAIN).arg("--break-lock=always").start();
    forced.wait_for_message("PodDisruptionBudget default/web");

    holder.exits_with(4).assert_message("lost the cluster lock to another run");
    assert_eq!(cluster.cordoned(), ["w1"], "the node belongs to the other run");
    cluster.allow_evictions("web");
    forced.exits_with(0).assert_message("by force");
    cluster.assert_restored();
}

#[test]
fn runs_without_the_api_meet_in_any_order_of_hosts() {
    let (cluster, hosts) = Cluster::with_hosts(&["cp1", "cp2"]);
    hosts.enable_lock_files();
    let (first, second) = (hosts.user(&cluster), hosts.user(&cluster));
    let inventory = second.read("inventory");
    let mut lines: Vec<_> = inventory.lines().collect();
    lines.swap(1, 2);
    let lock = "- {lock_cluster: , become: true}\n";
    let second = second.file("inventory", lines.join("\n")).tasks("cp2", lock);
    let proxy = cluster.proxy(Mode::Disconnect);

    let locked = Breakpoint::new(&first);
    let tasks = format!("{lock}{}", locked.task());
    let mut holder = first.through(&proxy).tasks("cp1", &tasks).start();
    locked.wait(&mut holder);
    second.through(&proxy).code(4).run().assert_message("has held the lock since");

    // A host that is off at the end of a run keeps its file, which locks nobody out once it has expired.
    hosts.set_cut("cp2", true);
    locked.release();
    holder.exits_with(0).assert_no_message("cannot release");
    hosts.set_cut("cp2", false);
    let file = hosts.lock_file("cp2");
    let text = std::fs::read(&file).expect("the file");
    let mut left: serde_json::Value = serde_json::from_slice(&text).expect("JSON");
    left["heartbeat"] = json!(0);
    std::fs::write(&file, left.to_string()).expect("cannot write the file");
    hosts.user(&cluster).tasks("cp1", lock).run().assert_no_message("took over");
    assert!(!file.exists());

    // The holder was killed a moment ago, on another machine.
    left["holder"] = json!("ann@laptop r1");
    left["heartbeat"] = json!(jiff::Timestamp::now().as_second() + 3600);
    std::fs::write(&file, left.to_string()).expect("cannot write the file");
    let mut breaker = second.through(&proxy).arg("--break-lock").start();
    breaker.wait_for_message("for a heartbeat of ann@laptop");
    left["heartbeat"] = json!(0);
    // The run is reading the file.
    let next = file.with_extension("next");
    std::fs::write(&next, left.to_string()).expect("cannot write the file");
    std::fs::rename(next, &file).expect("cannot replace the file");
    breaker.exits_with(0).assert_message("because it was unresponsive");
}

#[test]
fn one_of_two_simultaneous_runs_gets_the_lock_each_time() {
    let cluster = Cluster::start();
    let users = [(); 2].map(|()| cluster.user());
    // The winner keeps the lock until the other run has exited.
    let locked = users.each_ref().map(Breakpoint::new);
    let commands = [0, 1].map(|index| {
        users[index].tasks("w1", &format!("- lock_cluster:\n{}", locked[index].task()))
    });

    for _ in 0..20 {
        let mut runs = Vec::from(commands.each_ref().map(Test::start));
        let loser = wait::for_ok("the refusal of one run", || {
            assert!(!locked.iter().all(Breakpoint::is_reached), "both runs have the lock");
            runs.iter_mut().position(|run| run.status().is_some()).ok_or_else(String::new)
        });
        runs.remove(loser).exits_with(4).assert_message("nothing was changed");
        let records = records(&users[loser].journal());
        assert!(records.iter().all(|record| record["record"] != "begun"), "{records:#?}");

        let mut winner = runs.remove(0);
        locked[1 - loser].wait(&mut winner);
        locked[1 - loser].release();
        winner.exits_with(0);
        cluster.assert_restored();
    }
}
