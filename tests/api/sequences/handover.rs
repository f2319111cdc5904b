//! A run is killed, a second person on another machine steps in, and then its owner resumes it.

use super::generator::{Handover, Help, Work};
use super::world::World;
use super::{follow, require};
use crate::cluster::{Moment, wait};
use crate::resumes::restore_of_backup;
use crate::support::versions::{new, number};

/// Modules that change a host in a way that its versions may not show.
const STEPS: [&str; 3] = ["kubeadm", "static_pods", "systemd"];

pub(super) fn check(handover: Handover) -> Result<(), String> {
    println!("{handover:?}");
    let Handover { work, calls, help, has_lock_files } = handover;
    let world = World::start(false);
    if has_lock_files {
        world.hosts.enable_lock_files();
    }
    let [owner, colleague] = &world.users;

    let upgrade = format!("upgrade --to {}", number(new()));
    let words = match work {
        Work::Upgrade => upgrade.clone(),
        Work::Rollback => {
            owner.args(&upgrade).arg("--yes").run();
            "rollback".to_owned()
        }
        Work::Restore => restore_of_backup(owner),
        Work::Maintenance => "maintenance -e node_tasks=node.yml".to_owned(),
    };
    world.hosts.continue_until(Some(Moment::After(calls)));
    let mut run = owner.args(&words).arg("--yes").start();
    wait::until("the moment of the kill", || world.hosts.is_paused() || run.status().is_some());
    let has_ended = run.try_kill().is_some();
    world.hosts.continue_until(None);
    if has_ended {
        println!("the run has ended before its kill");
        return Ok(());
    }

    let helping = match (help, work) {
        (Help::Looks, _) => "backup",
        (Help::Undoes, Work::Upgrade) => "rollback",
        (Help::Undoes, Work::Rollback) => &upgrade,
        (Help::Repeats | Help::Undoes, _) => &words,
    };
    let killed = state(&world);
    let helped = colleague.args(helping).arg("--break-lock=always");
    let helped = if help == Help::Looks { helped } else { helped.arg("--yes") }.start().end();
    let before = state(&world);
    let is_outdated = help != Help::Looks && before != killed;
    println!("{helping}: exit status {:?}, outdates the run: {is_outdated}", helped.code);

    let works = world.hosts.host("cp1").member.stopped.is_empty();
    let restores = world.hosts.host("cp1").member.restored;
    let resumed = owner.args("resume --in-doubt run").start().end();
    let text = resumed.unwrapped();
    if is_outdated {
        let is_refused = !resumed.is_success() && text.contains("has changed the cluster since");
        require!("stale resume", is_refused && state(&world) == before, "{resumed}");
    } else if work == Work::Restore && works {
        let now = world.hosts.host("cp1").member;
        require!("old consent", now.stopped.is_empty() && now.restored == restores, "{resumed}");
    } else if help == Help::Looks {
        require!("true failure", resumed.is_success(), "{resumed}");
    }

    // Where the work is still needed, the printed command does it.
    if is_outdated && help == Help::Undoes && matches!(work, Work::Upgrade | Work::Rollback) {
        let next = owner.args("report --format json").run().json()["next"][0]["command"].take();
        let next = next.as_str().unwrap_or_default();
        require!("advice", text.contains(&format!("start afresh: {next}")), "{next}\n{resumed}");
        follow(owner, next)?;
        let has_arrived =
            if work == Work::Upgrade { world.is_upgraded() } else { world.is_untouched() };
        require!("advice", has_arrived, "{next}");
    }
    Ok(())
}

/// Returns what a run that changes nothing leaves as it is.
fn state(world: &World) -> Vec<String> {
    let steps = STEPS.into_iter().flat_map(|module| world.hosts.callers(module));
    world.fingerprint().into_iter().chain(steps).collect()
}
