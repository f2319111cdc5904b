//! Tests of the reconciler with an API server in memory. Each step reads its state from there, as after a restart
//! of the operator.

use std::io::{Read, Write};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::{SignedDuration, Timestamp};
use kube::core::DynamicObject;
use serde_json::{Value as Json, json};

use super::resource::{Phase, UpgradeStatus};
use super::start::{self, Start};
use super::stored;
use super::testing::{Cluster, JOBS, PODS, SECRETS, UPGRADES, step};

fn ago(time: SignedDuration) -> Json {
    (super::now() - time).to_string().into()
}

/// Returns a kubeconfig for a server that knows no object.
fn empty_cluster() -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            // Clients may disconnect.
            let _ = client.read(&mut [0; 4096]);
            let _ = client.write_all(
                b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
            );
        }
    });
    format!(
        "{{apiVersion: v1, kind: Config, current-context: a, users: [{{name: a}}],\n\
         clusters: [{{name: a, cluster: {{server: \"http://{address}\"}}}}],\n\
         contexts: [{{name: a, context: {{cluster: a, user: a}}}}]}}\n"
    )
}

#[tokio::test]
async fn upgrades_with_similar_names_have_their_own_jobs() {
    let cluster = Cluster::new();
    let names = ["production-cluster-europe-west-1", "production-cluster-europe-west-2"];
    let kubeconfig = BASE64_STANDARD.encode(empty_cluster());
    for (n, name) in names.iter().enumerate() {
        let secret = json!({"data": {"kubeconfig": kubeconfig}});
        cluster.put(&format!("{SECRETS}/cluster-{n}"), secret);
        cluster.apply(name, json!({"kubeconfig": format!("cluster-{n}")}));
    }
    let operator = cluster.operator();
    for name in names.iter().cycle().take(4) {
        step(&operator, name).await.expect("no error");
    }
    let jobs = cluster.jobs();
    assert_eq!(jobs.len(), 2, "{jobs:?}");
    cluster.put_pod(&jobs[0], "Succeeded", 0);
    cluster.put_pod(&jobs[1], "Running", 0);
    let mut phases = Vec::new();
    for name in names {
        phases.push(cluster.step(name).await["phase"].clone());
    }
    phases.sort_by_key(Json::to_string);
    assert_eq!(phases, ["Running", "Succeeded"]);
}

#[tokio::test]
async fn unreadable_object_is_invalid_and_stops_no_other() {
    let cluster = Cluster::new();
    cluster.apply("bad", json!({"wave": 5_000_000_000_u64}));
    cluster.apply("good", json!({"wave": 2}));
    let status = cluster.step("bad").await;
    assert_eq!(status["phase"], "Invalid");
    let message = status["message"].as_str().expect("a message");
    assert!(message.starts_with("invalid spec.wave: "), "{message}");
    assert_eq!(status["conditions"][0]["status"], "False");
    cluster.step("good").await;
    // Changes of earlier waves are awaited for some seconds.
    let changed = ago(SignedDuration::from_mins(1));
    cluster.change(&format!("{UPGRADES}/good"), |good| good["status"]["changed"] = changed);
    assert_eq!(cluster.settle("good").await["phase"], "Running");
    // It starts when it is corrected.
    cluster.apply("bad", json!({}));
    assert_eq!(cluster.step("bad").await["message"], "the cluster is upgraded by good");
}

#[tokio::test]
async fn missing_objects_are_reported_until_they_exist() {
    let cluster = Cluster::new();
    let spec = json!({"ssh": {"secret": "new"}, "schedule": {"cron": "0 0 1 1 *"}});
    cluster.apply("prod", spec);
    let status = cluster.step("prod").await;
    let message = status["message"].as_str().expect("a message");
    assert_eq!(status["phase"], "Waiting");
    assert!(message.starts_with("cannot find Secret new; starts at "), "{message}");
    cluster.put(&format!("{SECRETS}/new"), json!({}));
    let status = cluster.step("prod").await;
    assert!(status["message"].as_str().is_some_and(|text| text.starts_with("starts at ")));
}

#[tokio::test]
async fn scheduled_upgrade_is_checked_when_it_is_applied() {
    let cluster = Cluster::new();
    let schedule = json!({"schedule": {"cron": "@yearly"}});
    cluster.apply("prod", schedule.clone());
    cluster.settle("prod").await;
    let [first] = &cluster.all_jobs()[..] else { panic!("one Job") };

    cluster.put_pod(first, "Failed", 2);
    let status = cluster.settle("prod").await;
    assert_eq!(status["phase"], "Waiting");
    assert!(
        status["message"].as_str().is_some_and(|text| text.starts_with("the precheck has failed")),
        "{status}"
    );

    // A new spec gets a new check.
    cluster.apply("prod", schedule);
    let status = cluster.settle("prod").await;
    assert!(
        status["message"].as_str().is_some_and(|text| text.starts_with("starts at ")),
        "{status}"
    );
    let [second] = &cluster.all_jobs()[..] else { panic!("one Job") };
    assert_ne!(first, second);

    // A check that has not ended does not delay the run.
    let start = ago(SignedDuration::from_secs(5));
    cluster.change(&format!("{UPGRADES}/prod"), |prod| prod["status"]["nextStart"] = start);
    assert_eq!(cluster.settle("prod").await["phase"], "Running");
    assert_eq!(cluster.all_jobs(), cluster.jobs());
}

/// Upgrades a cluster whose first pod is stopped. The operator is killed after each number of requests.
#[tokio::test]
async fn killed_operator_continues_at_every_request() {
    for requests in 0.. {
        let cluster = Cluster::new();
        cluster.apply("prod", json!({"schedule": {"cron": "@yearly"}}));
        cluster.settle("prod").await;
        // The time has come.
        let start = ago(SignedDuration::from_secs(5));
        cluster.change(&format!("{UPGRADES}/prod"), |prod| prod["status"]["nextStart"] = start);
        cluster.0.lock().expect("not poisoned").requests_left = Some(requests);
        let mut was_killed = false;
        for _ in 0..20 {
            let operator = cluster.operator();
            let failed = step(&operator, "prod").await.is_err();
            if cluster
                .0
                .lock()
                .expect("not poisoned")
                .requests_left
                .take_if(|left| failed || *left == 0)
                .is_some()
            {
                was_killed = true;
            }
            if cluster.status("prod")["phase"] == "Succeeded" {
                break;
            }
            match cluster.jobs().last() {
                Some(job) if job.ends_with("-1") => cluster.put_pod(job, "Failed", 99),
                Some(job) => cluster.put_pod(job, "Succeeded", 0),
                None => {}
            }
        }
        let status = cluster.status("prod");
        assert_eq!((&status["phase"], &status["succeeded"]), (&json!("Succeeded"), &json!(1)));
        assert_eq!(status["run"]["job"], 2, "{status:#}");
        assert_eq!(cluster.jobs().len(), 1, "no failed Job remains");
        if !was_killed {
            assert!(requests > 15, "only {requests} requests");
            return;
        }
    }
}

#[tokio::test]
async fn stopped_run_waits_until_it_is_paused_and_continued() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({}));
    cluster.settle("prod").await;
    let end = |end: &str| {
        let job = cluster.jobs().remove(0);
        cluster.put_pod(&job, "Failed", 99);
        let pod = format!("{PODS}/{}-x", job.rsplit('/').next().expect("a name"));
        let result = json!({"work": "upgrade", "end": end, "left": [], "health": "not_verified"});
        cluster.change(&pod, |pod| {
            pod["status"]["containerStatuses"][0]["state"]["terminated"]["message"] =
                result.to_string().into();
        });
        pod
    };
    let state = async || {
        let status = cluster.settle("prod").await;
        let jobs = cluster.jobs().into_iter().filter_map(|job| job.chars().next_back());
        format!("{} {}", status["phase"].as_str().expect("a phase"), jobs.collect::<String>())
    };

    end("interrupted");
    assert_eq!(state().await, "Running 2");
    let pod = end("stopped");
    assert_eq!(state().await, "Paused 2");

    cluster.delete(&pod);
    cluster.apply("prod", json!({"version": "1.37"}));
    assert_eq!(state().await, "Paused 2");

    cluster.apply("prod", json!({"paused": true}));
    assert_eq!(state().await, "Paused 2");
    cluster.apply("prod", json!({}));
    assert_eq!(state().await, "Running 3");
}

#[tokio::test]
async fn two_operators_create_one_job() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({}));
    let (first, second) = (cluster.operator(), cluster.operator());
    for _ in 0..6 {
        // One of them loses the race, and repeats its step.
        let _ = tokio::join!(step(&first, "prod"), step(&second, "prod"));
    }
    assert_eq!(cluster.jobs().len(), 1);
    assert_eq!(cluster.status("prod")["phase"], "Running");
}

#[tokio::test]
async fn cluster_has_one_run_at_a_time() {
    let cluster = Cluster::new();
    cluster.apply("first", json!({}));
    cluster.apply("second", json!({"version": "1.35"}));
    let operator = cluster.operator();
    let (a, b) = tokio::join!(step(&operator, "first"), step(&operator, "second"));
    a.and(b).expect("no error");
    let mut names = ["first", "second"];
    names.sort_by_key(|name| cluster.status(name)["phase"] != "Running");
    let [running, waiting] = names;
    assert_eq!(cluster.status(waiting)["message"], format!("the cluster is upgraded by {running}"));
    cluster.settle(running).await;
    cluster.put_pod(&cluster.jobs()[0], "Succeeded", 0);
    cluster.settle(running).await;
    assert_eq!(cluster.step(waiting).await["phase"], "Running");
}

#[tokio::test]
async fn recreated_object_waits_for_the_pod_of_the_deleted_one() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({}));
    cluster.settle("prod").await;
    let job = cluster.jobs().remove(0);
    cluster.put_pod(&job, "Running", 0);
    // The garbage collector deletes the Job, and its pod ends its current tasks.
    cluster.delete(&format!("{UPGRADES}/prod"));
    cluster.delete(&job);
    cluster.apply("prod", json!({}));
    let status = cluster.step("prod").await;
    let message = status["message"].as_str().expect("a message");
    assert!(message.starts_with("waits for the end of pod prod-"), "{message}");
    let pod = format!("{PODS}/{}-x", job.rsplit('/').next().expect("a name"));
    cluster.delete(&pod);
    cluster.settle("prod").await;
    assert!(cluster.jobs().len() == 1 && cluster.jobs()[0] != job, "{:?}", cluster.jobs());
}

#[tokio::test]
async fn edited_object_finishes_its_run_with_the_old_spec() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({"version": "1.35"}));
    cluster.settle("prod").await;
    cluster.put("/api/v1/namespaces/kup-play/persistentvolumeclaims/new", json!({}));
    cluster.apply("prod", json!({"version": "1.36", "storage": "new"}));
    let status = cluster.settle("prod").await;
    let message = status["message"].as_str().expect("a message");
    assert!(message.ends_with("; the next run uses the changed spec"), "{message}");
    let volume = |job: &str| {
        let volumes = &cluster.get(job)["spec"]["template"]["spec"]["volumes"];
        volumes[0]["persistentVolumeClaim"]["claimName"].clone()
    };
    cluster.put_pod(&cluster.jobs()[0], "Failed", 137);
    cluster.settle("prod").await;
    let jobs = cluster.jobs();
    assert_eq!((jobs.len(), volume(&jobs[0])), (1, json!("claim")));
    cluster.put_pod(&jobs[0], "Succeeded", 0);
    let status = cluster.settle("prod").await;
    assert_eq!((&status["phase"], &status["run"]["target"]), (&json!("Running"), &json!("1.36")));
    let jobs: Vec<_> = cluster.jobs().into_iter().filter(|job| !jobs.contains(job)).collect();
    assert_eq!((jobs.len(), volume(&jobs[0])), (1, json!("new")));
}

#[tokio::test]
async fn run_continues_although_its_object_became_invalid() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({}));
    cluster.settle("prod").await;
    cluster.apply("prod", json!({"wave": 5_000_000_000_u64}));
    cluster.put_pod(&cluster.jobs()[0], "Failed", 137);
    cluster.settle("prod").await;
    assert_eq!(cluster.status("prod")["run"]["job"], 2);
    cluster.put_pod(&cluster.jobs()[0], "Succeeded", 0);
    let status = cluster.settle("prod").await;
    assert_eq!((&status["phase"], &status["succeeded"]), (&json!("Invalid"), &json!(1)));
}

#[tokio::test]
async fn run_of_release_0_1_0_continues() {
    let cluster = Cluster::new();
    let names = ["production-cluster-europe-west-1", "production-cluster-europe-west-2"];
    let job = format!("{JOBS}/production-cluster-europe-west-20261222t000000z-1");
    for name in names {
        cluster.apply(name, json!({}));
        let run = json!({"id": "20261222T000000Z", "job": 1, "generation": 1, "target": "1.36",
            "started": "2026-12-22T00:00:00Z"});
        cluster.change(&format!("{UPGRADES}/{name}"), |upgrade| {
            upgrade["status"] = json!({"phase": "Running", "observedGeneration": 1, "run": run});
        });
    }
    let owner = cluster.get(&format!("{UPGRADES}/{}", names[0]))["metadata"]["uid"].clone();
    cluster.put(&job, json!({"metadata": {"ownerReferences": [{"uid": owner}]}}));
    cluster.put_pod(&job, "Succeeded", 0);
    assert_eq!(cluster.step(names[0]).await["phase"], "Succeeded");
    // That release let both wait for the same Job, although it upgraded one cluster.
    assert_eq!(cluster.step(names[1]).await["phase"], "Failed");
}

#[tokio::test]
async fn refused_pod_is_explained_and_fails_after_an_hour() {
    let cluster = Cluster::new();
    // Its name is too long for a label.
    let name = "a".repeat(250);
    cluster.apply(&name, json!({}));
    cluster.settle(&name).await;
    let job = cluster.jobs().remove(0);
    let uid = cluster.get(&job)["metadata"]["uid"].clone();
    let message = "pods \"x\" is forbidden: exceeded quota";
    cluster.put(
        "/api/v1/namespaces/kup-play/events/e1",
        json!({"type": "Warning", "message": message, "involvedObject": {"uid": uid}}),
    );
    let age = |time| {
        cluster.change(&job, |job| job["metadata"]["creationTimestamp"] = ago(time));
    };
    age(SignedDuration::from_mins(1));
    let status = cluster.step(&name).await;
    assert_eq!(status["phase"], "Running");
    assert!(status["message"].as_str().is_some_and(|text| text.ends_with(message)), "{status:#}");
    age(SignedDuration::from_mins(61));
    let status = cluster.settle(&name).await;
    assert_eq!(status["phase"], "Failed");
    assert!(
        status["message"]
            .as_str()
            .is_some_and(|text| text.contains("did not start within an hour: pods")),
        "{status:#}"
    );
    assert!(cluster.jobs().is_empty());
}

#[tokio::test]
async fn run_of_lost_node_is_resumed_on_another_one() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({}));
    cluster.settle("prod").await;
    let job = cluster.jobs().remove(0);
    cluster.put_pod(&job, "Running", 0);
    cluster.put_node("w1", "Unknown");
    let status = cluster.step("prod").await;
    let message = status["message"].as_str().expect("a message");
    assert!(message.ends_with(" waits: node w1 does not respond"), "{message}");
    // Kubernetes deletes the pod, and waits for its kubelet.
    let pod = format!("{PODS}/{}-x", job.rsplit('/').next().expect("a name"));
    let deleted =
        |time| cluster.change(&pod, |pod| pod["metadata"]["deletionTimestamp"] = ago(time));
    deleted(SignedDuration::ZERO);
    cluster.settle("prod").await;
    assert_eq!(cluster.jobs().len(), 1);
    deleted(SignedDuration::from_mins(2));
    cluster.settle("prod").await;
    let jobs = cluster.jobs();
    assert!(jobs.len() == 1 && jobs[0].ends_with("-2"), "{jobs:?}");
    let affinity = cluster.get(&jobs[0])["spec"]["template"]["spec"]["affinity"].to_string();
    assert!(affinity.contains(r#""operator":"NotIn","values":["w1"]"#), "{affinity}");
}

#[tokio::test]
async fn run_continues_as_root_when_its_volume_requires_it() {
    let cluster = Cluster::new();
    cluster.apply("prod", json!({}));
    cluster.settle("prod").await;
    let user = || {
        cluster.get(&cluster.jobs()[0])["spec"]["template"]["spec"]["securityContext"]["runAsUser"]
            .clone()
    };
    assert_eq!(user(), 65532);

    cluster.put_pod(&cluster.jobs()[0], "Failed", super::pod::NEEDS_ROOT.into());
    let status = cluster.settle("prod").await;

    assert_eq!(user(), 0);
    assert!(status["message"].as_str().is_some_and(|text| text.ends_with("-2")), "{status:#}");
}

#[tokio::test]
async fn later_wave_waits_for_its_delay() {
    let cluster = Cluster::new();
    cluster.apply("first", json!({"wave": 1, "version": "1.35"}));
    cluster.step("first").await;
    let set = |name: &str, field: &str, hours| {
        cluster.change(&format!("{UPGRADES}/{name}"), |upgrade| {
            upgrade["status"][field] = ago(SignedDuration::from_hours(hours));
        });
    };
    // The cluster is a minor version ahead, so the later wave has to assume that it installs something.
    cluster.apply("second", json!({"wave": 2, "version": "1.34", "waveDelay": "48h"}));
    cluster.step("second").await;
    set("second", "changed", 1);

    set("first", "versionSince", 47);
    assert!(cluster.settle("second").await["message"].to_string().contains("for spec.waveDelay"));
    set("first", "versionSince", 49);
    assert_eq!(cluster.settle("second").await["phase"], "Running");
}

#[test]
fn mistakes_are_found_when_an_object_is_accepted() {
    /// Result on Tuesday, 2026-12-22.
    fn outcome(changes: Json) -> (Phase, String) {
        let window =
            json!({"days": ["sat"], "start": "22:00", "end": "04:00", "timeZone": "Europe/Berlin"});
        let mut spec = json!({"version": "1.34.2", "ssh": {"secret": "ssh"}, "storage": "claim", "window": window});
        for (name, value) in changes.as_object().expect("an object") {
            match name.strip_prefix("window.") {
                Some(name) => spec["window"][name] = value.clone(),
                None => spec[name] = value.clone(),
            }
        }
        let mut object = DynamicObject::new("prod", &stored::resource());
        object.data = json!({"spec": spec});
        let now: Timestamp = "2026-12-22T12:00:00Z".parse().expect("a time");
        match stored::read(&object) {
            Err(problem) => (Phase::Invalid, problem),
            Ok(upgrade) => {
                let mut status = UpgradeStatus::default();
                assert!(matches!(start::decide(&upgrade, &mut status, now), Start::Later(_)));
                (status.phase, status.message)
            }
        }
    }
    let window = "closed until Sat 2026-12-26 22:00 CET";
    let version = "expected a version from 1.20 on, such as 1.36.2";
    let size = "expected a number of workers from 1 on, or a percentage such as 25%";
    for (changes, expected) in [
        (json!({}), window),
        (json!({"window.days": ["Saturday", "SUN"]}), window),
        (json!({"window.timeZone": "europe/berlin"}), window),
        (json!({"window.timeZone": " Europe/Berlin "}), window),
        (json!({"window.start": "22", "window.end": "4"}), window),
        (
            json!({"window.start": "00:00", "window.end": "24:00"}),
            "closed until Sat 2026-12-26 00:00 CET",
        ),
        (
            json!({"window.except": ["2026-12-26", {"from": "2026-12-27", "to": "2027-01-01"}]}),
            "closed until Sat 2027-01-02 22:00 CET, because nothing starts on 2026-12-26",
        ),
        (json!({"version": "v1.34.2"}), window),
        (json!({"version": " 1.34.2 "}), window),
        (json!({"version": null, "channel": "patch"}), window),
        (json!({"batches": [1, "25 %"]}), window),
        (json!({"batches": []}), window),
        (json!({"variables": {"drain_timeout": "600"}}), window),
        (json!({"schedule": {"cron": "0 22 * * Sat"}}), "starts at 2026-12-26 22:00 UTC"),
        (json!({"schedule": {"cron": "0 22 * * 7"}}), "starts at 2026-12-27 22:00 UTC"),
        (json!({"schedule": {"cron": "@weekly"}}), "starts at 2026-12-27 00:00 UTC"),
        (json!({"schedule": {"cron": "  0   22 * * 6 "}}), "starts at 2026-12-26 22:00 UTC"),
        (
            json!({"variables": {"drain_timeout": "600", "typo_timeout": 5}}),
            "CET; unknown variable typo_timeout: nothing uses it",
        ),
    ] {
        let (phase, message) = outcome(changes.clone());
        assert!(
            phase == Phase::Waiting && message.contains(expected),
            "{changes}: {phase:?}: {message}"
        );
    }
    for (changes, expected) in [
        (
            json!({"window.start": "10pm"}),
            "spec.window: invalid start of the maintenance window '10pm': expected a time such as 22:00",
        ),
        (
            json!({"window.end": "25:00"}),
            "spec.window: invalid end of the maintenance window '25:00'",
        ),
        (json!({"window.start": "04:00"}), "never opens"),
        (json!({"window.end": null}), "spec.window: 'end' is missing"),
        (json!({"window": {}}), "needs 'start' and 'end', or 'except'"),
        (json!({"window.except": ["2026-12-32"]}), "spec.window: invalid date '2026-12-32'"),
        (json!({"window.days": ["someday"]}), "'someday'"),
        (
            json!({"window.timeZone": "CEST"}),
            "window.timeZone 'CEST': expected a name such as Europe/Berlin",
        ),
        (json!({"version": "1.34.x"}), version),
        (json!({"version": "1.3"}), version),
        (json!({"version": "1.+34"}), version),
        (json!({"version": null, "channel": "Patch"}), "spec.channel: unknown variant `Patch`"),
        (json!({"channel": "patch"}), "both a version and a channel"),
        (json!({"version": null}), "needs a version or a channel"),
        (json!({"schedule": {"cron": "0 0 22 * * 6"}}), "spec.schedule.cron '0 0 22 * * 6'"),
        (json!({"schedule": {"cron": "0 2 30 2 *"}}), "there is no such day"),
        (json!({"batches": ["0.25"]}), size),
        (json!({"batches": ["1,25%"]}), size),
        (json!({"batches": [0]}), size),
        (json!({"batches": [1, -1]}), size),
        (json!({"batches": 0}), "spec.batches: "),
        (
            json!({"variables": {"drain_timeout": "soon"}}),
            "'drain_timeout': expected a whole number",
        ),
        (json!({"ssh": {"secret": "a/b"}}), "spec.ssh.secret 'a/b': expected the name of a Secret"),
        (json!({"kubeconfig": ""}), "spec.kubeconfig ''"),
        (json!({"wave": 2, "waveDelay": "2 days"}), "invalid spec.waveDelay '2 days'"),
        (json!({"waveDelay": "48h"}), "needs spec.wave"),
        (json!({"inventory": {}}), "either a secret or a configMap"),
        (json!({"backupBeforeUpgrade": false, "rollback": {}}), "needs a backup"),
    ] {
        let (phase, message) = outcome(changes.clone());
        assert!(
            phase == Phase::Invalid && message.contains(expected),
            "{changes}: {phase:?}: {message}"
        );
    }
}

/// Ends the newest Job of the upgrade `own`, and returns the arguments that it had.
async fn end_job(cluster: &Cluster, phase: &str) -> String {
    let job = cluster.jobs().pop().expect("a Job");
    cluster.put_pod(&job, phase, 2 * i32::from(phase == "Failed"));
    cluster.settle("own").await;
    cluster.get(&job)["spec"]["template"]["spec"]["containers"][0]["args"].to_string()
}

/// Returns a cluster whose upgrade `own` has soaked for this many of 72 hours, and has begun a check.
async fn soaked(hours: i64) -> Cluster {
    let cluster = Cluster::new();
    cluster.apply("own", json!({"soak": "72h"}));
    cluster.settle("own").await;
    assert!(end_job(&cluster, "Succeeded").await.contains(r#"upgrade_step\":\"soak"#));
    assert!(cluster.status("own")["message"].to_string().contains("soaks until"));
    assert_eq!(cluster.jobs().len(), 1);
    cluster.change(&format!("{UPGRADES}/own"), |upgrade| {
        for time in ["soakStarted", "checked"] {
            upgrade["status"]["run"][time] = ago(SignedDuration::from_hours(hours));
        }
    });
    cluster.settle("own").await;
    cluster
}

#[tokio::test]
async fn soak_is_finished_after_its_last_check() {
    let cluster = soaked(7).await;
    assert!(end_job(&cluster, "Succeeded").await.contains("verify.yml"));
    cluster.apply("own", json!({"soak": "3 days"}));
    assert_eq!(cluster.settle("own").await["run"]["stage"], "Soak", "the mistake has no effect");
    cluster.apply("own", json!({"soak": "6h"}));
    cluster.settle("own").await;
    assert!(end_job(&cluster, "Succeeded").await.contains("verify.yml"));
    assert!(end_job(&cluster, "Succeeded").await.contains(r#"upgrade_step\":\"finish"#));
    assert_eq!(cluster.status("own")["phase"], "Succeeded");
    let journal = |job: &String| {
        cluster.get(job)["spec"]["template"]["spec"]["containers"][0]["env"][1].to_string()
    };
    assert_eq!(
        cluster.jobs().iter().map(journal).collect::<std::collections::BTreeSet<_>>().len(),
        4
    );
}

#[tokio::test]
async fn soak_is_rolled_back_when_a_check_fails() {
    let cluster = soaked(73).await;
    end_job(&cluster, "Failed").await;
    assert!(end_job(&cluster, "Succeeded").await.contains("rollback.yml"));
    let status = cluster.status("own");
    let message = status["message"].as_str().expect("a message");
    assert!(
        message.starts_with("a check during the soak failed") && message.ends_with("rolled back"),
        "{message}"
    );
    assert_eq!((&status["phase"], cluster.jobs().len()), (&json!("Failed"), 3));
}
