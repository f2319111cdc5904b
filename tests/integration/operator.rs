//! The operator as a program, with an apiserver on this machine.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::test::Test;
use crate::support::watched::Watched;

const UPGRADES: &str = "/apis/kup-play.dev/v1alpha1/namespaces/kup-play/clusterupgrades";
const JOBS: &str = "/apis/batch/v1/namespaces/kup-play/jobs";

fn put_upgrade(apiserver: &Watched, name: &str, generation: u32, spec: &Value) {
    let mut object = json!({"apiVersion": "kup-play.dev/v1alpha1", "kind": "ClusterUpgrade",
        "metadata": {"name": name, "namespace": "kup-play", "uid": name, "generation": generation},
        "spec": {"version": "1.36", "ssh": {"secret": "ssh"}, "storage": "claim"}});
    let fields = spec.as_object().expect("an object").clone();
    object["spec"].as_object_mut().expect("an object").extend(fields);
    apiserver.put(&format!("{UPGRADES}/{name}"), object);
}

/// Returns a response of the operator, which has five seconds for it.
fn http_get(address: &str, path: &str) -> String {
    let mut stream = TcpStream::connect(address).expect("a connection");
    stream.set_read_timeout(Some(Duration::from_secs(5))).expect("a timeout");
    write!(stream, "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
        .expect("a request");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    answer
}

#[test]
fn operator_serves_all_objects_although_one_is_invalid() {
    let apiserver = Watched::start();
    apiserver.put("/api/v1/namespaces/kup-play/secrets/ssh", json!({}));
    apiserver.put("/api/v1/namespaces/kup-play/persistentvolumeclaims/claim", json!({}));
    put_upgrade(&apiserver, "bad", 1, &json!({"wave": 5_000_000_000_u64}));
    let schedule = json!({"cron": "30 1 * * *", "timeZone": "Australia/Lord_Howe"});
    put_upgrade(&apiserver, "island", 1, &json!({"schedule": schedule}));
    put_upgrade(&apiserver, "good", 1, &json!({}));

    let port = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a port");
    let address = port.to_string();
    let test = Test::new().file("kubeconfig", apiserver.kubeconfig());
    let test = test.env("KUBECONFIG", test.path("kubeconfig"));
    let mut run = test.args(&format!("operator --listen {address}")).start();
    let status = |name: &str| apiserver.get(&format!("{UPGRADES}/{name}"))["status"].clone();
    let has = |name: &str, phase: &str, text: &str| {
        let status = status(name);
        status["phase"] == phase && status["message"].as_str().is_some_and(|it| it.contains(text))
    };
    let is_precheck = |job: &Value| job["metadata"]["name"].to_string().contains("-precheck-");
    let jobs =
        || apiserver.list(JOBS).into_iter().filter(|job| !is_precheck(job)).collect::<Vec<_>>();
    run.wait_until("the bad object is invalid", || has("bad", "Invalid", "invalid spec.wave: "));
    run.wait_until("the schedule is known", || has("island", "Waiting", "starts at "));
    run.wait_until("the good object has a Job", || jobs().len() == 1);
    assert!(http_get(&address, "/healthz").starts_with("HTTP/1.1 200"));
    // They follow the status with the next event.
    let invalid = r#"kup_play_upgrade_phase{upgrade="bad",phase="Invalid"} 1"#;
    run.wait_until("the metrics tell it", || http_get(&address, "/metrics").contains(invalid));

    // The end of a Job is noticed by its owner's name.
    let mut job = jobs().remove(0);
    let path = format!("{JOBS}/{}", job["metadata"]["name"].as_str().expect("a name"));
    job["status"] = json!({"conditions": [{"type": "Complete", "status": "True"}]});
    apiserver.put(&path, job);
    run.wait_until("the upgrade has succeeded", || has("good", "Succeeded", "upgraded"));
    put_upgrade(&apiserver, "bad", 2, &json!({}));
    run.wait_until("the corrected object runs", || jobs().len() == 2);

    run.signal("TERM");
    let output = run.end();
    assert_eq!(output.code, Some(0), "{output}");
}

#[test]
fn pod_continues_the_run_of_its_upgrade_only() {
    let run = "20261222T000000Z-0123abcd";
    let tasks = "    - shell: echo begun >> {{ playbook_dir }}/log\n    \
                 - shell: test -e {{ playbook_dir }}/healthy\n";
    let play = format!("- hosts: all\n  gather_facts: false\n  tasks:\n{tasks}");
    let test = Test::new().file("site.yml", play).env("KUP_PLAY_RUN", run);
    let options = "site.yml -i a, -c local --journal";
    let pod = test
        .args(&format!("operator start -- {options} -e"))
        .arg(json!({"operator_run": run}).to_string());
    pod.clone().code(2).run();
    let id = test
        .journal()
        .parent()
        .and_then(|path| path.file_name())
        .map(std::borrow::ToOwned::to_owned);
    let id = id.expect("an ID").into_string().expect("an ID");
    // A run of somebody else, in the same directory.
    test.args(options).code(2).run();

    test.file("healthy", "");
    pod.stdout_contains(&format!("resuming run {id}")).run();
    assert_eq!(test.read("log"), "begun\nbegun\n");
    // The Job was deleted before the operator saw its result.
    pod.stdout_contains(&format!("run {id} has finished")).run();
    assert_eq!(test.read("log"), "begun\nbegun\n");
}

#[test]
fn verification_before_a_rollback_can_be_skipped() {
    let test = Test::new()
        .file("inv.ini", "[kube_control_plane]\nc1\n[kube_node]\nw1\n")
        .args("upgrade-or-rollback.yml -i inv.ini --list-tasks");
    let (check, next) = (
        "      Run your own tasks after the upgrade\tTAGS: [verify]",
        "      Show why the cluster is rolled back\tTAGS",
    );
    let run = test.run();
    assert!(run.contains(check) && run.contains(next), "{run}");
    let run = test.args("--skip-tags verify").run();
    assert!(!run.contains(check) && run.contains(next), "{run}");
}
