//! Generated sequences of commands with faults, on scripted hosts: docs/testing.md. The test's own model says what each has to report.

mod events;
mod generator;
mod handover;
mod world;

use std::collections::BTreeMap;

use serde_json::Value as Json;

use crate::cluster::number;
use crate::generated::seeds;
use crate::support::test::Test;
use crate::support::versions::new;
use events::Event;
use generator::{App, Command, Ending, Reaction, Sequence, Step};
use world::{Ended, World};

const SAMPLE: [u64; 2] = [1, 4];

/// Returns an error with the name of a rule unless a condition holds.
macro_rules! require {
    ($rule:literal, $condition:expr, $($evidence:tt)+) => {
        if !$condition {
            return Err(format!("{}: {}", $rule, format!($($evidence)+)));
        }
    };
}
use require;

#[test]
fn each_run_tells_the_truth() {
    let mut failed = Vec::new();
    for seed in seeds(&SAMPLE) {
        println!("\nseed {seed}");
        let violations = match generator::generate(seed) {
            Sequence::Steps(steps) => check(&steps),
            Sequence::Handover(handover) => Vec::from_iter(handover::check(handover).err()),
        };
        for violation in &violations {
            println!("seed {seed} violates the rule {violation}");
        }
        if violations.is_empty() {
            println!("seed {seed} passes");
        } else {
            failed.push(seed);
        }
    }
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
}

#[test]
fn single_playbooks_fail_for_an_app_that_they_have_broken() {
    assert_holds(&[
        Step::new(Command::ControlPlanePlaybook),
        // The app then breaks after the last node, so that no gate follows.
        Step::new(Command::WorkerPlaybook).with_fault(None, Ending::HookFails),
        Step::new(Command::WorkerPlaybook).with_fault(Some(App::Agent), Ending::Continues),
        Step { is_elsewhere: true, ..Step::new(Command::VerifyPlaybook) },
    ]);
}

#[test]
fn second_try_fails_after_a_hook_has_left_an_app_broken() {
    assert_holds(&[
        Step::new(Command::Upgrade).with_fault(Some(App::Shop), Ending::HookFails),
        Step { is_elsewhere: true, ..Step::new(Command::Upgrade) },
    ]);
}

#[test]
fn repeated_fleet_completes_its_upgrade() {
    assert_holds(&[
        Step::new(Command::FleetBackup),
        Step::new(Command::Fleet).with_fault(None, Ending::OtherFails),
        Step::new(Command::Fleet),
    ]);
}

#[test]
fn failure_names_the_pod_of_a_stuck_rollout() {
    assert_holds(&[Step::new(Command::Upgrade).with_event(Event::BadDeploy, 100)]);
}

#[track_caller]
fn assert_holds(steps: &[Step]) {
    let violations = check(steps);
    assert!(violations.is_empty(), "violates the rule {}", violations.join("\nviolates the rule "));
}

/// Returns all violations, because one about a reader could hide a wrong exit status of a later command.
fn check(steps: &[Step]) -> Vec<String> {
    let mut world = World::start(steps.iter().any(|step| step.command.is_of_fleet()));
    let mut violations = Vec::new();
    // The last upgrade, unless it has succeeded or was rolled back.
    let mut unfinished = None;
    for step in steps {
        world.react(step.before);
        let command = possible(&world, step.command);
        let step = Step { command, event: step.event.filter(|_| command == step.command), ..*step };
        println!("{step:?}");

        let ended = run(&mut world, step, &mut violations);
        if step.is_repeated && step.command.upgrades() && ended.output.is_success() {
            let repetition = check_repetition(&mut world, step, &mut violations);
            violations.extend(repetition.err());
        }
        if step.command.upgrades() || step.command == Command::Rollback {
            unfinished = (!ended.output.is_success()).then_some((step, ended));
        }
    }

    if let Some((step, ended)) = unfinished.filter(|_| violations.is_empty()) {
        world.react(Reaction::Repair);
        let asks_status = steps.len().is_multiple_of(2);
        violations.extend(check_advice(&mut world, step, &ended, asks_status).err());
    }
    violations
}

/// Returns the command, or another one if a person would not give it now.
fn possible(world: &World, command: Command) -> Command {
    let has_control_plane = world.hosts.host("cp1").kubelet == number(new());
    match command {
        Command::WorkerPlaybook if !has_control_plane => Command::ControlPlanePlaybook,
        Command::Rollback if world.is_untouched() || !world.has_backup => Command::Backup,
        command => command,
    }
}

fn run(world: &mut World, step: Step, violations: &mut Vec<String>) -> Ended {
    let command = step.command;
    let was_untouched = world.is_untouched();
    let before = [world.versions(), world.traces()];
    let ended = world.run(step);
    if !command.is_of_fleet() && ended.ending != Ending::Killed {
        violations.extend(check_cause(&ended).err());
        violations.extend(check_last_line(world, &ended, &before).err());
    }

    let is_single = matches!(command, Command::ControlPlanePlaybook | Command::WorkerPlaybook);
    if was_untouched && !world.is_untouched() {
        world.has_backup = !is_single;
        world.counts_to_new &= command == Command::Fleet;
    }
    world.counts_to_new &= !(world.is_fleet_upgraded() && ended.output.is_success());

    let readers = match command.is_of_fleet() {
        true => check_table(world, command, &ended),
        false => check_readers(world, &ended),
    };
    violations.extend(check_exit(world, command, &ended).err().into_iter().chain(readers.err()));
    let unsafe_steps = world.hosts.take_violations();
    if !unsafe_steps.is_empty() && !is_single {
        violations.push(format!("safe steps: {unsafe_steps:?}"));
    }
    ended
}

/// No upgrade or verification succeeds while an app is broken, and nothing fails without a reason.
fn check_exit(world: &World, command: Command, ended: &Ended) -> Result<(), String> {
    let Ended { output, ending, .. } = ended;
    let has_to_fail = !world.broken.is_empty() && (command.upgrades() || command.verifies())
        || matches!(ending, Ending::HookFails | Ending::Killed | Ending::OtherFails);
    // A request to stop has no effect after the last batch.
    let may_fail = *ending != Ending::Continues
        || ended.event.and_then(Event::harm).is_some()
        || command.verifies() && !world.is_untouched() && !world.is_upgraded();

    match output.is_success() {
        true => require!("true success", !has_to_fail, "broken: {:?}\n{output}", world.broken),
        false if ended.event.is_some() => require!("harmless event", may_fail, "{output}"),
        false => require!("true failure", has_to_fail || may_fail, "{output}"),
    }
    Ok(())
}

/// The first three lines of the error name the object and the cause of the event.
fn check_cause(ended: &Ended) -> Result<(), String> {
    let output = &ended.output;
    let harm = ended.event.and_then(Event::harm).filter(|_| !output.is_success());
    let Some((object, causes)) = harm else { return Ok(()) };

    let lines = output.stderr.lines().skip_while(|line| !line.starts_with("  failed "));
    let error = lines.take(3).collect::<Vec<_>>().join(" ");
    require!(
        "cause",
        error.contains(object) && causes.iter().any(|cause| error.contains(cause)),
        "{output}"
    );
    Ok(())
}

/// The last line of a run that has not finished is true. `before` has the versions and the traces from before the run.
fn check_last_line(
    world: &World,
    ended: &Ended,
    before: &[BTreeMap<&str, String>; 2],
) -> Result<(), String> {
    let output = &ended.output;
    let line = output.stderr.lines().last().filter(|_| !output.is_success()).unwrap_or_default();
    let is_same = |now: BTreeMap<&str, String>, then: &BTreeMap<&str, String>| {
        now.iter().all(|(name, value)| then[name] == *value)
    };
    let (oldest, newest) = world.range();

    let is_true = match line {
        _ if line.starts_with("Nothing was changed") => {
            is_same(world.versions(), &before[0]) && is_same(world.traces(), &before[1])
        }
        _ if line.starts_with("Nothing was") => is_same(world.versions(), &before[0]),
        _ if line.starts_with("Mixed versions") => oldest != newest,
        _ if line.starts_with("Not complete: all nodes run") => {
            oldest == newest && line.contains(&oldest)
        }
        _ => output.is_success() || line.starts_with("Not complete"),
    };
    require!("last line", is_true, "from {oldest} to {newest}, before: {before:?}\n{output}");
    Ok(())
}

/// The report, the summary, the notification and `status` agree with the exit status and with the hosts.
fn check_readers(world: &World, ended: &Ended) -> Result<(), String> {
    let Ended { user, output, ending, .. } = ended;
    let (oldest, newest) = world.range();
    let status = World::status(user);
    require!("readers", status["version"] == newest, "{status:#}");
    let is_listed = status["broken"].as_array().is_some_and(|broken| !broken.is_empty());
    require!("readers", is_listed != world.broken.is_empty(), "{:?}\n{status:#}", world.broken);
    if *ending == Ending::Killed {
        return Ok(());
    }

    let report = user.args("report --format json").run().json();
    let result = &report["outcome"];
    let end = result["end"].as_str().unwrap_or_default();
    let is_success = ["complete", "part", "nothing_to_do"].contains(&end);
    require!("readers", is_success == output.is_success(), "{result:#}\n{output}");
    let says_success =
        [" finished", "Nothing to upgrade"].iter().any(|word| output.stderr.contains(word));
    require!("readers", says_success == is_success, "{output}");

    let reached = &result["reached"];
    require!("readers", reached.is_null() || reached["oldest"] == oldest, "{oldest}: {result:#}");
    if is_success && result["work"] == "upgrade" {
        let is_whole = end == "complete" || end == "nothing_to_do" && result["left"][0].is_null();
        require!("readers", is_whole == world.is_upgraded(), "{oldest}: {result:#}");
        require!("readers", result["health"] == "verified", "{result:#}");
    }

    let notified: Json = serde_json::from_str(&user.read("notified")).unwrap_or_default();
    require!("readers", notified["outcome"] == *result, "{notified:#}\n{result:#}");
    let last = &status["last_run"];
    if last["holder"]
        .as_str()
        .zip(report["id"].as_str())
        .is_some_and(|(holder, id)| holder.contains(id))
    {
        require!("readers", last["result"]["end"] == end, "{last:#}\n{result:#}");
        let (advised, next) = (&report["next"][0]["command"], &status["next"]["command"]);
        let is_open = !is_success && !advised.is_null();
        require!("readers", !is_open || advised == next, "{advised} and {next}");
    }
    Ok(())
}

fn check_table(world: &World, command: Command, ended: &Ended) -> Result<(), String> {
    let output = &ended.output;
    let row = output.stdout.lines().rfind(|line| line.split_whitespace().nth(1) == Some("main"));
    let row = row.unwrap_or_default();
    match command {
        Command::FleetBackup => {
            require!("readers", output.stdout.matches("backed up").count() == 4, "{output}");
        }
        _ => require!("readers", !row.contains("upgraded") || world.is_upgraded(), "{output}"),
    }
    let is_whole = command == Command::FleetBackup || world.is_fleet_upgraded();
    require!("readers", is_whole || !output.is_success(), "{output}");
    Ok(())
}

/// A finished command, repeated with the same exact version, changes no node and no app.
fn check_repetition(
    world: &mut World,
    step: Step,
    violations: &mut Vec<String>,
) -> Result<(), String> {
    let before = world.fingerprint();
    let again = Step { is_elsewhere: !step.is_elsewhere, ..Step::new(step.command) };
    let ended = run(world, again, violations);

    require!("repetition", world.fingerprint() == before, "{before:?}\n{}", ended.output);
    Ok(())
}

/// Once the cause is removed, the commands that the summary or `status` prints lead to the end.
fn check_advice(
    world: &mut World,
    step: Step,
    ended: &Ended,
    asks_status: bool,
) -> Result<(), String> {
    if step.command.is_of_fleet() {
        let advice = ended.output.stdout.lines().find_map(|line| line.strip_prefix("next: "));
        let user = ended.user.without_env("K8S_AUTH_KUBECONFIG").without_env("ANSIBLE_INVENTORY");
        follow(&user, advice.and_then(|line| line.split("  #").next()).unwrap_or_default())?;
        require!("advice", world.is_fleet_upgraded(), "{advice:?}");
        return Ok(());
    }

    let user = &ended.user;
    let has_arrived = |world: &World| match step.command {
        Command::Rollback => world.is_untouched(),
        _ => world.is_upgraded(),
    };
    for turn in 0..3 {
        let status = World::status(user);
        let report = user.args("report --format json").run().json();
        let is_open = ["failed", "stopped", "interrupted"]
            .map(Json::from)
            .contains(&status["last_upgrade"]["result"]["end"]);
        if has_arrived(world) && !is_open && (turn > 0 || status["run"].is_null()) {
            return Ok(());
        }

        // A later command of this user, or of the colleague, can have left no advice about the upgrade.
        let holder = status["last_upgrade"]["holder"].as_str();
        let is_last =
            holder.zip(report["id"].as_str()).is_some_and(|(holder, id)| holder.contains(id));
        let of_report = report["next"][0]["command"].as_str().filter(|_| is_last && !asks_status);
        follow(user, of_report.or(status["next"]["command"].as_str()).unwrap_or_default())?;
    }
    require!("advice", has_arrived(world), "three commands have not completed the work");
    Ok(())
}

fn follow(user: &Test, command: &str) -> Result<(), String> {
    println!("next: {command}");
    let words = command.strip_prefix("kup-play ").unwrap_or_default().replace(" --no-hosts", "");
    // The limit of a run that had to fail is in its journal.
    let output = user.args(&words).args("-e ready_timeout=300 -e guard_timeout=300");
    let asks = !words.starts_with("resume ") && !words.contains(".yml") && !words.contains("--yes");
    let output = if asks { output.arg("--yes") } else { output };
    // On a terminal, it asks about the command of a hook that was killed.
    let output = if words.starts_with("resume ") { output.args("--in-doubt run") } else { output };

    let output = output.start().end();
    require!("advice", output.is_success(), "{command}\n{output}");
    Ok(())
}
