//! Reports about journals.

use std::path::Path;

use serde_json::{Value as Json, json};

use super::RunReport;
use crate::events::UNHEALTHY;
use crate::journal::testing::written;
use crate::journal::{History, State, Summary};
use crate::upgrade::report::failure_in_log;

/// Records of an upgrade of w1 up to its drain.
fn upgrade() -> Vec<Json> {
    vec![
        json!({"record": "run", "version": 1, "id": "r1", "at": "2026-01-01T00:00:00Z", "operator": "me@here",
            "folder": "/", "options": {"common": {"inventory": ["hosts"]}}, "playbooks": ["upgrade.yml"],
            "files": [], "extra_vars": [], "withheld": []}),
        json!({"record": "play", "at": "2026-01-01T00:00:00Z", "name": "Check", "hosts": ["w1"]}),
        ended(
            1,
            "*",
            "Choose the version",
            "upgrade_path",
            json!({"current": "1.33.1", "steps": ["1.34.2", "1.35.3"]}),
        ),
        task(1, "*", "Choose the version", "ok"),
        ended(1, "*", "Check the cluster", "precheck", json!({"findings": []})),
        task(1, "*", "Check the cluster", "ok"),
        saved(1, "1.33.1"),
        task(1, "w1", "Save the state", "changed"),
        json!({"record": "play", "at": "2026-01-01T00:00:02Z", "name": "Workers", "hosts": ["w1"]}),
        json!({"record": "cordoned", "at": "2026-01-01T00:00:10Z", "node": "w1", "cluster": "c", "before": false}),
    ]
}

fn saved(second: u32, version: &str) -> Json {
    let at = format!("2026-01-01T00:00:{second:02}Z");
    let result = json!({"changed": true, "version": version, "saved_at": at});
    ended(second, "w1", "Save the state", "host_state", result)
}

/// Installs a version on w1.
fn installed(second: u32, version: &str) -> [Json; 2] {
    let result = json!({"changed": true, "after": {"kubeadm": version, "kubelet": version}});
    [ended(second, "w1", "Install", "apt_hold", result), task(second, "w1", "Install", "changed")]
}

fn ended(second: u32, host: &str, name: &str, module: &str, result: Json) -> Json {
    json!({"record": "ended", "at": format!("2026-01-01T00:00:{second:02}Z"), "host": host, "task": name,
        "turn": 0, "name": name, "module": module, "again": true, "result": result})
}

fn task(second: u32, host: &str, name: &str, status: &str) -> Json {
    json!({"record": "task", "at": format!("2026-01-01T00:00:{second:02}Z"), "host": host, "task": name,
        "turn": 0, "name": name, "status": status, "rescued": false})
}

fn report(records: &[Json], state: State) -> RunReport {
    let journal = written(records, "");
    let history = History::read(journal.path()).expect("a journal").expect("a history");
    assert_eq!(history.records().count(), records.len(), "a record is invalid");
    let run = Summary { id: "r1".to_owned(), state, history: Ok(History::default()) };
    RunReport::new(&run, &history)
}

#[test]
fn failed_upgrade_names_cause_state_and_next_steps() {
    let mut records = upgrade();
    records.extend(installed(20, "1.34.2-1.1"));
    let left = json!({"failed": true, "msg": "cannot drain node w1: <b>a</b>\nmore", "name": "w1",
        "left": {"default/a": "is blocked"}});
    records.push(ended(40, "w1", "Drain the node", "kubectl_drain", left));
    records.push(task(40, "w1", "Drain the node", "failed"));
    records.push(json!({"record": "end", "at": "2026-01-01T00:01:05Z", "code": 2}));
    let report = report(&records, State::Failed);
    assert_eq!(
        report.summary(),
        "The upgrade from 1.33.1 to 1.35.3 failed
  run       r1, 1 min 5 s
  failed    Drain the node on w1: cannot drain node w1: <b>a</b>
            more
  node      w1, out of service for 55 s, still cordoned
  to undo   kup-play rollback -i hosts  # restores 1.33.1
  next      kup-play resume r1  # continues
Not complete: no component has changed its version; the run has installed packages on w1 and taken w1 out of service
"
    );
    let failure = failure_in_log(&report.summary());
    let expected = "Drain the node on w1: cannot drain node w1: <b>a</b> more";
    assert_eq!(failure.as_deref(), Some(expected));
    assert_eq!(report.outcome.as_ref().and_then(|result| result.end.cause()), Some(expected));
    let html = report.html().expect("a page");
    assert!(html.contains("&lt;b&gt;a&lt;&#x2f;b&gt;") && !html.contains("<b>a"), "{html}");
    let junit = report.junit().expect("a document");
    assert!(junit.contains("failures=\"1\" tests=\"5\""), "{junit}");
    assert!(junit.contains("name=\"[w1] Workers: Drain the node\""), "{junit}");
}

#[test]
fn run_that_has_only_cordoned_is_not_half_done() {
    let state = report(&upgrade(), State::Failed).state();
    let expected =
        "Not complete: no component has changed its version; the run has taken w1 out of service";
    assert_eq!(state.as_deref(), Some(expected));
}

#[test]
fn next_steps_follow_the_remedy_of_a_failure() {
    let next = |milestone: Json| {
        let mut records = upgrade();
        records[0]["extra_vars"] = json!([r#"{"upgrade_step": "soak"}"#]);
        let mut failed =
            ended(40, "w1", "Upgrade", "kubeadm", json!({"failed": true, "msg": "no"}));
        failed["milestones"] = json!([milestone]);
        records.extend([failed, task(40, "w1", "Upgrade", "failed")]);
        report(&records, State::Failed)
            .next
            .into_iter()
            .map(|step| step.command)
            .collect::<Vec<_>>()
    };

    assert_eq!(
        next(json!({"milestone": "new_run_needed"})),
        ["kup-play upgrade.yml -e upgrade_step=soak -i hosts"]
    );
    assert_eq!(
        next(json!({"milestone": "failed_checks", "names": ["CreateJob"]}))[1],
        r#"kup-play resume r1 -e '{"kubeadm_ignore_preflight_errors":["CreateJob"]}'"#
    );
}

#[test]
fn lost_control_plane_node_can_be_removed_while_the_others_have_a_quorum() {
    for (planes, lost, is_offered) in [
        (vec!["cp1", "cp2", "cp3"], "cp2", true),
        (vec!["cp1", "cp2", "cp3"], "w1", false),
        (vec!["cp1", "cp2"], "cp2", false),
    ] {
        let work = json!({"milestone": "work", "control_planes": planes, "workers": ["w1"]});
        let mut records = [upgrade(), reached(39, "*", &work)].concat();
        records.push(task(40, lost, "Upgrade", "unreachable"));

        let summary = report(&records, State::Failed).summary();

        let command = format!("kup-play etcd remove-member {lost} -i hosts");
        assert_eq!(summary.contains(&command), is_offered, "{summary}");
    }
}

#[test]
fn soak_that_an_earlier_run_has_begun_is_not_a_whole_upgrade() {
    let summary = |current: &str, verified: Json| {
        let mut records = upgrade();
        records.truncate(6);
        records[2]["part"] = json!("upgrade");
        records[2]["milestones"] = json!([{"milestone": "target", "current": current, "steps": ["1.34.2"], "emulates": "1.33"}]);
        let mut verification = ended(9, "w1", "Verify", "verify_versions", json!({}));
        verification["milestones"] = verified;
        records.extend((current != "1.34.2").then(|| saved(2, current)));
        records.push(verification);
        report(&records, State::Finished).summary()
    };
    let emulating = || json!([{"milestone": "emulating"}]);

    let after_kill = summary("1.33.1", emulating());
    for part in ["finished its first step", "upgrade --finish", "# restores 1.33.1"] {
        assert!(after_kill.contains(part), "{after_kill}");
    }

    let repeated = summary("1.34.2", emulating());
    for part in ["already runs 1.34.2, and emulates 1.33", "upgrade --finish"] {
        assert!(repeated.contains(part), "{repeated}");
    }

    let after_finish = summary("1.34.2", json!([]));
    assert!(after_finish.starts_with("Nothing to upgrade: cluster already runs 1.34.2\n"));
    assert!(!after_finish.contains("--finish"), "{after_finish}");
}

#[test]
fn services_are_unknown_after_a_restore_of_etcd() {
    let summary = |result: Json| {
        let watch =
            json!({"record": "services", "at": "2026-01-01T00:00:10Z", "observed": "watching"});
        let records =
            [upgrade(), vec![watch, ended(20, "cp1", "Snapshot", "etcd_snapshot", result)]];
        report(&records.concat(), State::Finished).summary()
    };
    assert!(summary(json!({"changed": true})).contains("no Service was without a ready pod"));
    let restored = summary(json!({"changed": true, "bumped": false}));
    assert!(restored.contains("Services  unknown after the restore of etcd"), "{restored}");
}

#[test]
fn summary_names_services_without_a_pod_and_the_unknown_time() {
    let seen = |second: u32, observed: &str, service: &str| json!({"record": "services", "at": format!("2026-01-01T00:00:{second:02}Z"), "observed": observed, "service": service});
    let mut records = upgrade();
    records.push(seen(10, "watching", ""));
    assert!(
        report(&records, State::Finished)
            .summary()
            .contains("Services  no Service was without a ready pod\n")
    );
    records.extend([
        seen(12, "down", "shop/blog"),
        seen(19, "up", "shop/blog"),
        seen(20, "down", "shop/db"),
    ]);
    records.extend([
        seen(22, "interrupted", ""),
        seen(40, "up", "shop/db"),
        seen(40, "watching", ""),
    ]);
    records.push(
        json!({"record": "uncordoned", "at": "2026-01-01T00:00:41Z", "node": "w1", "cluster": "c"}),
    );
    records.push(seen(50, "down", "shop/web"));
    records.push(json!({"record": "end", "at": "2026-01-01T00:00:51Z", "code": 0}));
    let report = report(&records, State::Finished);
    let lines = "  Services  shop/blog had no ready pod for 7 s, during w1
            shop/db had no ready pod for 2 s, during w1
            shop/web had no ready pod for 1 s, during w1, and still had none
            not watched for 18 s, from the loss of the API until the watch was back
";
    assert!(report.summary().contains(lines), "{}", report.summary());
    let services = &json!(report)["services"];
    assert_eq!(
        (&services["outages"][0]["seconds"], &services["unknown"]),
        (&json!(7.0), &json!([{"from": 22.0, "to": 40.0}]))
    );
    assert!(report.html().expect("a page").contains("title=\"no ready pod for 7 s\""));
}

#[test]
fn summary_says_when_an_api_server_was_not_measured() {
    let outage = |milestone: Json| {
        let mut record = ended(30, "cp1", "Upgrade", "kubeadm", json!({"changed": true}));
        record["milestones"] = json!([milestone]);
        record
    };
    let mut begun = ended(20, "cp1", "Upgrade", "kubeadm", json!({}));
    begun["record"] = json!("begun");
    let measured = outage(json!({"milestone": "api_outage", "seconds": 12.0}));
    let summary = |more: &[&Json]| {
        let records: Vec<_> = upgrade().into_iter().chain(more.iter().copied().cloned()).collect();
        report(&records, State::Finished).summary()
    };

    assert!(summary(&[&begun, &measured, &begun, &measured]).contains("unavailable for 24 s\n"));
    let killed = summary(&[&begun, &begun, &measured]);
    assert!(killed.contains("at least 12 s; not measured throughout on cp1"), "{killed}");
    let silent = outage(json!({"milestone": "api_outage", "seconds": 0.0, "is_unmeasured": true}));
    assert!(summary(&[&silent]).contains("not measured on cp1"));
}

#[test]
fn outages_of_the_api_add_up_over_all_attempts() {
    let at = |second: u32| format!("2026-01-01T00:00:{second:02}Z");
    let seen = |second, observed: &str| json!({"record": "services", "at": at(second), "observed": observed});
    let mut measured = ended(50, "cp1", "Upgrade", "kubeadm", json!({"changed": true}));
    measured["milestones"] = json!([{"milestone": "api_outage", "seconds": 5.0}]);
    let attempts = vec![
        seen(10, "watching"),
        seen(12, "interrupted"),
        task(32, "cp1", "Upgrade", "unreachable"),
        json!({"record": "resumed", "at": at(40), "operator": "me@here"}),
        measured,
    ];

    let summary = report(&[upgrade(), attempts].concat(), State::Finished).summary();
    assert!(summary.contains("unavailable for at least 25 s, in all attempts"), "{summary}");
}

#[test]
fn failure_is_followed_by_the_warning_about_it() {
    let warning = |id: &str| json!({"id": id, "severity": "warning", "object": "w1", "evidence": "seen", "fix": ""});
    let findings =
        json!({"findings": [warning("package-manager-busy"), warning("package-not-held")]});
    let mut precheck = ended(11, "*", "Check", "precheck", findings);
    precheck["milestones"] = json!([{"milestone": "evidence", "topic": "findings", "lines": []}]);
    let failure = json!({"failed": true, "msg": "cannot get the lock of dpkg"});
    let mut records = upgrade();
    records.extend([
        precheck,
        ended(12, "w1", "Install", "apt_hold", failure),
        task(12, "w1", "Install", "failed"),
    ]);

    let summary = report(&records, State::Failed).summary();

    assert!(summary.contains("precheck  warning package-manager-busy w1: seen"), "{summary}");
    assert!(!summary.contains("package-not-held"), "{summary}");
}

#[test]
fn summary_has_the_longest_outage_of_an_api_server() {
    let outage = |second: u32, host: &str, seconds: f64| {
        let mut record = ended(second, host, "Upgrade", "kubeadm", json!({"changed": true}));
        record["milestones"] = json!([{"milestone": "api_outage", "seconds": seconds}]);
        record
    };
    let mut records = upgrade();
    records.push(outage(20, "cp1", 12.0));
    let line = |records: &[Json]| {
        let summary = report(records, State::Finished).summary();
        let line = summary.lines().find_map(|line| line.strip_prefix("  API "));
        line.map(|line| line.trim().to_owned())
    };
    assert_eq!(line(&records).as_deref(), Some("unavailable for 12 s"));
    records.extend([outage(30, "cp2", 14.0), outage(40, "cp1", 5.0)]);
    assert_eq!(line(&records).as_deref(), Some("2 servers, each unavailable for 17 s at most"));
    assert_eq!(line(&upgrade()), None);

    for (seconds, text) in
        [(0.0, "; the endpoint kept answering"), (3.0, "; the endpoint for 3 s in all")]
    {
        let mut record = outage(50, "cp2", 1.0);
        record["milestones"][0]["endpoint"] = json!(seconds);
        records.push(record);
        assert!(line(&records).is_some_and(|line| line.ends_with(text)), "{text}");
    }
}

#[test]
fn summary_has_each_failure_once_and_the_news_before_the_nodes() {
    let mut records = upgrade();
    let unhealthy = json!({UNHEALTHY: ["Deployment shop/web: 0 of 1 pods are ready"]});
    records.push(ended(15, "w1", "Compare", "k8s_health", unhealthy));
    for host in ["w1", "w2"] {
        let result = json!({"failed": true, "msg": "no space"});
        records.push(ended(20, host, "Install", "apt_hold", result));
        records.push(task(20, host, "Install", "failed"));
    }

    let summary = report(&records, State::Failed).summary();

    let lines: Vec<_> = summary.lines().skip(2).take(3).collect();
    assert_eq!(lines[0], "  failed    Install on w1, w2: no space");
    assert!(lines[1].starts_with("  unhealthy") && lines[2].starts_with("  node"), "{summary}");
}

#[test]
fn report_names_the_moves_of_each_pod() {
    let mut records = upgrade();
    for (second, node, pod, created) in
        [(20, "w1", "web-a", "2025-01-01T00:00:00Z"), (30, "w2", "web-b", "2026-01-01T00:00:15Z")]
    {
        let mut record = ended(second, node, "Drain", "kubectl_drain", json!({"changed": true}));
        let origin = json!({"pod": pod, "controller": "web", "created": created});
        record["milestones"] = json!([{"milestone": "drained", "node": node, "evicted": [pod],
            "blocked": {}, "waited": {}, "origins": [origin]}]);
        records.push(record);
    }
    let report = report(&records, State::Finished);
    for text in [report.text(), report.html().expect("a page")] {
        assert!(text.contains("1 pod moved twice"), "{text}");
        assert!(text.contains("web-a moved twice: from w1, as web-b from w2"), "{text}");
    }
    assert!(!report.summary().contains("moved"), "{}", report.summary());
    let evictions = json!([{"pod": "web-a", "node": "w1"}, {"pod": "web-b", "node": "w2"}]);
    assert_eq!(json!(report)["pods"], json!([{"name": "web-a", "evictions": evictions}]));
}

#[test]
fn node_whose_kubelet_was_installed_after_a_kill_has_its_versions() {
    let mut records = upgrade();
    let installed = json!({"changed": false, "before": {"kubelet": "1.34.2-1.1"}, "after": {"kubelet": "1.34.2-1.1"}});
    records.push(ended(20, "w1", "Install", "apt_hold", installed));
    records.push(
        json!({"record": "uncordoned", "at": "2026-01-01T00:00:30Z", "node": "w1", "cluster": "c"}),
    );
    let summary = report(&records, State::Finished).summary();
    assert!(summary.contains("w1 from 1.33.1 to 1.34.2, out of service for 20 s"), "{summary}");
}

#[test]
fn time_between_sessions_counts_only_for_cordoned_nodes() {
    let mut records = upgrade();
    records.extend([
        json!({"record": "resumed", "at": "2026-01-01T05:00:00Z", "operator": "me@here"}),
        json!({"record": "play", "at": "2026-01-01T05:00:00Z", "name": "Check", "hosts": ["w1"]}),
        json!({"record": "task", "at": "2026-01-01T05:00:00Z", "host": "*", "task": "Choose the version",
            "turn": 0, "name": "Choose the version", "status": "ok", "rescued": false}),
        json!({"record": "play", "at": "2026-01-01T05:00:00Z", "name": "Workers", "hosts": ["w1"]}),
        json!({"record": "ended", "at": "2026-01-01T05:00:10Z", "host": "w1", "task": "Drain the node",
            "turn": 0, "name": "Drain the node", "module": "kubectl_drain", "again": true,
            "result": {"name": "w1", "evicted": ["default/a"], "waited_for": {"default/a": 7, "default/b": 0}}}),
        json!({"record": "task", "at": "2026-01-01T05:00:10Z", "host": "w1", "task": "Drain the node",
            "turn": 0, "name": "Drain the node", "status": "changed", "rescued": false}),
        json!({"record": "uncordoned", "at": "2026-01-01T05:00:20Z", "node": "w1", "cluster": "c"}),
        json!({"record": "end", "at": "2026-01-01T05:00:20Z", "code": 0}),
    ]);
    let report = report(&records, State::Finished);
    assert_eq!((report.seconds, report.nodes[0].seconds()), (30.0, 18_010.0));
    let phases: Vec<_> = report.phases.iter().map(|phase| phase.name.as_str()).collect();
    assert_eq!(phases, ["Check", "Workers"]);
    let text = report.text();
    assert!(text.contains("budget default/a delayed the drain for 7 s"), "{text}");
    for text in [text, report.html().expect("a page")] {
        assert!(!text.contains("default/b") && !text.contains("default&#x2f;b"), "{text}");
    }
}

#[test]
fn failure_without_a_result_is_in_every_report() {
    let mut records = upgrade();
    let note = "failed: Check the disk on w1: \u{1b}[31mfull\u{1b}[0m ]]> <b>\u{1}\u{fffe}&";
    records.push(json!({"record": "note", "at": "2026-01-01T00:00:12Z", "text": note}));
    records.push(json!({"record": "end", "at": "2026-01-01T00:00:13Z", "code": 2}));
    let report = report(&records, State::Failed);
    assert!(
        report.summary().contains("  failed    Check the disk on w1: "),
        "{}",
        report.summary()
    );
    let junit = report.junit().expect("a document");
    assert!(junit.contains("failures=\"1\" tests=\"4\""), "{junit}");
    assert!(junit.contains("name=\"[w1] Workers: Check the disk\""), "{junit}");
    let html = report.html().expect("a page");
    let shown = "full ]]&gt; &lt;b&gt;\u{fffd}\u{fffd}&amp;";
    assert!(junit.contains(shown) && html.contains(shown), "{junit}{html}");
}

#[test]
fn killed_run_is_a_failure_in_junit() {
    let junit = report(&upgrade(), State::Dead).junit().expect("a document");
    assert!(junit.contains("failures=\"1\" tests=\"4\""), "{junit}");
    assert!(junit.contains("message=\"The upgrade from 1.33.1 to 1.35.3 was killed\""), "{junit}");
    let junit = report(&upgrade(), State::Finished).junit().expect("a document");
    assert!(junit.contains("failures=\"0\""), "{junit}");
}

#[test]
fn rollback_restores_version_before_the_last_completed_one() {
    let mut records = upgrade();
    records.extend(installed(20, "1.34.2-1.1"));
    // The precheck of the next minor version fails.
    let path = json!({"current": "1.34.2", "steps": ["1.35.3"]});
    records.push(ended(30, "*", "Choose the version", "upgrade_path", path));
    records.push(task(30, "*", "Choose the version", "ok"));
    records.push(task(31, "*", "Check the cluster", "failed"));
    let restores = |records: &[Json]| {
        let step = report(records, State::Failed).undo;
        step.map(|step| step.to_string())
    };
    let expected =
        |version: &str| Some(format!("kup-play rollback -i hosts  # restores {version}"));
    assert_eq!(restores(&records), expected("1.33.1"));

    // The next minor version has begun.
    records.push(saved(32, "1.34.2"));
    assert_eq!(restores(&records), expected("1.33.1"));
    let switched = json!({"changed": true});
    records.push(ended(33, "w1", "Switch the repository", "kube_repository", switched));
    assert_eq!(restores(&records), expected("1.34.2"));
    records.extend(installed(34, "1.35.3-1.1"));
    assert_eq!(restores(&records), expected("1.34.2"));
}

#[test]
fn upgrade_started_again_names_the_version_before_it() {
    let mut records = upgrade();
    let path = json!({"current": "1.34.2", "steps": ["1.34.2"]});
    records[2] = ended(1, "*", "Choose the version", "upgrade_path", path);
    let headline = report(&records, State::Finished).headline();
    assert_eq!(headline, "The upgrade from 1.33.1 to 1.34.2 finished");
}

#[test]
fn rollback_is_not_promised_without_its_packages() {
    let mut records = upgrade();
    let missing =
        json!({"id": "rollback-package-missing", "object": "w1", "evidence": "no kubelet"});
    let check = json!({"findings": [missing]});
    records.insert(4, ended(1, "*", "Check the cluster", "precheck", check));
    records.retain(|record| record["result"]["findings"] != json!([]));
    records.extend(installed(20, "1.34.2-1.1"));
    let summary = report(&records, State::Finished).summary();
    assert!(summary.contains("\n  rollback  not possible: w1: no kubelet\n"), "{summary}");
    assert!(!summary.contains("next"), "{summary}");
}

#[test]
fn refused_run_has_changed_nothing_and_suggests_nothing() {
    let mut records = upgrade();
    records.truncate(6);
    let refused = json!({"failed": true, "msg": "another run has locked the cluster"});
    // The run ends at once, without the status of the task.
    records.push(ended(2, "*", "Lock the cluster", "lock_cluster", refused));
    records.push(json!({"record": "end", "at": "2026-01-01T00:00:03Z", "code": 2}));
    assert_eq!(
        report(&records, State::Failed).summary(),
        "The upgrade from 1.33.1 to 1.35.3 failed
  run       r1, 3 s
  failed    Lock the cluster on w1: another run has locked the cluster
Nothing was changed: start again when the problem is solved
"
    );
}

#[test]
fn automatic_rollback_names_failed_check_and_restored_version() {
    let mut records = upgrade();
    records.extend(installed(20, "1.34.2-1.1"));
    let plan = json!({"version": "1.33.1", "case": "B"});
    records.push(ended(30, "*", "Plan the rollback", "rollback_plan", plan));
    records.push(task(30, "*", "Plan the rollback", "ok"));
    let report_of = |records: &[Json]| report(records, State::Failed);
    let incomplete = report_of(&records);
    assert_eq!(
        incomplete.headline(),
        "The upgrade from 1.33.1 to 1.35.3 failed; its rollback to 1.33.1 is not complete"
    );
    let next: Vec<_> = incomplete.next.iter().map(ToString::to_string).collect();
    assert_eq!(next, ["kup-play rollback -i hosts  # completes the rollback"]);

    let mut restored = ended(40, "w1", "Record", "set_fact", json!({"changed": false}));
    restored["variables"] = json!({"restored_version": "1.33.1"});
    records.push(restored);
    let text = "failed: Check that the upgrade was not rolled back on cp1: the cluster was rolled back to \
                1.33.1: Start a test pod: no such image";
    records.push(json!({"record": "note", "at": "2026-01-01T00:00:41Z", "text": text}));
    let summary = report_of(&records).summary();
    let headline = "The upgrade from 1.33.1 to 1.35.3 failed, and was rolled back to 1.33.1\n";
    assert!(summary.starts_with(headline), "{summary}");
    assert!(summary.contains("\n  failed    Start a test pod: no such image\n"), "{summary}");
    assert!(!summary.contains("next"), "{summary}");
}

/// Journal of an upgrade that kup-play 0.1.0 has written, and its reports.
const UPGRADE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/written-by-0.1.0/upgrade");

#[test]
fn journal_of_first_release_gives_the_same_report() {
    let read = |name: &str| std::fs::read_to_string(Path::new(UPGRADE).join(name)).expect(name);
    let history = History::read(&Path::new(UPGRADE).join("journal.jsonl")).expect("a journal");
    let id = "20261222T184804Z-8677".to_owned();
    let run = Summary { id, state: State::Failed, history: Ok(History::default()) };
    let report = RunReport::new(&run, &history.expect("a history"));
    assert_eq!(report.text(), read("report.txt"));
    let expected: Json = serde_json::from_str(&read("report.json")).expect("a report");
    let mut fields = serde_json::to_value(&report).expect("a report");
    let outcome = fields.as_object_mut().and_then(|fields| fields.shift_remove("outcome"));
    assert_eq!(outcome.expect("an outcome")["end"], "failed");
    assert_eq!(fields, expected);
    let html = report.html().expect("a page");
    assert!(html.contains(">Not verified<") && html.contains("report by kup-play"), "{html}");
}

/// Returns the report of an upgrade with a trial and a node test, whose result has this health.
fn verified_upgrade(health: &Json) -> RunReport {
    let evidence = |second, name: &str, topic: &str, line: &str| {
        let mut record = ended(second, "w1", name, "any", json!({}));
        record["milestones"] = json!([{"milestone": "evidence", "topic": topic, "lines": [line]}]);
        [record, task(second, "w1", name, "ok")]
    };
    let mut result = json!({"work": "upgrade", "end": "complete", "left": []});
    result
        .as_object_mut()
        .expect("a mapping")
        .extend(health.as_object().cloned().expect("a mapping"));

    let mut records = upgrade();
    records[0]["release"] = json!("0.9.1");
    records.extend(evidence(12, "Try", "trial", "it starts"));
    records.extend(evidence(20, "Test", "node_test", "the lookup of a name: works"));
    records.push(
        json!({"record": "play", "at": "2026-01-01T00:00:30Z", "name": "Verify", "hosts": ["w1"]}),
    );
    records.extend(evidence(30, "Versions", "versions", "kubelet 1.35.3 on w1"));
    records
        .push(json!({"record": "end", "at": "2026-01-01T00:00:50Z", "code": 0, "result": result}));
    report(&records, State::Finished)
}

#[test]
fn page_opens_with_the_run_and_its_impact() {
    let html = verified_upgrade(&json!({"health": "verified"})).html().expect("a page");

    let mut rest = html.as_str();
    for part in [
        "ended 2026-01-01T00:00:50Z",
        "<code>kup-play upgrade.yml -i hosts</code>",
        "kup-play 0.9.1",
        "<h2>Impact</h2>",
        ">Healthy<",
        "<th>Services</th><td><p>not watched",
        "<h2>What was checked</h2>",
        "<td>the lookup of a name</td><td class=\"good\">",
    ] {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part}: {html}")).1;
    }
}

#[test]
fn page_calls_only_verified_workloads_healthy() {
    for (health, expected) in [
        (json!({"health": "not_verified"}), ">Not verified<"),
        (json!({"health": "broken", "broken": ["web: 0 of 2"]}), "broken: web: 0 of 2"),
    ] {
        let html = verified_upgrade(&health).html().expect("a page");
        assert!(html.contains(expected) && !html.contains("Healthy"), "{html}");
    }
}

#[test]
fn phases_include_the_trial_and_the_verifications() {
    let report = verified_upgrade(&json!({"health": "verified"}));

    let phases = report.phases_with_work().into_iter();
    let phases: Vec<_> = phases.map(|phase| (phase.name.as_str(), phase.span.seconds())).collect();

    let expected = [
        ("Workers", 28.0),
        ("Try the new version", 0.0),
        ("Verify", 0.0),
        ("Verify the cluster at the end", 20.0),
    ];
    assert_eq!(phases[1..], expected);
}

#[test]
fn task_begins_after_the_previous_one_also_if_one_runs_once() {
    let mut records = upgrade();
    records.extend([
        task(20, "w1", "Drain", "ok"),
        task(21, "*", "Pause", "ok"),
        task(23, "w1", "Read", "ok"),
    ]);
    let tasks = report(&records, State::Failed).tasks;
    let seconds = tasks.iter().rev().take(2).map(|task| task.span.to - task.span.from);
    assert_eq!(seconds.collect::<Vec<_>>(), [2.0, 1.0]);
}

/// Returns the records of a task that has reached a milestone.
fn reached(second: u32, host: &str, milestone: &Json) -> Vec<Json> {
    let mut record = ended(second, host, "Reach", "module", json!({"changed": true}));
    record["milestones"] = json!([milestone]);
    vec![record, task(second, host, "Reach", "changed")]
}

#[test]
fn summary_tells_which_nodes_have_new_settings() {
    let saved =
        reached(1, "*", &json!({"milestone": "settings_saved", "path": "/my backups/a.yml"}));
    let play =
        json!({"record": "play", "at": "2026-01-01T00:00:02Z", "name": "Change", "hosts": ["cp1"]});
    let begun = [upgrade()[..2].to_vec(), saved, vec![play]].concat();
    let applied = vec![task(3, "cp1", "Apply", "changed")];
    let restored = reached(4, "cp2", &json!({"milestone": "settings_restored"}));
    let summary = |records: &[&[Json]], state| report(&records.concat(), state).summary();
    let undo = "to undo   kup-play reconfigure '/my backups/a.yml' -i hosts  # restores the previous settings\n";

    assert!(summary(&[&begun, &applied], State::Finished).ends_with(undo));

    let first = summary(&[&begun, &restored], State::Failed);
    assert!(
        first.ends_with("all nodes have the previous settings\n") && !first.contains(undo),
        "{first}"
    );
    let second = summary(&[&begun, &applied, &restored], State::Failed);
    assert!(second.contains(&format!("{undo}Stopped: earlier nodes")), "{second}");
}

#[test]
fn summary_names_services_that_were_down_at_the_start() {
    let seen = |observed: &str| json!({"record": "services", "at": "2026-01-01T00:00:10Z", "observed": observed, "service": "kube-system/kube-dns"});
    let records = [upgrade(), vec![seen("watching"), seen("already_down")]].concat();

    let summary = report(&records, State::Finished).summary();

    let lines = "kube-system/kube-dns had no ready pod at the start\n            no other Service was without";
    assert!(summary.contains(lines), "{summary}");
}
