//! A furnished cluster and a second one: a blue-green switch and a rehearsal, with the commands of their guides, without root.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value as Json, json};

use crate::harness::furniture::{COMMANDS, furnished};
use crate::harness::requests::Requests;
use crate::harness::{Lab, assert_has};
use crate::support::guides::{self, BLUE_GREEN, REHEARSAL};
use crate::support::test::Test;
use crate::support::versions::{minor, new, old};

/// Returns a furnished cluster with applications, and a new one.
fn clusters() -> [Lab; 2] {
    let (first, second) = std::thread::scope(|scope| {
        let second = scope.spawn(|| Lab::with_name("second", 1, 1));
        (
            furnished(1, "edits,expired-key,hardened,moved-etcd,patches"),
            second.join().expect("a cluster"),
        )
    });
    first.apply(include_str!("../moved.yaml"));
    first.create_shop();
    first.start_app();
    [first, second]
}

/// Gives the user the keys of a cluster, and returns its inventory with them.
fn inventory(user: &Test, lab: &Lab, name: &str) -> Json {
    let directory = user.home().join(name);
    fs::create_dir(&directory).expect("cannot create a directory");
    for file in ["id_ed25519", "known_hosts"] {
        fs::copy(lab.path(file), directory.join(file)).expect("cannot copy a key");
        fs::set_permissions(directory.join(file), fs::Permissions::from_mode(0o600))
            .expect("cannot protect a key");
    }
    let text = lab
        .read_inventory()
        .replace(&*lab.path("").to_string_lossy(), &format!("{}/", directory.display()));
    serde_yaml::from_str(&text).expect("YAML")
}

/// Returns the hosts of a cluster as one group, with its name before theirs.
fn group(user: &Test, lab: &Lab, name: &str) -> Json {
    let all = inventory(user, lab, name)["all"].take();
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
    let [blue, green] = clusters();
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
    back.stderr_contains("cannot suspend default/cronjobs.batch/invoices in green").run();
    assert_eq!(user.read("record"), "green\nblue\ngreen\nblue\ngreen\nblue\n");
    assert_eq!(
        blue.kubectl(&["get", "cronjobs", "-o", "jsonpath={.items[*].spec.suspend}"]),
        "false true"
    );
}

/// Hosts of the lab have no modules of the kernel, and no images from a registry.
const SETTINGS: &str = "
cluster_name: production
notifications: [{command: 'touch PAGED'}]
rehearse_options: --ignore-preflight-errors=all
rehearse_image: docker.io/library/pause:1
";

#[test]
fn upgrade_is_rehearsed_apart_from_production() {
    let [production, spare] = clusters();
    production.kubectl(&["label", "node", "w1", "example.com/pool=shop"]);
    spare.start_app();
    let user = Test::new().unprivileged();
    let hook = format!(
        "- {{command: touch {}, delegate_to: localhost, become: false}}",
        user.path("hooked").display()
    );
    user.file("inventory.yml", inventory(&user, &production, "production").to_string())
        .file("rehearsal.yml", inventory(&user, &spare, "spare").to_string())
        .file(
            "group_vars/all.yml",
            SETTINGS.replace("PAGED", &user.path("paged").to_string_lossy()),
        )
        .file("hooks/before_node.yml", hook);
    let backups = |path: &str| {
        let entries = fs::read_dir(user.path(path))
            .expect("backups")
            .flatten()
            .filter(|entry| entry.path().is_dir());
        entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect::<Vec<_>>()
    };

    let [backup, rehearse] = guides::commands(REHEARSAL);
    user.args(backup).run();
    fs::remove_file(user.path("paged")).expect("production has not notified");
    let rehearse =
        rehearse.replace("20261218T183200Z", &backups("backups")[0]).replace("1.36", minor(new()));
    let rehearse = user.args(&rehearse).arg("--yes");

    let refusal = rehearse.code(2).stderr_contains("default/deployments.apps/app").run().stderr;
    let name = refusal
        .split_whitespace()
        .find(|word| word.starts_with("rehearse_delete="))
        .expect("a hint");
    let output = rehearse.arg("-e").arg(name).stderr_contains("The rehearsal").run();
    println!("{output}");

    assert_eq!([spare.versions(), production.versions()], [[new(); 2], [old(); 2]]);
    assert!(!user.path("paged").exists() && !user.path("hooked").exists());
    assert!(backups("backups").len() == 1 && !backups("rehearsals/backups").is_empty());
    assert_has(
        &spare.ssh("cp1", COMMANDS),
        &["--encryption-provider-config=", "--quota-backend-bytes=8589934592"],
    );
    assert_has(
        &spare.kubectl(&["get", "--raw", "/api/v1/nodes/w1/proxy/configz"]),
        &["\"maxPods\":250"],
    );
    assert_has(&spare.kubectl(&["get", "nodes", "-l", "example.com/pool=shop"]), &["w1"]);
    assert_ne!(
        spare.ssh("cp1", "cat /etc/kubernetes/enc/enc.yaml"),
        production.ssh("cp1", "cat /etc/kubernetes/enc/enc.yaml")
    );
    assert_eq!(spare.kubectl(&["get", "secrets,jobs", "-o", "name"]), "");

    // The next rehearsal can delete this cluster without its name.
    rehearse.arg("--check").stdout_contains("a rehearsal has created").run();
}
