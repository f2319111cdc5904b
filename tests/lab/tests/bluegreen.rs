//! Blue-green switches from a furnished cluster, with the commands of their guide, as a user without root.

use std::collections::BTreeSet;
use std::fs;

use serde_json::{Value as Json, json};

use crate::harness::furniture::with_applications;
use crate::harness::requests::Requests;
use crate::harness::{Lab, assert_has};
use crate::support::guides::{self, BLUE_GREEN};
use crate::support::test::Test;

/// Returns the hosts of a cluster as one group, with its name before theirs.
fn group(user: &Test, lab: &Lab, name: &str) -> Json {
    let all = lab.inventory_for(user, name)["all"].take();
    let groups = ["kube_control_plane", "kube_node"]
        .map(|group| all["children"][group]["hosts"].as_object().expect("hosts"));
    let hosts = groups
        .into_iter()
        .flatten()
        .map(|(host, variables)| (format!("{name}-{host}"), variables.clone()));
    json!({"vars": all["vars"], "hosts": hosts.collect::<serde_json::Map<_, _>>()})
}

fn invoices(lab: &Lab) -> BTreeSet<String> {
    lab.kubectl(&["get", "jobs", "-o", "name"]).lines().map(str::to_owned).collect()
}

fn await_invoice(lab: &Lab) {
    let before = invoices(lab);
    lab.wait_until("the CronJob runs", |lab| invoices(lab) != before);
}

#[test]
fn applications_move_there_and_back_and_there_again() {
    let (blue, green) = std::thread::scope(|scope| {
        let green = scope.spawn(|| Lab::with_name("green", 1, 1));
        (with_applications(), green.join().expect("a cluster"))
    });
    let user = Test::new().unprivileged();
    let groups =
        json!({"blue": group(&user, &blue, "blue"), "green": group(&user, &green, "green")});
    let (dns, record) = (user.path("set-dns"), user.path("record"));
    user.file("inventory.yml", json!({"all": {"children": groups}}).to_string())
        .executable("set-dns", &format!("#!/bin/sh\necho $2 >> {}\n", record.display()))
        .file(
            "switch.yml",
            guides::file(BLUE_GREEN, "switch.yml")
                .replace("/usr/local/bin/set-dns", &dns.to_string_lossy()),
        );
    let [there, back] = guides::commands(BLUE_GREEN)
        .map(|line| user.args(&line.replace("$PWD", &user.directory().to_string_lossy())));

    let addresses = ["blue", "green"]
        .map(|name| groups[name]["hosts"][format!("{name}-cp1")]["ansible_host"].clone());
    let addresses = addresses.map(|host| {
        format!("{}:30080", host.as_str().expect("a host")).parse().expect("an address")
    });
    let followed = record.clone();
    let requests = Requests::start(move || {
        addresses
            [usize::from(fs::read_to_string(&followed).unwrap_or_default().ends_with("green\n"))]
    });

    let lacking = [
        "kube-system/deployments.apps/ingress-controller",
        "default/secrets/certificate",
        "shop/persistentvolumeclaims/data",
    ];
    assert_has(&there.code(2).run(), &lacking);
    assert_has(&there.arg("--yes").code(2).run().stderr, &lacking);
    assert_eq!(user.read("record"), "");

    user.file("group_vars/all.yml", guides::file(BLUE_GREEN, "group_vars"));
    there
        .arg("--yes")
        .stderr_contains("traffic   goes to green")
        .stderr_contains("bluegreen --back")
        .run();
    green.wait_for_rollout("kube-prometheus-stack", "deployment/grafana");
    await_invoice(&green);

    back.stderr_contains("traffic   goes to blue").run();
    there.code(2).stdout_contains("not confirmed").run();
    await_invoice(&blue);

    // A check that fails after the switch switches back.
    user.executable("check", &format!("#!/bin/sh\ntail -1 {} | grep -q blue\n", record.display()));
    let checks = json!({"app_checks": [{"command": user.path("check")}]});
    there
        .args("--yes -e")
        .arg(checks.to_string())
        .code(2)
        .stderr_contains("traffic   goes to blue")
        .run();

    there.arg("--yes").run();
    await_invoice(&green);
    requests.assert_unnoticed();
    let jobs = [invoices(&blue), invoices(&green)];
    assert!(
        jobs[0].is_disjoint(&jobs[1])
            && jobs.iter().flatten().all(|job| job.contains("/invoices-")),
        "{jobs:?}"
    );

    green.switch_off("cp1");
    back.code(2).stderr_contains("cannot suspend default/cronjobs.batch/invoices in green").run();
    assert_eq!(user.read("record"), "green\nblue\ngreen\nblue\ngreen\nblue\n");
    assert_eq!(
        blue.kubectl(&["get", "cronjobs", "-o", "jsonpath={.items[*].spec.suspend}"]),
        "false true"
    );
}
